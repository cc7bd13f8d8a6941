//! The section that another site needs to resume the call: legs, dialogs, session timers, and what
//! applications keep. Transactions are deliberately absent: they do not outlive a site, but for
//! those of calls that cross while they ring (`early`).
//!
//! Tags and Call-IDs of ours are not kept as text: a leg remembers the site and the ordinal that
//! their tokens were minted with.

use std::collections::BTreeMap;
use std::iter::repeat;

use bytes::Bytes;
use servlet::{SessionState, SessionView, Side};
use vocab::Instant;

use super::chain::Applications;
use super::journal::Journal;
use super::media::MediaState;
use super::proxy::Proxied;
use super::resource::Resource;
use super::servlet::ApplicationState;
use super::subscription::{self, Client, Subscription};
use super::trunk::Registration;
use crate::dialog::Dialog;
use crate::dialog::leg::{Leg, LegState};

/// Ordinals that the old home may have used after the state that crossed.
pub(crate) const ORDINAL_GAP: u16 = 256;
/// A call may have moved between sites so often since a state that is out of date, and skipped
/// CSeqs each time.
pub(crate) const MOVES_ASSUMED: u32 = 4;

/// Everything about a call that crosses to another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Crossing {
    /// Distinguishes this call from an earlier one with the same key; 24 bits.
    pub(crate) salt: u32,
    /// The next ordinal for a tag, a leg or a branch. 0 is never given: it marks stateless answers.
    pub(crate) next_ordinal: u16,
    pub(crate) begun_at: Instant,
    /// In the order in which they were opened. At most `CallLimits::legs_max`.
    pub(crate) legs: Vec<Leg>,
    /// One for each application on `servlet` that takes part.
    pub(crate) applications: Vec<ApplicationState>,
    /// All other applications.
    pub(crate) chain: Applications,
    pub(crate) proxied: Vec<Proxied>,
    /// Of the record that keeps a trunk registered.
    pub(crate) registration: Option<Box<Registration>>,
    /// `None` without relays.
    pub(crate) sound: Option<Box<MediaState>>,
    /// The subscription that the first request has made.
    pub(crate) subscription: Option<Box<Subscription>>,
    /// Requests that applications have sent outside a dialog.
    pub(crate) clients: Vec<Client>,
    pub(crate) resource: Option<Box<Resource>>,
    /// The id of the signing key that mints its tokens.
    pub(crate) signing_key: u32,
    /// The domain of its tenant; empty if it is the operator's.
    pub(crate) tenant: String,
    pub(crate) journal: Journal,
    /// A record beyond a hairpin has told that the emergency service is its party.
    pub(crate) joins_emergency: bool,
    /// Fields of a newer version, here and in the parts of the call: written again as they came.
    pub(crate) newer: Bytes,
}

impl Crossing {
    pub(crate) fn new(salt: u32, now: Instant) -> Self {
        Self {
            salt,
            next_ordinal: 1,
            begun_at: now,
            legs: Vec::new(),
            applications: Vec::new(),
            chain: Applications::default(),
            proxied: Vec::new(),
            registration: None,
            sound: None,
            subscription: None,
            clients: Vec::new(),
            resource: None,
            signing_key: 0,
            tenant: String::new(),
            journal: Journal::default(),
            joins_emergency: false,
            newer: Bytes::new(),
        }
    }

    pub(crate) fn leg(&self, id: u16) -> Option<&Leg> {
        self.legs.iter().find(|leg| leg.id == id)
    }

    pub(crate) fn leg_mut(&mut self, id: u16) -> Option<&mut Leg> {
        self.legs.iter_mut().find(|leg| leg.id == id)
    }

    pub(crate) fn dialog(&self, leg: u16, fork: u16) -> Option<&Dialog> {
        self.leg(leg)?.dialog(fork)
    }

    pub(crate) fn dialog_mut(&mut self, leg: u16, fork: u16) -> Option<&mut Dialog> {
        self.leg_mut(leg)?.dialogs.iter_mut().find(|dialog| dialog.fork == fork)
    }

    /// All dialogs, each with its leg; 0 for those that have none.
    pub(crate) fn dialogs(&self) -> impl Iterator<Item = (u16, &Dialog)> {
        let legs = self.legs.iter().chain(self.subscription_legs());
        let of_legs = legs.flat_map(|leg| repeat(leg.id).zip(&leg.dialogs));
        let proxied = self.proxied.iter().flat_map(|it| it.caller.iter().chain(&it.callees));
        of_legs.chain(repeat(0).zip(proxied))
    }

    pub(crate) fn dialogs_mut(&mut self) -> impl Iterator<Item = (u16, &mut Dialog)> {
        let served = self.subscription.iter_mut().map(|it| &mut it.leg);
        let others = served.chain(self.clients.iter_mut().map(|it| &mut it.leg));
        let legs = self.legs.iter_mut().chain(others);
        let of_legs = legs.flat_map(|leg| repeat(leg.id).zip(&mut leg.dialogs));
        let proxied =
            self.proxied.iter_mut().flat_map(|it| it.caller.iter_mut().chain(&mut it.callees));
        of_legs.chain(repeat(0).zip(proxied))
    }

    /// Forgets a leg; the one that was linked with it stands alone then.
    pub(crate) fn remove_leg(&mut self, id: u16) {
        // The caller's early dialogs for a callee go with that callee.
        if let Some(callee) = self.leg(id).filter(|leg| leg.is_steered && leg.is_opening_callee()) {
            let forks: Vec<u16> = callee.dialogs.iter().map(|dialog| dialog.fork).collect();
            let caller = callee.peer.and_then(|peer| self.leg_mut(peer));
            if let Some(caller) = caller.filter(|caller| caller.state == LegState::Opening) {
                caller.dialogs.retain(|dialog| dialog.fork == 0 || !forks.contains(&dialog.fork));
            }
        }
        if let Some(peer) = self.leg(id).and_then(|leg| leg.peer) {
            self.keep_remote_sdp(peer);
        }
        self.legs.retain(|leg| leg.id != id);
        for leg in &mut self.legs {
            if leg.peer == Some(id) {
                leg.peer = None;
            }
        }
    }

    /// An ordinal that no leg or tag of the call has.
    pub(crate) fn fresh_ordinal(&mut self) -> u16 {
        loop {
            let ordinal = self.next_ordinal;
            self.next_ordinal = self.next_ordinal.wrapping_add(1).max(1);
            let is_used = self.legs.iter().chain(self.subscription_legs()).any(|leg| {
                leg.id == ordinal || leg.dialogs.iter().any(|dialog| dialog.local_tag == ordinal)
            });
            if !is_used {
                return ordinal;
            }
        }
    }

    /// What the application of this index keeps, from its first part in the call on.
    pub(crate) fn application_mut(&mut self, index: u16) -> &mut ApplicationState {
        let at = match self.applications.iter().position(|state| state.index == index) {
            Some(at) => at,
            None => {
                self.applications.push(ApplicationState {
                    index,
                    name: String::new(),
                    hint: None,
                    attributes: BTreeMap::new(),
                    timers: BTreeMap::new(),
                    phones: Vec::new(),
                    newer: Bytes::new(),
                });
                self.applications.len() - 1
            }
        };
        &mut self.applications[at]
    }

    /// Whether the call's token ordinals are as high as after an activation, which skips some.
    pub(crate) fn may_have_woken(&self) -> bool {
        self.next_ordinal > ORDINAL_GAP
    }

    /// Whether a site that has `before` misses nothing: only numbers were used since, and not so
    /// many that activation, which steps over `cseq_gap` of them, could meet one of these again.
    /// Numbers are told in steps of half of what is stepped over; the other half is for those that
    /// are used while a state is on its way.
    pub(crate) fn is_told_by(&self, before: &Self, cseq_gap: u32) -> bool {
        let cseq_step = (cseq_gap / 2).max(1);
        let ordinal_step = ORDINAL_GAP / 2;
        if self.legs.len() != before.legs.len()
            || self.applications.len() != before.applications.len()
            || self.next_ordinal / ordinal_step != before.next_ordinal / ordinal_step
        {
            return false;
        }
        // Most changes are one of these, and need no copy to be found.
        let differ = |(one, other): (&Leg, &Leg)| {
            let tags = |leg: &Leg| leg.dialogs.iter().filter(|it| it.remote_tag.is_some()).count();
            one.state != other.state || tags(one) != tags(other)
        };
        if self.legs.iter().zip(&before.legs).any(differ) {
            return false;
        }
        let mut told = before.clone();
        told.next_ordinal = self.next_ordinal;
        told.journal.count = self.journal.count;
        for (leg, newer) in told.legs.iter_mut().zip(&self.legs) {
            for (dialog, newer) in leg.dialogs.iter_mut().zip(&newer.dialogs) {
                if dialog.local_cseq / cseq_step == newer.local_cseq / cseq_step {
                    dialog.local_cseq = newer.local_cseq;
                }
                // A peer counts up in any case; what it repeats finds no transaction there.
                dialog.remote_cseq = newer.remote_cseq;
                dialog.accepted_refer = newer.accepted_refer;
            }
        }
        for (state, newer) in told.applications.iter_mut().zip(&self.applications) {
            state.take_local_changes(newer);
        }
        if let Some(told) = &mut told.registration
            && let Some(newer) = &self.registration
        {
            told.pings = newer.pings;
        }
        if let Some(told) = &mut told.sound
            && let Some(newer) = &self.sound
        {
            told.watch.clone_from(&newer.watch);
            // The backup must know of each stretch that was told, or it would tell that one again.
            if told.stretches_told() == newer.stretches_told() {
                told.meters.clone_from(&newer.meters);
            }
        }
        told == *self
    }

    /// When the next phone or trunk is to be pinged.
    pub(crate) fn next_ping(&self) -> Option<Instant> {
        let phones = self.applications.iter().flat_map(|state| &state.phones);
        let trunk = self.registration.as_ref().and_then(|it| it.pings.next_at);
        let second = phones.clone().filter_map(|it| it.second.as_ref()?.due_at);
        phones.filter_map(|it| it.ping_at).chain(second).chain(trunk).min()
    }

    /// When the next resting binding expires, or is to be renewed.
    pub(crate) fn next_deadline_of_rest(&self) -> Option<Instant> {
        let phones = self.applications.iter().flat_map(|state| &state.phones);
        phones.filter_map(|kept| Some(kept.rest.as_ref()?.due_at())).min()
    }

    /// The next deadline that another site would have to keep.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let sound = self.sound.as_ref().and_then(|sound| sound.next_deadline());
        self.next_deadline_of_sip().into_iter().chain(sound).min()
    }

    /// The same without those of sound, which are looked at after every step.
    pub(crate) fn next_deadline_of_sip(&self) -> Option<Instant> {
        let sessions = self.legs.iter().filter_map(|leg| leg.timer?.next_deadline());
        let timers = self.applications.iter().flat_map(|state| state.timers.values().copied());
        let timers = timers.chain(self.registration.as_ref().map(|it| it.due_at));
        let glares = self
            .legs
            .iter()
            .filter(|leg| leg.state == LegState::Confirmed)
            .filter_map(|leg| leg.glare_until);
        let proxied = self.proxied.iter().map(|proxied| proxied.until);
        let timers = timers.chain(self.legs.iter().filter_map(|leg| leg.walk.as_ref()?.silent_at));
        let timers = timers.chain(self.next_deadline_of_events()).chain(self.next_cut_off());
        sessions.chain(timers).chain(glares).chain(proxied).chain(self.chain.next_deadline()).min()
    }

    /// Whether nothing is left that another site could go on with.
    pub(crate) fn is_empty(&self) -> bool {
        self.legs.is_empty()
            && self.applications.iter().all(|state| state.timers.is_empty())
            && self.registration.is_none()
            && self.chain.is_empty()
            && self.proxied.is_empty()
            && self.sound.is_none()
            && !self.is_of_events()
    }

    pub(crate) fn session_views(&self) -> Vec<SessionView> {
        self.legs.iter().map(|leg| self.view(leg)).collect()
    }

    fn view(&self, leg: &Leg) -> SessionView {
        // What the other leg has heard is what this one was told.
        let callee = match leg.side {
            Side::Uac => Some(leg),
            Side::Uas => leg.peer.and_then(|peer| self.leg(peer)),
        };
        let is_early =
            callee.is_some_and(|leg| leg.dialogs.iter().any(|dialog| dialog.remote_tag.is_some()));
        let state = match leg.state {
            LegState::Opening if is_early => SessionState::Early,
            LegState::Opening => SessionState::Initial,
            LegState::Confirmed => SessionState::Confirmed,
            LegState::Leaving => SessionState::Terminated,
        };
        SessionView {
            id: servlet::SessionId(leg.id),
            side: leg.side,
            state,
            peer: leg.peer.map(servlet::SessionId),
        }
    }

    pub(crate) fn subscription_legs(&self) -> impl Iterator<Item = &Leg> {
        self.subscription.iter().map(|it| &it.leg).chain(self.clients.iter().map(|it| &it.leg))
    }

    pub(crate) fn subscription_legs_mut(&mut self) -> impl Iterator<Item = &mut Leg> {
        let clients = self.clients.iter_mut().map(|it| &mut it.leg);
        self.subscription.iter_mut().map(|it| &mut it.leg).chain(clients)
    }

    /// Whether it has a subscription of either side, or is a resource.
    pub(crate) fn is_of_events(&self) -> bool {
        self.subscription.is_some() || !self.clients.is_empty() || self.resource.is_some()
    }

    pub(crate) fn next_deadline_of_events(&self) -> Option<Instant> {
        let served = self.subscription.as_ref().and_then(|it| it.next_deadline());
        let resource = self.resource.as_ref().and_then(|it| it.next_deadline());
        self.clients
            .iter()
            .map(subscription::Client::next_deadline)
            .chain(served)
            .chain(resource)
            .min()
    }

    /// When the next call reaches its longest duration, or the end of the minutes that it has.
    pub(crate) fn next_cut_off(&self) -> Option<Instant> {
        let legs = self.legs.iter().filter_map(|leg| match leg.buys_minutes_at() {
            Some(buy_at) => Some(buy_at.min(leg.cut_off_at().unwrap_or(Instant::NEVER))),
            None => leg.cut_off_at(),
        });
        legs.chain(self.proxied.iter().filter_map(Proxied::cut_off_at)).min()
    }
}

/// The dialogs of a leg. Those of a proxy belong to none.
pub(crate) fn dialogs_of_leg(crossing: &Crossing, leg: u16) -> impl Iterator<Item = &Dialog> {
    crossing.dialogs().filter(move |(of, _)| *of == leg).map(|(_, dialog)| dialog)
}

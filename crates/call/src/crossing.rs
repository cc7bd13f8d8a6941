//! The section that another site needs to resume the call: legs, dialogs, session timers, and what
//! applications keep. Transactions are deliberately absent: they do not outlive a site, but for
//! those of calls that cross while they ring (`early`).
//!
//! Tags and Call-IDs of ours are not kept as text: a leg remembers the site and the ordinal that
//! their tokens were minted with.

use std::collections::BTreeMap;
use std::iter::repeat;
use std::net::SocketAddr;

use bytes::Bytes;
use servlet::{Hint, SessionState, SessionView, Side};
use vocab::{Instant, SiteId};

use crate::Flow;
use crate::account::Bill;
use crate::chain::state::Applications;
use crate::headers::Edit;
use crate::line::Line;
use crate::media::state::Sound;
use crate::phones::Kept;
use crate::proxy::Proxied;
use crate::refers::Refer;
use crate::resource::Resource;
use crate::session_timer::SessionTimer;
use crate::subscription::state::{Client, Subscription};
use crate::trunk::state::Registration;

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
    pub(crate) sound: Option<Box<Sound>>,
    /// The subscription that the first request has made.
    pub(crate) subscription: Option<Box<Subscription>>,
    /// Requests that applications have sent outside a dialog.
    pub(crate) clients: Vec<Client>,
    pub(crate) resource: Option<Box<Resource>>,
    /// The id of the signing key that mints its tokens.
    pub(crate) signing_key: u32,
    /// Fields of a newer version, here and in the parts of the call: written again as they came.
    pub(crate) newer: Bytes,
}

/// One side of a back-to-back user agent: the dialogs that one INVITE made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Leg {
    /// Its name within the call, and the ordinal of its Call-ID if that is ours.
    pub(crate) id: u16,
    /// The site that minted its tags and its Call-ID.
    pub(crate) site: SiteId,
    pub(crate) side: Side,
    pub(crate) state: LegState,
    /// The leg that it is linked with.
    pub(crate) peer: Option<u16>,
    /// Index of the application that it belongs to.
    pub(crate) application: u16,
    /// The peer's Call-ID; `None` when it is ours and can be minted again.
    pub(crate) call_id: Option<Bytes>,
    /// Our address, without a tag.
    pub(crate) local: Bytes,
    /// The peer's address, without a tag.
    pub(crate) remote: Bytes,
    /// The dialogs: several while the INVITE forks, one once it is answered. Never empty, and at
    /// most `CallLimits::forks_max`.
    pub(crate) dialogs: Vec<Dialog>,
    /// The session description that we sent last, as it came from the other leg.
    pub(crate) sdp: Bytes,
    /// Added to the version of each session description that we send.
    pub(crate) sdp_offset: u64,
    /// The peer's Allow lists UPDATE.
    pub(crate) is_update_allowed: bool,
    /// The shortest session interval that the peer was seen to accept, in seconds; 0: none known.
    pub(crate) min_se_s: u32,
    /// Its peer asked for credentials, which only the other leg's peer has. An older version
    /// forgets it.
    pub(crate) is_challenging: bool,
    /// The name of the trunk that its peer is; empty for any other peer.
    pub(crate) trunk: String,
    /// The other leg's peer changed its session without an offer: this one is to be offered it.
    pub(crate) has_news: bool,
    /// It rings, and another site may go on with it: its INVITE's transaction crosses.
    pub(crate) is_early: bool,
    /// Runs once the leg is answered.
    pub(crate) timer: Option<SessionTimer>,
    /// Of a caller's leg: when it was answered.
    pub(crate) answered_at: Option<Instant>,
    /// How long the call may last from then on; 0 for no limit.
    pub(crate) duration_max_s: u32,
    /// The last REFERs that were passed on to this leg.
    pub(crate) refers: Vec<Refer>,
    pub(crate) bill: Option<Box<Bill>>,
    /// Applications of the chain hear of it, and decide what follows its failure.
    pub(crate) is_steered: bool,
    /// Its session descriptions come from changing phones, and get the `o=` line of the last one.
    pub(crate) keeps_origin: bool,
    /// The streams that its phone has offered, where descriptions come from changing phones.
    pub(crate) streams: u8,
    /// Applications have let it talk with a phone, and it was not put on hold since.
    pub(crate) has_sound: bool,
    /// A re-INVITE that was to link it got 491; the next one waits until then.
    pub(crate) glare_until: Option<Instant>,
    /// Headers that applications have set for what leaves on it.
    pub(crate) edits: Vec<Edit>,
    /// A route or a servlet has named its next hop. It is only noted for the policy stage.
    pub(crate) is_routed: bool,
    pub(crate) newer: Bytes,
}

/// Where a leg stands.
///
/// ```text
/// Opening ──2xx──► Confirmed ──BYE──► (forgotten)
///    │                  └──must end, but its 2xx has no ACK yet──► Leaving ──BYE──► (forgotten)
///    └──failure──► (forgotten)
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LegState {
    /// Its first INVITE has no final response.
    Opening,
    /// Answered.
    Confirmed,
    /// Over for the other leg. "The callee's UA MUST NOT send a BYE on a confirmed dialog until it
    /// has received an ACK for its 2xx response or until the server transaction times out" (§15).
    Leaving,
}

/// A dialog of RFC 3261 §12, early or confirmed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Dialog {
    /// Which fork of the INVITE it is; the same number on both legs.
    pub(crate) fork: u16,
    /// Ordinal of our tag.
    pub(crate) local_tag: u16,
    /// The peer's tag: empty if it sent none, `None` before it sent anything.
    pub(crate) remote_tag: Option<Bytes>,
    /// CSeq of our last request, ACK and CANCEL excepted.
    pub(crate) local_cseq: u32,
    /// CSeq of the peer's last request.
    pub(crate) remote_cseq: Option<u32>,
    /// The peer's Contact: a URI.
    pub(crate) target: Bytes,
    /// The route set: addresses in the order in which requests of ours visit them. At most
    /// `CallLimits::routes_max`.
    pub(crate) routes: Vec<Bytes>,
    /// Where requests go in place of the target, when that cannot be reached: where the peer was
    /// last heard from, or the next hop of its INVITE. An older version forgets it.
    pub(crate) at: Option<SocketAddr>,
    /// The edge through which the peer was last heard.
    pub(crate) flow: Option<Flow>,
    /// The connection on which it was, if on any.
    pub(crate) line: Option<Box<Line>>,
    /// What the peer's Contact says of itself in parameters: [`crate::contact`].
    pub(crate) features: Bytes,
    /// The peer may not name the place of its first route, so requests go to `at` in spite of it.
    pub(crate) ignores_routes: bool,
    /// CSeq of the peer's last REFER that got a 2xx.
    pub(crate) accepted_refer: Option<u32>,
    pub(crate) newer: Bytes,
}

/// What one application keeps in the call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ApplicationState {
    /// Its number: [`crate::number_of`].
    pub(crate) index: u16,
    /// Empty for the built-in applications.
    pub(crate) name: String,
    /// What it last said to expect.
    pub(crate) hint: Option<Hint>,
    /// Bounded by `servlet::Limits`.
    pub(crate) attributes: BTreeMap<String, Bytes>,
    /// Bounded by `servlet::Limits`.
    pub(crate) timers: BTreeMap<String, Instant>,
    /// The newest first; at most one for each timer.
    pub(crate) phones: Vec<Kept>,
    pub(crate) newer: Bytes,
}

impl ApplicationState {
    pub(crate) fn forget_phones_without_timer(&mut self) {
        self.phones.retain(|kept| self.timers.contains_key(&kept.phone.timer));
    }
}

impl Crossing {
    pub(crate) fn new(salt: u32, now: Instant) -> Self {
        let (legs, applications) = (Vec::new(), Vec::new());
        Self {
            salt,
            next_ordinal: 1,
            begun_at: now,
            legs,
            applications,
            chain: Applications::default(),
            proxied: Vec::new(),
            registration: None,
            sound: None,
            subscription: None,
            clients: Vec::new(),
            resource: None,
            signing_key: 0,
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

    /// Whether a site that has `before` misses nothing: only numbers were used since, and not so
    /// many that activation, which steps over `cseq_gap` of them, could meet one of these again.
    /// Numbers are told in steps of half of what is stepped over; the other half is for those that
    /// are used while a state is on its way.
    pub(crate) fn is_told_by(&self, before: &Self, cseq_gap: u32) -> bool {
        let cseq_step = (cseq_gap / 2).max(1);
        let ordinal_step = crate::activate::ORDINAL_GAP / 2;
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
            for (kept, newer) in state.phones.iter_mut().zip(&newer.phones) {
                (kept.ping_at, kept.unanswered) = (newer.ping_at, newer.unanswered);
            }
        }
        if let (Some(told), Some(newer)) = (&mut told.registration, &self.registration) {
            told.pings = newer.pings;
        }
        told == *self
    }

    /// When the next phone or trunk is to be pinged.
    pub(crate) fn next_ping(&self) -> Option<Instant> {
        let phones = self.applications.iter().flat_map(|state| &state.phones);
        let trunk = self.registration.as_ref().and_then(|it| it.pings.next_at);
        phones.filter_map(|it| it.ping_at).chain(trunk).min()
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
}

impl Dialog {
    /// The first dialog of a leg, of which nothing is known but our tag and where it leads.
    pub(crate) fn begin(local_tag: u16, target: Bytes) -> Self {
        Self {
            fork: 0,
            local_tag,
            remote_tag: None,
            local_cseq: 0,
            remote_cseq: None,
            target,
            routes: Vec::new(),
            at: None,
            flow: None,
            line: None,
            features: Bytes::new(),
            ignores_routes: false,
            accepted_refer: None,
            newer: Bytes::new(),
        }
    }
}

impl Leg {
    /// A leg whose first request is on its way, with our address and the peer's. It needs a dialog.
    pub(crate) fn open(
        id: u16,
        site: SiteId,
        side: Side,
        application: u16,
        (local, remote): (Bytes, Bytes),
    ) -> Self {
        Self {
            id,
            site,
            side,
            state: LegState::Opening,
            peer: None,
            application,
            call_id: None,
            local,
            remote,
            dialogs: Vec::new(),
            sdp: Bytes::new(),
            sdp_offset: 0,
            is_update_allowed: false,
            min_se_s: 0,
            is_challenging: false,
            trunk: String::new(),
            has_news: false,
            is_early: false,
            timer: None,
            answered_at: None,
            duration_max_s: 0,
            refers: Vec::new(),
            bill: None,
            is_steered: false,
            keeps_origin: false,
            streams: 0,
            has_sound: false,
            glare_until: None,
            edits: Vec::new(),
            is_routed: false,
            newer: Bytes::new(),
        }
    }

    pub(crate) fn dialog(&self, fork: u16) -> Option<&Dialog> {
        self.dialogs.iter().find(|dialog| dialog.fork == fork)
    }

    /// Whether it is a callee that has not answered.
    pub(crate) fn is_opening_callee(&self) -> bool {
        self.side == Side::Uac && self.state == LegState::Opening
    }
}

//! Chooses the trunk of each attempt of a call, and says when a trunk has failed (decision 59).
//!
//! `ua::next_trunk` replaces the leg of a trunk that has failed.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use servlet::container::TrunkChoice;
use sip_message::{HeaderName, Method, Request, StatusCode};

use super::fitting;
use super::trunk::{at, named};
use super::weights::draw_by_weight;
use crate::dialog::leg::Leg;
use crate::dialog::walk::Walk;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::setting::trunk::Trunk;
use crate::setting::{Env, Setting};
use crate::state::call::Call;
use crate::state::client_transaction::{ClientTransaction, Purpose};

/// A trunk is given up so many T1 after the call has run out of addresses for it.
const SILENT_T1: u32 = 4;
/// A trunk is given up so many T1 after its 100, if nothing else has come.
const TRYING_T1: u32 = 32;
/// A trunk is called by its name, and this port stands for those of its servers.
const SIP_PORT: u16 = 5060;

impl Walk {
    /// Takes the trunk that is tried next. Within each list, the dead ones come last.
    pub(crate) fn take_next(
        &mut self,
        dead: &BTreeSet<String>,
        setting: &Setting,
    ) -> Option<Arc<Trunk>> {
        let lives = |name: &Bytes| !dead.contains(&*String::from_utf8_lossy(name));
        for names in [&mut self.untried, &mut self.spare] {
            while !names.is_empty() {
                let name = names.remove(names.iter().position(lives).unwrap_or(0));
                if let Some(trunk) = named(setting, &name) {
                    return Some(trunk);
                }
            }
        }
        None
    }
}

/// Addresses an INVITE to a trunk.
pub(crate) fn through(trunk: &Trunk, mut request: Request) -> Outgoing {
    let host = trunk.account.host().map(ToString::to_string).unwrap_or_default();
    let port = trunk.account.port().map(|port| format!(":{port}")).unwrap_or_default();
    if let Some(uri) = telephone::at_host(&request.uri, &format!("{host}{port}")) {
        request.uri = uri.without_param("transport").without_param("maddr");
    }
    Outgoing { request, to: servers_of(trunk) }
}

pub(crate) fn servers_of(trunk: &Trunk) -> Destination {
    Destination::host(trunk.name.clone().into(), SIP_PORT)
}

impl Leg {
    /// Puts the trunks of a route in order, and addresses the INVITE to the first of them.
    pub(super) fn begin_walk(
        &mut self,
        choice: &TrunkChoice,
        route: Option<usize>,
        outgoing: &mut Outgoing,
        dead: &BTreeSet<String>,
        env: &Env<'_>,
    ) {
        // A request that brings its Route along goes there, and not to the route's next hop.
        if outgoing.request.headers.contains(&HeaderName::Route) {
            return;
        }
        let weights: Vec<_> = choice.listed.iter().map(|trunk| trunk.weight).collect();
        let order = draw_by_weight(&weights, &env.setting.secret, &env.key.0);
        // A spare trunk needs the media options of the route that names it.
        let route = if choice.spare.is_empty() { route } else { None };
        let mut walk = Walk {
            invite: outgoing.request.print(),
            untried: order.into_iter().map(|at| choice.listed[at].name.clone().into()).collect(),
            spare: choice.spare.iter().cloned().map(Bytes::from).collect(),
            is_emergency: choice.is_emergency,
            route: route.and_then(|place| u32::try_from(place).ok()),
            awaits_service: choice.ask.is_some(),
            ..Walk::default()
        };
        if !walk.awaits_service
            && !walk.untried.is_empty()
            && let Some(first) = walk.take_next(dead, env.setting)
            && at(env.setting, &outgoing.to).is_none_or(|routed| routed.name != first.name)
        {
            *outgoing = through(&first, outgoing.request.clone());
        }
        if walk.has_more() || !walk.is_emergency {
            self.walk = Some(Box::new(walk));
        }
    }

    /// Notes a first request. Unless it `is_new`, its trunk has had it before, as for a challenge.
    pub(super) fn begin_attempt(
        &mut self,
        is_new: bool,
        request: &mut Request,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if is_new && request.method == Method::Invite {
            fitting::add_prefix(self, request, env.setting);
            self.count_attempt(NoticeKind::TrunkTried, "", env, effects);
        }
        self.await_first_response(env);
    }

    /// Begins the wait for a response. The last trunk gets all the time of a transaction.
    fn await_first_response(&mut self, env: &Env<'_>) {
        if let Some(walk) = self.walk.as_mut().filter(|walk| walk.has_more()) {
            walk.silent_at = Some(env.now + env.setting.timers.t1 * SILENT_T1);
        }
    }

    /// Notes a response to the first INVITE that is no refusal.
    pub(crate) fn note_progress(
        &mut self,
        status: StatusCode,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if status.is_success() && self.is_opening_callee() {
            self.walk = None;
            self.count_attempt(NoticeKind::TrunkAnswered, "", env, effects);
        }
        let Some(walk) = &mut self.walk else { return };
        if status != StatusCode::TRYING {
            walk.silent_at = None;
        } else if walk.silent_at.is_some() {
            walk.silent_at = Some(env.now + env.setting.timers.t1 * TRYING_T1);
        }
    }

    /// Has the process count something for the trunk of this leg, if it has one.
    pub(crate) fn count_attempt(
        &self,
        kind: NoticeKind,
        text: &str,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if !self.trunk.is_empty() {
            effects.push(Notice::effect(&self.trunk, env.key, kind, text.into()));
        }
    }
}

impl Call {
    /// The transactions of a leg's first INVITE that wait for a response, one for each address.
    pub(crate) fn attempts_of(&self, leg: u16) -> Vec<usize> {
        let is_open = |it: &ClientTransaction| {
            it.leg == leg && !it.is_in_dialog && it.is_pending() && it.purpose != Purpose::Ending
        };
        let client_txs = &self.local.client_txs;
        (0..client_txs.len()).filter(|index| is_open(&client_txs[*index])).collect()
    }

    /// Takes one deadline of a walk that has passed. Returns the INVITE to the silent trunk.
    pub(crate) fn take_silent_attempt(&mut self, env: &Env<'_>) -> Option<usize> {
        let leg = self.crossing.legs.iter_mut().find_map(|leg| {
            leg.walk.as_mut()?.silent_at.take_if(|at| *at <= env.now)?;
            Some(leg.id)
        })?;
        let attempts = self.attempts_of(leg);
        let held = || self.crossing.sound.iter().flat_map(|sound| &sound.held);
        // An INVITE that has waited for the DNS or for a relay says nothing about its trunk yet.
        let is_delayed =
            attempts.iter().map(|index| &self.local.client_txs[*index]).any(|invite| {
                invite.fallback.is_some() || held().any(|held| held.bytes == invite.request().bytes)
            });
        if is_delayed {
            self.crossing.leg_mut(leg)?.await_first_response(env);
            return None;
        }
        attempts.first().copied()
    }

    /// A trunk may have answered while no site listened, and repeats that within T2. A call whose
    /// caller has given up long ago tries no further trunk.
    pub(crate) fn resume_walks(&mut self, is_overdue: bool, env: &Env<'_>) {
        let timers = &env.setting.timers;
        for leg in &mut self.crossing.legs {
            if is_overdue {
                leg.walk = None;
            } else if let Some(at) = leg.walk.as_mut().and_then(|walk| walk.silent_at.as_mut()) {
                *at = (*at).max(env.now + timers.t2 + timers.t1);
            }
        }
    }
}

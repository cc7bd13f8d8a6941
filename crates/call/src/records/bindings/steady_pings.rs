//! The pings of flows whose phones answer, which need no turn (decision 68).
//!
//! A put *hands* such flows *over*: the record then says that they are pinged next when a short
//! lease ends, and the engine keeps their true times in [`SteadyPings`]. Each turn takes those back
//! first, so it finds the record as if it had sent the pings itself. Whatever is not the expected
//! answer in time is left to a turn.

use std::time::Duration;

use bytes::Bytes;
use sip_message::{Method, Response};
use vocab::{CallKey, Instant, Peer, Token};

use super::keep_alive::{self, Addressee};
use super::second_flow;
use crate::message::fields::is_flow_gone;
use crate::setting::phones::KeepAlive;
use crate::setting::{Env, Setting};
use crate::state::binding::Binding;
use crate::state::call::Call;

/// The flows of one record that an engine pings by itself.
#[derive(Debug)]
pub struct SteadyPings {
    pings: KeepAlive,
    lease_ends_at: Instant,
    flows: Box<[SteadyFlow]>,
}

#[derive(Debug)]
struct SteadyFlow {
    addressee: Addressee,
    peer: Peer,
    /// Tells the answers of this flow from those of the record's other flows.
    salt: u32,
    kind: Kind,
    /// When the next ping is due, or else when the last one counts as unanswered.
    due_at: Instant,
    /// The ordinal in the branch of the last ping, until that is answered.
    awaited: Option<u16>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    First { must_answer: bool },
    Second { accepts_pings: bool },
}

/// What the engine has to do for a record whose pings are due.
#[derive(Debug, PartialEq, Eq)]
pub enum DuePings {
    /// The engine is to send each of these pings to its phone.
    Send(Vec<(Peer, Bytes)>),
    /// The record has to decide, because a ping is unanswered or an edge is lost.
    Turn,
    /// The lease is over, and the record has been due since.
    Lapsed,
}

impl Call {
    /// Hands over the flows whose last ping was answered; `None` if there are none.
    pub fn hand_over_pings(&mut self, now: Instant, setting: &Setting) -> Option<SteadyPings> {
        let setting = setting.of_tenant(&self.crossing.tenant);
        let pings = setting.phones.keep_alive?;
        if !setting.edges.lost.is_empty() {
            return None;
        }
        // The lease outlasts the refreshes of a deployment, and bounds what a lost engine costs.
        let lease_ends_at = now + pings.every * 3 / 2;
        let mut flows = Vec::new();
        for kept in self.crossing.applications.iter_mut().flat_map(|state| &mut state.phones) {
            if kept.phone.is_silent || keep_alive::cannot_register(kept, setting) {
                continue;
            }
            if let Some(flow) = SteadyFlow::first(kept, setting) {
                kept.ping_at = Some(lease_ends_at);
                flows.push(flow);
            }
            if let Some(flow) = SteadyFlow::second(kept, setting)
                && let Some(second) = &mut kept.second
            {
                second.due_at = Some(lease_ends_at);
                flows.push(flow);
            }
        }
        if flows.is_empty() {
            return None;
        }
        Some(SteadyPings { pings, lease_ends_at, flows: flows.into() })
    }

    /// Takes back the flows that the put of this very state has handed over.
    pub fn take_back_pings(&mut self, steady: &SteadyPings, setting: &Setting) {
        for kept in self.crossing.applications.iter_mut().flat_map(|state| &mut state.phones) {
            if let Some(flow) = steady.flow(keep_alive::salt_of(kept, setting)) {
                kept.ping_at = Some(flow.due_at);
                kept.unanswered = flow.awaited.is_some().into();
            }
            if let Some(flow) = steady.flow(second_flow::salt_of(kept, setting))
                && let Some(second) = &mut kept.second
            {
                second.due_at = Some(flow.due_at);
                second.awaited = flow.awaited;
                second.misses = flow.awaited.is_some().into();
            }
        }
    }
}

impl SteadyPings {
    /// When [`Self::fire`] next has work.
    #[must_use]
    pub fn due_at(&self) -> Instant {
        self.flows.iter().map(|flow| flow.due_at).min().unwrap_or(Instant::NEVER)
    }

    /// When the record itself is due for these flows.
    #[must_use]
    pub fn lease_ends_at(&self) -> Instant {
        self.lease_ends_at
    }

    /// Does what is due for the record of this key.
    pub fn fire(&mut self, key: CallKey, now: Instant, setting: &Setting) -> DuePings {
        if now > self.lease_ends_at {
            return DuePings::Lapsed;
        }
        let is_missed = |flow: &SteadyFlow| flow.awaited.is_some() && flow.due_at <= now;
        if !setting.edges.lost.is_empty() || self.flows.iter().any(is_missed) {
            return DuePings::Turn;
        }
        let env = Env { key, now, setting };
        let mut all = Vec::new();
        for flow in self.flows.iter_mut().filter(|flow| flow.due_at <= now) {
            all.push((flow.peer, flow.ping(self.pings, &env)));
        }
        DuePings::Send(all)
    }

    /// Takes a response whose branch has this token, if it changes nothing but the next ping.
    pub fn hear(
        &mut self,
        token: &Token,
        (response, source): (&Response, Peer),
        now: Instant,
        setting: &Setting,
    ) -> bool {
        let Some(flow) = self.flows.iter_mut().find(|flow| flow.salt == token.salt) else {
            return false;
        };
        let is_of_ping = response.headers.cseq().is_ok_and(|cseq| cseq.method == Method::Options);
        if !is_of_ping || is_flow_gone(response) {
            return false;
        }
        let env = Env { key: token.key, now, setting };
        match (flow.kind, flow.awaited) {
            (_, None) => return true,
            (Kind::First { .. }, Some(_)) => flow.due_at = keep_alive::next_at(self.pings, &env),
            (Kind::Second { accepts_pings }, Some(ordinal)) => {
                let is_refused = accepts_pings && second_flow::is_refusal(response);
                if ordinal != token.ordinal || source != flow.peer || is_refused {
                    return false;
                }
                flow.due_at = keep_alive::next_slot(self.pings, &env);
            }
        }
        flow.awaited = None;
        true
    }

    fn flow(&self, salt: u32) -> Option<&SteadyFlow> {
        self.flows.iter().find(|flow| flow.salt == salt)
    }
}

impl SteadyFlow {
    fn first(kept: &Binding, setting: &Setting) -> Option<Self> {
        let pings = keep_alive::of(kept, setting)?;
        if kept.unanswered > 0 || setting.edges.lost_of(kept.flow).is_some() {
            return None;
        }
        let must_answer = pings.asks && keep_alive::needs_pings(kept, pings, setting);
        Some(Self {
            due_at: kept.ping_at?,
            peer: kept.peer()?,
            addressee: Addressee::of(kept).detached(),
            salt: keep_alive::salt_of(kept, setting),
            kind: Kind::First { must_answer },
            awaited: None,
        })
    }

    fn second(kept: &Binding, setting: &Setting) -> Option<Self> {
        let second = kept.second.as_ref()?;
        let peer = kept.second_peer()?;
        let is_pinged = setting.phones.keep_alive?.asks && setting.edges.are_fixed();
        let is_answered = second.awaited.is_none() && second.misses == 0;
        if !is_pinged || !is_answered || setting.edges.lost_of(peer.flow).is_some() {
            return None;
        }
        Some(Self {
            due_at: second.due_at?,
            peer,
            addressee: Addressee::of(kept).detached(),
            salt: second_flow::salt_of(kept, setting),
            kind: Kind::Second { accepts_pings: second.accepts_pings },
            awaited: None,
        })
    }

    /// Makes the next ping, and notes what follows it.
    fn ping(&mut self, pings: KeepAlive, env: &Env<'_>) -> Bytes {
        self.due_at = env.now + pings.every;
        if !pings.asks {
            return keep_alive::EMPTY_LINE;
        }
        let parts = [&env.key.0[..], &self.salt.to_be_bytes(), &env.now.0.to_be_bytes()];
        let unique = env.setting.secret.authenticate(&parts);
        let Some(request) = keep_alive::ping(&self.addressee, self.salt, unique, env) else {
            return keep_alive::EMPTY_LINE;
        };
        if let Some(patience) = self.patience(pings) {
            self.due_at = env.now + patience;
            self.awaited = Some(keep_alive::ordinal_of(unique));
        }
        request.print()
    }

    /// How long an answer is awaited, if one is.
    fn patience(&self, pings: KeepAlive) -> Option<Duration> {
        match self.kind {
            Kind::First { must_answer: false } => None,
            Kind::First { must_answer: true } => Some(pings.every.min(keep_alive::AGAIN_AFTER)),
            Kind::Second { .. } => Some(second_flow::AGAIN_AFTER),
        }
    }
}

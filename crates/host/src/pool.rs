//! Several engines in one process: which of them gets an input (decision 53).
//!
//! To the replica and the gate each is an engine of its own, as in a site of many processes. So any
//! of them may take any message, and the choice here only keeps a call's messages in order and its
//! state in one cache.
//!
//! Deliberately absent: threads. `node` gives each member one, and the simulator gives them none.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use edge::scan::Scan;
use engine::next_hops::Query;
use engine::{Input, Output, Reason, UserName};
use vocab::{CallKey, EngineId, Instant, TokenKind, TokenSecret};

use crate::engine_side::EngineCore;

/// Users for whom the askers are remembered. Beyond it, answers go to all engines.
const ASKED_USERS_MAX: usize = 4_096;

/// The engines of one process.
pub struct Pool<E> {
    members: Vec<Member<E>>,
    secret: TokenSecret,
    /// A bit for each member that has had an input, and whose outputs are not all taken.
    busy: u64,
    speaker: usize,
    /// These two describe the next datagram, so they wait until its engine is known.
    waited: Duration,
    repeats: bool,
    /// An engine counts the answers that deny a name, so it must hear only its own.
    asked_names: VecDeque<(Query, usize)>,
    asked_users: BTreeMap<UserName, u64>,
}

struct Member<E> {
    core: E,
    wake: (Instant, Reason),
    waited: Duration,
}

impl<E: EngineCore> Pool<E> {
    /// Makes `count` engines, whose ids follow from that of `config`.
    ///
    /// # Errors
    /// The first one of `make`.
    pub fn new<X>(
        config: &engine::Config,
        count: usize,
        mut make: impl FnMut(engine::Config) -> Result<E, X>,
    ) -> Result<Self, X> {
        let member = |nth| {
            let core = make(engine::Config { engine: config.engine.nth(nth), ..config.clone() })?;
            Ok(Member { core, wake: (Instant(0), Reason::Idle), waited: Duration::ZERO })
        };
        Ok(Self {
            members: (0..count.clamp(1, EngineId::POOL_MAX))
                .map(member)
                .collect::<Result<_, X>>()?,
            secret: config.setting.secret.clone(),
            busy: 0,
            speaker: 0,
            waited: Duration::ZERO,
            repeats: false,
            asked_names: VecDeque::new(),
            asked_users: BTreeMap::new(),
        })
    }

    /// The engines.
    pub fn iter(&self) -> impl Iterator<Item = &E> {
        self.members.iter().map(|member| &member.core)
    }

    /// The engines, for what is no input.
    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut E> {
        self.members.iter_mut().map(|member| &mut member.core)
    }

    fn of_call(&self, key: CallKey) -> usize {
        usize::from(u16::from_be_bytes([key.0[14], key.0[15]])) % self.members.len()
    }

    fn of_message(&self, bytes: &[u8]) -> usize {
        let scan = Scan::of(bytes);
        let Some(token) = scan.token(&self.secret) else {
            return scan.call(&self.secret).map_or(0, |key| self.of_call(key));
        };
        match balancer::asker(&scan, &token).filter(|_| token.kind == TokenKind::Probe) {
            Some(engine) => engine.in_pool().1 % self.members.len(),
            None => self.of_call(token.key),
        }
    }

    fn give_each(&mut self, chosen: u64, now: Instant, input: &Input) {
        for nth in (0..self.members.len()).filter(|nth| chosen >> nth & 1 == 1) {
            self.handle_at(nth, now, input.clone());
        }
    }

    fn announce_datagram(&mut self, nth: usize, now: Instant) {
        if std::mem::replace(&mut self.members[nth].waited, self.waited) != self.waited {
            self.handle_at(nth, now, Input::Waited(self.waited));
        }
        if std::mem::take(&mut self.repeats) {
            self.handle_at(nth, now, Input::Repeats);
        }
    }

    fn wake(&mut self, now: Instant) {
        for nth in 0..self.members.len() {
            if self.members[nth].wake.0 <= now || self.members[nth].core.has_outputs() {
                self.handle_at(nth, now, Input::Wake);
            }
        }
    }
}

impl<E: EngineCore> EngineCore for Pool<E> {
    fn handle_input(&mut self, now: Instant, input: Input) {
        let nth = match &input {
            _ if self.members.len() == 1 => 0,
            Input::Datagram { bytes, .. } => {
                let nth = self.of_message(bytes);
                self.announce_datagram(nth, now);
                nth
            }
            Input::Waited(time) => return self.waited = *time,
            Input::Repeats => return self.repeats = true,
            Input::Replied { key, .. } => self.of_call(*key),
            Input::Found { query, .. } => {
                let at = self.asked_names.iter().position(|(asked, _)| asked == query);
                at.and_then(|at| self.asked_names.remove(at)).map_or(0, |(_, nth)| nth)
            }
            Input::Is(name, _) => {
                let askers = self.asked_users.remove(name).unwrap_or(u64::MAX);
                return self.give_each(askers, now, &input);
            }
            Input::Changed(config) => {
                self.secret.clone_from(&config.setting.secret);
                return self.give_each(u64::MAX, now, &input);
            }
            // A delayed BYE may come through the gate, which chooses the engine.
            Input::Delayed { .. }
            | Input::CdrCopiesWritten { .. }
            | Input::TierUp { .. }
            | Input::TierDown { .. }
            | Input::NewView(_)
            | Input::Tenants(_)
            | Input::Groups { .. }
            | Input::Revoked(..)
            | Input::Locked(_)
            | Input::Unlocked(_)
            | Input::Refused(_)
            | Input::Registered { .. }
            | Input::MayBeReplaced(_)
            | Input::Leases(_)
            | Input::EdgesLost(_)
            | Input::EdgeStops(_)
            | Input::PathsCut(_)
            | Input::RelaysLost(_)
            | Input::StoodStill
            | Input::Clock(_)
            | Input::Drain(_)
            | Input::TakeOnlyEmergencies => return self.give_each(u64::MAX, now, &input),
            Input::Wake => return self.wake(now),
            // Events keep their order at one engine. Replica and gate reach the other engines
            // through `handle_at`.
            Input::Told(_)
            | Input::Nudge(_)
            | Input::Verified(..)
            | Input::Reply { .. }
            | Input::Gate(_) => 0,
        };
        self.handle_at(nth, now, input);
    }

    fn poll_output(&mut self) -> Output {
        while self.busy != 0 {
            let nth = self.busy.trailing_zeros() as usize;
            self.speaker = nth;
            let output = self.members[nth].core.poll_output();
            match &output {
                Output::WakeAt(at, reason) => {
                    self.members[nth].wake = (*at, *reason);
                    self.busy &= self.busy - 1;
                    continue;
                }
                _ if self.members.len() == 1 => {}
                // All watch the same next hops, and the log is to tell each change once.
                Output::NextHops(_) if nth > 0 => continue,
                Output::LookUp { query, .. } => self.asked_names.push_back((query.clone(), nth)),
                Output::WhoIs(name) => {
                    if self.asked_users.len() >= ASKED_USERS_MAX {
                        self.asked_users.clear();
                    }
                    *self.asked_users.entry(name.clone()).or_default() |= 1 << nth;
                }
                _ => {}
            }
            return output;
        }
        let wakes = self.members.iter().map(|member| member.wake);
        let (at, reason) = wakes.min().unwrap_or((Instant::NEVER, Reason::Idle));
        Output::WakeAt(at, reason)
    }

    fn has_outputs(&self) -> bool {
        self.iter().any(E::has_outputs)
    }

    fn count(&self) -> usize {
        self.members.len()
    }

    fn handle_at(&mut self, nth: usize, now: Instant, input: Input) {
        // Another site may answer an engine that an earlier life of this process had.
        let Some(member) = self.members.get_mut(nth) else { return };
        member.core.handle_input(now, input);
        self.busy |= 1 << nth;
    }

    fn speaker(&self) -> usize {
        self.speaker
    }
}

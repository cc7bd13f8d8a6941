//! The record that keeps a trunk registered (RFC 3261 §10.2).
//!
//! Every engine of every site sends this record an [`inquiry`] now and then. Like any event, the
//! inquiry creates the record if no site has it, and wakes the record if its home is gone. So the
//! record has one home, and only that site registers. Between two REGISTERs, pings show whether the
//! carrier can still reach us.
//!
//! Deliberately absent: removing the binding, which another site may need, and redirects.

mod messages;

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sip_message::{Response, StatusCode};
use vocab::Peer;

use crate::io::input_output::Effect;
use crate::io::outside::{Heard, Told};
use crate::message::destination::{Destination, TransportAddress};
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::outgoing::trunk::named;
use crate::setting::Env;
use crate::setting::trunk::{Register, Trunk};
use crate::state::client_transaction::Purpose;
use crate::state::next_hop::{REGISTER_FALLBACK_T1, Tried};
use crate::state::trunk::{APPLICATION, Login, Pings, Registration};
use crate::stepper::Stepper;

/// Addresses of the carrier that are tried before a pause.
const ATTEMPTS_MAX: u8 = 4;
/// The first and the longest pause, in seconds, while the carrier cannot be reached.
const PAUSES_UNREACHED_S: (u32, u32) = (2, 60);
/// The same while it refuses us. Carriers lock accounts that insist.
const PAUSES_REFUSED_S: (u32, u32) = (60, 1_800);
/// The longest Retry-After that is obeyed.
const RETRY_AFTER_S_MAX: u32 = 3_600;
/// The longest Min-Expires that is.
const EXPIRES_S_MAX: u32 = 86_400;
/// The way counts as closed after this many pings in a row without an answer.
const UNANSWERED_MAX: u8 = 3;
/// What an edge answers when a connection is gone (RFC 5626 §11.5).
const FLOW_FAILED: u16 = 430;
/// The body of an inquiry that has the trunk registered at once.
const ANEW: &str = "true";

/// How a registration stands: the answer to an [`inquiry`], as JSON in [`Heard::Taken`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RegistrationStatus {
    /// The site that keeps it.
    pub site: u16,
    /// For how much longer the carrier has it; `None` if it does not.
    pub expires_in_s: Option<u64>,
    /// The address that has taken it.
    pub registrar: Option<String>,
    /// The transport by which it was taken. A stored record may lack it.
    pub transport: Option<String>,
    /// Time until the next REGISTER.
    pub next_in_s: u64,
    /// Failures since the last success.
    pub failures: u32,
    /// What went wrong last.
    pub problem: Option<String>,
}

/// The event that keeps a trunk registered. `is_anew`: its settings may have changed.
#[must_use]
pub fn inquiry(trunk: &str, ticket: u64, is_anew: bool) -> Told {
    Told {
        ticket,
        application: APPLICATION.into(),
        // With the `@` it is never taken for the id of a call.
        key: format!("@{trunk}"),
        idempotency_key: String::new(),
        body: if is_anew { ANEW } else { "false" }.into(),
    }
}

/// The work on a registration, which is taken out of its record meanwhile.
pub(crate) struct Registrant<'a> {
    env: Env<'a>,
    /// Where the response that is worked came from.
    heard: Option<Peer>,
    trunk: &'a Trunk,
    rules: Register,
    state: Box<Registration>,
    output: Option<Output>,
}

fn has_tag(response: &Response) -> bool {
    response.headers.to_tag().is_ok_and(|tag| tag.is_some())
}

/// Works the registration of a record. It ends if its trunk no longer asks for one.
pub(crate) fn drive<T>(
    step: &mut Stepper<'_>,
    work: impl FnOnce(&mut Registrant<'_>) -> T,
) -> Option<T> {
    let state = step.call.crossing.registration.take()?;
    let trunk = named(step.env.setting, state.trunk.as_bytes())?;
    let (env, heard, rules) = (step.env, step.heard, trunk.register?);
    let mut registrant = Registrant { env, heard, trunk: &trunk, rules, state, output: None };
    let result = work(&mut registrant);
    match registrant.output.take() {
        Some(Output::Register { attempt, wish }) => send_register(step, &registrant, attempt, wish),
        Some(Output::Ping(to)) => {
            let bytes = registrant.ping_request(step.known()).print();
            step.effects.push(Effect::printed(to, bytes));
        }
        Some(Output::Abandon) => step.call.local.client_txs.clear(),
        None => {}
    }
    step.call.crossing.registration = Some(registrant.state);
    Some(result)
}

/// An [`inquiry`] has come.
pub(crate) fn on_told(step: &mut Stepper<'_>, told: &Told) {
    let (setting, crossing) = (step.env.setting, &mut step.call.crossing);
    let begins = crossing.is_empty();
    if begins {
        let time = setting.wall_ms(step.env.now).to_be_bytes();
        crossing.registration = Some(Box::new(Registration {
            trunk: told.key.trim_start_matches('@').into(),
            id: setting.secret.authenticate(&[&step.call.key.0, &time]),
            ..Registration::default()
        }));
    }
    let standing = drive(step, |registrant| {
        if begins || told.body == ANEW {
            registrant.register(0);
        }
        registrant.standing()
    });
    let heard = match standing.and_then(|standing| serde_json::to_string(&standing).ok()) {
        Some(call) => Heard::Taken { call, is_repeated: false, is_unprotected: false },
        None => Heard::Nobody,
    };
    step.effects.push(Effect::Heard { ticket: told.ticket, heard });
}

impl Registrant<'_> {
    /// Does what is due.
    pub(crate) fn fire(&mut self) {
        let now = self.env.now;
        match self.state.attempt {
            Some(_) if self.state.due_at <= now => self.try_next("the carrier does not answer"),
            None if self.state.due_at <= now => self.refresh(),
            None if self.state.pings.next_at.is_some_and(|at| at <= now) => self.ping(),
            Some(_) | None => {}
        }
    }

    /// A response to a ping. If it comes by another edge, the registered one is gone.
    pub(crate) fn on_pong(&mut self, response: &Response) {
        let flow = self.heard.and_then(|heard| heard.flow);
        let state = &mut self.state;
        let is_current = response.headers.cseq().is_ok_and(|it| it.number == state.cseq);
        let is_open = response.status.code() != FLOW_FAILED
            && matches!(state.way, Some(Destination::Peer(way)) if way.flow == flow);
        match is_current && state.pings.next_at.is_some() {
            true if is_open => state.pings.unanswered = Some(0),
            true => self.on_way_closed(),
            false => {}
        }
    }

    fn expires_s(&self) -> u32 {
        self.rules.expires_s.max(self.state.expires_min_s)
    }

    /// Sends a REGISTER. A further attempt is the same request to the next address (RFC 3263 §4.3).
    fn register(&mut self, attempt: u8) {
        let timers = &self.env.setting.timers;
        // The next address is tried early, unless the carrier may just be slow.
        let patience = if self.state.failures == 0 {
            timers.t1 * REGISTER_FALLBACK_T1
        } else {
            timers.patience()
        };
        self.state.cseq += u32::from(attempt == 0);
        (self.state.attempt, self.state.due_at) = (Some(attempt), self.env.now + patience);
        self.state.pings = Pings::default();
        self.output = Some(Output::Register { attempt, wish: None });
    }

    /// Registers at the server that has the registration, because the trunk's calls go there, and
    /// other engines would hear of a move only with their next inquiry.
    pub(crate) fn refresh(&mut self) {
        self.register(0);
        let is_registered = self.state.until.is_some_and(|until| until > self.env.now);
        if let Some(Destination::Peer(way)) = self.state.way
            && is_registered
        {
            self.output = Some(Output::Register { attempt: 0, wish: Some(way.into()) });
        }
    }

    /// Takes the final response to the REGISTER that is under way.
    pub(crate) fn on_final(&mut self, response: &Response) {
        let (status, headers) = (response.status, &response.headers);
        if status.is_success() {
            return self.on_accepted(response);
        }
        let least = headers.min_expires().ok().flatten().unwrap_or(0);
        // §10.2.8. Only the first 423 is followed at once, so that it cannot go on without end.
        if status.code() == 423 && (self.expires_s() + 1..=EXPIRES_S_MAX).contains(&least) {
            return match std::mem::replace(&mut self.state.expires_min_s, least) {
                0 => self.register(0),
                _ => self.fail("423 Interval Too Brief", PAUSES_UNREACHED_S),
            };
        }
        let wait_s = headers.retry_after().ok().flatten().unwrap_or(0).min(RETRY_AFTER_S_MAX);
        self.state.retry_after_s = self.state.retry_after_s.max(wait_s);
        let reason = String::from_utf8_lossy(&response.reason).replace(char::is_control, " ");
        let problem = format!("{} {reason:.100}", status.code());
        let is_ours = self.heard.is_none_or(|heard| heard.addr.ip().is_unspecified());
        // The engine's own 503 has a To tag if it speaks for one address only.
        if is_ours && status == StatusCode::SERVICE_UNAVAILABLE && !has_tag(response) {
            let earlier = Some(self.state.problem.clone()).filter(|_| self.state.attempt > Some(0));
            let problem = earlier.unwrap_or("no address of the carrier can be reached".into());
            self.fail(&problem, PAUSES_UNREACHED_S);
        } else if matches!(status.code(), 408 | FLOW_FAILED | 480 | 500..600) {
            self.try_next(&problem);
        } else {
            self.fail(&problem, PAUSES_REFUSED_S);
        }
    }

    fn on_accepted(&mut self, response: &Response) {
        let granted = Duration::from_secs(self.granted_s(response).into());
        if granted.is_zero() {
            self.state.until = None;
            return self.fail("the carrier has granted 0 seconds", PAUSES_REFUSED_S);
        }
        let (now, state) = (self.env.now, &mut self.state);
        // A quarter of the time is left for an address that fails, or for a take-over.
        (state.until, state.due_at) = (Some(now + granted), now + granted * 3 / 4);
        (state.attempt, state.failures, state.retry_after_s) = (None, 0, 0);
        state.problem.clear();
        state.account = self.trunk.account.as_bytes().clone();
        state.way = self.heard.map(Destination::Peer);
        state.pings.next_at = self.rules.ping_every.map(|every| now + every);
    }

    fn try_next(&mut self, problem: &str) {
        match self.state.attempt.map(|last| last + 1).filter(|next| *next < ATTEMPTS_MAX) {
            Some(next) => {
                self.state.problem = problem.into();
                self.register(next);
            }
            None => self.fail(problem, PAUSES_UNREACHED_S),
        }
    }

    /// Waits for between half and all of a time that doubles with each failure (RFC 5626 §4.5).
    fn fail(&mut self, problem: &str, (first_s, longest_s): (u32, u32)) {
        let state = &mut self.state;
        let half_ms = u64::from((first_s << state.failures.min(16)).min(longest_s)) * 500;
        let drawn = state.id.rotate_left(state.cseq) % half_ms;
        let asked_ms = u64::from(std::mem::take(&mut state.retry_after_s)) * 1000;
        state.due_at = self.env.now + Duration::from_millis((half_ms + drawn).max(asked_ms));
        (state.attempt, state.failures) = (None, state.failures.saturating_add(1));
        state.problem = problem.into();
        self.output = Some(Output::Abandon);
    }

    fn ping(&mut self) {
        let pings = &mut self.state.pings;
        if pings.unanswered >= Some(UNANSWERED_MAX) {
            return self.on_way_closed();
        }
        pings.unanswered = pings.unanswered.map(|count| count + 1);
        pings.next_at = self.rules.ping_every.map(|every| self.env.now + every);
        self.output = self.state.way.clone().map(Output::Ping);
    }

    fn on_way_closed(&mut self) {
        self.state.until = None;
        self.state.problem = "the way to the carrier has closed".into();
        self.register(0);
    }

    fn standing(&self) -> RegistrationStatus {
        let (now, state) = (self.env.now, &self.state);
        // The registration of an earlier account must not lead calls to an earlier carrier.
        let is_same = state.account == self.trunk.account.as_bytes();
        let until = state.until.filter(|it| *it > now && (is_same || state.account.is_empty()));
        let registrar = match until.and(state.way.as_ref()) {
            Some(Destination::Peer(peer)) => Some(peer),
            Some(Destination::Host { .. }) | None => None,
        };
        RegistrationStatus {
            site: self.env.setting.here.0,
            expires_in_s: until.map(|until| until.since(now).as_secs()),
            registrar: registrar.map(|peer| peer.addr.to_string()),
            transport: registrar.filter(|_| is_same).map(|peer| peer.transport.name().into()),
            next_in_s: state.attempt.map_or(state.due_at.since(now).as_secs(), |_| 0),
            failures: state.failures,
            problem: Some(state.problem.clone()).filter(|problem| !problem.is_empty()),
        }
    }
}

/// What a [`Registrant`] wants done. An input causes at most one of these.
enum Output {
    /// A REGISTER takes the place of the last one. It goes to `wish` if that is possible.
    Register {
        attempt: u8,
        wish: Option<TransportAddress>,
    },
    Ping(Destination),
    /// The REGISTER that is under way is given up.
    Abandon,
}

fn send_register(
    step: &mut Stepper<'_>,
    registrant: &Registrant<'_>,
    attempt: u8,
    wish: Option<TransportAddress>,
) {
    let before = std::mem::take(&mut step.call.local.client_txs).pop();
    let (branch, cseq) = (step.call.fresh_branch(), registrant.state.cseq);
    let mut to = Destination::host(registrant.trunk.name.clone().into(), 5060);
    if let Destination::Host { attempt: which, .. } = &mut to {
        *which = attempt;
    }
    let outgoing = Outgoing { request: registrant.register_request(step.known(), branch), to };
    let (leg, fork, purpose, is_in_dialog) = (0, 0, Purpose::Ending, false);
    step.launch(Launch { outgoing, branch, cseq, leg, fork, purpose, is_in_dialog });
    if let Some(client_tx) = step.call.local.client_txs.last_mut() {
        client_tx.login = Some(Login::to(&registrant.trunk.name));
        client_tx.tried = match wish {
            Some(wish) => {
                let (addresses, since) = (vec![wish], step.env.now);
                Some(Box::new(Tried { addresses, since, ..Tried::default() }))
            }
            None => before.and_then(|before| before.tried).filter(|_| attempt > 0),
        };
    }
}

//! Keeps trunks registered: asks the record of each every second how it stands, which also creates
//! and wakes that record (decision 30), and tells the engine where the trunk's calls go first.
//!
//! Deliberately absent: passwords and the addresses that a carrier may call from. The driver reads
//! those, and says only that something has changed.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::{TrunkState, TrunkStatus};
use call::Heard;
use call::trunk::{RegistrationStatus, inquiry};
use vocab::{Instant, Transport};

use crate::pending::Pending;

/// The target of the log lines, which operators' filters name.
const LOG: &str = "node::trunks";
const EVERY: Duration = Duration::from_secs(1);
/// An answer about a registration is believed for so long.
const BELIEVED_FOR: Duration = Duration::from_secs(5);
/// The ticket of the first trunk's inquiries. Those of programs count up from 1, and the engine
/// keeps the highest bit for itself.
const FIRST_TICKET: u64 = 1 << 62;
/// How many unanswered inquiries ask for a new registration. Each may have caused one, and a
/// carrier locks an account that keeps coming with a wrong password.
const ANEW_MAX: u8 = 3;

/// A trunk of the engine's setting.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Trunk {
    /// Its name.
    pub name: String,
    /// Whether it is to be kept registered.
    pub registers: bool,
    /// Changes with its settings and its password. Then it registers anew.
    pub edition: u64,
}

#[derive(Default)]
pub(crate) struct Trunks {
    all: Vec<Watched>,
    ask_at: Instant,
    /// Tickets of earlier lists of trunks, whose late answers must reach no other trunk.
    tickets_used: u64,
    /// The simulator's bug: the engine is not told where a trunk is registered.
    pub(crate) withholds_registrar: bool,
}

struct Watched {
    trunk: Trunk,
    /// Inquiries that may still ask for a new registration.
    anew_left: u8,
    standing: Option<(RegistrationStatus, Instant)>,
}

impl Trunks {
    /// Takes another list. A trunk that is new or has changed registers anew.
    pub(crate) fn change(&mut self, now: Instant, trunks: Vec<Trunk>, pending: &mut Pending) {
        let mut before: BTreeMap<_, _> =
            self.all.drain(..).map(|old| (old.trunk.name.clone(), old)).collect();
        self.tickets_used += before.len() as u64;
        for trunk in trunks {
            self.all.push(match before.remove(&trunk.name) {
                Some(old) if old.trunk == trunk => old,
                old => {
                    if !trunk.registers {
                        let trunk = trunk.name.clone().into();
                        pending.for_engine(engine::Input::Registered { trunk, at: None, by: None });
                    }
                    let standing = old.filter(|_| trunk.registers).and_then(|old| old.standing);
                    Watched { trunk, anew_left: ANEW_MAX, standing }
                }
            });
        }
        self.ask_at = now;
    }

    /// An engine that does not serve would not ask the other sites. One that begins to serve asks
    /// at once, because it does not know yet where calls have to go.
    pub(crate) fn wake_at(&self, is_serving: bool) -> Instant {
        let asks = is_serving && self.all.iter().any(|it| it.trunk.registers);
        if asks { self.ask_at } else { Instant::NEVER }
    }

    /// Sends the inquiries, if they are due.
    pub(crate) fn wake(&mut self, now: Instant, is_serving: bool, pending: &mut Pending) {
        if now < self.wake_at(is_serving) {
            return;
        }
        self.ask_at = now + EVERY;
        let all = self.all.iter_mut().zip(FIRST_TICKET + self.tickets_used..);
        for (watched, ticket) in all.filter(|(it, _)| it.trunk.registers) {
            let is_anew = watched.anew_left > 0;
            watched.anew_left -= u8::from(is_anew);
            let told = inquiry(&watched.trunk.name, ticket, is_anew);
            pending.for_engine(engine::Input::Told(Box::new(told)));
        }
    }

    /// Whether the answer with this ticket is to an inquiry.
    pub(crate) fn has_asked(&self, ticket: u64) -> bool {
        let used = self.tickets_used + self.all.len() as u64;
        (FIRST_TICKET..FIRST_TICKET + used).contains(&ticket)
    }

    /// Takes the answer to an inquiry.
    pub(crate) fn hear(&mut self, now: Instant, ticket: u64, heard: &Heard, pending: &mut Pending) {
        let index = ticket.checked_sub(FIRST_TICKET + self.tickets_used);
        let index = index.and_then(|index| usize::try_from(index).ok());
        let Some(watched) = index.and_then(|index| self.all.get_mut(index)) else { return };
        let standing: RegistrationStatus = match heard {
            Heard::Taken { call, .. } => {
                watched.anew_left = 0;
                serde_json::from_str(call).unwrap_or_default()
            }
            Heard::Nobody => {
                let problem = "an engine of some site is older, or lacks this trunk: update it";
                RegistrationStatus {
                    problem: Some(problem.into()),
                    ..RegistrationStatus::default()
                }
            }
            Heard::Invalid | Heard::Full | Heard::NotNow => return,
        };
        // It is said with each answer, because an engine that hangs is replaced by a new one.
        if !self.withholds_registrar {
            let at = standing.registrar.as_ref().and_then(|at| at.parse().ok());
            let trunk = watched.trunk.name.clone().into();
            let by = standing.transport.as_ref().and_then(|it| Transport::parse(it.as_bytes()));
            pending.for_engine(engine::Input::Registered { trunk, at, by });
        }
        watched.note(now, standing);
    }

    pub(crate) fn status(&self, now: Instant) -> Vec<TrunkStatus> {
        self.all.iter().map(|watched| watched.status(now)).collect()
    }
}

impl Watched {
    /// Keeps an answer, and logs what is new in it.
    fn note(&mut self, now: Instant, standing: RegistrationStatus) {
        let gist = |it: &RegistrationStatus| (it.site, it.registrar.clone(), it.problem.clone());
        if self.standing.as_ref().is_none_or(|(before, _)| gist(before) != gist(&standing)) {
            let (trunk, RegistrationStatus { site, registrar, problem, .. }) =
                (&self.trunk.name, &standing);
            if let Some(problem) = problem {
                tracing::warn!(
                    target: LOG, trunk, site, problem, "the registration of the trunk has failed"
                );
            } else if let Some(registrar) = registrar {
                tracing::info!(target: LOG, trunk, site, registrar, "the trunk is registered");
            }
        }
        self.standing = Some((standing, now));
    }

    fn status(&self, now: Instant) -> TrunkStatus {
        let fresh = self.standing.as_ref().filter(|(_, at)| now.since(*at) <= BELIEVED_FOR);
        let standing = fresh.map(|(standing, _)| standing.clone()).unwrap_or_default();
        let RegistrationStatus {
            site, expires_in_s, registrar, next_in_s, failures, problem, ..
        } = standing;
        TrunkStatus {
            name: self.trunk.name.clone(),
            state: match (self.trunk.registers, fresh, expires_in_s) {
                (false, ..) => TrunkState::Static,
                (true, None, _) => TrunkState::Unknown,
                (true, Some(_), None) => TrunkState::Unregistered,
                (true, Some(_), Some(_)) => TrunkState::Registered,
            },
            site: Some(site).filter(|site| *site != 0),
            registrar,
            expires_in_s,
            next_in_s: fresh.map(|_| next_in_s),
            failures,
            problem,
            addresses: Vec::new(),
            challenges: 0,
            logins_refused: 0,
        }
    }
}

#[cfg(test)]
mod tests;

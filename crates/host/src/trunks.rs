//! Keeps trunks registered: asks the record of each now and then how it stands, which also creates
//! and wakes that record (decision 30), and tells the engine where the trunk's calls go first.
//!
//! Deliberately absent: passwords and the addresses that a carrier may call from. The driver reads
//! those, and says only that something has changed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin_api::{TrunkState, TrunkStatus};
use call::Heard;
use call::trunk::{RegistrationStatus, inquiry};
use vocab::{Instant, Transport};

use crate::pending::Pending;

/// The target of the log lines, which operators' filters name.
const LOG: &str = "node::trunks";
/// The usual pause between two inquiries, and that of any trunk whose registration is under way.
const EVERY: Duration = Duration::from_secs(1);
/// An answer about a registration is believed for so many pauses.
const BELIEVED_PAUSES: u32 = 5;
/// So many inquiries go at once, and further ones after [`PAUSE`]. Each is a step of a record,
/// which SIP messages wait for.
const INQUIRIES_MAX: usize = 8;
const PAUSE: Duration = Duration::from_millis(10);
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
    /// The pause between two inquiries once the carrier has answered.
    pub ask_every: Duration,
}

impl Trunk {
    /// A trunk that is kept registered, and is asked for every second.
    #[must_use]
    pub fn registering(name: String) -> Self {
        Self { name, registers: true, edition: 1, ask_every: EVERY }
    }
}

#[derive(Default)]
pub(crate) struct Trunks {
    /// The trunks by their tickets. A trunk that changes gets a new one, so that a late answer
    /// about its earlier settings does not reach it.
    all: BTreeMap<u64, Watched>,
    tickets: BTreeMap<String, u64>,
    tickets_used: u64,
    /// When each ticket is asked with next, for each [`Trunk::ask_every`]. A trunk with a short
    /// pause never waits behind those with a long one.
    due: BTreeMap<Duration, BTreeSet<(Instant, u64)>>,
    paused_until: Instant,
    /// The simulator's bug: the engine is not told where a trunk is registered.
    pub(crate) withholds_registrar: bool,
}

struct Watched {
    trunk: Trunk,
    ask_at: Instant,
    /// Inquiries that may still ask for a new registration.
    anew_left: u8,
    standing: Option<(RegistrationStatus, Instant)>,
}

impl Trunks {
    /// Takes some trunks beside the others. One that is new or has changed registers anew.
    pub(crate) fn change(&mut self, now: Instant, trunks: Vec<Trunk>, pending: &mut Pending) {
        for trunk in trunks {
            if self.named(&trunk.name).is_some_and(|old| old.trunk == trunk) {
                continue;
            }
            let mut standing = self.take(&trunk.name).and_then(|old| old.standing);
            let ticket = FIRST_TICKET + self.tickets_used;
            self.tickets_used += 1;
            if trunk.registers {
                self.due.entry(trunk.ask_every).or_default().insert((now, ticket));
            } else {
                standing = None;
                let trunk = trunk.name.clone().into();
                pending.for_engine(engine::Input::Registered { trunk, at: None, by: None });
            }
            self.tickets.insert(trunk.name.clone(), ticket);
            self.all.insert(ticket, Watched { trunk, ask_at: now, anew_left: ANEW_MAX, standing });
        }
    }

    pub(crate) fn remove(&mut self, names: &[String]) {
        for name in names {
            self.take(name);
        }
    }

    fn named(&self, name: &str) -> Option<&Watched> {
        self.all.get(self.tickets.get(name)?)
    }

    fn take(&mut self, name: &str) -> Option<Watched> {
        let ticket = self.tickets.remove(name)?;
        let watched = self.all.remove(&ticket)?;
        if let Some(due) = self.due.get_mut(&watched.trunk.ask_every) {
            due.remove(&(watched.ask_at, ticket));
        }
        Some(watched)
    }

    /// An engine that does not serve would not ask the other sites. One that begins to serve asks
    /// at once, because it does not know yet where calls have to go.
    pub(crate) fn wake_at(&self, is_serving: bool) -> Instant {
        match self.due.values().filter_map(BTreeSet::first).min() {
            Some((at, _)) if is_serving => self.paused_until.max(*at),
            Some(_) | None => Instant::NEVER,
        }
    }

    /// Sends the inquiries that are due.
    pub(crate) fn wake(&mut self, now: Instant, is_serving: bool, pending: &mut Pending) {
        if now < self.wake_at(is_serving) {
            return;
        }
        let due = self.due.values().flat_map(|due| due.range(..=(now, u64::MAX)));
        let tickets: Vec<_> = due.take(INQUIRIES_MAX).map(|(_, ticket)| *ticket).collect();
        if tickets.len() == INQUIRIES_MAX {
            self.paused_until = now + PAUSE;
        }
        for ticket in tickets {
            let Some(watched) = self.all.get_mut(&ticket) else { continue };
            let due = self.due.entry(watched.trunk.ask_every).or_default();
            due.remove(&(watched.ask_at, ticket));
            watched.ask_at = now + watched.pause();
            due.insert((watched.ask_at, ticket));
            let is_anew = watched.anew_left > 0;
            watched.anew_left -= u8::from(is_anew);
            let told = inquiry(&watched.trunk.name, ticket, is_anew);
            pending.for_engine(engine::Input::Told(Box::new(told)));
        }
    }

    /// Whether the answer with this ticket is to an inquiry.
    pub(crate) fn has_asked(&self, ticket: u64) -> bool {
        (FIRST_TICKET..FIRST_TICKET + self.tickets_used).contains(&ticket)
    }

    /// Takes the answer to an inquiry.
    pub(crate) fn hear(&mut self, now: Instant, ticket: u64, heard: &Heard, pending: &mut Pending) {
        let Some(watched) = self.all.get_mut(&ticket) else { return };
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

    pub(crate) fn status(&self, now: Instant, name: &str) -> Option<TrunkStatus> {
        Some(self.named(name)?.status(now))
    }

    /// The names of the trunks whose last answer was that they are not registered.
    pub(crate) fn unregistered(&self) -> impl Iterator<Item = &str> {
        let lacks = |it: &&Watched| it.standing.iter().any(|(it, _)| it.expires_in_s.is_none());
        self.all.values().filter(lacks).map(|watched| watched.trunk.name.as_str())
    }
}

impl Watched {
    /// The time until the next inquiry. A carrier's answer to a REGISTER is to be known soon.
    fn pause(&self) -> Duration {
        match &self.standing {
            Some((standing, _)) if self.anew_left == 0 => {
                Duration::from_secs(standing.next_in_s).min(self.trunk.ask_every).max(EVERY)
            }
            Some(_) | None => EVERY,
        }
    }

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
        let believed_for = self.trunk.ask_every * BELIEVED_PAUSES;
        let fresh = self.standing.as_ref().filter(|(_, at)| now.since(*at) <= believed_for);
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
            ..TrunkStatus::default()
        }
    }
}

#[cfg(test)]
mod tests;

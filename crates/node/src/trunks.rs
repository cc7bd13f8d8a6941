//! Keeps the trunks of an engine up to date: passes on their addresses from the DNS, has their
//! passwords read again, and asks each second for the state of their registrations, which also
//! keeps those alive.

use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use admin_api::{TrunkState, TrunkStatus};
use call::trunk::{Standing, inquiry};
use call::{Heard, Notice, NoticeKind};
use engine::next_hops::Seen;
use vocab::Instant;

use crate::carrier::Carrier;
use crate::config::Config;
use crate::log_budget::LogBudget;

const EVERY: Duration = Duration::from_secs(1);
/// An answer about a registration is believed for so long.
const BELIEVED_FOR: Duration = Duration::from_secs(5);
/// The ticket of the first trunk's inquiries. Those of programs count up from 1, and the engine
/// keeps the highest bit for itself.
const FIRST_TICKET: u64 = 1 << 62;
/// How many unanswered inquiries ask for a new registration. Each may have caused one, and a
/// carrier locks an account that keeps coming with a wrong password.
const ANEW_MAX: u8 = 3;

#[derive(Default)]
pub(crate) struct Trunks {
    all: Vec<Watched>,
    ask_at: Instant,
    /// Tickets of earlier lists of trunks, whose late answers must reach no other trunk.
    tickets_used: u64,
}

#[derive(Default)]
struct Watched {
    name: String,
    registers: bool,
    carrier: Arc<Carrier>,
    /// [`Carrier::passwords`] at the last inquiry.
    asked_with: Option<u64>,
    /// Inquiries that may still ask for a new registration.
    anew_left: u8,
    standing: Option<(Standing, Instant)>,
    challenges: u64,
    logins_refused: u64,
    log: LogBudget<2>,
}

impl Trunks {
    pub(crate) fn start(config: &Config) -> Self {
        let mut trunks = Self::default();
        trunks.change(config);
        trunks
    }

    /// Takes the trunks of `config`. One that is new or has changed registers anew.
    pub(crate) fn change(&mut self, config: &Config) {
        let mut before = std::mem::take(&mut self.all);
        self.tickets_used += before.len() as u64;
        for trunk in &config.trunk {
            let old = before.iter().position(|old| old.name == trunk.name);
            let old = old.map(|index| before.swap_remove(index)).unwrap_or_default();
            if Arc::ptr_eq(&old.carrier, &trunk.carrier) {
                self.all.push(old);
                continue;
            }
            if let Some(file) = trunk.password_file.clone().filter(|file| file.is_file()) {
                tokio::spawn(follow_password(Arc::downgrade(&trunk.carrier), file));
            }
            let (name, carrier) = (trunk.name.clone(), trunk.carrier.clone());
            let registers = trunk.register;
            self.all.push(Watched { name, registers, carrier, asked_with: None, ..old });
        }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        if self.all.is_empty() { Instant::NEVER } else { self.ask_at }
    }

    /// Takes the addresses that the next hops of the trunks have now.
    pub(crate) fn note_addresses(&self, now: Instant, picture: &[Seen]) {
        for trunk in &self.all {
            let its = picture.iter().filter(|seen| seen.group == trunk.name);
            trunk.carrier.note(now, its.filter_map(|seen| Some(seen.address?.ip())));
        }
    }

    /// The inquiries that are due. An engine that does not serve would not ask the other sites.
    pub(crate) fn wake(
        &mut self,
        now: Instant,
        is_serving: bool,
        hops: &[Seen],
    ) -> Vec<engine::Input> {
        if now < self.wake_at() {
            return Vec::new();
        }
        self.ask_at = now + EVERY;
        self.note_addresses(now, hops);
        let all = self.all.iter_mut().zip(FIRST_TICKET + self.tickets_used..);
        let asked =
            all.filter(|(trunk, _)| trunk.registers && is_serving).map(|(trunk, ticket)| {
                let passwords = trunk.carrier.passwords();
                if trunk.asked_with.replace(passwords) != Some(passwords) {
                    trunk.anew_left = ANEW_MAX;
                }
                let is_anew = trunk.anew_left > 0;
                trunk.anew_left -= u8::from(is_anew);
                engine::Input::Told(Box::new(inquiry(&trunk.name, ticket, is_anew)))
            });
        asked.collect()
    }

    /// Takes the answer to an event. Says whether that was an inquiry.
    pub(crate) fn hears(&mut self, now: Instant, ticket: u64, heard: &Heard) -> bool {
        let index = ticket
            .checked_sub(FIRST_TICKET + self.tickets_used)
            .and_then(|index| usize::try_from(index).ok());
        let Some(trunk) = index.and_then(|index| self.all.get_mut(index)) else { return false };
        match heard {
            Heard::Taken { call, .. } => {
                trunk.anew_left = 0;
                trunk.note(now, serde_json::from_str(call).unwrap_or_default());
            }
            Heard::Nobody => {
                let problem = "an engine of some site is older, or lacks this trunk: update it";
                trunk.note(now, Standing { problem: Some(problem.into()), ..Standing::default() });
            }
            Heard::Invalid | Heard::Full | Heard::NotNow => {}
        }
        true
    }

    /// Tells the engine what the last answer to an inquiry said of the trunk's server.
    pub(crate) fn registered(&self, ticket: u64) -> Option<engine::Input> {
        let index = usize::try_from(ticket.checked_sub(FIRST_TICKET + self.tickets_used)?).ok()?;
        let trunk = self.all.get(index)?;
        let at = trunk.standing.as_ref()?.0.registrar.as_ref().and_then(|at| at.parse().ok());
        Some(engine::Input::Registered { trunk: trunk.name.clone().into(), at })
    }

    /// Counts a notice about a challenge. Says whether it was one.
    pub(crate) fn counts(&mut self, now: Instant, notice: &Notice) -> bool {
        let Notice { application: name, call, kind, text: why } = notice;
        match (kind, self.all.iter_mut().find(|trunk| trunk.name == *name)) {
            (NoticeKind::TrunkChallenged, Some(trunk)) => trunk.challenges += 1,
            (NoticeKind::TrunkRefused, Some(trunk)) => {
                trunk.logins_refused += 1;
                if let Some(left_out) = trunk.log.admit(now) {
                    let remedy = "check `login`, `password_file`, `realm` and `from` of the trunk";
                    tracing::warn!(trunk = name, call, why, left_out, "a login failed: {remedy}");
                }
            }
            _ => return false,
        }
        true
    }

    pub(crate) fn status(&self, now: Instant) -> Vec<TrunkStatus> {
        self.all.iter().map(|trunk| trunk.status(now)).collect()
    }
}

impl Watched {
    /// Keeps an answer, and logs what is new in it.
    fn note(&mut self, now: Instant, standing: Standing) {
        let gist = |it: &Standing| (it.site, it.registrar.clone(), it.problem.clone());
        if self.standing.as_ref().is_none_or(|(before, _)| gist(before) != gist(&standing)) {
            let (trunk, Standing { site, registrar, problem, .. }) = (&self.name, &standing);
            if let Some(problem) = problem {
                tracing::warn!(trunk, site, problem, "the registration of the trunk has failed");
            } else if let Some(registrar) = registrar {
                tracing::info!(trunk, site, registrar, "the trunk is registered");
            }
        }
        self.standing = Some((standing, now));
    }

    fn status(&self, now: Instant) -> TrunkStatus {
        let fresh = self.standing.as_ref().filter(|(_, at)| now.since(*at) <= BELIEVED_FOR);
        let standing = fresh.map(|(standing, _)| standing.clone()).unwrap_or_default();
        let Standing { site, expires_in_s, registrar, next_in_s, failures, problem } = standing;
        TrunkStatus {
            name: self.name.clone(),
            state: match (self.registers, fresh, expires_in_s) {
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
            addresses: self.carrier.addresses(),
            challenges: self.challenges,
            logins_refused: self.logins_refused,
        }
    }
}

/// Reads a password again and again, on a thread that may wait for the disk.
async fn follow_password(carrier: Weak<Carrier>, file: PathBuf) {
    let mut was_read = true;
    while let Some(carrier) = carrier.upgrade() {
        let file = file.clone();
        let read = tokio::task::spawn_blocking(move || carrier.read_password(&file)).await;
        let Ok(read) = read else { return };
        if let Some(error) = read.as_ref().err().filter(|_| was_read) {
            tracing::warn!(error, "the last password of a trunk stays in use");
        }
        was_read = read.is_ok();
        tokio::time::sleep(EVERY).await;
    }
}

//! What a process knows of its trunks beside their registrations, which the host keeps: passes on
//! their addresses from the DNS, has their passwords read again, and counts their challenges.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use admin_api::TrunkStatus;
use call::{Notice, NoticeKind};
use engine::next_hops::{Seen, Standing};
use node_base::log::budget::LogBudget;
use node_config::sections::trunk::carrier::Carrier;
use node_config::sections::trunk::table::{Entry, Table};
use vocab::Instant;

const EVERY: Duration = Duration::from_secs(1);
/// How often the registration of a tenant's trunk is asked for, of which there may be thousands.
const ASK_FOR_TENANTS_EVERY: Duration = Duration::from_secs(30);
/// The status has so many trunks of tenants. The thread that carries SIP makes it, and often.
const LISTED_OF_TENANTS_MAX: usize = 100;

#[derive(Default)]
pub(crate) struct Trunks {
    table: Table,
    all: HashMap<String, Watched>,
    /// The [`Entry::key`] of each trunk.
    in_order: BTreeSet<(usize, String)>,
    /// The trunks with a `password_file`.
    with_file: BTreeSet<String>,
    /// The trunks of which a server is not found, is silent or refuses.
    troubled: BTreeSet<String>,
    /// When an address of a trunk ceases to count that the DNS no longer gives.
    expiries: BTreeSet<(Instant, String)>,
    look_at: Instant,
}

pub(crate) struct Watched {
    entry: Arc<Entry>,
    /// The trunk's servers, as the engine last told them.
    pub(crate) hops: Vec<Seen>,
    /// [`Carrier::passwords`] at the last look.
    passwords: u64,
    edition: u64,
    challenges: u64,
    logins_refused: u64,
    attempts: u64,
    attempts_answered: u64,
    attempts_failed: u64,
    log: LogBudget<2>,
}

impl Trunks {
    pub(crate) fn of(table: Table) -> Self {
        Self { table, ..Self::default() }
    }

    pub(crate) fn len(&self) -> usize {
        self.all.len()
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.all.contains_key(name)
    }

    /// Takes a trunk that is new or may have changed. Returns what the host is told of it.
    pub(crate) fn insert(&mut self, entry: Arc<Entry>) -> host::Trunk {
        let section = entry.section.clone();
        let old = self.take(&section.name);
        let has_carrier = |old: &Watched| Arc::ptr_eq(&old.entry.section.carrier, &section.carrier);
        let has_changed = !old.as_ref().is_some_and(has_carrier);
        let mut trunk = match old {
            Some(old) => Watched { entry, ..old },
            None => Watched::new(entry),
        };
        if has_changed {
            trunk.edition += 1;
            trunk.passwords = section.carrier.passwords();
        }
        if let Some(file) = &section.password_file {
            self.with_file.insert(section.name.clone());
            if has_changed && file.is_file() {
                tokio::spawn(follow_password(Arc::downgrade(&section.carrier), file.clone()));
            }
        }
        let told = trunk.for_host();
        self.in_order.insert(trunk.entry.key());
        self.all.insert(section.name.clone(), trunk);
        told
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.take(name);
        self.troubled.remove(name);
    }

    fn take(&mut self, name: &str) -> Option<Watched> {
        let trunk = self.all.remove(name)?;
        self.in_order.remove(&trunk.entry.key());
        self.with_file.remove(name);
        Some(trunk)
    }

    pub(crate) fn wake_at(&self) -> Instant {
        if self.all.is_empty() { Instant::NEVER } else { self.look_at }
    }

    /// Takes the servers that a trunk has now.
    pub(crate) fn note_hops(&mut self, now: Instant, name: &str, hops: Vec<Seen>) {
        let Some(trunk) = self.all.get_mut(name) else { return };
        let is_troubled = |seen: &Seen| {
            seen.address.is_none()
                || matches!(seen.standing, Some((Standing::Silent | Standing::Unwilling, _)))
        };
        if hops.iter().any(is_troubled) {
            self.troubled.insert(name.into());
        } else {
            self.troubled.remove(name);
        }
        trunk.hops = hops;
        self.note_addresses(now, name);
    }

    fn note_addresses(&mut self, now: Instant, name: &str) {
        let Some(trunk) = self.all.get(name) else { return };
        // Just after a change, the engine may still speak of the hosts before it.
        let hosts: Vec<_> = trunk.entry.group.hops.iter().map(|hop| hop.at.to_string()).collect();
        let present = trunk.hops.iter().filter(|seen| hosts.contains(&seen.hop));
        let found: Vec<_> = present.filter_map(|seen| Some(seen.address?.ip())).collect();
        let expiry = self.table.note_addresses(name, now, &found);
        if expiry != Instant::NEVER {
            self.expiries.insert((expiry, name.into()));
        }
    }

    /// Forgets old addresses each second, and gives the trunks whose passwords have changed.
    pub(crate) fn wake(&mut self, now: Instant) -> Option<host::Input> {
        if now < self.wake_at() {
            return None;
        }
        self.look_at = now + EVERY;
        while self.expiries.first().is_some_and(|(at, _)| *at <= now) {
            let (_, name) = self.expiries.pop_first()?;
            self.note_addresses(now, &name);
        }
        let mut changed = Vec::new();
        for name in &self.with_file {
            let Some(trunk) = self.all.get_mut(name) else { continue };
            let passwords = trunk.entry.section.carrier.passwords();
            if trunk.passwords != passwords {
                trunk.passwords = passwords;
                trunk.edition += 1;
                changed.push(trunk.for_host());
            }
        }
        (!changed.is_empty()).then_some(host::Input::Trunks(changed))
    }

    /// Counts a notice about a challenge or an attempt. Says whether it was one.
    pub(crate) fn counts(&mut self, now: Instant, notice: &Notice) -> bool {
        let Notice { application: name, call, kind, text: why } = notice;
        match (kind, self.all.get_mut(name)) {
            (NoticeKind::TrunkChallenged, Some(trunk)) => trunk.challenges += 1,
            (NoticeKind::TrunkRealmLearned, Some(trunk)) => {
                if let Some((server, realm)) = why.split_once(' ')
                    && let Ok(server) = server.parse()
                {
                    trunk.entry.section.carrier.learn_realm(server, realm);
                }
            }
            (NoticeKind::TrunkRefused, Some(trunk)) => {
                trunk.logins_refused += 1;
                if let Some(left_out) = trunk.log.admit(now) {
                    let remedy = "check `login`, `password_file`, `realm` and `from` of the trunk";
                    tracing::warn!(trunk = name, call, why, left_out, "a login failed: {remedy}");
                }
            }
            (NoticeKind::TrunkTried, Some(trunk)) => trunk.attempts += 1,
            (NoticeKind::TrunkAnswered, Some(trunk)) => trunk.attempts_answered += 1,
            (NoticeKind::TrunkFailed, Some(trunk)) => {
                trunk.attempts_failed += 1;
                if let Some(left_out) = trunk.log.admit(now) {
                    tracing::info!(trunk = name, call, why, left_out, "a trunk has failed a call");
                }
            }
            // The trunk was removed while the call rang.
            (
                NoticeKind::TrunkTried
                | NoticeKind::TrunkAnswered
                | NoticeKind::TrunkFailed
                | NoticeKind::TrunkRealmLearned,
                None,
            ) => {}
            _ => return false,
        }
        true
    }

    /// The trunks for the status: the file's, the operator's, and some of the tenants'. Of the
    /// last, those in trouble are chosen first.
    pub(crate) fn listed<'a>(
        &'a self,
        unregistered: impl Iterator<Item = &'a str>,
    ) -> Vec<&'a Watched> {
        let in_order = || self.in_order.iter().filter_map(|(_, name)| self.all.get(name));
        let troubled = unregistered.chain(self.troubled.iter().map(String::as_str));
        let mut of_tenants = BTreeMap::new();
        for trunk in troubled.filter_map(|name| self.all.get(name)).chain(in_order()) {
            if of_tenants.len() == LISTED_OF_TENANTS_MAX {
                break;
            }
            if trunk.entry.is_of_tenant() {
                of_tenants.insert(trunk.name(), trunk);
            }
        }
        let own = in_order().take_while(|trunk| !trunk.entry.is_of_tenant());
        own.chain(of_tenants.into_values()).collect()
    }
}

impl Watched {
    fn new(entry: Arc<Entry>) -> Self {
        Self {
            entry,
            hops: Vec::new(),
            passwords: 0,
            edition: 0,
            challenges: 0,
            logins_refused: 0,
            attempts: 0,
            attempts_answered: 0,
            attempts_failed: 0,
            log: LogBudget::default(),
        }
    }

    pub(crate) fn name(&self) -> &str {
        &self.entry.section.name
    }

    fn for_host(&self) -> host::Trunk {
        host::Trunk {
            name: self.name().into(),
            registers: self.entry.section.register,
            edition: self.edition,
            ask_every: if self.entry.is_of_tenant() { ASK_FOR_TENANTS_EVERY } else { EVERY },
        }
    }

    /// Adds addresses and counters to what the host says of the trunk.
    pub(crate) fn complete(&self, of_host: TrunkStatus) -> TrunkStatus {
        let addresses = self.entry.section.carrier.addresses();
        TrunkStatus {
            addresses: addresses.iter().map(ToString::to_string).collect(),
            challenges: self.challenges,
            logins_refused: self.logins_refused,
            attempts: self.attempts,
            attempts_answered: self.attempts_answered,
            attempts_failed: self.attempts_failed,
            ..of_host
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

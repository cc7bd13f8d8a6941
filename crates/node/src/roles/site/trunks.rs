//! What a process knows of its trunks beside their registrations, which the host keeps: passes on
//! their addresses from the DNS, has their passwords read again, and counts their challenges.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Duration;

use admin_api::TrunkStatus;
use call::{Notice, NoticeKind};
use engine::next_hops::Seen;
use node_base::log::budget::LogBudget;
use node_config::Config;
use node_config::sections::trunk::carrier::Carrier;
use vocab::Instant;

const EVERY: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct Trunks {
    all: Vec<Watched>,
    look_at: Instant,
    /// The host has yet to hear of the list.
    has_changed: bool,
}

#[derive(Default)]
struct Watched {
    name: String,
    registers: bool,
    carrier: Arc<Carrier>,
    /// [`Carrier::passwords`] at the last look.
    passwords: u64,
    edition: u64,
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

    /// Takes the trunks of `config`.
    pub(crate) fn change(&mut self, config: &Config) {
        let mut before: BTreeMap<_, _> =
            self.all.drain(..).map(|old| (old.name.clone(), old)).collect();
        self.has_changed = true;
        for trunk in &config.trunk {
            let old = before.remove(&trunk.name).unwrap_or_default();
            if Arc::ptr_eq(&old.carrier, &trunk.carrier) {
                self.all.push(old);
                continue;
            }
            if let Some(file) = trunk.password_file.clone().filter(|file| file.is_file()) {
                tokio::spawn(follow_password(Arc::downgrade(&trunk.carrier), file));
            }
            let (name, carrier) = (trunk.name.clone(), trunk.carrier.clone());
            let (registers, passwords) = (trunk.register, carrier.passwords());
            let edition = old.edition + 1;
            self.all.push(Watched { name, registers, carrier, passwords, edition, ..old });
        }
    }

    pub(crate) fn wake_at(&self) -> Instant {
        if self.all.is_empty() { Instant::NEVER } else { self.look_at }
    }

    /// Takes the addresses that the next hops of the trunks have now.
    pub(crate) fn note_addresses(&self, now: Instant, picture: &[Seen]) {
        let mut found: BTreeMap<&str, Vec<_>> = BTreeMap::new();
        for seen in picture {
            found.entry(&seen.group).or_default().extend(seen.address.map(|address| address.ip()));
        }
        for trunk in &self.all {
            trunk.carrier.note(now, found.remove(trunk.name.as_str()).into_iter().flatten());
        }
    }

    /// Renews the addresses each second. Gives the list if a trunk or its password has changed.
    pub(crate) fn wake(&mut self, now: Instant, hops: &[Seen]) -> Option<host::Input> {
        if now >= self.wake_at() {
            self.look_at = now + EVERY;
            // After a change, `hops` may still have the addresses of the hosts before it.
            if !self.has_changed {
                self.note_addresses(now, hops);
            }
            for trunk in &mut self.all {
                let passwords = trunk.carrier.passwords();
                if std::mem::replace(&mut trunk.passwords, passwords) != passwords {
                    (trunk.edition, self.has_changed) = (trunk.edition + 1, true);
                }
            }
        }
        let told = |it: &Watched| host::Trunk {
            name: it.name.clone(),
            registers: it.registers,
            edition: it.edition,
        };
        let has_changed = std::mem::take(&mut self.has_changed);
        has_changed.then(|| host::Input::Trunks(self.all.iter().map(told).collect()))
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

    /// Adds addresses and counters to what the host says of the trunks.
    pub(crate) fn complete(&self, mut all: Vec<TrunkStatus>) -> Vec<TrunkStatus> {
        let by_name: BTreeMap<_, _> = self.all.iter().map(|trunk| (&trunk.name, trunk)).collect();
        for status in &mut all {
            if let Some(trunk) = by_name.get(&status.name) {
                status.addresses = trunk.carrier.addresses();
                (status.challenges, status.logins_refused) =
                    (trunk.challenges, trunk.logins_refused);
            }
        }
        all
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

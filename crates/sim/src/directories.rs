//! The directories of three hosts under cuts, restarts, wiped disks, restored backups and wrong
//! clocks, with messages that are lost, repeated and reordered. Half of the values are large, and
//! in a quarter of the runs one host has a release that knows no announcements.
//!
//! The judge knows no versions. It knows which changes each writer had seen, and finds a change
//! that stands although a later one, or a removal of what it edited, has survived on some disk.

pub mod offices;

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;

use directory::{Entry, Log, Message, Weight};

use crate::rng::Rng;

const HOSTS: usize = 3;
const KEYS: u64 = 12;
const STEPS: usize = 400;
/// Small, so that faults fall between the pages of a catch-up.
const PAGE: usize = 2;
const YEAR_MS: u64 = 365 * 86_400_000;

/// A bug that the judge must find.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Removals are not sent.
    NoTombstones,
    /// The later of a removal and an edit wins.
    NoGenerations,
    /// Positions count up from 1, and so are used again after a restore.
    PlainPositions,
    /// A log that is ahead of its clock keeps its id.
    KeptId,
}

#[derive(Clone, Default)]
pub(crate) struct Disk {
    id: u64,
    entries: BTreeMap<u64, Entry>,
    cursors: BTreeMap<u64, u64>,
    bug: Option<Bug>,
}

impl Disk {
    pub(crate) fn with_id(id: u64) -> Self {
        Self { id, ..Self::default() }
    }

    /// All entries in one message.
    pub(crate) fn whole(&self) -> Message {
        Message { log: self.id, entries: self.all().into_iter().collect(), ..Message::default() }
    }

    fn entry(&self, key: &str) -> Option<Entry> {
        self.entries.values().find(|it| it.key == key).cloned()
    }

    fn all(&self) -> BTreeSet<Entry> {
        self.entries.values().cloned().collect()
    }
}

impl Log for Disk {
    type Error = Infallible;

    const UNANNOUNCED_BYTES_MAX: usize = 100;

    fn id(&self) -> u64 {
        self.id
    }

    fn end(&self) -> Result<u64, Infallible> {
        Ok(self.entries.keys().next_back().copied().unwrap_or(0))
    }

    fn get(&self, key: &str) -> Result<Option<Entry>, Infallible> {
        Ok(self.entry(key))
    }

    fn after(&self, position: u64) -> Result<Vec<(u64, Entry)>, Infallible> {
        let all = self.entries.range(position + 1..).map(|(at, entry)| (*at, entry.clone()));
        let sent = all.filter(|(_, it)| it.value.is_some() || self.bug != Some(Bug::NoTombstones));
        Ok(sent.take(PAGE).collect())
    }

    fn put(&mut self, mut position: u64, entry: &Entry) -> Result<(), Infallible> {
        let mut entry = entry.clone();
        match self.bug {
            Some(Bug::NoGenerations) => entry.generation = 0,
            Some(Bug::PlainPositions) => position = self.end()? + 1,
            Some(Bug::NoTombstones | Bug::KeptId) | None => {}
        }
        self.entries.retain(|_, it| it.key != entry.key);
        self.entries.insert(position, entry);
        Ok(())
    }

    fn cursor(&self, log: u64) -> Result<u64, Infallible> {
        Ok(self.cursors.get(&log).copied().unwrap_or(0))
    }

    fn set_cursor(&mut self, log: u64, position: u64) -> Result<(), Infallible> {
        self.cursors.insert(log, position);
        Ok(())
    }
}

#[derive(Default)]
struct Host {
    disk: Disk,
    backup: Disk,
    /// The last message of each other host, which a restart forgets.
    heard: [Option<Message>; HOSTS],
    clock_ahead_ms: u64,
    has_been_a_year_ahead: bool,
}

impl Host {
    /// Boots with the next year once, and with the right one after that.
    fn set_clock(&mut self) {
        self.clock_ahead_ms %= YEAR_MS;
        if !std::mem::replace(&mut self.has_been_a_year_ahead, true) {
            self.clock_ahead_ms += YEAR_MS;
        }
    }

    fn start(&mut self, now_ms: u64, rng: &mut Rng) {
        self.heard = Default::default();
        let Ok(is_ahead) = directory::is_ahead_of_clock(&self.disk, now_ms + self.clock_ahead_ms);
        if is_ahead && self.disk.bug != Some(Bug::KeptId) {
            self.disk.id = rng.next();
        }
    }
}

#[derive(Default)]
struct World {
    now_ms: u64,
    hosts: [Host; HOSTS],
    cut: BTreeSet<(usize, usize)>,
    under_way: Vec<(usize, usize, Message)>,
    /// Each change, and the entry that its writer replaced.
    replaced: BTreeMap<Entry, Entry>,
}

/// Plays one seed.
///
/// # Errors
/// With what is wrong at its end.
pub fn run(seed: u64, bug: Option<Bug>) -> Result<(), String> {
    let (mut rng, mut world) = (Rng::new(seed), World::default());
    for host in &mut world.hosts {
        host.disk = Disk { id: rng.next(), bug, ..Disk::default() };
        (host.backup, host.clock_ahead_ms) = (host.disk.clone(), rng.below(100_000));
    }
    for _ in 0..STEPS {
        world.step(&mut rng);
    }
    let survivors: BTreeSet<_> = world.hosts.iter().flat_map(|it| it.disk.all()).collect();
    world.settle();
    world.judge(&survivors)
}

impl World {
    fn step(&mut self, rng: &mut Rng) {
        self.now_ms += 1 + rng.below(1_000);
        let here = rng.pick(&[0, 1, 2]);
        let (there, host) = ((here + rng.pick(&[1, 2])) % HOSTS, &mut self.hosts[here]);
        let action = rng.below(100);
        match action {
            0 => host.disk = Disk { id: rng.next(), bug: host.disk.bug, ..Disk::default() },
            1 => host.disk = host.backup.clone(),
            2..4 => host.set_clock(),
            4..6 => host.backup = host.disk.clone(),
            6..9 => drop(self.cut.insert((here, there))),
            9..13 => drop(self.cut.remove(&(here, there))),
            13..28 => {
                let key = rng.below(KEYS).to_string();
                let width = rng.pick(&[0, Disk::UNANNOUNCED_BYTES_MAX]);
                let value = rng.chance(700).then(|| format!("{:width$}", self.now_ms));
                let (before, now_ms) = (host.disk.entry(&key), self.now_ms + host.clock_ahead_ms);
                let weight = rng.pick(&[Weight::Plain, Weight::Heavy]);
                let Ok(()) = directory::write(&mut host.disk, now_ms, &key, value, weight);
                self.replaced.extend(host.disk.entry(&key).zip(before));
            }
            28..60 => self.under_way.push((here, there, self.offer(here, there))),
            _ if self.under_way.is_empty() => {}
            _ => {
                let index = rng.pick(&Vec::from_iter(0..self.under_way.len()));
                let (from, to, mut message) = self.under_way.swap_remove(index);
                self.under_way.extend(rng.chance(100).then(|| (from, to, message.clone())));
                // A host puts an announcement off while another connection has the turn.
                if rng.chance(200) {
                    message.announced.clear();
                }
                if !self.cut.contains(&(from, to)) {
                    self.deliver(from, to, message);
                }
            }
        }
        if action < 4 {
            self.restart(here, rng);
        }
    }

    /// Lets all hosts catch up, while the link between the first and the last one stays cut.
    fn settle(&mut self) {
        for _ in 0..4 * KEYS {
            for (from, to) in [(0, 1), (1, 2), (2, 1), (1, 0)] {
                self.deliver(from, to, self.offer(from, to));
            }
        }
    }

    fn restart(&mut self, host: usize, rng: &mut Rng) {
        self.hosts[host].start(self.now_ms, rng);
        self.hosts.iter_mut().for_each(|other| other.heard[host] = None);
        self.under_way.retain(|(from, to, _)| *from != host && *to != host);
    }

    fn offer(&self, from: usize, to: usize) -> Message {
        let Ok(message) =
            directory::offer(&self.hosts[from].disk, self.hosts[from].heard[to].as_ref());
        message
    }

    fn deliver(&mut self, from: usize, to: usize, message: Message) {
        self.now_ms += 1;
        let host = &mut self.hosts[to];
        let Ok(()) = directory::merge(&mut host.disk, self.now_ms + host.clock_ahead_ms, &message);
        host.heard[from] = Some(message);
    }

    /// An entry, and those that it has replaced one after the other.
    fn history<'a>(&'a self, entry: &'a Entry) -> impl Iterator<Item = &'a Entry> {
        std::iter::successors(Some(entry), |it| self.replaced.get(*it))
    }

    fn judge(&self, survivors: &BTreeSet<Entry>) -> Result<(), String> {
        let first = &self.hosts[0].disk;
        if self.hosts.iter().any(|host| host.disk.all() != first.all()) {
            return Err("the hosts do not agree".into());
        }
        for survivor in survivors {
            let stands = first.entry(&survivor.key).ok_or(format!("{survivor:?} is lost"))?;
            if self.history(survivor).skip(1).any(|earlier| *earlier == stands) {
                return Err(format!("{stands:?} has returned after {survivor:?}"));
            }
            let mut edits = self.history(&stands).take_while(|it| it.value.is_some());
            if survivor.value.is_none() && edits.any(|it| self.replaced.get(survivor) == Some(it)) {
                return Err(format!("the edit {stands:?} has undone a removal"));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_agree_and_no_change_is_undone() {
        for seed in 0..2_000 {
            assert_eq!(run(seed, None), Ok(()), "seed {seed}");
        }
    }

    /// Only one seed in 10,000 draws this story.
    #[test]
    fn a_snapshot_after_a_wrong_year_hides_no_change() {
        for bug in [None, Some(Bug::KeptId)] {
            let mut world = World::default();
            for (id, host) in (1..).zip(&mut world.hosts) {
                host.disk = Disk { id, bug, ..Disk::default() };
            }
            let write = |world: &mut World, now_ms, key| {
                let disk = &mut world.hosts[0].disk;
                let Ok(()) = directory::write(disk, now_ms, key, None, Weight::Plain);
            };
            write(&mut world, YEAR_MS, "a year ahead");
            let snapshot = world.hosts[0].disk.clone();
            write(&mut world, 0, "after the snapshot");
            world.settle();
            world.hosts[0].disk = snapshot;
            world.restart(0, &mut Rng::new(0));
            write(&mut world, 0, "after the revert");
            world.settle();
            assert_eq!(world.judge(&BTreeSet::new()).is_ok(), bug.is_none());
        }
    }

    #[test]
    fn each_planted_bug_is_found() {
        for bug in [Bug::NoTombstones, Bug::NoGenerations, Bug::PlainPositions] {
            assert!((0..2_000).any(|seed| run(seed, Some(bug)).is_err()), "{bug:?}");
        }
    }
}

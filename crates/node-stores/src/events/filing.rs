//! Stores chunks within one transaction, with their terms and their share of the figures.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt::Write as _;

use admin_api::call_event::CallEvent;
use admin_api::feed::{Run, figures};
use siphasher::sip::SipHasher13;

use super::StoreError;
use super::chunk::{self, Chunk};
use super::database::{Database, OWN, Scan, TIMELY_MS, log_of, position_of, row_of, signed};
use super::sums::Sums;
use super::terms::{self, Term};

/// What a transaction has stored.
#[derive(Default)]
pub(super) struct Filed {
    /// The [`fingerprint`] of each event.
    pub(super) prints: Vec<u64>,
    /// The first row with an event of each tenant.
    pub(super) tenants: BTreeMap<String, i64>,
}

pub(super) struct Filing<'a> {
    database: &'a Database,
    sums: Sums,
    filed: Filed,
}

/// Is the same for two events if one of them adds nothing to the other.
pub(super) fn fingerprint(event: &CallEvent) -> u64 {
    let of_rank = SipHasher13::new().hash(event.rank.as_bytes());
    SipHasher13::new_with_keys(of_rank, 0).hash(event.id.as_bytes())
}

impl<'a> Filing<'a> {
    pub(super) fn new(database: &'a Database) -> Self {
        Self { database, sums: Sums::default(), filed: Filed::default() }
    }

    /// Appends events to the store's own log.
    pub(super) fn append(&mut self, now_ms: u64, events: &[CallEvent]) -> Result<(), StoreError> {
        if events.is_empty() {
            return Ok(());
        }
        let (_, mut span) = self.database.logs()?.swap_remove(0);
        for some in events.chunks(chunk::EVENTS_MAX) {
            let placed: Vec<_> = some.iter().map(|event| (span.append(now_ms), event)).collect();
            self.file(row_of(span.through, OWN), &chunk::pack(some)?, &placed)?;
        }
        self.database.save_log(OWN, &span)
    }

    /// Takes a run of chunks from another store.
    pub(super) fn extend(&mut self, run: Run<&[u8]>) -> Result<(), StoreError> {
        let (log, mut span) = self.database.log(&run.span.log)?;
        for (position, body) in span.extend(run) {
            // The damage is the other store's, so this one must not be set aside for it.
            let chunk = Chunk::inflate(position, body)
                .map_err(|_| StoreError::Failed("another store sends a damaged chunk".into()))?;
            let events = chunk.events_with("");
            let placed: Vec<_> = events.iter().map(|(position, it)| (*position, it)).collect();
            self.file(row_of(position, log), body, &placed)?;
        }
        self.database.save_log(log, &span)
    }

    pub(super) fn finish(self) -> Result<Filed, StoreError> {
        self.sums.save(self.database)?;
        Ok(self.filed)
    }

    fn file(
        &mut self,
        row: i64,
        body: &[u8],
        events: &[(u64, &CallEvent)],
    ) -> Result<(), StoreError> {
        self.count(log_of(row), events)?;
        for (_, event) in events {
            self.filed.prints.push(fingerprint(event));
            let Some(tenant) = &event.tenant else { continue };
            if self.filed.tenants.get(tenant).is_none_or(|first| row < *first) {
                self.filed.tenants.insert(tenant.clone(), row);
            }
        }
        insert(self.database, row, body, &Vec::from_iter(events.iter().map(|(_, event)| *event)))
    }

    /// Adds events to the figures. Of those with one id, only the one that counts is in them.
    fn count(&mut self, log: i64, events: &[(u64, &CallEvent)]) -> Result<(), StoreError> {
        let mut counted = events.to_vec();
        counted.retain(|(_, event)| figures::of(event).is_some());
        if counted.is_empty() {
            return Ok(());
        }
        let stored = self.namesakes(&counted)?;
        // Every store must choose the same one, in whichever order it has got them.
        let merit = |(row, event): (i64, &CallEvent)| (event.rank.clone(), Reverse(row));
        let mut best: BTreeMap<&str, (i64, &CallEvent)> = BTreeMap::new();
        for (row, event) in &stored {
            let known = best.entry(&event.id).or_insert((*row, event));
            *known = std::cmp::max_by_key(*known, (*row, event), |it| merit(*it));
        }
        for (position, event) in counted {
            let mut loser = (row_of(position, log), event);
            self.sums.add(event, 1);
            let Some(winner) = best.get_mut(event.id.as_str()) else {
                best.insert(&event.id, loser);
                continue;
            };
            if merit(loser) > merit(*winner) {
                std::mem::swap(winner, &mut loser);
            }
            self.sums.add(loser.1, -1);
            self.database.execute("INSERT OR IGNORE INTO outranked VALUES (?)", [loser.0])?;
        }
        Ok(())
    }

    /// The events of the stored chunks that have the id of one of these, each with its own row.
    fn namesakes(&self, events: &[(u64, &CallEvent)]) -> Result<Vec<(i64, CallEvent)>, StoreError> {
        let mut scan = Scan::of([]);
        scan.terms.push(events.iter().map(|(_, event)| Term::id(&event.id)).collect());
        let mut found = Vec::new();
        while let Some(row) = self.database.next(&mut scan)? {
            for (position, event) in self.database.chunk(row)?.events_with("") {
                found.push((row_of(position, log_of(row)), event));
            }
        }
        Ok(found)
    }
}

/// Stores a chunk and its terms.
pub(super) fn insert(
    database: &Database,
    row: i64,
    body: &[u8],
    events: &[&CallEvent],
) -> Result<(), StoreError> {
    let stored_ms = position_of(row) / 1_000;
    let first_ms = events.iter().map(|event| event.at_ms).min().unwrap_or(stored_ms);
    let last_ms = events.iter().map(|event| event.at_ms).max().unwrap_or(stored_ms);
    let mut all = Vec::new();
    if stored_ms.abs_diff(first_ms).max(stored_ms.abs_diff(last_ms)) >= TIMELY_MS {
        all.push(Term::UNTIMELY);
    }
    for event in events {
        terms::add(event, &mut all);
        if figures::of(event).is_some() {
            all.push(Term::id(&event.id));
        }
    }
    all.sort_unstable();
    all.dedup();
    let mut words = String::new();
    for term in all {
        write!(words, "{term} ").expect("a string takes everything");
    }
    let values = (row, signed(first_ms), signed(last_ms), body);
    database.execute("INSERT INTO chunks VALUES (?, ?, ?, ?)", values)?;
    database.execute("INSERT INTO terms (rowid, words) VALUES (?, ?)", (row, words)).map(drop)
}

/// Removes a chunk and its terms.
pub(super) fn remove(database: &Database, row: i64) -> Result<(), StoreError> {
    database.execute("DELETE FROM chunks WHERE id = ?", [row])?;
    database.execute("DELETE FROM terms WHERE rowid = ?", [row]).map(drop)
}

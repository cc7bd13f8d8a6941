//! Stores chunks within one transaction, with their terms and their share of the figures.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use admin_api::call_event::CallEvent;
use admin_api::feed::{Run, figures};

use super::StoreError;
use super::chunk::{self, Chunk};
use super::database::{Database, Scan, TIMELY_MS, log_of, position_of, row_of};
use super::item::Item;
use super::recent::Counted;
use super::sums::Sums;
use super::terms::{self, Term};

/// What a transaction has stored.
#[derive(Default)]
pub(super) struct Filed {
    pub(super) events: u64,
    /// The [`Item::print`] of each item.
    pub(super) prints: Vec<u64>,
    /// The first row with an event of each tenant.
    pub(super) tenants: BTreeMap<String, i64>,
}

pub(super) struct Filing<'a> {
    database: &'a Database,
    counted: &'a mut Counted,
    sums: Sums,
    filed: Filed,
}

impl<'a> Filing<'a> {
    pub(super) fn new(
        database: &'a Database,
        counted: &'a mut Counted,
    ) -> Result<Self, StoreError> {
        if database.spans()?.iter().all(|span| span.through == 0) {
            counted.note_empty_store();
        }
        Ok(Self { database, counted, sums: Sums::default(), filed: Filed::default() })
    }

    /// Appends items to the store's own log.
    pub(super) fn append(&mut self, now_ms: u64, items: &[Item]) -> Result<(), StoreError> {
        if items.is_empty() {
            return Ok(());
        }
        let (own, mut span) = self.database.own_log()?;
        for some in chunk::divide(items) {
            for _ in 0..chunk::count(some) {
                span.append(now_ms);
            }
            self.file(row_of(span.through, own), &chunk::pack(some)?, some)?;
        }
        self.database.save_log(own, &span)
    }

    /// Takes a run of chunks from another store.
    pub(super) fn extend(&mut self, run: Run<&[u8]>) -> Result<(), StoreError> {
        let (log, mut span) = self.database.log(&run.span.log)?;
        for (position, body) in span.extend(run) {
            // The damage is the other store's, so this one must not be set aside for it.
            let chunk = Chunk::inflate(position, body)
                .map_err(|_| StoreError::Failed("another store sends a damaged chunk".into()))?;
            let row = row_of(position, log);
            if chunk.items.first().is_some_and(|(_, item)| item.is_gap()) {
                self.database.note_thinned(row)?;
            }
            self.file(row, body, &chunk.decode())?;
        }
        self.database.save_log(log, &span)
    }

    pub(super) fn finish(self) -> Result<Filed, StoreError> {
        self.sums.save(self.database)?;
        Ok(self.filed)
    }

    fn file(&mut self, row: i64, body: &[u8], items: &[Item]) -> Result<(), StoreError> {
        let ids = self.count(row, items)?;
        self.filed.events += chunk::count(items);
        for item in items {
            self.filed.prints.push(item.print);
            let Some(tenant) = item.content.tenant() else { continue };
            if self.filed.tenants.get(tenant).is_none_or(|first| row < *first) {
                self.filed.tenants.insert(tenant.into(), row);
            }
        }
        insert(self.database, row, body, items, ids)
    }

    /// Adds the events of a chunk to the figures, and returns the ids of those that have a share.
    fn count(&mut self, row: i64, items: &[Item]) -> Result<Vec<Term>, StoreError> {
        let mut first = (position_of(row) + 1).saturating_sub(chunk::count(items));
        let mut added = Vec::new();
        let mut ids = Vec::new();
        let mut doubtful = Vec::new();
        for item in items {
            for (place, event) in item.content.countable() {
                if !self.sums.add(&event, 1) {
                    continue;
                }
                let id = Term::id(&event.id);
                if self.counted.note(id, &item.content) {
                    doubtful.push(id);
                }
                ids.push(id);
                added.push((row_of(first + place, log_of(row)), event));
            }
            first += item.stored.count();
        }
        if !doubtful.is_empty() {
            let stored = self.namesakes(doubtful)?;
            self.take_back_outranked(&stored, &added)?;
        }
        Ok(ids)
    }

    /// Of the events with one id, only the one that counts stays in the figures.
    fn take_back_outranked(
        &mut self,
        stored: &[(i64, CallEvent)],
        added: &[(i64, CallEvent)],
    ) -> Result<(), StoreError> {
        // Every store must choose the same one, in whichever order it has got them.
        let merit = |(row, event): (i64, &CallEvent)| (event.rank.clone(), Reverse(row));
        let mut best: BTreeMap<&str, (i64, &CallEvent)> = BTreeMap::new();
        for (row, event) in stored {
            let known = best.entry(&event.id).or_insert((*row, event));
            *known = std::cmp::max_by_key(*known, (*row, event), |it| merit(*it));
        }
        for (row, event) in added {
            let mut loser = (*row, event);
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

    /// The events of the stored chunks that have one of these ids, each with its own row.
    fn namesakes(&self, ids: Vec<Term>) -> Result<Vec<(i64, CallEvent)>, StoreError> {
        let mut scan = Scan::of([]);
        scan.terms.push(ids);
        let mut found = Vec::new();
        while let Some(row) = self.database.next(&mut scan)? {
            for (position, event) in self.database.chunk(row)?.events(|_| true) {
                found.push((row_of(position, log_of(row)), event));
            }
        }
        Ok(found)
    }
}

/// Gives a stored chunk other items. The figures stay as they are.
pub(super) fn replace(database: &Database, row: i64, items: &[Item]) -> Result<(), StoreError> {
    database.remove(row)?;
    put_back(database, row, items)
}

/// Stores items in the row of a chunk that has been removed. The figures stay as they are.
pub(super) fn put_back(database: &Database, row: i64, items: &[Item]) -> Result<(), StoreError> {
    let mut ids = Vec::new();
    for (_, event) in items.iter().flat_map(|item| item.content.countable()) {
        if figures::of(&event).is_some() {
            ids.push(Term::id(&event.id));
        }
    }
    insert(database, row, &chunk::pack(items)?, items, ids)
}

/// Stores a chunk with the terms of its items, and with those of the ids that are in the figures.
fn insert(
    database: &Database,
    row: i64,
    body: &[u8],
    items: &[Item],
    ids: Vec<Term>,
) -> Result<(), StoreError> {
    let stored_ms = position_of(row) / 1_000;
    let times = || items.iter().filter_map(|item| item.content.at_ms());
    let first_ms = times().min().unwrap_or(stored_ms);
    let last_ms = times().max().unwrap_or(stored_ms);
    let mut all = ids;
    if stored_ms.abs_diff(first_ms).max(stored_ms.abs_diff(last_ms)) >= TIMELY_MS {
        all.push(Term::UNTIMELY);
    }
    terms::add(items, &mut all);
    all.sort_unstable();
    all.dedup();
    database.insert(row, first_ms..=last_ms, body, &all)
}

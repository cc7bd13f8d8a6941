//! The figures of trunks and queues, as a row of sums for each minute and for each hour.

use std::collections::BTreeMap;

use admin_api::call_event::CallEvent;
use admin_api::feed::{Figures, FiguresQuery, figures};
use rusqlite::OptionalExtension as _;

use super::StoreError;
use super::database::{Database, signed};

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
/// An answer has at most so many steps of all trunks or queues together.
const FIGURES_MAX: usize = 50_000;
const OF_KEY: &str = "FROM sums WHERE (width_ms, start_ms, sort, tenant, name) = (?, ?, ?, ?, ?)";

/// The primary key of a row.
type Key = (i64, i64, &'static str, String, String);

/// What a transaction adds to the rows of minutes.
#[derive(Default)]
pub(super) struct Sums(BTreeMap<Key, BTreeMap<String, i64>>);

impl Sums {
    /// Adds the share of an event so many times, and says whether it has one.
    pub(super) fn add(&mut self, event: &CallEvent, times: i64) -> bool {
        let Some(share) = figures::of(event) else { return false };
        let sums = self.0.entry(key(MINUTE_MS, event.at_ms, &share)).or_default();
        add_all(sums, share.sums.into_iter().map(|(name, it)| (name, signed(it) * times)));
        true
    }

    pub(super) fn save(self, database: &Database) -> Result<(), StoreError> {
        let mut rows = self.0.clone();
        for ((_, start_ms, sort, tenant, name), sums) in self.0 {
            let width_ms = signed(HOUR_MS);
            let hour = (width_ms, start_ms - start_ms % width_ms, sort, tenant, name);
            add_all(rows.entry(hour).or_default(), sums);
        }
        for (key, mut sums) in rows {
            let mut select = database.sql.prepare_cached(&format!("SELECT sums {OF_KEY}"))?;
            let stored: Option<String> =
                select.query_row(key.clone(), |it| it.get(0)).optional()?;
            add_all(&mut sums, parse(&stored.unwrap_or_default()));
            let (width_ms, start_ms, sort, tenant, name) = key;
            let values = (width_ms, start_ms, sort, tenant, name, serde_json::to_string(&sums)?);
            database.execute("REPLACE INTO sums VALUES (?, ?, ?, ?, ?, ?)", values)?;
        }
        Ok(())
    }
}

fn key(width_ms: u64, at_ms: u64, share: &figures::Share<'_>) -> Key {
    let start_ms = signed(at_ms - at_ms % width_ms);
    let tenant = share.tenant.unwrap_or_default();
    (signed(width_ms), start_ms, share.of, tenant.to_owned(), share.name.to_owned())
}

fn parse(text: &str) -> BTreeMap<String, i64> {
    serde_json::from_str(text).unwrap_or_default()
}

fn add_all(sums: &mut BTreeMap<String, i64>, more: impl IntoIterator<Item = (String, i64)>) {
    for (name, value) in more {
        let sum = sums.entry(name).or_default();
        *sum = sum.saturating_add(value);
    }
}

/// Deletes the rows of a tenant that an event has a share in.
pub(super) fn erase(database: &Database, event: &CallEvent) -> Result<(), StoreError> {
    if let Some(share) = figures::of(event)
        && share.tenant.is_some()
    {
        for width_ms in [MINUTE_MS, HOUR_MS] {
            database.execute(&format!("DELETE {OF_KEY}"), key(width_ms, event.at_ms, &share))?;
        }
    }
    Ok(())
}

/// Deletes the rows that end before a time.
pub(super) fn delete_before(database: &Database, ms: u64) -> Result<(), StoreError> {
    for width_ms in [MINUTE_MS, HOUR_MS] {
        let values = [width_ms, ms.saturating_sub(width_ms)].map(signed);
        database.execute("DELETE FROM sums WHERE width_ms = ? AND start_ms < ?", values)?;
    }
    Ok(())
}

/// Rows that begin before `since_ms` are left out, because an earlier tenant has a share in them.
pub(super) fn read(
    database: &Database,
    query: &FiguresQuery,
    since_ms: u64,
) -> Result<Vec<Figures>, StoreError> {
    let step_ms = query.step_ms.max(MINUTE_MS);
    let from_ms = query.from_ms - query.from_ms % MINUTE_MS;
    // Hours serve as far as they lie wholly within one step, and minutes serve for the rest.
    let mut hours_until_ms = from_ms.max(since_ms);
    if from_ms >= since_ms && from_ms.is_multiple_of(HOUR_MS) && step_ms.is_multiple_of(HOUR_MS) {
        hours_until_ms = from_ms.max(query.to_ms - query.to_ms % HOUR_MS);
    }
    let mut select = database.sql.prepare_cached(
        "SELECT start_ms, tenant, name, sums FROM sums WHERE width_ms = ?1 AND start_ms >= ?2
         AND start_ms < ?3 AND sort = ?4 AND (?5 IS NULL OR tenant = ?5)",
    )?;
    let mut steps: BTreeMap<(String, String, u64), BTreeMap<String, i64>> = BTreeMap::new();
    for part in
        [[HOUR_MS, from_ms.max(since_ms), hours_until_ms], [MINUTE_MS, hours_until_ms, query.to_ms]]
    {
        let [width_ms, start_ms, end_ms] = part.map(signed);
        let mut rows = select.query((width_ms, start_ms, end_ms, &query.of, &query.tenant))?;
        while let Some(row) = rows.next()? {
            let (at_ms, tenant, name, sums): (i64, String, String, String) = row.try_into()?;
            let start_ms = query.from_ms + (at_ms as u64 - from_ms) / step_ms * step_ms;
            add_all(steps.entry((tenant, name, start_ms)).or_default(), parse(&sums));
            if steps.len() > FIGURES_MAX {
                return Err(StoreError::Refused(
                    "these are too many steps: take longer ones".into(),
                ));
            }
        }
    }
    let mut all = Vec::new();
    for ((tenant, name, start_ms), sums) in steps {
        all.push(Figures { name, tenant: (!tenant.is_empty()).then_some(tenant), start_ms, sums });
    }
    Ok(all)
}

//! Takes erased tenants out of the store. Their events keep their positions.
//!
//! A trunk leg keeps its trunk, its times and its result, so that the operator can still check the
//! carrier's bill. Any other event becomes a *remnant*, which has no id and is shown to nobody. It
//! only says when its conversation went on, by which later events of that are recognised.

use std::collections::BTreeMap;

use admin_api::call_event::{CallEvent, Ended, Happened, TrunkLeg};
use office::life::Life;

use super::database::{Database, Scan};
use super::item::Item;
use super::terms::Term;
use super::view::{Beginnings, OUTLASTS_MS};
use super::{StoreError, filing, sums};

/// Chunks that are looked at in one transaction, behind which new events have to wait.
const AT_ONCE_MAX: usize = 256;

/// What remains to be erased. After a start, all erased tenants are looked for once more.
#[derive(Clone, Default)]
pub(super) struct Erasures {
    /// The conversations of each domain that began before this time are erased.
    before_ms: BTreeMap<String, u64>,
    /// The row from which on a domain's events have to be looked at.
    open: BTreeMap<String, i64>,
}

impl Erasures {
    pub(super) fn note_lives(&mut self, lives: BTreeMap<String, Life>) {
        for (domain, life) in lives {
            if life.erased > 0 && self.before_ms.get(&domain) != Some(&life.erased_ms) {
                self.before_ms.insert(domain.clone(), life.erased_ms);
                self.open.insert(domain, 0);
            }
        }
    }

    /// A call may end after its tenant, and another store may not have heard of an erasure yet.
    pub(super) fn note_stored(&mut self, first_rows: BTreeMap<String, i64>) {
        for (domain, row) in first_rows {
            if self.before_ms.contains_key(&domain) {
                let open = self.open.entry(domain).or_insert(row);
                *open = row.min(*open);
            }
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.open.is_empty()
    }

    /// Does a part of the work, and says whether that has changed a chunk.
    pub(super) fn go_on(&mut self, database: &Database) -> Result<bool, StoreError> {
        let mut has_changed = false;
        let mut looked_at = 0;
        while let Some((domain, first)) = self.open.pop_first() {
            let before_ms = self.before_ms[&domain];
            let mut beginnings = Beginnings::new(database, before_ms);
            let mut scan = Scan::of([Term::tenant(&domain)]);
            scan.rows = first..=i64::MAX;
            scan.time_ms = 0..before_ms + OUTLASTS_MS;
            while let Some(row) = database.next(&mut scan)? {
                if looked_at == AT_ONCE_MAX {
                    self.open.insert(domain, row);
                    return Ok(has_changed);
                }
                looked_at += 1;
                has_changed |= erase_in(database, row, &domain, &mut beginnings)?;
            }
        }
        Ok(has_changed)
    }
}

fn erase_in(
    database: &Database,
    row: i64,
    domain: &str,
    beginnings: &mut Beginnings<'_>,
) -> Result<bool, StoreError> {
    let mut items = Vec::new();
    let mut has_changed = false;
    for item in database.chunk(row)?.decode() {
        let is_of_domain = item.content.tenant() == Some(domain);
        let mut events = if is_of_domain { item.stored.events(&[]) } else { Vec::new() };
        let mut is_erased = false;
        for (_, event) in &mut events {
            if beginnings.is_earlier(event)? {
                sums::erase(database, event)?;
                *event = blanked(std::mem::take(event));
                is_erased = true;
            }
        }
        if is_erased {
            // The events of a later release have positions too.
            events.resize_with(item.stored.count() as usize, Default::default);
            items.extend(events.into_iter().map(|(_, event)| Item::of_event(event)));
            has_changed = true;
        } else {
            items.push(item);
        }
    }
    if has_changed {
        filing::replace(database, row, &items)?;
    }
    Ok(has_changed)
}

fn blanked(event: CallEvent) -> CallEvent {
    let CallEvent { id, rank, conversation, at_ms, site, drill, what, .. } = event;
    let remnant = CallEvent { conversation, at_ms, site, drill, ..CallEvent::default() };
    let Happened::TrunkLeg(leg) = what else { return remnant };
    let leg = TrunkLeg {
        end: Ended { reason: None, ..leg.end },
        direction: leg.direction,
        trunk: leg.trunk,
        begun_ms: leg.begun_ms,
        rang_ms: leg.rang_ms,
        answered_ms: leg.answered_ms,
        ended_ms: leg.ended_ms,
        estimated: leg.estimated,
        ..TrunkLeg::default()
    };
    CallEvent { id, rank, what: Happened::TrunkLeg(leg.into()), ..remnant }
}

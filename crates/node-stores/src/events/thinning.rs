//! Makes room by deleting all but the trunk legs from the oldest chunks, since bills need those.
//!
//! What stays keeps its position. A thinned chunk begins with a gap, so a store that fetches it can
//! also tell the readers of other events that they are too late.

use admin_api::call_event::Happened;
use admin_api::feed::figures;

use super::database::{Database, Scan, row_at};
use super::item::{Content, Item};
use super::{DAY_MS, StoreError, filing};

/// Chunks that are thinned in one transaction, behind which new events have to wait. Fewer would
/// free no page.
const AT_ONCE: usize = 256;
/// Younger events stay whole, because mails and the search for a fault need them.
const WHOLE_FOR_MS: u64 = DAY_MS;

/// Thins the oldest whole chunks, and says how many; 0 if too few are old enough. Their age counts
/// from the newest chunk, so no clock has a say.
pub(super) fn thin(database: &Database) -> Result<u64, StoreError> {
    let first = database.thinned()?.into_iter().max().map_or(0, |row| row + 1);
    let newest_ms = *database.stored_ms()?.end();
    let mut scan = Scan::of([]);
    scan.rows = first..=row_at(newest_ms.saturating_sub(WHOLE_FOR_MS));
    let mut rows = Vec::new();
    while rows.len() < AT_ONCE {
        let Some(row) = database.next(&mut scan)? else { return Ok(0) };
        rows.push(row);
    }
    let mut chunks = Vec::new();
    for row in rows {
        chunks.push((row, thinned(database.chunk(row)?.decode())));
    }
    // SQLite gives no page free that keeps some rows. So all go first, and the rest is packed anew.
    for (row, _) in &chunks {
        database.remove(*row)?;
        database.note_thinned(*row)?;
    }
    for (row, items) in &chunks {
        if !items.iter().all(|item| item.stored.is_gap()) {
            filing::put_back(database, *row, items)?;
        }
    }
    Ok(chunks.len() as u64)
}

fn thinned(items: Vec<Item>) -> Vec<Item> {
    let mut left = vec![Item::gap(0)];
    for item in items {
        if must_stay(&item) {
            left.push(item);
            continue;
        }
        let count = item.stored.count();
        let can_grow = |last: &mut Item| {
            last.stored.is_gap() && last.stored.count() + count <= u64::from(u16::MAX)
        };
        let before = left.pop_if(can_grow).map_or(0, |gap| gap.stored.count());
        left.push(Item::gap((before + count) as u16));
    }
    left
}

/// The figures of a tenant are erased by way of their events, so those stay too.
fn must_stay(item: &Item) -> bool {
    if matches!(item.content, Content::Unknown) {
        return !item.stored.is_gap();
    }
    item.content.countable().iter().any(|(_, event)| {
        matches!(event.what, Happened::TrunkLeg(_))
            || figures::of(event).is_some_and(|share| share.tenant.is_some())
    })
}

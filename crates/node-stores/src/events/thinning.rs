//! Makes room by deleting all but the trunk legs from the oldest chunks, since bills need those.
//!
//! What stays keeps its position. A thinned chunk begins with a gap, so a store that fetches it can
//! also tell the readers of other events that they are too late.

use admin_api::call_event::Happened;
use admin_api::feed::figures;

use super::chunk::Chunk;
use super::database::{Database, Scan, position_of, row_at};
use super::item::{Content, Item};
use super::{DAY_MS, StoreError, filing};

/// Chunks that are thinned in one transaction, behind which new events have to wait.
const AT_ONCE_MAX: u64 = 256;
/// Younger events stay whole, because mails and the search for a fault need them.
const WHOLE_FOR_MS: u64 = DAY_MS;

/// Frees about so many bytes, and says how many chunks it has thinned; 0 if none is left for that.
pub(super) fn thin(database: &Database, bytes: u64, now_ms: u64) -> Result<u64, StoreError> {
    let first = database.thinned()?.into_iter().max().map_or(0, |row| row + 1);
    let mut scan = Scan::of([]);
    scan.rows = first..=row_at(now_ms.saturating_sub(WHOLE_FOR_MS));
    let mut freed = 0;
    let mut chunks = 0;
    while freed < bytes
        && chunks < AT_ONCE_MAX
        && let Some(row) = database.next(&mut scan)?
    {
        let body = database.body(row)?;
        let items = thinned(Chunk::inflate(position_of(row), &body)?.decode());
        let mut left = 0;
        if items.iter().all(|item| item.stored.is_gap()) {
            database.remove(row)?;
        } else {
            filing::replace(database, row, &items)?;
            left = database.body(row)?.len();
        }
        database.note_thinned(row)?;
        freed += body.len().saturating_sub(left) as u64;
        chunks += 1;
    }
    Ok(chunks)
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

//! Deletes the oldest chunks, by their age and by the size of the store.

use admin_api::EventsStatus;

use super::database::{Database, Scan, log_of, position_of, row_at, signed};
use super::{DAY_MS, Settings, StoreError, sums, thinning};

/// Chunks that are deleted in one transaction, behind which new events have to wait.
const AT_ONCE_MAX: usize = 1_024;

/// What one round has done.
pub(super) struct Trimmed {
    /// The chunks that had to go before their time, and those that have kept their trunk legs.
    pub(super) deleted_early: u64,
    pub(super) thinned: u64,
    pub(super) status: EventsStatus,
}

/// Deletes or thins some chunks.
pub(super) fn trim(
    database: &Database,
    settings: &Settings,
    now_ms: u64,
) -> Result<Trimmed, StoreError> {
    let page_bytes = pragma(database, "page_size")?;
    let pages_max = settings.bytes_max / page_bytes;
    let pages = pragma(database, "page_count")?;
    let used = pages - pragma(database, "freelist_count")?;
    let mut excess = used.saturating_sub(pages_max) * page_bytes;
    let mut thinned = 0;
    if excess > 0 && database.is_durable {
        thinned = thinning::thin(database)?;
    }
    if thinned > 0 {
        excess = 0;
    }
    let kept_from = row_at(now_ms.saturating_sub(settings.keep_ms));
    let mut scan = Scan::of([]);
    if excess == 0 {
        scan.rows = 0..=kept_from - 1;
    }
    let mut early = 0;
    let mut last = None;
    for _ in 0..AT_ONCE_MAX {
        let Some(row) = database.next(&mut scan)? else { break };
        if row >= kept_from && excess == 0 {
            break;
        }
        early += u64::from(row >= kept_from);
        excess = excess.saturating_sub(database.body(row)?.len() as u64);
        database.remove(row)?;
        let note = "UPDATE logs SET deleted = max(deleted, ?) WHERE number = ?";
        database.execute(note, [signed(position_of(row)), log_of(row)])?;
        last = Some(row);
    }
    if let Some(row) = last {
        // The events of a chunk that stays may have positions a little below this row's.
        let until_ms = (position_of(row) / 1_000).saturating_sub(1);
        database.execute("DELETE FROM outranked WHERE id < ?", [row_at(until_ms)])?;
        sums::delete_before(database, until_ms)?;
    }
    // Free pages are used again. They go back to the disk only after the bound was lowered.
    if pages > used.max(pages_max) + pages_max / 8 {
        let mut vacuum = database.sql.prepare("PRAGMA incremental_vacuum(1024)")?;
        vacuum.query_map([], |_| Ok(()))?.collect::<Result<(), _>>()?;
    }
    let stored_ms = database.stored_ms()?;
    let status = EventsStatus {
        bytes: used * page_bytes,
        bytes_max: settings.bytes_max,
        held_ms: stored_ms.end() - stored_ms.start(),
        keep_days: settings.keep_ms / DAY_MS,
    };
    Ok(Trimmed { deleted_early: early, thinned, status })
}

fn pragma(database: &Database, name: &str) -> Result<u64, StoreError> {
    Ok(database.sql.pragma_query_value(None, name, |row| row.get::<_, i64>(0))? as u64)
}

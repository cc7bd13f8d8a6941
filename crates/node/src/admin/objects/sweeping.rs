//! Sweeps the storage by the rules of the offices: each minute, and soon after a tenant's change.

use std::time::Duration;

use node_base::clock::{Clock, wall_time};
use node_stores::expiry::ExpiryClock;
use node_stores::objects::Storage;
use node_stores::offices::retention::{Retention, Swept};

use crate::admin::{Boxes, Owner, Refusal};
use crate::offices::Keeper;

const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(super) async fn run(
    keeper: Keeper,
    (storage, mut expiry): (Storage, ExpiryClock),
    boxes: Option<Boxes>,
    owner: Owner,
) {
    let clock = Clock::start();
    loop {
        tokio::time::sleep(PAUSE_MIN).await;
        let reading = tokio::task::spawn_blocking(move || {
            (expiry.read(wall_time().0, clock.uptime()), expiry)
        });
        let Ok((expiry_ms, advanced)) = reading.await else { return };
        expiry = advanced;
        let outcome = sweep(&keeper, &storage, boxes.as_ref(), &owner, expiry_ms).await;
        if let Err(Refusal { error, .. }) = outcome {
            let error = node_base::log::redaction::text(&error);
            tracing::warn!(error, "expired and erased sounds stay in the storage for now");
        }
        let _either = tokio::time::timeout(PAUSE_MAX - PAUSE_MIN, keeper.changed.notified()).await;
    }
}

async fn sweep(
    keeper: &Keeper,
    storage: &Storage,
    boxes: Option<&Boxes>,
    owner: &Owner,
    expiry_ms: u64,
) -> Result<(), Refusal> {
    let mut swept = match keeper.with(|offices| Retention::of(&offices.catalog)).await? {
        Some(retention) => retention.sweep(storage, expiry_ms).await?,
        None => Swept::default(),
    };
    for (office, keys) in std::mem::take(&mut swept.unused_sounds) {
        let needless =
            keeper.with(move |offices| offices.needless_sounds(&office, keys, expiry_ms));
        for key in needless.await?.map_err(super::unreadable)? {
            storage.delete(&key).await?;
            swept.deleted += 1;
        }
    }
    if swept.deleted > 0 {
        tracing::info!(objects = swept.deleted, "expired and erased sounds were deleted");
    }
    let noted = keeper.with(move |offices| {
        offices.catalog.set_full(swept.full);
        offices.catalog.file().roster.set_short_shares(swept.short_shares);
    });
    noted.await?;
    let Some(boxes) = boxes else { return Ok(()) };
    for user in &swept.boxes {
        // The next message mends a lamp that cannot be set now.
        drop(boxes.show(user, owner).await);
    }
    Ok(())
}

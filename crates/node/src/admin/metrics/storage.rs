//! The metrics of the folder of recordings.

use admin_api::StorageStatus;

use super::Page;

pub(super) fn print(page: &mut Page, storage: Option<&StorageStatus>) {
    let Some(storage) = storage else { return };
    page.gauge("storage_objects", "Objects in the folder.", storage.objects);
    page.gauge("storage_bytes", "Bytes of the objects in the folder.", storage.bytes);
    let help = "Objects and deletions that the mirror may lack.";
    page.gauge("storage_at_risk", help, storage.at_risk);
    let is_away = u64::from(storage.mirror_trouble.is_some());
    page.gauge("storage_mirror_away", "Whether the last request to the mirror failed.", is_away);
    page.counter("storage_full", "Objects that were refused for lack of room.", storage.full);
    page.counter("storage_failed", "Errors of the disk, except lack of room.", storage.failed);
    let help = "Connections that did not prove the secret, or were too many.";
    page.counter("storage_turned_away", help, storage.turned_away);
}

//! Carries out the check of a call's sound after a move, and counts the calls that stay silent.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use call::media::order::{Done, Order, Reception, SoundCheck, Task};
use node_clients::failure::Failure;

use crate::ng::{Error, Ng};
use crate::reception::Receiver;
use crate::tap_protocol::Client;

/// A tap that hangs must not use up the time in which a check is fresh.
const TAP_WAIT_MAX: Duration = Duration::from_millis(300);
/// A silent call says so every 2 to 3 s, and counts for this long after it.
const SILENT_FOR: Duration = Duration::from_secs(8);
/// The count of one relay's silent calls stops here.
const SILENT_MAX: usize = 65_536;

/// Tells what the relay receives. Its tap does the mending if it can, because the tap stands beside
/// the relay, and an engine may have no way to the relay's ports for RTP.
pub(super) async fn carry(ng: &Ng, tap: Option<&Client>, order: &Order) -> Result<Done, Error> {
    let receiver = Receiver { ng, order };
    let reception = receiver.so_far().await?;
    if !reception.contains(&Reception::Rejected) {
        return Ok(Done { reception: Some(reception), ..Done::default() });
    }
    if let Some(tap) = tap
        && let Ok(Ok(_)) = tokio::time::timeout(TAP_WAIT_MAX, tap.pulse()).await
    {
        match tap.carry(order).await {
            // An older tap does not know this order.
            Err(Failure::Rejected(_)) => {}
            outcome => return Ok(outcome?),
        }
    }
    receiver.mend().await
}

/// The sessions of one relay whose calls say that they are silent, and when each said so last.
#[derive(Default)]
pub(super) struct SilentCalls(Mutex<BTreeMap<String, Instant>>);

impl SilentCalls {
    pub(super) fn note(&self, now: Instant, order: &Order) {
        if order.sound_check == Some(SoundCheck::Silent) {
            let mut sessions = self.sessions();
            sessions.insert(order.session.clone(), now);
            if sessions.len() > SILENT_MAX {
                sessions.pop_first();
            }
        } else if order.task == Task::Delete {
            self.sessions().remove(&order.session);
        }
    }

    pub(super) fn count(&self, now: Instant) -> u64 {
        let mut sessions = self.sessions();
        sessions.retain(|_, said_at| now.duration_since(*said_at) < SILENT_FOR);
        sessions.len() as u64
    }

    fn sessions(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

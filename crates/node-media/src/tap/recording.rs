//! Recordings: in memory while they run, and a WAV file in the storage once the call keeps them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use call::media::order::{Done, Flow, Verb};
use node_clients::failure::Failure;
use node_stores::objects::Storage;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::counters;
use super::rtp::{self, SAMPLES_PER_MS};
use super::rtp_receiver::Listener;
use super::tape::Tape;
use super::task::{Outcome, Running, lock};

/// An hour fits into an object of the storage.
const MS_MAX: u64 = 3_600_000;
/// Of all recordings together: 512 MiB, or nine hours.
const SAMPLES_MAX: usize = 256 << 20;
/// Those that run, wait to be kept, or are remembered as stored.
const RECORDINGS_MAX: usize = 16_384;
/// After its end a recording waits this long for its call, which may be changing sites.
const KEPT_FOR: Duration = Duration::from_secs(600);
/// A pause begins this much earlier, for the way of its order.
const TRAVEL_MS: u64 = 100;
/// Sound that is on its way when the time is over is still taken for this long.
const LATE_MAX: Duration = Duration::from_secs(1);

/// Call and key. The phone gets another session whenever it is linked with somebody else.
type Name = (String, String);

pub(super) struct Recordings {
    storage: Option<Storage>,
    room: Arc<Semaphore>,
    all: Mutex<BTreeMap<Name, Recording>>,
}

struct Recording {
    tape: Arc<Mutex<Tape>>,
    /// It listens, and after `Keep` it stores.
    work: Running,
    instance: u64,
    is_kept: bool,
    busy_at: Instant,
}

impl Recordings {
    pub(super) fn new(storage: Option<Storage>) -> Self {
        Self { storage, room: Arc::new(Semaphore::new(SAMPLES_MAX)), all: Mutex::default() }
    }

    fn storage(&self) -> Result<&Storage, Failure> {
        let lacking = || Failure::Rejected("add [storage] to the configuration of the tap".into());
        self.storage.as_ref().ok_or_else(lacking)
    }

    /// `ears` has one for each channel.
    pub(super) fn begin(
        &self,
        name: Name,
        max_ms: u64,
        verb: Option<&Verb>,
        ears: Vec<Listener>,
    ) -> Outcome {
        self.storage()?;
        let mut all = lock(&self.all);
        // One whose ear has failed goes on with the new ear; one that was kept is begun anew.
        let (tape, instance) = match all.get(&name).filter(|known| !known.is_kept) {
            Some(known) => (known.tape.clone(), known.instance),
            None if all.len() < RECORDINGS_MAX && self.room.available_permits() > 8_000 => {
                (Arc::default(), rtp::random().max(1))
            }
            None => {
                counters::RECORDINGS_REFUSED.count();
                return Err(Failure::Rejected("the tap has no room for another recording".into()));
            }
        };
        adjust(&tape, verb);
        let (max_ms, room, written) = (max_ms.min(MS_MAX), self.room.clone(), tape.clone());
        let listen = async move {
            let (written, room, max) = (&written, &room, max_ms as usize * SAMPLES_PER_MS);
            let each = ears.into_iter().enumerate().map(|(channel, mut ear)| async move {
                while let Some(frame) = ear.next().await
                    && lock(written).add(channel, &frame, max, room)
                {}
            });
            futures_util::future::join_all(each).await;
        };
        let within = Duration::from_millis(max_ms) + LATE_MAX;
        let work = Running::start(|_| async move { timeout(within, listen).await.unwrap_or(()) });
        all.insert(
            name,
            Recording { tape, work, instance, is_kept: false, busy_at: Instant::now() },
        );
        Ok(Done { instance, ..Done::default() })
    }

    pub(super) async fn keep(&self, name: Name, verb: Option<&Verb>) -> Outcome {
        let stored = {
            let (storage, mut all) = (self.storage()?.clone(), lock(&self.all));
            let lost = || Failure::Rejected("the tap has lost the recording".into());
            let recording = all.get_mut(&name).ok_or_else(lost)?;
            if !std::mem::replace(&mut recording.is_kept, true) || recording.work.has_failed() {
                let (tape, instance) = (recording.tape.clone(), recording.instance);
                adjust(&tape, verb);
                recording.busy_at = Instant::now();
                recording.work = Running::start(|report| async move {
                    report.send_replace(Some(store(&storage, &name.1, tape, instance).await));
                });
            }
            recording.work.outcome()
        };
        stored.await
    }

    /// What nobody keeps is not stored: its call may have recorded under that key elsewhere since.
    pub(super) fn prune(&self) {
        lock(&self.all).retain(|_, recording| {
            if !recording.work.is_over() {
                recording.busy_at = Instant::now();
            }
            let stays = recording.busy_at.elapsed() < KEPT_FOR;
            if !stays && (!recording.is_kept || recording.work.has_failed()) {
                counters::RECORDINGS_ABANDONED.count();
            }
            stays
        });
    }
}

fn adjust(tape: &Mutex<Tape>, verb: Option<&Verb>) {
    let (Some(verb), mut tape) = (verb, lock(tape)) else { return };
    (tape.is_stereo, tape.is_paused) = (verb.is_stereo, verb.flow != Flow::On);
    if let Some(ms) = verb.erase_ms {
        tape.erase(ms.saturating_add(TRAVEL_MS));
    }
}

async fn store(storage: &Storage, key: &str, tape: Arc<Mutex<Tape>>, instance: u64) -> Outcome {
    let read = tape.clone();
    let Ok(Ok(wav)) = tokio::task::spawn_blocking(move || lock(&read).wav()).await else {
        return Err(Failure::Rejected("the recording cannot be written as WAV".into()));
    };
    storage.put(key, wav.into()).await?;
    counters::RECORDINGS_STORED.count();
    let tape = std::mem::take(&mut *lock(&tape));
    Ok(Done {
        ms: (tape.samples() / SAMPLES_PER_MS) as u64,
        instance,
        has_ended: tape.is_cut,
        ..Done::default()
    })
}

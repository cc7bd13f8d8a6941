//! Recordings: in memory while they run, and a WAV file in the storage once the call keeps them.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use call::media::order::Done;
use node_clients::failure::Failure;
use node_stores::objects::Storage;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use super::counters;
use super::rtp::{Frame, SAMPLES_PER_MS, Timeline};
use super::rtp_receiver::Listener;
use super::task::{Outcome, Running, lock};

/// An hour fits into an object of the storage.
const MS_MAX: u64 = 3_600_000;
/// Of all recordings together: 512 MiB, or nine hours.
const SAMPLES_MAX: usize = 256 << 20;
/// Those that run, wait to be kept, or are remembered as stored.
const RECORDINGS_MAX: usize = 16_384;
/// After its end a recording waits this long for its call, which may be changing sites.
const KEPT_FOR: Duration = Duration::from_secs(600);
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
    is_kept: bool,
    busy_at: Instant,
}

#[derive(Default)]
pub(super) struct Tape {
    pub(super) samples: Vec<i16>,
    timeline: Timeline,
    room: Option<OwnedSemaphorePermit>,
}

impl Tape {
    /// `false` when it is full.
    pub(super) fn add(&mut self, frame: &Frame, max: usize, room: &Arc<Semaphore>) -> bool {
        let begin = self.timeline.place(frame, Instant::now()).min(max);
        let end = (begin + frame.samples.len()).min(max);
        if let Some(more) = end.checked_sub(self.samples.len()) {
            let Ok(taken) = room.clone().try_acquire_many_owned(more as u32) else {
                counters::RECORDINGS_CUT.count();
                return false;
            };
            match &mut self.room {
                Some(held) => held.merge(taken),
                None => self.room = Some(taken),
            }
            self.samples.resize(end, 0);
        }
        self.samples[begin..end].copy_from_slice(&frame.samples[..end - begin]);
        end < max
    }

    fn wav(&self) -> hound::Result<Vec<u8>> {
        let sample_format = hound::SampleFormat::Int;
        let spec =
            hound::WavSpec { channels: 1, sample_rate: 8_000, bits_per_sample: 16, sample_format };
        let mut file = Cursor::new(Vec::with_capacity(44 + 2 * self.samples.len()));
        let mut writer = hound::WavWriter::new(&mut file, spec)?;
        self.samples.iter().try_for_each(|sample| writer.write_sample(*sample))?;
        writer.finalize()?;
        Ok(file.into_inner())
    }
}

impl Recordings {
    pub(super) fn new(storage: Option<Storage>) -> Self {
        Self { storage, room: Arc::new(Semaphore::new(SAMPLES_MAX)), all: Mutex::default() }
    }

    fn storage(&self) -> Result<&Storage, Failure> {
        let lacking = || Failure::Rejected("add [storage] to the configuration of the tap".into());
        self.storage.as_ref().ok_or_else(lacking)
    }

    pub(super) fn begin(&self, name: Name, max_ms: u64, mut ear: Listener) -> Result<(), Failure> {
        self.storage()?;
        let mut all = lock(&self.all);
        // One whose ear has failed goes on with the new ear; one that was kept is begun anew.
        let tape = match all.get(&name).filter(|known| !known.is_kept) {
            Some(known) => known.tape.clone(),
            None if all.len() < RECORDINGS_MAX && self.room.available_permits() > 8_000 => {
                Arc::default()
            }
            None => {
                counters::RECORDINGS_REFUSED.count();
                return Err(Failure::Rejected("the tap has no room for another recording".into()));
            }
        };
        let (max_ms, room, written) = (max_ms.min(MS_MAX), self.room.clone(), tape.clone());
        let listen = async move {
            while let Some(frame) = ear.next().await
                && lock(&written).add(&frame, max_ms as usize * SAMPLES_PER_MS, &room)
            {}
        };
        let within = Duration::from_millis(max_ms) + LATE_MAX;
        let work = Running::start(|_| async move { timeout(within, listen).await.unwrap_or(()) });
        all.insert(name, Recording { tape, work, is_kept: false, busy_at: Instant::now() });
        Ok(())
    }

    pub(super) async fn keep(&self, name: Name) -> Outcome {
        let stored = {
            let (storage, mut all) = (self.storage()?.clone(), lock(&self.all));
            let lost = || Failure::Rejected("the tap has lost the recording".into());
            let recording = all.get_mut(&name).ok_or_else(lost)?;
            if !std::mem::replace(&mut recording.is_kept, true) || recording.work.has_failed() {
                let tape = recording.tape.clone();
                recording.busy_at = Instant::now();
                recording.work = Running::start(|report| async move {
                    report.send_replace(Some(store(&storage, &name.1, tape).await));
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

async fn store(storage: &Storage, key: &str, tape: Arc<Mutex<Tape>>) -> Outcome {
    let read = tape.clone();
    let Ok(Ok(wav)) = tokio::task::spawn_blocking(move || lock(&read).wav()).await else {
        return Err(Failure::Rejected("the recording cannot be written as WAV".into()));
    };
    storage.put(key, wav.into()).await?;
    counters::RECORDINGS_STORED.count();
    let samples = std::mem::take(&mut *lock(&tape)).samples.len();
    Ok(Done { ms: (samples / SAMPLES_PER_MS) as u64, ..Done::default() })
}

//! A recording in the storage while it runs, and how it becomes one file at its end (decision 57).
//! The pieces lie in `pieces/RECORDING/`, and [`host::pieces`] names and orders them.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use call::media::order::{Done, Order};
use futures_util::future::{BoxFuture, try_join_all};
use host::pieces::{
    BYTES_PER_MS, HEADER_BYTES, MS_MAX, Plan, Sizes, Stretch, lacks_beginning, name_of_erasure,
    name_of_take,
};
use node_base::clock::wall_time;
use node_clients::failure::Failure;
use node_stores::objects::{PIECES, Source, Storage, is_piece};
use tokio::sync::Semaphore;

const READS_AT_ONCE: usize = 4;
/// Pieces that nobody has joined are deleted at this age, which no recording reaches.
const LEFT_FOR_MS: u64 = 6 * MS_MAX;
const SWEEP_EVERY: Duration = Duration::from_secs(600);
/// A process joins so many recordings at a time, each in a few megabytes. Further ones wait.
static JOINING: Semaphore = Semaphore::const_new(16);

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The name of a take that begins now, after so many others.
pub(crate) fn new_take(number: u16) -> String {
    name_of_take(number, wall_time().0)
}

/// Where a prompt lies on its way to a tap. If it is left there, it is swept like a piece.
pub(crate) fn key_of_prompt(id: &str) -> String {
    format!("{PIECES}{id}/{}-prompt", new_take(0))
}

/// The header of a WAV file with so many bytes of 16-bit samples at 8 kHz.
pub(crate) fn header(channels: usize, bytes: usize) -> Vec<u8> {
    let spec = hound::WavSpec {
        channels: channels as u16,
        sample_rate: 8_000,
        bits_per_sample: 16,
        sample_format: hound::SampleFormat::Int,
    };
    let mut header = spec.into_header_for_infinite_file();
    header[4..8].copy_from_slice(&((bytes + HEADER_BYTES - 8) as u32).to_le_bytes());
    header[40..].copy_from_slice(&(bytes as u32).to_le_bytes());
    header
}

/// The pieces of one recording.
#[derive(Clone)]
pub(crate) struct Pieces {
    storage: Storage,
    /// The key of the whole recording.
    key: String,
    pub(crate) prefix: String,
    pub(crate) channels: usize,
}

/// What the tap that has the last take adds to the storage's pieces.
pub(crate) struct Ending {
    /// The pieces that it has not stored in their last form, by their names.
    pub(crate) unstored: BTreeMap<String, Bytes>,
    /// A piece that it has stored. If that is gone, somebody else has joined the recording.
    pub(crate) stored: Option<String>,
    pub(crate) max_ms: u64,
}

impl Pieces {
    pub(crate) fn of(storage: Storage, order: &Order, key: &str) -> Self {
        let verb = order.verb.as_deref();
        let name = format!("{} {} {key}", order.call(), verb.map_or(0, |verb| verb.id));
        let digest = ring::digest::digest(&ring::digest::SHA256, name.as_bytes());
        Self {
            storage,
            key: key.into(),
            prefix: format!("{PIECES}{}/", hex(&digest.as_ref()[..16])),
            channels: if verb.is_some_and(|verb| verb.is_stereo) { 2 } else { 1 },
        }
    }

    pub(crate) async fn put(&self, name: &str, piece: Bytes) -> Result<(), Failure> {
        self.storage.put(&format!("{}{name}", self.prefix), piece).await
    }

    async fn sizes(&self) -> Result<Sizes, Failure> {
        let mut sizes = Sizes::new();
        for object in self.storage.list_all(&self.prefix).await? {
            if let Some(name) = object.key.strip_prefix(&self.prefix) {
                sizes.insert(name.into(), object.bytes as usize);
            }
        }
        Ok(sizes)
    }

    /// Stores the recording as one file, and gives its length in milliseconds.
    pub(crate) async fn join(&self, ending: Ending) -> Result<u64, Failure> {
        let sizes = self.sizes().await?;
        if ending.stored.as_ref().is_some_and(|name| !sizes.contains_key(name))
            && let Some(ms) = self.length_of_joined().await?
        {
            return Ok(ms);
        }
        self.join_listed(sizes, ending).await
    }

    /// Carries out the order to keep a recording whose last take no tap has any more.
    pub(crate) async fn salvage(&self, order: &Order) -> Result<Done, Failure> {
        let done = |ms| Done { ms, has_ended: true, ..Done::default() };
        let sizes = self.sizes().await?;
        if lacks_beginning(&sizes)
            && let Some(ms) = self.length_of_joined().await?
        {
            return Ok(done(ms));
        }
        if sizes.is_empty() {
            return Err(Failure::Rejected("the tap has lost the recording".into()));
        }
        let erase_ms = order.verb.as_ref().and_then(|verb| verb.erase_ms);
        let erasure = erase_ms.map(|ms| (name_of_erasure(&new_take(u16::MAX), ms), Bytes::new()));
        let ending =
            Ending { unstored: erasure.into_iter().collect(), stored: None, max_ms: MS_MAX };
        self.join_listed(sizes, ending).await.map(done)
    }

    /// The milliseconds in a file of this size.
    fn length_of(&self, bytes: usize) -> u64 {
        (bytes.saturating_sub(HEADER_BYTES) / BYTES_PER_MS / self.channels) as u64
    }

    async fn length_of_joined(&self) -> Result<Option<u64>, Failure> {
        Ok(self.storage.size_of(&self.key).await?.map(|bytes| self.length_of(bytes as usize)))
    }

    async fn join_listed(&self, mut sizes: Sizes, ending: Ending) -> Result<u64, Failure> {
        sizes.extend(ending.unstored.iter().map(|(name, piece)| (name.clone(), piece.len())));
        let plan = Plan::new(sizes, self.channels, ending.max_ms);
        let file = Joined { pieces: self, plan, unstored: ending.unstored };
        let _turn = JOINING.acquire().await;
        let stored = self.storage.put_from(&self.key, &file).await;
        if !matches!(stored, Err(Failure::Silent(_))) {
            tokio::spawn(self.clone().delete());
        }
        stored.map(|()| self.length_of(file.length()))
    }

    /// What this fails to delete is swept later.
    async fn delete(self) -> Result<(), Failure> {
        for object in self.storage.list_all(&self.prefix).await? {
            self.storage.delete(&object.key).await?;
        }
        Ok(())
    }
}

/// The whole file, which is made of the pieces while the storage reads it.
struct Joined<'a> {
    pieces: &'a Pieces,
    plan: Plan,
    unstored: BTreeMap<String, Bytes>,
}

impl Joined<'_> {
    async fn samples_of(&self, stretch: &Stretch) -> Result<Vec<u8>, Failure> {
        let Pieces { storage, prefix, .. } = self.pieces;
        let piece = match self.unstored.get(&stretch.name) {
            Some(piece) => piece.clone(),
            None => storage.get(&format!("{prefix}{}", stretch.name)).await?.unwrap_or_default(),
        };
        let Some(audible) = piece.get(HEADER_BYTES..HEADER_BYTES + stretch.audible) else {
            return Err(Failure::Silent("a piece was deleted meanwhile".into()));
        };
        let mut samples = audible.to_vec();
        samples.resize(stretch.bytes, 0);
        Ok(samples)
    }
}

impl Source for Joined<'_> {
    fn length(&self) -> usize {
        self.plan.bytes
    }

    fn read_at(&self, offset: usize) -> BoxFuture<'_, Result<Bytes, Failure>> {
        let stretches = self.plan.stretches.iter().filter(|stretch| stretch.offset >= offset);
        let reads: Vec<_> = stretches.take(READS_AT_ONCE).map(|it| self.samples_of(it)).collect();
        Box::pin(async move {
            let mut parts = try_join_all(reads).await?;
            if offset == 0 {
                parts.insert(0, header(self.pieces.channels, self.plan.bytes - HEADER_BYTES));
            }
            Ok(parts.concat().into())
        })
    }
}

/// Deletes, for ever, the pieces of calls that have vanished.
pub(crate) async fn sweep(storage: Storage) {
    let began_ms = |key: &str| key.rsplit_once('/')?.1.split('-').nth(1)?.parse::<u64>().ok();
    loop {
        for object in storage.list_all(PIECES).await.unwrap_or_default() {
            if is_piece(&object.key)
                && began_ms(&object.key)
                    .is_some_and(|ms| wall_time().0.saturating_sub(ms) > LEFT_FOR_MS)
            {
                // The next sweep tries again.
                drop(storage.delete(&object.key).await);
            }
        }
        tokio::time::sleep(SWEEP_EVERY).await;
    }
}

//! A recording in the storage while it runs, and how it becomes one file at its end (decision 57).
//!
//! What one tap records without a break is a *take*. Each piece of it is a WAV file of up to 10 s.
//!
//! ```text
//! pieces/RECORDING/00000-1798174800000-000003.wav    take, its beginning, and the piece's number
//! pieces/RECORDING/00001-1798174842000--1500.erase   the last 1,500 ms before this take are void
//! ```

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use call::media::order::{Done, Order};
use futures_util::{StreamExt, stream};
use node_base::clock::wall_time;
use node_clients::failure::Failure;
use node_stores::objects::Storage;
use tokio::sync::Semaphore;

const FOLDER: &str = "pieces/";
/// An hour fits into an object of the storage.
pub(crate) const MS_MAX: u64 = 3_600_000;
pub(crate) const PIECE_MS: usize = 10_000;
const HEADER_BYTES: usize = 44;
/// Bytes of a millisecond in one channel.
const BYTES_PER_MS: usize = 16;
const READS_AT_ONCE: usize = 4;
/// Pieces that nobody has joined are deleted at this age, which no recording reaches.
const LEFT_FOR_MS: u64 = 6 * MS_MAX;
const SWEEP_EVERY: Duration = Duration::from_secs(600);
/// The storage takes only whole objects. A process joins so many pieces of one channel at a time,
/// which is 128 MB, and further recordings wait for their turn.
const JOINED_MAX: usize = 800;
static JOINING: Semaphore = Semaphore::const_new(JOINED_MAX);

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The name of a take that begins now, after so many others. Names sort as their takes follow.
pub(crate) fn new_take(number: u16) -> String {
    format!("{number:05}-{:013}", wall_time().0)
}

pub(crate) fn name_of_piece(take: &str, number: usize) -> String {
    format!("{take}-{number:06}.wav")
}

/// The name of an empty object, which makes silence of the last milliseconds before a take.
pub(crate) fn name_of_erasure(take: &str, ms: u64) -> String {
    format!("{take}--{ms}.erase")
}

/// Where a prompt lies on its way to a tap. If it is left there, it is swept like a piece.
pub(crate) fn key_of_prompt(id: &str) -> String {
    format!("{FOLDER}{id}/{}-prompt", new_take(0))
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
            prefix: format!("{FOLDER}{}/", hex(&digest.as_ref()[..16])),
            channels: if verb.is_some_and(|verb| verb.is_stereo) { 2 } else { 1 },
        }
    }

    pub(crate) async fn put(&self, name: &str, piece: Bytes) -> Result<(), Failure> {
        self.storage.put(&format!("{}{name}", self.prefix), piece).await
    }

    async fn names(&self) -> Result<Vec<String>, Failure> {
        let objects = self.storage.list_all(&self.prefix).await?;
        Ok(objects
            .iter()
            .filter_map(|it| Some(it.key.strip_prefix(&self.prefix)?.into()))
            .collect())
    }

    /// Stores the recording as one file, and gives its length in milliseconds.
    pub(crate) async fn join(&self, ending: Ending) -> Result<u64, Failure> {
        let names = self.names().await?;
        if ending.stored.as_ref().is_some_and(|name| !names.contains(name))
            && let Some(ms) = self.length_of_joined().await?
        {
            return Ok(ms);
        }
        self.join_named(names, ending).await
    }

    /// Carries out the order to keep a recording whose last take no tap has any more.
    pub(crate) async fn salvage(&self, order: &Order) -> Result<Done, Failure> {
        let done = |ms| Done { ms, has_ended: true, ..Done::default() };
        let names = self.names().await?;
        // Whoever has joined the pieces deletes the first one first.
        let is_first = |name: &String| name.starts_with("00000-") && name.ends_with("-000000.wav");
        if !names.iter().any(is_first)
            && let Some(ms) = self.length_of_joined().await?
        {
            return Ok(done(ms));
        }
        if names.is_empty() {
            return Err(Failure::Rejected("the tap has lost the recording".into()));
        }
        let erase_ms = order.verb.as_ref().and_then(|verb| verb.erase_ms);
        let erasure = erase_ms.map(|ms| (name_of_erasure(&new_take(u16::MAX), ms), Bytes::new()));
        let ending =
            Ending { unstored: erasure.into_iter().collect(), stored: None, max_ms: MS_MAX };
        self.join_named(names, ending).await.map(done)
    }

    fn bytes_of(&self, ms: u64) -> usize {
        ms.min(MS_MAX) as usize * BYTES_PER_MS * self.channels
    }

    fn length_of(&self, file: &[u8]) -> u64 {
        (file.len().saturating_sub(HEADER_BYTES) / self.bytes_of(1)) as u64
    }

    async fn length_of_joined(&self) -> Result<Option<u64>, Failure> {
        Ok(self.storage.get(&self.key).await?.map(|file| self.length_of(&file)))
    }

    async fn join_named(&self, names: Vec<String>, ending: Ending) -> Result<u64, Failure> {
        let mut all: BTreeMap<_, _> = names.into_iter().map(|name| (name, None)).collect();
        all.extend(ending.unstored.into_iter().map(|(name, piece)| (name, Some(piece))));
        let _turn = JOINING.acquire_many((all.len() * self.channels).min(JOINED_MAX) as u32).await;
        let mut file =
            Vec::with_capacity(HEADER_BYTES + self.bytes_of((all.len() * PIECE_MS) as u64));
        file.resize(HEADER_BYTES, 0);
        let reads = stream::iter(all).map(|(name, known)| self.read(name, known));
        let mut reads = reads.buffered(READS_AT_ONCE);
        while let Some((name, piece)) = reads.next().await.transpose()? {
            let erasure = name.strip_suffix(".erase").and_then(|it| it.rsplit_once('-'));
            if let Some(ms) = erasure.and_then(|(_, ms)| ms.parse().ok()) {
                let from = file.len().saturating_sub(self.bytes_of(ms));
                file[from..].fill(0);
            }
            file.extend_from_slice(piece.get(HEADER_BYTES..).unwrap_or_default());
            file.truncate(HEADER_BYTES + self.bytes_of(ending.max_ms));
        }
        let header = header(self.channels, file.len() - HEADER_BYTES);
        file[..HEADER_BYTES].copy_from_slice(&header);
        let ms = self.length_of(&file);
        let stored = self.storage.put(&self.key, file.into()).await;
        if !matches!(stored, Err(Failure::Silent(_))) {
            tokio::spawn(self.clone().delete());
        }
        stored.map(|()| ms)
    }

    async fn read(&self, name: String, known: Option<Bytes>) -> Result<(String, Bytes), Failure> {
        let piece = match known {
            Some(piece) => Some(piece),
            None => self.storage.get(&format!("{}{name}", self.prefix)).await?,
        };
        Ok((name, piece.ok_or_else(|| Failure::Silent("a piece was deleted meanwhile".into()))?))
    }

    /// What this fails to delete is swept later.
    async fn delete(self) -> Result<(), Failure> {
        for object in self.storage.list_all(&self.prefix).await? {
            self.storage.delete(&object.key).await?;
        }
        Ok(())
    }
}

/// Deletes, for ever, the pieces of calls that have vanished.
pub(crate) async fn sweep(storage: Storage) {
    let began_ms = |key: &str| key.rsplit_once('/')?.1.split('-').nth(1)?.parse::<u64>().ok();
    loop {
        for object in storage.list_all(FOLDER).await.unwrap_or_default() {
            // An application may have objects of its own here, whose names have other forms.
            let is_piece = object.key.split('/').nth(1).is_some_and(|name| name.len() == 32);
            if is_piece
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

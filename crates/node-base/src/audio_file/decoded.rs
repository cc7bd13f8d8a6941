//! The compressed sounds that this process has decoded, by the digests of their files.
//!
//! The check of a configuration decodes the files that it names, so even their first caller finds
//! them here.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use ring::digest::{Digest, SHA256, digest};

/// Beyond either bound, the sound that was needed longest ago is forgotten.
const BYTES_MAX: usize = 64 << 20;
const SOUNDS_MAX: usize = 2_048;

type Outcome = Result<Bytes, String>;

/// The sounds, with the most recent one first.
static ALL: Mutex<VecDeque<(Digest, Arc<OnceLock<Outcome>>)>> = Mutex::new(VecDeque::new());

/// Decodes a file, unless that has been done. Threads that need it meanwhile wait for the first.
pub(super) fn once(file: &Bytes, decode: fn(&Bytes) -> Outcome) -> Outcome {
    place_of(digest(&SHA256, file)).get_or_init(|| decode(file)).clone()
}

fn place_of(digest: Digest) -> Arc<OnceLock<Outcome>> {
    let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    let known = all.iter().position(|(its, _)| its.as_ref() == digest.as_ref());
    let place = match known.and_then(|at| all.remove(at)) {
        Some((_, place)) => place,
        None => Arc::default(),
    };
    all.truncate(SOUNDS_MAX - 1);
    let mut bytes = 0;
    all.retain(|(_, other)| {
        if let Some(Ok(wav)) = other.get() {
            bytes += wav.len();
        }
        bytes <= BYTES_MAX
    });
    all.push_front((digest, place.clone()));
    place
}

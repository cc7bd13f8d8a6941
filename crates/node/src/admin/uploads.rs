//! The bounds on uploads of sounds, which are far larger than any other request. They hold where an
//! upload is passed on, and where it is stored.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::body::HttpBody as _;
use axum::extract::Request;
use axum::http::Method;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::Refusal;

/// Five minutes of stereo with 16 bits at 48 kHz fit into this size.
pub(super) const BYTES_MAX: usize = 64 << 20;
pub(super) const TOO_LARGE: &str =
    "the sound was cut off, or has more than 64 MiB: save it as MP3, or in mono";
/// The time for a whole upload, in which the largest one passes a line of 5 Mbit/s.
pub(super) const ARRIVES_WITHIN: Duration = Duration::from_secs(120);
/// The time for decoding a sound, and for storing it at both sites.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(25);
/// An upload of up to this size needs no place.
const SMALL_MAX: u64 = 8 << 20;

/// The places of large uploads, each of which is held in memory.
static PLACES: Semaphore = Semaphore::const_new(4);
/// The uploads that have found no place.
pub(super) static REFUSED: AtomicU64 = AtomicU64::new(0);

pub(super) fn is_upload<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    request.method() == Method::PUT
        && path.starts_with("/v1/tenants/")
        && path.split('/').skip(6).eq(["sound"])
}

/// The place that a request holds until it is answered, if it needs one.
pub(super) fn admit(request: &Request) -> Result<Option<SemaphorePermit<'static>>, Refusal> {
    let is_small = request.body().size_hint().upper().is_some_and(|bytes| bytes <= SMALL_MAX);
    if is_small || !is_upload(request) {
        return Ok(None);
    }
    let Ok(place) = PLACES.try_acquire() else {
        REFUSED.fetch_add(1, Ordering::Relaxed);
        let error = "other large sounds are being uploaded: try again in a minute".into();
        return Err(Refusal { status: 503, error });
    };
    Ok(Some(place))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fifth_large_upload_is_refused_and_a_small_one_passes() {
        let [small, large] = [1_000, 9 << 20].map(|bytes| {
            let head = Request::put("/v1/tenants/a.test/prompts/song/sound");
            head.body(vec![0_u8; bytes].into()).unwrap()
        });
        let held = [(); 4].map(|()| admit(&large).ok().unwrap());
        assert_eq!(admit(&large).unwrap_err().status, 503);
        assert_eq!(REFUSED.load(Ordering::Relaxed), 1);
        assert!(admit(&small).is_ok());
        drop(held);
        assert!(admit(&large).is_ok());
    }
}

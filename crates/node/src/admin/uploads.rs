//! The bounds on uploads of sounds, which are far larger than any other request. They hold where an
//! upload is passed on, and where it is stored.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::extract::Request;
use axum::http::Method;
use bytes::Bytes;
use futures_util::StreamExt as _;

use super::shares::{Place, Places, PlacesMax};
use super::{Refusal, Tokens, tokens};

/// Five minutes of stereo with 16 bits at 48 kHz fit into this size.
pub(super) const BYTES_MAX: usize = 64 << 20;
const TOO_LARGE: &str =
    "the sound was cut off, or has more than 64 MiB: save it as MP3, or in mono";
/// The time for a whole upload, in which the largest one passes a line of 5 Mbit/s.
pub(super) const ARRIVES_WITHIN: Duration = Duration::from_secs(120);
/// The time for decoding a sound, and for storing it at both sites.
pub(super) const ANSWER_WITHIN: Duration = Duration::from_secs(25);
const SMALL_BYTES_MAX: u64 = 8 << 20;

/// Uploads need places, because each is held in memory.
static LARGE: Places = Places::new(PlacesMax { operator: 4, all_tenants: 4, one_tenant: 1 });
static SMALL: Places = Places::new(PlacesMax { operator: 128, all_tenants: 64, one_tenant: 8 });
/// The uploads that have found no place.
pub(super) static REFUSED: AtomicU64 = AtomicU64::new(0);

pub(super) fn is_upload<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    request.method() == Method::PUT
        && path.starts_with("/v1/tenants/")
        && path.split('/').skip(6).eq(["sound"])
}

/// The place that a request holds until it is answered, if it needs one.
pub(super) fn admit(tokens: &Tokens, request: &Request) -> Result<Option<Place>, Refusal> {
    if !is_upload(request) {
        return Ok(None);
    }
    let (_, scope) = tokens::check(tokens, request)?;
    take_place(scope.tenant(), request.body().size_hint().upper()).map(Some)
}

/// Reads an upload. Each part is copied as it arrives, because one copy of the whole would hold up
/// the thread that carries SIP.
pub(super) async fn receive(body: Body) -> Result<Bytes, Refusal> {
    let too_large = || Refusal { status: 413, error: TOO_LARGE.into() };
    let announced = body.size_hint().lower().min(BYTES_MAX as u64);
    let mut sound = Vec::with_capacity(announced as usize);
    let mut parts = body.into_data_stream();
    while let Some(part) = parts.next().await {
        let part = part.map_err(|_| too_large())?;
        if sound.len() + part.len() > BYTES_MAX {
            return Err(too_large());
        }
        sound.extend_from_slice(&part);
    }
    Ok(sound.into())
}

fn take_place(tenant: Option<&str>, bytes: Option<u64>) -> Result<Place, Refusal> {
    let is_small = bytes.is_some_and(|bytes| bytes <= SMALL_BYTES_MAX);
    let places = if is_small { &SMALL } else { &LARGE };
    places.take(tenant).ok_or_else(|| {
        REFUSED.fetch_add(1, Ordering::Relaxed);
        let error = "other sounds are being uploaded: try again in a minute".into();
        Refusal { status: 503, error }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_upload_is_joined_from_its_parts_up_to_its_bound() {
        let body = |sizes: [usize; 2]| {
            let parts = sizes.map(|size| Ok::<_, std::io::Error>(vec![size as u8; size]));
            Body::from_stream(futures_util::stream::iter(parts))
        };
        assert_eq!(receive(body([1, 2])).await.unwrap()[..], [1, 2, 2]);
        assert_eq!(receive(body([1, BYTES_MAX - 1])).await.unwrap().len(), BYTES_MAX);
        assert_eq!(receive(body([1, BYTES_MAX])).await.unwrap_err().status, 413);
    }

    #[test]
    fn a_tenant_has_one_large_upload_and_all_tenants_leave_the_operator_its_places() {
        let large = |tenant| take_place(tenant, Some(9 << 20));
        let first = large(Some("a")).unwrap();
        assert_eq!(large(Some("a")).unwrap_err().status, 503);
        assert_eq!(REFUSED.load(Ordering::Relaxed), 1);
        assert!(take_place(Some("a"), Some(1_000)).is_ok());
        let _others = ["b", "c", "d"].map(|tenant| large(Some(tenant)).unwrap());
        assert!(large(Some("e")).is_err());
        assert!(large(None).is_ok());
        drop(first);
        assert!(large(Some("e")).is_ok());
    }
}

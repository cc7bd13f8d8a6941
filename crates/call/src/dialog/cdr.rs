//! What a leg keeps for its CDR (call detail record).

use bytes::Bytes;
use sip_message::{HeaderName, NameAddr, Request};
use vocab::Instant;

use super::admitted::Admitted;

/// What a leg keeps for its accounting record, where its own addresses do not tell it. Most calls
/// need none of this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CdrData {
    pub(crate) origin: Option<u32>,
    pub(crate) begun_at: Option<Instant>,
    pub(crate) payer: Bytes,
    pub(crate) dialled: Bytes,
    pub(crate) reached: Bytes,
    pub(crate) referred_by: Bytes,
    /// Kept also where nothing is written down.
    pub(crate) identity: Admitted,
    /// Another leg, of this record or beyond a hairpin, has the CDR of this call.
    pub(crate) is_unbilled: bool,
    /// The last trunk that the call was sent through.
    pub(crate) trunk: String,
}

impl CdrData {
    /// `is_retargeted`: the Request-URI names another user than To does.
    pub(crate) fn of(request: &Request, is_retargeted: bool) -> Option<Box<Self>> {
        let referred_by = request.headers.get(&HeaderName::parse(b"Referred-By")).map(uri_of);
        let dialled = is_retargeted.then(|| request.uri.as_bytes().clone());
        (referred_by.is_some() || is_retargeted).then(|| {
            let (referred_by, dialled) =
                (referred_by.unwrap_or_default(), dialled.unwrap_or_default());
            Box::new(Self { referred_by, dialled, ..Self::default() })
        })
    }
}

pub(crate) fn uri_of(address: &Bytes) -> Bytes {
    NameAddr::parse(address).map(|address| address.uri.as_bytes().clone()).unwrap_or_default()
}

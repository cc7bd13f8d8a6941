//! The part of a request from which an application may compute the key of its call.

use bytes::Bytes;
use sip_message::{Method, NameAddr, Request, Uri};

/// What a CANCEL repeats of the request that it cancels (RFC 3261 §9.1): nothing else may name a
/// call, or the two would be looked for in different places.
#[derive(Clone, Copy, Debug)]
pub struct KeyView<'a> {
    request: &'a Request,
}

impl<'a> KeyView<'a> {
    /// Looks at `request`.
    #[must_use]
    pub fn new(request: &'a Request) -> Self {
        Self { request }
    }

    /// The Request-URI.
    #[must_use]
    pub fn uri(&self) -> &'a Uri {
        &self.request.uri
    }

    /// Whether it is a REGISTER. That may decide the key, because a REGISTER is not cancelled.
    #[must_use]
    pub fn is_register(&self) -> bool {
        self.request.method == Method::Register
    }

    /// The From header, if it is well formed.
    #[must_use]
    pub fn from(&self) -> Option<NameAddr> {
        self.request.headers.from().ok()
    }

    /// The To header, if it is well formed.
    #[must_use]
    pub fn to(&self) -> Option<NameAddr> {
        self.request.headers.to().ok()
    }

    /// The URI of the To header, if that is well formed.
    #[must_use]
    pub fn to_uri(&self) -> Option<&'a Uri> {
        self.request.headers.parsed_to().map(|to| &to.uri)
    }

    /// The Call-ID.
    #[must_use]
    pub fn call_id(&self) -> Option<&'a Bytes> {
        self.request.headers.call_id().ok()
    }

    /// The number of the CSeq; its method differs in a CANCEL.
    #[must_use]
    pub fn cseq_number(&self) -> Option<u32> {
        self.request.headers.cseq().ok().map(|cseq| cseq.number)
    }

    /// The Route headers, if they are well formed.
    #[must_use]
    pub fn route(&self) -> Vec<NameAddr> {
        self.request.headers.route().unwrap_or_default()
    }
}

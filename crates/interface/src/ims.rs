//! What an IMS core says of a request that it sends to its application server (3GPP TS 24.229
//! §5.7.1, RFC 5502, RFC 7315).
//!
//! The admission stage reads it from the headers of a peer that is such a core. It travels as the
//! first words of the [`identity`] header, and so cannot come from anybody else.

use serde::{Deserialize, Serialize};
use sip_message::Headers;

use crate::identity;

/// What an IMS core says of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Ims {
    /// `orig` if the served user sends the request, `term` if that user is to get it, `orig-cdiv`
    /// if that user has forwarded it, and `register` if it tells of that user's registration.
    pub session: String,
    /// The URI of the subscriber whose services are asked for.
    pub served_user: String,
    /// Whether that subscriber is registered, if the core says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registered: Option<bool>,
    /// The id by which all charging records of the session are matched (`icid-value`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub icid: Option<String>,
    /// The operator that the request comes from (`orig-ioi`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orig_ioi: Option<String>,
    /// The operator that it goes to (`term-ioi`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term_ioi: Option<String>,
}

impl Ims {
    /// Whether a request comes from an IMS core.
    #[must_use]
    pub fn is_in(headers: &Headers) -> bool {
        headers.get(&identity::HEADER).is_some_and(|value| value.starts_with(b"ims="))
    }

    /// Reads the value of the identity header; `None` if the request is not from an IMS core.
    #[must_use]
    pub fn read(value: &[u8]) -> Option<Self> {
        let plain = |text: &str| text.replace("%20", " ").replace("%25", "%");
        let word = |name| identity::word(value, name).map(plain);
        Some(Self {
            session: word("ims")?,
            served_user: word("ims-served").unwrap_or_default(),
            registered: word("ims-registered").map(|it| it == "true"),
            icid: word("ims-icid"),
            orig_ioi: word("ims-orig-ioi"),
            term_ioi: word("ims-term-ioi"),
        })
    }

    /// Adds it to the identity header. A space, which a quoted text may have, is escaped as in a
    /// URI, so that the text stays one word.
    pub fn write(&self, headers: &mut Headers) {
        let registered = self.registered.map(|it| it.to_string());
        let words = [
            ("ims", Some(&self.session)),
            ("ims-served", Some(&self.served_user)),
            ("ims-registered", registered.as_ref()),
            ("ims-icid", self.icid.as_ref()),
            ("ims-orig-ioi", self.orig_ioi.as_ref()),
            ("ims-term-ioi", self.term_ioi.as_ref()),
        ];
        let words = words.into_iter().filter_map(|(name, text)| {
            let text = text?.replace('%', "%25").replace(char::is_whitespace, "%20");
            Some(format!("{name}={text} "))
        });
        identity::prepend(headers, &words.collect::<String>());
    }
}

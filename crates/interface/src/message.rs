//! SIP messages as applications read and write them: text. Bytes that are no UTF-8 are shown as
//! U+FFFD; a message that is passed on keeps its own bytes.

use serde::{Deserialize, Serialize};
use sip_message::{HeaderName, Uri};

use crate::Ims;
use crate::identity::{self, Identity};

/// A request of a phone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Request {
    /// Such as `INVITE`.
    pub method: String,
    /// The Request-URI.
    pub uri: String,
    /// The user or number of the Request-URI, without escapes.
    pub callee: String,
    /// Who sent it.
    pub caller: Caller,
    /// Whether it calls an emergency number. Let such a call pass, whoever makes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub emergency: bool,
    /// Whose phone it goes to, if it replaces or joins a call of Rehome and users log in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces_at: Option<String>,
    /// The domain of the tenant whose call it is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<String>,
    /// What the IMS core says of it, if it comes from a peer with `ims = true`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ims: Option<Box<Ims>>,
    /// Whether the caller may not dial this callee outside. The routes then refuse the call, but
    /// not one that the application dials, or retargets to another number.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub barred: bool,
    /// The group or queue that has dialled the callee. Only built-in applications read it.
    #[doc(hidden)]
    #[serde(skip)]
    pub through: Option<identity::Through>,
    /// Name and value of each header line, in their order.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
}

/// Who sent a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct Caller {
    /// The user or number of `uri`, without escapes.
    pub user: String,
    /// The address of the user who has logged in, or the one that a trusted peer asserts, or else
    /// that of the From header. It is given even if the caller asks for `Privacy`.
    pub uri: String,
    /// Whether the caller is a user who has proven the password.
    pub proven: bool,
    /// The name of the trusted peer that the request came from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// What STIR/SHAKEN says of the caller's number, where calls are verified:
    /// `TN-Validation-Passed`, `TN-Validation-Failed` or `No-TN-Validation`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verstat: Option<String>,
    /// `A`, `B` or `C`: how well the carrier who signed knows the caller, if the call has passed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub attestation: Option<String>,
}

impl Request {
    /// Who sent it, and whether that was proven or is only claimed.
    #[must_use]
    pub fn caller(&self) -> &Caller {
        &self.caller
    }

    /// The first header of this name, in any case and also by its compact form.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let name = HeaderName::parse(name.as_bytes());
        let mut headers = self.headers.iter();
        let (_, value) =
            headers.find(|(its, _)| its.as_bytes().eq_ignore_ascii_case(name.as_bytes()))?;
        Some(value)
    }
}

impl From<&sip_message::Request> for Request {
    fn from(request: &sip_message::Request) -> Self {
        let identity = Identity::of(&request.headers).unwrap_or_default();
        let words = request.headers.get(&identity::HEADER).map_or(&[][..], |value| value);
        let uri = identity.uri().and_then(|uri| uri.parse().ok());
        let caller = uri.or_else(|| Some(request.headers.from().ok()?.uri)).map(|uri| Caller {
            user: user_of(&uri),
            uri: text(uri.as_bytes()),
            proven: identity.is_proven,
            peer: identity.peer,
            verstat: identity::word(words, identity::VERSTAT).map(Into::into),
            attestation: identity::word(words, identity::ATTESTATION).map(Into::into),
        });
        let headers = request.headers.iter().filter(|(name, _)| **name != identity::HEADER);
        Self {
            method: request.method.as_str().into_owned(),
            uri: text(request.uri.as_bytes()),
            callee: user_of(&request.uri),
            caller: caller.unwrap_or_default(),
            emergency: identity.is_emergency,
            barred: identity.is_barred,
            through: identity.through,
            replaces_at: identity.replaces_at,
            tenant: identity.tenant,
            ims: Ims::read(words).map(Box::new),
            headers: headers.map(|(name, value)| (text(name.as_bytes()), text(value))).collect(),
            body: text(&request.body),
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// A telephone number loses its parameters and visual separators (RFC 3966 §5.1.1), so that a list
/// of numbers cannot be passed by with another spelling.
fn user_of(uri: &Uri) -> String {
    let digits = |number: String| {
        number.chars().take_while(|c| *c != ';').filter(|c| !"-.()".contains(*c)).collect()
    };
    if uri.scheme().eq_ignore_ascii_case(b"tel") {
        return digits(text(&uri.as_bytes()["tel:".len()..]));
    }
    let user = text(&uri.decoded_user().unwrap_or_default());
    let is_number = uri.param("user").flatten().is_some_and(|it| it.eq_ignore_ascii_case(b"phone"));
    if is_number { digits(user) } else { user }
}

/// What an application puts into a message: headers, and perhaps a text.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Body {
    /// Name and value of each header line. A text needs a `Content-Type` among them.
    pub headers: Vec<(String, String)>,
    /// The body itself.
    pub text: String,
}

impl Body {
    /// A text of this content type.
    pub fn new(content_type: &str, text: impl Into<String>) -> Self {
        Self { headers: Vec::new(), text: text.into() }.header("Content-Type", content_type)
    }

    /// A value as `application/json`.
    #[must_use]
    pub fn json(value: &serde_json::Value) -> Self {
        Self::new("application/json", value.to_string())
    }

    /// Its `Content-Type`, without parameters.
    #[must_use]
    pub fn content_type(&self) -> Option<&str> {
        let mut headers = self.headers.iter();
        let (_, value) = headers.find(|(name, _)| name.eq_ignore_ascii_case("Content-Type"))?;
        value.split(';').next().map(str::trim)
    }

    /// Adds a header line.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.into(), value.into()));
        self
    }
}

/// A response of an application.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Reply {
    /// From 101 to 699. A 2xx to an INVITE without a text accepts the call without media.
    pub status: u16,
    /// The words behind the status, which many phones show. Without them, the usual ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Its headers and text.
    #[serde(default)]
    pub body: Body,
}

impl Reply {
    /// A response with this status and nothing else.
    #[must_use]
    pub fn new(status: u16) -> Self {
        Self { status, reason: None, body: Body::default() }
    }

    /// Gives it these words behind the status.
    #[must_use]
    pub fn reason(self, words: &str) -> Self {
        Self { reason: Some(words.into()), ..self }
    }

    /// Adds a header line.
    #[must_use]
    pub fn header(self, name: &str, value: &str) -> Self {
        Self { body: self.body.header(name, value), ..self }
    }

    /// Gives it a text of this content type.
    #[must_use]
    pub fn text(mut self, content_type: &str, text: impl Into<String>) -> Self {
        self.body.text = text.into();
        self.header("Content-Type", content_type)
    }
}

/// Whom a request is sent to. A URI alone converts into it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Target {
    /// The Request-URI. `dial` also takes a number, which goes where the routes say.
    pub uri: String,
    /// The next hop: `host:port`, or the name of a group of next hops. Without it, the URI's host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub via: Option<String>,
    /// The URIs of proxies that the request passes, the nearest first. They become its Route.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub path: Vec<String>,
    /// The balancer that the request leaves through, as `registrations` names it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<String>,
    /// The callee is a phone behind NAT, and `via` is its public address.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub behind_nat: bool,
    /// The From of a dialled leg, or a number. Without it, that of the leg that it is linked with.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller_id: Option<String>,
    /// The URI in the To header of a dialled leg. Without it, the Request-URI.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// The Replaces header of a dialled leg: the dialog of the callee that it takes the place of.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<String>,
    /// The built-in group or queue that dials a member.
    #[doc(hidden)]
    #[serde(skip)]
    pub through: Option<Box<identity::Through>>,
}

impl Target {
    /// This URI, at its own host.
    pub fn new(uri: impl Into<String>) -> Self {
        Self {
            uri: uri.into(),
            via: None,
            path: Vec::new(),
            edge: None,
            behind_nat: false,
            caller_id: None,
            to: None,
            replaces: None,
            through: None,
        }
    }

    /// Sends the request to this next hop.
    #[must_use]
    pub fn via(self, next_hop: &str) -> Self {
        Self { via: Some(next_hop.into()), ..self }
    }

    /// Names the user who is called, by which a phone with several accounts chooses one.
    #[must_use]
    pub fn to(self, user: &str) -> Self {
        Self { to: Some(user.into()), ..self }
    }

    /// Shows this address to the callee.
    #[must_use]
    pub fn caller_id(self, address: &str) -> Self {
        Self { caller_id: Some(address.into()), ..self }
    }
}

impl<T: Into<String>> From<T> for Target {
    fn from(uri: T) -> Self {
        Self::new(uri)
    }
}

//! HTTP that an application serves from the session of its call.
//!
//! A request travels and is stored as the event `told` with the one field [`WEB_FIELD`], and a
//! response is the body of `respond`. So engines of every release can read such a record.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::protocol::Happened;
use crate::{Call, Refused};

/// The field of a told event that holds a [`WebRequest`].
pub const WEB_FIELD: &str = "rehome.web";

/// An HTTP request. Anybody may have sent it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct WebRequest {
    /// Such as `GET`.
    pub method: String,
    /// The path below that of the application, as it was sent. It begins with `/`.
    pub path: String,
    /// The parameters of the URL, decoded.
    pub query: std::collections::BTreeMap<String, String>,
    /// Name and value of each header line. The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
    /// A request with this in its parameter `session` meets the same state and legs.
    pub session: String,
    /// The IP address that the connection comes from.
    pub source: String,
}

impl WebRequest {
    /// The first header of this name, in upper or lower case.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(its, _)| its.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    /// The body of the told event that carries this request.
    #[must_use]
    pub fn to_told(&self) -> Value {
        json!({ WEB_FIELD: self })
    }
}

/// The response to a [`WebRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[must_use]
pub struct WebResponse {
    /// From 200 to 599.
    pub status: u16,
    /// Such as `text/html`.
    pub content_type: String,
    /// Name and value of each further header line.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub text: String,
}

impl Default for WebResponse {
    fn default() -> Self {
        Self::new(200, "text/plain", "")
    }
}

impl WebResponse {
    /// A response without further headers.
    pub fn new(status: u16, content_type: &str, text: impl Into<String>) -> Self {
        Self { status, content_type: content_type.into(), headers: Vec::new(), text: text.into() }
    }
}

impl<S> Call<'_, S> {
    /// At [`Event::Web`](crate::Event::Web): answers the request. Without this it gets 404.
    ///
    /// # Errors
    /// When the response is too large, or the event has nobody who waits for one.
    pub fn respond_http(&mut self, response: &WebResponse) -> Result<(), Refused> {
        self.respond(json!(response))
    }
}

impl Happened {
    /// The event that the body of a told event stands for.
    #[must_use]
    pub fn of_told(body: Value) -> Self {
        match body.get(WEB_FIELD).map(WebRequest::deserialize) {
            Some(Ok(request)) => Self::Web { request },
            Some(Err(_)) | None => Self::Told { body },
        }
    }
}

//! The options of speech, of a WebSocket's connection, and of a seat in a conference.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// How a text is spoken.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Voice {
    /// The speech server's name for the voice. Without it, `media.speech.voice`.
    pub name: Option<String>,
    /// A language such as `de`. Without it, that of the office.
    pub language: Option<String>,
}

impl Voice {
    /// Chooses the voice.
    #[must_use]
    pub fn name(self, name: &str) -> Self {
        Self { name: Some(name.into()), ..self }
    }

    /// Chooses the language.
    #[must_use]
    pub fn language(self, language: &str) -> Self {
        Self { language: Some(language.into()), ..self }
    }
}

/// How the WebSocket of a copy is opened and watched.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Connection {
    /// Further headers of the handshake.
    pub headers: BTreeMap<String, String>,
    /// Signs each URL in the header `X-Twilio-Signature`, as Twilio's auth token does.
    pub secret: Option<String>,
    /// How long a server whose host lives may be silent; 30 s without it.
    pub patience_ms: Option<u64>,
}

impl Connection {
    /// Adds a header to the handshake.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.insert(name.into(), value.into());
        self
    }

    /// Has the handshake signed with this secret.
    #[must_use]
    pub fn secret(self, secret: &str) -> Self {
        Self { secret: Some(secret.into()), ..self }
    }

    /// Says how long a server whose host lives may be silent.
    #[must_use]
    pub fn patience(self, time: Duration) -> Self {
        Self { patience_ms: Some(crate::call::ms(time)), ..self }
    }
}

impl fmt::Debug for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connection").field("patience_ms", &self.patience_ms).finish_non_exhaustive()
    }
}

/// Who hears a leg in its conference.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Seat {
    /// The conference does not hear the leg.
    pub muted: bool,
    /// Legs of one conference that have the same name here hear each other also when muted.
    pub whisper: Option<String>,
}

impl Seat {
    /// Says whether the leg is muted.
    #[must_use]
    pub fn muted(self, muted: bool) -> Self {
        Self { muted, ..self }
    }

    /// Puts the leg among those that whisper under this name.
    #[must_use]
    pub fn whisper(self, name: &str) -> Self {
        Self { whisper: Some(name.into()), ..self }
    }
}

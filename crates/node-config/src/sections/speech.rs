//! `[media.speech]`: the server that speaks the text of `say:`.

use std::path::PathBuf;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::services::HttpUrl;
use crate::check::Findings;

/// Stands for the text, in the URL or in the body.
pub const TEXT: &str = "{text}";
/// Stands for its language there.
pub const LANGUAGE: &str = "{language}";
/// Stands for its voice there.
pub const VOICE: &str = "{voice}";

/// `[media.speech]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Speech {
    /// A server that answers with WAV or MP3. `{text}` stands for the text, `{language}` for its
    /// language, and `{voice}` for its voice.
    pub url: String,
    /// What is posted as JSON, with `{text}` for the text. Default: `{"text":
    /// "..."}`, or a GET if `url` has `{text}`.
    body: Option<Map<String, Value>>,
    /// The voice of texts for which no application has chosen one. Without `{voice}` in `url` or
    /// `body`, a voice is posted as the field `voice`.
    pub voice: Option<String>,
    /// A file that holds a bearer token for the server.
    token_file: Option<PathBuf>,
}

impl Speech {
    /// The JSON of a POST; `None` for a GET.
    #[must_use]
    pub fn body(&self) -> Option<String> {
        let usual = || (!self.url.contains(TEXT)).then(|| json!({ "text": TEXT }));
        self.body.clone().map(Value::Object).or_else(usual).map(|body| body.to_string())
    }

    /// Whether the URL or the body says where the voice goes.
    #[must_use]
    pub fn places_voice(&self) -> bool {
        self.url.contains(VOICE) || self.body().is_some_and(|body| body.contains(VOICE))
    }

    /// Reads the bearer token.
    pub fn token(&self) -> Result<Option<String>, String> {
        let Some(file) = &self.token_file else { return Ok(None) };
        let unread = |error| format!("cannot read {}: {error}", file.display());
        Ok(Some(connector::text_file::read(file).map_err(unread)?.trim().into()))
    }

    pub(super) fn check(&self, findings: &mut Findings<'_>) {
        let path = |key| ["media", "speech", key];
        let host = |text| {
            HttpUrl::parse(
                &self.url.replace(TEXT, text).replace(LANGUAGE, text).replace(VOICE, text),
            )
            .map(|url| url.host)
        };
        let example = "write for example \"http://127.0.0.1:5000/\"";
        match host("a") {
            Err(why) => findings.mistake(&path("url"), format!("this is no URL: {why}"), example),
            one if one != host("b") => {
                findings.mistake(&path("url"), "the text would choose the host".into(), example)
            }
            Ok(_) => {}
        }
        if !self.url.contains(TEXT) && self.body().is_some_and(|body| !body.contains(TEXT)) {
            let what = "the server would not get the text".into();
            findings.mistake(&path("body"), what, "add a field such as `input = \"{text}\"`");
        }
        if self.places_voice() && self.voice.is_none() {
            let what = "`{voice}` stands for nothing unless an application chooses one".into();
            findings.mistake(&["media", "speech"], what, "name the usual one in `voice`");
        }
        if let Err(what) = self.token() {
            findings.mistake(&path("token_file"), what, "name a text file that this user may read");
        }
    }
}

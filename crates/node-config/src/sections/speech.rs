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

/// `[media.speech]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Speech {
    /// A server that answers with WAV or MP3. `{text}` stands for the text, and `{language}` for
    /// its language.
    pub url: String,
    /// What is posted as JSON, with `{text}` for the text. Default: `{"text":
    /// "..."}`, or a GET if `url` has `{text}`.
    body: Option<Map<String, Value>>,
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

    /// Reads the bearer token.
    pub fn token(&self) -> Result<Option<String>, String> {
        let Some(file) = &self.token_file else { return Ok(None) };
        let unread = |error| format!("cannot read {}: {error}", file.display());
        Ok(Some(connector::text_file::read(file).map_err(unread)?.trim().into()))
    }

    pub(super) fn check(&self, findings: &mut Findings<'_>) {
        let path = |key| ["media", "speech", key];
        let host = |text| {
            HttpUrl::parse(&self.url.replace(TEXT, text).replace(LANGUAGE, text))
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
        if let Err(what) = self.token() {
            findings.mistake(&path("token_file"), what, "name a text file that this user may read");
        }
    }
}

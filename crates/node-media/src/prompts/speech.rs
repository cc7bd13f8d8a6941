//! Text to speech: the request to the operator's speech server, and a cache of its answers.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::http::request::Builder;
use node_config::sections::speech::{LANGUAGE, Speech, TEXT, VOICE};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::sync::OnceCell;

/// Beyond either bound, the text that was spoken longest ago is forgotten.
const BYTES_MAX: usize = 64 << 20;
const TEXTS_MAX: usize = 2_048;

/// The most recent text is first.
#[derive(Default)]
pub(crate) struct Cache(Mutex<VecDeque<(String, Arc<OnceCell<Bytes>>)>>);

impl Cache {
    /// Calls that need one text at the same time share one request.
    pub(crate) fn entry(&self, text: &str) -> Arc<OnceCell<Bytes>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known = all.iter().position(|(its, _)| its == text).and_then(|at| all.remove(at));
        let mut bytes = 0;
        all.truncate(TEXTS_MAX - 1);
        all.retain(|(_, audio)| {
            bytes += audio.get().map_or(0, Bytes::len);
            bytes <= BYTES_MAX
        });
        all.push_front(known.unwrap_or_else(|| (text.into(), Arc::default())));
        all[0].1.clone()
    }
}

/// The URL, the head and the body. The token is read each time, so that it can be replaced.
pub(super) fn request(
    speech: &Speech,
    language: &str,
    voice: Option<&str>,
    text: &str,
) -> Result<(String, Builder, Bytes), String> {
    let voice = voice.or(speech.voice.as_deref()).unwrap_or_default();
    let url = speech
        .url
        .replace(VOICE, &utf8_percent_encode(voice, NON_ALPHANUMERIC).to_string())
        .replace(LANGUAGE, language)
        .replace(TEXT, &utf8_percent_encode(text, NON_ALPHANUMERIC).to_string());
    let mut head = Builder::new();
    if let Some(token) = speech.token()? {
        head = head.header(AUTHORIZATION, format!("Bearer {token}"));
    }
    let Some(mut body) = speech.body() else { return Ok((url, head, Bytes::new())) };
    if !voice.is_empty() && !speech.places_voice() {
        let mut fields = body.parse::<serde_json::Value>().map_err(|error| error.to_string())?;
        fields["voice"] = VOICE.into();
        body = fields.to_string();
    }
    let body = body
        .replace(VOICE, &escaped(voice))
        .replace(LANGUAGE, language)
        .replace(TEXT, &escaped(text));
    Ok((url, head.method("POST").header(CONTENT_TYPE, "application/json"), body.into()))
}

/// A text as it stands between the quotes of JSON.
fn escaped(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].into()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn text_stays_text_in_a_url_and_in_json() {
        let text = "\"a\" & {text}\n";
        let ask =
            |section| request(&serde_json::from_value(section).unwrap(), "fr", None, text).unwrap();
        let (url, _, body) = ask(json!({ "url": "http://s/{language}?q={text}" }));
        assert_eq!((&*url, body.len()), ("http://s/fr?q=%22a%22%20%26%20%7Btext%7D%0A", 0));
        let (.., body) = ask(json!({ "url": "http://s/", "body": { "input": "{text}", "n": 1 } }));
        assert_eq!(
            serde_json::from_slice::<Value>(&body).unwrap(),
            json!({ "input": text, "n": 1 })
        );
    }

    #[test]
    fn a_voice_goes_to_its_place_or_else_into_the_field_voice() {
        let ask = |section: &Value, voice| {
            let section = serde_json::from_value(section.clone()).unwrap();
            let (url, _, body) = request(&section, "fr", voice, "a").unwrap();
            format!("{url} {}", serde_json::from_slice::<Value>(&body).unwrap()["voice"])
        };
        let placed = json!({ "url": "http://s/{voice}", "voice": "ann" });
        assert_eq!(ask(&placed, None), "http://s/ann null");
        assert_eq!(ask(&placed, Some("bo")), "http://s/bo null");
        let fixed = json!({ "url": "http://s/", "body": { "input": "{text}", "voice": "ann" } });
        assert_eq!(ask(&fixed, None), "http://s/ \"ann\"");
        assert_eq!(ask(&fixed, Some("bo")), "http://s/ \"bo\"");
    }

    #[test]
    fn the_cache_forgets_what_was_spoken_longest_ago() {
        let (cache, half) = (Cache::default(), Bytes::from(vec![0; BYTES_MAX / 2]));
        for text in ["a", "b", "a", "c", "d"] {
            drop(cache.entry(text).set(half.clone()));
        }
        assert_eq!(["a", "b"].map(|text| cache.entry(text).initialized()), [true, false]);
    }
}

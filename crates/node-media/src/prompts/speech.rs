//! Text to speech: the request to the operator's speech server, and a cache of its answers.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use hyper::header::{AUTHORIZATION, CONTENT_TYPE};
use hyper::http::request::Builder;
use node_config::sections::speech::{LANGUAGE, Speech, TEXT};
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
    text: &str,
) -> Result<(String, Builder, Bytes), String> {
    let url = speech
        .url
        .replace(LANGUAGE, language)
        .replace(TEXT, &utf8_percent_encode(text, NON_ALPHANUMERIC).to_string());
    let mut head = Builder::new();
    if let Some(token) = speech.token()? {
        head = head.header(AUTHORIZATION, format!("Bearer {token}"));
    }
    let Some(body) = speech.body() else { return Ok((url, head, Bytes::new())) };
    let quoted = serde_json::Value::from(text).to_string();
    let body = body.replace(LANGUAGE, language).replace(TEXT, &quoted[1..quoted.len() - 1]);
    Ok((url, head.method("POST").header(CONTENT_TYPE, "application/json"), body.into()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn text_stays_text_in_a_url_and_in_json() {
        let text = "\"a\" & {text}\n";
        let ask = |section| request(&serde_json::from_value(section).unwrap(), "fr", text).unwrap();
        let (url, _, body) = ask(json!({ "url": "http://s/{language}?q={text}" }));
        assert_eq!((&*url, body.len()), ("http://s/fr?q=%22a%22%20%26%20%7Btext%7D%0A", 0));
        let (.., body) = ask(json!({ "url": "http://s/", "body": { "input": "{text}", "n": 1 } }));
        assert_eq!(
            serde_json::from_slice::<Value>(&body).unwrap(),
            json!({ "input": text, "n": 1 })
        );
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

//! A step and its answer as the gateway carries them. Both keep their bytes and their signatures.

use ring::hmac;
use serde::{Deserialize, Serialize};
use supervision::hosted::Attempt;

use super::printable;

pub(super) const KEY: &str = "idempotency-key";
pub(super) const CALL: &str = "rehome-call";
pub(super) const SIGNATURE: &str = "rehome-signature";
pub(super) const VERSION: &str = "rehome-version";

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(super) application: String,
    pub(super) call: String,
    pub(super) key: String,
    pub(super) signature: String,
    pub(super) body: String,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Answer {
    pub(super) status: u16,
    pub(super) version: Option<String>,
    pub(super) signature: String,
    pub(super) body: Vec<u8>,
}

/// Why a step has no answer.
pub(super) enum Silence {
    Unreached,
    Broken(String),
}

pub(super) fn header(headers: &axum::http::HeaderMap, name: &str) -> Option<String> {
    Some(headers.get(name)?.to_str().ok()?.to_owned())
}

pub(super) fn sign(secret: &str, direction: &str, key: &str, body: &[u8]) -> String {
    let signed = [direction.as_bytes(), b".", key.as_bytes(), b".", body].concat();
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()), &signed);
    format!("sha256={}", admission::hex(tag.as_ref()))
}

/// Digests are compared, so that the time says nothing of how much of a guess was right.
pub(super) fn is_same(one: &str, other: &str) -> bool {
    let digest = |text: &str| ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    digest(one).as_ref() == digest(other).as_ref()
}

impl Step {
    /// A step of no call. Applications answer an event that they do not know with no actions.
    pub(super) fn probe(application: &str, secret: &str) -> Self {
        let now_ms = node_base::clock::wall_time().0;
        let body = serde_json::json!({
            "application": application, "version": "", "call": "probe", "now_ms": now_ms,
            "state": null, "legs": {}, "event": { "type": "probe" },
        });
        let body = body.to_string();
        let key = format!("probe-{now_ms}");
        let signature = sign(secret, "request", &key, body.as_bytes());
        Self { application: application.into(), call: "probe".into(), key, signature, body }
    }

    pub(super) fn is_signed(&self, secret: &str) -> bool {
        is_same(&self.signature, &sign(secret, "request", &self.key, self.body.as_bytes()))
    }

    /// The type of its event.
    pub(super) fn event(&self) -> String {
        let step: serde_json::Value = self.body.parse().unwrap_or_default();
        step["event"]["type"].as_str().unwrap_or_default().into()
    }

    /// Reads an answer as the engine will.
    pub(super) fn judge(&self, secret: &str, answer: &Result<Answer, Silence>) -> Attempt {
        let Answer { status, signature, body, .. } = match answer {
            Ok(answer) => answer,
            Err(Silence::Unreached) => return Attempt::Unreached,
            Err(Silence::Broken(how)) => return Attempt::Broken(how.clone()),
        };
        let text = || printable(&String::from_utf8_lossy(body), 200);
        match status {
            408 | 429 | 503 => Attempt::Postponed,
            300..400 | 401 | 403 | 404 | 500.. => Attempt::Broken(format!("{status} {}", text())),
            _ if !is_same(signature, &sign(secret, "response", &self.key, body)) => {
                Attempt::Broken("its answer is not signed with REHOME_APPLICATION_SECRET".into())
            }
            400.. => Attempt::Failed(text()),
            _ if body.is_empty() => Attempt::Taken,
            _ => match serde_json::from_slice::<Option<interface::protocol::Outcome>>(body) {
                Ok(_) => Attempt::Taken,
                Err(error) => Attempt::Failed(printable(&error.to_string(), 200)),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_taken_only_if_the_engine_would_take_it() {
        let of_the_manual = "1951a962684aef66d9c064c6cb916c311b02f077f8e3eab5d3dce9083ea6d74e";
        assert!(sign("secret", "request", "key", b"{}").ends_with(of_the_manual));
        let step = Step::probe("a", "secret");
        assert!(step.is_signed("secret") && !step.is_signed("other"));
        let judge = |secret, status, body: &str| {
            let signature = sign(secret, "response", &step.key, body.as_bytes());
            step.judge(
                "secret",
                &Ok(Answer { status, version: None, signature, body: body.into() }),
            )
        };
        assert_eq!(judge("secret", 204, ""), Attempt::Taken);
        assert_eq!(judge("secret", 503, "later"), Attempt::Postponed);
        assert_eq!(judge("secret", 422, "KeyError"), Attempt::Failed("KeyError".into()));
        assert!(matches!(judge("secret", 200, r#"{"actions":[1]}"#), Attempt::Failed(_)));
        assert!(matches!(judge("other", 200, "{}"), Attempt::Broken(_)));
    }
}

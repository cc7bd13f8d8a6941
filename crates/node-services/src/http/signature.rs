//! `Rehome-Signature`: HMAC-SHA256 (RFC 2104) of the direction, the question's id and the body.
//!
//! With the id, an answer fits no other question. With the direction, a request that is sent back
//! is no answer. There is no time in it, because any request may be repeated anyway.

use std::path::PathBuf;
use std::sync::Mutex;

use node_config::secrets::Secret;
use ring::hmac;

use crate::lock;

const PREFIX: &str = "sha256=";

pub(super) struct Signer {
    key: Mutex<hmac::Key>,
    /// The file that the secret came from.
    pub(super) file: Option<PathBuf>,
}

fn key(secret: &str) -> hmac::Key {
    hmac::Key::new(hmac::HMAC_SHA256, secret.trim().as_bytes())
}

impl Signer {
    pub(super) fn new(secret: &str) -> Self {
        Self { key: key(secret).into(), file: None }
    }

    /// Reads the file again after a refusal. Each address keeps its secret until then, so the file
    /// can be changed first and the servers one by one.
    pub(super) async fn renew(&self) {
        let Secret(secret) =
            node_clients::secret_file::read(self.file.as_deref(), &Secret::default()).await;
        if !secret.trim().is_empty() {
            *lock(&self.key) = key(&secret);
        }
    }

    /// The value of the header in a request.
    pub(super) fn of_request(&self, id: &str, body: &[u8]) -> String {
        let tag = hmac::sign(&lock(&self.key), &[b"request.", id.as_bytes(), b".", body].concat());
        let nibbles = tag.as_ref().iter().flat_map(|byte| [byte >> 4, byte & 15]);
        PREFIX
            .chars()
            .chain(nibbles.filter_map(|nibble| char::from_digit(nibble.into(), 16)))
            .collect()
    }

    /// Whether `header` is the signature of this answer. The comparison takes constant time.
    pub(super) fn fits_response(&self, id: &str, body: &[u8], header: &[u8]) -> bool {
        let Some(digits) = header.strip_prefix(PREFIX.as_bytes()) else { return false };
        let byte = |pair| u8::from_str_radix(std::str::from_utf8(pair).ok()?, 16).ok();
        let tag: Option<Vec<u8>> = digits.chunks(2).map(byte).collect();
        let signed = [b"response.", id.as_bytes(), b".", body].concat();
        tag.is_some_and(|tag| hmac::verify(&lock(&self.key), &signed, &tag).is_ok())
    }
}

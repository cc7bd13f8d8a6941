//! The value of an Identity header with a PASSporT of the kind `shaken`, in its full form
//! (RFC 8224 §4, RFC 8225, RFC 8588).

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED, EcdsaKeyPair, UnparsedPublicKey};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The fields here and below are in the order of their names, as RFC 8225 §9 wants them written.
#[derive(Debug, Serialize, Deserialize)]
struct Header {
    alg: String,
    ppt: String,
    typ: String,
    x5u: String,
}

/// What is signed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Claims {
    pub(super) attest: String,
    pub(super) dest: Number<Vec<String>>,
    pub(super) iat: i64,
    pub(super) orig: Number<String>,
    pub(super) origid: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Number<T> {
    pub(super) tn: T,
}

/// One that was read, and is not believed yet.
pub(super) struct Passport<'a> {
    pub(super) claims: Claims,
    /// Where the certificate of who has signed it is.
    pub(super) url: String,
    signed: &'a str,
    signature: Vec<u8>,
}

/// The value of a parameter behind the token.
fn parameter<'a>(value: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = value.split(';').skip(1).filter_map(|pair| pair.split_once('='));
    let (_, found) = pairs.find(|(its, _)| its.trim().eq_ignore_ascii_case(name))?;
    Some(found.trim().trim_matches(['"', '<', '>']))
}

/// Whether a line of the header has a value of this kind.
pub(super) fn is_shaken(line: &[u8]) -> bool {
    String::from_utf8_lossy(line).split(',').any(|it| parameter(it, "ppt") == Some("shaken"))
}

fn decoded<T: DeserializeOwned>(part: &str) -> Option<T> {
    serde_json::from_slice(&URL_SAFE_NO_PAD.decode(part).ok()?).ok()
}

impl<'a> Passport<'a> {
    pub(super) fn read(value: &'a str) -> Option<Self> {
        let (signed, signature) = value.split(';').next()?.trim().rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let (header, claims): (Header, Claims) = (decoded(header)?, decoded(claims)?);
        let is_known = (&*header.alg, &*header.ppt, &*header.typ)
            == ("ES256", "shaken", "passport")
            && matches!(&*claims.attest, "A" | "B" | "C")
            && parameter(value, "alg").is_none_or(|alg| alg == "ES256")
            && parameter(value, "info") == Some(header.x5u.as_str());
        let signature = URL_SAFE_NO_PAD.decode(signature).ok()?;
        is_known.then_some(Self { claims, url: header.x5u, signed, signature })
    }

    /// `key` is a point of P-256.
    pub(super) fn is_signed_by(&self, key: &[u8]) -> bool {
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, key);
        key.verify(self.signed.as_bytes(), &self.signature).is_ok()
    }
}

/// The value of the header; `None` if the system gives no randomness.
pub(super) fn signed(claims: &Claims, url: &str, key: &EcdsaKeyPair) -> Option<String> {
    let [alg, ppt, typ, x5u] = ["ES256", "shaken", "passport", url].map(String::from);
    let header = URL_SAFE_NO_PAD.encode(serde_json::to_vec(&Header { alg, ppt, typ, x5u }).ok()?);
    let signed = format!("{header}.{}", URL_SAFE_NO_PAD.encode(serde_json::to_vec(claims).ok()?));
    let signature = URL_SAFE_NO_PAD.encode(key.sign(&SystemRandom::new(), signed.as_bytes()).ok()?);
    Some(format!("{signed}.{signature};info=<{url}>;alg=ES256;ppt=shaken"))
}

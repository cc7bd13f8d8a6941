//! Reads the files that calls are signed with, and checks that they belong together.

use node_tls::Unusable;
use node_tls::x509::{self as certificate, TnAuthList, now_s};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use rustls::pki_types::PrivateKeyDer;

use super::Sign;
use crate::sections::services::HttpUrl;

/// The operator's key, with what others need to know of it.
pub struct Key {
    /// The key that signs PASSporTs.
    pub pair: EcdsaKeyPair,
    /// Where verifiers find the certificate.
    pub url: String,
    ends_at: Option<i64>,
    pub(super) has_tn_auth_list: bool,
}

impl Key {
    /// Reads the key and its certificate.
    pub fn read(sign: &Sign) -> Result<Self, Unusable> {
        let unusable = |word, what: &str| Unusable { word, what: what.into() };
        let chain = node_tls::certificates("cert_file", &sign.cert_file)?;
        let public = certificate::key(&chain[0]);
        let public =
            public.as_deref().ok_or_else(|| unusable("cert_file", "its key is not on P-256"))?;
        let random = SystemRandom::new();
        let pair = match node_tls::private_key("key_file", &sign.key_file)? {
            PrivateKeyDer::Pkcs8(key) => {
                EcdsaKeyPair::from_pkcs8(&ES256, key.secret_pkcs8_der(), &random).ok()
            }
            // RFC 5915 §3: the secret follows the version.
            key => certificate::inside(key.secret_der()).and_then(|fields| {
                let secret = certificate::values(fields).nth(1)?.data;
                EcdsaKeyPair::from_private_key_and_public_key(&ES256, secret, public, &random).ok()
            }),
        };
        let pair = pair.filter(|pair| pair.public_key().as_ref() == public);
        let pair = pair.ok_or_else(|| unusable("key_file", "the key is of another certificate"))?;
        let has_tn_auth_list = TnAuthList::of(&chain[0]).is_some();
        let ends_at = certificate::ends_at(&chain[0]);
        Ok(Self { pair, url: url(sign)?, ends_at, has_tn_auth_list })
    }

    /// Seconds until the certificate ends.
    pub fn left_s(&self) -> i64 {
        self.ends_at.map_or(i64::MAX, |at| at - now_s())
    }
}

fn url(sign: &Sign) -> Result<String, Unusable> {
    let (word, text) = match (&sign.url, &sign.url_file) {
        (Some(url), None) => ("url", Ok(url.clone())),
        (None, Some(file)) => {
            let unread = |error| format!("cannot read {}: {error}", file.display());
            ("url_file", connector::text_file::read(file).map_err(unread))
        }
        _ => ("url", Err("one of `url` and `url_file` is needed, and not both".into())),
    };
    let url = text.map_err(|what| Unusable { word, what })?.trim().to_owned();
    // These characters would end the parameter of the header.
    let is_plain = !url.contains([';', ',', '<', '>', '"']);
    match HttpUrl::parse(&url).is_ok_and(|url| url.is_https) && is_plain {
        true => Ok(url),
        false => {
            Err(Unusable { word, what: format!("{url:?} is no https URL that fits a header") })
        }
    }
}

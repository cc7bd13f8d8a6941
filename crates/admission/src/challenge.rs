//! The client's half of digest authentication, with which Rehome logs in at a carrier (RFC 7616
//! §3.4). Many carriers still offer no `qop`, so the form of RFC 2069 is spoken, too.

use sip_message::Request;

use crate::digest::{Algorithm, Fields};

/// A challenge that can be answered.
#[derive(Debug)]
pub struct Challenge<'a> {
    fields: Fields<'a>,
    algorithm: Algorithm,
    is_of_session: bool,
    qop: Option<&'static str>,
}

impl<'a> Challenge<'a> {
    /// Reads the value of a header; `None` for another scheme, algorithm or quality of protection.
    #[must_use]
    pub fn read(value: &'a [u8]) -> Option<Self> {
        let fields = Fields::read(value).filter(|fields| !fields.nonce.is_empty())?;
        let name = fields.algorithm.to_ascii_lowercase();
        let of_session = name.strip_suffix("-sess").and_then(Algorithm::named);
        let algorithm = of_session.or(fields.algorithm())?;
        let offers =
            |qop: &&str| fields.qop.split(',').any(|it| it.trim().eq_ignore_ascii_case(qop));
        let qop = ["auth", "auth-int"].into_iter().find(offers);
        let is_of_session = of_session.is_some();
        let is_usable = qop.is_some() || fields.qop.is_empty() && !is_of_session;
        is_usable.then_some(Self { fields, algorithm, is_of_session, qop })
    }

    /// Whose password is asked for.
    #[must_use]
    pub fn realm(&self) -> &str {
        &self.fields.realm
    }

    /// Whether the last answer was refused only for its nonce.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.fields.stale.eq_ignore_ascii_case("true")
    }

    /// The credentials for a request that uses the nonce for the `count`-th time.
    #[must_use]
    pub fn answer(
        &self,
        (name, password): (&str, &str),
        request: &Request,
        count: u32,
        cnonce: &str,
    ) -> String {
        let Self { fields: Fields { realm, nonce, opaque, .. }, algorithm, .. } = self;
        let (method, uri) = (request.method.to_string(), request.uri.to_string());
        let mut secret = algorithm.hash(&[name, realm, password]);
        let mut tokens = format!("algorithm={}", algorithm.as_str());
        if self.is_of_session {
            secret = algorithm.hash(&[&secret, nonce, cnonce]);
            tokens += "-sess";
        }
        let signed = match self.qop {
            Some("auth-int") => algorithm.hash(&[&method, &uri, &algorithm.of(&request.body)]),
            _ => algorithm.hash(&[&method, &uri]),
        };
        let mut texts = vec![("username", name), ("realm", realm), ("nonce", nonce), ("uri", &uri)];
        let response = match self.qop {
            Some(qop) => {
                let count = format!("{count:08x}");
                tokens += &format!(", qop={qop}, nc={count}");
                texts.push(("cnonce", cnonce));
                algorithm.hash(&[&secret, nonce, &count, cnonce, qop, &signed])
            }
            None => algorithm.hash(&[&secret, nonce, &signed]),
        };
        texts.push(("response", &response));
        texts.extend((!opaque.is_empty()).then_some(("opaque", &**opaque)));
        let quoted = texts.into_iter().map(|(name, text)| {
            format!("{name}=\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
        });
        format!("Digest {}, {tokens}", quoted.collect::<Vec<_>>().join(", "))
    }
}

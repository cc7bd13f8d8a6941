//! The grammar and the arithmetic of digest authentication (RFC 7616 §3.3, §3.4; RFC 8760).
//!
//! Deliberately absent: `auth-int`, the `-sess` algorithms, and hashed names.

use std::borrow::Cow;

use md5::Md5;
use sha2::{Digest, Sha256};

/// Bytes of one header with credentials.
const BYTES_MAX: usize = 2048;

/// A hash function. The stronger one compares as greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Algorithm {
    /// What every phone speaks.
    Md5,
    /// RFC 8760.
    Sha256,
}

impl Algorithm {
    /// Its name in headers.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Md5 => "MD5",
            Self::Sha256 => "SHA-256",
        }
    }

    /// The algorithm of this name, in any case.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        [Self::Md5, Self::Sha256].into_iter().find(|it| it.as_str().eq_ignore_ascii_case(name))
    }

    /// The hash of the parts with colons between them, in hexadecimal.
    pub(crate) fn hash(self, parts: &[&str]) -> String {
        match self {
            Self::Md5 => hash_joined::<Md5>(parts),
            Self::Sha256 => hash_joined::<Sha256>(parts),
        }
    }

    pub(crate) fn of(self, text: &[u8]) -> String {
        match self {
            Self::Md5 => hex(&Md5::digest(text)),
            Self::Sha256 => hex(&Sha256::digest(text)),
        }
    }
}

fn hash_joined<D: Digest>(parts: &[&str]) -> String {
    let mut hasher = D::new();
    parts.iter().flat_map(|part| [":", part]).skip(1).for_each(|text| hasher.update(text));
    hex(&hasher.finalize())
}

/// Two lower-case hexadecimal digits for each byte.
#[must_use]
pub fn hex(bytes: &[u8]) -> String {
    let digit = |half: u8| b"0123456789abcdef"[usize::from(half)];
    let pairs: Vec<[u8; 2]> = bytes.iter().map(|it| [digit(it >> 4), digit(it & 15)]).collect();
    String::from_utf8(pairs.into_flattened()).expect("digits are ASCII")
}

/// The parameters of a challenge or of credentials. Those that are absent are empty.
#[derive(Debug, Default)]
pub(crate) struct Fields<'a> {
    pub(crate) username: Cow<'a, str>,
    pub(crate) realm: Cow<'a, str>,
    pub(crate) nonce: Cow<'a, str>,
    pub(crate) uri: Cow<'a, str>,
    pub(crate) response: Cow<'a, str>,
    pub(crate) nc: Cow<'a, str>,
    cnonce: Cow<'a, str>,
    pub(crate) qop: Cow<'a, str>,
    pub(crate) algorithm: Cow<'a, str>,
    pub(crate) opaque: Cow<'a, str>,
    pub(crate) stale: Cow<'a, str>,
}

impl<'a> Fields<'a> {
    /// `None` for another scheme, for broken grammar, and for a parameter that is given twice.
    pub(crate) fn read(value: &'a [u8]) -> Option<Self> {
        let text = str::from_utf8(value).ok().filter(|text| text.len() <= BYTES_MAX)?;
        let (scheme, mut rest) = text.split_once([' ', '\t'])?;
        let mut fields = scheme.eq_ignore_ascii_case("Digest").then(Self::default)?;
        while !rest.is_empty() {
            let (name, behind) = cut(rest, b'=')?;
            let (value, behind) = value_of(behind.trim_ascii_start())?;
            if let Some(field) = fields.field(name.trim_ascii()) {
                *field = field.is_empty().then_some(value)?;
            }
            rest = behind.trim_start_matches([',', ' ', '\t']);
        }
        Some(fields)
    }

    fn field(&mut self, name: &str) -> Option<&mut Cow<'a, str>> {
        let mut lower = [0; "algorithm".len()];
        let lower = lower.get_mut(..name.len())?;
        lower.iter_mut().zip(name.bytes()).for_each(|(to, byte)| *to = byte.to_ascii_lowercase());
        Some(match &*lower {
            b"username" => &mut self.username,
            b"realm" => &mut self.realm,
            b"nonce" => &mut self.nonce,
            b"uri" => &mut self.uri,
            b"response" => &mut self.response,
            b"nc" => &mut self.nc,
            b"cnonce" => &mut self.cnonce,
            b"qop" => &mut self.qop,
            b"algorithm" => &mut self.algorithm,
            b"opaque" => &mut self.opaque,
            b"stale" => &mut self.stale,
            _ => return None,
        })
    }

    /// RFC 7616 §3.3: without the parameter, it is MD5.
    pub(crate) fn algorithm(&self) -> Option<Algorithm> {
        Algorithm::named(if self.algorithm.is_empty() { "MD5" } else { &self.algorithm })
    }

    /// Whether they are credentials with all that `qop=auth` needs.
    pub(crate) fn are_complete(&self) -> bool {
        let needed = [&self.uri, &self.response, &self.nc, &self.cnonce];
        self.qop.eq_ignore_ascii_case("auth") && needed.iter().all(|field| !field.is_empty())
    }

    /// Whether they are credentials of RFC 2069, which RFC 8760 §2.6 no longer allows.
    pub(crate) fn are_without_qop(&self) -> bool {
        self.qop.is_empty() && !self.uri.is_empty() && !self.response.is_empty()
    }

    fn expected(&self, algorithm: Algorithm, hash: &str, method: &str) -> String {
        let request = algorithm.hash(&[method, &self.uri]);
        if self.qop.is_empty() {
            return algorithm.hash(&[hash, &self.nonce, &request]);
        }
        algorithm.hash(&[hash, &self.nonce, &self.nc, &self.cnonce, &self.qop, &request])
    }

    /// Whether their sender knows the password. The time does not tell where a digest differs.
    pub(crate) fn prove(&self, algorithm: Algorithm, hash: &str, method: &str) -> bool {
        let expected = self.expected(algorithm, hash, method);
        let pairs = expected.bytes().zip(self.response.bytes());
        let differs = pairs.fold(0, |all, (ours, its)| all | (ours ^ its.to_ascii_lowercase()));
        std::hint::black_box(differs) == 0 && expected.len() == self.response.len()
    }
}

/// As `split_once` at an ASCII character, whose search costs more than these short texts are worth.
fn cut(text: &str, at: u8) -> Option<(&str, &str)> {
    let at = text.bytes().position(|byte| byte == at)?;
    Some((&text[..at], &text[at + 1..]))
}

/// A token or a quoted string, and what follows it.
fn value_of(text: &str) -> Option<(Cow<'_, str>, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let (token, rest) = cut(text, b',').unwrap_or((text, ""));
        return Some((token.trim_ascii().into(), rest));
    };
    let end = memchr::memchr2(b'"', b'\\', quoted.as_bytes())?;
    if let Some(rest) = quoted[end..].strip_prefix('"') {
        return Some((quoted[..end].into(), rest));
    }
    let (mut value, mut chars) = (String::new(), quoted.chars());
    loop {
        match chars.next()? {
            '"' => return Some((value.into(), chars.as_str())),
            '\\' => value.push(chars.next()?),
            other => value.push(other),
        }
    }
}

/// The credentials with which a phone answers a challenge for the `nc`-th time; `None` if it is no
/// digest of a known algorithm. For tests and tools: the client's nonce is not random.
#[must_use]
pub fn answer(
    challenge: &str,
    name: &str,
    password: &str,
    method: &str,
    uri: &str,
    nc: u32,
) -> Option<String> {
    let nc = format!("{nc:08x}");
    let mut fields = Fields::read(challenge.as_bytes())?;
    (fields.uri, fields.qop) = (uri.into(), "auth".into());
    (fields.nc, fields.cnonce) = (nc.as_str().into(), nc.as_str().into());
    let (algorithm, Fields { realm, nonce, .. }) = (fields.algorithm()?, &fields);
    let response = fields.expected(algorithm, &algorithm.hash(&[name, realm, password]), method);
    let quoted = |text: &str| text.replace('\\', r"\\").replace('"', "\\\"");
    let ([name, realm, nonce], algorithm) = ([name, realm, nonce].map(quoted), algorithm.as_str());
    Some(format!(
        "Digest username=\"{name}\", realm=\"{realm}\", nonce=\"{nonce}\", uri=\"{uri}\", \
         response=\"{response}\", algorithm={algorithm}, qop=auth, nc={nc}, cnonce=\"{nc}\""
    ))
}

#[cfg(test)]
mod tests;

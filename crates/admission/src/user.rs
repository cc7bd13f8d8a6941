//! A user, as the directory tells it. It has hashes of a password, never the password.

use std::fmt;

use sip_message::Uri;
use vocab::TokenSecret;

use crate::digest::Algorithm;

/// Bytes of a name; nobody has a longer one.
const NAME_BYTES_MAX: usize = 256;

/// What a user is looked up by. It may be any text that a stranger has sent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name {
    /// The user part of the address, without escapes.
    pub name: String,
    /// One of the configured domains, in lower case.
    pub domain: String,
}

impl Name {
    pub(crate) fn new(name: &[u8], domain: &str) -> Option<Self> {
        let name = str::from_utf8(name).ok()?;
        let fits = (1..=NAME_BYTES_MAX).contains(&name.len()) && !name.contains(char::is_control);
        fits.then(|| Self { name: name.into(), domain: domain.into() })
    }

    /// The user's address of record.
    #[must_use]
    pub fn uri(&self) -> Uri {
        Uri::sip(Some(&self.name), self.domain.as_str(), None)
    }
}

/// One user.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The user part of the address.
    pub name: String,
    /// In lower case. It is the realm, too.
    pub domain: String,
    /// What the password is checked with.
    pub hashes: Hashes,
    /// How many calls the user may make.
    pub bounds: Bounds,
    /// Destinations besides the home prefixes; see [`read_destination`](crate::read_destination).
    pub dial: Vec<String>,
    /// The MD5 hash for the login name `name@domain`, where the password itself is known.
    pub with_domain: Hashes,
    /// The public numbers that the user may show, with their `+`.
    pub numbers: Vec<String>,
    /// The one that is shown unless the phone or the trunk names another.
    pub number: Option<String>,
    /// Whether the user may only make emergency calls.
    pub is_locked: bool,
    /// Minutes a day of the calls through trunks that the user pays for.
    pub outside_minutes_per_day: Option<u32>,
}

impl User {
    /// The directory finds a user by a number or a login name, too. This is its own name.
    #[must_use]
    pub fn own_name(&self) -> Name {
        Name { name: self.name.clone(), domain: self.domain.clone() }
    }
}

/// Hashes of `name:domain:password` in lower-case hexadecimal (RFC 7616 §3.4.2).
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Hashes {
    /// By MD5.
    pub md5: Option<String>,
    /// By SHA-256.
    pub sha256: Option<String>,
}

impl Hashes {
    /// Both hashes of a password.
    #[must_use]
    pub fn of(name: &str, domain: &str, password: &str) -> Self {
        let by = |algorithm: Algorithm| Some(algorithm.hash(&[name, domain, password]));
        Self { md5: by(Algorithm::Md5), sha256: by(Algorithm::Sha256) }
    }

    /// What records keep of these hashes, to tell with which password they were made.
    pub fn fingerprints(&self, secret: &TokenSecret) -> impl Iterator<Item = u32> {
        self.md5.iter().chain(&self.sha256).map(|hash| fingerprint(hash, secret))
    }

    pub(crate) fn by(&self, algorithm: Algorithm) -> Option<&str> {
        match algorithm {
            Algorithm::Md5 => self.md5.as_deref(),
            Algorithm::Sha256 => self.sha256.as_deref(),
        }
    }
}

/// It is never 0. It is keyed, so that a record is of no help in guessing the password, and as
/// lasting as the key of that record.
pub(crate) fn fingerprint(hash: &str, secret: &TokenSecret) -> u32 {
    let [.., a, b, c, d] = secret.call_key(&[b"password", hash.as_bytes()]).0;
    u32::from_be_bytes([a, b, c, d]).max(1)
}

/// Whoever has a hash can log in with it, so none is shown.
impl fmt::Debug for Hashes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Hashes").finish_non_exhaustive()
    }
}

/// How many calls somebody may make. `None` is no bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Calls at once.
    pub calls_max: Option<u32>,
    /// Calls that begin within a minute.
    pub calls_per_minute: Option<u32>,
}

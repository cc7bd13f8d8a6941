//! Tokens: what we mint into tags, branches and URIs so that any engine of any site finds the call.
//!
//! A token carries the call's key and the site where it was minted, is authenticated so that nobody
//! can forge one, says nothing readable, and is a pure function of its content: it need not be
//! stored.
//!
//! Layout before printing, 32 bytes: authentication tag (8) | key (16) | site (2) | kind (1) |
//! salt (3) | ordinal (2). All but the tag is covered by a key stream that the tag seeds. Printed
//! in a URL-safe base64 alphabet (43 characters), all of which RFC 3261 allows in a `token`.

use std::hash::Hasher;

use siphasher::sip::SipHasher24;
use siphasher::sip128::{Hasher128, SipHasher24 as SipHasher24Wide};

use crate::{CallKey, SiteId};

/// Characters of a printed token.
pub const TOKEN_CHARS: usize = 43;
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const NO_DIGIT: u8 = u8::MAX;
/// The value of each character of the alphabet.
static DIGITS: [u8; 256] = digits();
const TAG: usize = 8;
const BODY: usize = 24;
/// With a zero behind them, the bytes are whole groups of three.
const PADDED: usize = TAG + BODY + 1;

/// What a token was minted for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TokenKind {
    /// A From or To tag of ours; `ordinal` names the dialog's local side.
    Tag,
    /// A Via branch of ours; `ordinal` names the client transaction.
    Branch,
    /// A Call-ID of ours; `ordinal` names the leg.
    CallId,
    /// A Route, Record-Route or Contact of ours.
    Route,
    /// The Via branch of a message forwarded statelessly between sites (RFC 3261 §16.11).
    Forward,
    /// The user of a witness's request-URI: the probe is for an engine of `site` and no other.
    Probe,
}

impl TokenKind {
    const ALL: [Self; 6] =
        [Self::Tag, Self::Branch, Self::CallId, Self::Route, Self::Forward, Self::Probe];
}

/// What a token says to those who hold the secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Token {
    /// The call.
    pub key: CallKey,
    /// The site that minted it: the call's home at that moment.
    pub site: SiteId,
    /// What it stands for.
    pub kind: TokenKind,
    /// Distinguishes calls that reuse a Call-ID and From tag; 24 bits.
    pub salt: u32,
    /// Which tag, branch or leg of the call.
    pub ordinal: u16,
}

impl Token {
    /// The ordinal of an engine's OPTIONS to a next hop that belongs to the operator.
    pub const OPERATORS_HOP: u16 = 1;
}

/// The secret that all sites of one deployment share.
///
/// It has two jobs. The *naming key* makes the keys of records and other identifiers; it never
/// changes, and proves nothing. A [`SigningKey`] makes tokens and signatures, and can be rotated:
/// meanwhile a second one is accepted too.
#[derive(Clone, PartialEq, Eq)]
pub struct TokenSecret {
    naming: [u8; 16],
    current: SigningKey,
    second: Option<SigningKey>,
}

/// The part of a secret that a rotation replaces.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct SigningKey {
    id: u32,
    auth: [u8; 16],
    cover: [u8; 16],
}

impl std::fmt::Debug for TokenSecret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("TokenSecret(..)")
    }
}

impl TokenSecret {
    /// Takes the 32 bytes of a secret that was never rotated. Its first half is its naming key.
    #[must_use]
    pub fn new(secret: [u8; 32]) -> Self {
        Self::rotated(halves(secret).0, secret, None)
    }

    /// A secret that signs with `current`, and also accepts what `second` has signed.
    #[must_use]
    pub fn rotated(naming: [u8; 16], current: [u8; 32], second: Option<[u8; 32]>) -> Self {
        let key = |bytes| {
            let (auth, cover) = halves(bytes);
            let key = SigningKey { id: 0, auth, cover };
            if auth == naming { key } else { SigningKey { id: key.fingerprint().max(1), ..key } }
        };
        Self { naming, current: key(current), second: second.map(key) }
    }

    /// Whether both give the same keys to records.
    #[must_use]
    pub fn names_like(&self, other: &Self) -> bool {
        self.naming == other.naming
    }

    /// The key that signs.
    #[must_use]
    #[inline]
    pub fn current(&self) -> &SigningKey {
        &self.current
    }

    /// The key that is only accepted.
    #[must_use]
    pub fn second(&self) -> Option<&SigningKey> {
        self.second.as_ref()
    }

    /// The keys that are accepted, the current one first.
    pub fn accepted(&self) -> impl Iterator<Item = &SigningKey> {
        std::iter::once(&self.current).chain(&self.second)
    }

    /// The key with this [`SigningKey::id`], or the current one if there is none.
    #[must_use]
    #[inline]
    pub fn key_or_current(&self, id: u32) -> &SigningKey {
        match &self.second {
            Some(second) if second.id == id => second,
            Some(_) | None => &self.current,
        }
    }

    /// The key of a call that is named by `parts` (Call-ID and From tag, or an application's
    /// session key).
    #[must_use]
    pub fn call_key(&self, parts: &[&[u8]]) -> CallKey {
        let mut hasher = SipHasher24Wide::new_with_key(&self.naming);
        for part in parts {
            hasher.write_u64(part.len() as u64);
            hasher.write(part);
        }
        CallKey(hasher.finish128().as_bytes())
    }

    /// A 64-bit hash of `parts` under the naming key, for identifiers that must outlast a rotation.
    /// Whoever had an earlier secret can compute it, so a proof needs [`Self::sign`].
    #[must_use]
    #[inline]
    pub fn authenticate(&self, parts: &[&[u8]]) -> u64 {
        hash(&self.naming, parts)
    }

    /// The signature of `parts` under the current key.
    #[must_use]
    #[inline]
    pub fn sign(&self, parts: &[&[u8]]) -> u64 {
        self.current.sign(parts)
    }

    /// Whether an accepted key has made this signature of `parts`.
    #[must_use]
    #[inline]
    pub fn verifies(&self, parts: &[&[u8]], signature: u64) -> bool {
        self.sign(parts) == signature
            || self.second.as_ref().is_some_and(|key| key.sign(parts) == signature)
    }

    /// Prints `token` under the current key.
    #[must_use]
    #[inline]
    pub fn mint(&self, token: &Token) -> String {
        self.current.mint(token)
    }

    /// Reads a token of ours; `None` for anything that no accepted key has minted.
    #[must_use]
    pub fn read(&self, text: &[u8]) -> Option<Token> {
        let all = read64(text.try_into().ok()?)?;
        self.current.read(&all).or_else(|| self.second.as_ref()?.read(&all))
    }
}

fn halves(bytes: [u8; 32]) -> ([u8; 16], [u8; 16]) {
    let halves = bytes.as_chunks().0;
    (halves[0], halves[1])
}

fn hash(key: &[u8; 16], parts: &[&[u8]]) -> u64 {
    let mut hasher = SipHasher24::new_with_key(key);
    for part in parts {
        hasher.write_u64(part.len() as u64);
        hasher.write(part);
    }
    hasher.finish()
}

impl SigningKey {
    /// What records call this key: 0 for that of a secret that was never rotated.
    #[must_use]
    #[inline]
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Tells an operator which key a process has, and gives nothing of the key away.
    #[must_use]
    pub fn fingerprint(&self) -> u32 {
        (self.sign(&[b"fingerprint", &self.cover]) >> 32) as u32
    }

    /// The bytes from which the keys of encrypted channels are derived.
    #[must_use]
    pub fn bytes(&self) -> [u8; 32] {
        std::array::from_fn(|at| if at < 16 { self.auth[at] } else { self.cover[at - 16] })
    }

    /// A 64-bit signature of `parts`.
    #[must_use]
    #[inline]
    pub fn sign(&self, parts: &[&[u8]]) -> u64 {
        hash(&self.auth, parts)
    }

    /// Prints `token`; the same token always prints alike.
    #[must_use]
    pub fn mint(&self, token: &Token) -> String {
        let mut plain = [0_u8; BODY];
        plain[..16].copy_from_slice(&token.key.0);
        plain[16..18].copy_from_slice(&token.site.0.to_be_bytes());
        plain[18] = token.kind as u8;
        plain[19..22].copy_from_slice(&token.salt.to_be_bytes()[1..]);
        plain[22..].copy_from_slice(&token.ordinal.to_be_bytes());
        let tag = self.tag(&plain);
        self.cover(tag, &mut plain);
        let mut all = [0_u8; PADDED];
        all[..TAG].copy_from_slice(&tag);
        all[TAG..TAG + BODY].copy_from_slice(&plain);
        print64(&all)
    }

    #[inline]
    fn read(&self, all: &[u8; PADDED]) -> Option<Token> {
        let (tag, body) = all.split_first_chunk::<TAG>()?;
        let mut plain = *body.first_chunk::<BODY>()?;
        self.cover(*tag, &mut plain);
        if self.tag(&plain) != *tag {
            return None;
        }
        let mut key = [0; 16];
        key.copy_from_slice(&plain[..16]);
        Some(Token {
            key: CallKey(key),
            site: SiteId(u16::from_be_bytes([plain[16], plain[17]])),
            kind: *TokenKind::ALL.get(usize::from(plain[18]))?,
            salt: u32::from_be_bytes([0, plain[19], plain[20], plain[21]]),
            ordinal: u16::from_be_bytes([plain[22], plain[23]]),
        })
    }

    /// What [`Self::sign`] gives for `plain`. A call has two dozen tokens, and whole words
    /// cost the hasher a third of what bytes do.
    fn tag(&self, plain: &[u8; BODY]) -> [u8; TAG] {
        let mut hasher = SipHasher24::new_with_key(&self.auth);
        hasher.write_u64(BODY as u64);
        for word in plain.as_chunks().0 {
            hasher.write_u64(u64::from_ne_bytes(*word));
        }
        hasher.finish().to_be_bytes()
    }

    fn cover(&self, tag: [u8; TAG], body: &mut [u8; BODY]) {
        let mut seeded = SipHasher24::new_with_key(&self.cover);
        seeded.write_u64(u64::from_ne_bytes(tag));
        for (block, word) in (0..).zip(body.as_chunks_mut().0) {
            let mut hasher = seeded;
            hasher.write_u8(block);
            *word = (u64::from_be_bytes(*word) ^ hasher.finish()).to_be_bytes();
        }
    }
}

fn print64(bytes: &[u8; PADDED]) -> String {
    let mut text = [0_u8; TOKEN_CHARS + 1];
    for ([a, b, c], out) in bytes.as_chunks().0.iter().zip(text.as_chunks_mut().0) {
        let word = u32::from_be_bytes([0, *a, *b, *c]);
        *out = [18, 12, 6, 0].map(|shift| ALPHABET[(word >> shift) as usize & 63]);
    }
    str::from_utf8(&text[..TOKEN_CHARS]).expect("the alphabet is ASCII").to_owned()
}

fn read64(text: &[u8; TOKEN_CHARS]) -> Option<[u8; PADDED]> {
    let mut padded = [ALPHABET[0]; TOKEN_CHARS + 1];
    padded[..TOKEN_CHARS].copy_from_slice(text);
    let (mut bytes, mut all_digits) = ([0; PADDED], 0);
    for (chunk, out) in padded.as_chunks::<4>().0.iter().zip(bytes.as_chunks_mut().0) {
        let [a, b, c, d] = chunk.map(|c| DIGITS[usize::from(c)]);
        all_digits |= a | b | c | d;
        *out = [a << 2 | b >> 4, b << 4 | c >> 2, c << 6 | d];
    }
    // The last character carries two spare bits: only the printed form is accepted.
    (all_digits != NO_DIGIT && bytes[PADDED - 1] == 0).then_some(bytes)
}

const fn digits() -> [u8; 256] {
    let mut table = [NO_DIGIT; 256];
    let mut value = 0;
    while value < ALPHABET.len() {
        table[ALPHABET[value] as usize] = value as u8;
        value += 1;
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret() -> TokenSecret {
        TokenSecret::new(*b"0123456789abcdef0123456789ABCDEF")
    }

    fn token(ordinal: u16) -> Token {
        Token {
            key: CallKey([7; 16]),
            site: SiteId(2),
            kind: TokenKind::Branch,
            salt: 0x00ab_cdef,
            ordinal,
        }
    }

    #[test]
    fn what_was_minted_is_read_back() {
        for ordinal in [0, 1, 255, 256, u16::MAX] {
            let text = secret().mint(&token(ordinal));
            assert_eq!(text.len(), TOKEN_CHARS);
            assert_eq!(secret().read(text.as_bytes()), Some(token(ordinal)));
        }
    }

    #[test]
    fn a_token_is_printed_as_every_release_prints_it() {
        assert_eq!(secret().mint(&token(3)), "MaL7x_uFPFWtI7Dv3n3wQkb1fWEr4ozjDx1xBv8INn0");
    }

    #[test]
    fn no_changed_character_is_accepted() {
        let text = secret().mint(&token(3)).into_bytes();
        for index in 0..text.len() {
            for c in 0..=u8::MAX {
                let mut forged = text.clone();
                forged[index] = c;
                assert_eq!(secret().read(&forged).is_some(), forged == text);
            }
        }
    }

    #[test]
    fn another_secret_reads_nothing() {
        let other = TokenSecret::new(*b"0123456789abcdef0123456789ABCDEG");
        let text = secret().mint(&token(3));
        assert!(other.read(text.as_bytes()).is_none_or(|read| read != token(3)));
        assert_eq!(TokenSecret::new([1; 32]).read(text.as_bytes()), None);
    }

    #[test]
    fn two_ordinals_share_no_readable_part() {
        let (one, two) = (secret().mint(&token(1)), secret().mint(&token(2)));
        let same = one.bytes().zip(two.bytes()).filter(|(a, b)| a == b).count();
        assert!(same < 12, "{one} {two}");
    }
}

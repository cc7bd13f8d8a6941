//! The named tokens of the admin API. Only the hash of each is stored.

use serde::Deserialize;

/// What a token may do. Each role may do what those before it may.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// The holder reads all but secrets and what people have said.
    Look,
    /// The holder also ends calls and steers a failover.
    Operate,
    /// The holder may do everything within the token's office.
    #[default]
    Administer,
}

impl Role {
    /// The word for the role in the API.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Look => "look",
            Self::Operate => "operate",
            Self::Administer => "administer",
        }
    }
}

/// The fields of a token. A token of the operator's office is good for all offices.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Token {
    /// What the holder may do.
    #[serde(default)]
    pub role: Role,
    /// The hash of the secret. A token without one, as from a tenant's export, admits nobody.
    pub sha256: Option<Hash>,
}

/// A SHA-256 hash in hexadecimal digits.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "String")]
pub struct Hash(pub String);

impl TryFrom<String> for Hash {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_digit = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
        if text.len() != 64 || !text.bytes().all(is_digit) {
            return Err("a SHA-256 hash has 64 hexadecimal digits in lower case");
        }
        Ok(Self(text))
    }
}

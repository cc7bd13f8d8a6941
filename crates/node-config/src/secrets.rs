//! Secrets of a configuration, which are never printed.

pub(crate) mod files;

use std::fmt;

use serde::Deserialize;

/// 64 hexadecimal digits that are never printed.
#[derive(Clone, Default, PartialEq, Eq)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Secret(pub String);

/// The usual error would quote a secret that stands without quotes.
impl<'de> Deserialize<'de> for Secret {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let unquoted = "invalid type: a secret without quotes, expected a string";
        String::deserialize(from).map(Self).map_err(|_| serde::de::Error::custom(unquoted))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(..)")
    }
}

//! Reads bencode into a JSON value in one pass, because the reply to `query` has hundreds of keys.
//!
//! The strings of bencode are bytes, which the reader of `serde_json` would refuse.

use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// The parts of a session's figures that nothing here reads. No values are built for them.
const UNREAD: [&str; 8] = [
    "MOS progression",
    "advertised endpoint",
    "created",
    "egress SSRCs",
    "family",
    "highest MOS",
    "last packet",
    "subscriptions",
];

pub(super) struct Json(pub(super) Value);

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(Reader).map(Self)
    }
}

struct Reader;

impl<'de> Visitor<'de> for Reader {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a bencoded value")
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<Value, E> {
        Ok(String::from_utf8_lossy(bytes).into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(Json(item)) = list.next_element()? {
            items.push(item);
        }
        Ok(Value::Array(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut dictionary: A) -> Result<Value, A::Error> {
        let mut object = Map::new();
        while let Some(Json(key)) = dictionary.next_key()? {
            let Value::String(key) = key else {
                return Err(A::Error::custom("a key is no string"));
            };
            if UNREAD.contains(&key.as_str()) {
                dictionary.next_value::<IgnoredAny>()?;
            } else {
                let Json(value) = dictionary.next_value()?;
                object.insert(key, value);
            }
        }
        Ok(Value::Object(object))
    }
}

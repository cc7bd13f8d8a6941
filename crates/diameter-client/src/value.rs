//! The data formats of AVPs (RFC 6733 §4.2 and §4.3) as JSON. Groups are left to the dictionary.

use std::net::IpAddr;

use serde::Deserialize;
use serde_json::{Value, json};

/// Seconds from 1900, where Diameter's time begins, to 1970.
const NTP_TO_UNIX: i64 = 2_208_988_800;
/// The digits of a TBCD string (3GPP TS 29.002); the sixteenth value fills the last byte.
const TBCD: &[u8; 15] = b"0123456789*#abc";

/// The format of the data of an AVP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Kind {
    /// Text, or `{"hex": "00ff"}` for other bytes.
    OctetString,
    /// Text.
    #[serde(rename = "UTF8String")]
    #[serde(alias = "DiameterIdentity", alias = "DiameterURI", alias = "IPFilterRule")]
    Text,
    /// A number.
    Integer32,
    /// A number.
    Integer64,
    /// A number.
    Unsigned32,
    /// A number.
    Unsigned64,
    /// A number.
    Float32,
    /// A number.
    Float64,
    /// The name of a value, or a number.
    Enumerated,
    /// An IPv4 or IPv6 address, as text.
    Address,
    /// Seconds since 1970.
    Time,
    /// A phone number as text, with two digits in each byte.
    #[serde(rename = "TBCD")]
    Tbcd,
    /// An object of AVPs.
    Grouped,
}

impl Kind {
    /// What a value of this kind looks like, for an error.
    pub(crate) fn expected(self) -> &'static str {
        match self {
            Self::OctetString => r#"a text, or {"hex": "00ff"}"#,
            Self::Text => "a text",
            Self::Integer32 => "a whole number of 32 bits",
            Self::Integer64 => "a whole number of 64 bits",
            Self::Unsigned32 => "a whole number from 0 to 4294967295",
            Self::Unsigned64 => "a whole number from 0",
            Self::Float32 | Self::Float64 => "a number",
            Self::Enumerated => "a number, or the name of a value",
            Self::Address => "an IP address",
            Self::Time => "a time between 1968 and 2104, in seconds since 1970",
            Self::Tbcd => "a text of digits",
            Self::Grouped => "an object of AVPs",
        }
    }

    /// The bytes of a value, if it is of this kind.
    pub(crate) fn print(self, value: &Value) -> Option<Vec<u8>> {
        Some(match self {
            Self::OctetString if value.is_object() => from_hex(value["hex"].as_str()?)?,
            Self::OctetString | Self::Text => value.as_str()?.into(),
            Self::Integer32 | Self::Enumerated => {
                i32::try_from(value.as_i64()?).ok()?.to_be_bytes().into()
            }
            Self::Integer64 => value.as_i64()?.to_be_bytes().into(),
            Self::Unsigned32 => u32::try_from(value.as_u64()?).ok()?.to_be_bytes().into(),
            Self::Unsigned64 => value.as_u64()?.to_be_bytes().into(),
            Self::Float32 => (value.as_f64()? as f32).to_be_bytes().into(),
            Self::Float64 => value.as_f64()?.to_be_bytes().into(),
            Self::Address => address(value.as_str()?.parse().ok()?),
            Self::Time => {
                // The 32 bits overflow in 2036; values without the highest bit are after that.
                let seconds = (value.as_f64()?.floor() as i64).checked_add(NTP_TO_UNIX)?;
                (1 << 31..3 << 31)
                    .contains(&seconds)
                    .then(|| (seconds as u32).to_be_bytes())?
                    .into()
            }
            Self::Tbcd => {
                let text = value.as_str()?;
                let digit = |digit: &u8| TBCD.iter().position(|it| it == digit).map(|it| it as u8);
                let byte =
                    |two: &[u8]| Some(digit(&two[0])? | two.get(1).map_or(Some(15), digit)? << 4);
                let digits = text.strip_prefix('+').unwrap_or(text);
                digits.as_bytes().chunks(2).map(byte).collect::<Option<_>>()?
            }
            Self::Grouped => return None,
        })
    }

    /// The value of bytes, if they are of this kind.
    pub(crate) fn parse(self, data: &[u8]) -> Option<Value> {
        let finite = |number: f64| number.is_finite().then(|| json!(number));
        Some(match self {
            Self::OctetString => match str::from_utf8(data) {
                Ok(text) if text.chars().all(|c| !c.is_control() || c.is_ascii_whitespace()) => {
                    json!(text)
                }
                Ok(_) | Err(_) => as_hex(data),
            },
            Self::Text => json!(str::from_utf8(data).ok()?),
            Self::Integer32 | Self::Enumerated => json!(i32::from_be_bytes(data.try_into().ok()?)),
            Self::Integer64 => json!(i64::from_be_bytes(data.try_into().ok()?)),
            Self::Unsigned32 => json!(u32::from_be_bytes(data.try_into().ok()?)),
            Self::Unsigned64 => json!(u64::from_be_bytes(data.try_into().ok()?)),
            Self::Float32 => finite(f32::from_be_bytes(data.try_into().ok()?).into())?,
            Self::Float64 => finite(f64::from_be_bytes(data.try_into().ok()?))?,
            Self::Address => json!(match data.split_first_chunk::<2>()? {
                ([0, 1], rest) => IpAddr::from(<[u8; 4]>::try_from(rest).ok()?).to_string(),
                ([0, 2], rest) => IpAddr::from(<[u8; 16]>::try_from(rest).ok()?).to_string(),
                _ => return None,
            }),
            Self::Time => {
                let seconds = i64::from(u32::from_be_bytes(data.try_into().ok()?));
                let overflow = if seconds < 1 << 31 { 1 << 32 } else { 0 };
                json!(seconds + overflow - NTP_TO_UNIX)
            }
            Self::Tbcd => {
                let mut halves: Vec<u8> = data.iter().flat_map(|it| [it & 15, it >> 4]).collect();
                halves.pop_if(|last| *last == 15);
                let digit = |half: &u8| TBCD.get(usize::from(*half)).copied().map(char::from);
                json!(halves.iter().map(digit).collect::<Option<String>>()?)
            }
            Self::Grouped => return None,
        })
    }
}

/// The data of an AVP of the format Address.
pub(crate) fn address(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => [&[0, 1][..], &address.octets()].concat(),
        IpAddr::V6(address) => [&[0, 2][..], &address.octets()].concat(),
    }
}

pub(crate) fn as_hex(data: &[u8]) -> Value {
    let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
    let hex: String = data.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect();
    json!({ "hex": hex })
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |digit: &u8| char::from(*digit).to_digit(16).map(|digit| digit as u8);
    let byte = |two: &[u8]| Some(digit(&two[0])? << 4 | digit(two.get(1)?)?);
    text.as_bytes().chunks(2).map(byte).collect()
}

//! Reduces a written number to its keys: digits, `*`, `#` and a leading `+` (RFC 3966 §5.1.1).

use std::borrow::Cow;
use std::fmt;

/// Why a text is not a number or a prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NumberError {
    /// It has nothing but separators.
    Empty,
    /// This character is neither a key nor a separator.
    Character(char),
    /// A `+` follows another key.
    InnerPlus,
    /// A prefix could as well be a range or a list, like `0900-0909`.
    Several,
}

impl fmt::Display for NumberError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Empty => f.write_str("it has no digit"),
            Self::Character(it) if it.is_ascii_graphic() => write!(f, "`{it}` is not on a keypad"),
            Self::Character(it) => write!(f, "U+{:04X} is not on a keypad", u32::from(it)),
            Self::InnerPlus => f.write_str("`+` can only be the first character"),
            Self::Several => f.write_str(
                "it looks like a range or a list; write each prefix by itself, without separators",
            ),
        }
    }
}

impl std::error::Error for NumberError {}

/// Where a text comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// An operator wrote it, and only its keys are ever sent.
    Typed,
    /// A URI has it, which may be passed on as it is. So the text may hold nothing that a carrier
    /// could read differently, such as a slash or a full-width digit.
    Dialled,
}

/// Whether this is a hyphen, or what a word processor puts in its place.
#[must_use]
pub fn is_dash(character: char) -> bool {
    matches!(character, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}' | '\u{ff0d}')
}

/// Whether this is white space, or a mark that address books and web pages put around a number.
fn is_blank(character: char) -> bool {
    character.is_whitespace()
        || matches!(character, '\u{ad}' | '\u{61c}' | '\u{200b}'..='\u{200f}' | '\u{feff}')
        || matches!(character, '\u{202a}'..='\u{202d}' | '\u{2060}' | '\u{2066}'..='\u{2069}')
}

/// A pasted text without the white space and the invisible marks around it.
#[must_use]
pub fn trim(text: &str) -> &str {
    text.trim_matches(is_blank)
}

pub(crate) fn keys(text: &str, source: Source) -> Result<Cow<'_, str>, NumberError> {
    let is_key = |byte: u8| matches!(byte, b'0'..=b'9' | b'*' | b'#');
    if !text.is_empty() && text.strip_prefix('+').unwrap_or(text).bytes().all(is_key) {
        return Ok(text.into());
    }
    let is_typed = source == Source::Typed;
    let text = if is_typed { trim(text).strip_prefix("tel:").unwrap_or(text) } else { text };
    let (mut keys, mut bracket, mut optional) = (String::new(), None, None);
    for written in text.chars() {
        match if is_typed { narrow(written) } else { written } {
            '+' if !keys.is_empty() => return Err(NumberError::InnerPlus),
            key @ ('0'..='9' | '*' | '#' | '+') => keys.push(key),
            '(' => bracket = Some(keys.len()),
            ')' => optional = optional.or(bracket.take().filter(|at| &keys[*at..] == "0")),
            '.' => {}
            '/' if is_typed => {}
            other if is_dash(other) || is_blank(other) && (is_typed || !other.is_control()) => {}
            _ => return Err(NumberError::Character(written)),
        }
    }
    if let Some(at) = optional.filter(|at| is_trunk_prefix(&keys, *at)) {
        keys.remove(at);
    }
    if keys.is_empty() { Err(NumberError::Empty) } else { Ok(keys.into()) }
}

/// The ASCII character for a full-width one, which East Asian keyboards type.
fn narrow(character: char) -> char {
    match character {
        '\u{ff01}'..='\u{ff5e}' => {
            char::from_u32(u32::from(character) - 0xfee0).unwrap_or(character)
        }
        other => other,
    }
}

/// Whether a bracketed zero at this place is the one of `+49 (0)30`, which is not dialled. It has
/// to follow a whole country code, or `+4(0)9` would pass for Germany and ring in Romania.
fn is_trunk_prefix(keys: &str, at: usize) -> bool {
    /// In these countries the zero is a part of the number.
    const KEEP_ZERO: [&str; 6] = ["39", "225", "229", "241", "242", "378"];
    let (before, behind) = (&keys[..at], &keys[at + 1..]);
    let code = before.strip_prefix('+').or(before.strip_prefix("00"));
    code.is_some_and(|code| is_country_code(code) && !KEEP_ZERO.contains(&code))
        && behind.starts_with(|next| matches!(next, '1'..='9'))
}

/// Whether these digits are as many as E.164 gives to a country code that begins like them.
pub(crate) fn is_country_code(digits: &str) -> bool {
    let length = match digits.as_bytes() {
        [] | [b'0', ..] => return false,
        [b'1' | b'7', ..] => 1,
        [b'2', b'0' | b'7', ..]
        | [b'3', b'0'..=b'4' | b'6' | b'9', ..]
        | [b'4', b'0' | b'1' | b'3'..=b'9', ..]
        | [b'5', b'1'..=b'8', ..]
        | [b'6', b'0'..=b'6', ..]
        | [b'8', b'1' | b'2' | b'4' | b'6', ..]
        | [b'9', b'0'..=b'5' | b'8', ..] => 2,
        _ => 3,
    };
    digits.len() == length && digits.bytes().all(|digit| digit.is_ascii_digit())
}

/// Whether a prefix is written like two of them. Read as one, `!0900-0909` would bar next to
/// nothing.
pub(crate) fn is_several(text: &str) -> bool {
    let mut groups = text.split(|it: char| !it.is_ascii_digit()).filter(|it| !it.is_empty());
    let Some((first, second)) = groups.next().zip(groups.next()) else { return false };
    let are_alike = first[..1] == second[..1] && first.len().min(second.len()) >= 3;
    are_alike && !text.contains('+') && (first.starts_with('0') || first.len() == second.len())
}

//! Turns bytes into text, with `encoding_rs` and `chardetng`.
//!
//! A byte order mark always decides. UTF-16 without one is refused, because neither library
//! detects it.

use std::borrow::Cow;

use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8};

/// How bytes are read that do not begin with a byte order mark.
#[derive(Clone, Copy, Debug)]
pub enum Unmarked<'a> {
    /// As UTF-8. Secrets are read this way, because nobody would notice a wrong guess.
    Utf8,
    /// In the encoding that the document declares. An unknown label means UTF-8.
    Declared(&'a str),
    /// In the most likely encoding.
    Guess,
}

/// The encoding in which a text was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Charset {
    encoding: &'static Encoding,
    /// Whether it is a legacy encoding that was guessed, so that letters beyond ASCII may be wrong.
    pub is_guess: bool,
}

impl Default for Charset {
    fn default() -> Self {
        Self { encoding: UTF_8, is_guess: false }
    }
}

impl Charset {
    /// A sentence for the user that names the encoding, unless it is UTF-8.
    #[must_use]
    pub fn note(self) -> Option<String> {
        let name = self.encoding.name();
        if self.is_guess {
            return Some(format!(
                "the file is not UTF-8, and was read as {name}: if letters come out wrong, save it \
                 as UTF-8"
            ));
        }
        (self.encoding != UTF_8).then(|| format!("the file was read as {name}"))
    }

    /// Refuses a secret whose letters depend on a guess. The error follows the name of its field.
    pub fn check_secret(self, secret: &str) -> Result<(), String> {
        if self.is_guess && !secret.is_ascii() {
            return Err("has letters beyond ASCII, and the file's encoding can only be guessed: \
                        save the file as UTF-8"
                .into());
        }
        Ok(())
    }
}

/// Returns the text without its byte order mark, and the encoding in which it was read.
pub fn decode<'a>(
    bytes: &'a [u8],
    unmarked: Unmarked<'_>,
) -> Result<(Cow<'a, str>, Charset), String> {
    let expected = match unmarked {
        Unmarked::Utf8 => UTF_8,
        // A label that could be read as ASCII is wrong if it says UTF-16.
        Unmarked::Declared(label) => {
            Encoding::for_label(label.as_bytes()).map_or(UTF_8, Encoding::output_encoding)
        }
        Unmarked::Guess => {
            let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
            // The file may be cut off within a letter, which must not count against UTF-8.
            detector.feed(bytes, false);
            detector.guess(None, Utf8Detection::Allow)
        }
    };
    let (text, encoding, has_errors) = expected.decode(bytes);
    if text.contains('\0') {
        return Err("it has zero bytes, so it is either not text, or UTF-16 without a byte order \
                    mark: save it as UTF-8"
            .into());
    }
    if has_errors {
        let valid = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
        let line = valid.matches('\n').count() + 1;
        return Err(format!(
            "line {line} is cut off, or is not valid {}: complete the file, and save it as UTF-8",
            encoding.name()
        ));
    }
    let is_guess = matches!(unmarked, Unmarked::Guess) && encoding == expected && encoding != UTF_8;
    Ok((text, Charset { encoding, is_guess }))
}

#[cfg(test)]
mod tests {
    use encoding_rs::{WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};

    use super::*;

    #[test]
    fn a_legacy_encoding_is_detected_and_named() {
        for (encoding, name) in [
            (WINDOWS_1250, "Łukasz Wiśniewski\n12,Małgorzata Dąbrowska"),
            (WINDOWS_1251, "Иван Петров"),
            (WINDOWS_1252, "Jürgen Müller"),
        ] {
            let written = format!("name,display_name\n11,{name}\n");
            let bytes = encoding.encode(&written).0;
            let (text, charset) = decode(&bytes, Unmarked::Guess).unwrap();
            assert_eq!(text, written);
            assert!(charset.note().unwrap().contains(encoding.name()));
            assert!(charset.check_secret(name).is_err() && charset.check_secret("plain").is_ok());
        }
    }

    #[test]
    fn unicode_is_not_a_guess() {
        let (_, charset) = decode("Zoë".as_bytes(), Unmarked::Guess).unwrap();
        assert_eq!(charset.note(), None);
        let (text, charset) = decode(b"\xff\xfeZ\0o\0\xeb\0", Unmarked::Guess).unwrap();
        assert_eq!(text, "Zoë");
        assert_eq!(charset.note().unwrap(), "the file was read as UTF-16LE");
        assert_eq!(charset.check_secret(&text), Ok(()));
    }

    #[test]
    fn a_cut_letter_and_unmarked_utf_16_are_refused() {
        let cut = decode(b"Zo\xc3\xab\nZo\xc3", Unmarked::Guess).unwrap_err();
        assert!(cut.starts_with("line 2 is cut off"), "{cut}");
        let wide = decode(b"Z\0o\0", Unmarked::Guess).unwrap_err();
        assert!(wide.contains("UTF-16 without a byte order mark"), "{wide}");
    }
}

//! Reads files of secrets and PEM as editors and shells write them. A secret is UTF-8, or UTF-16
//! with a byte order mark, which `>` in Windows PowerShell writes. Its encoding is never guessed.

use std::io;
use std::path::Path;

use crate::encoding::{Unmarked, decode};

/// The text of a file, without a byte order mark.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    text(&std::fs::read(path)?)
}

/// The text that the bytes of a file hold.
pub fn text(bytes: &[u8]) -> io::Result<String> {
    match decode(bytes, Unmarked::Utf8) {
        Ok((text, _)) => Ok(text.into_owned()),
        Err(why) => Err(io::Error::new(io::ErrorKind::InvalidData, why)),
    }
}

/// A file of PEM, in the strict form that the parser needs.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    Ok(normalized_pem(&std::fs::read(path)?).into_bytes())
}

fn normalized_pem(bytes: &[u8]) -> String {
    // PEM is printable ASCII (RFC 7468 §3), so no other byte matters. A chain that was joined from
    // several files can have another encoding and a byte order mark in each part.
    let is_pem = |byte: &&u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    let text: String = bytes.iter().filter(is_pem).map(|byte| char::from(*byte)).collect();
    let mut pem = String::new();
    for line in text.lines().map(str::trim) {
        // `cat` puts END and BEGIN on one line if the first file ends without a line break.
        if line.starts_with("-----END ") {
            pem += &line.replace("-----BEGIN ", "\n-----BEGIN ");
        } else {
            pem += line;
        }
        pem.push('\n');
    }
    pem
}

#[cfg(test)]
mod tests {
    use super::*;

    fn little_endian(text: &str) -> Vec<u8> {
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    }

    #[test]
    fn a_secret_is_read_as_unicode_and_never_guessed() {
        let marked = "\u{feff}s\u{e9}same\r\n";
        let big_endian = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [little_endian(marked), big_endian, marked.into(), "s\u{e9}same\r\n".into()] {
            assert_eq!(text(&bytes).unwrap(), "s\u{e9}same\r\n");
        }
        for bytes in [&b"s\xe9same"[..], b"\xff\xfes\0e", b"s\0e\0"] {
            assert!(text(bytes).unwrap_err().to_string().contains("save it as UTF-8"));
        }
    }

    #[test]
    fn each_part_of_a_joined_chain_is_kept() {
        let part = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----";
        let marked = format!("\u{feff}{part}");
        for second in [part.into(), marked.clone().into(), little_endian(&marked)] {
            let joined = [part.into(), second].concat();
            assert_eq!(normalized_pem(&joined), format!("{part}\n{part}\n"));
        }
    }
}

//! Reads files of secrets and PEM as editors and shells write them: in UTF-8 with or without a byte
//! order mark, or in UTF-16, which `>` in Windows PowerShell makes. No other encoding is guessed.

use std::io;
use std::path::Path;

/// The text of a file, without a byte order mark.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    text(&std::fs::read(path)?)
}

/// The text that the bytes of a file hold.
pub fn text(bytes: &[u8]) -> io::Result<String> {
    String::from_utf8(in_utf8(bytes)?).map_err(|_| no_text())
}

/// A file of PEM, without the indentation of pasted lines. Its comments may have any encoding.
pub fn read_pem(path: &Path) -> io::Result<Vec<u8>> {
    let text = in_utf8(&std::fs::read(path)?)?;
    // A chain that was joined from several files has a byte order mark before each part.
    let lines = text.split(|byte| *byte == b'\n').map(|line| unmarked(line).trim_ascii());
    Ok(lines.collect::<Vec<_>>().join(&b'\n'))
}

fn in_utf8(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let unit = match bytes {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, _, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, 0, ..] => u16::from_be_bytes,
        _ => return Ok(unmarked(bytes).to_vec()),
    };
    let (pairs, []) = bytes.as_chunks::<2>() else { return Err(no_text()) };
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    Ok(unmarked(String::from_utf16(&units).map_err(|_| no_text())?.as_bytes()).to_vec())
}

fn unmarked(bytes: &[u8]) -> &[u8] {
    bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)
}

fn no_text() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it is no text in UTF-8 or UTF-16; save it as UTF-8")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_the_same_in_each_encoding_and_another_encoding_is_named() {
        for written in ["s\u{e9}same\r\n", "\u{feff}s\u{e9}same\r\n"] {
            let little: Vec<u8> = written.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big = written.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [little, big, written.into()] {
                assert_eq!(text(&bytes).unwrap(), "s\u{e9}same\r\n");
            }
        }
        for bytes in [&b"s\xe9same"[..], b"\xff\xfes\0e"] {
            assert!(text(bytes).unwrap_err().to_string().contains("save it as UTF-8"));
        }
    }
}

//! Looks up one header without parsing the message. The log does so for each message that passes,
//! and the mask must work on messages that the parser refuses.

fn lines(message: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut from = 0;
    memchr::memchr_iter(b'\n', message)
        .map(move |end| message[std::mem::replace(&mut from, end + 1)..end].trim_ascii_end())
}

/// The value of the first header with one of these names.
pub(crate) fn header<'a>(message: &'a [u8], names: &[&str]) -> Option<&'a [u8]> {
    lines(message.trim_ascii_start()).take_while(|line| !line.is_empty()).find_map(|line| {
        names.iter().find_map(|name| {
            let (first, rest) = line.split_at_checked(name.len())?;
            let rest = first.eq_ignore_ascii_case(name.as_bytes()).then_some(rest)?;
            Some(rest.trim_ascii_start().strip_prefix(b":")?.trim_ascii())
        })
    })
}

/// The method that CSeq names.
pub(crate) fn method(message: &[u8]) -> Option<&[u8]> {
    header(message, &["CSeq"])?.rsplit(u8::is_ascii_whitespace).next()
}

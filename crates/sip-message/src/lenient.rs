//! What real equipment writes beside the grammar, put into the form of RFC 3261 section 25.1.
//!
//! The parser comes here only with what its own rules refused, and holds the outcome to the same
//! rules. So a well-formed message costs nothing more, and what is kept, compared and printed is in
//! the form of the RFC, however it came.
//!
//! Rewritten is only what has one meaning. What another element could read in another way stays
//! refused: a `tag` or `branch` without a value, since they tell dialogs and transactions apart;
//! a colon, a semicolon or a quote in a name without quotes, since the text before them could be an
//! address or a parameter; a mixture of line ends, since one element could see a header that
//! another takes for a part of the line before; and blanks within a URI.

use bytes::{BufMut, Bytes, BytesMut};

use crate::grammar::{self, CommaSplit};
use crate::header::{HeaderName, Headers, NameAddrScan, ViaScan, display_name};

/// Parameters to which the grammar gives a value: without one they say nothing and are left out.
const WITH_VALUE: [&str; 8] =
    ["expires", "q", "received", "maddr", "ttl", "transport", "user", "method"];
/// Parameters that tell dialogs and transactions apart. An element that sees one without a value
/// could take it for there or for absent.
const IDENTIFYING: [&str; 2] = ["tag", "branch"];
/// Max-Forwards "is an integer in the range 0-255" (section 20.22).
const FORWARDS_MAX: &[u8] = b"255";

/// The datagram with CRLF after each header line, if every line of it ends with LF alone. Its body
/// stays as it is, since Content-Length counts it so.
pub(crate) fn line_ends(datagram: &[u8]) -> Option<Bytes> {
    if memchr::memchr(b'\r', datagram).is_some() {
        return None;
    }
    let end = memchr::memmem::find(datagram, b"\n\n").map_or(datagram.len(), |end| end + 2);
    let (head, body) = datagram.split_at(end);
    let mut out = BytesMut::with_capacity(datagram.len() + 64);
    for line in head.split_inclusive(|&byte| byte == b'\n') {
        match line.strip_suffix(b"\n") {
            Some(line) => {
                out.extend_from_slice(line);
                out.extend_from_slice(b"\r\n");
            }
            None => out.extend_from_slice(line),
        }
    }
    out.extend_from_slice(body);
    Some(out.freeze())
}

/// Puts the headers that the parser checks into their form; `false` when there was nothing to do.
pub(crate) fn headers(headers: &mut Headers) -> bool {
    headers.rewrite(|name, value| match name {
        HeaderName::Via => list(CommaSplit::new(value), via),
        HeaderName::From | HeaderName::To => address(value),
        HeaderName::Contact | HeaderName::Route | HeaderName::RecordRoute => addresses(value),
        HeaderName::MaxForwards => {
            let is_number = !value.is_empty() && value.iter().all(u8::is_ascii_digit);
            let is_high = grammar::number(value).is_none_or(|forwards| forwards > 255);
            (is_number && is_high).then(|| Bytes::from_static(FORWARDS_MAX))
        }
        _ => None,
    })
}

/// The addresses of a header line that may hold several.
pub(crate) fn addresses(value: &[u8]) -> Option<Bytes> {
    let mut rest = Some(value);
    let split = std::iter::from_fn(|| {
        let value = rest?;
        let end = address_end(value);
        rest = value.get(end + 1..);
        Some(grammar::trim(&value[..end]))
    });
    list(split, address)
}

/// Where the first of several addresses ends. Every URI has a colon, so what has none before its
/// comma is the beginning of a name, as in `Bell, Alexander <sip:a@example.com>`.
fn address_end(value: &[u8]) -> usize {
    let mut from = 0;
    while let Some(comma) = grammar::top_level_comma(&value[from..]) {
        let part = grammar::trim(&value[from..from + comma]);
        if part.is_empty() || part.contains(&b':') {
            return from + comma;
        }
        from += comma + 1;
    }
    value.len()
}

/// An address whose name is quoted where it must be, without empty parameters.
pub(crate) fn address(value: &[u8]) -> Option<Bytes> {
    let is_good = |value: &[u8]| NameAddrScan::new(value).and_then(NameAddrScan::check).is_ok();
    let value = grammar::trim(value);
    if is_good(value) {
        return Some(Bytes::copy_from_slice(value));
    }
    let (name, rest) = match value.first()? {
        b'"' => grammar::take_quoted(value).ok()?,
        _ => value.split_at(memchr::memchr(b'<', value).unwrap_or(0)),
    };
    let mut out = BytesMut::with_capacity(value.len() + 16);
    let params = match grammar::trim_start(rest).strip_prefix(b"<") {
        Some(inside) => {
            name_into(&mut out, grammar::trim(name))?;
            let (inside, after) = inside.split_at(memchr::memchr(b'>', inside)?);
            out.put_u8(b'<');
            out.extend_from_slice(uri(inside).as_deref().unwrap_or(inside));
            out.put_u8(b'>');
            &after[1..]
        }
        // Without brackets a semicolon begins a parameter of the header (section 20.10).
        None if name.is_empty() => {
            let is_end = |&byte: &u8| byte == b';' || grammar::is_space(byte);
            let (inside, after) = rest.split_at(rest.iter().position(is_end)?);
            out.extend_from_slice(inside);
            after
        }
        None => return None,
    };
    params_into(&mut out, params)?;
    is_good(&out).then(|| out.freeze())
}

/// A Via without empty parameters.
fn via(value: &[u8]) -> Option<Bytes> {
    let (sent_by, params) = value.split_at(memchr::memchr(b';', value).unwrap_or(value.len()));
    let mut out = BytesMut::from(grammar::trim(sent_by));
    params_into(&mut out, params)?;
    ViaScan::new(&out).and_then(|via| via.branch()).is_ok().then(|| out.freeze())
}

/// A sip or sips URI without empty parameters.
pub(crate) fn uri(uri: &[u8]) -> Option<Bytes> {
    let scheme = memchr::memchr(b':', uri)?;
    let is_sip = [&b"sip"[..], b"sips"].iter().any(|sip| uri[..scheme].eq_ignore_ascii_case(sip));
    if !is_sip || uri.iter().any(|&byte| grammar::is_space(byte)) {
        return None;
    }
    // The user part may hold `;` and `?`, and ends with the `@`.
    let host = memchr::memchr(b'@', uri).unwrap_or(scheme);
    let headers = memchr::memchr(b'?', &uri[host..]).map_or(uri.len(), |at| host + at);
    let params = host + memchr::memchr(b';', &uri[host..headers])?;
    let mut out = BytesMut::from(&uri[..params]);
    params_into(&mut out, &uri[params..headers])?;
    out.extend_from_slice(&uri[headers..]);
    Some(out.freeze())
}

/// `*( SEMI generic-param )` without what is empty.
pub(crate) fn params(params: &[u8]) -> Option<Bytes> {
    let mut out = BytesMut::with_capacity(params.len());
    params_into(&mut out, params)?;
    Some(out.freeze())
}

fn params_into(out: &mut BytesMut, params: &[u8]) -> Option<()> {
    let mut rest = grammar::trim(params);
    while !rest.is_empty() {
        rest = rest.strip_prefix(b";")?;
        let (param, after) = rest.split_at(param_end(rest));
        rest = after;
        let param = grammar::trim(param);
        let equals = memchr::memchr(b'=', param).unwrap_or(param.len());
        let name = grammar::trim(&param[..equals]);
        let is_one_of =
            |names: &[&str]| names.iter().any(|known| name.eq_ignore_ascii_case(known.as_bytes()));
        // `name=`, and nothing after it.
        let lacks_value = equals + 1 == param.len();
        if lacks_value && is_one_of(&IDENTIFYING) {
            return None;
        }
        if param.is_empty() || lacks_value && is_one_of(&WITH_VALUE) {
            continue;
        }
        out.put_u8(b';');
        out.extend_from_slice(if lacks_value { name } else { param });
    }
    Some(())
}

/// Where the next `;` outside quotes is.
fn param_end(bytes: &[u8]) -> usize {
    let mut from = 0;
    while let Some(at) = memchr::memchr2(b';', b'"', &bytes[from..]) {
        if bytes[from + at] == b';' {
            return from + at;
        }
        let Ok((_, rest)) = grammar::take_quoted(&bytes[from + at..]) else { break };
        from = bytes.len() - rest.len();
    }
    bytes.len()
}

/// Appends a display name and a space.
fn name_into(out: &mut BytesMut, name: &[u8]) -> Option<()> {
    let is_unclear = |&byte: &u8| byte.is_ascii_control() || b"\":;>".contains(&byte);
    if !name.starts_with(b"\"") && name.iter().any(is_unclear) {
        return None;
    }
    if !name.is_empty() {
        out.extend_from_slice(&display_name(name));
        out.put_u8(b' ');
    }
    Some(())
}

/// All values of one line, each by `rewrite`; `None` when one of them cannot be made well formed.
fn list<'a>(
    values: impl Iterator<Item = &'a [u8]>,
    rewrite: fn(&[u8]) -> Option<Bytes>,
) -> Option<Bytes> {
    let mut out = BytesMut::new();
    for value in values {
        if !out.is_empty() {
            out.extend_from_slice(b", ");
        }
        out.extend_from_slice(&rewrite(value)?);
    }
    Some(out.freeze())
}

#[cfg(test)]
mod tests;

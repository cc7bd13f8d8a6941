//! `name-addr` and `addr-spec` with parameters: From, To, Contact, Route, Record-Route
//! (RFC 3261 sections 20.10, 20.20, 20.39 and 25.1).

use std::borrow::Cow;
use std::fmt;
use std::str::FromStr;

use bytes::{BufMut, Bytes, BytesMut};

use super::{HeaderErrorKind, Params};
use crate::grammar::{self, ParamScan};
use crate::lenient;
use crate::uri::{Uri, UriScan};

/// An address: perhaps a display name, a URI, and header parameters.
///
/// Printed always with angle brackets, so that no URI parameter turns into a header parameter.
///
/// ```
/// use sip_message::NameAddr;
/// let to: NameAddr = "\"Bob\" <sip:bob@example.com>;tag=7".parse().expect("well formed");
/// assert_eq!(to.tag(), Some(&"7".into()));
/// assert_eq!(to.to_string(), "\"Bob\" <sip:bob@example.com>;tag=7");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NameAddr {
    /// The display name as written, quotes included. One that needs quotes and has none gets them
    /// when it is read and when it is printed.
    pub display: Option<Bytes>,
    /// The URI, without brackets.
    pub uri: Uri,
    /// What follows the URI.
    pub params: Params,
}

impl NameAddr {
    /// An address of this URI alone.
    pub fn new(uri: Uri) -> Self {
        Self { display: None, uri, params: Params::default() }
    }

    /// Reads one address that fills `value`.
    pub fn parse(value: &Bytes) -> Result<NameAddr, HeaderErrorKind> {
        Self::read(value)
            .or_else(|kind| lenient::address(value).ok_or(kind).and_then(|good| Self::read(&good)))
    }

    fn read(value: &Bytes) -> Result<NameAddr, HeaderErrorKind> {
        let scan = NameAddrScan::new(value)?;
        Ok(NameAddr {
            display: scan.display.map(|name| match display_name(name) {
                Cow::Borrowed(name) => value.slice_ref(name),
                Cow::Owned(name) => name.into(),
            }),
            uri: Uri::parse(&value.slice_ref(scan.uri))?,
            params: Params::read(value, scan.params)?,
        })
    }

    /// The `tag` parameter.
    pub fn tag(&self) -> Option<&Bytes> {
        self.params.value("tag")
    }

    /// Sets the `tag` parameter.
    pub fn set_tag(&mut self, tag: &str) {
        self.params.set("tag", Some(tag));
    }

    /// This address with another tag.
    #[must_use]
    pub fn with_tag(mut self, tag: &str) -> Self {
        self.set_tag(tag);
        self
    }

    /// Appends the address as it stands in a header.
    pub fn print_into(&self, out: &mut BytesMut) {
        self.print_address(out);
        self.params.print_into(out);
    }

    /// The address as a header value, without the parameters of this name.
    pub fn print_without(&self, param: &str) -> Bytes {
        let mut out = BytesMut::with_capacity(self.uri.as_bytes().len() + 64);
        self.print_address(&mut out);
        self.params.print_only(|name| !name.eq_ignore_ascii_case(param.as_bytes()), &mut out);
        out.freeze()
    }

    fn print_address(&self, out: &mut BytesMut) {
        if let Some(display) = self.display.as_ref().filter(|display| !display.is_empty()) {
            out.extend_from_slice(&display_name(display));
            out.put_u8(b' ');
        }
        out.put_u8(b'<');
        out.extend_from_slice(self.uri.as_bytes());
        out.put_u8(b'>');
    }

    /// The address as a header value.
    pub fn print(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(self.uri.as_bytes().len() + 64);
        self.print_into(&mut out);
        out.freeze()
    }
}

/// An address that is still part of the bytes it was found in. Its URI is not checked yet.
pub(crate) struct NameAddrScan<'a> {
    display: Option<&'a [u8]>,
    uri: &'a [u8],
    params: &'a [u8],
}

impl<'a> NameAddrScan<'a> {
    pub(crate) fn new(value: &'a [u8]) -> Result<Self, HeaderErrorKind> {
        let value = grammar::trim(value);
        if value.is_empty() {
            return Err(HeaderErrorKind::Empty);
        }
        if value == b"*" {
            return Err(HeaderErrorKind::Star);
        }
        if value[0] == b'"' {
            let (display, rest) = grammar::take_quoted(value)?;
            let inside = grammar::trim_start(rest);
            let inside = inside.strip_prefix(b"<").ok_or(HeaderErrorKind::Brackets)?;
            return Self::bracketed(Some(display), inside);
        }
        match memchr::memchr2(b'<', b'"', value) {
            Some(at) if value[at] == b'<' && !is_bare(&value[..at]) => {
                let display = display_tokens(&value[..at])?;
                Self::bracketed(display, &value[at + 1..])
            }
            _ => Self::bare(value),
        }
    }

    /// `inside` is what follows the `<`.
    fn bracketed(display: Option<&'a [u8]>, inside: &'a [u8]) -> Result<Self, HeaderErrorKind> {
        let close = memchr::memchr(b'>', inside).ok_or(HeaderErrorKind::Brackets)?;
        Ok(Self { display, uri: &inside[..close], params: &inside[close + 1..] })
    }

    /// "If the URI contains a comma, question mark or semicolon, the URI MUST be enclosed in angle
    /// brackets" (section 20.10), so here a semicolon begins a header parameter.
    fn bare(value: &'a [u8]) -> Result<Self, HeaderErrorKind> {
        let end = value.iter().position(|&byte| byte == b';' || grammar::is_space(byte));
        let (uri, params) = value.split_at(end.unwrap_or(value.len()));
        if memchr::memchr2(b'?', b',', uri).is_some() {
            return Err(HeaderErrorKind::BareUriHeaders);
        }
        Ok(Self { display: None, uri, params })
    }

    /// The value of the `tag` parameter; the URI is not looked into.
    pub(crate) fn tag(&self) -> Result<Option<&'a [u8]>, HeaderErrorKind> {
        ParamScan::new(self.params).value("tag")
    }

    /// Whether `value`, which this was found in, is a sound address without parameters, and is
    /// written as [`NameAddr::print`] would write it.
    pub(crate) fn is_plain(&self, value: &[u8]) -> bool {
        let before_uri = match self.display {
            None => value.strip_prefix(b"<"),
            Some(name) => {
                value.strip_prefix(&*display_name(name)).and_then(|rest| rest.strip_prefix(b" <"))
            }
        };
        before_uri.and_then(|rest| rest.strip_suffix(b">")) == Some(self.uri)
            && UriScan::new(self.uri).is_ok()
    }

    /// Checks the URI and the parameters. A tag has a value, so that no element takes a request for
    /// part of a dialog and the next one does not.
    pub(crate) fn check(self) -> Result<Option<&'a [u8]>, HeaderErrorKind> {
        UriScan::new(self.uri)?;
        let (mut params, mut tag) = (ParamScan::new(self.params), None);
        while let Some((name, value)) = params.read()? {
            if name.eq_ignore_ascii_case(b"tag") {
                tag.get_or_insert(value.ok_or(HeaderErrorKind::Parameter)?);
            }
        }
        Ok(tag)
    }
}

/// Whether the text before a `<` already holds a URI, so that the `<` is a mistake later on.
fn is_bare(before: &[u8]) -> bool {
    memchr::memchr2(b':', b';', before).is_some()
}

/// `*(token LWS)`: each word must be a token, and the last may touch the `<` (RFC 4475 3.1.1.6).
/// **Deviation**: bytes above 127 are accepted, since unquoted UTF-8 names are in use.
fn display_tokens(text: &[u8]) -> Result<Option<&[u8]>, HeaderErrorKind> {
    let text = grammar::trim(text);
    let good = |byte: &u8| grammar::is_space(*byte) || *byte > 127 || grammar::is_token(&[*byte]);
    if !text.iter().all(good) {
        return Err(HeaderErrorKind::DisplayName);
    }
    Ok((!text.is_empty()).then_some(text))
}

/// `display-name = *(token LWS) / quoted-string`: in quotes, unless it has them or needs none.
pub(crate) fn display_name(name: &[u8]) -> Cow<'_, [u8]> {
    let needs_none = |&byte: &u8| grammar::is_space(byte) || grammar::is_token(&[byte]);
    if name.first() == Some(&b'"') || name.iter().all(needs_none) {
        Cow::Borrowed(name)
    } else {
        Cow::Owned(grammar::quoted(name))
    }
}

impl fmt::Display for NameAddr {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&String::from_utf8_lossy(&self.print()))
    }
}

impl FromStr for NameAddr {
    type Err = HeaderErrorKind;

    fn from_str(text: &str) -> Result<Self, HeaderErrorKind> {
        NameAddr::parse(&Bytes::copy_from_slice(text.as_bytes()))
    }
}

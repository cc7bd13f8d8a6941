//! The reader of SDP (RFC 8866 §5): lines, sections, attributes, and the fields of `m=` and `c=`.
//!
//! It borrows and never fails, because phones send odd SDP that must pass as it is. Deliberately
//! absent: validation, and a printer. Whoever changes SDP copies the lines that stay.

#[cfg(test)]
mod tests;

use std::net::IpAddr;

/// A whole SDP, or one section of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sdp<'a>(pub &'a [u8]);

/// One line, without its line end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Line<'a>(pub &'a [u8]);

/// The fields of an `m=` line (§5.14).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MediaLine<'a> {
    /// Such as `audio`.
    pub kind: &'a str,
    /// The first port; 0 for a rejected stream.
    pub port: u16,
    /// Such as `RTP/AVP`.
    pub protocol: &'a str,
    /// The rest of the line.
    pub formats: &'a str,
}

impl<'a> Sdp<'a> {
    /// The SDP in a text.
    #[must_use]
    pub fn of(text: &'a str) -> Self {
        Self(text.as_bytes())
    }

    /// The lines that are not empty.
    pub fn lines(self) -> impl Iterator<Item = Line<'a>> {
        let lines = self.0.split(|byte| *byte == b'\n');
        let lines = lines.map(|line| line.strip_suffix(b"\r").unwrap_or(line));
        lines.filter(|line| !line.is_empty()).map(Line)
    }

    /// The session section and the first `count` media sections.
    #[must_use]
    pub fn with_streams(self, count: usize) -> Self {
        self.starts().nth(count).map_or(self, |end| Self(&self.0[..end]))
    }

    /// The media sections. Each begins with its `m=` line.
    pub fn streams(self) -> impl Iterator<Item = Self> {
        let ends = self.starts().skip(1).chain([self.0.len()]);
        self.starts().zip(ends).map(move |(start, end)| Self(&self.0[start..end]))
    }

    fn starts(self) -> impl Iterator<Item = usize> {
        let lines = std::iter::once(0).chain(memchr::memchr_iter(b'\n', self.0).map(|at| at + 1));
        lines.filter(move |at| self.0[*at..].starts_with(b"m="))
    }

    /// The first `m=` line that can be read.
    #[must_use]
    pub fn media(self) -> Option<MediaLine<'a>> {
        self.lines().find_map(Line::media)
    }

    /// The first IP address of a `c=` line.
    #[must_use]
    pub fn address(self) -> Option<IpAddr> {
        self.lines().find_map(Line::address)
    }

    /// The values of the attributes of this name.
    pub fn attributes(self, name: &str) -> impl Iterator<Item = &'a str> {
        self.lines().filter_map(move |line| line.attribute(name))
    }

    /// Whether there is an attribute of this name.
    #[must_use]
    pub fn has(self, name: &str) -> bool {
        self.attributes(name).next().is_some()
    }

    /// Whether its author sends audio (§6.7).
    #[must_use]
    pub fn sends_audio(self) -> bool {
        matches!(self.audio_direction(), Some("sendrecv" | "sendonly"))
    }

    /// Whether its author wants to be sent audio (§6.7).
    #[must_use]
    pub fn takes_audio(self) -> bool {
        matches!(self.audio_direction(), Some("sendrecv" | "recvonly"))
    }

    /// The first stream of audio that is not rejected.
    #[must_use]
    pub fn audio(self) -> Option<Self> {
        self.streams().find(|it| it.media().is_some_and(|it| it.kind == "audio" && it.port != 0))
    }

    fn audio_direction(self) -> Option<&'static str> {
        let mut lines = self.audio()?.lines().chain(self.with_streams(0).lines());
        Some(lines.find_map(Line::direction).unwrap_or("sendrecv"))
    }

    /// The payload type and the encoding of each `a=rtpmap` (§6.6).
    pub fn rtpmaps(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.attributes("rtpmap").map(first_word)
    }

    /// The payload type of DTMF at 8 kHz (RFC 4733).
    #[must_use]
    pub fn dtmf(self) -> Option<&'a str> {
        let is_dtmf = |name: &str| name.to_ascii_lowercase().starts_with("telephone-event/8000");
        self.rtpmaps().find(|(_, name)| is_dtmf(name)).map(|(number, _)| number)
    }
}

impl<'a> Line<'a> {
    /// Whether it has this letter before its `=`.
    #[must_use]
    pub fn is(self, kind: u8) -> bool {
        self.0.starts_with(&[kind, b'='])
    }

    fn value(self, kind: u8) -> Option<&'a str> {
        str::from_utf8(self.0.strip_prefix(&[kind, b'='])?.trim_ascii()).ok()
    }

    /// Its value if it is this attribute, in any case; empty for a flag.
    #[must_use]
    pub fn attribute(self, name: &str) -> Option<&'a str> {
        let all = self.0.strip_prefix(b"a=")?.trim_ascii_start();
        let (found, rest) = all.split_at_checked(name.len())?;
        match rest {
            _ if !found.eq_ignore_ascii_case(name.as_bytes()) => None,
            [] => Some(""),
            [b':' | b' ' | b'\t', value @ ..] => str::from_utf8(value.trim_ascii()).ok(),
            _ => None,
        }
    }

    /// The direction that it states (§6.7).
    #[must_use]
    pub fn direction(self) -> Option<&'static str> {
        let all = ["sendrecv", "sendonly", "recvonly", "inactive"];
        all.into_iter().find(|name| self.attribute(name).is_some())
    }

    /// Its fields if it is an `m=` line.
    #[must_use]
    pub fn media(self) -> Option<MediaLine<'a>> {
        let (kind, rest) = first_word(self.value(b'm')?);
        let (ports, rest) = first_word(rest);
        let (protocol, formats) = first_word(rest);
        let port = ports.split('/').next()?.parse().ok()?;
        (!protocol.is_empty()).then_some(MediaLine { kind, port, protocol, formats })
    }

    /// Its IP address if it is a `c=` line (§5.7); `None` for a host name.
    #[must_use]
    pub fn address(self) -> Option<IpAddr> {
        connection(self.value(b'c')?)
    }

    /// Its port and its IP address if it is an `a=rtcp` (RFC 3605).
    #[must_use]
    pub fn rtcp(self) -> Option<(u16, Option<IpAddr>)> {
        let (port, rest) = first_word(self.attribute("rtcp")?);
        Some((port.parse().ok().filter(|port| *port != 0)?, connection(rest)))
    }
}

fn first_word(text: &str) -> (&str, &str) {
    text.split_once([' ', '\t']).map_or((text, ""), |(word, rest)| (word, rest.trim_ascii_start()))
}

/// The address of `IN IP4 192.0.2.1`. Some phones put an IPv6 address in brackets.
fn connection(text: &str) -> Option<IpAddr> {
    let address = text.split_ascii_whitespace().next_back()?.split('/').next()?;
    address.trim_matches(['[', ']']).parse().ok().map(|ip: IpAddr| ip.to_canonical())
}

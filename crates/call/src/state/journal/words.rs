//! The texts of events: numbers, reasons and codecs. Each is cut to a bounded length.

use sip_message::{HeaderName, Headers, Uri};
use telephone::{Format, Number, Plan};

use crate::message::sdp::reader::Sdp;
use crate::setting::Setting;
use crate::setting::trunk::Trunk;

/// The longest text of an event.
const TEXT_BYTES_MAX: usize = 256;

pub(crate) fn text(bytes: &[u8]) -> String {
    let bytes = &bytes[..bytes.len().min(TEXT_BYTES_MAX)];
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes).into(), String::from)
}

pub(crate) fn call_id(headers: &Headers) -> String {
    headers.get(&HeaderName::CallId).map(|id| text(id)).unwrap_or_default()
}

/// A reason phrase, and the Reason (RFC 3326) or the Warning of its message.
pub(super) fn reason(phrase: &[u8], headers: &Headers) -> Option<String> {
    if phrase.is_empty() {
        return headers.get(&HeaderName::Reason).map(|cause| text(cause));
    }
    Some(match headers.get(&HeaderName::Reason).or_else(|| headers.get(&HeaderName::Warning)) {
        Some(cause) => format!("{} ({})", text(phrase), text(cause)),
        None => text(phrase),
    })
}

/// The first audio codec of a session description. RFC 3551 §6 has the static payload types.
pub(super) fn codec(body: &[u8]) -> Option<String> {
    // Each answered call passes here, so only a dynamic payload type has the lines read one by one.
    let mut starts = memchr::memchr_iter(b'm', body);
    let start = starts.find(|at| body[at.saturating_sub(1)..].starts_with(b"\nm=audio "))?;
    let from_audio = &body[start..];
    let name = match from_audio.split(u8::is_ascii_whitespace).nth(3)? {
        b"0" => "PCMU",
        b"8" => "PCMA",
        b"9" => "G722",
        b"18" => "G729",
        first => {
            let audio = Sdp(body).streams().find(|stream| stream.0.starts_with(b"m=audio "))?;
            audio.rtpmaps().find(|(number, _)| number.as_bytes() == first)?.1.split('/').next()?
        }
    };
    Some(text(name.as_bytes()))
}

/// How the numbers of a leg are written.
#[derive(Clone, Copy)]
pub(crate) struct Spelling {
    plan: Plan,
    format: Option<Format>,
}

impl Spelling {
    pub(crate) fn of(trunk: Option<&Trunk>, setting: &Setting) -> Self {
        if let Some((format, plan)) = trunk.and_then(|trunk| trunk.format) {
            return Self { plan, format: Some(format) };
        }
        let plan = setting.rules.as_ref().map(|rules| rules.plan).unwrap_or_default();
        Self { plan, format: None }
    }

    /// The public number of a URI, in E.164.
    pub(crate) fn public(self, uri: &Uri) -> Option<String> {
        let mut number = Number::in_uri(uri, self.plan)?;
        if let Some(format) = self.format {
            number = number.sent_as(format);
        }
        number.is_public().then(|| text(number.canonical().as_bytes()))
    }

    /// The public number of a URI, or else its name.
    pub(crate) fn party(self, uri: &Uri) -> String {
        self.public(uri).unwrap_or_else(|| name(uri))
    }
}

/// The user part of a URI, or else all behind its scheme, without parameters.
pub(crate) fn name(uri: &Uri) -> String {
    let user = uri.decoded_user();
    let name = user.as_deref().or_else(|| uri.as_bytes().get(uri.scheme().len() + 1..));
    text(name.unwrap_or_default().split(|byte| *byte == b';').next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_codec_is_the_first_format_of_the_first_audio_stream() {
        let codec = |media: &str| super::codec(format!("v=0\r\ns=m=audio \r\n{media}").as_bytes());
        assert_eq!(codec("m=video 2 RTP/AVP 9\r\nm=audio 4 RTP/AVP 8\r\n").unwrap(), "PCMA");
        assert_eq!(codec("m=audio 4 RTP/AVP 96 0\na=rtpmap:96 opus/48000/2\n").unwrap(), "opus");
        assert_eq!(codec("m=audio 4\r\n"), None);
    }
}

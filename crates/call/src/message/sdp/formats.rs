//! Reads and changes the formats and the direction of the first stream of audio (RFC 3264 §5.1).

use bytes::Bytes;

use super::reader::{Line, MediaLine, Sdp};

/// The static payload types of the codecs that relays convert (RFC 3551 §6).
const STATIC: [(u8, &str); 4] = [(0, "PCMU"), (8, "PCMA"), (9, "G722"), (18, "G729")];
/// The clock rate of those codecs.
pub(crate) const NARROW: u32 = 8_000;
/// RTP has no more payload types.
const FORMATS_MAX: usize = 128;

/// One payload type of a stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Format<'a> {
    pub(crate) number: u8,
    /// The name of its encoding, which is empty if it is not known.
    pub(crate) name: &'a str,
    pub(crate) rate: u32,
}

impl Format<'_> {
    /// Whether it carries DTMF (RFC 4733).
    pub(crate) fn is_event(&self) -> bool {
        self.name.eq_ignore_ascii_case("telephone-event")
    }
}

/// The formats, the preferred one first.
pub(crate) fn of(sdp: &[u8]) -> Vec<Format<'_>> {
    let Some(audio) = Sdp(sdp).audio() else { return Vec::new() };
    let maps: Vec<_> = audio.rtpmaps().take(FORMATS_MAX).collect();
    let format = |word: &str| {
        let number = word.parse().ok()?;
        let mapped = maps.iter().find(|map| map.0 == word).map(|map| map.1);
        let fixed = STATIC.iter().find(|codec| codec.0 == number).map(|codec| codec.1);
        let mut parts = mapped.or(fixed).unwrap_or_default().split('/');
        let name = parts.next()?;
        let rate = parts.next().and_then(|rate| rate.parse().ok()).unwrap_or(NARROW);
        Some(Format { number, name, rate })
    };
    let words = audio.media().map_or("", |media| media.formats).split_ascii_whitespace();
    words.take(FORMATS_MAX).filter_map(format).collect()
}

/// The formats that carry DTMF.
pub(crate) fn events(sdp: &[u8]) -> Vec<Format<'_>> {
    of(sdp).into_iter().filter(Format::is_event).collect()
}

/// The SDP without the formats that are `dropped`, and with `added` as its last one.
pub(crate) fn changed(sdp: &[u8], dropped: &[Format<'_>], added: Option<Format<'_>>) -> Bytes {
    let is_dropped = |word: &str| dropped.iter().any(|format| word.parse() == Ok(format.number));
    let map = added.map(|it| format!("a=rtpmap:{} {}/{}\r\n", it.number, it.name, it.rate));
    with_audio(sdp, &map.unwrap_or_default(), |line| {
        if let Some(MediaLine { kind, port, protocol, formats }) = line.media() {
            let kept = formats.split_ascii_whitespace().filter(|word| !is_dropped(word));
            let mut words: Vec<String> = kept.map(str::to_owned).collect();
            words.extend(added.map(|format| format.number.to_string()));
            return Some(format!("m={kind} {port} {protocol} {}", words.join(" ")).into());
        }
        let value = ["rtpmap", "fmtp", "rtcp-fb"].iter().find_map(|name| line.attribute(name));
        let number = value.and_then(|value| value.split_ascii_whitespace().next());
        if number.is_some_and(is_dropped) { None } else { Some(line.0.to_vec()) }
    })
}

/// The SDP with another direction, such as `sendonly`.
pub(crate) fn directed(sdp: &[u8], direction: &str) -> Bytes {
    let last = format!("a={direction}\r\n");
    with_audio(sdp, &last, |line| line.direction().is_none().then(|| line.0.to_vec()))
}

/// Replaces or drops each line of the stream, and appends `last` to it.
fn with_audio(sdp: &[u8], last: &str, change: impl Fn(Line<'_>) -> Option<Vec<u8>>) -> Bytes {
    let mut audio = Sdp(sdp).audio();
    let mut out = Sdp(sdp).with_streams(0).0.to_vec();
    for stream in Sdp(sdp).streams() {
        if audio.take_if(|audio| *audio == stream).is_none() {
            out.extend_from_slice(stream.0);
            continue;
        }
        for line in stream.lines().filter_map(&change) {
            out.extend_from_slice(&line);
            out.extend_from_slice(b"\r\n");
        }
        out.extend_from_slice(last.as_bytes());
    }
    out.into()
}

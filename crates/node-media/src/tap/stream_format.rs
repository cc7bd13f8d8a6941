//! The messages on the WebSocket of a copy: raw samples, or the JSON of Twilio's Media Streams.

use audio_codec_algorithms::{decode_ulaw, encode_ulaw};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use call::media::order::Verb;
use interface::StreamFormat;
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use super::rtp::SAMPLES_PER_MS;

const MARK_BYTES_MAX: usize = 256;
const ACCOUNT: &str = "rehome";

/// What a server has sent.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Said {
    Audio(Vec<i16>),
    Mark(String),
    Clear,
}

/// The writer and reader of one connection.
pub(super) struct Format {
    pub(super) is_twilio: bool,
    call: String,
    stream: String,
    sequence: u64,
    chunks: u64,
    samples: usize,
    /// The first half of a sample, at which a raw message has ended.
    odd_byte: Option<u8>,
}

impl Format {
    pub(super) fn new(verb: &Verb, instance: u64) -> Self {
        Self {
            is_twilio: verb.options.format == Some(StreamFormat::Twilio),
            call: verb.call.clone(),
            stream: format!("MZ{instance:032x}"),
            sequence: 0,
            chunks: 0,
            samples: 0,
            odd_byte: None,
        }
    }

    /// `None` in the raw format, which has nothing but audio.
    fn event(&mut self, name: &str, body: impl std::fmt::Display) -> Option<Message> {
        self.sequence += 1;
        let Self { sequence, stream, .. } = self;
        let head = format!(r#""sequenceNumber":"{sequence}","streamSid":"{stream}""#);
        self.is_twilio.then(|| format!(r#"{{"event":"{name}",{head},"{name}":{body}}}"#).into())
    }

    /// Bots that are written for Twilio pass on nothing of `start` but its ids and parameters.
    pub(super) fn start(&mut self, verb: &Verb, is_resumed: bool) -> Vec<Message> {
        let mut parameters = verb.options.parameters.clone();
        parameters.entry("leg".into()).or_insert(verb.leg.clone());
        parameters.insert("resumed".into(), is_resumed.to_string());
        let start = json!({
            "accountSid": ACCOUNT, "callSid": self.call, "streamSid": self.stream,
            "tracks": ["inbound"], "customParameters": parameters,
            "mediaFormat": { "encoding": "audio/x-mulaw", "sampleRate": 8_000, "channels": 1 },
        });
        let connected = r#"{"event":"connected","protocol":"Call","version":"1.0.0"}"#;
        self.event("start", start).map(|start| vec![connected.into(), start]).unwrap_or_default()
    }

    pub(super) fn media(&mut self, samples: &[i16]) -> Option<Message> {
        if !self.is_twilio {
            return Some(Message::Binary(samples.iter().flat_map(|it| it.to_le_bytes()).collect()));
        }
        let payload = STANDARD.encode(Vec::from_iter(samples.iter().copied().map(encode_ulaw)));
        let (chunk, ms) = (self.chunks + 1, self.samples / SAMPLES_PER_MS);
        (self.chunks, self.samples) = (chunk, self.samples + samples.len());
        let place = format_args!(r#""track":"inbound","chunk":"{chunk}","timestamp":"{ms}""#);
        self.event("media", format_args!(r#"{{{place},"payload":"{payload}"}}"#))
    }

    pub(super) fn dtmf(&mut self, key: char) -> Option<Message> {
        self.event("dtmf", json!({ "track": "inbound_track", "digit": key }))
    }

    pub(super) fn mark(&mut self, name: &str) -> Option<Message> {
        self.event("mark", json!({ "name": name }))
    }

    pub(super) fn stop(&mut self) -> Option<Message> {
        self.event("stop", json!({ "accountSid": ACCOUNT, "callSid": self.call }))
    }

    /// `None` for a message that means nothing here.
    pub(super) fn read(&mut self, message: &Message) -> Option<Said> {
        if let (Message::Binary(bytes), false) = (message, self.is_twilio) {
            let bytes = [self.odd_byte.as_slice(), bytes].concat();
            let (samples, rest) = bytes.as_chunks();
            self.odd_byte = rest.first().copied();
            return Some(Said::Audio(samples.iter().copied().map(i16::from_le_bytes).collect()));
        }
        let said: Value = serde_json::from_str(message.to_text().ok()?).ok()?;
        match said["event"].as_str().or(said["action"].as_str())? {
            "media" => {
                let bytes = STANDARD.decode(said["media"]["payload"].as_str()?).ok()?;
                Some(Said::Audio(bytes.into_iter().map(decode_ulaw).collect()))
            }
            "mark" => {
                let name = said["mark"]["name"].as_str()?;
                (name.len() <= MARK_BYTES_MAX).then(|| Said::Mark(name.into()))
            }
            "clear" => Some(Said::Clear),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_may_be_split_between_two_raw_messages() {
        let mut format = Format::new(&Verb::default(), 1);
        let said = [vec![1, 0, 2], vec![1]].map(|it| format.read(&Message::binary(it)));
        assert_eq!(said, [Some(Said::Audio(vec![1])), Some(Said::Audio(vec![258]))]);
        assert_eq!(format.read(&r#"{"action": "clear"}"#.into()), Some(Said::Clear));
        assert_eq!(format.read(&r#"{"event": "media", "media": {"payload": "?"}}"#.into()), None);
    }
}

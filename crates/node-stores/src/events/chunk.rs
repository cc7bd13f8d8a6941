//! A chunk holds events with consecutive positions of one log, as compressed lines of JSON.
//!
//! Stores keep, index and exchange whole chunks, because a row for each event would cost more than
//! its call. A chunk's position is that of its last event.

use std::cell::RefCell;

use admin_api::call_event::CallEvent;
use admin_api::feed::Run;
use zstd::bulk::{Compressor, Decompressor};

use super::StoreError;

/// Whoever wants one event has to inflate its whole chunk.
pub(super) const EVENTS_MAX: usize = 128;
/// No chunk of ours inflates to more.
const TEXT_BYTES_MAX: u64 = 32 << 20;

/// Text that most events have, for chunks that are too small to repeat themselves. Stored chunks
/// need these very bytes, so they must never change.
const DICTIONARY: &str = concat!(
    r#""type":"routed","application":"menu","kind":"queue","name":"","outcome":null,"waited_ms":"#,
    r#""type":"quality","leg":1,"trunk":null,"codec":"PCMA","packets_in":0,"packets_out":0,"#,
    r#""loss_percent":0.0,"jitter_ms":0.0,"mos":4.4}"type":"trunk_leg","direction":"out","#,
    r#""trunk":"","payer":"sip:","begun_ms":1,"rang_ms":1,"answered_ms":1,"ended_ms":1,"#,
    r#""emergency":false,"estimated":false}"type":"ended","leg":0,"why":"bye","status":null,"#,
    r#""reason":null,"ended_by":"caller","duration_ms":"type":"attempt","leg":1,"to":"+","#,
    r#""trunk":null,"address":"type":"admitted","leg":0,"from":"+","to":"","call_id":"","#,
    r#""user":"sip:","trunk":null,"source":":5060","hairpin":false,"emergency":false}"#,
    r#""type":"rang","leg":1,"type":"answered","leg":1,"codec":null}{"id":"","rank":"0000000","#,
    r#""conversation":"","key":"","at_ms":1,"order":0,"site":1,"tenant":""#,
);

thread_local! {
    static COMPRESSOR: RefCell<Compressor<'static>> = RefCell::new(compressor());
    static DECOMPRESSOR: RefCell<Decompressor<'static>> = RefCell::new(
        Decompressor::with_dictionary(DICTIONARY.as_bytes()).expect("any text is a dictionary"),
    );
}

fn compressor() -> Compressor<'static> {
    let made = Compressor::with_dictionary(1, DICTIONARY.as_bytes());
    let mut compressor = made.expect("any text is a dictionary");
    compressor.include_checksum(true).expect("every zstd has checksums");
    compressor
}

/// An inflated chunk.
pub(super) struct Chunk {
    pub(super) position: u64,
    text: String,
}

impl Chunk {
    pub(super) fn inflate(position: u64, body: &[u8]) -> Result<Self, StoreError> {
        let damaged = || StoreError::Damaged(format!("the chunk at {position} cannot be read"));
        let Ok(Some(size @ 1..=TEXT_BYTES_MAX)) = zstd::zstd_safe::get_frame_content_size(body)
        else {
            return Err(damaged());
        };
        let bytes = DECOMPRESSOR.with_borrow_mut(|zstd| zstd.decompress(body, size as usize));
        let text = String::from_utf8(bytes.map_err(|_| damaged())?).map_err(|_| damaged())?;
        Ok(Self { position, text })
    }

    /// The line of each event, with its position.
    pub(super) fn lines(&self) -> impl Iterator<Item = (u64, &str)> {
        let first = (self.position + 1).saturating_sub(self.text.lines().count() as u64);
        (first..).zip(self.text.lines())
    }

    /// The events whose line has this text. Looking for it is much cheaper than parsing.
    pub(super) fn events_with(&self, text: &str) -> Vec<(u64, CallEvent)> {
        let lines = self.lines().filter(|(_, line)| line.contains(text));
        lines.filter_map(|(position, line)| Some((position, parse(line)?))).collect()
    }
}

/// `None` for a line that only a later release can read. It stays in its chunk.
pub(super) fn parse(line: &str) -> Option<CallEvent> {
    serde_json::from_str(line).ok()
}

pub(super) fn pack(events: &[CallEvent]) -> Result<Vec<u8>, StoreError> {
    let mut text = Vec::with_capacity(400 * events.len());
    for event in events {
        serde_json::to_writer(&mut text, event)?;
        text.push(b'\n');
    }
    compress(&text)
}

pub(super) fn compress(text: &[u8]) -> Result<Vec<u8>, StoreError> {
    Ok(COMPRESSOR.with_borrow_mut(|zstd| zstd.compress(text))?)
}

/// The form in which chunks travel: a line of JSON with the runs, in which each chunk is given by
/// its length, and then the bytes of all chunks.
pub(super) fn encode(runs: Vec<Run<Vec<u8>>>) -> Result<Vec<u8>, StoreError> {
    let mut head = Vec::new();
    let mut bodies = vec![b'\n'];
    for Run { span, events, more } in runs {
        let mut lengths = Vec::new();
        for (position, body) in events {
            lengths.push((position, body.len()));
            bodies.extend(body);
        }
        head.push(Run { span, events: lengths, more });
    }
    Ok([serde_json::to_vec(&head)?, bodies].concat())
}

/// Reads what [`encode`] has written.
pub(super) fn decode(bytes: &[u8]) -> Option<Vec<Run<&[u8]>>> {
    let (head, mut rest) = bytes.split_at(bytes.iter().position(|byte| *byte == b'\n')? + 1);
    let mut runs = Vec::new();
    for Run { span, events, more } in serde_json::from_slice::<Vec<Run<usize>>>(head).ok()? {
        let mut chunks = Vec::new();
        let mut before = span.after;
        for (position, length) in events {
            if position <= before {
                return None;
            }
            before = position;
            chunks.push((position, rest.split_off(..length)?));
        }
        let is_name = span.log.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        if !is_name || before > span.through || span.through > super::database::POSITION_MAX {
            return None;
        }
        runs.push(Run { span, events: chunks, more });
    }
    Some(runs)
}

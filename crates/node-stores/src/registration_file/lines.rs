//! The form of the file of registrations: a title, and then one line for each change of a user.
//!
//! A line is Base64 of a checksum, the wall clock's time and the user's record. The last line of a
//! user counts. Each line begins with its line break, so a torn one does no harm to the next.

use std::collections::BTreeMap;
use std::io::{self, BufRead};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::{Buf, BufMut, Bytes, BytesMut};
use call::Call;
use node_base::clock::Clock;
use tier_protocol::Record;
use vocab::{TokenSecret, WallTime};

pub(super) const TITLE: &str = "Rehome registrations 1";

/// What a file holds.
#[derive(Default)]
pub(super) struct Found {
    /// Without what has expired, and with times that count from the moment of reading.
    pub(super) records: Vec<Record>,
    pub(super) damaged: u64,
    /// The number of the first line that is.
    pub(super) first_damaged: Option<u64>,
}

pub(super) fn line(record: &Record, secret: &TokenSecret, now: WallTime) -> String {
    let mut bytes = BytesMut::with_capacity(record.body_bytes() + 128);
    bytes.put_u64(0);
    bytes.put_u64(now.0);
    record.encode(&mut bytes);
    let (sum, rest) = bytes.split_at_mut(size_of::<u64>());
    sum.copy_from_slice(&checksum(rest, secret).to_be_bytes());
    let mut line = String::with_capacity(bytes.len() * 4 / 3 + 8);
    line.push('\n');
    STANDARD.encode_string(&bytes, &mut line);
    line
}

/// Keyed, because the keys of records are: under another secret nobody would find them.
fn checksum(bytes: &[u8], secret: &TokenSecret) -> u64 {
    secret.authenticate(&[b"keep file", bytes])
}

pub(super) fn read(file: impl BufRead, secret: &TokenSecret, now: WallTime) -> io::Result<Found> {
    let (mut found, mut newest) = (Found::default(), BTreeMap::new());
    let mut is_ours = false;
    for (number, line) in (1..).zip(file.split(b'\n')) {
        let line = line?;
        let line = line.trim_ascii();
        if let Some(record) = record(line, secret, now) {
            newest.insert(record.header.key, record);
        } else if line.ends_with(TITLE.as_bytes()) {
            is_ours = true;
        } else if !line.is_empty() {
            // A loss of power can leave zeros, or the beginning of the title.
            is_ours |= line.iter().all(|byte| *byte == 0) || TITLE.as_bytes().starts_with(line);
            found.damaged += 1;
            found.first_damaged.get_or_insert(number);
        }
    }
    if found.damaged > 0 && !is_ours && newest.is_empty() {
        return Err(io::Error::other(
            "this is no file of registrations, or nothing is left of it. It was not changed: \
             name another file, or remove it, and phones are reached again when they next register",
        ));
    }
    found.records = newest.into_values().filter_map(remaining).collect();
    Ok(found)
}

fn record(line: &[u8], secret: &TokenSecret, now: WallTime) -> Option<Record> {
    let mut bytes = Bytes::from(STANDARD.decode(line).ok()?);
    bytes.try_get_u64().ok().filter(|sum| *sum == checksum(&bytes, secret))?;
    let written = bytes.try_get_u64().ok()?;
    let mut record = Record::decode(bytes).ok()?;
    // A clock that was set back makes no registration longer than it was granted.
    record.header.age = Duration::from_millis(now.0.saturating_sub(written));
    Some(record)
}

fn remaining(Record { mut header, crossing, local }: Record) -> Option<Record> {
    let now = Clock::start().now();
    let (call, _) =
        Call::decode(header.key, header.schema, &crossing, &local, header.age, now).ok()?;
    let encoded = call::registrations::remaining(&call, now)?.encode(now, &[]);
    (header.schema, header.age) = (encoded.schema, Duration::ZERO);
    header.crossing_deadline = encoded.crossing_deadline;
    Some(Record { header, crossing: encoded.crossing, local }.trimmed())
}

//! Made-up calls of a hundred tenants to mobile phones, in the form in which stores exchange them.

use std::ops::Range;
use std::time::{SystemTime, UNIX_EPOCH};

use serde_json::json;

const LOG: &str = "2-bench";
const CALL_EVERY_MS: u64 = 1_000;
const CALLS_IN_CHUNK: usize = 10;
const CALLS_IN_REQUEST: usize = 4_000;
/// Each mobile is called so often, so that a search finds as many calls at both sizes.
const CALLS_OF_NUMBER: u64 = 10;

pub(super) struct Calls {
    pub(super) count: u64,
    first_ms: u64,
}

/// A number that looks random, and so does not compress.
pub(super) fn scattered(n: u64) -> u64 {
    let mixed = (n + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 1
}

pub(super) fn conversation(call: u64) -> String {
    format!("{:016x}", scattered(call))
}

pub(super) fn tenant(call: u64) -> String {
    format!("t{}.test", call % 100)
}

impl Calls {
    pub(super) fn until_now(count: u64) -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self { count, first_ms: now.as_millis() as u64 - count * CALL_EVERY_MS }
    }

    pub(super) fn begun_ms(&self, call: u64) -> u64 {
        self.first_ms + call * CALL_EVERY_MS
    }

    /// The called number, without a prefix.
    pub(super) fn mobile(&self, call: u64) -> String {
        format!("171{:07}", call % (self.count / CALLS_OF_NUMBER) * 7_919 % 10_000_000)
    }

    pub(super) fn cursor_before(&self, call: u64) -> String {
        format!("v1.{LOG}_{:x}.z", self.begun_ms(call) * 1_000)
    }

    /// The bodies of the requests that fill a store.
    pub(super) fn requests(&self) -> impl Iterator<Item = Result<Vec<u8>, String>> {
        parts(0..self.count, CALLS_IN_REQUEST).map(|calls| {
            let span =
                json!({ "log": LOG, "after": 0, "through": self.begun_ms(calls.end) * 1_000 });
            let mut lengths = Vec::new();
            let mut bodies = Vec::new();
            for chunk in parts(calls, CALLS_IN_CHUNK) {
                let position = self.begun_ms(chunk.end) * 1_000;
                let text: String = chunk.map(|call| self.lines(call)).collect();
                let body = zstd::bulk::compress(text.as_bytes(), 1).map_err(|it| it.to_string())?;
                lengths.push((position, body.len()));
                bodies.extend(body);
            }
            let head = json!([{ "span": span, "events": lengths, "more": true }]);
            Ok([format!("{head}\n").into_bytes(), bodies].concat())
        })
    }

    fn lines(&self, call: u64) -> String {
        let random = |salt: u64| format!("{:016x}", scattered(call + (salt << 40)));
        let key = random(1) + &random(2);
        let tenant = tenant(call);
        let begun_ms = self.begun_ms(call);
        let user = format!(r#""sip:{}@{tenant}""#, 10 + call % 89);
        let to = format!(r#""to":"+49{}""#, self.mobile(call));
        let from = format!(r#""from":"+4930555{:04}""#, call % 8_900);
        let trunk = format!(r#""leg":1,"trunk":"carrier","call_id":"{}{}""#, random(3), random(4));
        let end =
            r#""why":"bye","status":null,"reason":null,"ended_by":"caller","duration_ms":500"#;
        let sound = format!(r#""packets_in":{0},"packets_out":{0},"mos":4.3"#, call % 9_973);
        let times = format!(
            r#""begun_ms":{begun_ms},"answered_ms":{},"ended_ms":{}"#,
            begun_ms + 300,
            begun_ms + 800
        );
        let events = [
            format!(r#""admitted","leg":0,{from},{to},"user":{user},"call_id":"{}""#, random(5)),
            format!(r#""attempt",{to},{trunk}"#),
            r#""rang","leg":1"#.into(),
            r#""rang","leg":0"#.into(),
            r#""answered","leg":1,"codec":"PCMA""#.into(),
            r#""answered","leg":0,"codec":"PCMA""#.into(),
            format!(r#""ended","leg":0,{end}"#),
            format!(r#""ended","leg":1,{end}"#),
            format!(
                r#""trunk_leg","direction":"out",{trunk},{from},{to},"payer":{user},{end},{times}"#
            ),
            format!(r#""quality","leg":0,{sound}"#),
            format!(r#""quality","leg":1,"trunk":"carrier",{sound}"#),
        ];
        let subject =
            format!(r#""conversation":"{}","key":"{key}","tenant":"{tenant}""#, conversation(call));
        let mut text = String::new();
        for (order, what) in (0..).zip(events) {
            let at_ms: u64 = begun_ms + order * 90;
            text += &format!(r#"{{"id":"{key}-{order}","rank":"{at_ms:012x}",{subject},"#);
            text += &format!("\"at_ms\":{at_ms},\"order\":0,\"site\":2,\"type\":{what}}}\n");
        }
        text
    }
}

fn parts(all: Range<u64>, size: usize) -> impl Iterator<Item = Range<u64>> {
    let end = all.end;
    all.step_by(size).map(move |start| start..end.min(start + size as u64))
}

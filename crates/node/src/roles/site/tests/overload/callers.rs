//! Callers who hang up as soon as they are answered, and their callee.
//!
//! Only an INVITE is repeated, so a call in which any other message is lost stays unfinished.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use balancer::Shedding;
use bytes::Bytes;
use edge::scan::lines_called;
use vocab::Instant;

use super::PHONES;

const T1: Duration = Duration::from_millis(500);
const EMERGENCY: &str = "112";
/// The ACK of an answer goes to another URI.
pub(super) const ACK_OF_REFUSAL: &[u8] = b"ACK sip:4711@";

#[derive(Debug, Default)]
pub(super) struct Counts {
    /// Calls whose BYE was answered.
    pub(super) ended: u32,
    /// The emergency calls among them.
    pub(super) emergencies: u32,
}

#[derive(Default)]
pub(super) struct Callers {
    dialled: u32,
    /// When the INVITE of a call is sent, and the time until its next copy.
    invites: BTreeMap<(Instant, u32), Duration>,
    heard: BTreeSet<u32>,
    /// Calls that must come to their end: the answered ones, and all emergency calls.
    owed: BTreeSet<u32>,
    ended: BTreeSet<u32>,
    others: Vec<Bytes>,
    pub(super) counts: Counts,
}

fn number(call: u32) -> &'static str {
    if call.is_multiple_of(199) { EMERGENCY } else { "4711" }
}

fn request(call: u32, method: &str, user: &str, branch: &str, to: &str) -> Bytes {
    let cseq = if method == "BYE" { 2 } else { 1 };
    Bytes::from(format!(
        "{method} sip:{user}@127.0.0.1 SIP/2.0\r\n\
         Via: SIP/2.0/UDP {PHONES};branch=z9hG4bK{call}{branch}\r\nMax-Forwards: 70\r\n\
         From: <sip:a@a>;tag=a\r\nTo: {to}\r\nCall-ID: {call}\r\nCSeq: {cseq} {method}\r\n\
         Contact: <sip:a@{PHONES}>\r\n\r\n"
    ))
}

fn header<'a>(message: &'a [u8], name: &'a str) -> &'a str {
    str::from_utf8(lines_called(message, name.as_bytes(), b"").next().unwrap()).unwrap()
}

/// What the kernel's filter does with the INVITEs of a call.
fn is_dropped(call: u32, shedding: &Shedding) -> bool {
    let lot = f64::from(call.wrapping_mul(0x9e37_79b1)) / f64::from(u32::MAX);
    lot < shedding.share() && !shedding.spared().iter().any(|it| number(call).starts_with(it))
}

impl Callers {
    pub(super) fn dial(&mut self, now: Instant) {
        self.dialled += 1;
        self.invites.insert((now, self.dialled), T1);
        if number(self.dialled) == EMERGENCY {
            self.owed.insert(self.dialled);
        }
    }

    pub(super) fn give_up(&mut self) {
        self.invites.clear();
    }

    pub(super) fn unfinished(&self) -> usize {
        self.owed.difference(&self.ended).count()
    }

    /// The datagrams that reach the edge now.
    pub(super) fn take_due(&mut self, now: Instant, filter: Option<&Shedding>) -> Vec<Bytes> {
        let mut due = std::mem::take(&mut self.others);
        while let Some(first) = self.invites.first_entry()
            && first.key().0 <= now
        {
            let ((_, call), pause) = first.remove_entry();
            if self.heard.contains(&call) {
                continue;
            }
            self.invites.insert((now + pause, call), 2 * pause);
            if !filter.is_some_and(|shedding| is_dropped(call, shedding)) {
                due.push(request(call, "INVITE", number(call), "", "<sip:b@b>"));
            }
        }
        due
    }

    pub(super) fn hear(&mut self, message: &[u8]) {
        let Some(status) = message.strip_prefix(b"SIP/2.0 ") else { return self.answer(message) };
        let call = header(message, "Call-ID").parse().unwrap();
        let to = header(message, "To");
        self.heard.insert(call);
        match (&status[..3], header(message, "CSeq")) {
            (b"100", _) => {}
            (b"503", "1 INVITE") => self.others.push(request(call, "ACK", number(call), "", to)),
            (b"200", "1 INVITE") => {
                self.owed.insert(call);
                self.others.extend(["ACK", "BYE"].map(|it| request(call, it, "b", it, to)));
            }
            (b"200", "2 BYE") => {
                if self.ended.insert(call) {
                    self.counts.ended += 1;
                    self.counts.emergencies += u32::from(number(call) == EMERGENCY);
                }
            }
            _ => panic!("a caller hears {}", String::from_utf8_lossy(message)),
        }
    }

    fn answer(&mut self, request: &[u8]) {
        if request.starts_with(b"ACK ") {
            return;
        }
        let echoed = ["Via", "From", "Call-ID", "CSeq"];
        let echoed = echoed.map(|name| format!("{name}: {}\r\n", header(request, name))).concat();
        let own = format!("To: <sip:b@b>;tag=b\r\nContact: <sip:b@{PHONES}>\r\n");
        self.others.push(format!("SIP/2.0 200 OK\r\n{echoed}{own}\r\n").into());
    }
}

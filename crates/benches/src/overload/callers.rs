//! Callers who cost far less than SIPp, so that one thread offers ten times what a server carries.
//!
//! A call is that of `uac_hold.xml`: INVITE, 180, 200, ACK, one second, BYE, 200. Requests are
//! repeated as RFC 3261 says. Each call has another caller, so a Retry-After holds nothing back.
//!
//! They do not use the shared phone of `user-agent`, which parses and keeps every message: at that
//! cost the callers would be overloaded before the server is.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::net::{SocketAddr, UdpSocket};
use std::ops::Range;
use std::time::{Duration, Instant};

use super::callee::Callee;
use super::dialling::Dialling;
use super::text::{self, ALLOW, NO_BODY, T1, T2};

const HOLD: Duration = Duration::from_secs(1);
/// Of load before the time that counts, and after it. The last call that counts has its second,
/// and its BYE two more.
const MARGIN: Duration = Duration::from_secs(3);
/// Challenges cost so little that a server takes seconds of work before it notices an overload.
const LEAD_WITH_LOGIN: Duration = Duration::from_secs(8);
/// Callers who wait send as many INVITEs at once as are answered within this time.
const QUEUE: Duration = Duration::from_millis(100);
/// INVITEs between two looks at the sockets. Callers who are late offer less, which is printed.
const BURST_MAX: usize = 256;
const TICK: Duration = Duration::from_micros(500);
const START_WITHIN: Duration = Duration::from_secs(30);

/// When calls begin.
#[derive(Clone, Copy)]
pub(super) enum Pace {
    /// As soon as earlier ones are answered: the server always has work, and never too much.
    Waits,
    /// At this rate. Callers who obey RFC 7339 hold back the share that the server names, of
    /// their new calls alone.
    Offers { per_s: f64, obeys: bool },
}

/// What the time that counts came to.
pub(super) struct Outcome {
    /// Calls that were tried.
    pub(super) offered_per_s: f64,
    /// Those whose INVITE was not held back.
    pub(super) sent_per_s: f64,
    pub(super) refused_per_s: f64,
    /// Calls that were answered, and whose BYE got its 200.
    pub(super) good_per_s: f64,
    /// Of the calls that were answered, those whose BYE did.
    pub(super) within_percent: Option<f64>,
    /// From the first INVITE to the 200.
    pub(super) p99_ms: Option<f64>,
    /// Of the emergency calls, those that were answered.
    pub(super) emergency_percent: Option<f64>,
    /// The site of a deployment has lost calls to its standby.
    pub(super) has_failed_over: bool,
}

enum Call {
    Calling { since: Instant, is_heard: bool, proof: String },
    Answered { bye: String, counts: bool },
}

#[derive(Default)]
struct Counts {
    offered: u32,
    sent: u32,
    refused: u32,
    good: u32,
    emergencies: u32,
    emergencies_answered: u32,
    set_ups: Vec<Duration>,
}

struct Callers {
    socket: UdpSocket,
    at: SocketAddr,
    server: SocketAddr,
    dialling: Dialling,
    pace: Pace,
    began: Instant,
    counted: Range<Instant>,
    counts: Counts,
    calls: BTreeMap<u64, Call>,
    /// When a call sends its INVITE again (`false`) or its BYE, and the time until the next one.
    due: BinaryHeap<Reverse<(Instant, u64, bool, Duration)>>,
    tried: u64,
    calling: usize,
    /// How many may be calling, if they wait.
    window: f64,
    /// The newest `oc-seq`, its share, and until when that holds.
    advice: (f64, f64, Instant),
    with_body: String,
}

/// Loads the server for `seconds` and the margins.
pub(super) fn place(
    mut callee: Callee,
    server: SocketAddr,
    dialling: Dialling,
    pace: Pace,
    seconds: u32,
) -> Result<Outcome, String> {
    let buffer = &mut vec![0; 65_536];
    // Its calls are not those of the load, whose Call-IDs have another port.
    let mut first = Callers::new(server, dialling, Pace::Offers { per_s: 10.0, obeys: false }, 0)?;
    let deadline = Instant::now() + START_WITHIN;
    while !first.calls.values().any(|call| matches!(call, Call::Answered { .. })) {
        first.turn(&mut callee, buffer);
        if Instant::now() > deadline {
            return Err(format!("no call was answered within {START_WITHIN:?}"));
        }
    }
    let mut callers = Callers::new(server, dialling, pace, seconds)?;
    while Instant::now() < callers.counted.end + MARGIN {
        callers.turn(&mut callee, buffer);
    }
    let Counts { offered, sent, refused, good, emergencies, emergencies_answered, mut set_ups } =
        callers.counts;
    set_ups.sort_unstable();
    let per_s = |count: u32| f64::from(count) / f64::from(seconds);
    let p99 = set_ups.get(set_ups.len() * 99 / 100);
    Ok(Outcome {
        offered_per_s: per_s(offered),
        sent_per_s: per_s(sent),
        refused_per_s: per_s(refused),
        good_per_s: per_s(good),
        within_percent: p99.map(|_| 100.0 * f64::from(good) / set_ups.len() as f64),
        p99_ms: p99.map(|time| time.as_secs_f64() * 1e3),
        emergency_percent: (emergencies > 0)
            .then(|| 100.0 * f64::from(emergencies_answered) / f64::from(emergencies)),
        has_failed_over: false,
    })
}

impl Callers {
    fn new(
        server: SocketAddr,
        dialling: Dialling,
        pace: Pace,
        seconds: u32,
    ) -> Result<Self, String> {
        let ((socket, at), now) = (text::socket()?, Instant::now());
        let lead = if dialling == Dialling::Users { LEAD_WITH_LOGIN } else { MARGIN };
        Ok(Self {
            socket,
            at,
            server,
            dialling,
            pace,
            began: now,
            counted: now + lead..now + lead + Duration::from_secs(seconds.into()),
            counts: Counts::default(),
            calls: BTreeMap::new(),
            due: BinaryHeap::new(),
            tried: 0,
            calling: 0,
            window: 4.0,
            advice: (0.0, 0.0, now),
            with_body: text::with_body(),
        })
    }

    fn turn(&mut self, callee: &mut Callee, buffer: &mut [u8]) {
        let now = Instant::now();
        callee.turn(now, self.server, buffer);
        while let Some(response) = text::receive(&self.socket, buffer) {
            self.hear(Instant::now(), response);
        }
        self.repeat(now);
        for _ in 0..BURST_MAX {
            let is_due = match self.pace {
                Pace::Waits => (self.calling as f64) < self.window,
                Pace::Offers { per_s, .. } => {
                    (self.tried as f64) < per_s * (now - self.began).as_secs_f64()
                }
            };
            if !is_due {
                return std::thread::sleep(TICK);
            }
            self.begin(now);
        }
    }

    fn begin(&mut self, now: Instant) {
        self.tried += 1;
        let counts = u32::from(self.counted.contains(&now));
        self.counts.offered += counts;
        // Multiples of the golden ratio spread the calls that are held back evenly.
        let (_, share, until) = self.advice;
        if now < until && (self.tried as f64 * 0.618_033_988_749_895).fract() < share {
            return;
        }
        self.counts.sent += counts;
        if self.dialling.is_emergency(self.tried) {
            self.counts.emergencies += counts;
        }
        self.calling += 1;
        self.calls.insert(
            self.tried,
            Call::Calling { since: now, is_heard: false, proof: String::new() },
        );
        self.due.push(Reverse((now + T1, self.tried, false, T1 * 2)));
        text::send(&self.socket, &self.invite(self.tried, ""), self.server);
    }

    fn repeat(&mut self, now: Instant) {
        while self.due.peek().is_some_and(|Reverse((at, ..))| *at <= now)
            && let Some(Reverse((_, number, is_bye, after))) = self.due.pop()
        {
            let next = match self.calls.get(&number) {
                Some(Call::Calling { is_heard: false, proof, .. }) => {
                    text::send(&self.socket, &self.invite(number, proof), self.server);
                    after * 2
                }
                Some(Call::Answered { bye, .. }) if is_bye => {
                    text::send(&self.socket, bye, self.server);
                    (after * 2).min(T2)
                }
                Some(_) | None => continue,
            };
            self.due.push(Reverse((now + after, number, is_bye, next)));
        }
    }

    fn hear(&mut self, now: Instant, response: &str) -> Option<()> {
        let status: u16 = response.strip_prefix("SIP/2.0 ")?.get(..3)?.parse().ok()?;
        let number = text::value(response, "Call-ID:").split('-').next()?.parse().ok()?;
        if let Pace::Offers { obeys: true, .. } = self.pace {
            self.obey(now, text::value(response, "Via:"));
        }
        if text::value(response, "CSeq:").ends_with("BYE") {
            if status >= 200
                && let Some(Call::Answered { counts, .. }) = self.calls.remove(&number)
            {
                self.counts.good += u32::from(counts && status == 200);
            }
            return Some(());
        }
        if status >= 200 {
            text::send(&self.socket, &self.follow(number, "ACK", status, response), self.server);
        }
        if status == 407 {
            return self.log_in(number, response);
        }
        let Call::Calling { since, is_heard, .. } = self.calls.get_mut(&number)? else {
            return None;
        };
        *is_heard = true;
        let (took, counts) = (now - *since, self.counted.contains(&now));
        match status {
            ..200 => return Some(()),
            200..300 => {
                if self.dialling.is_emergency(number) && self.counted.contains(since) {
                    self.counts.emergencies_answered += 1;
                }
                let bye = self.follow(number, "BYE", status, response);
                self.calls.insert(number, Call::Answered { bye, counts });
                self.due.push(Reverse((now + HOLD, number, true, T1)));
                self.counts.set_ups.extend(counts.then_some(took));
            }
            _ => {
                self.calls.remove(&number);
                self.counts.refused += u32::from(counts);
            }
        }
        self.calling -= 1;
        // In a deployment a set-up also waits for its challenge, and twice for the other site.
        let queue = if self.dialling == Dialling::Users { 3 * QUEUE } else { QUEUE };
        self.window = (self.window + if took < queue { 0.1 } else { -0.1 }).max(4.0);
        Some(())
    }

    /// Answers the first challenge of a call. The timer of the first INVITE repeats the second.
    fn log_in(&mut self, number: u64, challenge: &str) -> Option<()> {
        let Call::Calling { proof, .. } = self.calls.get_mut(&number)? else { return None };
        if proof.is_empty() {
            let line = self.dialling.proof(number, self.server, challenge)?;
            proof.clone_from(&line);
            text::send(&self.socket, &self.invite(number, &line), self.server);
        }
        Some(())
    }

    /// RFC 7339 §5.4: only advice with a higher `oc-seq` counts.
    fn obey(&mut self, now: Instant, via: &str) -> Option<()> {
        let number = |name| via.split(';').find_map(|it| it.strip_prefix(name)?.parse().ok());
        let (seq, percent, valid_ms): (f64, f64, f64) =
            (number("oc-seq=")?, number("oc=")?, number("oc-validity=")?);
        if seq > self.advice.0 {
            self.advice = (seq, percent / 100.0, now + Duration::from_millis(valid_ms as u64));
        }
        Some(())
    }

    /// The lines that all requests of a call have. The INVITE's branch ends with nothing.
    fn head(&self, number: u64, (method, uri): (&str, &str), cseq: u32, branch: &str) -> String {
        let (at, port) = (self.at, self.at.port());
        let oc = match self.pace {
            Pace::Offers { obeys: true, .. } => ";oc;oc-algo=\"loss\"",
            Pace::Offers { .. } | Pace::Waits => "",
        };
        let from = self.dialling.caller(number, at, self.server);
        format!(
            "{method} {uri} SIP/2.0\r\n\
             Via: SIP/2.0/UDP {at};branch=z9hG4bK-{port}-{number}-{cseq}{branch};rport{oc}\r\n\
             Max-Forwards: 70\r\nFrom: <{from}>;tag=c{number}\r\n\
             Call-ID: {number}-{port}@127.0.0.1\r\nCSeq: {cseq} {method}\r\n"
        )
    }

    fn invite(&self, number: u64, proof: &str) -> String {
        let uri = self.dialling.target(number, self.server);
        let cseq = if proof.is_empty() { 1 } else { 2 };
        let (head, at, end) =
            (self.head(number, ("INVITE", &uri), cseq, ""), self.at, &self.with_body);
        format!("{head}To: <{uri}>\r\nContact: <sip:caller@{at}>\r\n{proof}{ALLOW}{end}")
    }

    /// The ACK or the BYE that follows a final response (RFC 3261 §12.2.1.1, §17.1.1.3).
    fn follow(&self, number: u64, method: &str, status: u16, response: &str) -> String {
        let of_invite = if text::value(response, "CSeq:").starts_with('2') { 2 } else { 1 };
        let cseq = of_invite + u32::from(method == "BYE");
        let mut request = if status < 300 {
            let contact = text::value(response, "Contact:");
            let uri = contact.split(['<', '>']).nth(1).unwrap_or(contact);
            let mut head = self.head(number, (method, uri), cseq, method);
            // One server stands between the two ends, so the routes have no order.
            for route in text::values(response, "Record-Route:") {
                head.extend(["Route: ", route, "\r\n"]);
            }
            head
        } else {
            self.head(number, (method, &self.dialling.target(number, self.server)), cseq, "")
        };
        request.extend(["To: ", text::value(response, "To:"), "\r\n", NO_BODY]);
        request
    }
}

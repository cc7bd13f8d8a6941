//! One socket that answers the NOTIFYs for all set-top boxes.
//!
//! The subscriptions are clones of a single real one, and each has its own From tag, which Rehome
//! makes. So the number of different From headers is the number of boxes that were notified.
//!
//! It does without `user-agent`, which keeps every message: too much for a bench with this many
//! boxes.

use std::collections::HashSet;
use std::io::{self, ErrorKind};
use std::net::UdpSocket;
use std::time::{Duration, Instant};

use nix::sys::socket::{setsockopt, sockopt};

/// A push that tells no further box for this long has stopped.
const PATIENCE: Duration = Duration::from_secs(40);
const COPIED: [&str; 5] = ["Via:", "From:", "To:", "Call-ID:", "CSeq:"];

pub(super) struct Boxes(UdpSocket);

impl Boxes {
    /// Has one box subscribe to `firmware` at this port of loopback, and hear its `state`.
    pub(super) fn subscribe(port: u16, state: &str) -> io::Result<Self> {
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        setsockopt(&socket, sockopt::RcvBuf, &(4 << 20))?;
        socket.connect(("127.0.0.1", port))?;
        socket.set_read_timeout(Some(PATIENCE))?;
        let at = socket.local_addr()?;
        let request = format!(
            "SUBSCRIBE sip:firmware@cable.example SIP/2.0\r\nMax-Forwards: 70\r\n\
             Via: SIP/2.0/UDP {at};branch=z9hG4bK776asdhds\r\nCSeq: 1 SUBSCRIBE\r\n\
             From: <sip:box-00a0c914c829@cable.example>;tag=1928301774\r\n\
             To: <sip:firmware@cable.example>\r\nCall-ID: a84b4c76e66710f3c2d1@{at}\r\n\
             Contact: <sip:box-00a0c914c829@{at}>\r\nEvent: update\r\nExpires: 86400\r\n\r\n"
        );
        socket.send(request.as_bytes())?;
        let boxes = Self(socket);
        boxes.hear(1, state).map(|_| boxes)
    }

    /// Answers until `count` boxes have heard `state`. Returns how many NOTIFYs came again.
    pub(super) fn hear(&self, count: u64, state: &str) -> io::Result<u64> {
        let (mut told, mut again, mut area) = (HashSet::new(), 0, [0; 4_096]);
        let mut moved_at = Instant::now();
        while (told.len() as u64) < count {
            let read = self.0.recv(&mut area).ok().filter(|_| moved_at.elapsed() < PATIENCE);
            let stopped = || format!("{} of {count} were told", told.len());
            let read = read.ok_or_else(|| io::Error::new(ErrorKind::TimedOut, stopped()))?;
            let text = String::from_utf8_lossy(&area[..read]);
            if !text.starts_with("NOTIFY ") {
                continue;
            }
            let is_copied = |line: &&str| COPIED.iter().any(|name| line.starts_with(name));
            let copied: String = text.split_inclusive('\n').filter(is_copied).collect();
            self.0
                .send(format!("SIP/2.0 200 OK\r\n{copied}Content-Length: 0\r\n\r\n").as_bytes())?;
            let from = text.lines().find(|line| line.starts_with("From:")).unwrap_or_default();
            if !text.ends_with(state) || !told.insert(from.to_owned()) {
                again += 1;
                continue;
            }
            moved_at = Instant::now();
            if told.len().is_multiple_of(100_000) {
                eprintln!("{} of {count} boxes are told", told.len());
            }
        }
        Ok(again)
    }
}

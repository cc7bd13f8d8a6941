//! The demo's set-top boxes: each subscribes once, and notes every update that it is told.
//!
//! They do without `user-agent`, since a box repeats its one fixed SUBSCRIBE until a NOTIFY comes,
//! whatever the answer was, and the shared agent stops at the first final answer.

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{Bytes, Limits, Message, Request, Response, StatusCode, parse_datagram};

/// How many there are.
pub(super) const BOXES: usize = 100;
/// A SUBSCRIBE is repeated after this time without a NOTIFY.
const AGAIN_AFTER: Duration = Duration::from_secs(2);
/// SUBSCRIBEs that are sent together: their answers have to fit the buffer of the socket.
const AT_ONCE: usize = 25;

#[derive(Clone, Default)]
struct SetTopBox {
    asked_at: Option<Instant>,
    /// The body of each NOTIFY, by CSeq.
    heard: BTreeMap<u32, Bytes>,
}

/// All boxes behind one socket. The number of a box is its Call-ID.
pub(super) struct Boxes {
    socket: UdpSocket,
    local: SocketAddr,
    boxes: Vec<SetTopBox>,
}

impl Boxes {
    pub(super) fn open(edge: SocketAddr) -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0))?;
        socket.connect(edge)?;
        socket.set_nonblocking(true)?;
        Ok(Self { local: socket.local_addr()?, socket, boxes: vec![SetTopBox::default(); BOXES] })
    }

    /// Answers what has come, and subscribes where that is still to be done.
    pub(super) fn work(&mut self) {
        let mut area = [0; 4_096];
        while let Ok(read) = self.socket.recv(&mut area) {
            let bytes = Bytes::copy_from_slice(&area[..read]);
            if let Ok(Message::Request(notify)) = parse_datagram(&bytes, &Limits::default())
                && self.note(&notify).is_some()
            {
                let _lost =
                    self.socket.send(&Response::to_request(&notify, StatusCode::OK).print());
            }
        }
        let at = self.local;
        let waiting = self.boxes.iter_mut().enumerate().filter(|(_, one)| one.heard.is_empty());
        for (number, one) in waiting.take(AT_ONCE) {
            if one.asked_at.is_none_or(|asked_at| asked_at.elapsed() >= AGAIN_AFTER) {
                one.asked_at = Some(Instant::now());
                let request = format!(
                    "SUBSCRIBE sip:firmware@demo.invalid SIP/2.0\r\nMax-Forwards: 70\r\n\
                     Via: SIP/2.0/UDP {at};branch=z9hG4bK{number}\r\nCall-ID: {number}\r\n\
                     From: <sip:box@demo.invalid>;tag=1\r\nTo: <sip:firmware@demo.invalid>\r\n\
                     CSeq: 1 SUBSCRIBE\r\nContact: <sip:box@{at}>\r\nEvent: update\r\n\r\n"
                );
                let _lost = self.socket.send(request.as_bytes());
            }
        }
    }

    fn note(&mut self, notify: &Request) -> Option<()> {
        let number: usize = str::from_utf8(notify.headers.call_id().ok()?).ok()?.parse().ok()?;
        let cseq = notify.headers.cseq().ok()?.number;
        self.boxes.get_mut(number)?.heard.insert(cseq, notify.body.clone());
        Some(())
    }

    /// The boxes that have heard exactly these states, in this order.
    pub(super) fn with(&self, states: &[&str]) -> usize {
        self.boxes.iter().filter(|one| one.heard.values().eq(states)).count()
    }
}

//! An edge in virtual time, driven by its inputs and outputs alone.

mod bounds;
mod inwards;
mod outwards;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use vocab::{Connection, Instant, Mark, Transport};

use super::*;

const TCP: usize = 0;
const TLS: usize = 1;
const WSS: usize = 2;

/// What a test sees of an output.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Seen {
    In(String),
    Write(String),
    Datagram(String),
    Connect(Connection, SocketAddr),
    Close(Connection, Closing),
}

struct World {
    edge: Edge,
    now: Instant,
    wake_at: Instant,
}

fn host(last: u8, port: u16) -> SocketAddr {
    SocketAddr::from(([192, 0, 2, last], port))
}

fn message(start: &str, method: &str, more: &str) -> String {
    format!(
        "{start}\r\nVia: SIP/2.0/UDP us.example:5060;branch=z9hG4bK1\r\nFrom: <sip:a@x>;tag=1\r\n\
         To: <sip:b@x>\r\nCall-ID: c\r\nCSeq: 1 {method}\r\n{more}Content-Length: 2\r\n\r\nhi"
    )
}

fn request(method: &str, more: &str) -> String {
    message(&format!("{method} sip:b@x SIP/2.0"), method, more)
}

fn response(status: u16, method: &str, more: &str) -> String {
    message(&format!("SIP/2.0 {status} Whatever"), method, more)
}

impl World {
    fn new() -> Self {
        Self::with(Bounds::default())
    }

    fn with(bounds: Bounds) -> Self {
        let listeners = vec![
            Listener { transport: Transport::Tcp, host: None, port: 5070 },
            Listener { transport: Transport::Tls, host: Some("tls.example".into()), port: 5061 },
            Listener { transport: Transport::Wss, host: Some("web.example".into()), port: 443 },
        ];
        let edge = Edge::new(Config { listeners, bounds, ..Config::default() });
        Self { edge, now: Instant(1), wake_at: Instant::NEVER }
    }

    fn input(&mut self, input: Input) -> Vec<Seen> {
        self.edge.handle_input(self.now, input);
        let text = |bytes: Bytes| String::from_utf8_lossy(&bytes).into_owned();
        let mut seen = Vec::new();
        self.wake_at = loop {
            seen.push(match self.edge.poll_output() {
                Output::Inbound { bytes, .. } => Seen::In(text(bytes)),
                Output::Datagram { bytes, .. } => Seen::Datagram(text(bytes)),
                Output::Socket(_, SocketOrder::Write(bytes)) => Seen::Write(text(bytes)),
                Output::Socket(id, SocketOrder::Connect { addr, .. }) => Seen::Connect(id, addr),
                Output::Socket(id, SocketOrder::Close(why)) => Seen::Close(id, why),
                Output::WakeAt(at) => break at,
            });
        };
        seen
    }

    fn pass(&mut self, ms: u64) -> Vec<Seen> {
        let (until, mut seen) = (self.now + Duration::from_millis(ms), Vec::new());
        while self.wake_at <= until {
            self.now = self.wake_at;
            seen.extend(self.input(Input::Wake));
            assert!(self.wake_at > self.now, "a wake in the past is a busy loop");
        }
        self.now = until;
        seen
    }

    fn accept(&mut self, listener: usize, addr: SocketAddr) -> (Connection, Vec<Seen>) {
        let id = self.edge.number();
        (id, self.input(Input::Socket(id, SocketEvent::Accepted { listener, addr })))
    }

    fn opened(&mut self, id: Connection) -> Vec<Seen> {
        self.input(Input::Socket(id, SocketEvent::Opened { names: Vec::new() }))
    }

    fn closed(&mut self, id: Connection) -> Vec<Seen> {
        self.input(Input::Socket(id, SocketEvent::Closed))
    }

    fn phone(&mut self, listener: usize) -> Connection {
        let (id, _) = self.accept(listener, host(1, 40_000));
        self.opened(id);
        id
    }

    fn read(&mut self, id: Connection, text: &str) -> Vec<Seen> {
        self.input(Input::Socket(id, SocketEvent::Read(text.to_owned().into())))
    }

    fn send_to(&mut self, to: Remote, name: Option<&'static str>, text: &str) -> Vec<Seen> {
        let (name, ours) = (name.map(Bytes::from), "us.example:5060".into());
        self.input(Input::Send(Outgoing { to, name, ours, bytes: text.to_owned().into() }))
    }

    fn send(&mut self, id: Connection, text: &str) -> Vec<Seen> {
        let to = Remote { transport: Transport::Tcp, addr: host(1, 40_000), connection: Some(id) };
        self.send_to(to, None, text)
    }
}

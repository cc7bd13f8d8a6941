//! Checks what an edge makes of a stream and of a WebSocket (RFC 3261 §18.3, RFC 7118),
//! and what it rewrites on the way out. The frames of WebSocket are a library's, and not checked.

use bytes::Bytes;
use edge::{Config, Edge, Input, Listener, Outgoing, Output, Remote, SocketEvent, SocketOrder};
use sip_message::{HeaderName, Limits, Message, parse_datagram};
use vocab::{Connection, Instant, Transport};

/// Small, so that inputs reach it.
const BYTES_MAX: usize = 700;
/// The engines' name for the edge.
const OURS: &str = "edge.example:5060";

/// An edge with one connection.
struct Line {
    edge: Edge,
    id: Connection,
    peer: Remote,
}

impl Line {
    fn new(transport: Transport) -> Self {
        let listeners = vec![Listener { transport, host: Some("door.example".into()), port: 7 }];
        let mut config = Config { listeners, ..Config::default() };
        config.bounds.message_bytes_max = BYTES_MAX;
        let mut edge = Edge::new(config);
        let (id, addr) = (edge.number(), ([192, 0, 2, 1], 40_000).into());
        let mut line = Self { edge, id, peer: Remote { transport, addr, connection: Some(id) } };
        line.take(Input::Socket(id, SocketEvent::Accepted { listener: 0, addr }));
        line.take(Input::Socket(id, SocketEvent::Opened { names: vec!["peer.example".into()] }));
        line
    }

    fn take(&mut self, input: Input) -> Vec<Output> {
        self.edge.handle_input(Instant(1), input);
        let outputs = std::iter::repeat_with(|| self.edge.poll_output());
        outputs.take_while(|output| !matches!(output, Output::WakeAt(_))).collect()
    }

    fn read<'a>(mut self, pieces: impl IntoIterator<Item = &'a [u8]>) -> Vec<Output> {
        let events =
            pieces.into_iter().map(|piece| SocketEvent::Read(Bytes::copy_from_slice(piece)));
        events.flat_map(|event| self.take(Input::Socket(self.id, event))).collect()
    }
}

fn messages(outputs: &[Output]) -> Vec<&Bytes> {
    let each = outputs
        .iter()
        .map(|it| if let Output::Inbound { bytes, .. } = it { Some(bytes) } else { None });
    each.flatten().collect()
}

fn parse(bytes: &Bytes) -> Option<Message> {
    parse_datagram(bytes, &Limits::default()).ok()
}

/// However a stream is cut, it gives the same messages, and they end where the parser ends them.
pub(crate) fn stream(data: &[u8]) {
    let whole = Line::new(Transport::Tcp).read([data]);
    assert_eq!(Line::new(Transport::Tcp).read(data.chunks(1)), whole);
    assert_eq!(Line::new(Transport::Tcp).read(data.chunks(2 + data.len() % 97)), whole);
    let mut rest = data;
    for bytes in messages(&whole) {
        assert!(bytes.len() <= BYTES_MAX);
        let start = memchr::memmem::find(rest, bytes).expect("messages keep their bytes and order");
        // Keep-alives are skipped, and the single word that a miscounted body leaves behind.
        for skipped in rest[..start].split(|byte| *byte == b'\n') {
            assert!(skipped.trim_ascii().iter().all(u8::is_ascii_graphic), "{skipped:?}");
        }
        rest = &rest[start + bytes.len()..];
        if let Some(message) = parse(bytes) {
            let head = bytes.strip_suffix(&message.body()[..]).expect("nothing follows the body");
            assert!(head.ends_with(b"\n"));
            assert_eq!(parse(&[bytes, &b"more"[..]].concat().into()), Some(message.clone()));
            written(Transport::Tls, &message);
        }
    }
}

/// A message of a WebSocket passes whole or not at all, and leaves nothing behind for the next.
pub(crate) fn websocket(data: &[u8]) {
    let outputs = Line::new(Transport::Wss).read([data, b"next"]);
    if data.trim_ascii().is_empty() {
        assert_eq!(messages(&outputs), ["next"]);
    } else if data.len() > BYTES_MAX {
        assert!(messages(&outputs).is_empty());
        assert!(matches!(outputs.last(), Some(Output::Socket(_, SocketOrder::Close(_)))));
    } else {
        assert_eq!(messages(&outputs), [data, b"next"]);
        if let Some(message) = parse(&Bytes::copy_from_slice(data)) {
            written(Transport::Wss, &message);
        }
    }
}

/// An engine passes the message on. It stays valid, and only names of the edge change.
fn written(transport: Transport, message: &Message) {
    let (mut line, bytes) = (Line::new(transport), message.print());
    let Some(before) = parse(&bytes) else { return };
    let outputs =
        line.take(Input::Send(Outgoing { to: line.peer, name: None, ours: OURS.into(), bytes }));
    let [Output::Socket(_, SocketOrder::Write(bytes))] = &outputs[..] else {
        panic!("{outputs:?}")
    };
    let after = parse(bytes).expect("what is written is valid");
    assert_eq!(after.body(), before.body());
    let is_request = matches!(before, Message::Request(_));
    let (before, after) = (before.headers(), after.headers());
    assert_eq!((after.len(), after.top_branch()), (before.len(), before.top_branch()));
    for ((name, old), new) in before.iter().zip(after.iter()) {
        let may_change = is_request && *name == HeaderName::Via
            || matches!(name, HeaderName::Contact | HeaderName::RecordRoute)
                && String::from_utf8_lossy(old).contains(OURS);
        assert!(may_change || (name, old) == new, "{new:?}");
    }
}

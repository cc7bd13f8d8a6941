//! The way of a message from a connection to the engines.

use std::net::SocketAddr;

use bytes::Bytes;
use vocab::{Connection, Instant, Mark};

use super::Edge;
use crate::framing::{Framed, PING, PONG};
use crate::input_output::Output;
use crate::links::{Aim, Standing};
use crate::outline::Outline;
use crate::refusal::{self, Refusal};
use crate::scan::{Kind, Scan, first_value, parameter_at, sent_by};
use crate::stats::Closing;

impl Edge {
    pub(super) fn read(&mut self, now: Instant, id: Connection, piece: &Bytes) {
        let bounds = self.config.bounds;
        let Some(link) = self.links.get(id) else { return };
        link.answer_by = None;
        if link.remote.transport.is_websocket() {
            // RFC 7118 §5: one SIP message in each, with or without a Content-Length.
            let framed = match &piece[..] {
                PING => Framed::Ping,
                blank if blank.trim_ascii().is_empty() => return,
                long if long.len() > bounds.message_bytes_max => Framed::TooLong(piece.clone()),
                message => Framed::Message(Bytes::copy_from_slice(message)),
            };
            return self.take_framed(now, id, framed);
        }
        link.framer.push(piece);
        while let Some(link) = self.links.get(id) {
            let Some(framed) = link.framer.next(bounds.message_bytes_max) else {
                if link.framer.is_within_message() && link.read_by.is_none() {
                    link.read_by = Some(now + bounds.read_within);
                    self.links.arm(id);
                }
                return;
            };
            link.read_by = None;
            self.take_framed(now, id, framed);
        }
    }

    fn take_framed(&mut self, now: Instant, id: Connection, framed: Framed) {
        let (start, refusal, why) = match framed {
            Framed::Message(bytes) => return self.take_message(now, id, &bytes),
            Framed::Ping => {
                self.stats.keep_alives += 1;
                return self.write(now, id, Bytes::from_static(PONG));
            }
            Framed::TooLong(start) => (start, Refusal::TooLong, Closing::TooLong),
            // One word and an empty line are the rest of a miscounted body (RFC 4475 §3.1.1.8). The
            // next message begins behind them, and those before them still want their answers.
            Framed::Broken(rest) if is_one_word(&rest) => return,
            Framed::Broken(start) => (start, Refusal::BadLength, Closing::Framing),
        };
        let Some(source) = self.links.get(id).map(|link| link.remote.addr) else { return };
        if let Some((_, answer)) = refusal::answer(refusal, source, &start, &Scan::of(&start)) {
            self.write(now, id, answer);
        }
        self.close(now, id, why);
    }

    fn take_message(&mut self, now: Instant, id: Connection, bytes: &Bytes) {
        let Some(link) = self.links.get(id) else { return };
        link.used_at = now;
        let (source, share) = (link.remote, if link.is(Standing::Stranger) { 4 } else { 1 });
        self.stats.messages_in += 1;
        self.outputs.push_back(Output::Inbound { source, bytes: bytes.clone(), is_fresh: true });
        let scan = Scan::of(bytes);
        let Some(outline) = Outline::of(bytes, &scan) else { return };
        self.written.note_read(now, id, &outline);
        self.note_alias(id, &scan);
        if self.repeats.bytes() >= self.config.bounds.repeating_bytes_max / share {
            self.stats.not_repeated += 1;
            return;
        }
        let name = if outline.gets_response() { outline.transaction() } else { Mark::of(bytes).0 };
        self.repeats.begin(now, (id, name), source, bytes.clone());
    }

    /// RFC 5923 §8.2: a client that has shown a certificate may ask for the requests to its names.
    fn note_alias(&mut self, id: Connection, scan: &Scan<'_>) {
        let Some(link) = self.links.get(id).filter(|link| !link.names.is_empty()) else { return };
        let via = scan.via.filter(|_| scan.kind != Kind::Response).map(first_value);
        let Some(via) = via.filter(|via| parameter_at(via, b"alias").is_some()) else { return };
        let transport = link.remote.transport;
        let port = sent_by(via).1.unwrap_or(transport.default_port());
        let addr = SocketAddr::new(link.remote.addr.ip(), port);
        for name in std::mem::take(&mut link.names) {
            self.links.serve(id, Aim::new(transport, addr, Some(name.as_bytes())));
        }
    }
}

fn is_one_word(text: &[u8]) -> bool {
    !text.is_empty() && text.trim_ascii_end().iter().all(u8::is_ascii_graphic)
}

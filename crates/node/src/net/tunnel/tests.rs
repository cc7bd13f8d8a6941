//! A balancer and an engine in virtual time, with the network between them in the test's hands.

use std::time::Duration;

use node_base::keyring::rotation;
use vocab::EngineId;

use super::noise::{DATA, HELLO, LOST, WINDOW};
use super::peer::{HELD_MAX, REKEY_AFTER};
use super::*;

const BALANCER: usize = 0;
const ENGINE: usize = 1;
const PRIVATE: &str = "a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:key";

type Loss = dyn Fn(usize, &Bytes) -> bool;

struct Pair {
    now: Instant,
    /// Each end's address for the other one.
    peer: SocketAddr,
    ends: [Tunnels; 2],
    /// Every datagram so far, with its sender.
    wire: Vec<(usize, Bytes)>,
    /// Whether the datagram with this index is lost.
    loses: Box<Loss>,
    pongs: usize,
    messages: usize,
}

impl Pair {
    fn new(peer: &str) -> Self {
        let (now, peer) = (Instant(1), peer.parse().unwrap());
        let (wire, loses) = (Vec::new(), Box::new(|_, _: &Bytes| false));
        let ends = [BALANCER, ENGINE].map(|end| started(end, peer));
        Self { now, peer, ends, wire, loses, pongs: 0, messages: 0 }
    }

    fn far() -> Self {
        Self::new("192.0.2.1:5070")
    }

    fn restart(&mut self, end: usize) {
        self.ends[end] = started(end, self.peer);
    }

    fn end(&mut self, end: usize) -> &mut Tunnels {
        &mut self.ends[end]
    }

    fn secret(&self, end: usize) -> TokenSecret {
        self.ends[end].shared.secret.clone()
    }

    fn send(&mut self, from: usize, frame: &EdgeFrame) {
        let frame = frame.encode(&self.secret(from));
        self.ends[from].seal(self.now, self.peer, frame);
        self.flush(from);
    }

    fn flush(&mut self, from: usize) {
        let out = std::mem::take(&mut self.ends[from].shared.out);
        out.into_iter().for_each(|(_, bytes)| self.carry(from, bytes));
    }

    fn carry(&mut self, from: usize, bytes: Bytes) {
        self.wire.push((from, bytes.clone()));
        if !(self.loses)(self.wire.len() - 1, &bytes) {
            self.arrive(1 - from, bytes);
        }
    }

    fn arrive(&mut self, at: usize, bytes: Bytes) {
        let frame = self.ends[at].open(self.now, self.peer, bytes);
        self.flush(at);
        match frame.and_then(|frame| EdgeFrame::decode(&frame, &self.secret(at)).ok()) {
            Some(EdgeFrame::Ping { .. }) => self.send(at, &pong()),
            Some(EdgeFrame::Pong { .. }) => self.pongs += 1,
            Some(_) => self.messages += 1,
            None => {}
        }
    }

    fn say(&mut self, from: usize) {
        self.send(from, &EdgeFrame::Outbound { to: self.peer, bytes: PRIVATE.into() });
    }

    /// A ping after 100 ms, and a message each way; says whether all got through.
    fn round(&mut self) -> bool {
        (self.now, self.pongs) = (self.now + Duration::from_millis(100), 0);
        self.send(
            BALANCER,
            &EdgeFrame::Ping { nonce: 1, routed: Vec::new(), verdict: Default::default() },
        );
        self.messages = 0;
        (0..2).for_each(|end| self.say(end));
        self.pongs > 0 && self.messages == 2
    }

    fn bad_rounds(&mut self) -> usize {
        (0..10).filter(|_| !self.round()).count()
    }

    /// Whether a message has been on the wire in the clear since this was last asked.
    fn has_leaked(&mut self) -> bool {
        self.wire.drain(..).any(|(_, bytes)| String::from_utf8_lossy(&bytes).contains(PRIVATE))
    }
}

fn started(end: usize, peer: SocketAddr) -> Tunnels {
    let [secret, ..] = rotation();
    Tunnels::new([End::Balancer, End::Engine][end], secret, [peer])
}

fn pong() -> EdgeFrame {
    EdgeFrame::Pong {
        nonce: 1,
        engine: EngineId(1),
        serving: true,
        peers: Vec::new(),
        report: None,
    }
}

#[test]
fn frames_are_encrypted_from_the_first_and_a_restart_costs_one_ping_at_most() {
    for mut pair in ["192.0.2.1:5070", "127.0.0.1:5070"].map(Pair::new) {
        pair.say(ENGINE);
        assert_eq!(pair.bad_rounds(), 0);
        pair.restart(BALANCER);
        assert_eq!(pair.bad_rounds(), 0);
        pair.restart(ENGINE);
        assert_eq!(pair.bad_rounds(), 1);
        assert!(!pair.has_leaked());
    }
}

#[test]
fn any_loss_among_the_first_datagrams_heals() {
    for lost in 0..256_usize {
        let mut pair = Pair::far();
        pair.loses = Box::new(move |index, _| index < 8 && lost >> index & 1 == 1);
        assert!(pair.bad_rounds() <= lost.count_ones() as usize, "{lost:b}");
        assert!(pair.round() && !pair.has_leaked(), "{lost:b}");
    }
}

#[test]
fn frames_are_read_in_any_order_and_across_a_new_handshake_but_only_once() {
    let mut pair = Pair::far();
    assert!(pair.round() && !pair.has_leaked());
    pair.loses = Box::new(|_, _| true);
    (0..WINDOW).for_each(|_| pair.say(ENGINE));
    let late = std::mem::take(&mut pair.wire);
    pair.loses = Box::new(|_, _| false);
    pair.now = pair.now + REKEY_AFTER;
    assert!(pair.round());
    assert_eq!(pair.end(ENGINE).shared.counts.handshakes, 2);
    late.iter().rev().chain(&late).for_each(|(_, bytes)| pair.arrive(BALANCER, bytes.clone()));
    assert_eq!(pair.messages, 2 + WINDOW);
    assert_eq!(pair.end(BALANCER).shared.counts.replayed, WINDOW as u64);
}

#[test]
fn what_is_replayed_reflected_changed_or_cut_gives_no_frame_and_harms_no_session() {
    let mut pair = Pair::far();
    assert!(pair.round());
    let mut recorded = pair.wire.clone();
    recorded.push((ENGINE, Bytes::from_static(&[LOST])));
    for restarted in [None, Some(ENGINE), Some(BALANCER)] {
        restarted.into_iter().for_each(|end| pair.restart(end));
        pair.bad_rounds();
        for (from, bytes) in &recorded {
            (pair.pongs, pair.messages) = (0, 0);
            (0..2).for_each(|end| pair.arrive(end, bytes.clone()));
            for at in 0..bytes.len() {
                let mut changed = bytes.to_vec();
                changed[at] ^= 1;
                pair.arrive(1 - from, changed.into());
                pair.arrive(1 - from, bytes.slice(..at));
            }
            assert_eq!((pair.pongs, pair.messages), (0, 0));
            assert!(pair.round());
        }
    }
}

#[test]
fn blocking_what_is_encrypted_does_not_make_frames_plain() {
    for rounds_before in 0..2 {
        let mut pair = Pair::far();
        (0..rounds_before).for_each(|_| assert!(pair.round()));
        pair.loses = Box::new(|_, bytes| matches!(bytes[0], HELLO | DATA));
        assert_eq!(pair.bad_rounds(), 10);
        pair.say(ENGINE);
        pair.loses = Box::new(|_, _| false);
        assert!(pair.round() && !pair.has_leaked());
    }
}

#[test]
fn a_signed_plain_frame_is_refused_and_a_plain_ping_starts_a_handshake() {
    let mut pair = Pair::new("127.0.0.1:5070");
    let secret = pair.secret(BALANCER);
    let message = EdgeFrame::Outbound { to: pair.peer, bytes: "OPTIONS".into() };
    for (end, frame) in [(ENGINE, &message), (BALANCER, &message), (BALANCER, &pong())] {
        pair.arrive(end, frame.encode(&secret));
    }
    assert!(pair.wire.is_empty());

    let ping = EdgeFrame::Ping { nonce: 1, routed: Vec::new(), verdict: Default::default() };
    pair.arrive(ENGINE, ping.encode(&secret));
    assert_eq!((pair.pongs, pair.messages), (0, 0));
    for end in [BALANCER, ENGINE] {
        let counts = pair.end(end).shared.counts;
        assert_eq!((counts.plain_refused, counts.handshakes), (2, 1));
    }
}

#[test]
fn a_rotation_loses_no_frame_and_ends_the_sessions_of_the_old_secret() {
    for first in [BALANCER, ENGINE] {
        let (mut pair, mut left_behind) = (Pair::far(), Pair::far());
        for secret in rotation() {
            for end in [first, 1 - first] {
                pair.end(end).set_secret(secret.clone());
                assert_eq!(pair.bad_rounds(), 0);
            }
            left_behind.round();
            left_behind.end(first).set_secret(secret);
        }
        assert_eq!(left_behind.bad_rounds(), 10);
        assert!(left_behind.end(first).peers.values().all(|peer| peer.state() == "waiting"));
    }
}

#[test]
fn frames_that_cannot_leave_are_counted() {
    let mut pair = Pair::far();
    (0..=HELD_MAX).for_each(|_| pair.say(ENGINE));
    pair.send(
        BALANCER,
        &EdgeFrame::Ping { nonce: 1, routed: Vec::new(), verdict: Default::default() },
    );
    for length in [65_439, 65_440] {
        pair.send(ENGINE, &EdgeFrame::Outbound { to: pair.peer, bytes: vec![0; length].into() });
    }
    assert_eq!((pair.messages, pair.end(ENGINE).shared.counts.unsent), (HELD_MAX + 1, 2));
}

fn long_frame(length: usize) -> Bytes {
    (b'A'..=b'Z').cycle().take(length).collect()
}

/// The datagrams in which an end sends a frame.
fn sealed(pair: &mut Pair, from: usize, frame: Bytes) -> Vec<Bytes> {
    let Pair { now, peer, .. } = *pair;
    pair.end(from).seal(now, peer, frame);
    pair.end(from).shared.out.drain(..).map(|(_, datagram)| datagram).collect()
}

fn opened(pair: &mut Pair, at: usize, datagrams: &[Bytes]) -> Vec<Bytes> {
    let Pair { now, peer, .. } = *pair;
    datagrams.iter().filter_map(|it| pair.end(at).open(now, peer, it.clone())).collect()
}

#[test]
fn a_long_frame_needs_no_ip_fragment_and_its_pieces_may_come_in_any_order() {
    let mut pair = Pair::far();
    assert!(pair.round());
    for from in [BALANCER, ENGINE] {
        for frame in (1_190..1_210).chain([2_392, 2_393, 65_474]).map(long_frame) {
            let mut datagrams = sealed(&mut pair, from, frame.clone());
            assert!(datagrams.iter().all(|it| it.len() <= 1_232));
            datagrams.reverse();
            datagrams.extend(datagrams.clone());
            assert_eq!(opened(&mut pair, 1 - from, &datagrams), [frame]);
        }
    }
}

#[test]
fn a_lost_piece_costs_only_its_frame() {
    let mut pair = Pair::far();
    assert!(pair.round());
    for _ in 0..pieces::INCOMPLETE_MAX + 2 {
        let datagrams = sealed(&mut pair, ENGINE, long_frame(3_000));
        assert!(opened(&mut pair, BALANCER, &datagrams[1..]).is_empty());
    }
    assert_eq!(pair.end(BALANCER).shared.counts.incomplete, 2);
    let datagrams = sealed(&mut pair, ENGINE, long_frame(3_001));
    assert_eq!(opened(&mut pair, BALANCER, &datagrams), [long_frame(3_001)]);
}

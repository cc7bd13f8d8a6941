//! Pings without turns. Each history is also played by an engine that takes a turn for each ping
//! and each answer, and the phone must see no difference.

use call::{FixedEdge, Flow, KeepAlive, Peer};
use sip_message::{Message, Response, StatusCode, parse_datagram};

use super::*;
use crate::world::setting;

const EVERY: Duration = Duration::from_secs(20);
const STEP: Duration = Duration::from_millis(100);

/// A site with two edges, and Alice's phone, which has registered through the first.
struct Site {
    world: World,
    /// The edges through which the phone's answers arrive.
    open_edges: Vec<u8>,
    status: StatusCode,
    /// In which hundredth of a second the phone was pinged, and through which edge. A record that
    /// gets a missed ping back repeats it a millisecond later.
    seen: Vec<(u64, u8)>,
}

fn edge(number: u8) -> FixedEdge {
    let public = vec![([192, 0, 2, 200 + number], 5060).into()];
    FixedEdge { inner: ([10, number, 0, 1], 6060).into(), sent_by: format!("edge{number}"), public }
}

fn alice_at(number: u8) -> Peer {
    Peer { flow: Some(Flow { edge: edge(number).inner, connection: None }), ..ALICE.into() }
}

impl Site {
    fn new(spares_turns: bool) -> Self {
        let mut setting = setting(SiteId(1), vec![b2bua(), registrar()]);
        setting.phones.keep_alive = Some(KeepAlive { every: EVERY, asks: true, is_for_all: true });
        setting.phones.second_flow = true;
        setting.edges.all = vec![edge(1), edge(2)];
        let mut world = World::of_setting(Limits::default(), setting);
        world.kill(1);
        world.kill(2);
        let domains = vec!["home.test".to_owned()];
        world.guard(admission::Config { domains, ..admission::Config::default() });
        if spares_turns {
            world.spare_turns_for_pings();
        }
        world.add_engine(GUARDED);
        let open_edges = vec![1, 2];
        let mut site = Self { world, open_edges, status: StatusCode::OK, seen: Vec::new() };
        site.register(1, 600);
        site
    }

    fn give(&mut self, source: Peer, bytes: Bytes) {
        self.world.input(GUARDED, Input::Datagram { source, bytes, offered_by: None });
    }

    fn register(&mut self, cseq: u32, expires: u32) {
        tell_of_alice(&mut self.world);
        self.world.take(ALICE);
        let request = register("alice", cseq, expires);
        self.give(alice_at(1), request.clone());
        let challenge = responses(self.world.take(ALICE)).pop().expect("it is challenged");
        let challenge = challenge.headers.get(&HeaderName::WwwAuthenticate).expect("by a 401");
        let challenge = String::from_utf8_lossy(challenge);
        let proof = admission::answer(&challenge, "alice", "right", "REGISTER", "sip:home.test", 1);
        let line = format!("Authorization: {}\r\nExpires", proof.expect("it is a digest"));
        self.give(alice_at(1), replaced(&request, "Expires", &line));
        assert_eq!(statuses(&mut self.world, ALICE), [200]);
    }

    /// Lets time pass, in which the phone answers each ping within a step.
    fn run(&mut self, seconds: u32) {
        for _ in 0..10 * seconds {
            self.world.advance(STEP);
            for (at, to, bytes) in std::mem::take(&mut self.world.pings) {
                let number = if to == alice_at(1) { 1 } else { 2 };
                self.seen.push((at.0 / 10_000_000, number));
                let Ok(Message::Request(ping)) = parse_datagram(&bytes, &Default::default()) else {
                    panic!("a ping is a request");
                };
                if self.open_edges.contains(&number) {
                    self.give(to, Response::to_request(&ping, self.status).print());
                }
            }
        }
    }
}

/// Plays a history with and without turns, and returns the site without.
fn play(history: impl Fn(&mut Site)) -> Site {
    let [mut with_turns, mut without] = [false, true].map(|spares_turns| {
        let mut site = Site::new(spares_turns);
        site.run(50);
        history(&mut site);
        site
    });
    with_turns.seen.sort_unstable();
    without.seen.sort_unstable();
    assert_eq!(without.seen, with_turns.seen);
    assert_eq!(without.world.notices, with_turns.world.notices);
    without
}

#[test]
fn a_phone_that_answers_and_refreshes_causes_puts_only_by_its_refreshes() {
    let mut site = Site::new(true);
    site.run(20);
    site.world.puts.clear();
    site.seen.clear();
    for cseq in 2..12 {
        site.register(cseq, 600);
        site.run(22);
    }
    assert_eq!(site.world.puts.len(), 10);
    for number in [1, 2] {
        assert!(site.seen.iter().filter(|(_, edge)| *edge == number).count() >= 10);
    }
}

#[test]
fn a_phone_that_answers_is_pinged_on_both_flows_until_its_binding_ends() {
    let site = play(|site| site.run(700));
    assert!((58..=66).contains(&site.seen.len()), "{}", site.seen.len());
    assert_eq!(site.world.calls(), 0);
}

#[test]
fn a_phone_that_vanishes_falls_silent_on_time_and_is_heard_when_it_returns() {
    let site = play(|site| {
        site.open_edges.clear();
        site.run(60);
        site.open_edges = vec![1, 2];
        site.run(100);
    });
    assert_eq!(site.world.notices, [call::NoticeKind::PhoneSilent]);
}

#[test]
fn a_flow_that_closes_or_is_refused_is_noticed_on_time() {
    for open_edge in [1, 2] {
        play(|site| {
            site.open_edges = vec![open_edge];
            site.run(120);
        });
    }
    play(|site| {
        site.status = StatusCode::FORBIDDEN;
        site.run(120);
    });
}

#[test]
fn no_ping_goes_to_a_lost_edge_or_to_a_phone_that_has_left() {
    play(|site| {
        site.world.input(GUARDED, Input::EdgesLost(vec![edge(1).inner]));
        site.run(60);
    });
    play(|site| {
        site.register(2, 0);
        site.run(60);
    });
}

#[test]
fn the_next_engine_pings_when_the_lease_of_a_lost_one_ends() {
    let mut site = Site::new(true);
    site.run(50);
    site.world.kill(GUARDED);
    site.world.add_engine(4);
    site.world.advance(EVERY * 3 / 2);
    for number in [1, 2] {
        assert!(site.world.pings.iter().any(|(_, to, _)| *to == alice_at(number)));
    }
}

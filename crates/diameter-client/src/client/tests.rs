//! A client with two peers that the test plays, in virtual time.

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;
use crate::fuzzed::seeded;
use crate::message::{Framer, Interface};

const SECOND: Duration = Duration::from_secs(1);

struct World {
    client: Client,
    now: Instant,
    links: [Option<Link>; 2],
    /// What each peer has got and not yet answered.
    got: [VecDeque<Message>; 2],
    answered: Vec<(u64, Option<u32>)>,
    troubles: [Option<String>; 2],
    tickets: u64,
}

impl World {
    fn closed() -> Self {
        let settings = Settings {
            identity: "site1.example.net".into(),
            realm: "example.net".into(),
            interfaces: Interface::ALL.into(),
            peers: 2,
            watchdog: 30 * SECOND,
            reconnect: 5 * SECOND,
            answer: 10 * SECOND,
            seed: u64::from(u32::MAX - 3),
        };
        let (client, now) = (Client::new(Instant(0), settings), Instant(0));
        let (links, got, answered, troubles, tickets) = Default::default();
        let mut world = Self { client, now, links, got, answered, troubles, tickets };
        world.give(Input::Wake);
        world
    }

    fn open() -> Self {
        let mut world = Self::closed();
        (0..2).for_each(|peer| world.greet(peer, 2001, 4));
        assert_eq!(world.troubles, [None, None]);
        world
    }

    fn give(&mut self, input: Input) {
        self.client.handle_input(self.now, input);
        assert!(self.client.wake_at() > self.now);
        while let Some(output) = self.client.poll_output() {
            match output {
                Output::Connect(link) => assert!(self.links[link.peer].replace(link).is_none()),
                Output::Close(link) => {
                    assert_eq!(self.links[link.peer].take(), Some(link));
                    self.got[link.peer].clear();
                }
                Output::Transmit(link, bytes) => {
                    assert_eq!(self.links[link.peer], Some(link));
                    let mut framer = Framer::default();
                    framer.push(&bytes);
                    self.got[link.peer].push_back(framer.take().unwrap().unwrap());
                }
                Output::Answered(ticket, answer) => {
                    self.answered.push((ticket, answer.and_then(|answer| answer.result())));
                }
                Output::Trouble(peer, why) => self.troubles[peer] = why,
            }
        }
    }

    fn at(&mut self, peer: usize, input: impl FnOnce(Link) -> Input) {
        if let Some(link) = self.links[peer] {
            self.give(input(link));
        }
    }

    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.now = self.client.wake_at().min(end);
            self.give(Input::Wake);
        }
    }

    fn say(&mut self, peer: usize, message: &Message) {
        self.at(peer, |link| Input::Received(link, message.print()));
    }

    fn greet(&mut self, peer: usize, result: u32, application: u32) {
        self.at(peer, |link| Input::Connected(link, [127, 0, 0, 1].into()));
        self.answer_with(peer, result, application);
    }

    /// Answers the oldest request, and gives it.
    fn answer(&mut self, peer: usize, result: u32) -> Message {
        self.answer_with(peer, result, 4).expect("the peer has got a request")
    }

    fn answer_with(&mut self, peer: usize, result: u32, application: u32) -> Option<Message> {
        let request = self.got[peer].pop_front()?;
        let avps = vec![
            Avp::number(code::RESULT_CODE, result),
            Avp::new(code::ORIGIN_HOST, format!("ocs{peer}")),
            Avp::number(code::AUTH_APPLICATION_ID, application),
        ];
        self.say(peer, &Message { flags: 0, avps, ..request });
        Some(request)
    }

    fn request_of(&mut self, peer: usize, command: u32, avps: Vec<Avp>) {
        self.say(peer, &Message { flags: Message::REQUEST, command, avps, ..Message::default() });
    }

    fn send(&mut self, avps: Vec<Avp>) {
        self.send_to(None, avps);
    }

    fn send_to(&mut self, server: Option<SessionServer>, avps: Vec<Avp>) {
        self.tickets += 1;
        let (ticket, flags, end_to_end) = (self.tickets, Message::REQUEST, self.tickets as u32);
        let request =
            Message { flags, command: 272, application: 4, hop_by_hop: 0, end_to_end, avps };
        self.give(Input::Send { ticket, request, server, within: 2 * SECOND });
    }

    fn commands(&self, peer: usize) -> Vec<u32> {
        self.got[peer].iter().map(|message| message.command).collect()
    }

    fn trouble(&self, peer: usize) -> &str {
        self.troubles[peer].as_deref().unwrap_or_default()
    }
}

#[test]
fn a_request_goes_on_with_the_t_flag_when_its_peer_dies_is_busy_or_is_slow() {
    let faults: [fn(&mut World); 4] = [
        |world| world.at(0, |link| Input::Closed(link, "reset".into())),
        |world| world.at(0, |link| Input::Received(link, "HTTP/1.1 400".into())),
        |world| drop(world.answer(0, 3004)),
        |world| world.pass(SECOND / 2),
    ];
    for fault in faults {
        let mut world = World::open();
        world.send(vec![Avp::number(420, 7)]);
        let first = world.got[0][0].clone();
        assert!(first.flags == Message::REQUEST && world.got[1].is_empty());
        fault(&mut world);
        let flags = Message::REQUEST | Message::RETRANSMITTED;
        assert_eq!(world.answer(1, 2001), Message { flags, ..first });
        assert_eq!(world.answered, [(1, Some(2001))]);
        assert!(world.troubles[0].is_some() && world.client.counters()["failovers"] == 1);
        world.send(Vec::new());
        assert_eq!(world.answer(1, 2001).flags, Message::REQUEST);
    }
}

#[test]
fn a_slow_peer_comes_last_until_it_answers_the_watchdog() {
    let mut world = World::open();
    world.send(Vec::new());
    world.pass(10 * SECOND);
    assert_eq!(world.answered, [(1, None)]);
    (0..2).for_each(|_| drop(world.answer(1, 2001)));
    world.send(Vec::new());
    assert_eq!([world.commands(0), world.commands(1)], [vec![272, 280], vec![272]]);
    (0..2).for_each(|_| drop(world.answer(0, 2001)));
    world.send(Vec::new());
    assert_eq!((world.commands(0), world.client.counters()["strays"]), (vec![272], 2));
}

#[test]
fn the_watchdog_suspects_closes_and_wants_three_answers_before_it_trusts_again() {
    let mut world = World::open();
    world.pass(27 * SECOND);
    assert!(world.commands(0).is_empty());
    world.pass(5 * SECOND);
    assert_eq!((world.commands(0), world.trouble(0)), (vec![280], ""));
    world.pass(32 * SECOND);
    assert!(world.trouble(0).contains("watchdog") && world.links[0].is_some());
    // Any message brings a suspect back.
    world.request_of(1, 280, Vec::new());
    assert_eq!((world.trouble(1), world.got[1][1].result()), ("", Some(2001)));
    while world.links[0].is_none_or(|link| link.number == 1) {
        world.pass(SECOND);
    }
    world.greet(0, 2001, 4);
    for _ in 0..3 {
        assert!(world.troubles[0].is_some());
        assert_eq!(world.answer(0, 2001).command, 280);
    }
    assert_eq!(world.troubles[0], None);
}

#[test]
fn a_peer_must_accept_us_and_offer_the_application() {
    let mut world = World::closed();
    world.greet(0, 3010, 4);
    world.greet(1, 2001, 16_777_238);
    assert!(world.trouble(0).contains("refuses site1.example.net with 3010"));
    assert!(world.trouble(1).contains("offers none"));
    world.send(Vec::new());
    assert_eq!((&world.answered[..], world.client.counters()["no_peer"]), (&[(1, None)][..], 1));
    world.pass(5 * SECOND);
    world.greet(0, 2001, 3);
    world.greet(1, 2001, u32::MAX);
    world.send(Vec::new());
    assert_eq!([world.commands(0), world.commands(1)], [vec![], vec![272]]);
}

#[test]
fn a_request_prefers_the_host_that_it_names() {
    let mut world = World::open();
    world.send(vec![Avp::new(code::DESTINATION_HOST, "OCS1")]);
    assert_eq!([world.commands(0), world.commands(1)], [vec![], vec![272]]);
}

#[test]
fn only_the_server_of_a_session_is_believed_that_it_is_unknown() {
    let mut world = World::open();
    world.send_to(Some(SessionServer { host: "OCS1".into(), is_pinned: false }), Vec::new());
    assert_eq!([world.commands(0), world.commands(1)], [vec![], vec![272]]);
    world.pass(SECOND / 2);
    assert_eq!(world.answer(0, 5002).avps, []);
    assert_eq!(world.answered, []);
    world.answer(1, 5002);
    assert_eq!(world.answered, [(1, Some(5002))]);
}

#[test]
fn agents_are_told_the_server_of_a_session_until_none_can_deliver() {
    for (result, answered) in [(2001, Some(2001)), (5002, None), (3002, None)] {
        let mut world = World::open();
        world.at(1, |link| Input::Closed(link, "reset".into()));
        world.send_to(Some(SessionServer { host: "behind".into(), is_pinned: false }), Vec::new());
        assert_eq!(world.answer(0, 3002).avps, [Avp::new(code::DESTINATION_HOST, "behind")]);
        assert_eq!(world.answer(0, 2001).command, 280);
        let again = world.answer(0, result);
        assert!(again.avps.is_empty() && again.flags & Message::RETRANSMITTED != 0);
        assert_eq!(world.answered, [(1, answered)]);
    }
}

#[test]
fn a_pinned_session_goes_to_no_other_server_but_through_any_agent() {
    let mut world = World::open();
    world.send_to(Some(SessionServer { host: "ocs1".into(), is_pinned: true }), Vec::new());
    world.pass(SECOND);
    world.answer(1, 3004);
    assert!(world.got[0].is_empty() && world.answered == [(1, None)]);

    let mut world = World::open();
    world.send_to(Some(SessionServer { host: "behind".into(), is_pinned: true }), Vec::new());
    for agent in 0..2 {
        assert_eq!(world.answer(agent, 3002).avps, [Avp::new(code::DESTINATION_HOST, "behind")]);
    }
    assert_eq!(world.answered, [(1, None)]);
}

#[test]
fn requests_of_a_server_are_answered_and_its_disconnection_is_respected() {
    let mut world = World::open();
    world.request_of(0, 258, vec![Avp::new(code::SESSION_ID, "a;1")]);
    let refusal = world.got[0].pop_front().unwrap();
    assert_eq!((refusal.flags, refusal.result()), (Message::ERROR, Some(3001)));
    assert_eq!(refusal.avps[0].data, "a;1");
    for (peer, cause) in [(0, 0), (1, 1)] {
        world.request_of(peer, 282, vec![Avp::number(code::DISCONNECT_CAUSE, cause)]);
        assert_eq!(world.got[peer][0].result(), Some(2001));
    }
    world.pass(8 * SECOND);
    assert!(world.links[0].is_some_and(|link| link.number == 2) && world.links[1].is_none());
    world.greet(0, 2001, 4);
    assert_eq!(world.troubles[0], None);
    world.pass(55 * SECOND);
    assert!(world.links[1].is_some());
}

#[test]
fn a_client_that_leaves_says_so_and_takes_the_last_answers() {
    let mut world = World::open();
    world.send(Vec::new());
    world.give(Input::Leave);
    assert_eq!([272, 282], [(); 2].map(|()| world.answer(0, 2001).command));
    world.pass(3 * SECOND);
    assert_eq!((&world.answered[..], world.links), (&[(1, Some(2001))][..], [None, None]));
    assert_eq!(world.client.wake_at(), Instant::NEVER);
}

proptest! {
    #![proptest_config(seeded(300))]

    /// `World::give` also checks that nothing is written to a closed connection.
    #[test]
    fn whatever_peers_do_each_request_ends_once_and_the_client_recovers(
        steps in vec((0..12_u8, 0..2_usize, any::<u8>()), 0..120),
    ) {
        let mut world = World::open();
        for (step, peer, byte) in steps {
            match step {
                0..=2 => world.send(Vec::new()),
                3..=5 => world.greet(peer, 2001, 4),
                6 => drop(world.answer_with(peer, 3004, 4)),
                7 => world.at(peer, |link| Input::Closed(link, "reset".into())),
                8 => world.at(peer, |link| Input::Received(link, vec![byte % 3; 3].into())),
                9 => world.request_of(peer, 279 + u32::from(byte % 4), Vec::new()),
                10 => world.pass(Duration::from_millis(u64::from(byte) * 4)),
                _ => world.pass(Duration::from_millis(u64::from(byte) * 200)),
            }
        }
        for _ in 0..200 {
            world.pass(SECOND);
            (0..8).for_each(|turn| world.greet(turn % 2, 2001, 4));
        }
        let mut tickets: Vec<u64> = world.answered.iter().map(|(ticket, _)| *ticket).collect();
        tickets.sort_unstable();
        prop_assert!(tickets.into_iter().eq(1..=world.tickets));
        prop_assert!(world.client.pending.is_empty() && world.client.timers.is_empty());
        prop_assert_eq!(world.troubles, [None, None]);
    }
}

//! The order in which next hops are tried, and when one counts as alive.

use super::*;

const GROUP: &str = "carrier";
const SECOND: Duration = Duration::from_secs(1);

fn asker() -> Asker {
    Asker {
        secret: TokenSecret::new(*b"0123456789abcdef0123456789ABCDEF"),
        site: SiteId(1),
        engine: EngineId(7),
        edge: "sip.example:5060".into(),
    }
}

fn query(host: &str) -> Query {
    Query::read(&format!("{host}:5060")).unwrap()
}

fn server(ip: [u8; 4]) -> Server {
    query("any").at(ip.into())
}

fn at(last: u8) -> Place {
    server([192, 0, 2, last]).place
}

/// A group of hops 1, 2, ... with these weights.
fn group(weights: &[Option<u32>], watch_s: u64) -> Group {
    let hops = weights
        .iter()
        .zip(1..)
        .map(|(weight, last)| Hop { at: query(&at(last).addr.ip().to_string()), weight: *weight });
    let watch_every = (watch_s > 0).then(|| Duration::from_secs(watch_s));
    Group { name: GROUP.into(), hops: hops.collect(), watch_every }
}

fn message(method: &str, call: u32, more: &str) -> Bytes {
    format!(
        "{method} sip:b@example.com SIP/2.0\r\nVia: SIP/2.0/UDP us.example;branch=z9hG4bK1\r\n\
         Max-Forwards: 70\r\nFrom: <sip:a@us.example>;tag=1\r\nTo: <sip:b@example.com>{more}\r\n\
         Call-ID: {call}\r\nCSeq: 1 {method}\r\nContact: <sip:us.example>\r\n\
         Content-Length: 0\r\n\r\n"
    )
    .into()
}

struct World {
    hops: Hops,
    now: Instant,
    /// Those that answer OPTIONS, and how.
    answers: BTreeMap<Place, u16>,
    /// OPTIONS that were sent.
    asked: Vec<Place>,
}

impl World {
    fn new(groups: Vec<Group>) -> Self {
        let now = Instant(1) + SECOND * 100;
        let (answers, asked) = (BTreeMap::new(), Vec::new());
        Self { hops: Hops::new(now, asker(), groups), now, answers, asked }
    }

    /// Lets time pass; OPTIONS are answered at once by those that do.
    fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.hops.wake_at() <= until {
            self.now = self.hops.wake_at().max(self.now);
            for (to, bytes) in self.hops.wake(self.now, |_| None) {
                self.asked.push(to);
                if let Some(status) = self.answers.get(&to) {
                    let answer = answer_to(&bytes, *status);
                    assert!(self.hops.hear(self.now, to.into(), &answer), "it is ours");
                }
            }
            assert!(self.hops.wake_at() > self.now, "a wake in the past is a busy loop");
        }
        self.now = until;
    }

    fn send(&mut self, bytes: &Bytes, attempt: u8) -> Way {
        let wanted = Wanted { query: &query(GROUP), attempt };
        self.hops.choose(self.now, wanted, bytes, &[])
    }

    /// The address of one attempt of an INVITE.
    fn invite(&mut self, call: u32, attempt: u8) -> Option<Place> {
        match self.send(&message("INVITE", call, ""), attempt) {
            Way::To(to) if to.len() == 1 => Some(to[0]),
            Way::Nowhere => None,
            other => panic!("{other:?}"),
        }
    }

    fn standing(&self, last: u8) -> Standing {
        self.hops.watches[&at(last)].standing()
    }
}

fn answer_to(options: &Bytes, status: u16) -> Bytes {
    let text = String::from_utf8(options.to_vec()).unwrap();
    let via = text.lines().find(|line| line.starts_with("Via: ")).unwrap();
    format!("SIP/2.0 {status} Whatever\r\n{via};received=192.0.2.200\r\n\r\n").into()
}

#[test]
fn attempts_take_the_next_hops_in_order_and_then_there_is_none() {
    let mut world = World::new(vec![group(&[None, None, None], 0)]);
    world.pass(SECOND);
    let tried: Vec<_> = (0..4).map(|attempt| world.invite(1, attempt)).collect();
    assert_eq!(tried, [Some(at(1)), Some(at(2)), Some(at(3)), None]);
    // A call acknowledges the refusal that it was given here.
    assert_eq!(world.send(&message("ACK", 1, ""), 3), Way::To(Vec::new()));
    assert!(world.asked.is_empty(), "`watch_s = 0` sends no OPTIONS");
}

#[test]
fn what_belongs_to_an_attempt_goes_where_it_went() {
    let mut world = World::new(vec![group(&[None, None], 2)]);
    world.answers = [(at(2), 200)].into();
    world.pass(SECOND);
    assert_eq!(world.invite(1, 0), Some(at(1)));
    world.pass(SECOND * 10);
    assert_eq!(world.standing(1), Standing::Silent);
    assert_eq!(world.invite(2, 0), Some(at(2)), "another call avoids the silent one");
    for method in ["INVITE", "CANCEL", "ACK"] {
        assert_eq!(world.send(&message(method, 1, ""), 0), Way::To(vec![at(1)]), "{method}");
    }
    assert_eq!(world.invite(1, 1), Some(at(2)), "and so does the next attempt");
}

#[test]
fn an_end_whose_invite_another_engine_sent_reaches_every_next_hop() {
    let mut world = World::new(vec![group(&[None, None], 0)]);
    world.pass(SECOND);
    for method in ["CANCEL", "ACK"] {
        assert_eq!(world.send(&message(method, 1, ""), 0), Way::To(vec![at(1), at(2)]));
    }
    // The second attempt of a call whose first another engine made, to the first next hop.
    assert_eq!(world.invite(2, 1), Some(at(2)));
    assert_eq!(world.invite(2, 2), None);
}

#[test]
fn a_next_hop_is_silent_after_two_missed_options_and_lives_with_the_next_answer() {
    let mut world = World::new(vec![group(&[None, None], 2)]);
    world.answers = [(at(1), 404), (at(2), 200)].into();
    world.pass(SECOND);
    assert_eq!([world.standing(1), world.standing(2)], [Standing::Alive; 2], "any answer will do");
    world.answers.remove(&at(1));
    world.asked.clear();
    world.pass(SECOND * 4);
    assert_eq!(world.standing(1), Standing::Alive);
    let asked = |world: &World, last| world.asked.iter().filter(|to| **to == at(last)).count();
    assert_eq!((asked(&world, 1), asked(&world, 2)), (4, 2), "one without an answer is repeated");
    world.pass(SECOND * 2);
    assert_eq!(world.standing(1), Standing::Silent);
    assert_eq!(world.invite(1, 0), Some(at(2)));
    world.answers.insert(at(1), 503);
    world.pass(SECOND * 2);
    assert_eq!(world.standing(1), Standing::Unwilling);
    assert_eq!(world.invite(2, 0), Some(at(2)));
    world.answers.insert(at(1), 200);
    world.pass(SECOND * 2);
    assert_eq!(world.invite(3, 0), Some(at(1)));
    let told = world.hops.take_news().into_iter().filter(|news| news.address == at(1));
    let told: Vec<Standing> = told.map(|news| news.standing).collect();
    let expect = [Standing::Alive, Standing::Silent, Standing::Unwilling, Standing::Alive];
    assert_eq!(told, expect, "each change is told once");
}

#[test]
fn all_are_tried_in_their_order_when_none_lives() {
    let mut world = World::new(vec![group(&[None, None], 2)]);
    world.pass(SECOND * 10);
    assert_eq!([world.standing(1), world.standing(2)], [Standing::Silent; 2]);
    let tried: Vec<_> = (0..3).map(|attempt| world.invite(1, attempt)).collect();
    assert_eq!(tried, [Some(at(1)), Some(at(2)), None]);
}

#[test]
fn a_refusal_frees_the_calls_that_can_go_elsewhere() {
    let mut world = World::new(vec![group(&[None, None], 2)]);
    world.answers = [(at(1), 200), (at(2), 200)].into();
    world.pass(SECOND);
    let (first, second) = (message("INVITE", 1, ""), message("INVITE", 2, ""));
    assert_eq!(world.send(&first, 0), Way::To(vec![at(1)]));
    assert!(
        !world.hops.hear(world.now, at(1).into(), b"SIP/2.0 100 Trying\r\n\r\n"),
        "it is a call's"
    );
    assert_eq!(world.send(&second, 0), Way::To(vec![at(1)]));
    assert_eq!(world.send(&second, 0), Way::To(vec![at(1)]));
    // A dual-stack socket names an IPv4 host like this.
    let mapped = SocketAddr::new("::ffff:192.0.2.1".parse().unwrap(), 5060);
    assert_eq!(
        world.hops.refuse(world.now, Peer::from(mapped).into()),
        std::slice::from_ref(&second),
        "the first was heard"
    );
    assert_eq!(world.standing(1), Standing::Silent);
    assert_eq!(world.send(&second, 1), Way::To(vec![at(2)]));
    assert_eq!(world.hops.refuse(world.now, at(2)), Vec::<Bytes>::new(), "there is no third");
    assert_eq!((world.hops.counts.refused, world.hops.counts.went_on), (1, 1));
}

#[test]
fn one_that_said_nothing_to_a_call_is_tried_last_by_others_and_one_that_said_503_is_not() {
    let mut hops = Hops::new(Instant(1), asker(), Vec::new());
    let name = query("two.example");
    let found = [1, 2].map(|last| server([192, 0, 2, last]));
    let mut now = Instant(1) + SECOND;
    let invite = |hops: &mut Hops, now, call, attempt| {
        let wanted = Wanted { query: &name, attempt };
        hops.choose(now, wanted, &message("INVITE", call, ""), &found)
    };
    assert_eq!(invite(&mut hops, now, 1, 0), Way::To(vec![at(1)]));
    assert!(!hops.hear(now + SECOND / 2, at(1).into(), b"SIP/2.0 503 Full\r\n\r\n"));
    now = now + SECOND;
    assert_eq!(invite(&mut hops, now, 1, 1), Way::To(vec![at(2)]));
    assert_eq!(invite(&mut hops, now, 2, 0), Way::To(vec![at(1)]));
    now = now + SECOND;
    assert_eq!(invite(&mut hops, now, 2, 1), Way::To(vec![at(2)]));
    assert_eq!(invite(&mut hops, now, 3, 0), Way::To(vec![at(2)]));
    assert_eq!(invite(&mut hops, now + DOUBTED_FOR, 4, 0), Way::To(vec![at(1)]));
}

#[test]
fn weights_deal_the_calls_out_and_those_of_the_dead_among_the_living() {
    let mut world = World::new(vec![group(&[Some(3), Some(1), Some(0), Some(4)], 2)]);
    world.answers = [(at(1), 200), (at(2), 200), (at(3), 200)].into();
    let share = |world: &mut World, calls: std::ops::Range<u32>| {
        let mut share = [0; 5];
        for call in calls {
            let to = world.invite(call, 0).expect("there is one");
            share[usize::from(to.addr.to_string().as_bytes()[8] - b'0')] += 1;
        }
        share
    };
    world.pass(SECOND);
    let [_, one, two, three, four] = share(&mut world, 0..8_000);
    let is_near = |got: i32, expect: i32| (got - expect).abs() < 250;
    assert!(
        is_near(one, 3_000) && is_near(two, 1_000) && is_near(four, 4_000),
        "{one} {two} {four}"
    );
    assert_eq!(three, 0, "with weight 0 it takes none while others live");
    world.pass(SECOND * 6);
    let [_, one, two, three, four] = share(&mut world, 8_000..16_000);
    assert!(is_near(one, 6_000) && is_near(two, 2_000), "{one} {two}");
    assert_eq!((three, four), (0, 0));
    world.answers = [(at(3), 200)].into();
    world.pass(SECOND * 8);
    assert_eq!(world.invite(20_000, 0), Some(at(3)));
}

#[test]
fn hosts_of_a_group_are_looked_up_and_every_address_is_one_more_to_try() {
    let hop = |name: &'static str| Hop { at: query(name), weight: None };
    let hops = vec![hop("a.example"), hop("b.example")];
    let group = Group { name: GROUP.into(), hops, watch_every: Some(SECOND * 2) };
    let mut world = World::new(vec![group]);
    assert_eq!(world.hops.wake(world.now, |_| None), []);
    assert_eq!(world.send(&message("INVITE", 1, ""), 0), Way::Later);
    world.hops.note_found(world.now);
    let found = |query: &Query| match &query.name[..] {
        b"a.example" => Some(vec![server([192, 0, 2, 1]), server([192, 0, 2, 2])]),
        _ => Some(Vec::new()),
    };
    let asked = world.hops.wake(world.now, found);
    assert_eq!(asked.iter().map(|(to, _)| *to).collect::<Vec<_>>(), [at(1), at(2)]);
    assert!(asked[0].1.starts_with(b"OPTIONS sip:a.example:5060 SIP/2.0\r\n"));
    let tried: Vec<_> = (0..3).map(|attempt| world.invite(1, attempt)).collect();
    assert_eq!(tried, [Some(at(1)), Some(at(2)), None]);
    let picture = world.hops.picture(world.now);
    let seen: Vec<_> = picture.iter().map(|seen| (seen.hop.as_str(), seen.address)).collect();
    let (a, b) = ("a.example:5060", "b.example:5060");
    assert_eq!(seen, [(a, Some(at(1).addr)), (a, Some(at(2).addr)), (b, None)]);
    // Its host is gone from the DNS.
    world.hops.note_found(world.now);
    world.hops.wake(world.now, |_| Some(Vec::new()));
    assert_eq!(world.send(&message("INVITE", 2, ""), 0), Way::Nowhere);
    assert!(world.hops.watches.is_empty());
}

#[test]
fn an_options_is_one_that_its_receiver_can_read() {
    let mut world = World::new(vec![group(&[None], 2)]);
    let (_, bytes) = world.hops.wake(world.now, |_| None).remove(0);
    let Ok(Message::Request(request)) = parse_datagram(&bytes, &Limits::default()) else {
        panic!("{bytes:?}");
    };
    assert_eq!(request.method, Method::Options);
    assert_eq!(request.uri.to_string(), "sip:192.0.2.1:5060");
    let foreign = answer_to(&message("OPTIONS", 1, ""), 200);
    assert!(!world.hops.hear(world.now, at(1).into(), &foreign));
    assert!(world.hops.hear(world.now, at(9).into(), &answer_to(&bytes, 200)), "whoever sends it");
}

#[test]
fn memory_of_requests_and_addresses_is_bounded() {
    let mut world = World::new(vec![group(&[None, None], 0)]);
    world.pass(SECOND);
    for call in 0..200 {
        assert_eq!(world.invite(call, 0), Some(at(1)));
    }
    assert_eq!(world.hops.refuse(world.now, at(1)).len(), UNHEARD_MAX);
    let found = |n: u32| vec![server(n.to_be_bytes()), server([192, 0, 2, 1])];
    let many = u32::try_from(2 * MARKS_MAX).unwrap();
    for n in 1..many {
        let wanted = Wanted { query: &query("x.example"), attempt: 0 };
        let way =
            world.hops.choose(world.now, wanted, &message("INVITE", 1_000 + n, ""), &found(n));
        assert_eq!(way, Way::To(vec![found(n)[0].place]));
    }
    assert!(world.hops.marks.len() <= MARKS_MAX);
}

fn over(transport: Transport, last: u8) -> Place {
    Place { transport, ..at(last) }
}

fn of(texts: [&str; 2]) -> World {
    let hops = texts.map(|text| Hop { at: Query::read(text).unwrap(), weight: None }).to_vec();
    let mut world = World::new(vec![Group { name: GROUP.into(), hops, watch_every: None }]);
    world.pass(SECOND);
    world
}

#[test]
fn a_secure_call_takes_only_members_with_tls() {
    let mut world = of(["192.0.2.1", "192.0.2.2:5060;transport=tls"]);
    let query = &Query::read("carrier;transport=tls").unwrap();
    let ways = [0, 1].map(|attempt| {
        world.hops.choose(world.now, Wanted { query, attempt }, &message("INVITE", 1, ""), &[])
    });
    assert_eq!(ways, [Way::To(vec![over(Transport::Tls, 2)]), Way::Nowhere]);
}

#[test]
fn a_register_moves_on_when_its_address_takes_no_connection_or_is_silent() {
    let branch = format!("z9hG4bK{}", "x".repeat(vocab::token::TOKEN_CHARS));
    let register: Bytes =
        String::from_utf8_lossy(&message("REGISTER", 1, "")).replace("z9hG4bK1", &branch).into();
    let [first, second] = [1, 2].map(|last| over(Transport::Tcp, last));
    for is_refused in [true, false] {
        let mut world = of(["192.0.2.1;transport=tcp", "192.0.2.2;transport=tcp"]);
        for _ in 0..2 {
            assert_eq!(world.send(&register, 0), Way::To(vec![first]));
            world.pass(SECOND);
        }
        match is_refused {
            true => assert!(world.hops.hear(world.now, first.into(), &answer_to(&register, 503))),
            false => world.pass(SECOND),
        }
        assert_eq!(world.send(&register, 0), Way::To(vec![second]));
        let is_hidden = world.hops.hear(world.now, second.into(), &answer_to(&register, 503));
        assert!(!is_hidden, "the refusal of the last address reaches the call");
    }
}

#[test]
fn srv_weights_share_the_calls_of_one_priority() {
    let servers = [(1, 10, 3), (2, 10, 1), (3, 20, 9)].map(|(last, priority, weight)| Server {
        place: at(last),
        rank: (1, priority),
        weight: Some(weight),
    });
    let orders: Vec<_> = (0..1_000_u32)
        .map(|call| order::of_servers(&servers, &asker().secret, &call.to_be_bytes()))
        .collect();
    assert!(orders.iter().all(|order| order[2] == at(3)));
    let firsts = orders.iter().filter(|order| order[0] == at(1)).count();
    assert!((700..800).contains(&firsts), "{firsts}");
}

#[test]
fn a_call_that_rings_is_cancelled_where_it_went_after_its_group_has_changed_or_gone() {
    let mut world = World::new(vec![group(&[None], 1)]);
    world.pass(SECOND);
    assert_eq!(world.invite(1, 0), Some(at(1)));
    let mut other = group(&[None, None], 1);
    other.hops.remove(0);
    for groups in [vec![other], Vec::new()] {
        world.hops.change(world.now, groups);
        world.pass(SECOND);
        assert_eq!(world.send(&message("CANCEL", 1, ""), 0), Way::To(vec![at(1)]));
        assert_eq!(world.invite(2, 0), Some(at(2)));
    }
    assert!(world.hops.watches.is_empty() && world.hops.picture(world.now).is_empty());
    world.pass(RETIRED_FOR);
    assert!(!world.hops.is_group(&GROUP.into()));
}

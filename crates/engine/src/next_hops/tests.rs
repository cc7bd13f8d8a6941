//! The order in which next hops are tried, and when one counts as alive.

use call::{Chosen, Destination, Resolver, Wanted};
use sip_message::{Limits, Message, Method, parse_datagram};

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

fn at(last: u8) -> TransportAddress {
    server([192, 0, 2, last]).place
}

/// A group of hops 1, 2, ... with these weights.
fn group(weights: &[Option<u32>], watch_s: u64) -> Group {
    let hops = weights
        .iter()
        .zip(1..)
        .map(|(weight, last)| Hop { at: query(&at(last).addr.ip().to_string()), weight: *weight });
    let watch_every = (watch_s > 0).then(|| Duration::from_secs(watch_s));
    Group { name: GROUP.into(), hops: hops.collect(), watch_every, is_of_tenant: false }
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
    answers: BTreeMap<TransportAddress, u16>,
    /// OPTIONS that were sent.
    asked: Vec<TransportAddress>,
    /// What the transactions of each call would store: where they went, and when.
    tried: BTreeMap<u32, Vec<(TransportAddress, Instant)>>,
    /// The name that calls are sent to.
    to: Query,
}

impl World {
    fn new(groups: Vec<Group>) -> Self {
        let now = Instant(1) + SECOND * 100;
        let hops = Hops::new(asker(), &groups, Counts::default());
        let (answers, asked, tried) = Default::default();
        Self { hops, now, answers, asked, tried, to: query(GROUP) }
    }

    /// Calls go to a host with these addresses.
    fn call_host(&mut self, name: &str, found: Vec<Server>) {
        self.to = query(name);
        assert_eq!(self.hops.names.find(self.now, &self.to), None);
        self.hops.note_found(self.now, &self.to, found, false);
    }

    /// Lets time pass; OPTIONS are answered at once by those that do.
    fn pass(&mut self, time: Duration) {
        let until = self.now + time;
        while self.hops.wake_at() <= until {
            self.now = self.hops.wake_at().max(self.now);
            for (to, bytes) in self.hops.wake(self.now) {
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

    fn choose(&mut self, call: u32, attempt: u8) -> Chosen {
        let (Query { name, port, choice }, bytes) = (self.to.clone(), message("INVITE", call, ""));
        let to = Destination::Host { name, port, attempt, choice, at: None };
        let before = self.tried.entry(call).or_default();
        let tried: Vec<TransportAddress> = before.iter().map(|(place, _)| *place).collect();
        let silent_since = before.last().map(|(_, since)| *since);
        let wanted = Wanted { tried: &tried, silent_since, ..Wanted::of(&to, &bytes).unwrap() };
        let chosen = self.hops.choose(self.now, &wanted);
        if let Chosen::At { place, .. } = chosen {
            before.push((place, self.now));
        }
        chosen
    }

    /// The address of one attempt of an INVITE.
    fn invite(&mut self, call: u32, attempt: u8) -> Option<TransportAddress> {
        match self.choose(call, attempt) {
            Chosen::At { place, .. } => Some(place),
            Chosen::Nowhere => None,
            Chosen::Later => panic!("the name is known"),
        }
    }

    fn picture(&mut self) -> Vec<Seen> {
        self.hops.take_picture().unwrap().seen.remove(GROUP).unwrap()
    }

    fn standing(&self, last: u8) -> Standing {
        self.hops.watches.all[&at(last)].standing()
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
    assert!(world.asked.is_empty(), "`watch_s = 0` sends no OPTIONS");
}

#[test]
fn attempts_of_an_older_engine_are_counted_though_their_addresses_are_not_stored() {
    let mut world = World::new(vec![group(&[None, None], 0)]);
    world.pass(SECOND);
    assert_eq!(world.invite(2, 1), Some(at(2)));
    assert_eq!(world.invite(2, 2), None);
}

#[test]
fn calls_go_first_where_their_trunk_is_registered_whatever_its_weight_and_health() {
    let mut world = World::new(vec![group(&[Some(1), Some(0), Some(1)], 2)]);
    world.answers = [(at(1), 200), (at(3), 200)].into();
    world.pass(SECOND * 10);
    assert_eq!(world.standing(2), Standing::Silent);
    // The server answers from another port.
    world.hops.note_registrar(GROUP.into(), Some((at(2).addr.ip(), 40_000).into()), None);
    for call in 0..20 {
        assert_eq!(world.invite(call, 0), Some(at(2)));
        assert!(world.invite(call, 1).is_some_and(|next| next != at(2)));
    }
    world.hops.note_registrar(GROUP.into(), None, None);
    assert_ne!(world.invite(20, 0), Some(at(2)));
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
    let told =
        world.hops.take_picture().unwrap().news.into_iter().filter(|news| news.address == at(1));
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
    let second = message("INVITE", 2, "");
    assert_eq!(world.invite(1, 0), Some(at(1)));
    assert!(
        !world.hops.hear(world.now, at(1).into(), b"SIP/2.0 100 Trying\r\n\r\n"),
        "it is a call's"
    );
    assert_eq!(world.invite(2, 0), Some(at(1)));
    // A dual-stack socket names an IPv4 host like this.
    let mapped = SocketAddr::new("::ffff:192.0.2.1".parse().unwrap(), 5060);
    assert_eq!(
        world.hops.refuse(world.now, Peer::from(mapped).into()),
        std::slice::from_ref(&second),
        "the first was heard"
    );
    assert_eq!(world.standing(1), Standing::Silent);
    assert_eq!(world.invite(2, 1), Some(at(2)));
    assert_eq!(world.hops.refuse(world.now, at(2)), Vec::<Bytes>::new(), "there is no third");
    assert_eq!((world.hops.counts.refused, world.hops.counts.went_on), (1, 1));
}

#[test]
fn one_that_said_nothing_to_a_call_is_tried_last_by_others_and_one_that_said_503_is_not() {
    let mut world = World::new(Vec::new());
    world.call_host("two.example", [1, 2].map(|last| server([192, 0, 2, last])).into());
    assert_eq!(world.invite(1, 0), Some(at(1)));
    assert!(!world.hops.hear(world.now + SECOND / 2, at(1).into(), b"SIP/2.0 503 Full\r\n\r\n"));
    world.pass(SECOND);
    assert_eq!(world.invite(1, 1), Some(at(2)));
    assert_eq!(world.invite(2, 0), Some(at(1)));
    world.pass(SECOND);
    assert_eq!(world.invite(2, 1), Some(at(2)));
    assert_eq!(world.invite(3, 0), Some(at(2)));
    world.pass(DOUBTED_FOR);
    assert_eq!(world.invite(4, 0), Some(at(1)));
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
    let group =
        Group { name: GROUP.into(), hops, watch_every: Some(SECOND * 2), is_of_tenant: false };
    let mut world = World::new(vec![group]);
    assert_eq!(world.hops.wake(world.now), []);
    assert_eq!(world.choose(1, 0), Chosen::Later);
    assert_eq!(world.hops.take_asks(), ["a.example", "b.example"].map(|it| (query(it), false)));
    let found = vec![server([192, 0, 2, 1]), server([192, 0, 2, 2])];
    world.hops.note_found(world.now, &query("a.example"), found, false);
    world.hops.note_found(world.now, &query("b.example"), Vec::new(), false);
    let asked = world.hops.wake(world.now);
    assert_eq!(asked.iter().map(|(to, _)| *to).collect::<Vec<_>>(), [at(1), at(2)]);
    assert!(asked[0].1.starts_with(b"OPTIONS sip:a.example:5060 SIP/2.0\r\n"));
    assert!(String::from_utf8_lossy(&asked[0].1).contains("\r\nContact: <sip:"));
    let tried: Vec<_> = (0..3).map(|attempt| world.invite(1, attempt)).collect();
    assert_eq!(tried, [Some(at(1)), Some(at(2)), None]);
    let picture = world.picture();
    let seen: Vec<_> = picture.iter().map(|seen| (seen.hop.as_str(), seen.address)).collect();
    let (a, b) = ("a.example:5060", "b.example:5060");
    assert_eq!(seen, [(a, Some(at(1).addr)), (a, Some(at(2).addr)), (b, None)]);
    world.hops.note_found(world.now, &query("a.example"), vec![server([192, 0, 2, 3])], false);
    assert_eq!(world.invite(2, 0), Some(at(3)));
    assert!(world.hops.watches.all.keys().eq([&at(3)]), "the addresses before are watched no more");
}

#[test]
fn an_options_is_one_that_its_receiver_can_read() {
    let mut world = World::new(vec![group(&[None], 2)]);
    let (_, bytes) = world.hops.wake(world.now).remove(0);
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
    world.call_host("x.example", vec![server([192, 0, 2, 1])]);
    for n in 1..u32::try_from(2 * MARKS_MAX).unwrap() {
        let found = vec![server(n.to_be_bytes()), server([192, 0, 2, 1])];
        world.hops.note_found(world.now, &query("x.example"), found, false);
        assert_eq!(world.invite(1_000 + n, 0), Some(server(n.to_be_bytes()).place));
    }
    assert!(world.hops.marks.len() <= MARKS_MAX);
}

fn over(transport: Transport, last: u8) -> TransportAddress {
    TransportAddress { transport, ..at(last) }
}

fn of(texts: [&str; 2]) -> World {
    let hops = texts.map(|text| Hop { at: Query::read(text).unwrap(), weight: None }).to_vec();
    let mut world = World::new(vec![Group {
        name: GROUP.into(),
        hops,
        watch_every: None,
        is_of_tenant: false,
    }]);
    world.pass(SECOND);
    world
}

#[test]
fn a_secure_call_takes_only_members_with_tls() {
    let mut world = of(["192.0.2.1", "192.0.2.2:5060;transport=tls"]);
    world.to = Query::read("carrier;transport=tls").unwrap();
    let tried = [0, 1].map(|attempt| world.invite(1, attempt));
    assert_eq!(tried, [Some(over(Transport::Tls, 2)), None]);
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
fn a_group_that_is_gone_is_kept_for_a_while_but_not_watched() {
    let mut world = World::new(vec![group(&[None], 1)]);
    world.pass(SECOND);
    assert_eq!(world.invite(1, 0), Some(at(1)));
    let mut other = group(&[None, None], 1);
    other.hops.remove(0);
    for groups in [vec![other], Vec::new()] {
        world.hops.change(world.now, &world.hops.groups(), &groups);
        world.pass(SECOND);
        world.tried.clear();
        assert_eq!(world.invite(2, 0), Some(at(2)));
    }
    assert!(world.hops.watches.is_empty() && world.picture().is_empty());
    world.pass(RETIRED_FOR);
    assert!(!world.hops.groups.contains_key(GROUP.as_bytes()));
}

#[test]
fn a_name_with_more_addresses_than_are_used_is_counted() {
    let mut world = World::new(Vec::new());
    for (name, addresses, counted) in [("a.example", 8, 0), ("b.example", 9, 1)] {
        world.call_host(name, (1..=addresses).map(|last| server([192, 0, 2, last])).collect());
        assert_eq!(world.hops.names.find(world.now, &world.to).unwrap().len(), 8);
        assert_eq!(world.hops.counts().names_truncated, counted);
    }
}

#[test]
fn the_registrar_keeps_its_calls_when_the_dns_drops_it_or_is_away_from_the_start() {
    let [one, two] = [1, 2].map(|last| server([192, 0, 2, last]));
    for (first, then, calls_to, registers_at) in [
        (vec![one, two], vec![two], one, two),
        (vec![], vec![], one, one),
        (vec![two], vec![two], two, two),
    ] {
        let name = query("carrier.example");
        let hops = vec![Hop { at: name.clone(), weight: None }];
        let mut world = World::new(vec![Group { hops, ..group(&[], 0) }]);
        world.hops.note_registrar(GROUP.into(), Some(at(1).addr), Some(Transport::Udp));
        for found in [first, then] {
            world.pass(SECOND);
            world.hops.note_found(world.now, &name, found.clone(), found.is_empty());
        }
        world.pass(SECOND * 5);
        assert_eq!(world.invite(1, 0), Some(calls_to.place));
        let (to, bytes) = (Destination::host(GROUP.into(), 5060), message("REGISTER", 2, ""));
        let wanted = Wanted::of(&to, &bytes).unwrap();
        let refresh = Wanted { wish: Some(at(1)), registers_trunk: true, ..wanted };
        assert_eq!(world.hops.order(world.now, &refresh), Some(vec![registers_at.place]));
    }
}

#[test]
fn thousands_of_groups_are_served_a_few_at_a_time_and_change_one_by_one() {
    let trunk = |id: u32| Group {
        name: format!("t{id}").into(),
        hops: vec![Hop { at: query(&format!("pbx{id}.example")), weight: None }],
        watch_every: Some(SECOND * 30),
        is_of_tenant: false,
    };
    let mut world = World::new(Vec::new());
    let hops = &mut world.hops;
    hops.set_groups(world.now, (0..3_000).map(trunk).collect(), &[]);
    let until = world.now + SECOND * 10;
    let mut next_address = 1_u32;
    let mut alive = 0;
    while hops.wake_at() < until {
        world.now = world.now.max(hops.wake_at());
        let options = hops.wake(world.now);
        let asks = hops.take_asks();
        assert!(options.len() <= OPTIONS_MAX && asks.len() <= LOOK_UPS_MAX);
        for (name, _) in asks {
            hops.note_found(world.now, &name, vec![server(next_address.to_be_bytes())], false);
            next_address += 1;
        }
        for (to, bytes) in options {
            assert!(hops.hear(world.now, to.into(), &answer_to(&bytes, 200)));
        }
        alive += hops.take_picture().map_or(0, |picture| picture.news.len());
    }
    assert_eq!(alive, 3_000);

    hops.set_groups(world.now, vec![group(&[None], 0)], &["t7".into()]);
    let seen = hops.take_picture().unwrap().seen;
    assert!(seen.iter().map(|(name, all)| (&name[..], all.len())).eq([(GROUP, 1), ("t7", 0)]));
    hops.change(world.now, &hops.groups(), &[]);
    world.now = world.now + RETIRED_FOR;
    world.pass(SECOND);
    assert!(world.hops.groups.is_empty() && world.hops.members.is_empty());
    assert_eq!(world.hops.wake_at(), Instant::NEVER);
}

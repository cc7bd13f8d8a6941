//! An overload behind an edge, in virtual time.
//!
//! The balancer, the host, its backlog and the choice of the dropped share are real. The test plays
//! the processor, the kernel's filter, and a standby that would take over.

mod callers;

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use balancer::health::Standing;
use balancer::{Balancer, EdgeFrame, Policy, Shedding};
use bytes::Bytes;
use engine::{Engine, Flood};
use node_config::cores;
use vocab::TokenSecret;

use super::*;
use crate::roles::site::backlog::Backlog;
use callers::{Callers, Counts};

const HERE: SiteId = SiteId(1);
const EDGE: SocketAddr = address(1, 6060);
const ENGINE: SocketAddr = address(1, 6061);
const STANDBY: SocketAddr = address(2, 6061);
const PHONES: SocketAddr = address(9, 5060);
/// What the processor takes for one of the five datagrams of a call.
const DATAGRAM: Duration = Duration::from_micros(500);
/// Calls a second that keep the processor busy.
const PEAK: u32 = 400;
/// What it takes for a refused INVITE and its ACK together.
const REFUSAL: Duration = Duration::from_micros(170);
const SECOND: Duration = Duration::from_secs(1);

const fn address(host: u8, port: u16) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(192, 0, 2, host)), port)
}

struct World {
    now: Instant,
    secret: TokenSecret,
    edge: Balancer,
    /// The edge reads what its engine wants dropped, which an older release does not.
    filters: bool,
    /// Frames that the site has not read yet.
    socket: Vec<Bytes>,
    host: Host,
    backlog: Backlog,
    flood: Flood,
    /// When the site's turn ends, and the frames that leave then.
    busy_until: Instant,
    leaving: Vec<Bytes>,
    callers: Callers,
}

impl World {
    fn new(filters: bool) -> Self {
        let text = node_config::fixtures::node_text(&format!(
            "b2bua.next_hop = '{PHONES}'\nadmission.peers_only = false\nlimits.backlog_ms = 100"
        ));
        let behind = format!("edge = {{ listen = '{ENGINE}', balancers = ['{EDGE}'] }}");
        let text = text.replace("listen = '127.0.0.1:5060'", &behind);
        let config = node_config::parse("site.toml", &text, None).unwrap().0;
        let now = Clock::start().now();
        let id = EngineId(1 << 16);
        let stir = cores::StirShaken::default();
        let setting = cores::engine(&config, id, 1, cores::view(&config, 1), stir);
        let mut flood = Flood::default();
        flood.configure(&setting);
        let engine = Some(cores::hosted_engine(&config, id, Engine::new(setting)));
        let saves = replica::Saves::Nothing;
        let replica = replica::Config { saves, ..cores::replica(&config, 1, None) };
        let tier = Some(TierConfig { replica, gate: cores::gate(&config, 1) });
        let site = cores::site(&config);
        let mut host = Host::new(now, host::Config { site, start: 1, engine, tier });
        let news = host::QueueNews::Loaded(Vec::new());
        host.handle_input(now, Input::Queue { opening: 1, news });

        let secret = cores::secret(&config);
        let sites = [(HERE, vec![ENGINE]), (PEER, vec![STANDBY])].into();
        let policy = Policy::new(1, BTreeMap::new(), [(HERE, 1), (PEER, 0)].into());
        let edge = balancer::Config::new(sites, secret.clone(), policy);
        let mut world = Self {
            now,
            secret,
            edge: Balancer::new(now, edge.with_failover_after(balancer::FAILOVER_AFTER)),
            filters,
            socket: Vec::new(),
            host,
            backlog: Backlog::default(),
            flood,
            busy_until: now,
            leaving: Vec::new(),
            callers: Callers::default(),
        };
        while world.now < now + SECOND {
            world.tick();
        }
        world
    }

    /// Offers so many calls a second for a time, and counts what happens meanwhile.
    fn offer(&mut self, per_s: u32, time: Duration) -> Counts {
        let began = self.now;
        let mut dialled = 0;
        while self.now < began + time {
            while SECOND * dialled < self.now.since(began) * per_s {
                self.callers.dial(self.now);
                dialled += 1;
            }
            self.tick();
            assert_eq!(self.edge.health(self.now)[0].standing, Standing::Healthy);
        }
        std::mem::take(&mut self.callers.counts)
    }

    fn tick(&mut self) {
        self.now = self.now + Duration::from_millis(1);
        let shedding = if self.filters { self.edge.shedding() } else { None };
        for bytes in self.callers.take_due(self.now, shedding.as_ref()) {
            self.edge.handle_input(self.now, balancer::Input::Outside { source: PHONES, bytes });
        }
        if self.busy_until <= self.now {
            for bytes in self.leaving.drain(..) {
                self.edge.handle_input(self.now, balancer::Input::Engine { from: ENGINE, bytes });
            }
            self.turn_site();
        }
        self.turn_edge();
    }

    fn turn_edge(&mut self) {
        use balancer::Output::{ToEngine, ToOutside, WakeAt};
        self.edge.handle_input(self.now, balancer::Input::Wake);
        loop {
            match self.edge.poll_output() {
                ToEngine { addr, bytes } if addr == ENGINE => self.socket.push(bytes),
                ToEngine { bytes, .. } => self.play_standby(&bytes),
                ToOutside { bytes, .. } => self.callers.hear(&bytes),
                WakeAt(..) => return,
                other => panic!("the edge gives its site up: {other:?}"),
            }
        }
    }

    fn play_standby(&mut self, frame: &Bytes) {
        let Ok(EdgeFrame::Ping { nonce, .. }) = EdgeFrame::decode(frame, &self.secret) else {
            panic!("the standby gets SIP");
        };
        let pong = EdgeFrame::Pong {
            nonce,
            engine: EngineId(2),
            serving: true,
            peers: Vec::new(),
            report: None,
        };
        let bytes = pong.encode(&self.secret);
        self.edge.handle_input(self.now, balancer::Input::Engine { from: STANDBY, bytes });
    }

    fn turn_site(&mut self) {
        let Self { host, backlog, .. } = self;
        let now = self.now;
        let came_at = backlog.came_at(now);
        for frame in self.socket.drain(..) {
            host.unframe(now, EDGE, &frame, |input| backlog.push(input, came_at));
        }
        let before = host.engine().unwrap().stats();
        let mut acks_of_refusals = 0;
        backlog.hand_on(now, true, |input| {
            if let engine::Input::Datagram { bytes, .. } = &input {
                acks_of_refusals += u64::from(bytes.starts_with(callers::ACK_OF_REFUSAL));
            }
            host.handle_input(now, Input::Engine(input));
        });
        host.handle_input(now, Input::Wake);
        loop {
            match host.poll_output() {
                Output::Engine(engine::Output::Transmit { to, name, bytes }) => {
                    let (_, frame) = host.edges().unwrap().frame(now, to, name, bytes).unwrap();
                    self.leaving.push(frame);
                }
                Output::Edge { bytes, .. } => self.leaving.push(bytes),
                Output::WakeAt(_) => break,
                _ => {}
            }
        }
        let after = host.engine().unwrap().stats();
        let turned_away =
            |it: &engine::Stats| it.refused_backlog + it.dropped_overload + it.put_off_in_takeover;
        let refused = turned_away(&after) - turned_away(&before);
        let worked = after.datagrams - before.datagrams - refused - acks_of_refusals;
        self.busy_until = now + DATAGRAM * worked as u32 + REFUSAL * refused as u32;
        backlog.note_turn(now, self.busy_until);
        if let Some((share, emergency)) = self.flood.look(now, || after) {
            host.note_shedding(Shedding::new(share, emergency));
        }
    }
}

#[tokio::test(flavor = "current_thread")]
async fn four_fifths_of_the_peak_are_carried_with_all_byes_and_emergency_calls() {
    for (times, follows_a_loss) in [(2, false), (5, false), (5, true), (10, false)] {
        let mut world = World::new(true);
        if follows_a_loss {
            let loss = engine::Input::EdgesLost(vec![address(2, 6060)]);
            world.host.handle_input(world.now, Input::Engine(loss));
        }
        // All calls of the first 0.4 s are taken, and the site has to work those off.
        world.offer(times * PEAK, (1 + times / 2) * SECOND);
        let counts = world.offer(times * PEAK, 2 * SECOND);
        assert!(counts.ended >= 2 * PEAK * 4 / 5, "{times} times the peak: {counts:?}");
        assert!(counts.emergencies > 0, "{counts:?}");
        assert_eq!(world.edge.shedding().is_some(), times > 2);
        assert_eq!(world.host.engine().unwrap().stats().put_off_in_takeover > 0, follows_a_loss);

        world.callers.give_up();
        world.offer(0, 3 * SECOND);
        assert_eq!(world.callers.unfinished(), 0, "{times} times the peak");
        assert_eq!(world.edge.shedding(), None, "the filter goes with the flood");
    }
}

#[tokio::test(flavor = "current_thread")]
async fn an_edge_that_drops_nothing_leaves_less_than_half_and_still_keeps_its_site() {
    let mut world = World::new(false);
    world.offer(10 * PEAK, 2 * SECOND);
    let counts = world.offer(10 * PEAK, SECOND);
    assert!(counts.ended < PEAK / 2, "{counts:?}");
}

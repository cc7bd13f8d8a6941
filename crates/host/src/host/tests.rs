//! What a host decides between its links and its cores.

mod failover;

use std::collections::{BTreeMap, VecDeque};

use balancer::EdgeFrame;
use tier_protocol::{Command, GateMessage, PROTOCOL_VERSION, PartitionView, Reply, SiteState};
use vocab::{EngineId, ReplicaId, TokenSecret, ViewNumber};

use super::*;
use crate::config::{EdgeConfig, EngineConfig, PARTITION};
use crate::input_output::QueueNews;

const NOW: Instant = Instant(1);

/// An engine that keeps what it hears, and says what the test wants.
#[derive(Default)]
struct Played {
    heard: Vec<engine::Input>,
    says: VecDeque<engine::Output>,
}

impl EngineCore for Played {
    fn handle_input(&mut self, _: Instant, input: engine::Input) {
        self.heard.push(input);
    }

    fn poll_output(&mut self) -> engine::Output {
        let idle = engine::Output::WakeAt(Instant::NEVER, engine::Reason::Idle);
        self.says.pop_front().unwrap_or(idle)
    }
}

fn at(port: u16) -> SocketAddr {
    SocketAddr::from(([192, 0, 2, 1], port))
}

fn secret() -> TokenSecret {
    TokenSecret::new([3; 32])
}

/// An engine behind the balancer at port 9; without a tier, it dials two state processes.
fn host(has_tier: bool) -> Host<Played> {
    host_with(has_tier, &[9], &[])
}

/// The same behind the balancers at these ports, with these other sites in its configuration.
fn host_with(has_tier: bool, ports: &[u16], peers: &[u16]) -> Host<Played> {
    let peers: BTreeMap<_, _> = peers.iter().map(|site| (SiteId(*site), Vec::new())).collect();
    let site = SiteConfig { here: SiteId(1), peers, backup_to: None };
    let edges = ports.iter().copied().map(at).collect();
    let edge = EdgeConfig {
        secret: secret(),
        edges,
        near: None,
        have_own_addresses: false,
        ours: Bytes::new(),
    };
    let edge = (!ports.is_empty()).then_some(edge);
    let (core, id, connect) = (Played::default(), EngineId(4), vec![at(1), at(2)]);
    let engine = Some(EngineConfig { core, id, name: String::new(), connect, edge });
    let tier = has_tier.then(|| site.lone_tier(1));
    let mut host = Host::new(NOW, Config { site, start: 1, engine, tier });
    give(&mut host, Input::Wake);
    host
}

fn give(host: &mut Host<Played>, input: Input) -> Vec<Output> {
    host.handle_input(NOW, input);
    let next = || Some(host.poll_output()).filter(|it| !matches!(it, Output::WakeAt(_)));
    std::iter::from_fn(next).collect()
}

fn say(host: &mut Host<Played>, replica: u64, frame: TierFrame) {
    give(host, Input::Tier(LinkId::State(replica), LinkEvent::Frame(frame)));
}

fn tell_view(host: &mut Host<Played>, replica: u64, number: u64) {
    let view = PartitionView::alone(PARTITION, ViewNumber(number), ReplicaId(replica));
    say(host, replica, TierFrame::View(Box::new(view)));
}

fn tell_state(host: &mut Host<Played>, replica: u64, here: SiteState) {
    let (alive, wakes_on_message, waiting) = (Vec::new(), Vec::new(), Vec::new());
    let sites = GateMessage::Sites {
        here,
        start: 1,
        alive,
        wakes_on_message,
        inbox: 0,
        waiting,
        schema: 0,
        is_refilling: false,
        condition: None,
    };
    say(host, replica, TierFrame::Gate(sites));
}

/// An engine that is linked to the replicas 1 and 2, and that gatekeeper 1 has told to serve.
fn linked() -> Host<Played> {
    link(host(false))
}

fn link(mut host: Host<Played>) -> Host<Played> {
    for number in [1, 2] {
        give(&mut host, Input::Tier(LinkId::State(number), LinkEvent::Up { named: None }));
        let (replica, partition, name) = (ReplicaId(number), PARTITION, String::new());
        let hello = TierFrame::Replica { replica, partition, name, version: PROTOCOL_VERSION };
        say(&mut host, number, hello);
    }
    tell_view(&mut host, 1, 1);
    tell_state(&mut host, 1, SiteState::Serving);
    host
}

/// Whether the answer to a ping from this port says that the engine serves.
fn pong(host: &mut Host<Played>, port: u16) -> Option<bool> {
    let bytes = EdgeFrame::Ping { nonce: 7, routed: Vec::new(), verdict: Default::default() }
        .encode(&secret());
    give(host, Input::Edge { from: at(port), bytes }).into_iter().find_map(|output| {
        let Output::Edge { bytes, .. } = output else { return None };
        let EdgeFrame::Pong { serving, .. } = EdgeFrame::decode(&bytes, &secret()).ok()? else {
            return None;
        };
        Some(serving)
    })
}

#[test]
fn a_deposed_gatekeeper_is_not_believed() {
    for is_planted in [false, true] {
        let mut host = linked();
        if is_planted {
            host.plant(Planted::DeposedGatekeeperBelieved);
        }
        tell_view(&mut host, 2, 2);
        tell_state(&mut host, 2, SiteState::Returning);
        tell_state(&mut host, 1, SiteState::Serving);
        assert_eq!(host.is_serving(), is_planted);
    }
}

#[test]
fn balancers_hear_that_an_engine_serves_until_it_drains_or_loses_its_tier() {
    assert_eq!(pong(&mut host(false), 9), Some(false));
    let mut host = linked();
    assert_eq!(pong(&mut host, 8), None, "that is no balancer");
    for (lost, serves) in [(1, true), (2, false)] {
        give(&mut host, Input::Tier(LinkId::State(lost), LinkEvent::Down));
        assert_eq!(pong(&mut host, 9), Some(serves));
    }
    let mut host = linked();
    give(&mut host, Input::Drain);
    assert_eq!(pong(&mut host, 9), Some(false));
    assert!(host.is_serving(), "what is still sent to it is served");
}

#[test]
fn an_engine_that_reads_a_call_is_answered() {
    let mut host = host(true);
    let (key, view, turn) = (CallKey([1; 16]), ViewNumber(1), 9);
    assert_eq!(host.record(NOW, key), None, "there is no such call");
    assert!(!host.has_work(), "no engine asked");
    let (to, command) = (ReplicaId(0), Command::Get { view, key, turn });
    let get = engine::Output::Command { to, partition: PARTITION, command };
    host.engine_mut().unwrap().says.push_back(get);
    give(&mut host, Input::Engine(engine::Input::Wake));
    let Some(engine::Input::Reply { reply, .. }) = host.engine().unwrap().heard.last() else {
        panic!("the engine is told");
    };
    assert_eq!(*reply, Reply::Got { key, turn, record: None, dormant: false });
}

#[test]
fn an_answer_of_another_opening_of_the_queue_is_not_taken() {
    let mut host = host(true);
    for (opening, is_taken) in [(0, false), (1, true)] {
        host.handle_input(NOW, Input::Queue { opening, news: QueueNews::Appended(1 << 32) });
        assert_eq!(host.has_work(), is_taken);
    }
}

//! What an engine's process does after a pause, behind a fence, and when no balancer hears it.

mod doubt;
mod verdicts;

use std::time::Duration;

use balancer::{Fence, SitesSeen, Verdict};
use tier_protocol::{Condition, EngineMessage};
use vocab::{Label, Peer};

use super::*;

const DEAD_AFTER_MS: u64 = 800;

/// The process of an engine at site 1, which hears site 2, in virtual time.
struct Rig {
    host: Host<Played>,
    now: Instant,
}

impl Rig {
    fn new() -> Self {
        let mut rig = Self { host: linked(), now: NOW };
        rig.tell(false);
        rig.ping(&[]);
        rig
    }

    /// It has heard neither site 2 nor the balancers at these ports yet.
    fn started(ports: &[u16]) -> Self {
        Self { host: link(host_with(false, ports, &[2])), now: NOW }
    }

    fn has_got(&self, is: fn(&engine::Input) -> bool) -> bool {
        self.host.engine().unwrap().heard.iter().any(is)
    }

    fn give(&mut self, input: Input) -> Vec<Output> {
        self.host.handle_input(self.now, input);
        let next = || Some(self.host.poll_output()).filter(|it| !matches!(it, Output::WakeAt(_)));
        std::iter::from_fn(next).collect()
    }

    fn say_as_gate(&mut self, message: GateMessage) -> Vec<Output> {
        self.give(Input::Tier(LinkId::State(1), LinkEvent::Frame(TierFrame::Gate(message))))
    }

    fn tell(&mut self, is_merging: bool) {
        self.tell_of(&[2], Condition { is_merging, ..Condition::default() });
    }

    fn tell_of(&mut self, alive: &[u16], condition: Condition) {
        self.say_as_gate(GateMessage::Sites {
            here: SiteState::Serving,
            start: 1,
            alive: alive.iter().map(|site| (SiteId(*site), SiteState::Serving)).collect(),
            wakes_on_message: Vec::new(),
            inbox: 0,
            waiting: Vec::new(),
            schema: 0,
            is_refilling: false,
            condition: Some(Box::new(Condition { silent_after_ms: 600, ..condition })),
        });
    }

    fn ping(&mut self, fenced: &[u16]) -> Vec<Output> {
        self.ping_from(9, fenced)
    }

    fn ping_from(&mut self, port: u16, fenced: &[u16]) -> Vec<Output> {
        self.ping_hearing(port, fenced, Vec::new())
    }

    fn ping_hearing(&mut self, port: u16, fenced: &[u16], heard: Vec<SiteId>) -> Vec<Output> {
        let fence = |site: &u16| (SiteId(*site), Fence { by: SiteId(3 - site), id: 5 });
        let dead_after = Duration::from_millis(DEAD_AFTER_MS);
        let sites = Some(SitesSeen {
            dead_after,
            heard,
            fences: fenced.iter().map(fence).collect(),
            ..SitesSeen::default()
        });
        let verdict = Verdict { is_missed: false, sites };
        let bytes = EdgeFrame::Ping { nonce: 7, routed: Vec::new(), verdict }.encode(&secret());
        self.give(Input::Edge { from: at(port), bytes })
    }

    /// The process runs, and its state tier answers. Returns whether replicas were told to hold.
    fn run(&mut self, ms: u64) -> bool {
        let mut said = Vec::new();
        for _ in 0..ms / 50 {
            self.now = self.now + Duration::from_millis(50);
            self.give(Input::Tier(
                LinkId::State(1),
                LinkEvent::Frame(TierFrame::Pong { sent_us: 0 }),
            ));
            said.extend(self.give(Input::Wake));
        }
        said.iter().any(|it| matches!(it, Output::Tier(_, TierFrame::Verdict { holds: true, .. })))
    }

    fn stand_still(&mut self, ms: u64) {
        self.now = self.now + Duration::from_millis(ms);
    }

    /// Gives the engine a datagram and a nudge.
    fn offer(&mut self) {
        let (source, bytes) = (Peer::from(at(5060)), Bytes::from_static(b"INVITE"));
        self.give(Input::Engine(engine::Input::Datagram { source, bytes, offered_by: None }));
        self.give(Input::Engine(engine::Input::Nudge(Label(1))));
    }

    /// How many of each the engine has got.
    fn got(&self) -> (usize, usize) {
        let heard = self.host.engine().unwrap().heard.iter();
        let datagrams = heard.clone().filter(|it| matches!(it, engine::Input::Datagram { .. }));
        (datagrams.count(), heard.filter(|it| matches!(it, engine::Input::Nudge(_))).count())
    }

    fn transmit(&mut self) -> Option<GateMessage> {
        let (to, bytes) = (Peer::from(at(5060)), Bytes::from_static(b"BYE"));
        let transmit = engine::Output::Transmit { to, name: None, bytes };
        self.host.engine_mut().unwrap().says.push_back(transmit);
        self.give(Input::Engine(engine::Input::Wake)).into_iter().find_map(|it| match it {
            Output::Tier(_, TierFrame::Engine(EngineMessage::ForwardTo { site, message })) => {
                Some(GateMessage::Forwarded { from: site, message })
            }
            _ => None,
        })
    }
}

#[test]
fn after_a_pause_only_what_may_have_gone_to_another_site_is_dropped() {
    for (pause_ms, at_once, later) in
        [(500, (1, 1), (2, 2)), (700, (1, 0), (2, 2)), (DEAD_AFTER_MS, (0, 0), (1, 2))]
    {
        let mut rig = Rig::new();
        rig.stand_still(pause_ms);
        rig.offer();
        assert_eq!(rig.got(), at_once, "{pause_ms} ms");
        rig.run(400);
        rig.offer();
        assert_eq!(rig.got(), later, "{pause_ms} ms");
    }
}

#[test]
fn a_process_that_is_late_in_every_turn_serves_again_after_a_pause() {
    let mut rig = Rig::new();
    rig.stand_still(DEAD_AFTER_MS);
    for _ in 0..8 {
        rig.run(50);
        rig.stand_still(200);
    }
    rig.offer();
    assert_eq!(rig.got(), (1, 1));
}

#[test]
fn pings_that_queued_up_do_not_end_the_wait_for_the_merge() {
    let mut rig = Rig::new();
    rig.stand_still(10_000);
    rig.tell(true);
    rig.ping(&[]);
    assert!(rig.run(1_000));
    rig.offer();
    assert_eq!(rig.got(), (0, 0));
    rig.tell(false);
    rig.run(100);
    assert!(!rig.run(500));
    assert_eq!(rig.got(), (0, 1));
}

#[test]
fn a_fenced_site_holds_its_deadlines_back_while_pings_say_so() {
    let mut rig = Rig::new();
    rig.ping(&[2]);
    assert!(!rig.run(500));
    rig.ping(&[1]);
    assert!(rig.run(500));
    rig.ping(&[]);
    assert!(!rig.run(500));
}

#[test]
fn what_no_balancer_may_get_leaves_through_a_site_that_finds_the_sender_unfenced() {
    let mut rig = Rig::new();
    rig.run(DEAD_AFTER_MS);
    assert_eq!(rig.transmit(), None);
    rig.run(50);
    let forwarded = rig.transmit().expect("it takes the detour");
    for (fenced, is_sent) in [(&[][..], true), (&[2][..], false)] {
        let mut other = Rig::new();
        other.ping(fenced);
        let said = other.say_as_gate(forwarded.clone());
        let sent = said.iter().any(|it| {
            matches!(it, Output::Engine(engine::Output::Transmit { to, bytes, .. })
                if to.addr == at(5060) && bytes == "BYE")
        });
        assert_eq!(sent, is_sent);
    }
}

#[test]
fn a_site_that_never_heard_a_balancer_takes_the_detour_after_a_second() {
    let mut rig = Rig::started(&[9]);
    rig.tell(false);
    rig.run(1_000);
    assert_eq!(rig.transmit(), None);
    rig.run(50);
    assert!(rig.transmit().is_some());
}

#[test]
fn an_event_that_waits_for_a_merge_is_refused_once_the_site_is_fenced() {
    let is_refusal = |output: &Output| {
        let Output::Engine(engine::Output::Heard { ticket, heard }) = output else { return false };
        (*ticket, heard) == (7, &call::Heard::NotNow)
    };
    for (fenced, is_refused) in [(1, true), (2, false)] {
        let mut rig = Rig::new();
        rig.tell(true);
        let told = Box::new(call::trunk::inquiry("carrier", 7, false));
        assert!(!rig.give(Input::Engine(engine::Input::Told(told))).iter().any(is_refusal));
        assert_eq!(rig.ping(&[fenced]).iter().any(is_refusal), is_refused);
        rig.tell(false);
        rig.ping(&[]);
        rig.run(500);
        assert_eq!(rig.has_got(|it| matches!(it, engine::Input::Told(_))), !is_refused);
    }
}

#[test]
fn what_was_forwarded_during_a_long_pause_is_dropped() {
    for (pause_ms, is_taken) in [(700, true), (DEAD_AFTER_MS, false)] {
        let mut rig = Rig::new();
        rig.stand_still(pause_ms);
        let message = tier_protocol::ForwardedMessage {
            key: CallKey([1; 16]),
            source: at(5060),
            bytes: Bytes::from_static(b"BYE"),
            edge: None,
            telling: None,
            delay_ms: 0,
            connected: None,
        };
        rig.say_as_gate(GateMessage::Forwarded { from: SiteId(2), message });
        rig.run(500);
        let got =
            rig.has_got(|it| matches!(it, engine::Input::Gate(GateMessage::Forwarded { .. })));
        assert_eq!(got, is_taken);
    }
}

#[test]
fn trunks_wait_for_the_greeting_of_the_other_sites_for_a_bounded_time() {
    for (alive, waits_ms) in [(&[2][..], 200), (&[], 1_450)] {
        let mut rig = Rig::started(&[9]);
        let trunk = crate::Trunk::registering("carrier".into());
        rig.give(Input::Trunks(vec![trunk]));
        rig.run(waits_ms);
        assert!(!rig.has_got(|it| matches!(it, engine::Input::Told(_))));
        rig.tell_of(alive, Condition::default());
        rig.run(50);
        assert!(rig.has_got(|it| matches!(it, engine::Input::Told(_))));
    }
}

#[test]
fn a_connection_at_a_balancer_out_of_touch_is_reached_through_a_site_that_can_do_so() {
    for (edge, detours, is_detoured) in
        [(8, vec![SiteId(2)], true), (9, vec![SiteId(2)], false), (8, vec![], false)]
    {
        let mut rig = Rig::started(&[8, 9]);
        rig.tell_of(&[2], Condition { detours, ..Condition::default() });
        let sites = Some(SitesSeen { heard: vec![SiteId(2)], ..SitesSeen::default() });
        let verdict = Verdict { is_missed: false, sites };
        let bytes = EdgeFrame::Ping { nonce: 7, routed: Vec::new(), verdict }.encode(&secret());
        rig.give(Input::Edge { from: at(9), bytes });
        let flow = Some(vocab::Flow { edge: at(edge), connection: vocab::Connection::new(1) });
        let to = Peer { transport: vocab::Transport::Tcp, addr: at(5060), flow };
        let transmit = engine::Output::Transmit { to, name: None, bytes: "BYE".into() };
        rig.host.engine_mut().unwrap().says.push_back(transmit);
        let said = rig.give(Input::Engine(engine::Input::Wake));
        assert_eq!(said.len(), 1, "{said:?}");
        assert_eq!(matches!(said[0], Output::Tier(..)), is_detoured);
    }
}

#[test]
fn a_route_is_passed_on_as_soon_as_no_balancer_vouches_for_the_silent_home() {
    let mut rig = Rig::started(&[9, 10]);
    rig.tell_of(&[], Condition::default());
    let mut is_routed_after = |port, hears: bool| {
        let home_if = |holds: bool| holds.then_some(SiteId(2)).into_iter().collect();
        let dead_after = Duration::from_millis(DEAD_AFTER_MS);
        let sites = Some(SitesSeen { dead_after, heard: home_if(hears), ..SitesSeen::default() });
        let verdict = Verdict { is_missed: false, sites };
        let bytes =
            EdgeFrame::Ping { nonce: 7, routed: home_if(!hears), verdict }.encode(&secret());
        let mut said = rig.give(Input::Edge { from: at(port), bytes });
        said.extend(rig.give(Input::Wake));
        said.iter().any(|it| matches!(it, Output::Tier(_, TierFrame::Routed { .. })))
    };
    assert!(!is_routed_after(9, true));
    assert!(!is_routed_after(10, false));
    assert!(is_routed_after(9, false));
}

//! The RTP of the desk phone stops.

use std::net::SocketAddr;
use std::num::NonZeroU64;

use sip_message::StatusCode;
use vocab::{Connection, Flow, Peer, Transport};

use super::*;
use crate::dialog::admitted::Admitted;
use crate::media::order::{Packets, Task};
use crate::message::flow::PeerFlow;
use crate::{Changed, FixedEdge};

const NOTHING: Packets = Packets { accepted: 0, rejected: 0, reports: 0 };
const SPEECH: Packets = Packets { accepted: 12, ..NOTHING };
const FROM_ELSEWHERE: Packets = Packets { rejected: 12, ..NOTHING };

impl Scene {
    /// Both have talked, and from now on this comes of the desk.
    fn going_on_with(rate: Packets) -> Self {
        let mut scene = Self::talking(Relay::Always);
        scene.relay.rates = [SPEECH; 2];
        scene.run(40);
        scene.relay.rates[1] = rate;
        scene
    }

    fn make_emergency(&mut self) {
        let mut headers = sip_message::Headers::default();
        let identity = interface::identity::Identity { is_emergency: true, ..Default::default() };
        identity.write(&mut headers);
        let stored = headers.get(&interface::identity::HEADER).expect("it is written").clone();
        self.stage.world.call.crossing.legs[0].cdr.get_or_insert_default().identity =
            Admitted::from_stored(stored);
    }

    fn relearnings(&self) -> usize {
        self.relay.orders.iter().filter(|order| order.task == Task::Relearn).count()
    }
}

#[test]
fn a_dead_phone_ends_its_call_within_90_s_also_on_mute_or_on_hold() {
    for direction in ["sendrecv", "sendonly"] {
        for quiet_s in (0..130).step_by(5) {
            let mut scene = Scene::going_on_with(NOTHING);
            scene.offer("desk", direction);
            scene.run(quiet_s);
            assert_eq!(scene.count("alice", Method::Bye), 0);
            scene.phone("desk").is_dead = true;
            scene.run(90);
            assert_eq!(scene.count("alice", Method::Bye), 1, "after {quiet_s} s");
        }
    }
}

#[test]
fn a_phone_that_talks_or_reports_is_left_alone_whatever_strangers_send() {
    for rate in [SPEECH, Packets { reports: 1, ..NOTHING }, Packets { rejected: 12, ..SPEECH }] {
        let mut scene = Scene::going_on_with(rate);
        scene.run(200);
        assert_eq!((scene.stage.requests("desk").count(), scene.relearnings()), (2, 0));
    }
}

#[test]
fn the_watch_gives_the_backup_site_nothing_to_copy() {
    let World { mut call, setting, .. } = Scene::going_on_with(SPEECH).stage.world;
    let step = call.step(call.next_deadline().expect("the watch"), Input::Due, &setting);
    assert_eq!((step.effects.len(), step.changed), (1, Changed::Local));
}

#[test]
fn a_new_port_needs_no_sip_and_a_stranger_moves_the_call_to_other_ports() {
    for has_stranger in [false, true] {
        let mut scene = Scene::going_on_with(FROM_ELSEWHERE);
        scene.relay.has_stranger = has_stranger;
        let before = scene.phones["desk"].told.clone();
        scene.run(12);
        assert_eq!(scene.relearnings(), 1);
        let seat = |sdp: &Bytes| Sdp(sdp).attributes("seat").collect::<String>();
        assert_eq!(seat(&scene.phones["desk"].told) != seat(&before), has_stranger);
        assert_eq!(scene.count("desk", Method::Invite), 1 + usize::from(has_stranger));
        assert_eq!(scene.hears("desk"), ["partner"]);
    }
}

/// How a phone can be gone: without power, restarted, or without its connection.
const ENDS: [fn(&mut Handset); 3] = [
    |phone| phone.is_dead = true,
    |phone| phone.later_status = 481,
    |phone| phone.later_status = 480,
];

#[test]
fn a_phone_without_update_gets_no_offer_on_hold_and_is_missed_however_it_goes() {
    for (number, end) in ENDS.into_iter().enumerate() {
        let mut scene = Scene::new(Relay::Always);
        scene.phone("desk").allow = "INVITE, ACK, CANCEL, BYE";
        scene.call(&[dial("desk"), link("caller", "desk")]);
        scene.relay.rates[0] = SPEECH;
        scene.offer("desk", "sendonly");
        scene.run(100);
        assert_eq!([Method::Invite, Method::Options].map(|it| scene.count("desk", it)), [1, 2]);
        assert_eq!(scene.count("alice", Method::Bye), 0);
        end(scene.phone("desk"));
        scene.run(90);
        assert_eq!(scene.count("alice", Method::Bye), 1, "end {number}");
    }
}

#[test]
fn without_a_relay_only_a_user_who_talks_with_the_outside_is_probed() {
    for (relay, probes, is_outside, byes) in [
        (Relay::Nat, true, true, 1),
        (Relay::Nat, false, true, 0),
        (Relay::Nat, true, false, 0),
        (Relay::Never, true, true, 0),
    ] {
        let mut scene = Scene::talking(relay);
        scene.stage.world.setting.media.as_mut().expect("media").probes_direct_calls = probes;
        let crossing = &mut scene.stage.world.call.crossing;
        let alice = crossing.legs[0].id;
        crossing.sound.as_mut().expect("sound").phone(alice).is_untrusted = !is_outside;
        scene.act(&[]);
        // The sound needs no connection, so the loss of that proves nothing.
        scene.phone("desk").later_status = 480;
        scene.run(100);
        assert_eq!(scene.stage.requests("alice").count(), 0);
        scene.phone("desk").is_dead = true;
        scene.run(90);
        assert_eq!(scene.count("alice", Method::Bye), byes, "{relay:?}");
        assert_eq!(scene.relay.orders, []);
    }
}

#[test]
fn neither_an_emergency_call_nor_a_site_in_doubt_refreshes() {
    let mut emergency = Scene::going_on_with(FROM_ELSEWHERE);
    emergency.relay.has_stranger = true;
    emergency.make_emergency();
    let mut doubting = Scene::going_on_with(FROM_ELSEWHERE);
    doubting.stage.world.setting.may_be_replaced = true;
    for (mut scene, relearnings) in [(emergency, 1), (doubting, 0)] {
        scene.run(100);
        scene.relay.rates[1] = NOTHING;
        scene.run(100);
        assert_eq!((scene.stage.requests("desk").count(), scene.relearnings()), (2, relearnings));
    }
}

#[test]
fn an_emergency_number_that_an_application_dials_is_not_ended_for_missing_rtp() {
    for (number, byes) in [("112", 0), ("113", 1)] {
        let mut scene = Scene::new(Relay::Always);
        scene.stage.world.setting.session.session_expires = secs(200);
        let mut dial = dial("desk");
        dial["to"]["uri"] = uri("desk").replace("desk", number).into();
        scene.call(&[dial, link("caller", "desk")]);
        scene.relay.rates[0] = SPEECH;
        // The desk has sent no RTP, and the refresh of its session finds its connection gone.
        scene.phone("desk").later_status = 480;
        scene.run(110);
        assert_eq!(scene.count("desk", Method::Update), 1, "{number}");
        assert_eq!(scene.count("alice", Method::Bye), byes, "{number}");
    }
}

#[test]
fn a_probe_does_not_put_off_the_refreshes_that_a_partner_with_a_password_needs() {
    let mut scene = Scene::going_on_with(NOTHING);
    scene.stage.world.call.crossing.legs[0].is_challenging = true;
    scene.run(40);
    assert_eq!([Method::Update, Method::Options].map(|it| scene.count("desk", it)), [0, 1]);
}

#[test]
fn a_call_asks_for_another_relay_once_if_a_party_is_never_heard() {
    for (rate, expected) in [(NOTHING, 1), (Packets { reports: 1, ..NOTHING }, 0), (SPEECH, 0)] {
        let mut scene = Scene::talking(Relay::Always);
        scene.relay.rates = [SPEECH, rate];
        scene.run(120);
        let checks = scene.relay.orders.iter().filter(|order| order.task == Task::Check);
        assert_eq!(checks.filter(|order| order.avoids.contains(&order.relay)).count(), expected);
    }
}

#[test]
fn a_call_asks_for_another_relay_once_if_a_trunk_falls_silent() {
    let muted = Packets { reports: 1, ..NOTHING };
    for (trunk, rate, expected) in [("main", NOTHING, 1), ("main", muted, 0), ("", NOTHING, 0)] {
        let mut scene = Scene::going_on_with(rate);
        scene.stage.world.call.crossing.legs[1].trunk = trunk.into();
        scene.run(60);
        let checks = scene.relay.orders.iter().filter(|order| order.task == Task::Check);
        assert_eq!(checks.filter(|order| order.avoids.contains(&order.relay)).count(), expected);
    }
}

#[test]
fn a_call_that_has_missed_its_nudge_finds_its_session_gone_with_the_next_count() {
    let mut scene = Scene::going_on_with(SPEECH);
    scene.relay.die();
    assert!(scene.hears("alice").is_empty());
    scene.run(12);
    assert_eq!(scene.hears("alice").len(), 1);
}

impl Scene {
    /// The only connection of the desk leads to an edge that is lost. The other edge answers each
    /// request for it with 430. Returns after how many seconds Alice gets a BYE.
    fn lose_connection_of_desk(&mut self) -> Option<u64> {
        let inner = |edge| SocketAddr::from(([10, edge, 0, 1], 6060));
        let fixed = |edge| FixedEdge { inner: inner(edge), sent_by: "e".into(), public: vec![] };
        let world = &mut self.stage.world;
        world.setting.edges.all = vec![fixed(1), fixed(2)];
        world.setting.edges.lost = vec![inner(1)];
        let flow = Flow { edge: inner(1), connection: Some(Connection(NonZeroU64::MIN)) };
        let desk = Peer { transport: Transport::Tls, addr: address("desk"), flow: Some(flow) };
        let dialog = &mut world.call.crossing.legs[1].dialogs[0];
        dialog.flow = Some(Flow { connection: None, ..flow });
        dialog.peer_flow =
            Some(Box::new(PeerFlow { user: "sip:desk@d.test".into(), ..PeerFlow::to(desk) }));
        self.stage.input(Input::Nudged);
        for second in 1..=40 {
            self.run(1);
            for message in self.stage.got.remove("?").unwrap_or_default() {
                let Message::Request(request) = message else { continue };
                let mut gone = Response::to_request(&request, StatusCode::FLOW_FAILED);
                gone.reason = vocab::FLOW_GONE.into();
                self.stage.input(Input::Response { response: &gone, source: desk });
            }
            if self.count("alice", Method::Bye) > 0 {
                return Some(second);
            }
        }
        None
    }
}

#[test]
fn a_phone_without_its_connection_ends_its_call_soon_after_its_rtp_has_stopped() {
    let ended_after = Scene::going_on_with(NOTHING).lose_connection_of_desk();
    assert!(ended_after.is_some_and(|seconds| (7..=15).contains(&seconds)), "{ended_after:?}");
}

#[test]
fn a_phone_without_its_connection_keeps_its_call_while_it_talks_or_reports() {
    for rate in [SPEECH, Packets { reports: 1, ..NOTHING }] {
        assert_eq!(Scene::going_on_with(rate).lose_connection_of_desk(), None);
    }
}

#[test]
fn an_emergency_call_outlasts_both_the_connection_and_the_rtp_of_its_phone() {
    let mut scene = Scene::going_on_with(NOTHING);
    scene.make_emergency();
    assert_eq!(scene.lose_connection_of_desk(), None);
}

//! Choosing relays, and noticing what happens to them.

use admin_api::HopState;
use host::relays::Found;

use super::*;

async fn nudge(desk: &mut Desk, name: &str) {
    desk.until("a nudge", |desk| desk.nudged.remove(&Label::new(LabelKind::Relay, name))).await;
}

#[tokio::test]
async fn sessions_are_spread_over_the_near_relays_that_live_and_have_room() {
    let scratch = Scratch::new("media-spread");
    let [mut far, mut edge] = ["far", "edge"].map(|name| Rtpengine::start(scratch.path(), name));
    let own = Rtpengine::start_at(scratch.path(), "own", far.control.ip(), &["--max-sessions=20"]);
    let sections = [&far, &own, &edge].map(Rtpengine::section);
    let [first, second, third] = &sections;
    let mut desk = Desk::new(&format!("{PATIENT}{first}site = 2{second}site = 1{third}"));
    let phone = Endpoint::new(0);
    let begin = async |desk: &mut Desk, number| {
        desk.offer(&format!("/{number}"), Party::A, &phone.sdp(), Profile::Rtp).await
    };
    for number in 0..24 {
        assert_ne!(begin(&mut desk, number).await.relay, "far");
    }
    let at_own = own.sessions().len();
    assert!((8..=16).contains(&at_own) && edge.sessions().len() == 24 - at_own, "{at_own}");

    edge.kill();
    for number in at_own..20 {
        assert_eq!(begin(&mut desk, 100 + number).await.relay, "own");
    }
    assert_eq!(begin(&mut desk, 200).await.relay, "far");
    assert!(desk.relay(1).full > 0);
    far.kill();
    assert!(begin(&mut desk, 201).await.is_gone);
}

#[tokio::test]
async fn a_restart_between_two_probes_is_noticed() {
    let scratch = Scratch::new("media-restart");
    let mut relay = Rtpengine::start(scratch.path(), "r");
    let mut watch = Watch::new(crate::ng::Ng::new(relay.control), SOON);
    for _ in 0..2 {
        assert_eq!([watch.probe().await, watch.probe().await], [Found::Alive; 2]);
        relay.start_again();
        assert_eq!(watch.probe().await, Found::Restarted);
    }
    relay.kill();
    assert_eq!(watch.probe().await, Found::Closed);
}

#[tokio::test]
async fn the_time_for_which_the_engine_stood_still_is_not_held_against_a_relay() {
    let scratch = Scratch::new("media-stall");
    let relay = Rtpengine::start(scratch.path(), "r");
    let dead_after = Duration::from_secs(4);
    let mut watch = Watch::new(crate::ng::Ng::new(relay.control), dead_after);
    relay.signal("-STOP");
    let stall = async {
        tokio::time::sleep(PAUSE).await;
        std::thread::sleep(dead_after);
        tokio::time::sleep(PAUSE).await;
        relay.signal("-CONT");
    };
    assert_eq!(tokio::join!(watch.probe(), stall).0, Found::Alive);
}

#[tokio::test]
async fn calls_keep_their_sessions_through_a_short_silence_of_the_only_relay() {
    let scratch = Scratch::new("media-silence");
    let mut relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&relay.section());
    let phone = Endpoint::new(0);
    desk.meet("/s", &phone.sdp()).await.unwrap();
    relay.signal("-STOP");
    desk.until("silence", |desk| desk.relay(0).state == HopState::Silent).await;
    nudge(&mut desk, "r").await;
    let back = async {
        tokio::time::sleep(PAUSE).await;
        relay.signal("-CONT");
    };
    assert!(!tokio::join!(desk.is_gone("r/s"), back).0);
    desk.until("its return", |desk| desk.relay(0).state == HopState::Alive).await;
    nudge(&mut desk, "r").await;
    relay.start_again();
    nudge(&mut desk, "r").await;
    assert!(desk.is_gone("r/s").await);
}

#[tokio::test]
async fn a_session_that_the_relay_times_out_is_noticed() {
    let scratch = Scratch::new("media-timeout");
    let relay = Rtpengine::start_at(scratch.path(), "r", [127, 0, 0, 1].into(), &["--timeout=2"]);
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let phone = Endpoint::new(0);
    // This timeout holds only for a session that is not on hold, as a lone phone must not be.
    desk.meet("/s", &phone.sdp()).await.unwrap();
    nudge(&mut desk, "r").await;
    assert!(desk.is_gone("r/s").await && desk.relay(0).timeouts > 0);
}

#[tokio::test]
async fn empty_replies_are_not_believed_and_their_relay_loses_its_share() {
    let scratch = Scratch::new("media-empty");
    let good = Rtpengine::start(scratch.path(), "good");
    let empty = tokio::net::UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let near = format!("[[media.relays]]\nname = 'e'\ncontrol = '{}'", empty.local_addr().unwrap());
    tokio::spawn(async move {
        let mut area = [0; 2_048];
        while let Ok((_, from)) = empty.recv_from(&mut area).await {
            let cookie = area.split(|byte| *byte == b' ').next().unwrap();
            drop(empty.send_to(&[cookie, b" d6:result2:ok3:sdp0:e"].concat(), from).await);
        }
    });
    let mut desk = Desk::new(&format!("{PATIENT}{near}{}site = 2", good.section()));
    let phone = Endpoint::new(0);
    for session in ["/1", "/2"] {
        assert_eq!(desk.offer(session, Party::A, &phone.sdp(), Profile::Rtp).await.relay, "good");
    }
    assert!(desk.relay(0).failures > 0 && desk.media.relays.all[0].statistics().await.is_err());
}

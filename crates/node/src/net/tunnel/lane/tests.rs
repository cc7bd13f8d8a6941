//! Both ends of a lane in one process, with real sockets and a time that the tests choose.

use std::time::Duration;

use balancer::EdgeFrame;
use test_support::scratch::Scratch;
use vocab::TokenSecret;

use super::outbox::{BUSY_FRAMES, BYTES_MAX, KEPT_FOR, WAIT};
use super::*;

const NOW: Instant = Instant(0);

fn lane(end: End, scratch: &Scratch) -> Lane {
    Lane::new(end, scratch.path(), ([127, 0, 0, 1], 6060).into()).unwrap()
}

/// Reads once, without a wait for the runtime.
fn read(lane: &mut Lane) -> Vec<Bytes> {
    let mut frames = Vec::new();
    lane.watch(false);
    lane.receive(|frame| frames.push(frame));
    frames
}

/// What a ping and its pong cause.
fn meet(edge: &mut Lane, engine: &mut Lane) {
    edge.connect();
    engine.connect();
    assert!(read(edge).is_empty() && read(engine).is_empty());
}

fn pair(scratch: &Scratch) -> [Lane; 2] {
    let mut edge = lane(End::Balancer, scratch);
    let mut engine = lane(End::Engine, scratch);
    meet(&mut edge, &mut engine);
    assert!(edge.is_open() && engine.is_open());
    // A machine may be tuned for sockets so large that no test would fill them.
    let stream = &edge.connection.as_ref().unwrap().stream;
    socket2::SockRef::from(stream).set_send_buffer_size(100_000).unwrap();
    [edge, engine]
}

fn send(lane: &mut Lane, now: Instant, frames: &[Bytes]) -> Vec<Bytes> {
    frames.iter().for_each(|frame| lane.outbox.push(now, frame.clone()));
    lane.flush(now)
}

fn frame(message: &'static str) -> Bytes {
    let frame = EdgeFrame::Outbound { to: ([192, 0, 2, 1], 5060).into(), bytes: message.into() };
    frame.encode(&TokenSecret::new([1; 32]))
}

#[tokio::test(flavor = "current_thread")]
async fn frames_of_any_length_cross_whole_and_in_order_through_a_full_socket() {
    let scratch = Scratch::new("lane-order");
    let [mut edge, mut engine] = pair(&scratch);
    let lengths = [1, 700, 65_535, 2, 40_000].into_iter().cycle();
    let sent: Vec<Bytes> = (0..100_u8).zip(lengths).map(|(n, len)| vec![n; len].into()).collect();
    send(&mut edge, NOW, &sent);
    engine.watch(true);
    let mut got = Vec::new();
    let mut now = NOW;
    while got.len() < sent.len() {
        engine.ready().await;
        engine.receive(|frame| got.push(frame));
        now = now + WAIT;
        edge.flush(now);
    }
    assert!(got == sent);
    assert_eq!(edge.outbox.wake_at(), Instant::NEVER);
}

#[tokio::test(flavor = "current_thread")]
async fn a_process_that_hangs_costs_bounded_memory_and_gets_no_stale_frames_later() {
    let scratch = Scratch::new("lane-hang");
    let [mut edge, mut engine] = pair(&scratch);
    let old = Bytes::from(vec![7; 1_024]);
    let room = BYTES_MAX / old.len();
    send(&mut edge, NOW, &vec![old.clone(); room + 3]);
    assert_eq!(edge.outbox.dropped, 3);
    let mut now = NOW + KEPT_FOR + WAIT;
    send(&mut edge, now, &["new".into()]);
    let mut got = Vec::new();
    while got.pop_if(|last: &mut Bytes| *last == "new").is_none() {
        got.extend(read(&mut engine));
        now = now + WAIT;
        edge.flush(now);
    }
    assert!(got.len() < room && got.iter().all(|frame| *frame == old));
    assert_eq!(got.len() + edge.outbox.dropped as usize, room + 3);
}

#[tokio::test(flavor = "current_thread")]
async fn either_end_dies_and_is_replaced() {
    let scratch = Scratch::new("lane-death");
    for dying in [End::Balancer, End::Engine] {
        let [edge, engine] = pair(&scratch);
        let [mut dead, mut alive] =
            if dying == End::Engine { [engine, edge] } else { [edge, engine] };
        send(&mut alive, NOW, &["never read".into()]);
        send(&mut dead, NOW, &["last words".into()]);
        // A child that another test starts at this moment has the descriptor too.
        dead.connection.as_ref().unwrap().stream.shutdown(std::net::Shutdown::Both).unwrap();
        // Without its listener it leaves the file behind, as a process does that is killed.
        dead.listener = None;
        drop(dead);
        assert_eq!(send(&mut alive, NOW, &["for the tunnel".into()]), ["for the tunnel"]);
        assert_eq!(read(&mut alive), ["last words"]);
        assert!(read(&mut alive).is_empty() && !alive.is_open());

        let mut heir = lane(dying, &scratch);
        match dying {
            End::Balancer => meet(&mut heir, &mut alive),
            End::Engine => meet(&mut alive, &mut heir),
        }
        send(&mut alive, NOW, &["again".into()]);
        assert_eq!(read(&mut heir), ["again"]);
    }
}

#[tokio::test(flavor = "current_thread")]
async fn the_lane_opens_only_to_a_process_of_the_owner_that_reads_it() {
    let scratch = Scratch::new("lane-closed");
    for distrusting in 0..2 {
        let mut ends = [End::Balancer, End::Engine].map(|end| lane(end, &scratch));
        ends[distrusting].owner += 1;
        let [edge, engine] = &mut ends;
        meet(edge, engine);
        assert!(!edge.is_open() && !engine.is_open());
    }
    let mut edge = lane(End::Balancer, &scratch);
    edge.connect();
    assert!(edge.connection.is_none(), "an older engine has no socket");
    let hung = lane(End::Engine, &scratch);
    assert_eq!(fs::metadata(&hung.path).unwrap().mode() & 0o777, 0o600);
    edge.connect();
    assert!(read(&mut edge).is_empty() && !edge.is_open());
}

#[tokio::test(flavor = "current_thread")]
async fn only_on_a_busy_lane_an_ack_waits_for_the_next_frame() {
    let scratch = Scratch::new("lane-busy");
    let [mut edge, mut engine] = pair(&scratch);
    let mut crossing = |now, frames: &[Bytes]| {
        send(&mut edge, now, frames);
        read(&mut engine)
    };
    let ack = [frame("ACK sip:a SIP/2.0\r\n\r\n")];
    let bye = [frame("BYE sip:a SIP/2.0\r\n\r\n")];
    assert_eq!(crossing(NOW, &ack), ack);
    (0..BUSY_FRAMES).for_each(|_| assert_eq!(crossing(NOW, &bye), bye));
    assert!(crossing(NOW, &ack).is_empty());
    assert_eq!(crossing(NOW, &bye), [ack.clone(), bye].concat());
    assert!(crossing(NOW, &ack).is_empty() && crossing(NOW + WAIT / 2, &ack).is_empty());
    assert_eq!(crossing(NOW + WAIT, &[]).len(), 2);
    for urgent in
        ["ACK sip:a SIP/2.0\r\n\r\nv=0\r\n\r\n", "SIP/2.0 200 OK\r\nCSeq: 1 INVITE\r\n\r\n"]
    {
        assert_eq!(crossing(NOW + WAIT, &[frame(urgent)]).len(), 1, "{urgent}");
    }
    assert_eq!(crossing(NOW + Duration::from_secs(1), &ack), ack);
}

#[test]
fn the_answer_to_our_ping_can_wait_and_our_answer_to_a_peer_cannot() {
    let answer = "SIP/2.0 200 OK\r\nCSeq: 1 OPTIONS\r\n\r\n";
    let source = ([192, 0, 2, 1], 5060).into();
    let inbound = EdgeFrame::Inbound { source, offered_by: None, bytes: answer.into() };
    assert!(EdgeFrame::can_wait(&inbound.encode(&TokenSecret::new([1; 32]))));
    assert!(!EdgeFrame::can_wait(&frame(answer)));
}

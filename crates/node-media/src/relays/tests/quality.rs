//! The readings of a real relay.

use std::net::{SocketAddr, UdpSocket};

use call::media::order::Report;
use test_support::rtp::address_in;

use super::*;

/// A phone that sends packet by packet.
struct Sender {
    ssrc: u32,
    rtp: UdpSocket,
    rtcp: UdpSocket,
}

impl Sender {
    fn new(ssrc: u32) -> Self {
        let [rtp, rtcp] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        Self { ssrc, rtp, rtcp }
    }

    fn sdp(&self) -> String {
        let [rtp, rtcp] = [&self.rtp, &self.rtcp].map(|it| it.local_addr().unwrap().port());
        let head = crate::relays::lone::head([127, 0, 0, 1].into());
        format!("{head}m=audio {rtp} RTP/AVP 8\r\na=rtcp:{rtcp}\r\n")
    }

    fn speak(&self, to: SocketAddr, number: u32) {
        let header = [0x8008_0000 | number, number * 160, self.ssrc].map(u32::to_be_bytes);
        self.rtp.send_to(&[header.as_flattened(), &[0xd5; 160]].concat(), to).unwrap();
    }

    /// A sender report with one block (RFC 3550 §6.4.1). All reports have the same time.
    fn report(&self, to: SocketAddr, about: u32, lost_of_256: u32, jitter_ms: u32) {
        let own = [0x81c8_000c, self.ssrc, 1, 0, 0, 0, 0];
        let block = [about, lost_of_256 << 24, 0, jitter_ms * 8, 1 << 16, 1];
        let packet: Vec<u8> = own.into_iter().chain(block).flat_map(u32::to_be_bytes).collect();
        self.rtcp.send_to(&packet, (to.ip(), to.port() + 1)).unwrap();
    }
}

#[tokio::test]
async fn a_relay_tells_packets_and_reports_of_each_party_also_when_the_session_ends() {
    let scratch = Scratch::new("media-quality");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    desk.ends.is_untapped = true;
    assert_ne!(queries_at_the_end_of_a_call(&mut desk).await, 0);
    relay.wait_sessions(0);
    assert_eq!(queries_at_the_end_of_a_call(&mut desk).await, 0);
    relay.wait_sessions(0);

    for offerer in [Party::A, Party::B] {
        desk.offer("/unanswered", offerer, &Sender::new(1).sdp(), Profile::Rtp).await;
        desk.order("r/unanswered", Party::A, Task::Delete).await.unwrap();
        assert!(desk.is_gone("r/unanswered").await);
    }
    let repeated = desk.order("r/s", Party::A, Task::Delete).await.unwrap();
    assert_eq!(repeated.readings, None);
}

async fn queries(desk: &Desk) -> u64 {
    let command = serde_json::json!({ "command": "statistics" });
    let reply = desk.media.relays.all[0].ng.ask(&command).await.unwrap();
    reply["statistics"]["controlstatistics"]["totalquerycount"].as_u64().unwrap()
}

/// Makes a call, and checks the readings that its end brings.
async fn queries_at_the_end_of_a_call(desk: &mut Desk) -> u64 {
    let [a, b] = [111, 222].map(Sender::new);
    let for_b = address_in(&desk.offer("/s", Party::A, &a.sdp(), Profile::Rtp).await.sdp).unwrap();
    let for_a = address_in(&desk.answer("r/s", Party::B, &b.sdp()).await.sdp).unwrap();
    for number in 1..=20 {
        if number % 5 != 2 {
            a.speak(for_a, number);
        }
        b.speak(for_b, number);
    }
    let began = Instant::now();
    loop {
        let readings = desk.order("r/s", Party::A, Task::Count).await.unwrap().readings.unwrap();
        if readings.iter().all(|reading| reading.report.is_some()) {
            break;
        }
        assert!(began.elapsed() < SOON, "{readings:?}");
        a.report(for_a, b.ssrc, 0, 2);
        desk.hear().await;
        b.report(for_b, a.ssrc, 52, 30);
        desk.hear().await;
    }

    let before = queries(desk).await;
    let [of_a, of_b] = *desk.order("r/s", Party::A, Task::Delete).await.unwrap().readings.unwrap();
    assert_eq!([of_a.packets, of_a.packets_out, of_b.packets], [16, 20, 20]);
    assert_eq!((of_a.codec.as_str(), of_a.packet_bytes), ("PCMA", 172));
    assert!(of_a.sequence.is_none_or(|sequence| sequence == 20), "{of_a:?}");
    assert!(matches!(of_a.report, Some(Report { loss_percent: 0, jitter_ms: 2, .. })), "{of_a:?}");
    assert!(
        matches!(of_b.report, Some(Report { loss_percent: 20, jitter_ms: 30, .. })),
        "{of_b:?}"
    );
    queries(desk).await - before
}

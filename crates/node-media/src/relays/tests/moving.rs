//! Phones that come to a session in the middle of their call.

use std::net::SocketAddr;

use call::media::order::Reception::{self, Heard, Nothing, Rejected};
use call::sdp::Sdp;
use ring::hmac;
use test_support::rtp::address_in;
use test_support::servers::free_port;
use tokio::net::UdpSocket;

use super::*;

/// The master key and salt of RFC 3711 §B.3, and the key of authentication that they give.
const KEY: &str = "4fl6DT4Bi+DWT6MsBt5BOQ7Gda1Jiv7rtpYLOqvm";
const AUTHENTICATION: &[u8] =
    b"\xce\xbe\x32\x1f\x6f\xf7\x71\x6b\x6f\xd4\xab\x49\xaf\x25\x6a\x15\x6d\x38\xba\xa4";

/// A phone that sends noise by SRTP, so that it needs no cipher.
struct SrtpPhone(UdpSocket);

impl SrtpPhone {
    async fn new() -> Self {
        Self(UdpSocket::bind("127.0.0.1:0").await.unwrap())
    }

    fn sdp(&self) -> String {
        let own = self.0.local_addr().unwrap();
        let crypto = format!("a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{KEY}|2^31\r\n");
        format!("{}m=audio {} RTP/SAVP 0\r\n{crypto}", lone::head(own.ip()), own.port())
    }

    /// Sends until the test ends. The high half of an index is the rollover counter.
    fn send(self, to: SocketAddr, first_index: u32) {
        let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, AUTHENTICATION);
        tokio::spawn(async move {
            for index in first_index.. {
                let head = [0x8000_0000 | index & 0xffff, index * 160, 0xfeed_0001];
                let packet = [head.map(u32::to_be_bytes).as_flattened(), &[0; 160]].concat();
                let tag = hmac::sign(&key, &[&packet[..], &(index >> 16).to_be_bytes()].concat());
                self.0.send_to(&[&packet, &tag.as_ref()[..10]].concat(), to).await.unwrap();
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
    }
}

impl Desk {
    /// Checks the sound, as a call does, until the relay receives this.
    async fn receives(&mut self, at: &str, expected: [Reception; 2]) {
        let began = Instant::now();
        self.sound_check = Some(SoundCheck::Fresh);
        loop {
            let reception = self.order(at, Party::A, Task::Check).await.unwrap().reception;
            if reception == Some(expected) {
                break;
            }
            assert!(began.elapsed() < SOON, "{at} has {reception:?}, not {expected:?}");
            self.hear().await;
        }
        self.sound_check = None;
    }
}

#[tokio::test]
async fn a_long_srtp_call_is_heard_with_a_tap_and_without_one() {
    let scratch = Scratch::new("media-rollover");
    let relay = Rtpengine::start(scratch.path(), "r");
    let plain = format!("{PATIENT}{}", relay.section());
    let tap = format!("'127.0.0.1:{}'", free_port());
    let tapped = format!("{plain}tap = {tap}\n[tap]\nlisten = {tap}\nrelay = '{}'", relay.control);
    crate::tap::start(&node_config(&format!("[media]\n{tapped}"))).unwrap();
    for (section, index) in [(&plain, 0x2_0010), (&plain, 0x7_8000), (&tapped, 0x14_fff0)] {
        let mut desk = Desk::new(section);
        let at = format!("r/{index}");
        let phone = SrtpPhone::new().await;
        let carrier = Endpoint::new(400);
        let offer = desk.offer(&at[1..], Party::A, &phone.sdp(), Profile::Rtp).await.sdp;
        let answer = desk.answer(&at, Party::B, &carrier.sdp()).await.sdp;
        desk.receives(&at, [Nothing, Nothing]).await;
        carrier.send_to(offer);
        phone.send(address_in(&answer).unwrap(), index);
        desk.receives(&at, [Heard, Heard]).await;
        carrier.forget();
        desk.until("the phone's sound", |_| carrier.packets() >= 5).await;
    }
}

#[tokio::test]
async fn a_phone_with_a_wrong_key_is_rejected_and_counted_while_its_call_says_so() {
    let scratch = Scratch::new("media-rejected");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let phone = SrtpPhone::new().await;
    let answer = desk.meet("/s", &phone.sdp().replace("4fl6", "AAAA")).await.unwrap().sdp;
    phone.send(address_in(&answer).unwrap(), 1);
    desk.receives("r/s", [Rejected, Nothing]).await;
    let media = desk.media.clone();
    let silent_calls = || {
        let mut status = StatusReply::default();
        media.report(&mut status);
        status.relays[0].silent_calls
    };
    assert_eq!(silent_calls(), 0);
    desk.sound_check = Some(SoundCheck::Silent);
    desk.order("r/s", Party::A, Task::Check).await.unwrap();
    assert_eq!(silent_calls(), 1);
    assert_eq!(media.relays.all[0].silent_calls.count(Instant::now() + SOON), 0);
}

fn first_key(sdp: &str) -> &str {
    let crypto = Sdp::of(sdp).attributes("crypto").next().unwrap();
    crypto.split_once("inline:").unwrap().1
}

#[tokio::test]
async fn two_srtp_phones_get_keys_of_their_session_which_later_offers_keep() {
    let scratch = Scratch::new("media-own-keys");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    // Each phone is a plain one, behind a session that encrypts for it.
    let mut phones = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let ann = Endpoint::new(400);
    let ben = Endpoint::new(700);
    desk.ends.key_seed = Some("one".into());
    let of_ann = phones.offer("/ann", Party::A, &ann.sdp(), Profile::Srtp).await.sdp;
    let to_ben = desk.offer("/s", Party::A, &of_ann, Profile::Srtp).await.sdp;
    ben.send_to(phones.offer("/ben", Party::A, &to_ben, Profile::Rtp).await.sdp);
    let of_ben = phones.answer("r/ben", Party::B, &ben.sdp()).await.sdp;
    let to_ann = desk.answer("r/s", Party::B, &of_ben).await.sdp;
    ann.send_to(phones.answer("r/ann", Party::B, &to_ann).await.sdp);
    ann.wait(700, 5);
    ben.wait(400, 5);

    let again = desk.offer("r/s", Party::B, &of_ben, Profile::Srtp).await.sdp;
    assert_eq!(first_key(&again), first_key(&to_ann));
    // While the offer is open, the relay goes on with the key that Ann knows, and not with Ben's.
    ann.forget();
    ann.wait(700, 10);
    phones.offer("r/ann", Party::B, &again, Profile::Rtp).await;
    let answer = phones.answer("r/ann", Party::A, &ann.sdp()).await.sdp;
    assert_eq!(first_key(&desk.answer("r/s", Party::A, &answer).await.sdp), first_key(&to_ben));
    for (phone, hertz) in [(&ann, 700), (&ben, 400)] {
        phone.forget();
        phone.wait(hertz, 10);
    }
    desk.ends.key_seed = Some("two".into());
    let moved = desk.offer("/t", Party::A, &of_ann, Profile::Srtp).await.sdp;
    let keys = [&of_ann, &to_ben, &of_ben, &to_ann, &moved].map(|sdp| first_key(sdp));
    assert_eq!(BTreeSet::from(keys).len(), keys.len(), "{keys:?}");
    assert!(!to_ben.contains(first_key(&of_ann)));
}

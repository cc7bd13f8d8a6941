//! Sessions of two phones, and of one.

use Party::{A, B};
use test_support::rtp::address_in;

use super::*;

fn talk(a: &Endpoint, b: &Endpoint) {
    a.forget();
    b.forget();
    a.wait(700, 5);
    b.wait(400, 5);
}

#[tokio::test]
async fn two_phones_hear_each_other_behind_nat_after_a_fork_and_after_hold() {
    let scratch = Scratch::new("media-two");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let [a, private, early, b] = [400, 0, 700, 700].map(Endpoint::new);
    // The caller's packets come from another port than the one that it names.
    let offer = desk.offer("/s", A, &private.sdp(), Profile::Rtp).await;
    assert_eq!(offer, desk.offer("/s", A, &private.sdp(), Profile::Rtp).await);
    early.send_to(&offer.sdp);
    a.send_to(desk.answer("r/s", B, &early.sdp()).await.sdp);
    talk(&a, &early);
    drop(early);
    desk.answer("r/s", B, &b.sdp()).await;
    b.send_to(&offer.sdp);
    talk(&a, &b);

    for hold in [("sendrecv", "sendonly"), ("c=IN IP4 127.0.0.1", "c=IN IP4 0.0.0.0")] {
        let held = desk.offer("r/s", B, &b.sdp().replace(hold.0, hold.1), Profile::Rtp).await.sdp;
        assert!(held.contains("a=sendonly") && address_in(&held).is_some(), "{held}");
        let answer = desk.answer("r/s", A, &private.sdp().replace("sendrecv", "recvonly")).await;
        assert!(answer.sdp.contains("a=recvonly"), "{answer:?}");
        desk.offer("r/s", B, &b.sdp(), Profile::Rtp).await;
        desk.answer("r/s", A, &private.sdp()).await;
        talk(&a, &b);
    }

    let play = Task::Play { sound: "tone:1000/60000".into(), is_linked: true };
    desk.order("r/s", A, play).await.unwrap();
    desk.until("the sound in place of the other phone", |_| {
        a.forget();
        a.wait(1_000, 20);
        a.heard(700).packets == 0
    })
    .await;
    desk.order("r/s", A, Task::Hush).await.unwrap();
    talk(&a, &b);

    assert!(!desk.is_gone("r/s").await && desk.is_gone("unknown/s").await);
    for _ in 0..2 {
        desk.order("r/s", A, Task::Delete).await.unwrap();
        relay.wait_sessions(0);
    }
    assert!(desk.is_gone("r/s").await && desk.answer("r/s", B, &b.sdp()).await.is_gone);
}

/// Two relays in a row: what the first makes of plain RTP, the second makes plain again.
#[tokio::test]
async fn sound_is_converted_to_srtp_and_to_webrtc_and_back() {
    let scratch = Scratch::new("media-profiles");
    let [r, q] = ["r", "q"].map(|name| Rtpengine::start(scratch.path(), name));
    let mut desk = Desk::new(&format!("{PATIENT}{}{}", r.section(), q.section()));
    for (profile, mark) in [(Profile::Srtp, "a=crypto"), (Profile::WebRtc, "a=fingerprint")] {
        let [a, b] = [400, 700].map(Endpoint::new);
        let [first, second] = ["r", "q"].map(|relay| format!("{relay}/{profile:?}"));
        let offer = desk.offer(&first, A, &a.sdp(), profile).await.sdp;
        assert!(offer.contains(mark) && !offer.contains("NULL") && offer.len() < 700, "{offer}");
        let plain = desk.offer(&second, A, &offer, Profile::Rtp).await.sdp;
        let answer = desk.answer(&second, B, &b.sdp()).await.sdp;
        assert!(answer.contains(mark), "{answer}");
        for (phone, sdp) in [(&b, plain), (&a, desk.answer(&first, B, &answer).await.sdp)] {
            assert!(sdp.contains(" RTP/AVP ") && !sdp.contains(mark), "{sdp}");
            assert!(!sdp.contains("a=ice-"), "{sdp}");
            phone.send_to(sdp);
        }
        talk(&a, &b);
    }
}

#[tokio::test]
async fn a_phone_that_is_alone_gets_an_answer_or_an_offer_of_the_relay() {
    let scratch = Scratch::new("media-lone");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let phone = Endpoint::new(400);
    let with = |number: u8, codec: &str| {
        let sdp = phone.sdp().replace("AVP 0", &format!("AVP {number}"));
        sdp.replace("0 PCMU", &format!("{number} {codec}"))
    };
    let unknown = desk.meet("/s", &with(99, "unheard-of")).await.unwrap_err();
    assert_eq!(unknown, format!("{BAD_SDP}the relay knows none of the phone's codecs"));
    assert_eq!(
        desk.meet("/s", "hello").await.unwrap_err(),
        format!("{BAD_SDP}the phone offers no audio")
    );
    relay.wait_sessions(0);

    let video = format!("m=video {} RTP/AVP 31\r\n", phone.address.port());
    let offer = with(8, "PCMA") + &video;
    let answer = desk.meet("/s", &offer).await.unwrap().sdp;
    for line in ["RTP/AVP 8 101\r", "a=sendrecv", "m=video 0 "] {
        assert!(answer.contains(line), "{answer}");
    }
    let held = desk.meet("r/s", &offer.replace("sendrecv", "sendonly")).await.unwrap().sdp;
    assert_eq!(held, answer.replace("sendrecv", "recvonly"));
    assert_eq!(desk.meet("r/s", &offer).await.unwrap().sdp, answer);
    desk.play("r/s", "tone:600/2000").await.unwrap();
    phone.wait(600, 5);

    let offer = desk.order("/g", A, Task::Greet { to: Profile::Rtp }).await.unwrap().sdp;
    assert!(offer.contains("a=sendrecv") && address_in(&offer).is_some(), "{offer}");
    desk.answer("r/g", A, &with(8, "PCMA")).await;
    desk.play("r/g", "tone:900/2000").await.unwrap();
    phone.wait(900, 5);
}

#[tokio::test]
async fn a_phone_that_names_a_barred_destination_is_found_by_its_packets() {
    let scratch = Scratch::new("media-guard");
    let relay = Rtpengine::start(scratch.path(), "r");
    let (tap, third) = (Endpoint::new(0), Endpoint::at([127, 0, 0, 7].into(), 0));
    let mut desk = Desk::new(&format!("{PATIENT}{}tap = \"{}\"", relay.section(), tap.address));
    for (session, named, is_confined) in [("r/tap", &tap, false), ("r/third", &third, true)] {
        let [a, b] = [400, 700].map(Endpoint::new);
        desk.ends.is_confined = is_confined;
        b.send_to(desk.offer(session, A, &named.sdp(), Profile::Rtp).await.sdp);
        desk.ends.is_confined = false;
        let answer = desk.answer(session, B, &b.sdp()).await.sdp;
        // While B hears this tone, its own packets pass the relay.
        let play = Task::Play { sound: "tone:1000/3000".into(), is_linked: false };
        desk.order(session, B, play).await.unwrap();
        b.wait(1_000, 15);
        a.send_to(answer);
        talk(&a, &b);
        assert_eq!(named.heard(700).packets, 0, "{session}");
    }
}

#[tokio::test]
async fn the_sound_outlasts_odd_sdp_bad_sdp_and_a_refused_fax() {
    let scratch = Scratch::new("media-undo");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let [a, b] = [400, 700].map(Endpoint::new);
    let odd = a.sdp().replace("127.0.0.1", "phone.invalid").replace("AVP 0", "AVP x 0") + " \r\n";
    b.send_to(desk.offer("/s", A, &odd, Profile::Rtp).await.sdp);
    a.send_to(desk.answer("r/s", B, &b.sdp()).await.sdp);
    for sdp in [a.sdp() + "m=video\r\n", a.sdp().replace("s=-", "o=")] {
        let said = desk.order("r/s", A, Task::Offer { sdp, from: None, to: Profile::Rtp }).await;
        assert!(said.unwrap_err().starts_with(BAD_SDP));
    }
    talk(&a, &b);
    for audio in ["", "m=audio 0 RTP/AVP 0\r\n"] {
        let fax = format!("{}{audio}m=image 9 udptl t38\r\n", lone::head(a.address.ip()));
        desk.offer("r/s", A, &fax, Profile::Rtp).await;
        desk.ends.answer = Some((b.sdp(), false));
        desk.offer("r/s", A, &a.sdp(), Profile::Rtp).await;
        desk.ends.answer = None;
        talk(&a, &b);
    }
}

#[tokio::test]
async fn each_side_gets_the_address_of_its_family_and_its_network() {
    let scratch = Scratch::new("media-interfaces");
    let more = ["--interface=::1", "--interface=carrier/127.0.0.9"];
    let relay = Rtpengine::start_at(scratch.path(), "r", [127, 0, 0, 1].into(), &more);
    let interfaces = "interfaces = { carrier = [\"127.9.0.0/16\"] }";
    let mut desk = Desk::new(&format!("{PATIENT}{}{interfaces}", relay.section()));
    let sdp = |host: &str| lone::head(host.parse().unwrap()) + &lone::sound(9, None);
    let address = |done: Done| call::sdp::Sdp::of(&done.sdp).address().unwrap().to_string();
    for (caller, callee, offered) in [
        ("::1", "127.0.0.2", "127.0.0.1"),
        ("127.0.0.1", "::1", "::1"),
        ("127.0.0.1", "127.9.0.1", "127.0.0.9"),
    ] {
        let session = format!("r/{callee}");
        (desk.ends.hearer, desk.ends.hears_ipv6) = (callee.parse().ok(), Some(callee == "::1"));
        assert_eq!(address(desk.offer(&session, A, &sdp(caller), Profile::Rtp).await), offered);
        assert_eq!(address(desk.answer(&session, B, &sdp(callee)).await), caller);
    }
}

#[tokio::test]
async fn the_trial_of_check_hears_a_tone_and_finds_a_relay_that_only_answers_probes() {
    let scratch = Scratch::new("media-trial");
    let good = Rtpengine::start(scratch.path(), "good");
    let full =
        Rtpengine::start_at(scratch.path(), "full", good.control.ip(), &["--max-sessions=0"]);
    let relays = node_config(&(good.section() + &full.section())).media.clone().unwrap().relays;
    for (relay, expected) in relays.iter().zip(["its tone arrives here", "limit reached"]) {
        let (began, mut said) = (Instant::now(), String::new());
        while !said.contains(expected) {
            assert!(began.elapsed() < SOON, "{said}");
            said = format!("{:?}", trial::session(relay).await);
        }
    }
    good.wait_sessions(0);
}

#[tokio::test]
async fn a_browser_is_told_no_ssrc_and_a_phone_no_lines_of_browsers() {
    let scratch = Scratch::new("media-browser-lines");
    let relay = Rtpengine::start(scratch.path(), "r");
    let mut desk = Desk::new(&format!("{PATIENT}{}", relay.section()));
    let of_phone = Endpoint::new(400).sdp() + "a=ssrc:7 cname:ann\r\n";
    let to_browser = desk.offer("/in", Party::A, &of_phone, Profile::WebRtc).await.sdp;
    assert!(!to_browser.contains("a=ssrc"), "{to_browser}");
    let of_browser = to_browser + "a=ssrc:8 cname:ben\r\na=msid:one two\r\n";
    let to_phone = desk.offer("/out", Party::A, &of_browser, Profile::Rtp).await.sdp;
    assert!(!to_phone.contains("a=ssrc") && !to_phone.contains("a=msid"), "{to_phone}");
}

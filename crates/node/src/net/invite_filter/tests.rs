//! The filter in the real kernel.

use bytes::Bytes;

use crate::net::udp::Udp;

fn invite(user: &str, branch: &str, to: &str) -> String {
    format!(
        "INVITE sip:{user}@example.com SIP/2.0\r\nVia: SIP/2.0/UDP a;branch=z9hG4bK{branch}\r\n\
         From: <sip:a@a>;tag=1\r\n{to}\r\nContact: <sip:a@a>\r\nSubject: {}\r\n\r\n",
        "x".repeat(100)
    )
}

fn filtered(share: f64) -> Udp {
    let udp = Udp::bind("127.0.0.1:0".parse().unwrap(), 1 << 16).unwrap();
    udp.drop_invites(share, &["112".into(), "15".into(), "116117".into()]).unwrap();
    udp
}

async fn passes(udp: &mut Udp, message: &str) -> bool {
    let (itself, mut got) = (udp.local_address().unwrap(), Vec::new());
    udp.send(itself, Bytes::copy_from_slice(message.as_bytes()));
    udp.send(itself, Bytes::from_static(b"end"));
    while got.last().is_none_or(|last| last != "end") {
        // A new socket takes nothing until the runtime has seen it writable.
        udp.flush();
        udp.ready().await;
        udp.receive(|_, bytes| got.push(bytes));
    }
    got[0] == message
}

#[tokio::test(flavor = "current_thread")]
async fn only_initial_invites_are_dropped_wherever_their_lines_stand() {
    let udp = &mut filtered(1.0);
    for shift in 0..60 {
        let (branch, uri) =
            ("7".repeat(shift), format!("<sip:{}@b;user=phone>", "4".repeat(shift / 3)));
        let plain = format!("To: {uri}");
        for user in ["bob", "+4930123", "113"] {
            assert!(!passes(udp, &invite(user, &branch, &plain)).await, "{user} {shift}");
        }
        for user in ["112", "1-1-2", "%3112", "11%32", "(112)", "15", "116-117"] {
            assert!(passes(udp, &invite(user, &branch, &plain)).await, "{user} {shift}");
        }
        for to in [
            "To: URI;tag=2",
            "t: URI;tag=2",
            "To: URI\r\n ;tag=2",
            "To: URI\t;tag=2",
            "To: \r\n URI;tag=2",
            "Reply-To: URI\r\nTo: URI;tag=2",
            "Topic: URI\r\nTo: URI;tag=2",
        ] {
            assert!(
                passes(udp, &invite("bob", &branch, &to.replace("URI", &uri))).await,
                "{to} {shift}"
            );
        }
        for start in ["CANCEL sip:", "INVITE urn:"] {
            assert!(
                passes(udp, &invite("bob", &branch, &plain).replace("INVITE sip:", start)).await
            );
        }
    }
}

#[tokio::test(flavor = "current_thread")]
async fn no_length_makes_it_read_beyond_the_end() {
    let udp = &mut filtered(1.0);
    for to in ["To: <sip:b>;tag=2".into(), "t: <sip:b>".into(), format!("To: {}", "x".repeat(74))] {
        let message = invite("bob", "1", &to);
        for length in 1..message.len() {
            assert!(passes(udp, &message[..length]).await, "{to} {length}");
        }
    }
}

#[tokio::test(flavor = "current_thread")]
async fn a_share_is_dropped_with_its_retransmissions_until_the_filter_goes() {
    let (udp, mut dropped) = (&mut filtered(0.3), Vec::new());
    for branch in 0..500 {
        let message = invite("bob", &branch.to_string(), "To: <sip:b>");
        let has_passed = passes(udp, &message).await;
        assert_eq!(passes(udp, &message).await, has_passed);
        dropped.extend((!has_passed).then_some(message));
    }
    assert!((120..180).contains(&dropped.len()), "{}", dropped.len());
    udp.drop_invites(0.0, &[]).unwrap();
    assert!(passes(udp, &dropped[0]).await);
}

#[tokio::test(flavor = "current_thread")]
async fn the_answer_to_a_challenge_shares_the_fate_of_its_call() {
    let udp = &mut filtered(0.5);
    let mut passed = 0;
    let mut parted = 0;
    for call in 0..300 {
        let id = format!("{}{call}@a", "c".repeat(call % 40));
        let lines = |cseq| format!("To: <sip:b>\r\nCall-ID: {id}\r\nCSeq: {cseq} INVITE");
        let first = passes(udp, &invite("bob", &call.to_string(), &lines(1))).await;
        let second = passes(udp, &invite("bob", &"2".repeat(call % 60), &lines(2))).await;
        passed += usize::from(first);
        parted += usize::from(first != second);
    }
    assert!((110..190).contains(&passed), "{passed}");
    let longest = super::program(0.5, &[], 576, super::Lot::OfCall);
    let socket = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    match socket2::SockRef::from(&socket).attach_filter(&longest) {
        Ok(()) => assert_eq!(parted, 0),
        // This kernel has room only for the shorter program.
        Err(error) => assert_eq!(error.kind(), std::io::ErrorKind::OutOfMemory),
    }
}

#[tokio::test(flavor = "current_thread")]
async fn the_search_for_the_call_id_reads_nothing_beyond_the_end() {
    let udp = &mut filtered(1e-9);
    for shift in 0..7 {
        let filler = "x".repeat(90 + shift);
        let lines = format!("To: <sip:b>\r\nX: {filler}\r\nCall-ID: {filler}");
        let message = invite("bob", "1", &lines);
        for length in 100..message.len() {
            assert!(passes(udp, &message[..length]).await, "{shift} {length}");
        }
    }
}

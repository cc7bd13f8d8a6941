//! The bounds of a capture, and what is left out. A real collector reads it in the end-to-end test
//! `numbers`.

use super::*;

fn peer(address: &str) -> Peer {
    address.parse::<SocketAddr>().unwrap().into()
}

#[test]
fn a_thread_that_stands_still_costs_copies_and_no_time() {
    for (bytes, kept) in [(10, WAITING_MAX), (1 << 15, WAITING_BYTES_MAX >> 15)] {
        let (capture, waiting) = Capture::new();
        let message = Bytes::from(vec![b'x'; bytes]);
        (0..kept + 5).for_each(|_| capture.came(peer("192.0.2.1:5060"), &message));
        assert_eq!(waiting.messages.try_iter().count(), kept);
        assert_eq!(capture.counts.dropped.load(Relaxed), 5);
        assert_eq!(capture.counts.waiting_bytes.load(Relaxed), kept * bytes);
    }
}

#[test]
fn keep_alives_and_skipped_methods_are_left_out() {
    let methods = ["options".to_owned()];
    assert!(is_skipped(b"\r\n\r\n", &[]));
    assert!(is_skipped(b"SIP/2.0 200 OK\r\ncseq : 7 OPTIONS\r\n\r\n", &methods));
    assert!(!is_skipped(b"SIP/2.0 200 OK\r\nCSeq: 7 BYE\r\n\r\n", &methods));
    assert!(!is_skipped(b"broken\r\n\r\nCSeq: 7 OPTIONS", &methods));
}

#[test]
fn both_ends_are_of_the_peer_s_family_and_the_whole_fits_a_datagram() {
    let sender = Sender { ours: peer("192.0.2.1:5060").addr, id: 1, password: None };
    let (at, peer, mut out) = (SystemTime::now(), peer("[2001:db8::1]:5070"), Vec::new());
    let captured = |bytes| Captured { at, peer, is_inbound: true, bytes: vec![0; bytes].into() };
    assert!(sender.encode(&captured(1), None, &mut out));
    assert_eq!(out[..13], *b"HEP3\x00\x7c\x00\x00\x00\x01\x00\x07\x0a");
    assert_eq!((&out[42..48], &out[48..64]), (&[0, 0, 0, 6, 0, 22][..], &[0; 16][..]));
    assert!(sender.encode(&captured(65_384), None, &mut out));
    assert!(!sender.encode(&captured(65_385), None, &mut out));
}

#[test]
fn a_collector_gets_no_srtp_key_and_no_digest() {
    let message = "INVITE sip:a@b SIP/2.0\r\nAuthorization: Digest response=\"SECRET\"\r\n\
                   Content-Type: multipart/mixed;boundary=b\r\n\r\n--b\r\n\r\n\
                   a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:SECRET|2^20;inline:SECRET\r\n--b--";
    let sender = Sender { ours: peer("192.0.2.1:5060").addr, id: 1, password: None };
    let (at, peer, mut out) = (SystemTime::now(), peer("192.0.2.2:5070"), Vec::new());
    let captured = Captured { at, peer, is_inbound: true, bytes: message.into() };
    assert!(sender.encode(&captured, None, &mut out));
    assert!(out.ends_with(message.replace("SECRET", "xxxxxx").as_bytes()));
}

#[test]
fn mistakes_of_the_section_are_told_together() {
    let text = format!(
        "[site]\nid = 1\ndata_dir = \"data\"\nsecret = {:?}\n[sip]\nlisten = \"127.0.0.1:5060\"\n\
         advertise = \"127.0.0.1:5060\"\n[b2bua]\nnext_hop = \"127.0.0.1:5070\"\n[capture]\n",
        "5a".repeat(32)
    );
    let parse = |more: &str| node_config::parse("site.toml", &format!("{text}{more}"), None);
    for to in ["homer.example.com:9060", "[::1]:9060"] {
        assert!(parse(&format!("to = {to:?}")).is_ok(), "{to}");
    }
    for to in ["homer", "udp://homer:9060", "::1:9060", "homer:0"] {
        let mistakes = parse(&format!("to = {to:?}\nskip_methods = [\"A, B\"]")).unwrap_err();
        assert_eq!(mistakes.iter().map(|it| it.line).collect::<Vec<_>>(), [11, 12], "{to}");
    }
}

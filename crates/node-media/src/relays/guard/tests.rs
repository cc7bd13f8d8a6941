//! What is left of each way to name a destination. No packet is sent.

use super::*;

/// The lines are parted by `|`, and the SIP came from 192.0.2.1.
fn vetted(lines: &str, is_confined: bool) -> String {
    let guard = Guard {
        controls: vec![2223],
        taps: vec![([10, 0, 0, 5], 2226).into()],
        ..Guard::default()
    };
    let sender = Sender { from: Some([192, 0, 2, 1].into()), is_confined };
    let sdp = guard.vetted(&lines.replace('|', "\r\n"), sender).unwrap();
    sdp.lines().skip(1).collect::<Vec<_>>().join("|")
}

#[test]
fn only_a_peer_names_another_host_and_nobody_a_control_port_or_a_tap() {
    const NOWHERE: &str = "127.0.0.1:9";
    for (host, port, of_peer, of_phone) in [
        ("192.0.2.1", "4000", "192.0.2.1:4000", "192.0.2.1:4000"),
        ("192.0.2.1", "2226", "192.0.2.1:2226", "192.0.2.1:2226"),
        ("192.0.2.7", "4000", "192.0.2.7:4000", NOWHERE),
        ("2001:db8::7", "4000", "[2001:db8::7]:4000", "[::1]:9"),
        ("192.0.2.1", "2223", NOWHERE, NOWHERE),
        ("10.0.0.5", "+02223", NOWHERE, NOWHERE),
        ("::ffff:10.0.0.5", "2226", NOWHERE, NOWHERE),
        ("127.0.0.8", "4000", NOWHERE, NOWHERE),
        ("233.252.0.1", "4000", NOWHERE, NOWHERE),
        ("fe80::7", "4000", "[::1]:9", "[::1]:9"),
    ] {
        for (is_confined, expected) in [(false, of_peer), (true, of_phone)] {
            let to: SocketAddr = expected.parse().unwrap();
            let (c, m) = (format!("c=IN IP4 {host}"), format!("m=audio {port} RTP/AVP 0"));
            for lines in [format!("{c}|{m}"), format!("c=IN IP4 192.0.2.1|{m}|{c}")] {
                let out = vetted(&lines, is_confined).replace('|', "\n");
                let ip = Sdp::of(&out).lines().filter_map(Line::address).last().unwrap();
                assert_eq!(to, (ip, Sdp::of(&out).media().unwrap().port).into(), "{lines}");
            }
            let with = |host: &str, port: &str, connection: &str| {
                format!(
                    "c=IN IP4 192.0.2.1|m=audio 6000 RTP/AVP 0|\
                     a=candidate:1 1 UDP 1 {host} {port} typ host|a=rtcp:{port} {connection}"
                )
            };
            let left = with(&to.ip().to_string(), &to.port().to_string(), &connection(to.ip()));
            assert_eq!(vetted(&with(host, port, &c[2..]), is_confined), left);
        }
    }
}

#[test]
fn no_destination_hides_in_an_implied_port_or_a_second_line() {
    let plain = "m=audio 2220 RTP/AVP 0";
    let next_port = "m=audio 2222 RTP/AVP 0|a=rtcp:9 IN IP4 127.0.0.1";
    for (said, left) in [
        ("m=audio 2222 RTP/AVP 0", next_port),
        ("m=audio 2222 RTP/AVP 0|a=rtcp:0", next_port),
        ("m=audio 2222 RTP/AVP 0|a=rtcp:2223 IN IP4 0.0.0.0|a=rtcp:2226", next_port),
        ("m=audio 2220/4 RTP/AVP 0", plain),
        ("a=rtcp:2223|m=audio 2220 RTP/AVP 0|a=rtcp:2223x|a=x\ra=rtcp:2223", plain),
        ("c=IN IP4 127.0.0.1|m=audio 2220 RTP/AVP 0|v=0", plain),
        ("m=audio 2220 RTP/AVP 0|a=candidate:1 1 UDP 1 10.0.0.5 67759 typ host", plain),
        ("m=audio 2220 RTP/AVP 0|a=candidate:1 1 UDP 1 localhost 2223 typ host", plain),
        (
            "m=audio 2223 RTP/AVP 0|c=IN IP4 0.0.0.0",
            "m=audio 9 RTP/AVP 0|c=IN IP4 127.0.0.1|a=sendonly",
        ),
    ] {
        let [said, left] = [said, left].map(|lines| format!("c=IN IP4 10.0.0.5|{lines}"));
        assert_eq!(vetted(&said, false), left);
    }
}

#[test]
fn what_rtpengine_cannot_read_is_mended() {
    assert_eq!(
        vetted("v=0|s= |c=IN IP4 localhost||x=y|m=audio 4000 RTP/AVP 0 word 8|a=rtcp-mux| ", true),
        "s= |c=IN IP4 192.0.2.1|m=audio 4000 RTP/AVP 0 8|a=rtcp-mux"
    );
}

#[test]
fn each_replaced_destination_is_counted_by_its_cause() {
    let sender = Sender { from: Some([192, 0, 2, 1].into()), is_confined: true };
    for (host, port, counts) in [
        ("192.0.2.1", 4000, [0, 0]),
        ("0.0.0.0", 4000, [0, 0]),
        ("192.0.2.7", 0, [0, 0]),
        ("192.0.2.7", 4000, [0, 1]),
        ("192.0.2.1", 2223, [1, 0]),
    ] {
        let guard = Guard { controls: vec![2223], ..Guard::default() };
        guard.vetted(&format!("c=IN IP4 {host}\r\nm=audio {port} RTP/AVP 0"), sender).unwrap();
        assert_eq!(guard.counters().map(|(_, count)| count), counts, "{host}:{port}");
    }
}

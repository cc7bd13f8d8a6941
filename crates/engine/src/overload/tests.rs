//! The parts of the overload control, and its loop against a queue in virtual time.

use std::collections::VecDeque;

use super::*;

const MAX: Duration = Duration::from_millis(100);
const START: Instant = Instant(1_000_000_000_000);

fn ms(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Offers `times` the calls that one processor carries for ten seconds. A call costs 1 ms: a fifth
/// for its INVITE, and the rest for four later messages. A refusal costs a hundredth of it.
/// Returns the calls of the last five seconds, and the longest wait in them.
fn offer(times: f64) -> (u32, Duration) {
    let (mut pressure, mut later) = (Pressure::default(), VecDeque::new());
    let (mut now, mut invite_at, mut lot) = (START, START, 0.0_f64);
    let (mut calls, mut longest) = (0, Duration::ZERO);
    while now < START + ms(10_000) {
        let follows = later.pop_front_if(|(at, _)| *at <= invite_at);
        let came = follows.map_or(invite_at, |(at, _)| at);
        now = now.max(came);
        pressure.observe(now, now.since(came), MAX);
        let counts = now >= START + ms(5_000);
        longest = longest.max(if counts { now.since(came) } else { Duration::ZERO });
        if follows.is_none() {
            invite_at = invite_at + ms(1).div_f64(times);
            lot = (lot + 0.618_034).fract();
            if lot < pressure.share() {
                now = now + ms(1) / 100;
                continue;
            }
            calls += u32::from(counts);
        }
        now = now + ms(1) / 5;
        let left: u32 = follows.map_or(4, |(_, left)| left);
        later.extend(left.checked_sub(1).map(|left| (now, left)));
    }
    (calls, longest)
}

#[test]
fn the_processor_stays_busy_and_the_wait_short_at_any_load() {
    assert_eq!(offer(0.9).0 / 10, 450);
    for times in [2.0, 5.0, 10.0] {
        let (calls, longest) = offer(times);
        let possible = 5_000.0 * (1.0 - times / 100.0) / 0.99;
        assert!(f64::from(calls) > 0.98 * possible, "{calls} calls at {times} times");
        assert!(longest < MAX + ms(10), "{longest:?} at {times} times");
    }
}

#[test]
fn neither_a_burst_nor_a_pause_is_an_overload() {
    let (mut pressure, mut now) = (Pressure::default(), START);
    let mut see = |after: u64, wait: u64| {
        now = now + ms(after);
        (pressure.observe(now, ms(wait), MAX), pressure.share())
    };
    for _burst in 0..10 {
        assert!((0..400).all(|wait| see(1, wait) == (false, 0.0)));
    }
    assert!((0..100).all(|_| see(300, 200) == (false, 0.0)), "each found the queue empty");
    see(1, 0);
    assert_eq!(see(60_000, 60_000), (false, 0.0));
    assert!((0..299).all(|_| see(1, 60_000) == (false, 0.0)));
    assert_eq!(see(1, 60_000), (true, 1.0));
    assert_eq!([see(1, 75), see(1, 50), see(1, 100)], [(false, 0.5), (false, 0.0), (false, 1.0)]);
    assert_eq!(see(2_000, 100), (false, 0.0), "the next one has to stand again");
}

#[test]
fn a_slow_tier_is_a_backlog_and_a_silent_one_is_not() {
    let mut lag = TierLag::default();
    lag.wait(START, 0, MAX);
    lag.hear(100);
    lag.hear(7);
    assert_eq!(lag.wait(START + MAX, 300, MAX), ms(200));
    assert_eq!(lag.wait(START + MAX, 120, MAX), Duration::ZERO);
    assert_eq!(lag.wait(START + MAX * 2, 9_000, MAX), Duration::ZERO);
}

#[test]
fn the_memory_keeps_the_newest_for_their_time_and_no_more() {
    let hash = |number: u64| number.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    let mut memory = Memory::new(ms(1_000));
    (1..=140_000).for_each(|number| memory.note(START, hash(number)));
    assert!((74_000..=140_000).all(|number| memory.has(hash(number))));
    assert!(!(1..60_000).any(|number| memory.has(hash(number))));
    assert!(!memory.is_empty(START + ms(999)));
    assert!(memory.is_empty(START + ms(1_000)) && !memory.has(hash(140_000)));
}

const ODD: &str = "INVITE sip:bob@example.com SIP/2.0\r\n\
    v: SIP/2.0/UDP [2001:db8::1];received=10.0.0.1;oc-algo=\"loss,A\";oc , SIP/2.0/UDP b;oc\r\n\
    VIA : SIP/2.0/UDP c\r\nf: <sip:a@b>\r\n ;tag=1\r\nt: sip:bob@example.com\r\ni: x\r\n\
    cseq: 1 INVITE\r\n\r\n Via: body\r\nTo: <sip:b>;tag=2\r\n";

#[test]
fn a_refusal_repeats_lines_of_any_form_and_advises_the_first_hop_alone() {
    let request = Glance::of(ODD.as_bytes()).unwrap();
    let via = via::Top::of(request.via);
    let source = Peer::from(std::net::SocketAddr::from(([192, 0, 2, 1], 7_000)));
    assert_eq!(via.way_back(source).addr.port(), 5060);
    let answer = refusal(&request, &via, source, 0xabc, None);
    let advice = pressure::Advice { percent: 20, wall_ms: 1_282_321_615_081 };
    assert_eq!(
        str::from_utf8(&via::advised(&answer, advice).unwrap()).unwrap(),
        "SIP/2.0 503 Service Unavailable\r\n\
         Via: SIP/2.0/UDP [2001:db8::1];received=192.0.2.1;oc=20;oc-algo=\"loss\";\
         oc-validity=500;oc-seq=1282321615.081, SIP/2.0/UDP b;oc\r\n\
         Via: SIP/2.0/UDP c\r\nFrom: <sip:a@b>\r\n ;tag=1\r\n\
         To: sip:bob@example.com;tag=0000000000000abc\r\nCall-ID: x\r\nCSeq: 1 INVITE\r\n\
         Content-Length: 0\r\n\r\n"
    );
    assert_eq!(via::advised(ODD.as_bytes(), advice), None);
}

#[test]
fn only_a_client_that_may_be_told_a_loss_is_advised() {
    let cases = [
        (";oc", true),
        (";oc;oc-algo=\"rate, loss\"", true),
        (";oc-algo=\"LOSS\";OC", true),
        (";oc;oc-algo=\"rate,lossy\"", false),
        (";oc-algo=\"loss\"", false),
        (";x=\"a;oc;b\"", false),
    ];
    for (params, is_advised) in cases {
        let response = format!("SIP/2.0 200 OK\r\nVia: SIP/2.0/UDP a{params}\r\n\r\n");
        let advised = via::advised(response.as_bytes(), pressure::Advice::default());
        assert_eq!(advised.is_some(), is_advised, "{params}");
    }
}

#[test]
fn no_damage_to_a_request_makes_its_refusal_panic() {
    let source = Peer::from(std::net::SocketAddr::from(([192, 0, 2, 1], 7_000)));
    for at in 0..ODD.len() {
        for byte in *b"\n\r \":;,=" {
            let mut bytes = ODD.as_bytes().to_vec();
            bytes[at] = byte;
            for request in [&bytes[..], &bytes[..at]].into_iter().filter_map(Glance::of) {
                let via = via::Top::of(request.via);
                assert_eq!(via.way_back(source).addr.ip(), source.addr.ip());
                let answer = refusal(&request, &via, source, 0, Some(5));
                let answer = via::advised(&answer, pressure::Advice::default()).unwrap_or(answer);
                assert_eq!(memchr::memmem::find(&answer, b"\r\n\r\n"), Some(answer.len() - 4));
            }
        }
    }
}

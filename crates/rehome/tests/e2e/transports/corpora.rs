//! The torture messages of RFC 4475 over TCP, and those of RFC 5118 over IPv6.
//!
//! The callee is busy, so a request that was passed on is answered with 486.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr, UdpSocket};

use sip_message::{Message, Method};

use super::rig::{EMPTY, Plan, Rig, TRANSPORTS, options, ping, status, text};
use crate::harness::stream::{PATIENCE, Stream};
use crate::harness::{try_wait_for, wait_for};
use crate::torture::{ANSWER_PORTS, Outcome, Verdict, folder, judge, listen, manifest};

type Row = BTreeMap<String, String>;

/// The final responses to a message, and whether its connection was closed.
type Seen = (BTreeSet<u16>, bool);

/// Where a stream must differ from a datagram. `is_patient`: no message is timed out.
fn over_tcp(file: &str, over_udp: &Seen, is_patient: bool) -> Seen {
    match file {
        // The body is too short, or the empty line is missing: more bytes may follow.
        "clerr.msg" | "baddn.msg" => ([].into(), !is_patient),
        // The length is negative, given twice, or missing (RFC 3261 §18.3).
        "ncl.msg" | "mcl01.msg" | "inv2543.msg" => ([400].into(), true),
        // The second request counts too. It is an INVITE without a Contact.
        "dblreq.msg" => (&over_udp.0 | &[400].into(), false),
        _ => over_udp.clone(),
    }
}

#[test]
fn h02_rfc_4475_over_tcp_whole_and_split_at_every_byte() {
    let rows: Vec<Row> =
        manifest("rfc4475").into_iter().filter(|it| it["class"] != "extra").collect();
    assert_eq!(rows.len(), 49);
    let read = |row: &Row| std::fs::read(folder("rfc4475").join(&row["file"])).unwrap();
    let messages: Vec<Vec<u8>> = rows.iter().map(read).collect();
    let over_udp = by_datagram(&rows, &messages);
    // Each way has new processes, to which no message is a repetition.
    for (name, piece, within_ms) in [("h02-whole", 65_536, 4_000), ("h02-split", 1, 600_000)] {
        let bounds = format!("read_within_ms = {within_ms}\nstranger_idle_s = 600");
        let mut rig = Plan::new(name).with_balancers(1).with(&bounds).start();
        let mut streams: Vec<Stream> = rows.iter().map(|_| rig.open("tcp")).collect();
        let mut pace = rig.open("tcp");
        for round in 0..messages.iter().map(|it| it.len().div_ceil(piece)).max().unwrap() {
            for (stream, message) in streams.iter_mut().zip(&messages) {
                message.chunks(piece).nth(round).map(|bytes| stream.send(bytes));
            }
            // Sockets are read in the order in which they got bytes, so each piece is read alone.
            ping(&mut pace);
            be_busy(&mut rig);
        }
        let expected = rows.iter().zip(&over_udp);
        let expected: Vec<_> =
            expected.map(|(row, udp)| over_tcp(&row["file"], udp, piece == 1)).collect();
        let look = |at: usize, seen: &mut Seen| {
            seen.1 = streams[at].is_closed();
            seen.0.extend(std::iter::from_fn(|| streams[at].poll()).map(|it| status(&it)));
        };
        gather(&mut rig, &rows, look, |at, seen| *seen == expected[at]);
        let same = expected.iter().zip(&over_udp).filter(|(tcp, udp)| tcp == udp).count();
        rig.plan
            .stage
            .say(&format!("{name}: {same} of 49 as over UDP, the others as streams must"));
    }
}

fn by_datagram(rows: &[Row], messages: &[Vec<u8>]) -> Vec<Seen> {
    let mut rig = Plan::new("h02-udp").with_balancers(1).start();
    let mut sockets = Vec::new();
    for (message, host) in messages.iter().zip(1..) {
        let own = ANSWER_PORTS.map(|port| listen((Ipv4Addr::new(127, 44, 75, host), port).into()));
        own[0].send_to(message, rig.at("udp")).expect("loopback takes a datagram");
        sockets.push(own);
    }
    let look = |at: usize, seen: &mut Seen| {
        seen.0.extend(std::iter::from_fn(|| datagram(&sockets[at])).map(|it| status(&it)));
    };
    gather(&mut rig, rows, look, |at, (statuses, _)| {
        let outcome = statuses.first().map_or(Outcome::Silence, |it| Outcome::Answered(*it));
        judge(&rows[at], outcome) != Verdict::Otherwise
    })
}

/// Looks at what has come for each message until all of it is right.
fn gather(
    rig: &mut Rig,
    rows: &[Row],
    mut look: impl FnMut(usize, &mut Seen),
    is_right: impl Fn(usize, &Seen) -> bool,
) -> Vec<Seen> {
    let (mut all, mut wrong) = (vec![Seen::default(); rows.len()], Vec::new());
    let mut probe = rig.open("tcp");
    try_wait_for(PATIENCE, || {
        be_busy(rig);
        // Silence counts only when the engine has answered something that was sent later.
        probe.send(options("", EMPTY));
        assert_eq!(status(&probe.next()), 200);
        wrong.clear();
        for (at, seen) in all.iter_mut().enumerate() {
            look(at, seen);
            seen.0.remove(&100);
            wrong.extend((!is_right(at, seen)).then(|| format!("{}: {seen:?}", rows[at]["file"])));
        }
        wrong.is_empty().then_some(())
    });
    assert_eq!(wrong, [""; 0]);
    all
}

fn be_busy(rig: &mut Rig) {
    rig.callee.turn();
    while let Some(heard) = rig.callee.take(|_| true) {
        if let Message::Request(request) = heard.message
            && request.method != Method::Ack
        {
            rig.callee.respond(&request, 486);
        }
    }
}

fn datagram(sockets: &[UdpSocket]) -> Option<bytes::Bytes> {
    let mut area = [0; 8_192];
    let length = sockets.iter().find_map(|socket| socket.recv(&mut area).ok())?;
    Some(area[..length].to_vec().into())
}

#[test]
fn rfc_5118_over_ipv6_sockets() {
    let ip = Ipv6Addr::LOCALHOST.into();
    let mut rig = Plan { ip, ..Plan::new("rfc-5118") }.start();
    let sockets = [5060, 6050, 19_823].map(|port| listen((ip, port).into()));
    let mut streams = TRANSPORTS.map(|transport| rig.open(transport));
    let rows: Vec<Row> =
        manifest("rfc5118").into_iter().filter(|it| it["file"].starts_with("send/")).collect();
    assert_eq!(rows.len(), 12);
    for (number, row) in rows.iter().enumerate() {
        let message = std::fs::read_to_string(folder("rfc5118").join(&row["file"])).unwrap();
        let mut statuses = BTreeSet::new();
        for (way, mut stream) in streams.iter_mut().map(Some).chain([None]).enumerate() {
            // The messages share Call-IDs and branches, and would be taken for repetitions.
            let call_id = format!("Call-ID: {number}-{way}-");
            let message = message.replace("Call-ID: ", &call_id);
            assert!(match &mut stream {
                Some(stream) => stream.send(message),
                None => sockets[0].send_to(message.as_bytes(), rig.at("udp")).is_ok(),
            });
            statuses.insert(wait_for(&format!("{} by way {way}", row["file"]), PATIENCE, || {
                be_busy(&mut rig);
                let next = || stream.as_mut().map_or_else(|| datagram(&sockets), |it| it.poll());
                let own = std::iter::from_fn(next).filter(|it| text(it).contains(&call_id));
                own.map(|it| status(&it)).find(|status| *status > 100)
            }));
        }
        let allowed = if row["expected"] == "400" { &[400][..] } else { &[200, 405, 481, 486] };
        let is_right = statuses.len() == 1 && statuses.iter().all(|it| allowed.contains(it));
        assert!(is_right, "{}: {statuses:?}", row["file"]);
    }
    rig.plan.stage.say("rfc 5118: 12 of 12 as the manifest says, over each of 5 transports");
}

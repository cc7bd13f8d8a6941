//! What two sites and a balancer of release 0.2 have left: calls of schemas 1 to 3 and a
//! subscription of schema 4, on a queue, in a database, and in the frames of their links.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};

use bytes::BytesMut;
use serde_json::{Value, json};
use tier_protocol::frame::{Decoder, Frame, TierFrame};
use tier_protocol::{Command, Record};
use vocab::{Instant, TokenSecret};

use super::{
    CALLEE, CALLER, RELEASE_0_2, SERVER, SOON, facts, hear, phone, recorded, respond, serve, sip_at,
};
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::{program, wait_until};

/// Each end of a link begins with a challenge, and then proves that it has the secret.
const CHALLENGE: usize = 16;
const HANDSHAKE: usize = CHALLENGE + 8;

#[test]
fn calls_on_its_queue_go_on() {
    let stage = recorded(RELEASE_0_2, "released_queue");
    let mut site = serve(&stage, "all2", 8082);
    assert_eq!(site.wait_serving().start, 2, "the release has counted the first start");
    wait_copies(&site);
    calls_go_on(&stage, &mut site);
}

#[test]
fn calls_that_it_has_sent_to_the_other_site_go_on() {
    let stage = recorded(RELEASE_0_2, "released_frames");
    fs::remove_dir_all(stage.path("site2")).expect("it is recorded");
    let mut site = serve(&stage, "all2", 8082);
    let [sent, heard] = ["site1.dials", "site1.listens"].map(|file| bytes(&stage, file));
    let proof = |challenge: &[u8]| {
        let secret = TokenSecret::new([0x5a; 32]);
        secret.sign(&[b"rehome", b"site link", b"dials", challenge]).to_be_bytes()
    };
    assert_eq!(proof(&heard[..CHALLENGE]), sent[CHALLENGE..HANDSHAKE], "the release proves so");

    let mut link = TcpStream::connect((SERVER, 7202)).expect("the site listens");
    link.set_read_timeout(Some(SOON)).expect("it is a socket");
    let mut said = [0; HANDSHAKE];
    link.read_exact(&mut said[..CHALLENGE]).expect("the site challenges");
    let replay = [&sent[..CHALLENGE], &proof(&said[..CHALLENGE]), &sent[HANDSHAKE..]].concat();
    link.write_all(&replay).expect("the site reads");
    link.read_exact(&mut said[CHALLENGE..]).expect("the site takes the proof");
    assert_eq!(said[CHALLENGE..], heard[CHALLENGE..HANDSHAKE], "the release expects this proof");
    // A site refuses batches until it has opened its queue, and their sender repeats them.
    let mut repeated = 0;
    wait_until("the batch is stored", SOON, || {
        let status = site.wait_serving();
        if status.counters["gate_batches_refused"] > repeated {
            repeated += 1;
            link.write_all(&sent[HANDSHAKE..]).expect("the site reads");
        }
        status.crossing.batches_in > 0
    });
    wait_copies(&site);
    let _closed = link.shutdown(Shutdown::Both);
    calls_go_on(&stage, &mut site);
}

fn wait_copies(site: &Node) {
    wait_until("copies of three calls, a resource and its subscription", SOON, || {
        site.admin().get("/v1/calls").is_ok_and(|it: admin_api::CallsReply| it.calls.len() == 5)
    });
}

/// The phones of the recording hang up, and its subscriber is told a new state.
fn calls_go_on(stage: &Stage, site: &mut Node) {
    site.wait_until("misses site 1", SOON, |status| status.peers.values().all(|it| !it.alive));
    let [caller, callee] = [CALLER, CALLEE].map(phone);
    for schema in 1..=3 {
        let call = &facts(stage)["calls"][schema - 1];
        let [bye, id] = ["bye", "callee"].map(|key| call[key].as_str().expect("it is recorded"));
        caller.send_to(bye.as_bytes(), sip_at(SERVER)).expect("the loopback takes it");
        respond(&callee, &hear(&callee, &["BYE sip:desk@", id, ";tag=2"]), "200 OK", "");
        hear(&caller, &["SIP/2.0 200", &format!("Call-ID: schema{schema}")]);
    }
    let admin = site.admin();
    let _: Value = program::ask(&admin, &["backup", "activate", "--site", "1"]);
    wait_until("the new state is taken", SOON, || {
        let answer = admin.exchange("PUT", "/v1/resources/firmware/state", r#""second""#);
        answer.is_ok_and(|answer| answer.starts_with(b"HTTP/1.1 200"))
    });
    wait_until("the new state is told", SOON, || {
        let notify = hear(&caller, &["NOTIFY sip:desk@", "Call-ID: box"]);
        respond(&caller, &notify, "200 OK", "");
        notify.ends_with(r#""second""#)
    });
    let counters = site.wait_serving().counters;
    for name in ["engine_undecodable", "engine_needs_newer", "engine_entries_poison"] {
        assert_eq!(counters[name], 0, "{name}");
    }
}

fn bytes(stage: &Stage, file: &str) -> Vec<u8> {
    fs::read(stage.path(file)).expect(file)
}

/// The frames that one end has sent. Nothing of them may be lost in reading.
fn frames<F: Frame>(stage: &Stage, file: &str, encode: fn(&F, &mut BytesMut)) -> Vec<F> {
    let (sent, mut again) = (bytes(stage, file), BytesMut::new());
    let mut decoder = Decoder::new(sent.len());
    decoder.push(&sent[HANDSHAKE..]);
    let frames: Vec<F> = std::iter::from_fn(|| decoder.poll().expect(file)).collect();
    frames.iter().for_each(|frame| encode(frame, &mut again));
    assert!(again == sent[HANDSHAKE..], "{file} is written differently today");
    frames
}

/// Reads a record as an engine does, and returns its schema.
fn read(Record { header, crossing, local }: &Record) -> u32 {
    let now = Instant(0) + SOON;
    call::Call::decode(header.key, header.schema, crossing, local, header.age, now)
        .expect("the record is read");
    header.schema
}

#[test]
fn its_frames_within_a_site_are_read_whole_and_so_is_each_record_that_it_has_put() {
    let stage = recorded(RELEASE_0_2, "released_links");
    let mut schemas = BTreeSet::new();
    for end in ["dials", "listens"] {
        for link in 1..=3 {
            for frame in frames(&stage, &format!("tier{link}.{end}"), TierFrame::encode_into) {
                if let TierFrame::Command { command: Command::Put { record, .. }, .. } = frame {
                    schemas.insert(read(&record));
                }
            }
        }
    }
    assert_eq!(schemas, [1, 2, 3, 4].into());
}

/// A process that starts uses no rows of its earlier life, so the test reads them itself.
#[test]
fn its_database_opens_and_its_rows_are_read() {
    let stage = recorded(RELEASE_0_2, "released_database");
    let database = rusqlite::Connection::open(stage.path("site1/calls.sqlite")).expect("a file");
    let mut query = database.prepare("SELECT body FROM record").expect("it has the table");
    let rows = query.query_map([], |row| row.get::<_, Vec<u8>>(0)).expect("it is read");
    let records = rows.map(|body| Record::decode(body.expect("a blob").into()).expect("a record"));
    assert_eq!(records.map(|it| read(&it)).collect::<BTreeSet<_>>(), [1, 2, 3, 4].into());

    let mut site = serve(&stage, "state1", 8081);
    site.wait_until("has its database", SOON, |status| {
        status.database.as_ref().is_some_and(|it| !it.away) && status.start == 2
    });
}

#[test]
fn its_route_stays_in_force() {
    let stage = recorded(RELEASE_0_2, "released_route");
    let route: Value = serve(&stage, "balancer", 8080).admin().get("/v1/route").expect("a route");
    assert_eq!(json!([route["serves"]["1"], route["weights"]["2"]]), json!([2, 7]));
}

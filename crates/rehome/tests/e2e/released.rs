//! Today's program is given what releases have really stored and sent.
//!
//! The scripts in `released` have let each release work, and the folder with the name of its commit
//! is what it left: never change a file there. Each process gets the wall clock of that day, so
//! nothing expires. The other direction needs the older program, and is in `upgrade.rs`.

mod archives;
mod blackout;
pub(crate) mod host;
mod office;
mod offices;
mod parked;
mod sites;

use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::Value;
use tier_protocol::Record;
use vocab::Instant;

use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::{program, wait_for};

const RECORDED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/released");
const RELEASE_0_2: &str = "93111ba";
const RELEASE_0_3: &str = "90254af";
const RELEASE_0_4: &str = "7f95643";
const RELEASE_0_5: &str = "ca90645a";
const SOON: Duration = Duration::from_secs(30);

/// The hosts of the recording, which its calls and configurations name.
const SERVER: Ipv4Addr = Ipv4Addr::new(127, 0, 93, 1);
const CALLER: Ipv4Addr = Ipv4Addr::new(127, 0, 93, 2);
const CALLEE: Ipv4Addr = Ipv4Addr::new(127, 0, 93, 3);

/// A stage whose folder is a copy of the recording of a release.
fn recorded(release: &str, name: &'static str) -> Stage {
    let files = format!("{RECORDED}/{release}/.");
    let mut stage = Stage::new(name);
    program::run(Command::new("cp").args(["-R", &files]).arg(stage.folder())).succeeded();
    // Git keeps no modes but the executable one.
    program::run(Command::new("chmod").args(["-R", "go="]).arg(stage.folder())).succeeded();
    stage.give_clocks(&[""]);
    stage
}

/// What the recorder saw from outside.
fn facts(stage: &Stage) -> Value {
    serde_json::from_str(&stage.read("facts.json")).expect("the recorder writes JSON")
}

/// The offset that turns a wall clock back to the end of the recording.
fn clock_offset_s(stage: &Stage) -> f64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is after 1970");
    facts(stage)["ended_s"].as_f64().expect("a time") - now.as_secs_f64()
}

/// Starts today's program with a recorded configuration, at the time when the recording ended.
fn serve(stage: &Stage, name: &str, admin_port: u16) -> Node {
    let text = stage.read(&format!("{name}.toml"));
    let text = text.replace("./", &format!("{}/", stage.folder().display()));
    let mut node = Node::new(None, stage, name, &text, (SERVER, admin_port).into());
    node.clock().set(clock_offset_s(stage));
    node.start_again();
    node.serving()
}

/// Asserts that each record in a table is read, and that its content is written again unchanged.
/// Returns the schemas that the release had given the records.
fn rewritten_schemas(stage: &Stage, file: &str, table: &str) -> Vec<u32> {
    let database = rusqlite::Connection::open(stage.path(file)).expect("a file");
    let mut query =
        database.prepare(&format!("SELECT body FROM {table}")).expect("it has the table");
    let now = Instant(0) + Duration::from_hours(1);
    let mut schemas = Vec::new();
    for body in query.query_map([], |row| row.get::<_, Vec<u8>>(0)).expect("it is read") {
        let Record { header, crossing, local } =
            Record::decode(body.expect("a blob").into()).expect("a record");
        let (call, outbox) =
            call::Call::decode(header.key, header.schema, &crossing, &local, Duration::ZERO, now)
                .expect("the record is read");
        let again = call.encode(now, &outbox);
        assert_eq!(again.schema, if header.schema == 1 { 1 } else { call::SCHEMA });
        assert_eq!(again.crossing, crossing);
        schemas.push(header.schema);
    }
    schemas
}

fn sip_at(host: Ipv4Addr) -> SocketAddr {
    (host, 5060).into()
}

/// The socket of a phone of the recording.
fn phone(host: Ipv4Addr) -> UdpSocket {
    let socket = UdpSocket::bind(sip_at(host)).expect("no other test has this address");
    socket.set_nonblocking(true).expect("it is a socket");
    socket
}

/// Waits for a message that has all these parts.
fn hear(phone: &UdpSocket, parts: &[&str]) -> String {
    let mut buffer = [0; 8192];
    wait_for(&format!("a message with {parts:?}"), SOON, || {
        let length = phone.recv(&mut buffer).ok()?;
        let text = String::from_utf8_lossy(&buffer[..length]).into_owned();
        parts.iter().all(|part| text.contains(part)).then_some(text)
    })
}

/// Answers a request, with `more` header lines.
fn respond(phone: &UdpSocket, request: &str, status: &str, more: &str) {
    let is_copied = |line: &&str| {
        ["Via:", "From:", "To:", "Call-ID:", "CSeq:"].iter().any(|name| line.starts_with(name))
    };
    let copied: String = request.split_inclusive('\n').filter(is_copied).collect();
    let response = format!("SIP/2.0 {status}\r\n{copied}{more}Content-Length: 0\r\n\r\n");
    phone.send_to(response.as_bytes(), sip_at(SERVER)).expect("the loopback takes it");
}

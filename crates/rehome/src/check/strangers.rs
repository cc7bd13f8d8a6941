//! Tests that no configuration lets an unknown sender reach a trunk or a next hop, unless it says
//! so. Every combination of the sections that decide this is started, and called in virtual time.

use std::net::SocketAddr;
use std::time::Duration;

use engine::{Engine, Input, Output};
use joined_cores::Site;
use node_config::offices::Catalog;
use node_config::secrets::Secret;
use node_config::source::Source;
use node_config::{Config, cores};
use node_stores::users::Directory;
use vocab::{EngineId, Instant};

const ENGINE: EngineId = EngineId(1);
const STRANGER: &str = "198.51.100.66:5060";
const CARRIER: &str = "127.0.8.1:5060";
const OPEN: &str = "admission.peers_only = false";

/// A file takes one line from each of these lists.
const CHOICES: [&[&str]; 5] = [
    &[
        "",
        "b2bua.next_hop = '127.0.8.1:5060'",
        "b2bua.routes = [{ user_prefix = '+', next_hop = '127.0.8.1:5060' }]",
        "b2bua.routes = [{ domain = 'far.test', next_hop = '127.0.8.1:5060' }]",
        "b2bua.next_hop = 'out'\ntrunk = [{ name = 'out', domain = '127.0.8.1:5060' }]",
        "b2bua.next_hop = 'out'\nnext_hops = [{ name = 'out', to = ['127.0.8.1:5060'] }]",
    ],
    &[
        "",
        "registrar.domains = ['own.test']",
        "registrar.domains = ['own.test']\nusers.home_prefixes = ['+49']",
        "registrar.domains = ['own.test']\nuser = [{ name = 'al', dial = ['*'] }]",
    ],
    &["", "peer = [{ name = 'pbx', address = '192.0.2.7' }]"],
    &["", "admission.nonce_s = 60", "admission.peers_only = true", OPEN],
    &["country = 'DE'", "edition = 2027"],
];

fn files() -> Vec<String> {
    let mut files = vec![String::new()];
    for lines in CHOICES {
        let extend =
            |file: &String| lines.iter().map(|line| format!("{file}{line}\n")).collect::<Vec<_>>();
        files = files.iter().flat_map(extend).collect();
    }
    files
}

/// The stranger registers the carrier as a Contact, and then calls in every way.
fn requests() -> Vec<String> {
    let register = format!("To: <sip:al@own.test>\r\nContact: <sip:+499001234567@{CARRIER}>");
    let mut all = vec![("REGISTER", "sip:own.test".to_owned(), register)];
    for host in ["127.0.0.1", "own.test", "far.test", CARRIER] {
        for user in ["+499001234567", "+4930123456", "112", "al"] {
            let uri = format!("sip:{user}@{host}");
            let headers = format!("To: <{uri}>\r\nContact: <sip:{STRANGER}>");
            let routed = format!("{headers}\r\nRoute: <sip:{CARRIER};lr>");
            all.push(("INVITE", uri.clone(), headers.clone()));
            all.push(("INVITE", uri.clone(), routed));
            all.push(("MESSAGE", uri, headers));
        }
    }
    let print = |(number, (method, uri, headers)): (usize, (&str, String, String))| {
        format!(
            "{method} {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {STRANGER};branch=z9hG4bK{number}\r\n\
             From: <sip:al@own.test>;tag=1\r\nCall-ID: {number}\r\nCSeq: 1 {method}\r\n\
             {headers}\r\n\r\n"
        )
    };
    all.into_iter().enumerate().map(print).collect()
}

/// Whether a request of the stranger makes the engine send an INVITE or a MESSAGE to the carrier.
fn is_carrier_reached(config: &Config) -> bool {
    let replica = replica::Replica::new(Instant(0), cores::site(config).lone_tier(1).replica);
    let mut site = Site::new(Instant(0), replica);
    let catalog = Catalog::new(config, Vec::new());
    site.add_engine(ENGINE, Engine::new(catalog.engine(ENGINE, 1, &Default::default())));
    site.to_engine(ENGINE, Input::Clock(vocab::WallTime(1_800_000_000_000)));
    let mut directory = Directory::with_snapshot_in(config, None).unwrap();
    let source = STRANGER.parse::<SocketAddr>().unwrap().into();
    let mut requests = requests().into_iter();
    let mut until = site.now + Duration::from_secs(1);
    loop {
        match site.poll_output() {
            Some(joined_cores::Output::Engine(_, Output::Transmit { to, bytes, .. })) => {
                let is_call = bytes.starts_with(b"INVITE ") || bytes.starts_with(b"MESSAGE ");
                if is_call && to.addr.to_string() == CARRIER {
                    return true;
                }
            }
            Some(joined_cores::Output::Engine(_, Output::WhoIs(name))) => {
                site.to_engine(ENGINE, directory.who_is(name).unwrap());
            }
            Some(joined_cores::Output::Engine(_, Output::Ask(question))) => {
                if directory.is_asked(&question) {
                    site.to_engine(ENGINE, directory.reply(&question).unwrap());
                }
            }
            Some(output) => site.carry(output),
            None if site.wake_before(until) => {}
            None => {
                let Some(request) = requests.next() else { return false };
                let bytes = request.into();
                site.to_engine(ENGINE, Input::Datagram { source, bytes, offered_by: None });
                until = site.now + Duration::from_millis(100);
            }
        }
    }
}

#[test]
fn a_stranger_reaches_the_outside_only_where_the_file_says_so() {
    let mut open = 0;
    let mut started_with_flaw = 0;
    for file in files() {
        let text = Secret(node_config::fixtures::node_text(&file));
        let source = Source { text, ..Source::default() };
        // A process starts with a file that `rehome check` refuses for a flaw.
        let Ok((config, _)) = node_config::load_source(source.clone()) else {
            assert!(!file.contains("b2bua") && !file.contains("registrar"), "{file}");
            continue;
        };
        let is_reached = is_carrier_reached(&config);
        let says_so = file.contains(OPEN) && config.users.is_none();
        assert!(says_so || !is_reached, "a stranger reaches the carrier:\n{file}");
        let is_undecided = config.users.is_none() && !file.contains("peers_only");
        if is_undecided && file.contains("b2bua") {
            assert!(node_config::examine_source(source).is_err(), "`check` passes:\n{file}");
            started_with_flaw += 1;
        }
        open += u32::from(is_reached);
    }
    assert!(open >= 40 && started_with_flaw >= 40, "{open} and {started_with_flaw}");
}

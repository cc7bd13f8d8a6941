//! The lines of behind-kamailio.md, in the configuration that Debian's Kamailio comes with.

use user_agent::Dialog;

use super::programs::{Running, block};
use super::talk::{self, PATIENCE};
use crate::harness::agent::Agent;
use crate::harness::config::SECRET;
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::wait_until;

const PAGE: &str = include_str!("../../../../../docs/operating/behind-kamailio.md");

/// Changes a file as the page's difference says: each part is replaced where it first stands.
fn patched(mut file: String) -> String {
    for part in block(PAGE, "diff").split("...\n") {
        let side = |other| {
            let lines = part.lines().filter(|line| !line.starts_with(other));
            lines.map(|line| line[1..].trim()).collect::<Vec<_>>().join("\n")
        };
        assert!(file.contains(&side('+')), "Kamailio's file has no {:?}", side('+'));
        file = file.replacen(&side('+'), &side('-'), 1);
    }
    file
}

#[test]
fn calls_go_through_rehome_and_the_old_way_while_it_is_away() {
    let stage = Stage::new("behind_kamailio");
    let [kamailio, rehome, admin] = stage.addresses();
    let here = |text: &str| {
        let folder = format!("{}/", stage.folder().display());
        text.replace("192.0.2.1:5060", &kamailio.to_string())
            .replace("192.0.2.2:5060", &rehome.to_string())
            .replace("127.0.0.1:8080", &admin.to_string())
            .replace("/etc/kamailio/", &folder)
            .replace("/var/lib/rehome/", &folder)
    };
    stage.write("secret.hex", SECRET);
    let mut site = Node::start(&stage, "site", &here(block(PAGE, "toml")), admin).serving();
    stage.write("rehome.list", &here(block(PAGE, "text")));
    stage.write("rehome.cfg", &here(block(PAGE, "kamailio")));
    let own = std::fs::read_to_string("/etc/kamailio/kamailio.cfg").expect("it is installed");
    let file = stage.write("kamailio.cfg", &here(&patched(own)));
    let listen = format!("udp:{kamailio}");
    let _kamailio = Running::kamailio(&stage, "kamailio", &file, &["-T", "-l", &listen]);

    let mut alice = Agent::new("alice", stage.address(), kamailio);
    let mut bob = Agent::new("bob", stage.address(), kamailio);
    let [from, to] = ["alice", "bob"].map(|name| format!("sip:{name}@{kamailio}"));
    talk::register(&mut bob, &to);
    // A back-to-back user agent gives the callee another Call-ID, and a proxy does not.
    let mut is_through_rehome = || {
        let mut dialog = Dialog::outgoing(&mut alice, &from, &to);
        let invite = talk::call([&mut alice, &mut bob], &mut dialog, &[]).expect("bob answers");
        invite.headers.call_id() != Ok(&dialog.call_id)
    };
    wait_until("a call through Rehome", PATIENCE, &mut is_through_rehome);
    assert_eq!(talk::records(&stage, 1)[0]["identity"]["peer"], "kamailio");

    site.kill();
    // The first call finds out that Rehome is away, and the second one knows.
    assert!(!is_through_rehome() && !is_through_rehome());
    site.start_again();
    site.wait_serving();
    wait_until("a call through Rehome again", PATIENCE, &mut is_through_rehome);
    stage.say("calls went through Rehome, the old way after its kill, and through it again");
}

//! Connectors, folders, secrets and servers as `rehome check` finds them.

use std::fs::{self, Permissions};
use std::net::{TcpListener, UdpSocket};
use std::os::unix::fs::PermissionsExt as _;

use node_config::sections::applications::Compiled;
use test_support::scratch::Scratch;
use test_support::servers::nats::Nats;
use test_support::servers::postgres::Postgres;

use super::{Probed, probe};

const SIP: &str = "sip = { listen = '127.0.0.1:0', advertise = 'a.example:5060' }";

/// The first line of the file is `[site]`; `DIR` stands for the folder.
fn probed(scratch: &Scratch, data_dir: &str, lines: &[&str], reach: bool) -> Probed {
    let folder = scratch.path();
    let text = format!(
        "site = {{ id = 1, data_dir = '{data_dir}', secret_file = 'DIR/secret' }}\n{}",
        lines.join("\n")
    );
    fs::write(folder.join("secret"), "0".repeat(64)).unwrap();
    let file = folder.join("site.toml");
    fs::write(&file, text.replace("DIR", folder.to_str().unwrap())).unwrap();
    probe(&node_config::load(&file, None, &Compiled::default()).unwrap().0, reach)
}

fn assert_obstacles(probed: &Probed, expected: &[(usize, &str)]) {
    assert_eq!(probed.obstacles.len(), expected.len(), "{probed:#?}");
    for (obstacle, (line, part)) in probed.obstacles.iter().zip(expected) {
        assert!(obstacle.line == *line && obstacle.what.contains(part), "{obstacle}");
    }
}

#[test]
fn ports_and_folders_are_tried_and_left_as_they_were() {
    let scratch = Scratch::new("probe_machine");
    let taken = UdpSocket::bind("127.0.0.1:0").unwrap();
    let sip = SIP.replace("127.0.0.1:0", &taken.local_addr().unwrap().to_string());
    let foreign = "admin = { listen = '192.0.2.1:8080', token = 't' }";
    let lines = [&sip, foreign, "accounting = { file = 'DIR/none/calls' }"];
    let expected = [
        (1, "secret/data cannot be written: Not a directory"),
        (2, "another program uses it"),
        (3, "TCP 192.0.2.1:8080 cannot be bound: it is no address of this machine"),
        (4, "none/calls cannot be written"),
    ];
    assert_obstacles(&probed(&scratch, "DIR/secret/data", &lines, false), &expected);
    let lines = [SIP, "accounting = { file = 'DIR/new/data/calls' }"];
    assert_obstacles(&probed(&scratch, "DIR/new/data", &lines, false), &[]);
    assert_eq!(fs::read_dir(scratch.path()).unwrap().count(), 2, "the file and the secret");
}

#[test]
fn secrets_that_everybody_can_read_are_warned_of() {
    let scratch = Scratch::in_memory("probe_secrets");
    let lines = [SIP, "admin = { listen = '127.0.0.1:0', token = 't' }"];
    probed(&scratch, "DIR", &lines, false);
    let warned = |modes: [u32; 3]| {
        for (name, mode) in ["", "secret", "site.toml"].into_iter().zip(modes) {
            fs::set_permissions(scratch.path().join(name), Permissions::from_mode(mode)).unwrap();
        }
        let warnings = probed(&scratch, "DIR", &lines, false).warnings;
        assert!(warnings.iter().all(|warning| warning.what.contains("chmod o= /")));
        warnings.iter().map(|warning| warning.line).collect::<Vec<_>>()
    };
    assert_eq!(warned([0o755, 0o644, 0o644]), [1, 3]);
    assert_eq!(warned([0o755, 0o640, 0o644]), [3]);
    assert!(warned([0o750, 0o644, 0o644]).is_empty(), "the folder keeps others out");
}

#[test]
fn servers_are_reached_on_request_only() {
    let scratch = Scratch::new("probe_reach");
    let (postgres, mut nats) = (Postgres::start(scratch.path()), Nats::start(scratch.path()));
    let peer = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = peer.local_addr().unwrap();
    let sites = format!(
        "sites = {{ listen = '127.0.0.1:0', peer = [{{ id = 2, address = '{address}' }}] }}"
    );
    let database = format!("database = {{ url = '{}' }}", postgres.url());
    let queue = format!("queue = {{ url = 'nats://{}' }}", nats.address());
    let found = probed(&scratch, "DIR", &[SIP, &sites, &database, &queue], true);
    assert_obstacles(&found, &[]);
    assert_eq!(found.reached.len(), 3, "{found:?}");

    drop(peer);
    nats.kill();
    let database = format!("database = {{ url = '{}_other' }}", postgres.url());
    let lines = [SIP, &sites, &database, &queue];
    let expected = [(3, "site 2 at"), (4, "does not exist"), (5, "the queue at")];
    assert_obstacles(&probed(&scratch, "DIR", &lines, true), &expected);
    assert_obstacles(&probed(&scratch, "DIR", &lines, false), &[]);
}

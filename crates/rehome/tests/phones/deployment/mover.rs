//! The scripts of `deploy/move`: one against BIND, and the others against stand-ins.

use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use crate::harness::program::{self, Ran};
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::script::Script;
use crate::{network, office};

const KEY: &str = "key rehome { algorithm hmac-sha256; secret \"b25seSBmb3IgdGhpcyB0ZXN0\"; };\n";
const ZONE: &str = "$TTL 300\n@ SOA ns admin 1 60 60 60 5\n@ NS ns\nns A 198.51.100.54\n\
    edge1 A 192.0.2.1\nedge2 A 203.0.113.1\nsip A 198.51.100.10\n";

/// Writes an executable file. Another program does so, because a file that this process has open
/// for writing while it forks cannot be run.
pub(super) fn script(stage: &Stage, name: &str, text: &str) -> PathBuf {
    let path = stage.path(name);
    network::feed(Command::new("install").args(["-D", "/dev/stdin"]).arg(&path), text);
    path
}

/// Installs a shipped script with its settings, as root does.
pub(super) fn allow(stage: &Stage, name: &str, settings: &str) {
    let shipped = format!("{}/../../deploy/move/{name}", env!("CARGO_MANIFEST_DIR"));
    script(stage, &format!("move/{name}"), &fs::read_to_string(shipped).expect("it is shipped"));
    stage.write(&format!("move/{name}.env"), settings);
}

/// BIND with the zone example.net, which the script `nsupdate` may change.
pub(super) struct Zone {
    pub(super) server: IpAddr,
    _named: Script,
}

impl Zone {
    pub(super) fn serve(stage: &Stage) -> Self {
        let server = network::server(54);
        let key = stage.write("rehome.key", KEY);
        allow(stage, "nsupdate", &format!("KEY={} SERVER={server}", key.display()));
        stage.write("example.zone", ZONE);
        let text = format!(
            "{KEY}options {{ directory {:?}; pid-file none; session-keyfile none; recursion no;\n\
             dnssec-validation no; notify no;\n\
             listen-on {{ {server}; }}; listen-on-v6 {{ none; }}; }};\ncontrols {{ }};\n\
             zone example.net {{ type primary; file \"example.zone\";\n\
             allow-update {{ key rehome; }}; }};\n",
            stage.folder()
        );
        let mut named = Command::new("named");
        named.args(["-g", "-n", "1", "-c"]).arg(stage.write("named.conf", &text));
        let zone = Self {
            server,
            _named: Script::serve(stage, "named", &mut named, SocketAddr::new(server, 53)),
        };
        wait_until("the zone", super::SOON, || zone.records("edge1", "A") == ["192.0.2.1"]);
        zone
    }

    pub(super) fn records(&self, name: &str, kind: &str) -> Vec<String> {
        let words = [&format!("@{}", self.server), "+short", &format!("{name}.example.net"), kind];
        let said = program::run(Command::new("dig").args(words));
        let mut all: Vec<_> = said.out.lines().map(String::from).collect();
        all.sort();
        all
    }
}

pub(super) fn run(stage: &Stage, name: &str, variables: &[(&str, &str)]) -> Ran {
    let mut command = Command::new(stage.path(&format!("move/{name}")));
    command.env("REHOME_DOMAIN", "example.net").env("REHOME_SERVICES", "_sip._udp:5060");
    program::run(command.envs(variables.iter().copied()))
}

#[test]
fn nsupdate_adds_the_fit_edges_removes_the_unfit_and_never_all() {
    office::test("mover_nsupdate", |stage| {
        let zone = Zone::serve(stage);
        let update = |fit, unfit| {
            run(
                stage,
                "nsupdate",
                &[("REHOME_FIT", fit), ("REHOME_UNFIT", unfit), ("NAME", "all.example.net")],
            )
        };
        let first = "1,edge1.example.net,192.0.2.1,2001:db8::1";
        let second = "2,edge2.example.net,203.0.113.1";
        update(first, "").succeeded();
        update(second, "").succeeded();
        assert_eq!(zone.records("_sip._udp", "SRV").len(), 2);
        assert_eq!(zone.records("all", "AAAA"), ["2001:db8::1"]);
        update(second, first).succeeded();
        assert!(!update("", second).status.success());
        assert_eq!(zone.records("_sip._udp", "SRV"), ["2 0 5060 edge2.example.net."]);
        assert_eq!(zone.records("all", "ANY"), ["203.0.113.1"]);
    });
}

#[test]
fn the_scripts_of_providers_hand_their_settings_and_the_result_on() {
    office::test("mover_providers", |stage| {
        for (name, tool, settings, wanted) in [
            ("hetzner", "hcloud", "HCLOUD_TOKEN=t FLOATING_IP=7", "t floating-ip assign 7 b\n"),
            (
                "aws",
                "aws",
                "AWS_REGION=r ALLOCATION=x INTERFACE=y",
                "r ec2 associate-address --allow-reassociation --allocation-id x \
                 --network-interface-id y --private-ip-address 10.2.0.100\n",
            ),
        ] {
            script(
                stage,
                &format!("tools/{tool}"),
                "#!/bin/sh\necho $HCLOUD_TOKEN$AWS_DEFAULT_REGION $*; exit 3",
            );
            // With no other folder in the path, a real tool cannot be run by mistake.
            allow(stage, name, &format!("{settings} PATH={}", stage.path("tools").display()));
            let variables = [
                ("REHOME_HOST", "b"),
                ("REHOME_FLOATING", "10.2.0.100"),
                ("AWS_REGION", ""),
                ("AWS_DEFAULT_REGION", ""),
                ("HCLOUD_TOKEN", ""),
            ];
            let ran = run(stage, name, &variables);
            assert_eq!((ran.out.as_str(), ran.status.code()), (wanted, Some(3)));
        }
    });
}

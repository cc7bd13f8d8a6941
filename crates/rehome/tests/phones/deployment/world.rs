//! The world of `docs/guide/deployment.md`: its hosts, a router with BIRD, the DNS and the
//! carrier. The section `[deployment]` and the commands are those of the manual.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rcgen::SanType;
use serde_json::{Value, json};

use super::SOON;
use super::machine::Machine;
use super::rented::cloud;
use crate::harness::certificates::Authority;
use crate::harness::kamailio::Kamailio;
use crate::harness::stage::Stage;
use crate::harness::try_wait_for;
use crate::network::{self, CARRIER, Line, TRUNK, sip_at};
use crate::office;
use crate::phone::{Kind, Phone};
use crate::script::Script;

const PAGE: &str = include_str!("../../../../../docs/guide/deployment.md");
const PHONES: &str = include_str!("../../../../../docs/guide/phones.md");
pub(super) const OLD_MESSAGE: &str =
    "recordings/voicemail/bob@example.net/1798174800000-5f3a09c1-alice.wav";
const NAMES: [(&str, &str); 3] = [
    ("sip.example.net", "198.51.100.10"),
    ("edge1.example.net", "192.0.2.1"),
    ("edge2.example.net", "203.0.113.1"),
];
const ROUTER: &str = r#"log stderr all; router id 192.0.2.254; protocol device {}
    protocol kernel { ipv4 { export all; }; }
    protocol bfd { interface "*" { interval 200 ms; multiplier 5; }; }
    template bgp host {
        local as 65000; bfd on; passive; error wait time 1, 2; ipv4 { import all; export none; };
    }
    protocol bgp from host { neighbor 192.0.2.1 as 65001; }
    protocol bgp from host { neighbor 203.0.113.1 as 65002; }
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Recipe {
    MovingAddress,
    Dns,
}

pub(super) struct World<'a> {
    pub(super) hosts: [Machine; 3],
    pub(super) recipe: Recipe,
    pub(super) stage: &'a Stage,
    pub(super) ca: PathBuf,
    _servers: ([Script; 2], Kamailio),
}

fn block(kind: &str) -> &'static str {
    PAGE.split("```")
        .find_map(|block| block.strip_prefix(kind))
        .expect("the page has it")
        .trim_start()
}

/// Runs the commands of a page, each at its host, and returns what they print.
pub(super) fn run_block(hosts: &[Machine], commands: &str) -> String {
    let mut printed = String::new();
    assert!(commands.lines().count() <= 5);
    for line in commands.lines() {
        let parts = line.strip_prefix("$ sudo rehome ").and_then(|it| it.split_once("# at "));
        let (command, name) = parts.expect("a command and its host");
        let invitation = printed.lines().find(|it| it.starts_with(&format!("  at {name}:")));
        let token = invitation.and_then(|line| line.rsplit(' ').next()).unwrap_or_default();
        let host = hosts.iter().find(|it| it.name == name).expect("one of the three");
        printed += &host.rehome(&command.replace("TOKEN", token)).succeeded();
    }
    printed
}

fn serve_names(stage: &Stage) -> Script {
    let ip = network::server(53);
    let mut text =
        format!("no-resolv\nno-hosts\nlocal=/#/\nbind-interfaces\nlisten-address={ip}\n");
    text.extend(NAMES.map(|(name, ip)| format!("host-record={name},{ip}\n")));
    let records = PHONES.split("```").find(|block| block.starts_with("text")).expect("it has them");
    let mirrored =
        records.replace("edge1", "other").replace("edge2", "edge1").replace("other", "edge2");
    for line in records.lines().chain(mirrored.lines()) {
        if let [name, "SRV", priority, _, port, to] =
            line.split_whitespace().collect::<Vec<_>>()[..]
        {
            text += &format!("srv-host={name},{to},{port},{priority}\n");
        }
    }
    stage.write("resolv.conf", &format!("nameserver {ip}\n"));
    let mut command = Command::new("dnsmasq");
    command.args(["--no-daemon", "-C"]).arg(stage.write("dnsmasq.conf", &text));
    Script::serve(stage, "dnsmasq", &mut command, SocketAddr::new(ip, 53))
}

fn start_carrier(stage: &Stage) -> Kamailio {
    let folder = stage.folder().to_str().expect("a plain path");
    Authority::new("carrier").issue(stage.folder(), "localhost");
    stage.write("carrier.password", "open-sesame");
    let text = include_str!("../../e2e/trunk/carrier.cfg")
        .replace("TRANSPORT", "udp")
        .replace("PASSWORD", "open-sesame")
        .replace("OUTER", &CARRIER.to_string())
        .replace("INNER", &TRUNK.to_string())
        .replace("CALLEE", &sip_at(20).to_string())
        .replace("FOLDER", folder);
    Kamailio::start(stage, "carrier", &text, &["--atexit=no", "-w", folder])
}

impl<'a> World<'a> {
    /// All is there but Rehome.
    pub(super) fn new(stage: &'a Stage, recipe: Recipe) -> Self {
        for all in ["all", "default"] {
            std::fs::write(format!("/proc/sys/net/ipv4/conf/{all}/rp_filter"), "0").expect("root");
        }
        let hosts = [("a", 1, "192.0.2"), ("b", 2, "203.0.113"), ("w", 3, "198.18.3")];
        let hosts =
            hosts.map(|(name, number, public)| Machine::connect(stage, name, number, public));
        let mut bird = Command::new("bird");
        bird.current_dir(stage.folder())
            .args(["-f", "-s", "router.ctl", "-c"])
            .arg(stage.write("router.conf", ROUTER));
        let router = Script::serve(stage, "router", &mut bird, ([127, 0, 0, 1], 179).into());
        let files = Authority::new("phones").issue_with(stage.folder(), "sip", |it| {
            it.subject_alt_names =
                NAMES.map(|it| SanType::DnsName(it.0.try_into().expect("ASCII"))).into();
        });
        let file = format!("{}{}", include_str!("office.toml"), block("toml"));
        let moves = |line: &str| line.starts_with("bgp") || line.ends_with("that moves");
        let lines = file.lines().filter(|it| recipe == Recipe::MovingAddress || !moves(it));
        stage.write("office.toml", &lines.map(|line| format!("{line}\n")).collect::<String>());
        std::fs::create_dir_all(stage.path(OLD_MESSAGE).with_file_name(""))
            .expect("it is writable");
        stage.write(OLD_MESSAGE, "a message from before");
        let _servers = ([router, serve_names(stage)], start_carrier(stage));
        Self { hosts, recipe, stage, ca: files.ca_file, _servers }
    }

    /// The world after the commands of the page.
    pub(super) fn as_printed(stage: &'a Stage, recipe: Recipe) -> Self {
        let world = Self::new(stage, recipe);
        world.run_commands();
        world
    }

    /// Runs the commands of the page.
    pub(super) fn run_commands(&self) {
        let printed = run_block(&self.hosts, &cloud::set_up_commands());
        self.stage.write("printed.log", &printed);
    }

    /// Gives a user a new password at a host, and returns it.
    pub(super) fn add_user(&self, host: usize, words: &str) -> String {
        let said = self.json(host, &format!("users add {words} --generate"));
        said["password"].as_str().expect("it prints the password").into()
    }

    pub(super) fn json(&self, host: usize, line: &str) -> Value {
        serde_json::from_str(&self.hosts[host].rehome(&format!("{line} --json")).out)
            .unwrap_or_default()
    }

    /// A phone behind NAT that tries to log in.
    pub(super) fn phone(
        &self,
        (kind, transport): (Kind, &str),
        user: &str,
        password: &str,
    ) -> Phone {
        let (name, _) = NAMES[usize::from(self.recipe == Recipe::Dns)];
        let settings = json!({
            "password": password, "transport": transport, "ca": self.ca,
            "edges": [format!("sip:{name};transport={transport}")],
            "resolver": self.stage.path("resolv.conf"),
        });
        office::phone(self.stage, (kind, user, Line::BehindNat), &settings)
    }

    /// A phone in the carrier's network.
    pub(super) fn outsider(&self) -> Phone {
        let settings = json!({ "register": false, "proxy": TRUNK });
        office::phone(self.stage, (Kind::Baresip, "+4940555", Line::Open), &settings)
    }

    /// Waits until a command at a host gives what is wanted.
    #[track_caller]
    pub(super) fn wait(&self, host: usize, line: &str, is_so: impl Fn(&Value) -> bool) {
        let mut last = Value::Null;
        let found = try_wait_for(3 * SOON, || {
            crate::harness::let_pass(std::time::Duration::from_millis(300));
            last = self.json(host, line);
            is_so(&last).then_some(())
        });
        assert!(found.is_some(), "`{line}` ends with {}", last.get("findings").unwrap_or(&last));
    }

    /// Waits until the console names none but these conditions.
    #[track_caller]
    pub(super) fn wait_only(&self, conditions: &[&str]) {
        self.wait(2, "watch --once", |overview| {
            let is_known = |it: &Value| conditions.iter().any(|name| it["condition"] == *name);
            overview["findings"].as_array().is_some_and(|all| all.iter().all(is_known))
        });
    }
}

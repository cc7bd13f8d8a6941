//! The world of `docs/guide/three-machines.md`: hosts behind 1:1 NAT, BIND behind a caching
//! resolver, and a carrier. The file and the commands are those of the page.

use std::net::SocketAddr;
use std::os::fd::IntoRawFd as _;
use std::process::Command;

use rcgen::SanType;
use serde_json::{Value, json};

use super::keepalived::{self, Keepalived};
use crate::deployment::SOON;
use crate::deployment::machine::{Fault, Machine};
use crate::deployment::mover::{Zone, allow, script};
use crate::deployment::world::run_block;
use crate::ear::Ear;
use crate::harness::certificates::Authority;
use crate::harness::kamailio::Kamailio;
use crate::harness::program::assert_has;
use crate::harness::stage::Stage;
use crate::harness::wait_until;
use crate::network::{self, CARRIER, Line};
use crate::office;
use crate::phone::{Event, Kind, Phone};
use crate::script::{Script, python};

const PAGE: &str = include_str!("../../../../../../docs/guide/three-machines.md");
const HOSTS: [(&str, u8, &str); 3] =
    [("a", 1, "192.0.2"), ("b", 2, "203.0.113"), ("w", 3, "198.18.3")];
const NAMES: [&str; 4] =
    ["example.net", "sip.example.net", "edge1.example.net", "edge2.example.net"];
pub(crate) const EDGES: [&str; 2] = ["192.0.2.1", "203.0.113.1"];
pub(super) const FLOATING: &str = "198.51.100.10";

/// Stands in for the tool of AWS. The address leaves its holder at once, and arrives after DELAY.
const AWS: &str = r#"#!/bin/sh
for private; do :; done
gateway() { printf '%s\n' "table ip eip" "delete table ip eip" "$1" | nsenter -nNETNS nft -f -; }
inward="ip daddr FLOATING ip daddr set $private"
gateway ""
(sleep "${DELAY:-0}"; gateway "table ip eip {
  chain passing { type filter hook prerouting priority -330
    ip saddr $private ip saddr set FLOATING
    $inward; }
  chain own { type route hook output priority -330; $inward; }
}") >/dev/null 2>&1 &
"#;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Recipe {
    Dns,
    /// The provider takes so many seconds to move the address.
    Floating(u64),
    Keepalived,
}

/// How a phone registers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Account {
    Udp(Kind),
    /// A phone with the two servers that `init` names.
    TlsAtBothEdges(Kind),
    /// A phone with the domain as its only server.
    TlsAtOneEdge(Kind),
    /// baresip on UDP, whose incoming calls an application proxies. It has no NAT, because such a
    /// call has no relay.
    Proxied,
}

pub(crate) struct Cloud<'a> {
    pub(in crate::deployment) hosts: [Machine; 3],
    pub(crate) stage: &'a Stage,
    pub(super) zone: Zone,
    pub(crate) authority: Authority,
    /// All SIP that reaches the carrier.
    pub(super) carrier: Ear,
    keepalived: Vec<Keepalived>,
    recipe: Recipe,
    ca: std::path::PathBuf,
    _servers: (Script, Kamailio),
}

fn block(kind: &str, with: &str) -> &'static str {
    let mut blocks = PAGE.split("```").filter_map(|block| block.strip_prefix(kind));
    blocks.find(|block| block.contains(with)).expect("the page has it").trim_start()
}

/// The commands of the page that start the hosts and drill them.
pub(crate) fn set_up_commands() -> String {
    commands(&["init", "join", "drill"])
}

fn commands(names: &[&str]) -> String {
    let is_wanted =
        |line: &&str| names.iter().any(|name| line.starts_with(&format!("$ sudo rehome {name}")));
    PAGE.split_inclusive('\n').filter(is_wanted).collect()
}

/// Starts a carrier that tries these two addresses of Rehome in turn.
pub(crate) fn start_carrier(
    stage: &Stage,
    name: &str,
    address: SocketAddr,
    [first, second]: [&str; 2],
) -> Kamailio {
    let text = include_str!("carrier.cfg")
        .replace("ADDRESS", &address.to_string())
        .replace("FIRST", first)
        .replace("SECOND", second);
    let folder = stage.folder().to_str().expect("a plain path");
    Kamailio::start(stage, name, &text, &["--atexit=no", "-w", folder])
}

pub(crate) fn name_all(certificate: &mut rcgen::CertificateParams) {
    certificate.subject_alt_names =
        NAMES.map(|it| SanType::DnsName(it.try_into().expect("ASCII"))).into();
}

fn start_cache(stage: &Stage, zone: &Zone) -> Script {
    let ip = network::server(53);
    stage.write("resolv.conf", &format!("nameserver {ip}\n"));
    let text = format!("no-resolv\nno-hosts\nbind-interfaces\nlisten-address={ip}\nlocal=/#/\n");
    let text = format!("{text}server=/example.net/{}\n", zone.server);
    let mut command = Command::new("dnsmasq");
    command.args(["--no-daemon", "-C"]).arg(stage.write("dnsmasq.conf", &text));
    Script::serve(stage, "dnsmasq", &mut command, SocketAddr::new(ip, 53))
}

/// Returns the page's file, changed as the page says for an Elastic IP.
fn rent_floating_address(stage: &Stage, hosts: &[Machine], delay_s: u64) -> String {
    // This thread visits the hosts, so only an open file names the router's network for good.
    let network = std::fs::File::open("/proc/thread-self/ns/net").expect("it is mounted");
    let netns = format!("/proc/{}/fd/{}", std::process::id(), network.into_raw_fd());
    let aws =
        script(stage, "tools/aws", &AWS.replace("NETNS", &netns).replace("FLOATING", FLOATING));
    let tools = stage.path("tools");
    allow(
        stage,
        "aws",
        &format!("ALLOCATION=a INTERFACE=i DELAY={delay_s} PATH={}:$PATH", tools.display()),
    );
    let mut file = block("toml", "[deployment]")
        .replace("move = \"nsupdate\"", "address = \"sip.example.net\"\nmove = \"aws\"");
    for (host, number) in hosts.iter().zip(1..=2) {
        let private = format!("10.{number}.0.100");
        host.add_address(&private);
        network::ip(&format!("route add {private} dev line{number}\n"));
        file = file.replace(
            &format!("site = {number},"),
            &format!("site = {number}, floating = \"{private}\","),
        );
    }
    // The router's own servers need a route before the address is translated.
    network::ip(&format!("route add {FLOATING} dev line3\n"));
    let wall = "table ip wall {\nchain c {\ntype filter hook prerouting priority -300\n\
                ip saddr { 10.1.0.100, 10.2.0.100 } drop\n}\n}\n";
    network::feed(Command::new("nft").args(["-f", "-"]), wall);
    assert!(Command::new(aws).arg("10.1.0.100").status().expect("it starts").success());
    file
}

/// Whether the provider of [`AWS`] translates the address, which it does not during a move.
fn is_floating_address_there() -> bool {
    let listed = Command::new("nft").args(["list", "table", "ip", "eip"]).output();
    listed.expect("it starts").status.success()
}

impl<'a> Cloud<'a> {
    /// The world after the commands of the page.
    pub(crate) fn as_printed(stage: &'a Stage, recipe: Recipe) -> Self {
        let cloud = Self::new(stage, recipe);
        cloud.run_commands();
        cloud
    }

    /// All is there but Rehome.
    pub(crate) fn new(stage: &'a Stage, recipe: Recipe) -> Self {
        for all in ["all", "default"] {
            std::fs::write(format!("/proc/sys/net/ipv4/conf/{all}/rp_filter"), "0").expect("root");
        }
        let hosts = HOSTS.map(|(name, number, public)| {
            let mut machine = Machine::connect(stage, name, number, public);
            machine.hide_behind_nat(number, public);
            machine.environment.insert("REHOME_MOVE_DIR".into(), stage.path("move").into());
            machine
        });
        let zone = Zone::serve(stage);
        let printed = block("toml", "[deployment]");
        let mut keepalived = Vec::new();
        let file = match recipe {
            Recipe::Dns => printed.into(),
            Recipe::Floating(delay_s) => rent_floating_address(stage, &hosts, delay_s),
            Recipe::Keepalived => {
                keepalived::lay_segment(&hosts);
                keepalived.extend(hosts[..2].iter().map(|host| Keepalived::start(stage, host)));
                printed.replace("move = \"nsupdate\"", "address = \"sip.example.net\"")
            }
        };
        let edges = if recipe == Recipe::Dns { EDGES } else { [FLOATING; 2] };
        stage.write("office.toml", &file);
        let authority = Authority::new("phones");
        let ca = authority.issue_with(stage.folder(), "sip", name_all).ca_file;
        let carrier = start_carrier(stage, "carrier", CARRIER, edges);
        let _servers = (start_cache(stage, &zone), carrier);
        let carrier = Ear::at(CARRIER.ip());
        Self { hosts, stage, zone, authority, carrier, keepalived, recipe, ca, _servers }
    }

    /// Runs the commands of the page.
    pub(crate) fn run_commands(&self) {
        let mut printed = run_block(&self.hosts, &commands(&["init", "join"]));
        printed += &super::guide::follow(self, PAGE, "4. Add the carrier");
        if matches!(self.recipe, Recipe::Floating(_)) {
            // The first edge asks for the address, and a drill rightly fails while that moves.
            wait_until("the floating address", 2 * SOON, is_floating_address_there);
        }
        printed += &run_block(&self.hosts, &commands(&["drill"]));
        self.stage.write("printed.log", &printed);
        if self.recipe == Recipe::Dns {
            let shown = block("console", "rehome init");
            let (_, advice) = shown.split_once("Open these ports").expect("the page shows them");
            assert_has(&printed, &[advice.trim_end_matches("...\n")]);
        }
    }

    /// Starts the application of [`Account::Proxied`], and names it in the file.
    pub(super) fn add_proxy(&self) -> Script {
        let at = SocketAddr::new(network::server(80), 8000);
        let file = self.stage.read("office.toml");
        self.stage
            .write("office.toml", &format!("{file}[application.proxy]\nurl = 'http://{at}/'\n"));
        let mut python = python(&self.stage.write("proxy.py", include_str!("proxy.py")));
        Script::serve(self.stage, "proxy", python.arg(at.ip().to_string()), at)
    }

    pub(super) fn power_off(&mut self, host: usize) {
        self.hosts[host].suffer(Fault::Killed);
        self.keepalived.get(host).into_iter().for_each(Keepalived::unplug);
    }

    pub(super) fn power_on(&mut self, host: usize) {
        self.keepalived.get(host).into_iter().for_each(Keepalived::plug_in);
        self.hosts[host].recover(Fault::Killed);
    }

    pub(crate) fn json(&self, host: usize, line: &str) -> Value {
        let said = self.hosts[host].rehome(&format!("{line} --json"));
        serde_json::from_str(&said.out).unwrap_or_default()
    }

    /// A new user with a public number, and a phone that has logged in.
    pub(crate) fn phone(&self, account: Account, user: &str, number: &str) -> Phone {
        let added = self.json(0, &format!("users add {user} --numbers {number} --generate"));
        self.log_in(account, user, NAMES[0], added["password"].as_str().expect("it prints one"))
    }

    /// A phone that has logged in as a user who exists.
    pub(crate) fn log_in(
        &self,
        account: Account,
        user: &str,
        domain: &str,
        password: &str,
    ) -> Phone {
        let server = if self.recipe == Recipe::Dns { NAMES[0] } else { NAMES[1] };
        let mut settings = json!({
            "domain": domain, "password": password, "ca": self.ca,
            "edges": [format!("sip:{server};transport=udp")],
            "resolver": self.stage.path("resolv.conf"), "nameserver": network::sip_at(53).ip(),
        });
        let kind = match account {
            Account::Udp(Kind::Baresip) | Account::Proxied => {
                settings["transport"] = "udp".into();
                Kind::Baresip
            }
            Account::Udp(kind) => kind,
            Account::TlsAtBothEdges(kind) => {
                use_tls(&mut settings, &[server, "edge2.example.net"]);
                kind
            }
            Account::TlsAtOneEdge(kind) => {
                use_tls(&mut settings, &[server]);
                kind
            }
        };
        let line = if account == Account::Proxied { Line::Open } else { Line::BehindSymmetricNat };
        let mut phone = office::phone(self.stage, (kind, user, line), &settings);
        phone.shows(Event::Registered).expect("it logs in");
        phone
    }

    /// A phone in the carrier's network.
    pub(crate) fn outsider(&self, number: &str) -> Phone {
        self.outsider_at(CARRIER, number)
    }

    /// A phone in the network of the carrier that has this address.
    pub(super) fn outsider_at(&self, carrier: SocketAddr, number: &str) -> Phone {
        let settings = json!({ "proxy": carrier });
        let mut phone = office::phone(self.stage, (Kind::Baresip, number, Line::Open), &settings);
        phone.patience = SOON;
        phone.shows(Event::Registered).expect("it logs in");
        phone
    }
}

fn use_tls(settings: &mut serde_json::Value, servers: &[&str]) {
    settings["transport"] = "tls".into();
    settings["edges"] = servers.iter().map(|it| format!("sip:{it};transport=tls")).collect();
}

//! One edge or two in front of two sites, with the names, the certificate and the settings of
//! phones that `docs/guide/phones.md` recommends.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::Command;

use rcgen::SanType;
use serde_json::{Value, json};

use super::{CALLS, SOON};
use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::config::{self, Intake};
use crate::harness::process::Node;
use crate::harness::servers::rtpengine::Rtpengine;
use crate::harness::stage::Stage;
use crate::harness::two_sites::{TwoSites, whole_site};
use crate::network::{self, EDGE, sip_at};
use crate::office;
use crate::phone::{DOMAIN, Kind};
use crate::relayed::is_full;
use crate::script::Script;

/// Edge 1 of two, which phones with connections prefer. Edge 2 is [`EDGE`], which never dies.
pub(super) const FIRST: SocketAddr = sip_at(7);
const LISTENERS: [(&str, u16); 3] = [("tcp", 5060), ("tls", 5061), ("wss", 8443)];
/// The hosts of the relays.
const RELAYS: [u8; 3] = [4, 5, 6];

pub(super) struct Edges {
    /// With the balancer at [`EDGE`].
    pub(super) sites: TwoSites,
    pub(super) relays: Vec<Rtpengine>,
    count: usize,
    files: CertificateFiles,
    resolver: PathBuf,
    _dns: Script,
}

impl Edges {
    pub(super) fn one(stage: &Stage) -> Self {
        Self::start(stage, &[EDGE], &RELAYS).0
    }

    /// Returns edge 1 apart.
    pub(super) fn two(stage: &Stage) -> (Self, Node) {
        assert_eq!(network::server(7), FIRST.ip());
        let (edges, mut others) = Self::start(stage, &[FIRST, EDGE], &RELAYS[..1]);
        (edges, others.remove(0))
    }

    fn start(stage: &Stage, edges: &[SocketAddr], relays: &[u8]) -> (Self, Vec<Node>) {
        let (dns, resolver) = serve_names(stage, edges);
        let files = Authority::new("phones").issue_with(stage.folder(), &name_of(1), |it| {
            let other = name_of(2).try_into().expect("it is ASCII");
            it.subject_alt_names.push(SanType::DnsName(other));
        });
        let relay = |&host: &u8| {
            Rtpengine::start_at(stage.folder(), &format!("r{host}"), network::server(host), &[])
        };
        let relays: Vec<_> = relays.iter().map(relay).collect();
        let media: String = relays.iter().map(Rtpengine::section).collect();
        let media = format!("[media]\ndead_after_ms = 20000\n{media}");

        let [engine_1, engine_2, link_1, link_2] = stage.addresses();
        let inner: Vec<_> = edges.iter().map(|_| stage.address()).collect();
        let balancer = |(place, &at): (usize, &SocketAddr)| {
            let engines: [(u16, &[SocketAddr], u32); 2] =
                [(1, &[engine_1], 1), (2, &[engine_2], 0)];
            let admin = stage.address();
            let text = config::balancer(admin, at, inner[place], &engines)
                + &listeners(&name_of(place + 1), at, &files);
            // On a busy machine an engine misses pings, and a new call would be refused.
            let patience =
                if is_full() { "" } else { "down_after_ms = 29000\ndead_after_ms = 30000\n" };
            let text = config::with_balancer_keys(&text, patience);
            Node::start(stage, &format!("edge{}", place + 1), &text, admin)
        };
        let mut balancers: Vec<_> = edges.iter().enumerate().map(balancer).collect();
        let names: Vec<_> = (0..CALLS).flat_map(users).collect();
        let users: Vec<_> = names.iter().map(|name| (name.as_str(), "")).collect();
        let all: Vec<_> = inner.iter().map(SocketAddr::to_string).collect();
        let site = |id: u16, listen, [here, there]: [SocketAddr; 2]| {
            let sip =
                office::sections(&Intake::Edge { listen, balancer: inner[0] }, &users, &media);
            let sip = sip.replace(&format!("{:?}", &all[..1]), &format!("{all:?}"));
            whole_site(stage, id, stage.address(), &sip, &config::sites(here, 3 - id, there))
        };
        let (one, two) = (site(1, engine_1, [link_1, link_2]), site(2, engine_2, [link_2, link_1]));
        for balancer in &mut balancers {
            balancer.wait_engines_up(SOON);
        }
        let balancer = balancers.pop().expect("there is an edge");
        let mut sites = TwoSites { edge: EDGE, balancer, one, two };
        sites.wait_ready();
        (Self { sites, relays, count: edges.len(), files, resolver, _dns: dns }, balancers)
    }

    /// What the driver of a phone is told.
    pub(super) fn settings(&self, kind: Kind, transport: &str) -> Value {
        let any = format!("sip:{};transport={transport}", name_of(1));
        let edges = match (kind, self.count) {
            _ if transport == "udp" => vec![format!("sip:{EDGE}")],
            (Kind::Browser, count) => {
                (1..=count).map(|edge| format!("wss://{}:8443", name_of(edge))).collect()
            }
            (Kind::Baresip, 2) => vec![any, format!("sip:{}:5061;transport=tls", name_of(2))],
            _ => vec![any],
        };
        json!({
            "transport": transport, "edges": edges, "resolver": self.resolver,
            "ca": self.files.ca_file, "certificate": self.files.cert_file,
            // A page can examine only the newest stream, which is the music after a hold.
            "speaker": kind == Kind::Browser,
        })
    }

    pub(super) fn route_to_site_2(&self) {
        self.sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
    }

    pub(super) fn bring_site_1_back(&mut self, registrations: usize) {
        self.sites.one.start_again();
        self.sites.wait_ready();
        self.sites.balancer.admin().route(1, 1, &[(1, 1), (2, 0)]);
        self.sites.one.wait_until("has the registrations", SOON, |status| {
            status.calls_active >= registrations as u64
        });
    }
}

/// The user of the phone with this number, and that of its partner.
pub(super) fn users(number: usize) -> [String; 2] {
    [format!("user{number}"), format!("partner{number}")]
}

pub(super) fn is_relay(address: SocketAddr) -> bool {
    RELAYS.iter().any(|host| sip_at(*host).ip() == address.ip())
}

/// Both ends of each connection that an edge has accepted, as the kernel knows them.
pub(super) fn connections() -> BTreeSet<[SocketAddr; 2]> {
    let listed = Command::new("ss").args(["-Htn", "state", "established"]).output();
    let listed = listed.expect("iproute2 has it").stdout;
    let ends = |line: &str| {
        let mut ends = line.split_whitespace().flat_map(str::parse::<SocketAddr>);
        let (here, there) = (ends.next()?, ends.next()?);
        LISTENERS.iter().any(|(_, port)| *port == here.port()).then_some([here, there])
    };
    String::from_utf8_lossy(&listed).lines().filter_map(ends).collect()
}

fn name_of(edge: usize) -> String {
    format!("edge{edge}.{DOMAIN}")
}

fn listeners(name: &str, at: SocketAddr, files: &CertificateFiles) -> String {
    let keys = format!("certificate = {:?}\nkey = {:?}\n", files.cert_file, files.key_file);
    let listener = |(transport, port)| {
        let (ip, keys) = (at.ip(), if transport == "tcp" { "" } else { &keys });
        format!(
            "[[listener]]\ntransport = {transport:?}\nlisten = \"{ip}:{port}\"\n\
             advertise = \"{name}\"\n{keys}\n"
        )
    };
    LISTENERS.map(listener).concat()
}

/// Starts a DNS server that knows the edges and asks nobody else. Returns a `resolv.conf` for it.
fn serve_names(stage: &Stage, edges: &[SocketAddr]) -> (Script, PathBuf) {
    let ip = network::server(53);
    let mut text =
        format!("no-resolv\nno-hosts\nlocal=/#/\nbind-interfaces\nlisten-address={ip}\n");
    for (number, edge) in (1..).zip(edges) {
        let (name, ip) = (name_of(number), edge.ip());
        text += &format!("host-record={name},{ip}\n");
        for target in (1..=edges.len()).map(name_of) {
            let priority = if target == name { 1 } else { 2 };
            text += &format!("srv-host=_sip._tcp.{name},{target},5060,{priority}\n");
            text += &format!("srv-host=_sips._tcp.{name},{target},5061,{priority}\n");
        }
    }
    let mut command = Command::new("dnsmasq");
    command.args(["--no-daemon", "-C"]).arg(stage.write("dnsmasq.conf", &text));
    let server = Script::serve(stage, "dnsmasq", &mut command, SocketAddr::new(ip, 53));
    (server, stage.write("resolv.conf", &format!("nameserver {ip}\n")))
}

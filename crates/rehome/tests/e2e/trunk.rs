//! Two sites with a trunk to Kamailio, which they know by its name alone. It wants a registration,
//! the password with every request, and PRACK.

mod calls;
mod carrier;

use std::time::{Duration, Instant};

use admin_api::{TrunkState, TrunkStatus};
use sip_message::Method;

use crate::harness::agent::Agent;
use crate::harness::certificates::Authority;
use crate::harness::process::Node;
use crate::harness::program::rehome;
use crate::harness::stage::Stage;
use crate::harness::two_sites::TwoSites;
use crate::harness::wait_until;
use calls::Calls;
use carrier::{Carrier, PASSWORD};

const PATIENCE: Duration = Duration::from_secs(40);

#[test]
fn a_trunk_over_tls_outlives_its_site_and_its_edge() {
    outlives("trunk_tls", "tls");
}

#[test]
fn a_trunk_over_udp_outlives_its_site() {
    outlives("trunk_udp", "udp");
}

fn outlives(name: &'static str, transport: &str) {
    let mut stage = Stage::new(name);
    let ca = Authority::new("carrier").issue(stage.folder(), "localhost").ca_file;
    let (carrier, office) = (Carrier::start(&stage, transport), stage.address());
    let (password, port) = (stage.write("password", "wrong\n"), carrier.outer.port());
    let trunk = format!(
        "[[b2bua.routes]]\nuser_prefix = '+44'\nnext_hop = 'carrier'\n\
         [admission]\npeers_only = true\n[[peer]]\nname = 'pbx'\naddress = '{office}'\n\
         [[trunk]]\nname = 'carrier'\ndomain = 'carrier.test'\nto = ['localhost:{port}']\n\
         transport = '{transport}'\nuser = 'acme'\npassword_file = {password:?}\nregister = true\n\
         numbers = {{ 'alice@pbx.test' = '+4930123457' }}\ncalled = 'to'\ncalls_max = 1\n"
    );
    stage.configure("site", trunk);
    if transport == "tls" {
        stage.configure("balancer", format!("[connections]\nca = {ca:?}\n"));
    }
    let mut sites = TwoSites::start(&stage, office);
    let mut pbx = Agent::new("pbx", office, sites.edge);
    let home = registers_once_the_password_is_right(&stage, &mut sites);
    let other = 3 - home;
    if home == 2 {
        std::mem::swap(&mut sites.one, &mut sites.two);
    }
    sites.balancer.admin().route(home, home, &[(home, 1), (other, 0)]);
    let held = Calls::place(&stage, &carrier, &mut pbx);
    sites.two.wait_until("has both calls and the registration", PATIENCE, |status| {
        status.calls_dormant.get(&home) == Some(&3)
    });
    admits_the_carrier_alone_and_within_its_bound(&stage, &sites, transport);

    let registrations = carrier.told("registered").len();
    sites.one.kill();
    let killed = Instant::now();
    sites.balancer.admin().route(home, other, &[(home, 0), (other, 1)]);
    wait_registration(&carrier, registrations);
    let mut told = format!("registered {:.1?} after the site died", killed.elapsed());
    wait_kept_by(&mut sites.two, other);
    held.end(&mut pbx);
    Calls::place(&stage, &carrier, &mut pbx).end(&mut pbx);

    sites.one.start_again();
    wait_kept_by(&mut sites.one, home);
    wait_kept_by(&mut sites.two, home);
    if transport == "tls" {
        sites.balancer.kill();
        let (registrations, killed) = (carrier.told("registered").len(), Instant::now());
        sites.balancer.start_again();
        wait_registration(&carrier, registrations);
        told += &format!(", and {:.1?} after the edge did", killed.elapsed());
        sites.wait_engines_of(&[1, 2]);
        Calls::place(&stage, &carrier, &mut pbx).end(&mut pbx);
    }
    check_logs(&stage, &carrier);
    stage.say(&told);
}

fn wait_trunk(site: &mut Node, what: &str, is: impl Fn(&TrunkStatus) -> bool) -> TrunkStatus {
    site.wait_until(what, PATIENCE, |status| status.trunks.iter().any(&is)).trunks.remove(0)
}

fn wait_kept_by(site: &mut Node, by: u16) {
    wait_trunk(site, &format!("knows that site {by} has registered"), |trunk| {
        trunk.state == TrunkState::Registered && trunk.site == Some(by) && trunk.next_in_s > Some(0)
    });
}

fn wait_registration(carrier: &Carrier, before: usize) {
    wait_until("a REGISTER", PATIENCE, || carrier.told("registered").len() > before);
}

/// Returns the site that keeps the registration.
fn registers_once_the_password_is_right(stage: &Stage, sites: &mut TwoSites) -> u16 {
    wait_trunk(&mut sites.two, "tells of the wrong password", |trunk| {
        trunk.problem.as_deref() == Some("403 Trunk Refuses The Password")
    });
    let admin = sites.two.admin();
    let status = rehome(&["status", "--admin", &admin.address.to_string()]).out;
    assert!(status.contains("carrier: NOT REGISTERED, kept by site"), "{status}");

    stage.write("password", &format!("{PASSWORD}\r\n"));
    let trunk = wait_trunk(&mut sites.two, "registers", |it| it.state == TrunkState::Registered);
    assert!(trunk.expires_in_s > Some(600), "the carrier's 423 asks for 900 s: {trunk:?}");
    let metrics = admin.metrics().expect("it answers");
    assert!(metrics.contains("rehome_trunk_registered{trunk=\"carrier\"} 1"), "{metrics}");
    let home = trunk.site.expect("some site keeps it");
    wait_kept_by(&mut sites.one, home);
    home
}

/// The name of the carrier stands for 127.0.0.1, from where one call is up already.
fn admits_the_carrier_alone_and_within_its_bound(stage: &Stage, sites: &TwoSites, transport: &str) {
    let over_udp = if transport == "tls" { "Trunk Must Use TLS" } else { "Too Many Calls" };
    for (host, reason) in [(2, "Not A Known Peer"), (1, over_udp)] {
        let address = ([127, 0, 0, host], stage.address().port()).into();
        let mut agent = Agent::new("another", address, sites.edge);
        let mut dialog = agent.dialog();
        let refusal = calls::ask(&mut agent, &mut dialog, Method::Invite);
        assert!(refusal.reason.starts_with(reason.as_bytes()), "{refusal:?}");
    }
}

fn check_logs(stage: &Stage, carrier: &Carrier) {
    // Two sites that both registered would show as two Call-IDs, or as numbers that go back.
    let lines = carrier.told("registered");
    let all = lines.iter().filter_map(|line| line.split_once(' '));
    let all: Vec<(&str, u32)> = all.map(|(id, cseq)| (id, cseq.parse().expect("a CSeq"))).collect();
    assert!(all.len() >= 3 && all.is_sorted_by(|a, b| a.0 == b.0 && a.1 < b.1), "{all:?}");
    let number = "sip:+4930123457@carrier.test;user=phone";
    let call = format!("sip:+442079460000@carrier.test from {number} asserted {number}");
    assert_eq!(carrier.told("call").last(), Some(&call));
    for method in ["INVITE", "PRACK", "INFO", "BYE"] {
        assert!(carrier.told("proven").contains(&method.to_owned()), "{method}");
    }
    for name in ["site1.log", "site2.log"] {
        let log = stage.read(name);
        assert!(!log.contains(PASSWORD), "{name}");
    }
}

//! Registrations as phones make them: reboots, full users, proxies in front, NATs, and restarts.

pub(crate) mod phone;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use admin_api::{Health, RegisteredPhone, RegistrationsReply, StatisticsReply};

use crate::harness::config::{self, Intake};
use crate::harness::process::Node;
use crate::harness::program::rehome_at;
use crate::harness::stage::Stage;
use crate::harness::two_sites::{TwoSites, whole_site};
use crate::harness::{sized, wait_until};
use phone::Phone;

const DOMAIN: &str = "home.test";
const PASSWORD: &str = "correct horse battery";
const SOON: Duration = Duration::from_secs(30);
pub(crate) const INSTANCE: &str = ";+sip.instance=\"<urn:uuid:0f1e2d3c-0000-4000-8000-08>\"";

pub(crate) fn section(keys: &str) -> String {
    format!("\n[registrar]\ndomains = [\"{DOMAIN}\"]\n{keys}\n")
}

pub(crate) fn alone(stage: &Stage, keys: &str) -> (Node, SocketAddr) {
    let [edge, admin, trunk] = stage.addresses();
    let sip = config::sip(edge, &Intake::Listen(edge), trunk, 500);
    let node = whole_site(stage, 1, admin, &sip, &section(keys)).serving();
    (node, edge)
}

/// All phones, read in pages of one record.
pub(crate) fn listed(node: &Node) -> Vec<RegisteredPhone> {
    let (mut phones, mut cursor) = (Vec::new(), Some(String::new()));
    while let Some(at) = cursor {
        let page = node.admin().get(&format!("/v1/registrations?limit=1{at}"));
        let page: RegistrationsReply = page.expect("it answers");
        phones.extend(page.phones);
        cursor = page.next.map(|next| format!("&cursor={next}"));
    }
    phones
}

fn noticed(node: &mut Node, kind: &str) -> u64 {
    node.wait_serving().counters[kind]
}

#[test]
fn a_reboot_replaces_its_contact_and_the_oldest_makes_room() {
    let stage = Stage::new("registrar_rules");
    let (mut node, edge) = alone(&stage, "contacts_max = 3\nevict = true");
    let boot = || Phone::new(&stage, "al", edge);
    let (mut desk, mut soft) = (boot(), boot());
    desk.registers("<sip:desk@10.0.0.1>");
    for port in 1..=5 {
        soft = boot();
        let contacts = soft.registers(&format!("<sip:soft@10.0.0.2:{port}>{INSTANCE}"));
        assert_eq!(contacts, [&format!("soft@10.0.0.2:{port}"), "desk@10.0.0.1"]);
    }
    let left = soft.registers(&format!("<sip:soft@10.0.0.2:4>{INSTANCE};expires=0"));
    assert_eq!(left.len(), 2, "taking back its old address leaves the new one");
    assert_eq!(soft.registers(&format!("<sip:lte@10.0.0.2>{INSTANCE};reg-id=2;q=0.5")).len(), 3);
    desk.registers("<sip:desk@10.0.0.1>");
    boot().registers("<sip:new@10.0.0.3>");
    assert!(boot().register("<sip:a@h>, <sip:b@h>, <sip:c@h>, <sip:d@h>").contains(" 403 "));
    assert_eq!(desk.finds("al"), ["new@10.0.0.3", "desk@10.0.0.1", "lte@10.0.0.2"]);
    assert_eq!(noticed(&mut node, "phone_evicted"), 1);
    assert_eq!(listed(&node).iter().map(|it| it.q).collect::<Vec<_>>(), [1000, 1000, 500]);
    assert!(desk.register("<sip:desk@10.0.0.1>\r\nRequire: path").contains(" 420 "));

    Phone::new(&stage, "bo", edge).registers("<sip:bo@10.0.0.4>");
    let shown = rehome_at(&node.admin(), &["users", "--user", "al"]).out;
    stage.say(&format!("\n{shown}"));
    let rows: Vec<&str> = shown.lines().collect();
    let cells = ["al@home.test", &desk.at.to_string(), "NAT", " ago", "Desk 1.0"];
    assert!(rows.len() == 4 && cells.iter().all(|cell| rows[2].contains(cell)), "{shown}");
}

/// Rehome's own address is within the network of a peer, so no challenge ends the loop.
#[test]
fn h15_h17_contacts_that_name_rehome_itself_are_refused_at_their_first_return() {
    let stage = Stage::new("registrar_loop");
    let keys = format!(
        "[[user]]\nname = \"al\"\npassword = \"{PASSWORD}\"\n\
         [[peer]]\nname = \"ours\"\naddress = \"127.0.0.0/24\""
    );
    let (mut node, edge) = alone(&stage, &keys);
    let [mut al, mut trunk] = ["al", "caller"].map(|user| Phone::new(&stage, user, edge));
    al.registers(&format!("<sip:al@{edge};p=whack>, <sip:al@{edge};p=thud>"));
    // A MESSAGE that comes back gets 503, which a proxy passes on as 500.
    for (method, status) in [("INVITE", "480 Not Reachable"), ("MESSAGE", "500")] {
        let answer = trunk.ask(method, "al", &format!("Contact: <sip:{}>\r\n", trunk.at));
        assert!(answer.starts_with(&format!("SIP/2.0 {status}")), "{answer}");
    }
    let records = node.wait_serving().calls_active;
    assert!(records < 10, "{records}");
}

#[test]
fn a_lone_server_has_its_registrations_again_after_it_was_killed() {
    let mut stage = Stage::new("registrar_file");
    stage.give_clocks(&["site1"]);
    let keys = "keep_file = \"kept\"\nkeep_alive = \"crlf\"\nkeep_alive_s = 3600";
    let (mut node, edge) = alone(&stage, keys);
    let [mut al, mut bo, mut cy] = ["al", "bo", "cy"].map(|user| Phone::new(&stage, user, edge));
    al.registers("<sip:long@10.0.0.1>, <sip:short@10.0.0.1>;expires=300");
    let before = listed(&node).remove(0);
    bo.registers("<sip:bo@10.0.0.2>");
    bo.registers("<sip:bo@10.0.0.2>;expires=0");
    cy.registers("<sip:cy@10.0.0.3>");
    node.kill();
    node.clock().set(600.0);
    node.start_again();
    assert_eq!(node.wait_serving().counters["keep_file_restored"], 2);
    assert_eq!(al.hears("\r\n"), "\r\n\r\n", "its NAT is kept open at once");
    let found = ["al", "bo", "cy"].map(|user| bo.finds(user).concat());
    assert_eq!(found, ["long@10.0.0.1", "", "cy@10.0.0.3"]);
    let after = listed(&node).into_iter().find(|it| it.key == before.key).expect("it was found");
    assert!((2_900..=3_001).contains(&after.expires_in_s), "{after:?}");
    assert_eq!(RegisteredPhone { expires_in_s: before.expires_in_s, ..after }, before);

    bo.registers("<sip:bo@10.0.0.2>");
    node.kill();
    let whole = stage.read("data1/kept");
    stage.write("data1/kept", &whole[..whole.len() - 9]);
    node.start_again();
    assert_eq!(node.wait_serving().counters["keep_file_damaged"], 1);
    assert_eq!(["al", "bo", "cy"].map(|user| bo.finds(user).concat()), found);
    stage.wait_logged("site1.log", "are damaged", SOON);
    assert!(stage.path("data1/kept.damaged").exists());
}

#[test]
fn pings_do_not_cross_go_on_at_the_backup_site_and_notice_a_dead_flow() {
    let mut stage = Stage::new("registrar_pings");
    stage.configure("site", section("keep_alive_s = 1\nkeep_alive_all = false"));
    let mut sites = TwoSites::start(&stage, stage.address());
    let [mut hidden, mut open] = [(); 2].map(|()| Phone::new(&stage, "al", sites.edge));
    open.registers(&format!("<sip:al@{}>", open.at));
    hidden.registers("<sip:al@10.0.0.1>");
    wait_until("the copy", SOON, || {
        hidden.answers_ping();
        listed(&sites.two).len() == 2
    });
    sites.wait_crossed(1);
    let crossed = || {
        let told: StatisticsReply = sites.one.admin().get("/v1/statistics").expect("it answers");
        told.outbound[&2].calls
    };
    let (before, pings) = (crossed(), sized(7, 150));
    (0..pings).for_each(|_| hidden.answers_ping());
    assert_eq!(crossed(), before, "a ping made the record cross");

    sites.one.kill();
    let killed = Instant::now();
    sites.balancer.admin().route(1, 2, &[(1, 0), (2, 1)]);
    sites.two.wait_until("wakes the record", SOON, |status| status.activated == 1);
    let woke = killed.elapsed();
    hidden.heard().for_each(drop);
    hidden.answers_ping();
    let is_silent = |node: &Node| listed(node).iter().any(|phone| phone.silent);
    wait_until("a silent phone", SOON, || is_silent(&sites.two));
    assert_eq!(open.heard().find(|it| it.starts_with("OPTIONS")), None, "it has no NAT");
    assert_eq!(open.finds("al"), [format!("al@{}", open.at)]);
    assert!(noticed(&mut sites.two, "phone_silent") >= 1);
    wait_until("its return", SOON, || {
        hidden.answers_ping();
        open.finds("al").len() == 2
    });
    stage.say(&format!("{pings} pings, none crossed; site 2 went on {woke:.1?} after the kill"));
}

#[test]
fn phones_behind_a_nat_and_an_sbc_ring_through_their_own_balancer_also_after_a_restart() {
    let stage = Stage::new("registrar_ways");
    let [engine, admin, near, near_inner, far, far_inner] = stage.addresses();
    let mut balancers = [("near", near, near_inner), ("far", far, far_inner)].map(|it| {
        let ((name, edge, inner), admin) = (it, stage.address());
        let text = config::balancer(admin, edge, inner, &[(1, &[engine], 1)]);
        Node::start(&stage, name, &text, admin)
    });
    let [mut hidden, mut sbc, mut thief] = [(); 3].map(|()| Phone::new(&stage, "al", far));
    let mut trunk = Phone::new(&stage, "caller", near);
    let sip =
        config::sip(near, &Intake::Edge { listen: engine, balancer: near_inner }, trunk.at, 500);
    let sip = sip.replace("balancers = [", &format!("balancers = [\"{far_inner}\", "));
    let keys = format!(
        "[[user]]\nname = \"al\"\npassword = \"{PASSWORD}\"\n\
         [[peer]]\nname = \"ours\"\naddress = [\"{}\", \"{}\"]",
        trunk.at, sbc.at
    );
    let mut node = whole_site(&stage, 1, admin, &sip, &section(&keys));
    let mut wait_engine = |is_up: bool| {
        for balancer in &mut balancers {
            balancer.wait_until("judges the engine", SOON, |status| {
                status.balancer.iter().any(|it| (it.engines[0].health == Health::Up) == is_up)
            });
        }
    };
    wait_engine(true);
    hidden.registers("<sip:al@10.0.0.1>");
    thief.registers("<sip:0900@127.0.0.9>\r\nPath: <sip:127.0.0.9;lr>");
    assert!(sbc.register("<sip:al@10.0.0.2>\r\nPath: <tel:1>").contains(" 400 Unusable"));
    let path = format!("<sip:flow7@{};lr>", sbc.at);
    let answer = sbc.register(&format!(
        "<sip:al@10.0.0.2>\r\nVia: SIP/2.0/UDP 10.0.0.2;branch=z9hG4bK1;received=192.0.2.8\r\n\
         Require: path\r\nSupported: path\r\nPath: {path}"
    ));
    assert!(answer.contains(&format!("Path: {path}")), "{answer}");
    assert_eq!(listed(&node)[0].source.as_deref(), Some("192.0.2.8:5060"));
    node.kill();
    wait_engine(false);
    node.start_again();
    wait_engine(true);
    for method in ["INVITE", "MESSAGE"] {
        trunk.send(method, "al", &format!("Contact: <sip:{}>\r\n", trunk.at));
        hidden.hears(&format!("{method} sip:al@10.0.0.1 "));
        let request = sbc.hears(&format!("{method} sip:al@10.0.0.2 "));
        assert!(request.contains(&format!("\r\nRoute: {path}")), "{request}");
        thief.hears(&format!("{method} sip:0900@"));
    }
}

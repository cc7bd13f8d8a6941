//! Where calls go on to: with one next hop dead the next one rings at once, and a host is reached
//! by those of its addresses that the socket can send to.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::os::unix::fs::PermissionsExt as _;
use std::time::{Duration, Instant};

use admin_api::{HopState, StatusReply};
use bytes::Bytes;
use sip_message::{Method, Request};

use crate::harness::config::{self, Intake};
use crate::harness::pair::{End, Pair, T1};
use crate::harness::process::{Node, PROGRAM};
use crate::harness::servers::dns::DnsServer;
use crate::harness::stage::Stage;

const CALLS: usize = 100;
/// Between two calls.
const APART: Duration = Duration::from_millis(10);
/// Within this the next one rings.
const RINGS_WITHIN: Duration = Duration::from_secs(2);
const SOON: Duration = Duration::from_secs(15);

/// The calls of one caller, until they are over.
#[derive(Default)]
struct Calls {
    /// By Call-ID: the INVITE, when it left, and after which time it rang.
    invites: BTreeMap<Bytes, (Request, Instant, Option<Duration>)>,
    /// INVITEs that ring at the callee, by Call-ID there.
    ringing: BTreeMap<Bytes, Request>,
    /// Calls that ended with 487.
    ended: usize,
}

impl Calls {
    /// Both ends work once: the callee rings, and answers whatever else it is asked.
    fn turn(&mut self, pair: &mut Pair) {
        pair.turn();
        while let Some(heard) = pair.callee.take(|_| true) {
            let asked = [Method::Invite, Method::Cancel, Method::Options, Method::Ack];
            let request = asked.iter().find_map(|method| heard.request(method));
            let request = request.unwrap_or_else(|| panic!("the callee heard {heard:?}")).clone();
            match request.method {
                Method::Invite => {
                    pair.callee.respond(&request, 180);
                    self.ringing.insert(heard.call_id(), request);
                }
                Method::Cancel => {
                    pair.callee.respond(&request, 200);
                    let invite = self.ringing.remove(&heard.call_id());
                    pair.callee.respond(&invite.expect("a CANCEL comes where it rings"), 487);
                }
                Method::Options => drop(pair.callee.respond(&request, 200)),
                _ => {}
            }
        }
        while let Some(heard) = pair.caller.take(|_| true) {
            let Some(answer) = heard.response(&Method::Invite) else { continue };
            let (_, began, rang) = self.invites.get_mut(&heard.call_id()).expect("it called");
            match answer.status.code() {
                100 => {}
                180 => *rang = rang.or(Some(heard.at.duration_since(*began))),
                487 => self.ended += 1,
                other => panic!("a call was answered {other}"),
            }
        }
    }

    fn wait(&mut self, pair: &mut Pair, what: &str, done: impl Fn(&Self) -> bool) {
        let began = Instant::now();
        while !done(self) {
            assert!(began.elapsed() < SOON, "waited in vain until {what}");
            self.turn(pair);
        }
    }

    /// Places calls, lets all of them ring, cancels them; how long each took to ring.
    fn ring(pair: &mut Pair, calls: usize) -> Vec<Duration> {
        let mut all = Self::default();
        let began = Instant::now();
        while all.invites.len() < calls {
            if began.elapsed() >= APART * u32::try_from(all.invites.len()).expect("a few") {
                let (dialog, invite) = pair.caller.invite();
                all.invites.insert(dialog.call_id.clone(), (invite, Instant::now(), None));
            }
            all.turn(pair);
        }
        all.wait(pair, "every call rings", |all| {
            all.invites.values().all(|(_, _, rang)| rang.is_some())
        });
        for (invite, _, _) in all.invites.values() {
            pair.caller.cancel(invite);
        }
        all.wait(pair, "every call is over", |all| all.ended == calls);
        // The caller's 487 does not wait for the callee.
        all.wait(pair, "nobody is left ringing", |all| all.ringing.is_empty());
        all.invites.into_values().filter_map(|(_, _, rang)| rang).collect()
    }
}

/// A site of one process whose calls go to `next_hop`, as it stands in the file.
fn start(stage: &Stage, listen: SocketAddr, next_hop: &str, more: &str) -> Node {
    let (admin, data) = (stage.address(), stage.subfolder("data"));
    let nobody = SocketAddr::from(([127, 0, 0, 1], 9));
    let t1 = u64::try_from(T1.as_millis()).expect("T1 is short");
    let sip = config::sip(listen, &Intake::Listen(listen), nobody, t1);
    let sip = sip.replace(&format!("next_hop = \"{nobody}\""), &format!("next_hop = {next_hop}"));
    // Only the 180 of a next hop shows how soon that was reached.
    let sip = sip.replace("[timers]\n", "[timers]\nringback_ms = 0\n");
    let text = config::head("all", 1, Some(&data), admin) + &sip + more;
    Node::start(stage, "site", &text, admin).serving()
}

fn states(status: &StatusReply) -> Vec<HopState> {
    status.next_hops.iter().map(|hop| hop.state).collect()
}

fn slowest_of_all(rang: &[Duration]) -> Duration {
    assert_eq!(rang.len(), CALLS);
    *rang.iter().max().expect("there are some")
}

#[test]
fn when_a_next_hop_refuses_the_next_one_rings() {
    let stage = Stage::new("hops_refused");
    let [listen, dead, alive] = stage.addresses();
    let mut pair = Pair::new(&stage, alive, listen, T1);
    let mut node = start(&stage, listen, &format!("[\"{dead}\", \"{alive}\"]"), "");
    let slowest = slowest_of_all(&Calls::ring(&mut pair, CALLS));
    stage.say(&format!("{CALLS} of {CALLS} calls ring, the slowest after {slowest:?}"));
    assert!(slowest < RINGS_WITHIN, "{slowest:?}");
    let status = node.wait_until("knows who lives", SOON, |status| {
        states(status) == [HopState::Silent, HopState::Alive]
    });
    assert_eq!(status.counters["hops_unreachable"], 0);
}

#[test]
fn when_a_next_hop_is_silent_the_next_one_rings() {
    let stage = Stage::new("hops_silent");
    let [listen, dead, alive] = stage.addresses();
    // It takes what comes, and nobody reads it.
    let _silent = UdpSocket::bind(dead).expect("the port is free");
    let mut pair = Pair::new(&stage, alive, listen, T1);
    let group =
        format!("[[next_hops]]\nname = \"carrier\"\nto = [\"{dead}\", \"{alive}\"]\nwatch_s = 1\n");
    let mut node = start(&stage, listen, "\"carrier\"", &group);
    let slowest = slowest_of_all(&Calls::ring(&mut pair, CALLS));
    let mut calls = Calls::default();
    let began = Instant::now();
    loop {
        calls.turn(&mut pair);
        let is_known = |status: StatusReply| states(&status) == [HopState::Silent, HopState::Alive];
        if node.try_status().is_some_and(is_known) {
            break;
        }
        assert!(began.elapsed() < SOON, "the dead next hop is not found out");
    }
    let went_on = |node: &mut Node| node.try_status().expect("it serves").counters["hops_went_on"];
    let before = went_on(&mut node);
    let known = slowest_of_all(&Calls::ring(&mut pair, CALLS));
    stage.say(&format!(
        "{CALLS} of {CALLS} calls ring, the slowest after {slowest:?}; once the dead one is known \
         the slowest of {CALLS} after {known:?}"
    ));
    assert!(slowest < RINGS_WITHIN, "{slowest:?}");
    assert!(before > 0, "calls that came before it was known had to go on");
    assert_eq!(went_on(&mut node), before, "later ones are sent to the living one at once");
}

#[test]
fn a_name_is_reached_by_the_addresses_that_the_socket_can_send_to() {
    let mut stage = Stage::new("hops_family");
    let [listen, callee] = stage.addresses();
    // A carrier that publishes both kinds: the resolver gives the IPv6 address first.
    let hosts = stage.write("hosts", "::1 trunk.test\n127.0.0.1 trunk.test\n");
    let script = format!(
        "#!/bin/sh\nexec unshare --mount --propagation private sh -c \
         'mount --bind \"$0\" /etc/hosts && exec \"$@\"' {hosts:?} {PROGRAM:?} \"$@\"\n"
    );
    let script = stage.write("with-hosts", &script);
    std::fs::set_permissions(&script, std::fs::Permissions::from_mode(0o755)).expect("it is ours");
    stage.run_as("site", &script);
    let mut pair = Pair::new(&stage, callee, listen, T1);
    let _node = start(&stage, listen, &format!("\"trunk.test:{}\"", callee.port()), "");
    let slowest = slowest_of_all(&Calls::ring(&mut pair, CALLS));
    stage.say(&format!("{CALLS} of {CALLS} calls ring, the slowest after {slowest:?}"));
    assert!(slowest < RINGS_WITHIN, "{slowest:?}");
}

#[test]
fn every_engine_behind_a_balancer_hears_the_next_hops_that_it_asks() {
    let stage = Stage::new("hops_balancer");
    let [edge, inner, edge_admin, tier, state_admin] = stage.addresses();
    let [callee, one, two] = stage.addresses();
    let mut pair = Pair::new(&stage, callee, edge, T1);
    let data = stage.subfolder("data");
    let text = config::head("state", 1, Some(&data), state_admin) + &config::tier_listen(tier);
    let _state = Node::start(&stage, "state", &text, state_admin);
    let text = config::balancer(edge_admin, edge, inner, &[(1, &[one, two], 1)]);
    let _balancer = Node::start(&stage, "edge", &text, edge_admin);
    let group = format!("[[next_hops]]\nname = \"carrier\"\nto = [\"{callee}\"]\nwatch_s = 1\n");
    let engine = |name: &str, listen| {
        let admin = stage.address();
        let intake = Intake::Edge { listen, balancer: inner };
        let sip = config::sip(edge, &intake, callee, 500);
        let sip = sip.replace(&format!("next_hop = \"{callee}\""), "next_hop = \"carrier\"");
        let text = config::head("engine", 1, None, admin)
            + &sip
            + &config::tier_connect(tier, name)
            + &group;
        Node::start(&stage, name, &text, admin)
    };
    let mut engines = [engine("e1", one), engine("e2", two)];
    let mut calls = Calls::default();
    let began = Instant::now();
    // Both have had each of their last OPTIONS answered: two that went astray make one silent.
    let is_sure = |status: StatusReply| {
        let alive = |hop: &admin_api::NextHop| hop.state == HopState::Alive && hop.for_ms > 4_000;
        !status.next_hops.is_empty() && status.next_hops.iter().all(alive)
    };
    while !engines.each_mut().map(|one| one.try_status().is_some_and(is_sure)).iter().all(|is| *is)
    {
        assert!(began.elapsed() < SOON, "an engine does not hear the next hop");
        calls.turn(&mut pair);
    }
    let slowest = slowest_of_all(&Calls::ring(&mut pair, CALLS));
    stage.say(&format!("{CALLS} of {CALLS} calls ring, the slowest after {slowest:?}"));
    assert!(pair.requests(End::Callee).is_empty());
}

#[test]
fn a_carrier_is_found_by_naptr_and_srv_and_calls_fail_over_its_transports() {
    let stage = Stage::new("hops_naptr");
    let [listen, admin, tls, tcp, udp, spare] = stage.addresses();
    let naptr = |order, service, name| {
        format!("naptr-record=carrier.test,{order},1,s,{service},,{name}.test")
    };
    let srv = |name, at: SocketAddr, priority| {
        format!("srv-host={name}.test,sbc.test,{},{priority}", at.port())
    };
    let records = [
        "host-record=sbc.test,127.0.0.1".to_owned(),
        naptr(30, "SIP+D2U", "u"),
        naptr(10, "SIPS+D2T", "s"),
        naptr(20, "SIP+D2T", "t"),
        naptr(5, "SIP+D2S", "u"),
        srv("s", tls, 1),
        srv("t", tcp, 1),
        srv("u", spare, 2),
        srv("u", udp, 1),
        srv("_sip._tcp.other", spare, 1),
        srv("_sip._udp.other", tls, 1),
    ];
    let dns = DnsServer::start(stage.folder(), &records);
    let text = config::head("all", 1, Some(stage.folder()), admin)
        + &format!(
            "[sip]\nlisten = '{listen}'\nadvertise = '{listen}'\ndns_servers = ['{}']\n\
         [b2bua]\nnext_hop = 'all'\n[[next_hops]]\nname = 'all'\nwatch_s = 0\n\
         to = ['carrier.test', 'other.test;transport=tcp', 'sbc.test']\n",
            dns.address
        );
    let mut node = Node::start(&stage, "site", &text, admin).serving();
    let status = node.wait_until("has looked the names up", SOON, |status| {
        !states(status).contains(&HopState::NotFound)
    });
    let found: Vec<_> = status.next_hops.into_iter().filter_map(|hop| hop.address).collect();
    let expected = format!(
        "{tls};transport=tls {tcp};transport=tcp {udp} {spare} {spare};transport=tcp 127.0.0.1:5060"
    );
    assert_eq!(found.join(" "), expected);
    // Nobody accepts the two connections.
    let rang = Calls::ring(&mut Pair::new(&stage, udp, listen, T1), 3);
    stage.say(&format!("past TLS and TCP, calls ring over UDP after {rang:?}"));
    node.wait_until("has counted it", SOON, |status| status.counters["hops_went_on"] >= 2);
}

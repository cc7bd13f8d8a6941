//! Trunks and phones as witnesses of two edges with addresses of their own.

use std::num::NonZeroU64;

use edge::{Aim, Remote};
use sip_message::{Limits, Message, Response, StatusCode, parse_datagram};

use super::*;

const TRUNK: usize = 0;
const PHONE: usize = 1;

/// A trunk or a phone, which the sites ping every 2 s.
pub(super) struct Party {
    address: SocketAddr,
    pong: Seen,
    /// Which edges the sites ping the party through.
    is_pinged: [bool; 2],
    reaches: [bool; 2],
    /// The party sends a response to the `maddr` of its Via.
    follows_via: bool,
    status: StatusCode,
    /// The requests that the edges have written to the party.
    requests: usize,
    /// The last response that it has taken to the other edge.
    passed_on: Option<Bytes>,
    /// The party speaks only TLS.
    stream: Option<Stream>,
}

fn trunk_pong(owner: Owner) -> Seen {
    Seen::TrunkPong(Terms { owner, watch_every: Duration::from_secs(1) })
}

impl Party {
    fn new(octet: u8, port: u16, pong: Seen) -> Self {
        Self {
            address: ([198, 18, 0, octet], port).into(),
            pong,
            is_pinged: [true; 2],
            reaches: [true; 2],
            follows_via: pong == Seen::PhonePong,
            status: StatusCode::OK,
            requests: 0,
            passed_on: None,
            stream: None,
        }
    }
}

impl Hosts {
    fn with_parties(change: impl Fn(&mut Config)) -> Self {
        let mut hosts = Self::starting();
        for me in [A, B, W] {
            let mut config = Config { shares_address: false, moves: true, ..config(me, 100) };
            change(&mut config);
            hosts.cores[me] = Fitness::new(hosts.now, config);
            hosts.traffic[me].reached = vec![SiteId(1), SiteId(2)];
        }
        hosts.parties.push(Party::new(1, 5060, trunk_pong(Owner::Operator)));
        hosts.parties.push(Party::new(2, 5060, Seen::PhonePong));
        hosts.pass(5_000);
        let now = hosts.now;
        hosts.cores[A].handle_input(now, Input::Moved(true));
        hosts.pass(3_000);
        hosts
    }

    /// The only party is a trunk on TLS.
    fn with_tls_trunk() -> Self {
        let mut hosts = Self::with_parties(|_| ());
        let mut trunk = Party::new(3, 5061, trunk_pong(Owner::Operator));
        let name = Some("carrier.example".into());
        let server = Aim { transport: vocab::Transport::Tls, addr: trunk.address, name };
        trunk.stream = Some(Stream::ToServer(server));
        hosts.parties = vec![trunk];
        hosts.pass(REMEMBERED_FOR.as_millis() as u64);
        hosts
    }

    /// The only parties are so many phones on TLS behind one NAT, each with a flow to each edge.
    fn with_tls_phones(count: u16) -> Self {
        let mut hosts = Self::with_parties(|_| ());
        hosts.parties.clear();
        for number in 0..count {
            let mut phone = Party::new(4, 40_000 + number, Seen::PhonePong);
            let connection = Some(vocab::Connection(NonZeroU64::MIN.saturating_add(number.into())));
            let transport = vocab::Transport::Tls;
            let remote = Remote { transport, addr: phone.address, connection };
            phone.stream = Some(Stream::FromPhone(remote));
            hosts.parties.push(phone);
        }
        hosts.pass(REMEMBERED_FOR.as_millis() as u64);
        hosts
    }

    fn serve_stream_parties(&mut self, edge: usize) {
        let now = self.now;
        let core = &mut self.cores[edge];
        let requests = core.take_stream_requests();
        if edge == W {
            return;
        }
        for party in &self.parties {
            let Some(mut stream) = party.stream.clone() else { continue };
            if let Stream::FromPhone(phone) = &mut stream {
                // A NAT has another port for each connection.
                phone.addr.set_port(phone.addr.port() + 100 * edge as u16);
            }
            let mut responses = Vec::new();
            if party.is_pinged[edge] && core.own.number.is_multiple_of(20) {
                core.note_stream_party(now, stream.clone(), Seen::Ping);
                responses.push(party.pong);
            }
            let probes = requests.iter().filter(|(to, _)| *to == stream);
            responses.extend(probes.map(|_| Seen::ProbeAnswer));
            for seen in responses.into_iter().filter(|_| party.reaches[edge]) {
                core.note_stream_party(now, stream.clone(), seen);
                self.traffic[edge].stream_at = Some(now);
            }
        }
        core.keep_connected(|_| true);
    }

    pub(super) fn serve_parties(&mut self, edge: usize) {
        self.serve_stream_parties(edge);
        let now = self.now;
        let requests = self.cores[edge].take_requests();
        for party in self.parties.iter_mut().filter(|it| it.stream.is_none() && edge != W) {
            let core = &mut self.cores[edge];
            if party.is_pinged[edge] && core.own.number.is_multiple_of(20) {
                core.note_party(now, party.address, Seen::Ping);
                if party.reaches[edge] {
                    core.note_party(now, party.address, party.pong);
                    self.traffic[edge].sip_at = Some(now);
                }
            }
            for (_, bytes) in requests.iter().filter(|(to, _)| *to == party.address) {
                party.requests += 1;
                let Ok(Message::Request(request)) = parse_datagram(bytes, &Limits::default())
                else {
                    panic!("an edge has written {bytes:?}");
                };
                let response = Response::to_request(&request, party.status).print();
                let mut to = edge;
                if party.follows_via && options::beacon_in(&response).is_some() {
                    to = peer_of(edge);
                    party.passed_on = Some(response.clone());
                }
                if party.reaches[edge] && party.reaches[to] && !self.stopped.contains(&to) {
                    assert!(self.cores[to].take_response(now, party.address, &response));
                }
            }
        }
    }

    fn partition(&mut self, host: usize) {
        self.cut(host, Path::Public);
        self.cut(host, Path::Private);
    }

    /// The witness has not been upgraded yet, so the edges do without the lease.
    fn beside_0_5() -> Self {
        let mut hosts = Self::with_parties(|_| ());
        hosts.cores[W].own.parts.knows_lease = false;
        hosts.pass(500);
        hosts
    }

    fn verdicts(&self) -> [Verdict; 2] {
        EDGES.map(|edge| self.cores[edge].verdict())
    }

    /// Which edges are cut from the trunk, on which both have to agree.
    fn cut_from_trunk(&self) -> [bool; 2] {
        let [at_a, at_b] =
            EDGES.map(|at| EDGES.map(|about| !self.advice(at, about).cut_trunks.is_empty()));
        assert_eq!(at_a, at_b);
        at_a
    }
}

#[test]
fn one_trunk_leaves_a_host_until_its_probation_is_over_and_moves_nothing_else() {
    for lost in EDGES {
        let mut hosts = Hosts::with_parties(|_| ());
        hosts.parties[TRUNK].reaches[lost] = false;
        hosts.pass_calmly(3_500);
        assert_eq!(hosts.cut_from_trunk(), EDGES.map(|edge| edge == lost));
        assert_eq!(hosts.cores[lost].yields(), None);
        hosts.parties[TRUNK].reaches[lost] = true;
        hosts.pass(25_000);
        assert!(hosts.cut_from_trunk()[lost]);
        hosts.pass(10_000);
        assert_eq!(hosts.cut_from_trunk(), [false; 2]);
    }
}

#[test]
fn a_tls_trunk_leaves_a_host_and_returns_even_if_that_edge_has_restarted() {
    let mut hosts = Hosts::with_tls_trunk();
    hosts.parties[TRUNK].reaches[A] = false;
    hosts.pass_calmly(3_500);
    assert_eq!(hosts.cut_from_trunk(), [true, false]);
    // The sites now ping through the other edge, so only beacons can name the way to the trunk.
    hosts.parties[TRUNK].is_pinged[A] = false;
    let config = Config { incarnation: 101, ..hosts.cores[A].config.clone() };
    hosts.cores[A] = Fitness::new(hosts.now, config);
    hosts.pass(20_000);
    assert_eq!(hosts.cut_from_trunk(), [true, false]);
    assert!(!hosts.advice(B, A).is_left, "its phones stay");
    hosts.parties[TRUNK].reaches[A] = true;
    hosts.pass(35_000);
    assert_eq!(hosts.cut_from_trunk(), [false; 2]);
}

#[test]
fn the_connections_of_a_trunk_are_closed_once_after_a_long_outage_and_not_after_a_short_one() {
    for (outage_ms, closings) in [(6_000, 0), (30_000, 1)] {
        let mut hosts = Hosts::with_tls_trunk();
        let mut closed = 0;
        for ms in (0..60_000).step_by(100) {
            hosts.parties[TRUNK].reaches[A] = !(1_000..1_000 + outage_ms).contains(&ms);
            hosts.pass(100);
            closed += hosts.cores[A].take_long_unreached().len();
            assert!(hosts.cores[B].take_long_unreached().is_empty());
        }
        assert_eq!(closed, closings, "after {outage_ms} ms");
    }
}

#[test]
fn tls_phones_leave_an_edge_that_they_do_not_reach_unless_they_are_too_few_to_tell() {
    for (count, is_left) in [(3, true), (2, false)] {
        let mut hosts = Hosts::with_tls_phones(count);
        hosts.parties.iter_mut().for_each(|phone| phone.reaches[A] = false);
        hosts.pass(3_500);
        assert_eq!(hosts.advice(B, A).is_left, is_left, "{count} phones");
    }
}

#[test]
fn tls_phones_that_follow_the_dns_away_from_an_edge_prove_no_fault_there() {
    let mut hosts = Hosts::with_tls_phones(3);
    let now = hosts.now;
    hosts.cores[A].handle_input(now, Input::StandBack(Duration::from_mins(1)));
    hosts.pass(1_000);
    let now = hosts.now;
    hosts.cores[B].handle_input(now, Input::Moved(true));
    hosts.pass(1_000);
    hosts.parties.iter_mut().for_each(|phone| phone.reaches[A] = false);
    hosts.pass(10_000);
    assert_eq!(hosts.cores[A].yields(), Some(Shortfall::StandsBack));
}

#[test]
fn an_edge_whose_tls_phones_have_all_gone_elsewhere_is_tried_again_after_ten_minutes() {
    let mut hosts = Hosts::with_tls_phones(3);
    hosts.parties.iter_mut().for_each(|phone| phone.reaches[A] = false);
    hosts.pass(3_500);
    hosts.cores[A].keep_connected(|_| false);
    hosts.pass(9 * 60_000);
    assert!(hosts.advice(B, A).is_left);
    hosts.pass(70_000);
    assert!(!hosts.advice(B, A).is_left);
}

#[test]
fn sip_on_connections_lets_the_last_host_serve_when_the_witness_has_gone_first() {
    let mut hosts = Hosts::with_tls_trunk();
    hosts.stopped = vec![W];
    hosts.pass(5_000);
    hosts.stopped = vec![W, A];
    hosts.pass(2_500);
    assert_eq!(hosts.cores[B].verdict(), Verdict::Survivor);
    assert_eq!(hosts.cores[B].wanted_move().unwrap().unfit, [A]);
}

#[test]
fn sip_on_connections_lets_no_host_take_over_from_a_majority() {
    let mut hosts = Hosts::with_tls_trunk();
    hosts.partition(B);
    hosts.pass(60_000);
    assert_eq!(hosts.verdicts(), [Verdict::Survivor, Verdict::CutOff]);
    assert!(hosts.cores[B].wanted_move().is_none());
}

#[test]
fn a_probation_ends_when_the_other_host_loses_the_trunk() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties[TRUNK].reaches = [false, true];
    hosts.pass(4_000);
    hosts.parties[TRUNK].reaches = [true, false];
    hosts.pass(4_000);
    assert_eq!(hosts.cut_from_trunk(), [false, true]);
}

#[test]
fn a_lossy_link_ends_the_probation_of_a_trunk_but_not_its_cut() {
    for is_mended in [true, false] {
        let mut hosts = Hosts::with_parties(|_| ());
        hosts.parties[TRUNK].reaches[A] = false;
        hosts.pass(4_000);
        hosts.parties[TRUNK].reaches[A] = is_mended;
        hosts.pass(8_000);
        assert_eq!(hosts.cut_from_trunk(), [true, false]);
        hosts.is_link_lossy = true;
        hosts.pass(4_000);
        assert_eq!(hosts.cut_from_trunk(), [!is_mended, false]);
    }
}

#[test]
fn a_host_that_has_its_phones_back_takes_a_trunk_that_the_other_host_loses() {
    for (recovered, other) in [(A, B), (B, A)] {
        let mut hosts = Hosts::with_parties(|_| ());
        hosts.parties[PHONE].reaches[recovered] = false;
        hosts.pass(20_000);
        hosts.parties[PHONE].reaches[recovered] = true;
        hosts.pass(6_000);
        assert!(hosts.advice(other, recovered).is_left);
        hosts.parties[TRUNK].reaches[other] = false;
        hosts.pass(4_000);
        assert!(hosts.cut_from_trunk()[other]);
        assert!(!hosts.advice(other, recovered).is_left);
        assert_eq!(hosts.relays(other), [RelayProof::Carries; 2]);
    }
}

#[test]
fn a_cut_trunk_is_remembered_when_its_host_restarts() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties[TRUNK].reaches[B] = false;
    hosts.pass(4_000);
    let config = Config { incarnation: 101, ..hosts.cores[B].config.clone() };
    hosts.cores[B] = Fitness::new(hosts.now, config);
    hosts.pass(40_000);
    assert_eq!(hosts.cut_from_trunk(), [false, true]);
    assert!(!hosts.advice(A, B).is_left);
}

#[test]
fn a_host_that_restarts_behind_a_closed_sip_port_is_left_again() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties.iter_mut().for_each(|party| party.reaches[A] = false);
    hosts.pass(4_000);
    let config = Config { incarnation: 101, ..hosts.cores[A].config.clone() };
    hosts.cores[A] = Fitness::new(hosts.now, config);
    hosts.pass(11_000);
    assert!(hosts.advice(B, A).is_left);
}

#[test]
fn a_party_that_is_off_is_no_hosts_fault_and_gets_few_probes() {
    let mut hosts = Hosts::with_parties(|_| ());
    assert_eq!(hosts.parties[TRUNK].requests, 0, "a trunk that answers is not probed");
    for reaches in [false, true] {
        hosts.parties.iter_mut().for_each(|party| party.reaches = [reaches; 2]);
        for _ in 0..600 {
            hosts.pass_calmly(100);
            assert_eq!(hosts.cut_from_trunk(), [false; 2]);
        }
    }
    assert!(hosts.parties[TRUNK].requests < 40, "{}", hosts.parties[TRUNK].requests);
}

#[test]
fn an_edge_that_its_phones_do_not_reach_leaves_the_dns_for_as_long_as_that_lasts() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties[PHONE].reaches[A] = false;
    hosts.pass(4_000);
    assert_eq!(hosts.cores[B].wanted_move().unwrap().unfit, [A]);
    hosts.pass(700_000);
    assert!(hosts.advice(B, A).is_left);
    assert_eq!(hosts.advice(B, A).edge_use, EdgeUse::Flows, "its connections may work");
    hosts.parties[PHONE].reaches[A] = true;
    hosts.pass(45_000);
    assert!(!hosts.advice(B, A).is_left);
}

#[test]
fn phones_leave_a_lossy_line_only_for_an_edge_that_has_kept_their_flows_open() {
    let absences: [fn(&mut Hosts); 4] = [
        |hosts| hosts.stopped = vec![B],
        |hosts| hosts.cut(B, Path::Public),
        |hosts| hosts.cut(B, Path::Private),
        |hosts| hosts.lossy = vec![B],
    ];
    for (case, absence) in absences.into_iter().enumerate() {
        let mut hosts = Hosts::with_parties(|_| ());
        absence(&mut hosts);
        hosts.pass(30_000);
        hosts.stopped.clear();
        hosts.cuts.clear();
        hosts.lossy = vec![A];
        hosts.pass(30_000);
        assert_eq!(hosts.relays(A), [RelayProof::Fails, RelayProof::Carries], "case {case}");
        assert!(!hosts.advice(A, A).is_left, "case {case}");
        hosts.pass(45_000);
        assert!(hosts.advice(A, A).is_left, "case {case}");
    }
}

#[test]
fn a_short_gap_drives_no_phone_across_a_cut_link_or_to_an_edge_that_was_away() {
    let faults: [fn(&mut Hosts); 2] = [
        |hosts| {
            hosts.cut(B, Path::Private);
            hosts.traffic[A].reached = vec![SiteId(1)];
            hosts.traffic[B].reached = vec![SiteId(2)];
        },
        |hosts| hosts.stopped = vec![B],
    ];
    for (case, fault) in faults.into_iter().enumerate() {
        let mut hosts = Hosts::with_parties(|_| ());
        fault(&mut hosts);
        hosts.pass(10_000);
        hosts.stopped.clear();
        hosts.pass(4_000);
        hosts.parties[PHONE].reaches[A] = false;
        hosts.pass(6_000);
        assert_eq!(hosts.cores[A].yields(), None, "case {case}");
        assert!(!hosts.advice(A, A).is_left, "case {case}");
        hosts.pass(6_000);
        assert_eq!(hosts.cores[A].yields(), Some(Shortfall::NoSip), "case {case}");
        assert!(hosts.advice(A, A).is_left, "case {case}");
    }
}

#[test]
fn phones_that_had_to_stay_during_a_gap_do_not_leave_after_it() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.stopped = vec![B];
    hosts.pass(10_000);
    hosts.stopped.clear();
    hosts.pass(40_000);
    hosts.parties[PHONE].reaches[A] = false;
    hosts.pass(5_000);
    assert_eq!(hosts.cores[A].parties.to_phones.state, party_path::PathState::Cut);
    hosts.parties[PHONE].reaches[A] = true;
    for _ in 0..40 {
        hosts.pass(1_000);
        assert!(!hosts.advice(A, A).is_left);
    }
}

#[test]
fn an_edge_whose_phones_are_off_stays_while_another_phone_answers_its_peer() {
    for follows_via in [true, false] {
        let mut hosts = Hosts::with_parties(|_| ());
        let colleague = Party::new(2, 5062, Seen::PhonePong);
        hosts.parties.push(Party { is_pinged: [false, true], follows_via, ..colleague });
        hosts.parties[PHONE].reaches = [false; 2];
        hosts.pass_calmly(30_000);
        assert_eq!(hosts.cores[A].yields(), None);
    }
}

#[test]
fn the_phone_of_a_drill_is_no_evidence() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties[PHONE].reaches = [false; 2];
    let address = SocketAddr::new(hosts.cores[W].config.sip.ip(), 40_000);
    hosts.parties.push(Party { address, ..Party::new(0, 0, Seen::PhonePong) });
    hosts.pass_calmly(5_000);
    hosts.parties[PHONE + 1].reaches[A] = false;
    hosts.pass_calmly(10_000);
    assert_eq!(hosts.parties[PHONE + 1].requests, 0);
}

#[test]
fn only_a_trunk_of_the_operator_is_a_reason_to_move_an_address() {
    for owner in [Owner::Operator, Owner::Tenant] {
        let mut hosts = Hosts::with_parties(|_| ());
        hosts.parties[TRUNK].pong = trunk_pong(owner);
        hosts.pass(4_000);
        hosts.parties[TRUNK].reaches[A] = false;
        hosts.pass(4_000);
        assert_eq!(hosts.cut_from_trunk(), [true, false]);
        assert_eq!(hosts.cores[A].parties.misses_carrier(), owner == Owner::Operator);
    }
}

#[test]
fn a_pbx_that_refuses_a_probe_gets_no_other() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.parties[PHONE].status = StatusCode::UNAUTHORIZED;
    hosts.parties[PHONE].requests = 0;
    hosts.pass(60_000);
    assert_eq!(hosts.parties[PHONE].requests, EDGES.len());
}

#[test]
fn beside_0_5_one_phone_joins_the_hosts_of_a_partition_until_one_of_them_dies() {
    for lone in EDGES {
        let mut hosts = Hosts::beside_0_5();
        hosts.partition(lone);
        for _ in 0..200 {
            hosts.pass_calmly(100);
            assert_eq!(hosts.verdicts(), [Verdict::Together; 2]);
            assert!(hosts.cores.iter().all(|core| core.wanted_move().is_none()));
        }
        hosts.stopped = vec![peer_of(lone)];
        hosts.pass(2_000);
        assert_eq!(hosts.cores[lone].served_elsewhere(), Some(Vec::new()));
        assert!(hosts.cores[lone].advice().is_survivor);
    }
}

#[test]
fn a_phone_cannot_keep_a_dead_host_alive_with_a_beacon_that_it_has_held_back() {
    let mut hosts = Hosts::beside_0_5();
    hosts.partition(A);
    hosts.pass(1_000);
    hosts.stopped = vec![B];
    hosts.pass(400);
    let held = hosts.parties[PHONE].passed_on.clone().unwrap();
    hosts.stopped = vec![A];
    hosts.pass(3_000);
    let from = hosts.parties[PHONE].address;
    hosts.cores[B].take_response(hosts.now, from, &held);
    hosts.pass(100);
    assert_eq!(hosts.cores[B].verdict(), Verdict::Survivor);
}

#[test]
fn the_lone_host_of_a_partition_takes_nothing_over_whatever_its_phones_do() {
    for follows_via in [true, false] {
        let mut hosts = Hosts::with_parties(|_| ());
        hosts.parties[PHONE].follows_via = follows_via;
        hosts.partition(A);
        for _ in 0..10 {
            hosts.pass(6_000);
            assert_eq!(hosts.verdicts(), [Verdict::CutOff, Verdict::Survivor]);
            assert!(hosts.cores[A].wanted_move().is_none());
        }
        assert_eq!(hosts.cores[B].wanted_move().unwrap().unfit, [A]);
    }
}

#[test]
fn a_trunk_that_is_seldom_watched_gets_few_probes_in_any_fault() {
    let faults: [fn(&mut Hosts); 3] = [
        |hosts| hosts.parties[TRUNK].reaches = [false; 2],
        |hosts| hosts.parties[TRUNK].reaches[A] = false,
        |hosts| hosts.partition(A),
    ];
    for (case, fault) in faults.into_iter().enumerate() {
        let mut hosts = Hosts::with_parties(|_| ());
        let terms = Terms { owner: Owner::Operator, watch_every: Duration::from_secs(400) };
        hosts.parties[TRUNK].pong = Seen::TrunkPong(terms);
        hosts.pass(4_000);
        fault(&mut hosts);
        hosts.pass(300_000);
        let probes = hosts.parties[TRUNK].requests;
        assert!(probes <= 2 * EDGES.len(), "case {case}: {probes}");
    }
}

#[test]
fn a_host_that_nobody_reaches_is_isolated_until_any_message_comes() {
    let mut hosts = Hosts::with_parties(|_| ());
    let cut_at = hosts.now;
    hosts.partition(A);
    hosts.parties.iter_mut().for_each(|party| party.reaches[A] = false);
    hosts.pass(2_000);
    assert_eq!(hosts.verdicts(), [Verdict::CutOff, Verdict::Survivor]);
    assert!(hosts.cores[A].is_isolated(cut_at));
    assert!(!hosts.cores[A].is_isolated(hosts.now));
}

#[test]
fn a_longer_failover_time_lengthens_every_judgement() {
    let mut hosts = Hosts::with_parties(|config| config.failover_after = Duration::from_secs(6));
    hosts.stopped = vec![B];
    hosts.pass(2_500);
    assert_eq!(hosts.relays(A), [RelayProof::Carries; 2]);
    assert_eq!(hosts.cores[A].advice().valid_for, Duration::from_secs(4));
    hosts.pass(500);
    assert_eq!(hosts.cores[A].verdict(), Verdict::Survivor);
}

#[test]
fn an_update_of_the_dns_that_hangs_is_tried_again_within_seconds() {
    let mut hosts = Hosts::with_parties(|_| ());
    hosts.stopped = vec![A];
    hosts.pass(2_000);
    let first = hosts.cores[B].wanted_move().unwrap().clone();
    hosts.pass(15_000);
    let second = hosts.cores[B].wanted_move().unwrap().clone();
    assert_ne!(first, second);
    hosts.pass(50_000);
    assert_eq!(hosts.cores[B].wanted_move(), Some(&second), "a slow program gets its minute");
}

//! Two edges and a witness on a network whose paths fail one by one.

mod further;
mod handover;
mod isolation;
mod moves;
mod parties;

use super::*;

const TICK: Duration = Duration::from_millis(100);
const A: usize = 0;
const B: usize = 1;
const W: usize = 2;

struct Hosts {
    now: Instant,
    cores: Vec<Fitness>,
    traffic: [Traffic; 3],
    /// When each member last heard both others.
    all_heard_at: [Instant; 3],
    /// Whether engines answer each member.
    engines_answer: [bool; 3],
    /// The members whose process does not run.
    stopped: Vec<usize>,
    /// The ways, from and to, on which nothing passes.
    cuts: Vec<(usize, usize, Path)>,
    /// The members whose public line loses each fifth beacon.
    lossy: Vec<usize>,
    /// The private paths lose a fifth of their beacons.
    is_link_lossy: bool,
    /// All that host a has received.
    recorded: Vec<Input>,
    further: Option<Responder>,
    parties: Vec<parties::Party>,
}

fn config(me: usize, incarnation: u64) -> Config {
    let member = |(name, site, octet): (&str, u16, u8)| Member {
        name: name.into(),
        site: SiteId(site),
        public: ([192, 0, 2, octet], 29_999).into(),
        private: ([10, 0, 0, octet], 6_062).into(),
        edge: (site != 0).then(|| ([10, 0, 0, octet], 6_060).into()),
    };
    Config {
        members: [("a", 1, 1), ("b", 2, 2), ("w", 0, 3)].map(member).into(),
        further: Vec::new(),
        me,
        incarnation,
        secret: TokenSecret::new([7; 32]),
        shares_address: true,
        moves: false,
        dns_ttl: Duration::from_secs(10),
        runs_relays: true,
        has_listeners: false,
        pings_phones: true,
        probation: Duration::from_secs(30),
        failover_after: crate::FAILOVER_AFTER,
        sip: ([192, 0, 2, 1 + me as u8], 5060).into(),
    }
}

impl Hosts {
    fn starting() -> Self {
        let now = Instant(1 << 50);
        Self {
            now,
            cores: [A, B, W].map(|me| Fitness::new(now, config(me, 100))).into(),
            traffic: Default::default(),
            all_heard_at: [now; 3],
            engines_answer: [true; 3],
            stopped: Vec::new(),
            cuts: Vec::new(),
            lossy: Vec::new(),
            is_link_lossy: false,
            recorded: Vec::new(),
            further: None,
            parties: Vec::new(),
        }
    }

    fn well() -> Self {
        let mut hosts = Self::starting();
        hosts.pass(2_000);
        assert_eq!(hosts.announced(), [Announce::Usual, Announce::Last]);
        assert_eq!(hosts.relays(A), [RelayProof::Carries; 2]);
        hosts
    }

    fn cut(&mut self, member: usize, path: Path) {
        for other in [A, B, W] {
            self.cuts.extend([(member, other, path), (other, member, path)]);
        }
    }

    fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 100 {
            self.now = self.now + TICK;
            for member in [A, B, W] {
                if !self.stopped.contains(&member) {
                    self.tick(member);
                }
            }
        }
    }

    fn tick(&mut self, member: usize) {
        let now = self.now;
        if self.engines_answer[member] {
            self.traffic[member].engine_at = Some(now);
            self.traffic[member].served_at = Some(now);
        }
        self.note_absent_voter(member);
        self.cores[member].handle_input(now, Input::Relay(true));
        self.cores[member].tick(now, self.traffic[member].clone());
        self.serve_parties(member);
        while let Output::Send { path, to, bytes } = self.cores[member].poll_output() {
            let members = &self.cores[member].config.members;
            let Some(to) = members.iter().position(|it| it.public == to || it.private == to) else {
                self.echo(member, path, to, &bytes);
                continue;
            };
            let input = Input::Beacon { path, from: members[member].public, bytes };
            let is_lossy = match path {
                Path::Public => self.lossy.contains(&member) || self.lossy.contains(&to),
                Path::Private => self.is_link_lossy,
            };
            let is_lost = is_lossy && self.cores[member].own.number.is_multiple_of(5);
            if is_lost || self.cuts.contains(&(member, to, path)) || self.stopped.contains(&to) {
                continue;
            }
            if to == A {
                self.recorded.push(input.clone());
            }
            self.cores[to].handle_input(now, input);
        }
    }

    /// Stands in for a site's lease. Two voters record the absence of the third, and that record
    /// holds until all are in touch again.
    fn note_absent_voter(&mut self, member: usize) {
        let core = &self.cores[member];
        let heard = core.others().filter(|other| core.heard(*other).is_some()).count();
        let needs_no_vote_at = &mut self.traffic[member].needs_no_vote_at;
        if heard == 2 {
            self.all_heard_at[member] = self.now;
            *needs_no_vote_at = None;
        }
        let is_recorded = heard == 1 && self.now.since(self.all_heard_at[member]) >= 5 * TICK;
        if is_recorded || needs_no_vote_at.is_some() {
            *needs_no_vote_at = Some(self.now);
        }
    }

    fn announced(&self) -> [Announce; 2] {
        EDGES.map(|edge| self.cores[edge].announcement())
    }

    fn advice(&self, at: usize, about: usize) -> HostAdvice {
        self.cores[at].advice().hosts.remove(about)
    }

    fn relays(&self, at: usize) -> [RelayProof; 2] {
        EDGES.map(|about| self.advice(at, about).relay_proof)
    }

    /// Lets time pass, in which no running call may be told to move.
    fn pass_calmly(&mut self, ms: u64) {
        for _ in 0..ms / 100 {
            self.pass(100);
            assert!(!EDGES.iter().any(|at| self.relays(*at).contains(&RelayProof::Fails)));
        }
    }
}

#[test]
fn new_calls_leave_a_line_on_suspicion_and_running_ones_on_proof() {
    for lost in EDGES {
        let mut hosts = Hosts::well();
        hosts.cut(lost, Path::Public);
        hosts.pass_calmly(800);
        assert_eq!(hosts.advice(A, lost).relay_choice, RelayChoice::Last);
        hosts.pass(500);
        for at in EDGES {
            assert_eq!(hosts.advice(at, lost).edge_use, EdgeUse::Nothing);
            assert_eq!(hosts.relays(at)[lost], RelayProof::Fails);
            assert_eq!(hosts.relays(at)[peer_of(lost)], RelayProof::Carries);
        }
        assert_eq!(hosts.cores[lost].yields(), Some(Shortfall::NoLine));
        assert_eq!(hosts.announced()[lost], Announce::Last);
        assert_eq!(hosts.announced()[peer_of(lost)], [Announce::First, Announce::Usual][lost]);
    }
}

#[test]
fn a_line_that_fails_in_one_direction_is_told_from_the_other_edges() {
    let receives_nothing = vec![(A, B, Path::Public), (W, B, Path::Public)];
    let sends_only_over_the_link = vec![(B, A, Path::Public)];
    for cuts in [receives_nothing, sends_only_over_the_link] {
        let mut hosts = Hosts { cuts, ..Hosts::well() };
        hosts.pass(1_500);
        assert_eq!(hosts.relays(A), [RelayProof::Carries, RelayProof::Fails]);
    }
}

#[test]
fn a_host_that_stands_still_again_and_again_is_left_unless_both_do() {
    for (starved, expected) in [(vec![A], Some(Shortfall::NoCpu)), (vec![A, B], None)] {
        let mut hosts = Hosts::well();
        for _ in 0..3 {
            assert_eq!(hosts.cores[A].yields(), None);
            hosts.stopped.clone_from(&starved);
            hosts.pass(1_200);
            hosts.stopped.clear();
            hosts.pass(800);
        }
        assert_eq!(hosts.cores[A].yields(), expected);
        assert_eq!(hosts.relays(B)[A] == RelayProof::Fails, expected.is_some());
        hosts.pass(10_000);
        assert_eq!(hosts.relays(B), [RelayProof::Carries; 2]);
    }
}

#[test]
fn calls_leave_the_relay_beside_a_lost_edge_unless_phones_depend_on_that_edge() {
    for (lost, has_connections, leave) in [(B, false, true), (B, true, false), (A, false, false)] {
        let mut hosts = Hosts::well();
        hosts.traffic[lost].has_connections = has_connections;
        hosts.pass(200);
        hosts.stopped = vec![lost];
        hosts.pass_calmly(1_000);
        hosts.pass(1_000);
        assert_eq!(hosts.relays(peer_of(lost))[lost] == RelayProof::Fails, leave);
    }
}

#[test]
fn a_silent_edge_is_outbid_only_if_the_witness_misses_it_too() {
    for (stopped, expected) in [(vec![A], Announce::First), (vec![A, W], Announce::Last)] {
        let mut hosts = Hosts { stopped, ..Hosts::well() };
        hosts.traffic[B].reached = vec![SiteId(2)];
        hosts.pass(2_000);
        assert_eq!(hosts.announced()[B], expected);
    }
}

#[test]
fn only_a_lasting_cut_of_the_link_parts_an_edge_from_the_calls_of_the_other_site() {
    let mut hosts = Hosts::well();
    for (edge, site) in [(A, 1), (B, 2)] {
        hosts.cores[edge].config.shares_address = false;
        hosts.traffic[edge].reached = vec![SiteId(site)];
    }
    let are_cut = |hosts: &Hosts| EDGES.map(|it| hosts.cores[it].is_cut_from_calls(SiteId(1)));
    hosts.cut(A, Path::Private);
    hosts.pass(2_000);
    assert_eq!(are_cut(&hosts), [false, false]);
    hosts.pass(1_000);
    assert_eq!(are_cut(&hosts), [false, true]);
}

#[test]
fn a_tie_a_silent_prober_and_a_pause_move_no_call() {
    let faults: [fn(&mut Hosts); 5] = [
        |hosts| EDGES.into_iter().for_each(|edge| hosts.cut(edge, Path::Public)),
        |hosts| hosts.lossy = vec![A, B],
        |hosts| hosts.cut(W, Path::Public),
        |hosts| hosts.stopped = vec![W],
        |hosts| hosts.stopped = vec![A, W],
    ];
    for fault in faults {
        let mut hosts = Hosts::well();
        fault(&mut hosts);
        hosts.pass_calmly(20_000);
        assert_eq!(hosts.announced()[A], Announce::Usual);
        hosts.cuts.clear();
        hosts.stopped.clear();
        hosts.pass_calmly(2_000);
    }
}

#[test]
fn a_probe_that_never_worked_is_only_shown() {
    let mut hosts = Hosts::starting();
    hosts.cut(A, Path::Public);
    hosts.pass_calmly(5_000);
    assert_eq!(hosts.announced(), [Announce::Usual, Announce::Last]);
    assert_eq!(hosts.cores[B].table()[A].line, Grade::Unknown);
}

#[test]
fn a_restart_does_not_make_a_failed_line_one_that_never_worked() {
    let mut hosts = Hosts::well();
    hosts.cut(A, Path::Public);
    hosts.pass(3_000);
    hosts.cores[A] = Fitness::new(hosts.now, config(A, 5));
    hosts.pass(2_000);
    assert_eq!(hosts.announced(), [Announce::Last, Announce::First]);
    assert_eq!(hosts.relays(A), [RelayProof::Fails, RelayProof::Carries]);
}

#[test]
fn a_relay_is_vouched_for_over_the_public_path_and_through_the_witness() {
    let mut hosts = Hosts::well();
    hosts.cut(B, Path::Private);
    for cuts in [vec![], vec![(A, B, Path::Public), (B, A, Path::Public)]] {
        hosts.cuts.extend(cuts);
        for _ in 0..30 {
            hosts.pass(100);
            assert_eq!(hosts.relays(A), [RelayProof::Carries; 2]);
        }
    }
    let links: Vec<Grade> = hosts.cores[A].table().iter().map(|row| row.link).collect();
    assert_eq!(links, [Grade::Fit, Grade::Unfit, Grade::Fit]);
    hosts.stopped = vec![B];
    hosts.pass(900);
    assert_eq!(hosts.relays(A)[B], RelayProof::None);
}

#[test]
fn without_a_witness_the_router_or_a_phone_decides() {
    let proofs: [fn(&mut Hosts); 2] = [
        |hosts| hosts.traffic[A].response_at = Some(hosts.now),
        |hosts| hosts.cores[B].handle_input(hosts.now, Input::Bgp(Some(false))),
    ];
    for prove in proofs {
        let mut hosts = Hosts { stopped: vec![W], ..Hosts::well() };
        hosts.cores[A].handle_input(hosts.now, Input::Bgp(Some(true)));
        hosts.cut(B, Path::Public);
        hosts.pass_calmly(3_000);
        prove(&mut hosts);
        hosts.pass(1_300);
        assert_eq!(hosts.relays(A), [RelayProof::Carries, RelayProof::Fails]);
    }
}

#[test]
fn calls_leave_a_line_that_loses_packets() {
    let mut hosts = Hosts { lossy: vec![B], ..Hosts::well() };
    hosts.pass(3_500);
    assert_eq!(hosts.relays(A), [RelayProof::Carries, RelayProof::Fails]);
    hosts.pass(10_500);
    let table = hosts.cores[A].table();
    assert_eq!(table[A].line_loss_percent, 0);
    assert!((19..=20).contains(&table[B].line_loss_percent), "{table:?}");
}

#[test]
fn the_address_moves_back_after_a_probation_and_never_under_connections() {
    for has_connections in [false, true] {
        let mut hosts = Hosts::well();
        hosts.cut(A, Path::Public);
        hosts.pass(3_000);
        hosts.traffic[B].has_connections = has_connections;
        hosts.cuts.clear();
        hosts.pass(29_000);
        assert_eq!(hosts.announced(), [Announce::Last, Announce::Usual]);
        hosts.pass(3_000);
        assert_eq!(hosts.announced()[A] == Announce::Last, has_connections);
        assert_eq!(hosts.announced()[B] == Announce::Usual, has_connections);
    }
}

#[test]
fn a_host_that_starts_alone_announces_the_longest_path() {
    let mut hosts = Hosts::well();
    hosts.cut(A, Path::Public);
    hosts.cut(A, Path::Private);
    // Its clock has been set back as well.
    hosts.cores[A] = Fitness::new(hosts.now, config(A, 5));
    hosts.pass(60_000);
    assert_eq!(hosts.announced(), [Announce::Last, Announce::First]);
    hosts.cuts.clear();
    hosts.pass(1_000);
    assert_eq!(hosts.announced(), [Announce::Usual, Announce::Last]);
}

#[test]
fn only_the_holder_of_the_address_sends_and_gives_sites_up() {
    let mut hosts = Hosts::well();
    hosts.traffic[A].reached = vec![SiteId(1)];
    hosts.traffic[B].reached = vec![SiteId(2)];
    hosts.traffic[B].sip_at = Some(hosts.now);
    hosts.pass(200);
    assert_eq!(hosts.advice(A, A).edge_use, EdgeUse::Connections);
    assert_eq!(hosts.cores[A].served_elsewhere(), Some(vec![SiteId(2)]));
    assert_eq!(hosts.cores[B].served_elsewhere(), Some(vec![]));

    hosts.stopped = vec![A, W];
    hosts.pass(1_000);
    assert_eq!(hosts.cores[B].served_elsewhere(), None, "b may be cut off itself");
    hosts.traffic[B].sip_at = Some(hosts.now);
    hosts.pass(100);
    assert_eq!(hosts.cores[B].served_elsewhere(), None, "SIP is no vote");
}

#[test]
fn neither_a_replay_nor_a_forgery_revives_a_host() {
    let mut hosts = Hosts { stopped: vec![B, W], ..Hosts::well() };
    hosts.cores[A] = Fitness::new(hosts.now, config(A, 101));
    for input in hosts.recorded.clone() {
        hosts.cores[A].handle_input(hosts.now, input);
    }
    let Some(Input::Beacon { path, from, bytes }) = hosts.recorded.pop() else { panic!() };
    for at in 0..bytes.len() {
        let mut forged = bytes.to_vec();
        forged[at] ^= 1;
        hosts.cores[A].handle_input(hosts.now, Input::Beacon { path, from, bytes: forged.into() });
    }
    hosts.pass(100);
    assert!(hosts.cores[A].table()[B..].iter().all(|row| !row.is_heard));
    assert_eq!(hosts.cores[A].refused, bytes.len() as u64);
}

#[test]
fn a_host_that_loses_everybody_at_once_takes_no_call_from_the_other_relay() {
    let mut hosts = Hosts { stopped: vec![B, W], ..Hosts::well() };
    hosts.pass(10_000);
    assert_eq!(hosts.relays(A)[B], RelayProof::Carries);
    hosts.traffic[A].sip_at = Some(hosts.now);
    hosts.pass(100);
    assert_eq!(hosts.relays(A)[B], RelayProof::Carries, "phones may reach both hosts");
}

#[test]
fn an_edge_yields_when_the_probes_of_a_living_witness_cease() {
    for (was_probed, stopped, yields) in
        [(true, vec![], true), (false, vec![], false), (true, vec![W], false)]
    {
        let mut hosts = Hosts { stopped, ..Hosts::well() };
        hosts.traffic[A].was_probed = was_probed;
        hosts.traffic[A].sip_at = Some(hosts.now);
        hosts.pass_calmly(3_000);
        assert_eq!(hosts.announced() == [Announce::Last, Announce::First], yields);
        hosts.traffic[B].sip_at = Some(hosts.now);
        hosts.pass(200);
        assert_eq!(hosts.cores[A].has_handed_over(), yields);
    }
}

#[test]
fn the_address_stays_when_both_edges_miss_all_engines() {
    assert_eq!(Hosts::starting().announced(), [Announce::Nothing; 2]);
    let mut hosts = Hosts { engines_answer: [false; 3], ..Hosts::well() };
    hosts.pass(5_000);
    assert_eq!(hosts.announced(), [Announce::Usual, Announce::Last]);
    hosts.stopped = vec![B];
    hosts.pass(2_000);
    assert_eq!(hosts.announced()[A], Announce::Last);
}

#[test]
fn an_edge_without_a_site_yields_only_when_the_other_has_had_one_for_a_while() {
    let mut hosts = Hosts { engines_answer: [false; 3], ..Hosts::well() };
    hosts.pass(5_000);
    hosts.engines_answer[B] = true;
    hosts.pass(400);
    assert_eq!(hosts.announced(), [Announce::Usual, Announce::Last]);
    hosts.pass(500);
    assert_eq!(hosts.cores[A].yields(), Some(Shortfall::NoSite));
    assert_eq!(hosts.announced(), [Announce::Last, Announce::First]);
}

#[test]
fn a_relay_is_drained_only_into_one_that_carries_and_stays() {
    let mut hosts = Hosts::well();
    for edge in EDGES {
        hosts.cores[edge].handle_input(hosts.now, Input::Drain);
        hosts.pass(300);
        assert_eq!(hosts.relays(B), [RelayProof::Fails, RelayProof::Carries]);
    }
    assert!(!hosts.cores[B].can_drain());
    hosts.pass(4_000);
    assert_eq!(hosts.relays(B), [RelayProof::Carries; 2]);
    hosts.cut(B, Path::Public);
    hosts.pass(2_000);
    assert!(!hosts.cores[A].can_drain());
}

//! When calls are nudged, when a relay is given up, and where a new session goes.

use call::media::order::{Party, Unheard};

use super::*;

const NOW: Instant = Instant(1_000_000_000);

/// At site 1, with a relay at each of these sites.
fn relays(sites: &[u16]) -> Relays {
    let control = ([192, 0, 2, 1], 2223).into();
    let relay =
        |site: &u16| Relay { name: format!("r{site}"), control, site: Some(*site), host: None };
    Relays::new(NOW, 1, sites.iter().map(relay).collect())
}

fn order(relay: &str) -> Order {
    let (relay, session) = (relay.into(), "call".into());
    Order {
        relay,
        session,
        party: Party::A,
        task: Task::Check,
        verb: None,
        renews_dtls: false,
        avoids: Vec::new(),
        trunks: Vec::new(),
        unheard: None,
        sound_check: None,
        ends: Default::default(),
    }
}

#[test]
fn calls_are_nudged_at_each_change_and_now_and_then_while_their_relay_is_dead() {
    let mut relays = relays(&[1]);
    for (second, found, is_nudged) in [
        (0, Found::Alive, false),
        (1, Found::Restarted, true),
        (2, Found::Alive, false),
        (3, Found::Alive, true),
        (4, Found::Silent, true),
        (5, Found::Nothing, false),
        (6, Found::Closed, true),
        (11, Found::Closed, false),
        (12, Found::Closed, true),
        (13, Found::Alive, true),
    ] {
        let label = relays.note(NOW + Duration::from_secs(second), 0, found);
        assert_eq!(label, is_nudged.then(|| Label::new(LabelKind::Relay, "r1")), "{second}");
    }
    for label in [Some(call::media::label_of_unrelayed()), None] {
        assert_eq!(relays.note(NOW + Duration::from_secs(20), 0, Found::Alive), label);
    }
    assert_eq!(relays.status(NOW)[0].losses, 2);
}

#[test]
fn the_silence_of_all_relays_is_not_believed_at_once() {
    let mut relays = relays(&[1, 2]);
    relays.note(NOW, 0, Found::Silent);
    assert!(relays.is_given_up(NOW, 0));
    relays.note(NOW, 1, Found::Silent);
    assert!(!relays.is_given_up(NOW, 0) && relays.is_given_up(NOW + NUDGE_EVERY, 0));
    relays.note(NOW, 0, Found::Closed);
    assert!(relays.is_given_up(NOW, 0));
}

#[test]
fn a_new_session_goes_on_from_the_near_relay_and_one_that_exists_goes_nowhere_else() {
    let mut relays = relays(&[2, 1]);
    let mut errand = relays.errand(&order(""));
    assert_eq!(errand.relay(), Some(1));
    assert_eq!(
        relays.judge(NOW, &mut errand, Outcome::Full),
        Verdict { deletes: true, goes_on: true }
    );
    assert_eq!(errand.relay(), Some(0));
    assert!(!relays.judge(NOW, &mut errand, Outcome::Done).goes_on);
    let counts: Vec<_> = relays.status(NOW).iter().map(|it| (it.sessions, it.full)).collect();
    assert_eq!(counts, [(1, 0), (0, 1)]);

    let mut errand = relays.errand(&order("r2"));
    assert_eq!(errand.relay(), Some(0));
    assert!(relays.judge(NOW, &mut errand, Outcome::Gone).goes_on);
    assert_eq!((errand.relay(), relays.errand(&order("r3")).relay()), (None, None));
}

#[test]
fn a_relay_that_fails_where_another_succeeds_is_asked_last_for_a_while() {
    for failure in [Outcome::Refused, Outcome::Silent] {
        for (second, next) in [(Outcome::Done, 1), (failure, 0)] {
            let mut relays = relays(&[1, 2]);
            assert!(!relays.judge(NOW, &mut relays.errand(&order("")), Outcome::BadSdp).goes_on);
            let mut errand = relays.errand(&order(""));
            assert!(relays.judge(NOW, &mut errand, failure).goes_on);
            assert!(!relays.judge(NOW, &mut errand, second).goes_on);
            relays.note(NOW + PAUSE, 0, Found::Alive);
            assert_eq!(relays.errand(&order("")).relay(), Some(next));
            relays.note(NOW + SHUN_FOR, 0, Found::Alive);
            assert_eq!(relays.errand(&order("")).relay(), Some(0));
            assert_eq!(relays.status(NOW)[0].failures, 1);
        }
    }
}

#[test]
fn timeouts_at_a_relay_nudge_its_calls_twice_and_seldom() {
    let mut relays = relays(&[1]);
    let readings = [(0, 0), (2, 1), (4, 7), (17, 7), (32, 7), (47, 7), (50, 0), (52, 1)];
    let nudged = readings.into_iter().filter_map(|(second, count)| {
        relays.note_timeouts(NOW + Duration::from_secs(second), 0, count).map(|_| second)
    });
    assert_eq!(nudged.collect::<Vec<_>>(), [2, 17, 32, 52]);
}

/// The advice about the relays `r1`, `r2` and so on.
fn advice(proofs: &[RelayProof]) -> Advice {
    let address = ([192, 0, 2, 1], 6060).into();
    let host = |(proof, site): (&RelayProof, u16)| balancer::fitness::HostAdvice {
        relay: Some(format!("r{site}")),
        edge: address,
        public: address,
        edge_use: Default::default(),
        relay_choice: RelayChoice::Usual,
        relay_proof: *proof,
        cut_trunks: Vec::new(),
        is_left: false,
        is_stopping: false,
    };
    Advice { hosts: proofs.iter().zip(1..).map(host).collect(), ..Advice::default() }
}

#[test]
fn calls_leave_a_relay_without_sound_only_for_a_better_one() {
    let mut relays = relays(&[1, 2]);
    assert_eq!(relays.advise(NOW, &advice(&[RelayProof::Fails; 2])), []);
    assert!(!relays.gives_up(NOW, 0, &order("r1")));
    let labels = relays.advise(NOW, &advice(&[RelayProof::Fails, RelayProof::Carries]));
    assert_eq!(labels, [Label::new(LabelKind::Relay, "r1")]);
    assert!(relays.gives_up(NOW, 0, &order("r1")));
    assert!(!relays.gives_up(NOW, 0, &Order { task: Task::Delete, ..order("r1") }));
    relays.note(NOW, 1, Found::Silent);
    assert!(!relays.gives_up(NOW, 0, &order("r1")));
}

#[test]
fn a_silent_link_moves_only_the_calls_that_need_their_relay_to_act() {
    let mut relays = relays(&[1, 2]);
    relays.advise(NOW, &advice(&[RelayProof::Carries; 2]));
    let later = NOW + 2 * NUDGE_EVERY;
    for now in [NOW, later] {
        assert_eq!(relays.note(now, 1, Found::Silent), None);
        assert!(!relays.gives_up(now, 1, &order("r2")));
        assert!(relays.gives_up(now, 1, &order("")));
        let hush = Order { task: Task::Hush, ..order("r2") };
        assert!(relays.gives_up(now, 1, &hush));
    }
    assert_eq!(relays.advise(later, &Advice::default()), [Label::new(LabelKind::Relay, "r2")]);
    assert!(relays.gives_up(later, 1, &order("r2")));
}

#[test]
fn an_engine_that_alone_misses_the_relays_takes_no_call_off_them() {
    let mut relays = relays(&[1]);
    relays.note(NOW, 0, Found::Closed);
    assert!(!relays.is_stranded());
    relays.advise(NOW, &advice(&[RelayProof::Carries]));
    assert!(relays.is_stranded());
    assert!(!relays.gives_up(NOW + NUDGE_EVERY, 0, &Order { task: Task::Hush, ..order("r1") }));
}

#[test]
fn only_calls_that_need_the_tap_leave_a_relay_whose_edge_stays_silent() {
    let mut relays = relays(&[1, 2]);
    let mut advice = advice(&[RelayProof::None, RelayProof::Carries]);
    advice.hosts[0].relay_choice = RelayChoice::Last;
    relays.advise(NOW, &advice);
    let digits = Order { task: Task::Digits { after: 0, back_ms: 0 }, ..order("r1") };
    assert!(!relays.gives_up(NOW, 0, &digits));
    assert!(relays.gives_up(NOW + Duration::from_secs(2), 0, &digits));
    assert!(!relays.gives_up(NOW + Duration::from_secs(2), 0, &order("r1")));
    relays.note(NOW, 1, Found::Silent);
    assert!(!relays.gives_up(NOW + Duration::from_secs(2), 0, &digits));
}

#[test]
fn an_avoided_relay_is_asked_last_and_left_only_for_a_better_one() {
    let mut relays = relays(&[1, 2]);
    let avoiding = |relay| Order { avoids: vec!["r1".into()], ..order(relay) };
    assert_eq!(relays.errand(&order("")).relay(), Some(0));
    assert_eq!(relays.errand(&avoiding("")).relay(), Some(1));
    assert!(relays.gives_up(NOW, 0, &avoiding("r1")));
    relays.note(NOW, 1, Found::Silent);
    assert!(!relays.gives_up(NOW, 0, &avoiding("r1")));
}

#[test]
fn only_the_new_calls_of_a_trunk_avoid_the_relay_that_has_not_heard_it_and_not_for_ever() {
    let mut relays = relays(&[1, 2]);
    let first_for = |relays: &Relays, trunk: &str| {
        relays.errand(&Order { trunks: vec![trunk.into()], ..order("") }).relay()
    };
    let report = Unheard { relay: "r1".into(), trunk: "main".into() };
    relays.note_order(NOW, &Order { unheard: Some(report.into()), ..order("r2") });
    assert_eq!(first_for(&relays, "main"), Some(1));
    assert_eq!(first_for(&relays, "spare"), Some(0));
    relays.note(NOW + Duration::from_mins(30), 0, Found::Alive);
    assert_eq!(first_for(&relays, "main"), Some(0));
}

#[test]
fn a_relay_that_a_trunk_does_not_reach_comes_after_one_that_has_once_missed_its_rtp() {
    for (cut, unheard, expected) in [("r1", "r2", 1), ("r2", "r1", 0)] {
        let mut relays = relays(&[1, 2]);
        let report = Unheard { relay: unheard.into(), trunk: "main".into() };
        relays.note_order(NOW, &Order { unheard: Some(report.into()), ..order(cut) });
        let begin = Order { avoids: vec![cut.into()], trunks: vec!["main".into()], ..order("") };
        assert_eq!(relays.errand(&begin).relay(), Some(expected), "{cut} is cut");
    }
}

#[test]
fn a_call_stays_behind_a_lossy_link_if_its_new_session_would_return_there() {
    let mut relays = relays(&[1, 2]);
    let far = &mut relays.all[1];
    (far.proof, far.choice, far.is_behind_loss) = (RelayProof::Carries, RelayChoice::Last, true);
    let report = Unheard { relay: "r1".into(), trunk: "main".into() };
    relays.note_order(NOW, &Order { unheard: Some(report.into()), ..order("r2") });

    let hush = Order { task: Task::Hush, ..order("r2") };
    assert!(relays.gives_up(NOW, 1, &hush));
    assert!(!relays.gives_up(NOW, 1, &Order { avoids: vec!["r1".into()], ..hush.clone() }));
    assert!(!relays.gives_up(NOW, 1, &Order { trunks: vec!["main".into()], ..hush }));
}

fn usage(calls: u64, cores: u64) -> Usage {
    Usage { calls, ports: 10_000, cores: Some(cores), ..Usage::default() }
}

/// How many of 1,000 new calls each of three relays is asked for first.
fn shares(relays: &Relays) -> [u32; 3] {
    let mut shares = [0; 3];
    for call in 0..1_000 {
        let order = Order { session: format!("{call}"), ..order("") };
        shares[relays.errand(&order).relay().unwrap()] += 1;
    }
    shares
}

#[test]
fn calls_are_spread_by_room_and_pass_a_crowded_relay() {
    let mut relays = relays(&[1, 2, 3]);
    relays.all[2].relay.site = Some(1);
    for (relay, cores) in [1, 4, 3].into_iter().enumerate() {
        relays.note_usage(relay, usage(0, cores));
    }
    assert!(matches!(shares(&relays), [200..300, 0, 700..800]), "{:?}", shares(&relays));
    relays.note_usage(0, Usage { user_packets: 40_000, ..usage(400, 1) });
    assert_eq!(shares(&relays), [0, 0, 1_000]);
    relays.note_usage(2, usage(2_300, 3));
    assert_eq!(shares(&relays), [0, 1_000, 0]);
    relays.note_usage(1, Usage { used_ports: 9_500, ..usage(1_200, 4) });
    assert!(matches!(shares(&relays), [75..175, 450..550, 325..425]), "{:?}", shares(&relays));
}

#[test]
fn a_further_relay_gets_no_call_and_is_no_room_before_its_line_is_proven() {
    let mut relays = relays(&[1]);
    relays.all[0].relay.host =
        Some(RelayHost { site: 2, is_further: true, is_own: false, calls_max: Some(7) });
    relays.note(NOW, 0, Found::Alive);
    relays.note_usage(0, usage(0, 1));
    assert_eq!(relays.errand(&order("")).relay(), None);
    assert_eq!(relays.errand(&order("r1")).relay(), Some(0));
    assert_eq!(relays.loads(), []);
    relays.advise(NOW, &advice(&[RelayProof::Carries]));
    assert_eq!(relays.errand(&order("")).relay(), Some(0));
    assert_eq!(relays.loads()[0].site, Some(vocab::SiteId(2)));
    assert_eq!(relays.loads()[0].calls.room, 7);
}

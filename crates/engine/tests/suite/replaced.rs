//! What an engine does with a call that another site may have begun or woken too.

use std::time::Duration;

use engine::Input;
use tier_protocol::{
    Condition, Entry, GateBound, GateMessage, PullAnswer, SiteInput, SiteState, Steering,
};
use vocab::{Epoch, Flow, Peer, SiteId};

use crate::basic::{Answered, answered};
use crate::inbox::apply;
use crate::missing::asked;
use crate::outside::exchange;
use crate::ua::{Ua, names, new_invite, requests};
use crate::world::{ALICE, BOB, World, serving, sites};

const HOME: SiteId = SiteId(1);
const BACKUP: SiteId = SiteId(2);

fn doubt(world: &mut World, begins: bool) {
    [1, 2].into_iter().for_each(|engine| world.input(engine, Input::MayBeReplaced(begins)));
}

/// The gate reports this condition, and that the other site is silent.
fn tell(world: &mut World, told: Condition) {
    let mut message = sites(SiteState::Serving, &[], &[3 - world.here.0], 0);
    if let GateMessage::Sites { condition, .. } = &mut message {
        *condition = Some(Box::new(told));
    }
    [1, 2].into_iter().for_each(|engine| world.gate(engine, message.clone()));
}

/// The home with an answered call, whose copy the backup site has acknowledged or never got.
fn home_with_call(has_crossed: bool) -> (World, Answered) {
    let mut home = World::at(HOME);
    let call = answered(&mut home, "call");
    if has_crossed {
        let steering = Steering { backup_to: Some(BACKUP), ..Steering::default() };
        home.tell_status(vec![serving(BACKUP, 1)], steering);
        home.advance(Duration::from_secs(1));
        let stored = home.to_gate.iter().find_map(|said| match *said {
            GateBound::Publish { site, id, .. } => Some(SiteInput::BatchStored { site, id }),
            _ => None,
        });
        home.tell_replica(replica::Input::Site(stored.expect("the call crosses")));
    }
    (home, call)
}

/// Two sites that hear each other, with one engine each.
fn linked() -> [World; 2] {
    [HOME, BACKUP].map(|site| {
        let mut world = World::at(site);
        world.sites(&[3 - site.0], &[3 - site.0], 0);
        world.kill(2);
        world
    })
}

#[test]
fn a_false_start_is_dropped_only_if_another_site_has_its_twin() {
    for (doubts, has_twin, rings, is_dropped) in [
        (&[true][..], true, false, true),
        (&[true, false], true, false, true),
        (&[], true, false, false),
        (&[true], false, false, false),
        (&[true], true, true, false),
    ] {
        let (mut worlds, invite) = (linked(), new_invite("twin"));
        let [home, backup] = &mut worlds;
        home.deliver(1, ALICE, invite.clone());
        let to_bob = requests(home.take(BOB)).remove(0);
        doubts.iter().for_each(|begins| home.input(1, Input::MayBeReplaced(*begins)));
        if has_twin {
            backup.deliver(1, ALICE, invite);
        }
        if rings {
            home.deliver(1, BOB, Ua::callee("bob", BOB, &to_bob).answer(&to_bob, 180));
        }
        (0..4).for_each(|_| exchange(&mut worlds));
        let home = &mut worlds[0];
        assert_eq!(home.count(|stats| stats.false_starts), u64::from(is_dropped));
        assert_eq!(home.calls(), usize::from(!is_dropped));
        assert_eq!(home.take(BOB).is_empty(), is_dropped || rings, "timer A has fired");
    }
}

#[test]
fn a_call_from_before_the_doubt_is_spared_although_its_copy_was_never_acknowledged() {
    let (mut home, _) = home_with_call(false);
    home.advance(Duration::from_millis(600));
    doubt(&mut home, true);
    home.advance(Duration::from_secs(1_900));
    assert!(!names(&home.take(BOB)).contains(&"BYE".into()));
}

#[test]
fn a_call_from_between_two_silences_is_spared_although_the_doubt_never_ended() {
    let mut home = World::at(HOME);
    doubt(&mut home, true);
    home.sites(&[BACKUP.0], &[BACKUP.0], 0);
    answered(&mut home, "call");
    home.advance(Duration::from_millis(600));
    tell(&mut home, Condition::default());
    home.advance(Duration::from_secs(1_900));
    assert!(!names(&home.take(BOB)).contains(&"BYE".into()));
}

#[test]
fn in_doubt_a_lost_call_gets_481_once_its_site_is_given_up() {
    let mut call = answered(&mut World::at(HOME), "lost");
    let flow = Some(Flow { edge: ([192, 0, 2, 9], 5070).into(), connection: None });
    let (source, bytes) = (Peer { flow, ..ALICE.into() }, call.alice.request("BYE"));
    let mut backup = World::at(BACKUP);
    tell(&mut backup, Condition { activated: vec![HOME], ..Condition::default() });
    doubt(&mut backup, true);
    backup.input(1, Input::Datagram { source, bytes, offered_by: None });
    let turn = asked(&mut backup);
    backup.gate(1, GateMessage::Pulled { key: call.key, turn, answer: PullAnswer::NoSuch });
    assert_eq!(names(&backup.take(ALICE)), ["481"]);
}

#[test]
fn of_later_calls_only_one_that_has_crossed_is_spared_its_timeout() {
    for (is_in_doubt, has_crossed) in [(true, true), (true, false), (false, true)] {
        let (mut home, _) = home_with_call(has_crossed);
        doubt(&mut home, is_in_doubt);
        home.advance(Duration::from_secs(1_900));
        let is_spared = !names(&home.take(BOB)).contains(&"BYE".into());
        assert_eq!(is_spared, is_in_doubt && has_crossed);
    }
}

#[test]
fn a_call_wakes_above_the_epoch_that_its_restarted_home_would_use() {
    let restart = Epoch::of_start(HOME, 2);
    for (restarts, below) in [(vec![], Epoch::of_start(HOME, 1)), (vec![restart], restart)] {
        let (home, mut call) = home_with_call(false);
        let mut backup = World::at(BACKUP);
        tell(&mut backup, Condition { restarts, ..Condition::default() });
        apply(&mut backup, 1, &[Entry::Record(home.last_put().trimmed())]);
        backup.deliver(1, ALICE, call.alice.request("INFO"));
        assert_eq!(backup.last_put().header.stamp.epoch, below.woken_at(BACKUP));
    }
}

#[test]
fn a_call_rises_once_above_the_copy_that_an_outranked_site_may_have_woken() {
    let first = Epoch::of_start(HOME, 1);
    for (outranks, has_crossed, expected) in [
        (vec![BACKUP], true, first.woken_at(BACKUP).woken_at(HOME)),
        (vec![BACKUP], false, first),
        (vec![], true, first),
    ] {
        let (mut home, mut call) = home_with_call(has_crossed);
        tell(&mut home, Condition { outranks, ..Condition::default() });
        for engine in [1, 2] {
            home.deliver(engine, ALICE, call.alice.request("INFO"));
            assert_eq!(home.last_put().header.stamp.epoch, expected);
            let info = requests(home.take(BOB)).pop().expect("it is passed on");
            let cseq = info.headers.cseq().expect("a CSeq").number;
            assert_eq!(cseq > 3, expected != first, "the copy may have used some numbers");
        }
    }
}

#[test]
fn a_site_outranks_nobody_unless_it_was_in_doubt_since_it_heard_the_other_one() {
    for was_in_doubt in [false, true] {
        let (mut home, mut call) = home_with_call(true);
        home.sites(&[2], &[2], 0);
        tell(&mut home, Condition::default());
        doubt(&mut home, was_in_doubt);
        doubt(&mut home, false);
        tell(&mut home, Condition { outranks: vec![BACKUP], ..Condition::default() });
        home.deliver(1, ALICE, call.alice.request("INFO"));
        assert_eq!(home.last_put().header.stamp.epoch > Epoch::of_start(HOME, 1), was_in_doubt);
    }
}

#[test]
fn a_site_in_doubt_lets_a_phone_go_on_retransmitting_its_re_invite() {
    for is_in_doubt in [false, true] {
        let (mut home, mut call) = home_with_call(true);
        doubt(&mut home, is_in_doubt);
        let invite = call.alice.request("INVITE");
        home.deliver(1, ALICE, invite.clone());
        home.deliver(1, ALICE, invite);
        assert_eq!(home.take(ALICE).is_empty(), is_in_doubt);
        assert_eq!(names(&home.take(BOB)), ["INVITE"]);
    }
}

//! Each host in turn is shut down in order, while people ring, call and are called. No call may
//! fail or ring twice, a key that is pressed as the host goes off must work, and each bill must be
//! right. Phones with one connection lose it, so their gaps are only measured.

use std::sync::OnceLock;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use super::cloud::{Account, Cloud, Recipe};
use super::pair::{ACTS, Act, Pair};
use super::{
    A, B, BILL_OFF_MAX, ONE_FLOW, ONE_FLOW_OF_LINPHONE, Plan, REACTS_WITHIN, RINGS_WITHIN, Row,
    TTL, TWO_ADDRESSES, TWO_FLOWS, TWO_FLOWS_OF_LINPHONE, bills,
};
use crate::deployment::SOON;
use crate::harness::{let_pass, try_wait_for, wait_until};
use crate::office;
use crate::phone::{Kind, Outcome};

/// A move to another relay may interrupt the sound for so long.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// People make new calls for so long after the host has gone off.
const CALLS_GO_ON_FOR: Duration = Duration::from_secs(3);
/// The pause between two such calls of a pair.
const PAUSE: Duration = Duration::from_secs(1);

/// Plays the act of one pair. `off_at` is set when the host has gone off.
fn play(pair: &mut Pair, off_at: &OnceLock<Instant>) -> Outcome {
    let within = |took: Duration, bound: Duration| {
        if took <= bound { Ok(()) } else { Err(format!("{took:.1?} are more than {bound:?}")) }
    };
    match pair.act {
        Act::Silence => {
            let_pass((*off_at.wait() + CALLS_GO_ON_FOR).saturating_duration_since(Instant::now()));
            within(pair.longest_silence()?, SILENCE_MAX)?;
            pair.user_hangs_up()
        }
        Act::Hold | Act::UserHangsUp | Act::CarrierHangsUp => {
            within(pair.play(*off_at.wait(), Duration::ZERO)?, REACTS_WITHIN)
        }
        Act::PickedUp => pair.play(Instant::now(), RINGS_WITHIN).map(drop),
        // The phone rings for longer than the host needs to leave the DNS, and must not ring anew.
        Act::Ringing => {
            let_pass(TTL + RINGS_WITHIN);
            pair.answer()?;
            pair.talk()?;
            pair.user_hangs_up()
        }
        Act::Incoming | Act::Outgoing => {
            while off_at.get().is_none_or(|at| at.elapsed() < CALLS_GO_ON_FOR) {
                pair.play(Instant::now(), PAUSE)?;
            }
            Ok(())
        }
    }
}

fn reboot(cloud: &mut Cloud<'_>, host: usize, pairs: &mut [Pair; 8]) {
    cloud.carrier.forget();
    let since = SystemTime::now();
    for pair in pairs.iter_mut() {
        pair.prepare().expect("calls work before the stop");
        pair.outsider.ear.forget();
        pair.user.ear.forget();
    }
    let off_at = OnceLock::new();
    let began_at = Instant::now();
    let outcomes = thread::scope(|scope| {
        let off_at = &off_at;
        let threads = pairs.each_mut().map(|pair| scope.spawn(move || play(pair, off_at)));
        cloud.hosts[host].stop();
        cloud.power_off(host);
        off_at.get_or_init(Instant::now);
        threads.map(|thread| thread.join().expect("it does not panic"))
    });
    let name = cloud.hosts[host].name;
    let failed: Vec<_> = ACTS.iter().zip(outcomes).filter(|(_, it)| it.is_err()).collect();
    assert!(failed.is_empty(), "host {name}: {failed:?}");

    // The last two pairs have made many calls, and the comparison takes one for each pair.
    let living = if host == A { B } else { A };
    let compare = || bills::worst_error(cloud, living, &pairs[..Act::Incoming as usize], since);
    let error = try_wait_for(RINGS_WITHIN, || compare().ok()).map_or_else(compare, Ok);
    let error = error.expect("each call has one bill");
    let took = off_at.wait().duration_since(began_at);
    cloud.stage.say(&format!("{name} stops in {took:.1?} | bills are off by {error:.1?}"));
    assert!(error <= BILL_OFF_MAX, "a bill is off by {error:?}");
    cloud.power_on(host);
}

/// Prints a row of the manual's table, counted from when the host has gone off. No phone rings
/// then, because the stop waits for ringing calls.
fn measure_reboot(cloud: &mut Cloud<'_>, host: usize, pairs: &mut [Pair; 8]) {
    let mut pairs: Vec<&mut Pair> =
        pairs.iter_mut().filter(|pair| !matches!(pair.act, Act::PickedUp | Act::Ringing)).collect();
    pairs.iter_mut().try_for_each(|pair| pair.prepare()).expect("calls work before the stop");
    cloud.hosts[host].stop();
    cloud.power_off(host);
    let off_at = Instant::now();
    let mut row = Row::default();
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for pair in &mut pairs {
            let after = if pair.act == Act::Silence { CALLS_GO_ON_FOR } else { Duration::ZERO };
            threads.push((pair.act, scope.spawn(move || pair.play(off_at, after))));
        }
        for (act, thread) in threads {
            let bound = (act == Act::Silence).then_some(SILENCE_MAX);
            row.add(&format!("{act:?}"), thread.join().expect("it does not panic"), bound);
        }
    });
    pairs[Act::Silence as usize].user_hangs_up().expect("the phone has connected again");
    cloud.stage.say(&format!("{} has stopped | {}", cloud.hosts[host].name, row.cells.join(" | ")));
    assert!(row.broken.is_empty(), "too late or lost: {:?}", row.broken);
    cloud.power_on(host);
}

fn reboot_each_host(name: &'static str, plan: Plan) {
    office::test(name, |stage| {
        let mut cloud = Cloud::as_printed(stage, plan.recipe);
        let mut pairs = ACTS.map(|act| Pair::new(&cloud, plan.account, act));
        for &host in plan.losses.iter().flatten().filter(|host| [A, B].contains(host)) {
            wait_until("both sites, and the flows of each phone", 3 * SOON, || {
                let_pass(Duration::from_secs(1));
                plan.is_ready(&cloud)
            });
            match plan.account {
                Account::TlsAtOneEdge(_) => measure_reboot(&mut cloud, host, &mut pairs),
                _ => reboot(&mut cloud, host, &mut pairs),
            }
        }
    });
}

#[test]
fn baresip_on_udp() {
    reboot_each_host("reboot_baresip", TWO_ADDRESSES);
}

#[test]
fn linphone_on_udp() {
    let plan = Plan { account: Account::Udp(Kind::Linphone), ..TWO_ADDRESSES };
    reboot_each_host("reboot_linphone", plan);
}

#[test]
fn two_flows_over_tls() {
    reboot_each_host("reboot_tls", TWO_FLOWS);
}

#[test]
fn two_flows_of_linphone() {
    reboot_each_host("reboot_tls_linphone", TWO_FLOWS_OF_LINPHONE);
}

#[test]
fn one_flow_over_tls() {
    reboot_each_host("reboot_one_flow", ONE_FLOW);
}

#[test]
fn one_flow_of_linphone() {
    reboot_each_host("reboot_one_flow_linphone", ONE_FLOW_OF_LINPHONE);
}

#[test]
fn a_floating_address() {
    reboot_each_host("reboot_floating", Plan { recipe: Recipe::Keepalived, ..TWO_ADDRESSES });
}

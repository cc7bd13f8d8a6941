//! Records are counted in the phase that their engines name, in memory or in the database, and only
//! while they are active here.

use tier_protocol::{Census, Phase, Veto};

use super::spill::Disk;
use super::*;

fn said(phase: Phase, flags: PutFlags) -> PutFlags {
    PutFlags { phase: Some(phase), ..flags }
}

/// Talking, ringing, registered, lingering, probes. A walk over all calls must come to the same.
fn counted(bench: &Bench) -> [u64; 5] {
    let (census, mut walked) = (bench.stats().census, Census::default());
    bench.replica.calls(None, usize::MAX).iter().for_each(|call| walked.replace(None, call.phase));
    assert_eq!(census, walked);
    [census.talking, census.ringing, census.registered, census.lingering, census.probes]
}

#[test]
fn a_call_is_counted_once_in_each_of_its_phases() {
    let mut bench = Bench::new();
    bench.store_dormant(from_there(9, 1));
    for (flags, wanted) in [
        (said(Phase::Ringing, BOUNDARY), [0, 1, 0, 0, 0]),
        (said(Phase::Talking, BUSY), [1, 0, 0, 0, 0]),
        (said(Phase::Other, BUSY), [0; 5]),
        (said(Phase::Lingering, ENDED), [0, 0, 0, 1, 0]),
    ] {
        bench.turn(key(1), flags, |_| {});
        assert_eq!(counted(&bench), wanted, "{flags:?}");
    }
    bench.delete(key(1));
    assert_eq!(counted(&bench), [0; 5]);
}

#[test]
fn a_probe_stays_one_until_it_is_removed() {
    let mut bench = Bench::new();
    for phase in [Phase::Probe, Phase::Lingering] {
        bench.turn(key(1), said(phase, ENDED), |_| {});
        assert_eq!(counted(&bench), [0, 0, 0, 0, 1]);
    }
    assert_eq!(bench.replica.progress().over, 1);
}

#[test]
fn what_an_older_engine_puts_is_judged_by_its_header() {
    let mut bench = Bench::new();
    let of_b2bua = |record: &mut Record| record.header.hints = vec![(0, Hint::Steady)];
    for (flags, wanted) in [
        (PutFlags { veto: Some(Veto::SetUp), ..BUSY }, [0, 1, 0, 0, 0]),
        (PutFlags { veto: Some(Veto::NoAck), ..BUSY }, [1, 0, 0, 0, 0]),
        (BOUNDARY, [1, 0, 0, 0, 0]),
        (PutFlags { veto: Some(Veto::ReInvite), ..BUSY }, [1, 0, 0, 0, 0]),
        (ENDED, [0, 0, 0, 1, 0]),
    ] {
        bench.turn(key(1), flags, of_b2bua);
        assert_eq!(counted(&bench), wanted, "{flags:?}");
    }
    let of_registrar = vec![(RecordHeader::REGISTRAR, Hint::Steady)];
    bench.turn(key(2), BOUNDARY, |record| record.header.hints = of_registrar);
    assert_eq!(counted(&bench), [0, 0, 1, 1, 0]);
}

#[test]
fn a_record_counts_the_same_in_the_database_and_when_it_is_back() {
    let (mut bench, mut disk) = (Bench::spilling(|_| {}), Disk::default());
    for (number, phase) in [(1, Phase::Talking), (2, Phase::Registered), (3, Phase::Other)] {
        bench.turn(key(number), said(phase, BOUNDARY), |_| {});
    }
    bench.pass_with(&mut disk, ms(61_000));
    assert_eq!((bench.spilled(), counted(&bench)), (3, [1, 0, 1, 0, 0]));
    for number in 1..=3 {
        let (token, _) = bench.lock_spilled(&mut disk, key(number));
        bench.unlock(A, key(number), token);
        assert_eq!(counted(&bench), [1, 0, 1, 0, 0]);
    }
}

#[test]
fn an_ended_call_is_not_over_while_another_site_could_wake_it() {
    let mut bench = Bench::linked();
    bench.turn(key(1), said(Phase::Talking, BOUNDARY), |_| {});
    bench.crossed(ms(1_000));
    bench.turn(key(1), said(Phase::Lingering, ENDED), |_| {});
    assert_eq!(bench.replica.progress().over, 0);
    bench.crossed(ms(1_000));
    assert_eq!(bench.replica.progress().over, 1);
}

//! Messages of sweeps, on their way between partitions of two sites.

use tier_protocol::SweepMessage;

use super::gatekeeper::{ME, OTHER, map, shared};
use super::*;

const SLOT: vocab::Slot = vocab::Slot(700);
const DIGEST: SweepMessage = SweepMessage::Digest { slot: SLOT, calls: 1, digest: 2 };

fn calls() -> SweepMessage {
    SweepMessage::Calls { slot: SLOT, calls: Vec::new() }
}

#[test]
fn a_message_goes_to_the_partition_that_has_the_slot_and_back() {
    let mut bench = shared();
    bench.keep(map([ME, OTHER], [0, 0], 0));
    bench.up(THERE);
    let said = bench.message(THERE, SiteMessage::Sweep { ask: 4, message: DIGEST });
    let input = SiteInput::Sweep { site: THERE, ask: 4, message: DIGEST };
    assert_eq!(said, [GateOutput::ToReplica { partition: PartitionId(1), input }]);
    let message = SweepMessage::Differs { slot: SLOT };
    let output = GateBound::Sweep { site: THERE, ask: 4, message: message.clone() };
    let said = bench.input(GateInput::FromReplica { partition: PartitionId(1), output });
    assert_eq!(to_site(&said, THERE), [SiteMessage::Sweep { ask: 4, message }]);
    let said = bench.message(THERE, SiteMessage::Sweep { ask: 0, message: SweepMessage::Wanted });
    assert_eq!(to_replica(&said).len(), 2, "all partitions");
}

#[test]
fn a_site_that_has_not_greeted_is_told_none() {
    let mut bench = Bench::new();
    bench.input(GateInput::LinkUp { site: THERE });
    let said = bench.replica(GateBound::Sweep { site: THERE, ask: 1, message: DIGEST });
    assert_eq!(to_site(&said, THERE), []);
    assert_eq!(bench.stats().sweep_words_dropped, 1);
}

#[test]
fn calls_are_not_compared_while_the_queue_is_long() {
    let mut bench = Bench::new();
    bench.up(THERE);
    let bytes = Bytes::from_static(b"batch");
    let batch = SiteMessage::Batch {
        id: 1,
        partition: ONLY,
        view: ViewNumber(3),
        bytes,
        sent_us: 0,
        waited: Duration::ZERO,
    };
    bench.message(THERE, batch);
    let message = |message| SiteMessage::Sweep { ask: 1, message };
    assert_eq!(to_replica(&bench.message(THERE, message(calls()))).len(), 1);
    bench.pass_greeted(ms(6_000), THERE, SiteState::Serving);
    assert_eq!(to_replica(&bench.message(THERE, message(calls()))), []);
    assert_eq!(to_replica(&bench.message(THERE, message(DIGEST))).len(), 1);
}

#[test]
fn a_queue_that_may_have_lost_batches_has_the_others_sweep_when_they_answer() {
    let wanted = SiteMessage::Sweep { ask: 0, message: SweepMessage::Wanted };
    let mut bench = Bench::new();
    assert_eq!(bench.input(GateInput::QueueMayHaveLost), []);
    assert_eq!(to_site(&bench.up(THERE), THERE), std::slice::from_ref(&wanted));
    let hello = bench.hello(THERE, 1, SiteState::Serving);
    assert_eq!(to_site(&hello, THERE), [], "once");
    let said = bench.input(GateInput::QueueMayHaveLost);
    assert_eq!(to_site(&said, THERE), [wanted]);
    assert_eq!(bench.stats().sweeps_wanted, 2);
}

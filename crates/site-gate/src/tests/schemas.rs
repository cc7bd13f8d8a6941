//! Which schema of records engines may write.

use super::*;

/// What engines were last told.
pub(super) fn allowed(said: &[GateOutput]) -> Option<u32> {
    said.iter().rev().find_map(|output| match output {
        GateOutput::ToEngine { message: GateMessage::Sites { schema, .. }, .. } => Some(*schema),
        _ => None,
    })
}

/// What the other site was last told.
fn greeting(said: &[GateOutput]) -> Option<u32> {
    said.iter().rev().find_map(|output| match output {
        GateOutput::ToSite { message: SiteMessage::Hello { schema, .. }, .. } => Some(*schema),
        _ => None,
    })
}

fn greet(bench: &mut Bench, schema: u32) -> Vec<GateOutput> {
    bench.input(GateInput::LinkUp { site: THERE });
    let (site, state, course) = (THERE, SiteState::Serving, SWEEPS);
    bench.message(
        site,
        SiteMessage::Hello {
            site,
            start: 1,
            state,
            dictionary: 1,
            course,
            schema,
            refills: None,
            boot: 0,
            sent_us: 0,
        },
    )
}

#[test]
fn a_site_that_was_never_heard_or_has_no_engine_yet_holds_nothing_back() {
    let mut bench = Bench::new();
    let without_engine = greeting(&bench.input(GateInput::LinkUp { site: THERE }));
    assert_eq!(allowed(&bench.input(up(A))), Some(2));
    assert_eq!(allowed(&greet(&mut bench, without_engine.expect("it greets"))), Some(2));
}

#[test]
fn an_older_engine_holds_both_sites_back_until_it_is_replaced() {
    let mut bench = Bench::new();
    bench.up(THERE);
    bench.input(up(A));
    let said = bench.input(GateInput::EngineUp { engine: B, dictionary: 1, schema: 0 });
    assert_eq!((allowed(&said), greeting(&said)), (Some(1), Some(1)));
    bench.input(GateInput::EngineDown { engine: A });
    assert_eq!(greeting(&bench.input(GateInput::EngineDown { engine: B })), Some(1));
    let said = bench.input(up(A));
    assert_eq!((allowed(&said), greeting(&said)), (Some(2), Some(2)));
}

#[test]
fn a_silent_site_counts_as_it_last_spoke() {
    let mut bench = Bench::new();
    bench.input(up(A));
    for (says, reads) in [(0, 1), (2, 2)] {
        assert_eq!(allowed(&greet(&mut bench, says)), Some(reads));
        assert_eq!(allowed(&bench.input(GateInput::LinkDown { site: THERE })), Some(reads));
    }
}

#[test]
fn what_was_remembered_counts_for_peers_alone() {
    for (site, schema) in [(THERE, 1), (THIRD, 2), (HERE, 2)] {
        let mut bench = Bench::with(2, |config| config.schemas = vec![(site, 1)]);
        assert_eq!(allowed(&bench.input(up(A))), Some(schema), "site {site}");
    }
}

//! Findings in any order, and what is told of them.

use super::*;

fn current(store_revision: u64, stored: Option<(u64, &'static str)>) -> Current {
    let stored = stored.map(|(revision, bytes)| Stored { revision, bytes: bytes.into() });
    Current { store_revision, stored }
}

fn document(store_revision: u64, stored: Option<(u64, &'static str)>) -> Told {
    Told::Document(current(store_revision, stored))
}

fn put(at: u64, bytes: &'static str) -> Current {
    current(at, Some((at, bytes)))
}

fn teller() -> Reporter {
    Reporter::new(Arc::default())
}

/// Whether the sign was given since the last look.
async fn is_given(sign: &Notify) -> bool {
    tokio::select! {
        biased;
        () = sign.notified() => true,
        () = std::future::ready(()) => false,
    }
}

#[test]
fn each_thing_is_told_once_and_nothing_after_a_newer_one() {
    let mut teller = teller();
    let first = teller.take(Finding::Polled(current(5, None)));
    assert_eq!(first, [Told::Back, document(5, None)]);
    assert_eq!(teller.take(Finding::Polled(current(6, None))), []);
    let changed = teller.take(Finding::Changed(vec![put(7, "a"), put(8, "b")]));
    assert_eq!(changed, [document(7, Some((7, "a"))), document(8, Some((8, "b")))]);
    // Late: a poll and a change of moments before.
    assert_eq!(teller.take(Finding::Polled(current(7, Some((7, "a"))))), []);
    assert_eq!(teller.take(Finding::Changed(vec![put(7, "a")])), []);
    assert_eq!(teller.take(Finding::Polled(current(12, Some((8, "b"))))), []);
    // Removed by hand: the truth, at its revision.
    assert_eq!(teller.take(Finding::Changed(vec![current(13, None)])), [document(13, None)]);
}

#[test]
fn answers_come_after_the_document_that_they_know() {
    let mut teller = teller();
    teller.take(Finding::Polled(current(5, None)));
    let read = Finding::Read { ask: 1, read: Some(current(7, Some((7, "a")))) };
    let outcome = ReadOutcome::Current(current(7, Some((7, "a"))));
    let messages = [document(7, Some((7, "a"))), Told::ReadAnswer { ask: 1, outcome }];
    assert_eq!(teller.take(read), messages);
    // Its write was overwritten before the answer came: that is known already.
    teller.take(Finding::Changed(vec![put(8, "ours"), put(9, "theirs")]));
    let outcome = CasOutcome::Written { revision: 8 };
    let written = Finding::Cas { ask: 2, outcome: outcome.clone(), bytes: "ours".into() };
    assert_eq!(teller.take(written), [Told::CasAnswer { ask: 2, outcome }]);
    // A read that is older than what is known gives what is known.
    let read = Finding::Read { ask: 3, read: Some(current(8, Some((8, "ours")))) };
    let outcome = ReadOutcome::Current(current(9, Some((9, "theirs"))));
    assert_eq!(teller.take(read), [Told::ReadAnswer { ask: 3, outcome }]);
}

#[test]
fn away_and_back_are_told_when_they_change() {
    let mut teller = teller();
    let away = |why: &str| Finding::Away { why: why.into() };
    assert_eq!(teller.take(away("at first")), [Told::Away { why: "at first".into() }]);
    assert_eq!(teller.take(away("still")), []);
    let told = teller.take(Finding::Begun(current(5, None)));
    assert!(!told.contains(&Told::Back), "the poll alone says how the store is");
    assert_eq!(teller.take(Finding::Polled(current(6, None))), [Told::Back]);
    assert_eq!(teller.take(away("again")), [Told::Away { why: "again".into() }]);
}

#[tokio::test(flavor = "current_thread")]
async fn a_watch_that_misses_something_is_begun_anew() {
    let is_lagging = Arc::new(Notify::new());
    let mut teller = Reporter::new(Arc::clone(&is_lagging));
    teller.take(Finding::Begun(current(5, None)));
    teller.take(Finding::Polled(current(6, Some((6, "a")))));
    assert!(!is_given(&is_lagging).await, "it may be on its way");
    teller.take(Finding::Changed(vec![put(6, "a")]));
    teller.take(Finding::Polled(current(7, Some((6, "a")))));
    assert!(!is_given(&is_lagging).await, "it came");
    teller.take(Finding::Polled(current(8, Some((8, "b")))));
    teller.take(Finding::Polled(current(8, Some((8, "b")))));
    assert!(is_given(&is_lagging).await, "a whole poll later it had not");
}

//! The pauses, in virtual time.

use super::*;

const STAMP: Stamp = Stamp(1);

/// The seconds at which a wrong password is tried, while `at_once` attempts begin in each.
fn tries(pauses: Pauses, priority: Priority, at_once: usize, seconds: u64) -> Vec<u64> {
    let (mut history, start, mut tries) = (History::default(), Instant::now(), Vec::new());
    for second in 0..seconds {
        let now = start + Duration::from_secs(second);
        let rounds: Vec<_> = (0..at_once).map(|_| history.admit(now, STAMP, priority)).collect();
        for round in rounds.into_iter().flatten() {
            history.note_refusal(now, STAMP, round, pauses, String::new());
            tries.push(second);
        }
    }
    tries
}

#[test]
fn a_refused_password_is_tried_ever_more_seldom() {
    assert_eq!(tries(LONG, Priority::Usual, 1, 3_600), [0, 30, 330, 2_430]);
    assert_eq!(tries(GROWING, Priority::Usual, 1, 3_600), [0, 2, 10, 30, 90, 270, 870, 2_970]);
    assert_eq!(tries(SHORT, Priority::Usual, 1, 240), [0, 2, 10, 30, 90, 150, 210]);
    assert_eq!(tries(GROWING, Priority::Last, 1, 60), [0, 3, 15, 45]);
}

#[test]
fn attempts_that_are_refused_together_bring_one_short_pause_and_then_one_trial() {
    assert_eq!(tries(GROWING, Priority::Usual, 4, 20), [0, 0, 0, 0, 2, 10]);
}

#[tokio::test]
async fn an_attempt_that_hangs_holds_nobody_up_and_a_success_ends_the_pause() {
    let account = Account::default();
    let attempt = |priority: Priority| account.attempt(STAMP, move || priority);
    let hanging = attempt(Priority::Usual).await.unwrap();
    attempt(Priority::Usual).await.unwrap().note_refusal(&[LONGEST_S], String::new());
    drop(hanging);
    let before = withheld();
    assert!(attempt(Priority::Usual).await.is_err() && withheld() > before);
    attempt(Priority::Exempt).await.unwrap().note_success();
    assert!(attempt(Priority::Last).await.is_ok());
}

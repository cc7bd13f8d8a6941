//! Replays the corpus of fuzzing with the checks of its target.

#[path = "../../../../fuzz/checks/overload.rs"]
mod checks;
#[path = "../../../../fuzz/checks/corpus.rs"]
mod corpus;

pub(super) use checks::check;

use super::{glance, pressure, via};

#[test]
fn the_corpus_of_overload_passes() {
    corpus::replay("overload", check);
}

//! Replays the corpora of fuzzing with the checks of their targets.

#[path = "../../../fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../fuzz/checks/digest.rs"]
mod digest;

#[test]
fn the_corpus_of_digest_passes() {
    corpus::replay("digest", digest::check);
}

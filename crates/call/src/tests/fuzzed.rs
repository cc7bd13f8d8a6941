//! Replays the corpora of fuzzing with the checks of their targets.

#[path = "../../../../fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../../fuzz/checks/sdp.rs"]
mod sdp;

#[test]
fn the_corpus_of_sdp_passes() {
    corpus::replay("sdp", sdp::check);
}

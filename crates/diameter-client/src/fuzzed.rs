//! Replays the corpus of the fuzz target, and gives its checks damaged messages from fixed seeds.

#[path = "../../../fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../fuzz/checks/diameter.rs"]
mod diameter;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

use crate as diameter_client;

/// The same cases in every run.
pub(crate) fn seeded(cases: u32) -> ProptestConfig {
    let rng_seed = RngSeed::Fixed(6733);
    ProptestConfig { cases, rng_seed, failure_persistence: None, ..ProptestConfig::default() }
}

#[test]
fn the_corpus_of_diameter_passes() {
    corpus::replay("diameter", diameter::check);
}

proptest! {
    #![proptest_config(seeded(1_000))]

    #[test]
    fn damaged_messages_break_nothing(changes in vec((any::<Index>(), any::<u8>()), 1..6)) {
        let mut bytes = include_bytes!("../../../fuzz/corpus/diameter/conversation").to_vec();
        for (at, byte) in changes {
            *at.get_mut(&mut bytes) = byte;
        }
        diameter::check(&bytes);
    }
}

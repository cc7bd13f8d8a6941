//! Replays the corpora of fuzzing with the checks of their targets.

#[path = "../../../fuzz/checks/corpus.rs"]
mod corpus;
#[path = "../../../fuzz/checks/message.rs"]
mod message;
#[path = "../../../fuzz/checks/values.rs"]
mod values;

#[test]
fn the_corpus_of_message_passes() {
    corpus::replay("message", message::check);
}

#[test]
fn the_corpus_of_values_passes() {
    corpus::replay("values", values::check);
}

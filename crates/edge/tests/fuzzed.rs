//! Replays the corpora of fuzzing with the checks of their targets.

#[path = "../../../fuzz/checks/connection.rs"]
mod connection;
#[path = "../../../fuzz/checks/corpus.rs"]
mod corpus;

#[test]
fn the_corpus_of_stream_passes() {
    corpus::replay("stream", connection::stream);
}

#[test]
fn the_corpus_of_websocket_passes() {
    corpus::replay("websocket", connection::websocket);
}

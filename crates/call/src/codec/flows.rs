//! What schema 4 adds for connections: which connection leads to a peer, and the state of the
//! search for a phone whose connection is gone.

use vocab::{Instant, Peer};
use wire::{Numbers, message};

use crate::message::flow::PeerFlow;
use crate::state::binding::Connected;
use crate::state::flow_recovery::FlowRecovery;

message! {
    impl struct PeerFlow {
        peer: Peer = 1,
        user: String = 2,
        instance: String = 3,
        began_on: u64 = 4,
        is_sips: bool = 5,
    }
}

message! {
    impl struct FlowRecovery {
        peer_flow: PeerFlow = 1,
        is_believed: bool = 2,
        has_tried_contact: bool = 3,
        gone: Vec<u64> = 4 as Numbers,
        sent_at: Instant = 5,
        due_at: Option<Instant> = 6,
    }
}

message! {
    impl struct Connected { peer: Peer = 1, earlier: Vec<u64> = 2 as Numbers }
}

//! What schema 4 adds for connections: which connection leads to a peer, and the state of the
//! search for a phone whose connection is gone. Also what outlives the loss of an edge.

use std::net::SocketAddr;
use std::time::Duration;

use vocab::{Instant, Peer};
use wire::{Numbers, choice, message};

use crate::dialog::StaleTarget;
use crate::message::flow::PeerFlow;
use crate::state::binding::{Connected, Rest, SecondFlow};
use crate::state::flow_recovery::{FlowRecovery, LostRing, RingStage};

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

message! {
    impl struct SecondFlow {
        peer: Option<Peer> = 1,
        is_proven: bool = 2,
        registered_through: SocketAddr = 3,
        kept_until_ms: u64 = 4,
        due_at: Option<Instant> = 5,
        awaited: Option<u16> = 6,
        misses: u8 = 7,
        accepts_pings: bool = 8,
    }
}

message! {
    impl struct Rest {
        lasts: Duration = 1,
        covered: Duration = 2,
        renew_at: Instant = 3,
        contacts: u64 = 4,
        ends_at: Instant = 5,
        call_id: Option<u64> = 6,
        edge_changes: u8 = 7,
    }
}

message! {
    impl struct StaleTarget { edge: SocketAddr = 1, tries: u8 = 2 }
}

message! {
    impl struct LostRing {
        stage: RingStage = 1,
        until: Option<Instant> = 2,
        edge: SocketAddr = 3,
        first_invite: bytes::Bytes = 4,
        postponed: u8 = 5,
    }
}

choice! {
    impl RingStage { Repeating = 0, Cancelling = 1, Cancelled = 2, Asking = 3, Clearing = 4 }
}

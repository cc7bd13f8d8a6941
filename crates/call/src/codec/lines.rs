//! What schema 4 adds for connections: which connection leads to a peer, and the state of the
//! search for a phone whose connection is gone.

use vocab::Instant;
use wire::{Numbers, message};

use crate::line::{Line, connected, number};
use crate::phones::Connected;
use crate::way_back::WayBack;
use crate::{Call, Peer};

message! {
    impl struct Line {
        peer: Peer = 1,
        user: String = 2,
        instance: String = 3,
        began_on: u64 = 4,
        is_sips: bool = 5,
    }
}

message! {
    impl struct WayBack {
        line: Line = 1,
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

/// Whether an engine that knows only UDP would send something of this call the wrong way.
pub(super) fn has_any(Call { crossing, local, .. }: &Call) -> bool {
    let mut phones = crossing.applications.iter().flat_map(|state| &state.phones);
    crossing.dialogs().any(|(_, dialog)| dialog.line.is_some())
        || phones.any(|kept| kept.connected.is_some())
        || local.servings.iter().any(|serving| serving.peer().and_then(number).is_some())
        || local.askings.iter().any(|it| {
            it.way_back.is_some()
                || it.withheld_at.is_some()
                || connected(&it.request().to).is_some()
        })
}

//! An event from a program on its way to the site where its call lives, and the answer on its way
//! back.
//!
//! Both travel in a field of a forwarded message whose SIP bytes are empty. A release that does not
//! know the field skips it, and takes the empty message for a keep-alive.

use bytes::Bytes;
use vocab::EngineId;
use wire::{List, choice, message};

use crate::resource::Edition;

choice! {
    /// What became of an event.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Hearing {
        /// It is stored.
        Taken = 1,
        /// It had been stored before.
        Repeated = 2,
        /// No application hears it.
        Nobody = 3,
        /// Its body is no JSON, or too large.
        Invalid = 4,
        /// Its call has no room for it.
        Full = 5,
        /// It may be told again.
        NotNow = 6,
    }
}

message! {
    /// What engines of two sites say to each other about an event.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum Telling {
        /// Versions of resources, for all partitions of the site.
        Announce = 1 with 57 {
            /// The versions.
            editions: Vec<Edition> = 56 as List,
        },
        /// No event, but a SIP message that its site cannot send, as no balancer hears that site.
        /// It goes to the `source` of the forwarded message.
        Send = 1 with 59 {
            /// The host name by which the address was found; empty if there is none.
            name: Bytes = 60,
            /// The message.
            bytes: Bytes = 61,
        },
        /// The event, for any engine of the site.
        Told = 1 {
            /// The engine at which the program waits.
            engine: EngineId = 2,
            /// That engine's name for the program's request.
            ticket: u64 = 3,
            /// The application.
            application: String = 4,
            /// The id of a call, or any name.
            key: String = 5,
            /// An event is taken once for each of these.
            idempotency_key: String = 6,
            /// JSON.
            body: Bytes = 7,
        },
        /// The answer, for one engine.
        Heard = 2 {
            /// The engine at which the program waits.
            engine: EngineId = 2,
            /// That engine's name for the program's request.
            ticket: u64 = 3,
            /// What became of the event.
            hearing: Hearing = 4,
            /// The id of the call that took it; otherwise empty.
            call: String = 5,
            /// The backup site was to have the event before this answer, and may not.
            is_unprotected: bool = 6,
        },
    }
}

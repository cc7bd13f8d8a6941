//! What an edge counts.

use std::collections::BTreeMap;

use vocab::Transport;

/// Why a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Closing {
    /// The peer ended it, or it broke.
    Peer,
    /// The handshake of an accepted connection failed or took too long.
    Handshake,
    /// The edge could not open it.
    Unreachable,
    /// The edge has too many connections.
    Full,
    /// Its source has too many connections, or too many strangers.
    SourceFull,
    /// The edge has too many strangers.
    Strangers,
    /// It carried no message for too long.
    Idle,
    /// A message took too long to arrive.
    SlowMessage,
    /// A message was too long.
    TooLong,
    /// The end of a message cannot be found.
    Framing,
    /// The peer does not read.
    SlowReader,
    /// The peer has been silent for so long that the requests in the connection are stale.
    Unanswered,
    /// The edge ends, or has given its address up.
    Leaving,
}

impl Closing {
    /// Every reason, with its name in metrics and logs.
    pub const ALL: [(Self, &'static str); 13] = [
        (Self::Peer, "peer"),
        (Self::Handshake, "handshake"),
        (Self::Unreachable, "unreachable"),
        (Self::Full, "full"),
        (Self::SourceFull, "source_full"),
        (Self::Strangers, "strangers"),
        (Self::Idle, "idle"),
        (Self::SlowMessage, "slow_message"),
        (Self::TooLong, "too_long"),
        (Self::Framing, "framing"),
        (Self::SlowReader, "slow_reader"),
        (Self::Unanswered, "unanswered"),
        (Self::Leaving, "leaving"),
    ];

    /// Its name in metrics and logs.
    #[must_use]
    pub fn name(self) -> &'static str {
        Self::ALL[self as usize].1
    }
}

/// A picture of an edge. The fields of type `u64` count since its start.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Connections now, in both directions.
    pub open: BTreeMap<Transport, usize>,
    /// Of these, the strangers.
    pub strangers: usize,
    /// Of these, the ones that the edge opened.
    pub outward: usize,
    /// Messages that wait for an engine now.
    pub repeating: usize,
    /// Connections that ended.
    pub closed: BTreeMap<Closing, u64>,
    /// Messages read.
    pub messages_in: u64,
    /// Messages written.
    pub messages_out: u64,
    /// Keep-alives answered.
    pub keep_alives: u64,
    /// Repetitions in the place of a peer.
    pub repeated: u64,
    /// Messages that were passed on once only, because too many waited.
    pub not_repeated: u64,
    /// Messages that no engine answered or took.
    pub given_up: u64,
    /// Repetitions of engines that were dropped.
    pub written_already: u64,
    /// Messages for a connection that is gone.
    pub flows_gone: u64,
    /// Messages that needed a new connection when the edge had opened too many.
    pub outward_full: u64,
    /// Long requests that left by UDP after TCP was tried.
    pub fallen_back: u64,
}

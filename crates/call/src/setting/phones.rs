//! What the configuration says about registered phones and NAT.

use std::time::Duration;

/// How registered phones are reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PhoneSetting {
    /// A REGISTER may require the extension `path`.
    pub has_path: bool,
    /// `None`: nothing is sent to phones between calls.
    pub keep_alive: Option<KeepAlive>,
    /// UDP phones without a sign of a NAT are pinged too, but need not answer. A SIP ALG, STUN or
    /// a firewall leaves no such sign.
    pub suspects_nat: bool,
    /// Users' phones may get the two messages that bend RFC 3261 to outlive an edge: a probe whose
    /// answer goes to the other edge, and the ACK of a 2xx that nobody has seen.
    pub second_flow: bool,
    /// A refresh that changes nothing need not cross or be saved.
    pub may_rest: bool,
}

/// What keeps the way to a phone open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepAlive {
    /// Time between two pings.
    pub every: Duration,
    /// A ping is an OPTIONS request, which wants an answer. Otherwise it is an empty line.
    pub asks: bool,
    /// Phones that show no sign of a NAT are pinged, too.
    pub is_for_all: bool,
}

/// When a peer is taken to be behind NAT.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Nat {
    /// When its Contact names a private address, and not the one that it sends from.
    #[default]
    Auto,
    /// Whenever its Contact is not where it sends from.
    Always,
    /// Never: the letter of RFC 3261 §12.2.1.1.
    Never,
}

//! Sends an edge a receipt for an ACK or a response that arrived on a connection (decision 29).
//!
//! A phone on a connection does not retransmit as it would over UDP, so the edge repeats such a
//! message to the engines until it gets the receipt. An engine gives the receipt when the call's
//! new state is stored, or when a repetition could not help. It gives none when it drops the
//! message for a temporary reason.

use call::Peer;
use vocab::Mark;

use crate::arrival::Arrival;
use crate::input_output::Output;
use crate::tier::Tier;

/// The mark of a message that wants a receipt. Any other request has its response for one.
pub(crate) fn wanted(source: Peer, bytes: &[u8]) -> Option<Mark> {
    source.connection()?;
    let start = bytes.trim_ascii_start().get(..4)?;
    (start == b"ACK " || start.eq_ignore_ascii_case(b"SIP/")).then(|| Mark::of(bytes))
}

pub(crate) fn give(tier: &mut Tier, source: Peer, mark: Option<Mark>) {
    tier.out.extend(mark.map(|mark| Output::Taken { source, mark }));
}

/// The receipts for these arrivals.
pub(crate) fn all(arrivals: &[Arrival]) -> impl Iterator<Item = Output> {
    arrivals.iter().filter_map(|it| Some(Output::Taken { mark: it.mark?, source: it.sip()?.1 }))
}

//! What the phones and the carrier have seen of a server.

use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) registrations: u64,
    /// Pings of phones from host a and from host b.
    pub(crate) pings: [u64; 2],
    pub(crate) key_renewals: u64,
    pub(crate) notifies: u64,
    pub(crate) calls_ended: u64,
    pub(crate) packets_heard: u64,
    /// Messages that had to be sent again.
    pub(crate) repetitions: u64,
    /// Requests that got 503.
    pub(crate) refusals: u64,
    pub(crate) set_up_ms: Vec<f64>,
    pub(crate) refresh_ms: Vec<f64>,
    /// The time from an INVITE or a BYE to the change of each lamp that has followed it.
    pub(crate) lamp_ms: Vec<f64>,
    pub(crate) faults: BTreeMap<String, u64>,
}

impl Tally {
    pub(crate) fn fault(&mut self, what: &str) {
        *self.faults.entry(what.to_owned()).or_default() += 1;
    }
}

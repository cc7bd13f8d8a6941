//! What the status of a process says about its connections.

use admin_api::{ConnectionsStatus, StatusReply};
use edge::{Closing, Edge};
use vocab::Transport;

use super::{Listening, Sockets};

impl Sockets {
    /// Adds nothing for a process that has only ever spoken UDP.
    pub(crate) fn report(&self, edge: &Edge, status: &mut StatusReply) {
        let stats = edge.stats();
        if self.is_unused() && stats == edge::Stats::default() {
            return;
        }
        let streams = Transport::ALL.into_iter().filter(|transport| transport.is_stream());
        let open = |one: Transport| (one.to_string(), *stats.open.get(&one).unwrap_or(&0) as u64);
        let closed = |(why, name): (_, &str)| (name.into(), *stats.closed.get(&why).unwrap_or(&0));
        status.connections = Some(ConnectionsStatus {
            listeners: self.listeners.iter().map(Listening::status).collect(),
            open: streams.map(open).collect(),
            strangers: stats.strangers as u64,
            outward: stats.outward as u64,
            connections_max: self.connections_max as u64,
            repeating: stats.repeating as u64,
            closed: Closing::ALL.map(closed).into(),
        });
        let counters = [
            ("messages_in", stats.messages_in),
            ("messages_out", stats.messages_out),
            ("keep_alives", stats.keep_alives),
            ("repeated", stats.repeated),
            ("not_repeated", stats.not_repeated),
            ("given_up", stats.given_up),
            ("written_already", stats.written_already),
            ("flows_gone", stats.flows_gone),
            ("outward_full", stats.outward_full),
            ("fallen_back", stats.fallen_back),
        ];
        status.counters.extend(counters.map(|(name, count)| (format!("edge_{name}"), count)));
    }
}

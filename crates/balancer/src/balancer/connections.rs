//! How a balancer hosts its edge: a message of a connection is routed like a datagram.

use bytes::Bytes;
use edge::{Edge, Outgoing, Remote};
use vocab::{Connection, Instant, Mark};

use super::{Balancer, Output};
use crate::stream_frame::StreamFrame;

impl Balancer {
    /// The edge, for its counters.
    #[must_use]
    pub fn edge(&self) -> &Edge {
        &self.edge
    }

    /// The number for a connection that was accepted.
    pub fn number(&mut self) -> Connection {
        self.edge.number()
    }

    pub(super) fn drain_edge(&mut self, now: Instant) {
        self.edge_at = loop {
            match self.edge.poll_output() {
                edge::Output::Inbound { source, bytes, is_fresh } => {
                    if is_fresh {
                        let server = source.connection.and_then(|id| self.edge.aim_of(id));
                        let secret = &self.config.secret;
                        self.consulted.note_stream_sip(now, source, server, &bytes, secret);
                    }
                    self.take_outside(now, source, bytes);
                }
                edge::Output::Socket(id, order) => {
                    self.outputs.push_back(Output::Socket(id, order))
                }
                edge::Output::Datagram { to, bytes } => self.send_outside(to, bytes),
                edge::Output::WakeAt(at) => break at,
            }
        };
    }

    pub(super) fn take_stream_frame(&mut self, now: Instant, frame: StreamFrame) {
        match frame {
            StreamFrame::Outbound(outgoing) => {
                self.outside_out += 1;
                self.consulted.note_stream_sent(now, &outgoing);
                self.edge.handle_input(now, edge::Input::Send(outgoing));
            }
            StreamFrame::Bounce(source, to, bytes) => self.take_bounce(source, to, bytes),
            StreamFrame::Taken(Remote { connection: Some(id), .. }, mark) => {
                self.edge.handle_input(now, edge::Input::Taken(id, mark));
            }
            StreamFrame::Taken(..) => {}
            StreamFrame::Inbound(..) => self.drops.bad_frames += 1,
        }
    }

    pub(super) fn count_healthy_sites(&self) -> usize {
        self.engines.sites().filter(|site| self.engines.is_healthy(*site)).count()
    }

    /// A site answers or holds its lease again, so the messages that wait for it are repeated now.
    /// At their usual pace, all repetitions could fall into the gaps of a path between the hosts
    /// of a deployment.
    pub(super) fn repeat_after_gap(&mut self, now: Instant) {
        if self.consulted.lease.is_some() {
            self.edge.hurry(now);
            self.edge.handle_input(now, edge::Input::Wake);
        }
    }

    /// Sends a message in which the edge has no Contact to rename.
    pub(super) fn send_by_edge(&mut self, now: Instant, to: Remote, bytes: Bytes) {
        let outgoing = Outgoing { to, name: None, ours: Bytes::new(), bytes };
        self.edge.handle_input(now, edge::Input::Send(outgoing));
    }

    /// For a response that belongs to no call, so that no engine will say that it has taken it.
    pub(super) fn repeat_no_more(&mut self, now: Instant, source: Remote, bytes: &[u8]) {
        if let Some(id) = source.connection {
            self.edge.handle_input(now, edge::Input::Taken(id, Mark::of(bytes)));
        }
    }
}

//! Takes the frames of balancers, and answers their pings with what the gate has last reported
//! about this site and others.

use std::net::SocketAddr;

use balancer::{EdgeFrame, StreamFrame};
use bytes::Bytes;
use edge::Remote;
use vocab::Instant;

use crate::engine_side::EngineSide;
use crate::input_output::Output;
use crate::pending::Pending;

impl<E> EngineSide<E> {
    /// Gives the SIP of a frame to `take`, or answers a ping.
    pub(crate) fn unframe(
        &mut self,
        now: Instant,
        from: SocketAddr,
        frame: &Bytes,
        mut take: impl FnMut(engine::Input),
        pending: &mut Pending,
    ) {
        let Some(balancers) = &mut self.balancers else { return };
        let mut inbound = |source, offered_by, bytes| {
            if EdgeFrame::is_repeated(frame) {
                take(engine::Input::Repeats);
            }
            take(engine::Input::Datagram { source, bytes, offered_by });
        };
        match EdgeFrame::decode(frame, &balancers.secret) {
            Ok(EdgeFrame::Inbound { source, offered_by, bytes }) => {
                inbound(Remote::from(source).by(from), offered_by, bytes);
            }
            Ok(EdgeFrame::Stream(StreamFrame::Inbound(source, offered_by, bytes))) => {
                inbound(source.by(from), offered_by, bytes);
            }
            Ok(EdgeFrame::Ping { nonce, routed }) => {
                let Some(seen) = balancers.all.iter_mut().find(|seen| seen.address == from) else {
                    balancers.bad_frames += 1;
                    return;
                };
                seen.heard_at = Some(now);
                self.routed.extend(routed);
                let (engine, peers) = (self.id, self.peers.clone());
                let serving = self.is_serving && !self.is_draining;
                let pong = EdgeFrame::Pong { nonce, engine, serving, knows_flows: true, peers };
                pending.say(Output::Edge { to: from, bytes: pong.encode(&balancers.secret) });
            }
            Ok(
                EdgeFrame::Outbound { .. }
                | EdgeFrame::Pong { .. }
                | EdgeFrame::Bounce { .. }
                | EdgeFrame::Stream(_)
                | EdgeFrame::Report(_),
            )
            | Err(_) => balancers.bad_frames += 1,
        }
    }
}

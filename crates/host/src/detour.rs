//! Sends the SIP of a site that no balancer hears through another site.
//!
//! The balancer sends that site's messages to its backup, which forwards them over the link between
//! the sites. What the site sends takes the same way back. So no call has to move, and calls that
//! ring or are in a transaction go on, too.

use bytes::Bytes;
use site_gate::GateInput;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Connected, EngineMessage, ForwardedMessage, Telling};
use vocab::{CallKey, Connection, Flow, Instant, Peer, SiteId};

use crate::engine_side::EngineSide;
use crate::input_output::Output;
use crate::pending::Pending;

impl<E> EngineSide<E> {
    /// Gives the other sites a copy of a message that leaves, if no balancer may get the original.
    /// A message that only one balancer may send goes that way alone while that one is out of
    /// touch. Returns whether it did.
    pub(crate) fn send_by_detour(
        &mut self,
        now: Instant,
        (to, name, bytes): (Peer, &Option<Bytes>, &Bytes),
        pending: &mut Pending,
    ) -> bool {
        let Some(edges) = &self.edges else { return false };
        let is_cut_off = edges.is_cut_off(now);
        if !is_cut_off && !edges.misses_edge_of(now, to) {
            return false;
        }
        let serves = |site: &SiteId| {
            edges.hears(now, *site)
                && self.condition.as_ref().is_some_and(|it| it.detours.contains(site))
        };
        let heard = self.peers.iter().filter(|(_, is_heard)| *is_heard).map(|(site, _)| *site);
        // Any one of them may be cut off from the balancers too. A peer takes the second copy for a
        // retransmission.
        let sites: Vec<SiteId> = match is_cut_off {
            true => heard.collect(),
            false => heard.filter(serves).take(1).collect(),
        };
        let connection = to.connection().map_or(0, |connection| connection.0.get());
        let telling =
            Telling::Send { name: name.clone().unwrap_or_default(), bytes: bytes.clone() };
        let message = ForwardedMessage {
            delay_ms: 0,
            key: CallKey([0; size_of::<CallKey>()]),
            source: to.addr,
            bytes: Bytes::new(),
            edge: to.flow.map(|flow| flow.edge),
            telling: Some(Box::new(telling)),
            connected: Some(Connected { transport: to.transport, connection, mark: None }),
        };
        for site in &sites {
            self.detoured[0] += 1;
            let message = EngineMessage::ForwardTo { site: *site, message: message.clone() };
            match &self.uplinks {
                Some(up) => {
                    let output =
                        up.gatekeeper().and_then(|to| up.to(to, TierFrame::Engine(message)));
                    output.into_iter().for_each(|output| pending.say(output));
                }
                None => pending.for_gate(GateInput::FromEngine { engine: self.id, message }),
            }
        }
        !is_cut_off && !sites.is_empty()
    }

    /// Sends a message that site `from` could not send, unless that site is fenced. Returns whether
    /// the forwarded message was such a one.
    pub(crate) fn send_for(
        &mut self,
        now: Instant,
        from: SiteId,
        message: &ForwardedMessage,
        pending: &mut Pending,
    ) -> bool {
        let Some(Telling::Send { name, bytes }) = message.telling.as_deref() else { return false };
        let may_send = self.edges.as_ref().is_some_and(|it| it.lets_speak(now, from));
        if may_send && !self.hold.is_stale() {
            let connection = message.connected.and_then(|it| Connection::new(it.connection));
            let to = Peer {
                transport: message.connected.map(|it| it.transport).unwrap_or_default(),
                addr: message.source,
                flow: message.edge.map(|edge| Flow { edge, connection }),
            };
            let (name, bytes) = ((!name.is_empty()).then(|| name.clone()), bytes.clone());
            self.detoured[1] += 1;
            pending.say(Output::Engine(engine::Output::Transmit { to, name, bytes }));
        }
        true
    }
}

//! What a call tells its engine for the labels in the header of its record.

use std::collections::BTreeSet;

use servlet::Side;
use sip_message::Request;
use vocab::{Flow, Label, LabelKind};

use super::matching::was_begun_by;
use crate::dialog::leg::{Leg, LegState};
use crate::message::destination::Destination;
use crate::setting::edges::Edges;
use crate::state::call::Call;
use crate::state::server_transaction::ServerMachine;
use crate::transaction::ServerKey;

impl Call {
    /// The relays and mixers that the call uses. When one of them dies, the call gets
    /// [`Input::Nudged`](crate::Input::Nudged).
    #[must_use]
    pub fn labels(&self) -> Vec<Label> {
        let Some(sound) = &self.crossing.sound else { return Vec::new() };
        let relays = sound.sessions.iter().map(|session| (LabelKind::Relay, &session.relay));
        let mixers = sound.doings.iter().map(|doing| (LabelKind::Mixer, &doing.mixer));
        let named = relays.chain(mixers).filter(|(_, name)| !name.is_empty());
        let mut labels: BTreeSet<_> = named.map(|(kind, name)| Label::new(kind, name)).collect();
        labels.extend(sound.without_until.map(|_| label_of_unrelayed()));
        labels.into_iter().collect()
    }

    /// The labels of the edges that this call depends on, so that it is nudged when one is lost.
    /// Behind a moving address, only a leg to a server over TCP or TLS depends on one edge.
    #[must_use]
    pub fn edge_labels(&self, edges: &Edges) -> Vec<Label> {
        if !edges.are_fixed() {
            let servers = self.crossing.legs.iter().filter(|leg| self.is_connected_server(leg));
            let used: BTreeSet<_> = servers.filter_map(|it| Some(self.flow_of(it)?.edge)).collect();
            return used.into_iter().map(Edges::label).collect();
        }
        let legs = &self.crossing.legs;
        let flows = legs
            .iter()
            .filter_map(|leg| self.flow_of(leg))
            .chain(self.way_to_trunk().and_then(|way| way.flow));
        let stale = legs.iter().flat_map(|leg| &leg.dialogs[0].stale_target).map(|it| it.edge);
        let mut used: BTreeSet<_> = flows.map(|flow| flow.edge).chain(stale).collect();
        if self.local.client_txs.iter().any(|it| it.has_unknown_edge()) {
            used.extend(edges.all.iter().map(|edge| edge.inner));
        }
        used.into_iter().map(Edges::label).collect()
    }

    /// Whether the emergency service is a party of the call.
    #[must_use]
    pub fn moves_first(&self) -> bool {
        self.crossing.has_emergency_party()
    }

    /// The edge through which the peer of a leg is reached.
    pub(crate) fn flow_of(&self, leg: &Leg) -> Option<Flow> {
        if leg.is_hairpin() {
            return None;
        }
        let invite = self.local.first_invite_to(leg.id).map(|at| &self.local.client_txs[at]);
        invite.and_then(|it| it.next_hop()?.flow).or(leg.dialogs[0].flow)
    }

    /// Whether the peer of a leg is reached over a connection, and is no user's phone.
    pub(crate) fn is_connected_server(&self, leg: &Leg) -> bool {
        if let Some(peer_flow) = &leg.dialogs[0].peer_flow {
            return peer_flow.user.is_empty();
        }
        let invite = self.local.first_invite_to(leg.id).map(|at| &self.local.client_txs[at]);
        invite.and_then(|it| it.sent_to()).is_some_and(|to| to.transport.is_stream())
    }

    /// The way whose edge a carrier has in its binding of our trunk.
    pub(crate) fn way_to_trunk(&self) -> Option<vocab::Peer> {
        match self.crossing.registration.as_ref()?.way.as_ref()? {
            Destination::Peer(way) => Some(*way),
            Destination::Host { .. } => None,
        }
    }

    /// The callers that wait or talk. Several INVITEs can share a Call-ID and a From tag, and so a
    /// record. A subscriber counts as a caller.
    #[must_use]
    pub fn callers(&self) -> usize {
        let legs = self.crossing.legs.iter().filter(|leg| leg.state != LegState::Leaving);
        let undecided = self.local.server_txs.iter().filter(|server_tx| {
            matches!(server_tx.machine, ServerMachine::Invite(_))
                && server_tx.is_deferred
                && server_tx.leg.is_none()
        });
        let proxied = self.crossing.proxied.iter().filter(|proxied| proxied.caller.is_some());
        let subscribes = self.watching().is_some()
            || self.local.server_txs.iter().any(|server_tx| {
                let is_it =
                    server_tx.request.as_ref().is_some_and(|it| it.starts_with(b"SUBSCRIBE "));
                is_it && server_tx.is_initial && server_tx.is_pending()
            });
        usize::from(subscribes)
            + legs.filter(|leg| leg.side == Side::Uas).count()
            + undecided.count()
            + proxied.count()
    }

    /// How many calls the record counts as for bounds: one for each caller, and one while a callee
    /// talks on without its caller. For its tenant and its transferor, a transferred caller counts
    /// before the hairpin.
    #[must_use]
    pub fn places(&self, label: Label) -> usize {
        let callers = self.crossing.legs.iter().filter(|leg| leg.side == Side::Uas);
        if (label.is(LabelKind::Tenant) || label.is(LabelKind::User))
            && callers.clone().all(Leg::is_hairpin)
            && callers.filter_map(Leg::identity).any(|caller| caller.is_counted)
        {
            return 0;
        }
        let talks = self.crossing.legs.iter().any(|leg| leg.state == LegState::Confirmed);
        self.callers().max(usize::from(talks))
    }

    /// Whether the call has taken this first request already.
    #[must_use]
    pub fn has_seen(&self, request: &Request) -> bool {
        let is_served = |key| self.local.server_txs.iter().any(|server_tx| *server_tx.key() == key);
        ServerKey::of(request).is_some_and(is_served)
            || request.method == sip_message::Method::Subscribe && self.watching().is_some()
            || self.crossing.legs.iter().any(|leg| was_begun_by(leg, request))
    }
}

/// The label of the calls that no relay has taken. A nudge makes them ask again at once.
#[must_use]
pub fn label_of_unrelayed() -> vocab::Label {
    vocab::Label::new(vocab::LabelKind::Relay, "")
}

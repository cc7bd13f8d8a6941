//! The oldest schema that can hold a call, which decides whether older engines can read it.

use interface::RESOURCES;
use interface::protocol::Happened;
use vocab::Peer;

use super::Known;
use crate::message::flow::{connected, edge_of, number};
use crate::setting::{SCHEMA_CHAIN, SCHEMA_FLOWS, SCHEMA_SOUND, SCHEMA_STREAMS};
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;

impl Call {
    /// Schema 1 knows the two built-in applications, and calls that they alone steer.
    pub(crate) fn schema(&self) -> u32 {
        if self.crossing.chain.needs_schema_5() {
            return SCHEMA_STREAMS;
        }
        if has_flows(self) {
            return SCHEMA_FLOWS;
        }
        let crossing = &self.crossing;
        if crossing.registration.is_some() || self.knows_of_events() || self.is_reliable() {
            return SCHEMA_FLOWS;
        }
        let is_of_sound = crossing.sound.as_ref().is_some_and(|sound| sound.is_relayed())
            || crossing.chain.members.iter().any(|member| member.has_used_sound);
        if is_of_sound {
            return SCHEMA_SOUND;
        }
        let is_plain = crossing.chain.is_empty()
            && crossing.proxied.is_empty()
            && crossing.legs.iter().all(|leg| {
                // A copy of schema 1 would not wake for its next minute.
                !leg.is_steered && leg.edits.is_empty() && leg.buys_minutes_at().is_none()
            })
            && crossing.applications.iter().all(|state| state.name.is_empty())
            && self.local.client_txs.iter().all(|client_tx| {
                matches!(
                    client_tx.purpose,
                    Purpose::Relay { .. } | Purpose::Refresh | Purpose::Ending
                )
            });
        if is_plain { 1 } else { SCHEMA_CHAIN }
    }

    /// Whether the record holds anything that a version without subscriptions cannot work.
    pub(crate) fn knows_of_events(&self) -> bool {
        let chain = &self.crossing.chain;
        let mut waiting = chain.members.iter().flat_map(|member| &member.waiting);
        self.crossing.is_of_events()
            || self
                .local
                .client_txs
                .iter()
                .any(|client_tx| client_tx.purpose == Purpose::Subscription)
            || chain.questions.iter().any(|open| open.service == RESOURCES)
            || waiting.any(|waiting| {
                matches!(&waiting.event,
                    Happened::Refused { action, .. } if action.is_outside_calls())
            })
    }
}

/// Whether an engine that knows only UDP would send something of this call the wrong way.
pub(super) fn has_flows(Call { crossing, local, .. }: &Call) -> bool {
    let mut phones = crossing.applications.iter().flat_map(|state| &state.phones);
    crossing.dialogs().any(|(_, dialog)| dialog.peer_flow.is_some())
        || phones.any(|kept| kept.connected.is_some())
        || local.server_txs.iter().any(|server_tx| server_tx.peer().and_then(number).is_some())
        || local.client_txs.iter().any(|it| {
            it.flow_recovery.is_some()
                || it.withheld_at.is_some()
                || connected(&it.request().to).is_some()
        })
}

impl Known<'_> {
    /// A peer without its connection, while some engine could not read a record that has one.
    pub(crate) fn storable(&self, peer: Peer) -> Peer {
        let is_too_new = peer.connection().is_some()
            && self.setting.schema_max < SCHEMA_FLOWS
            && self.call.schema() < SCHEMA_FLOWS;
        if is_too_new { Peer { flow: edge_of(peer), ..peer } } else { peer }
    }
}

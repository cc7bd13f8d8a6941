//! The schema number in the header of a call's record.
//!
//! A replica never decodes a record, so the number also tells it which calls are plain. The dormant
//! copy of a plain call needs no alarm for its next deadline. Release 0.5 reads it in the same way.

use crate::message::flow::{connected, number};
use crate::setting::{SCHEMA, SCHEMA_PLAIN};
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;

impl Call {
    pub(crate) fn schema(&self) -> u32 {
        if self.is_steered_by_built_ins() && !self.needs_attention() {
            SCHEMA_PLAIN
        } else {
            SCHEMA
        }
    }

    /// Whether only the B2BUA or the registrar acts in the call.
    fn is_steered_by_built_ins(&self) -> bool {
        let crossing = &self.crossing;
        crossing.chain.is_empty()
            && crossing.proxied.is_empty()
            && crossing.legs.iter().all(|leg| !leg.is_steered && leg.edits.is_empty())
            && crossing.applications.iter().all(|state| state.name.is_empty())
            && self.local.client_txs.iter().all(|client_tx| {
                matches!(
                    client_tx.purpose,
                    Purpose::Relay { .. } | Purpose::Refresh | Purpose::Ending
                )
            })
    }

    /// Whether the call has something whose deadlines a backup site must keep: a relay, paid
    /// minutes, a connection, a reliable response, a trunk's registration or a subscription.
    fn needs_attention(&self) -> bool {
        let crossing = &self.crossing;
        crossing.sound.as_ref().is_some_and(|sound| sound.is_relayed())
            || crossing.legs.iter().any(|leg| leg.buys_minutes_at().is_some())
            || has_connection(self)
            || self.is_reliable()
            || crossing.registration.is_some()
            || crossing.is_of_events()
    }
}

/// Whether a party of the call is reached over a connection.
fn has_connection(Call { crossing, local, .. }: &Call) -> bool {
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

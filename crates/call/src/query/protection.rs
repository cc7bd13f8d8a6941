//! What an engine reads off a call to decide whether it crosses whole, and whether a message waits
//! for the backup site.

use bytes::Bytes;

use crate::dialog::leg::Leg;
use crate::setting::{Protection, Setting, number_of};
use crate::state::call::Call;
use crate::state::local::stored;
use crate::state::server_transaction::ServerTransaction;

impl Call {
    /// Whether its level is `acknowledged`. An application with a level of its own decides for the
    /// whole call. A trunk's registration promises nothing: another site just registers again.
    #[must_use]
    pub fn is_acknowledged(&self, setting: &Setting) -> bool {
        let Protection { is_acknowledged, exceptions } = &setting.protection;
        let members = self.crossing.chain.members.iter().map(|it| number_of(&it.name));
        let mut all = members.chain(self.crossing.applications.iter().map(|it| it.index));
        let is_exception = !exceptions.is_empty() && all.any(|it| exceptions.contains(&it));
        *is_acknowledged != is_exception && self.crossing.registration.is_none()
    }

    /// Whether an application has asked that the call should not cross now.
    #[must_use]
    pub fn is_busy(&self) -> bool {
        self.crossing.chain.members.iter().any(|member| member.is_busy)
    }

    /// Whether it is a registration with a resting phone, and has no transaction.
    #[must_use]
    pub fn is_resting(&self) -> bool {
        self.local.transactions() == 0 && self.crossing.next_deadline_of_rest().is_some()
    }

    /// Whether one of its callers has dialled an emergency number.
    #[must_use]
    pub fn is_emergency(&self) -> bool {
        self.crossing.legs.iter().filter_map(Leg::identity).any(|it| it.is_emergency)
    }

    /// Whether another site would need its transactions. A registration or a subscription needs
    /// them only while it owes a response, because a new NOTIFY replaces a lost one.
    #[must_use]
    pub fn needs_transactions(&self) -> bool {
        let is_call = self.has_parties() || self.crossing.is_empty();
        is_call && self.local.transactions() > 0
            || self.local.server_txs.iter().any(ServerTransaction::is_pending)
    }

    /// Whether one of its transactions keeps this message for retransmission.
    #[must_use]
    pub fn retransmits(&self, message: &Bytes) -> bool {
        stored(&self.local).contains(&message)
    }
}

//! The container's rule for crossing: what speaks against copying a call elsewhere now, read from
//! the call's own history. A closed list; `docs/operating/replication.md` explains it.

use servlet::Hint;

use crate::dialog::leg::LegState;
use crate::state::call::Call;
use crate::state::client_transaction::{Cancel, ClientTransaction};
use crate::state::server_transaction::ServerTransaction;

/// Why a call should not cross now. They are gone through in the order in which they stand here,
/// and the first that holds is told.
///
/// All but the last two mean that the call is not at a transaction boundary: a peer waits for an
/// answer that only this site can give, as transactions do not cross.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Veto {
    /// An application has yet to decide what becomes of a request (`Decision::Defer`).
    Undecided,
    /// The first INVITE of a leg has no final response: the call is being set up, and it does not
    /// ring yet or its application lets no call cross early.
    SetUp,
    /// A leg is to end, and its BYE waits for the ACK of the INVITE (§15).
    Leaving,
    /// A 2xx to an INVITE, the peer's or ours, has no ACK yet: "the UAS core … generates a 2xx"
    /// until it comes (RFC 3261 §13.3.1.4).
    NoAck,
    /// An INVITE within a dialog has no final response: the session may be about to change.
    ReInvite,
    /// Another request of a peer's, or of ours, has no final response, or a PRACK is awaited.
    Transaction,
    /// An application said that it is busy.
    Application,
    /// The last requests of the peers within their dialogs came close upon each other, so that
    /// another is likely, and an application left the judgement to the container.
    CloseRequests,
}

/// After this many short gaps in a row between requests of the peers, another is expected.
const CLOSE_GAPS: u8 = 2;

impl Veto {
    pub(crate) const ALL: [Self; 8] = [
        Self::Undecided,
        Self::SetUp,
        Self::Leaving,
        Self::NoAck,
        Self::ReInvite,
        Self::Transaction,
        Self::Application,
        Self::CloseRequests,
    ];

    /// Whether another site could go on with the call all the same: it is advice.
    #[must_use]
    pub fn is_at_boundary(self) -> bool {
        match self {
            Self::Application | Self::CloseRequests => true,
            Self::Undecided
            | Self::SetUp
            | Self::NoAck
            | Self::Leaving
            | Self::ReInvite
            | Self::Transaction => false,
        }
    }

    pub(crate) fn holds(self, call: &Call) -> bool {
        let legs = |state| call.crossing.legs.iter().any(|leg| leg.state == state);
        let local = &call.local;
        let serves = |of: fn(&ServerTransaction) -> bool| local.server_txs.iter().any(of);
        let asks = |of: fn(&ClientTransaction) -> bool| local.client_txs.iter().any(of);
        let pending_server_txs = || {
            let all = local.server_txs.iter().filter(|one| one.is_pending());
            all.filter(|one| !call.is_early_server_tx(one))
        };
        let pending_client_txs = || {
            // A next hop that never answered is nothing to wait for when another one has.
            // Nor is a phone that was rung in vain, in a call that goes on without it.
            let crossing = &call.crossing;
            // The same holds for a trunk that another one has replaced.
            let goes_on = crossing.legs.iter().any(|leg| leg.is_steered || leg.peer.is_some())
                || !crossing.proxied.is_empty();
            let is_passed_over = move |one: &ClientTransaction| {
                one.is_abandoned() && crossing.leg(one.leg).is_some()
                    || goes_on && !one.is_in_dialog && one.cancel != Cancel::No
            };
            let all = local.client_txs.iter().filter(|one| one.is_pending());
            let all = all.filter(move |one| !is_passed_over(one));
            all.filter(|one| !call.is_early_client_tx(one))
        };
        let hints = |is: fn(Option<Hint>) -> bool| {
            call.crossing.applications.iter().any(|state| is(state.hint))
        };
        match self {
            Self::Undecided => serves(|server_tx| server_tx.is_deferred && server_tx.is_pending()),
            Self::SetUp => {
                let mut legs = call.crossing.legs.iter();
                legs.any(|leg| leg.state == LegState::Opening && !call.is_early(leg))
                    || call.crossing.proxied.iter().any(|proxied| proxied.server_tx.is_some())
            }
            Self::NoAck => {
                serves(|it| it.unacknowledged.is_some() && !it.is_ack_presumed())
                    || asks(|client_tx| client_tx.is_open_invite() && !client_tx.is_pending())
            }
            Self::Leaving => legs(LegState::Leaving),
            Self::ReInvite => {
                pending_server_txs().any(ServerTransaction::is_invite)
                    || pending_client_txs().any(ClientTransaction::is_invite)
            }
            Self::Transaction => {
                pending_server_txs().next().is_some()
                    || pending_client_txs().next().is_some()
                    || serves(|it| it.reliable.iter().any(|it| it.next_deadline().is_some()))
                    || call.crossing.sound.as_ref().is_some_and(|sound| !sound.held.is_empty())
            }
            Self::Application => {
                hints(|hint| hint == Some(Hint::Busy))
                    || call.crossing.chain.members.iter().any(|member| member.is_busy)
            }
            Self::CloseRequests => {
                let is_close = local.recent.is_some_and(|recent| recent.close >= CLOSE_GAPS);
                is_close && hints(|hint| hint.is_none())
            }
        }
    }
}

//! Reliable provisional responses and their PRACK (RFC 3262).
//!
//! `uac` filters a callee's responses before other code sees them, and `uas` numbers and repeats
//! our responses after a relay has rewritten them. A response that is reliable on both legs is
//! *tied*: the caller's PRACK is passed on to the callee (`roles::b2bua::prack`). All other
//! responses are acknowledged on their own leg. The state is part of the INVITE's transactions.
//!
//! Deliberately absent: proxied calls, whose phones exchange reliable responses and PRACK end to
//! end.

pub(crate) mod uac;
pub(crate) mod uas;

use crate::dialog::leg::LegState;
use crate::message::fields::kept_request;
use crate::setting::rel100::supports;
use crate::state::call::Call;
use crate::state::local::Local;
use crate::stepper::Stepper;

/// Where only one leg could exchange descriptions before the answer, a phone is left with an old
/// one. It gets the newest in a re-INVITE, as soon as it may.
pub(crate) fn offer_news(step: &mut Stepper<'_>) -> Option<()> {
    let Call { crossing, local, .. } = &mut *step.call;
    let is_free =
        |leg| local.open_invite_to(leg).is_none() && local.open_invite_from(leg).is_none();
    let is_behind = |leg| {
        local.server_txs.iter().flat_map(|it| &it.reliable).any(|it| it.behind.contains(&leg))
            || local
                .client_txs
                .iter()
                .any(|it| it.leg == leg && it.reliable.iter().any(|it| it.is_behind))
    };
    let leg = crossing.legs.iter_mut().find(|leg| {
        leg.state == LegState::Confirmed
            && is_behind(leg.id)
            && is_free(leg.id)
            && leg.peer.is_none_or(is_free)
    })?;
    leg.has_news = true;
    let id = leg.id;
    for sending in local.server_txs.iter_mut().flat_map(|it| &mut it.reliable) {
        sending.behind.retain(|leg| *leg != id);
    }
    for heard in
        local.client_txs.iter_mut().filter(|it| it.leg == id).flat_map(|it| &mut it.reliable)
    {
        heard.is_behind = false;
    }
    step.refresh(id);
    Some(())
}

impl Local {
    /// After a take-over, the dead site may have sent and heard numbers that this state lacks.
    pub(crate) fn doubt_rseqs(&mut self) {
        self.client_txs
            .iter_mut()
            .flat_map(|it| &mut it.reliable)
            .for_each(|it| it.is_unsure = true);
        for server_tx in &mut self.server_txs {
            let invite = server_tx.request.as_ref().and_then(kept_request);
            let is_possible = invite.is_some_and(|it| supports(&it.headers));
            if is_possible || server_tx.reliable.is_some() {
                server_tx.reliable.get_or_insert_default().is_unsure = true;
            }
        }
    }
}

//! Reaches a UDP phone within a dialog after its NAT mapping has changed.
//!
//! A phone that registers through another edge, or from another port, keeps only that mapping open.
//! No edge can report the loss of the old one. So a request without a response is also sent where
//! the same Contact is registered from the same IP address, and the dialog follows the response.
//! The old destination is kept until then, because the binding may be the older of the two.
//!
//! The first INVITE to an app that a push wakes goes the same way, to any address of its token.

use sip_message::{HeaderName, Request};
use vocab::Peer;

use super::flow_lookup::{Found, Sought};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind, Replied};
use crate::message::destination::Destination;
use crate::message::fields::kept_request;
use crate::message::flow::{PeerFlow, is_woken_by_push};
use crate::setting::Env;
use crate::setting::applications::record_of;
use crate::state::client_transaction::{ClientMachine, ClientTransaction};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::transaction::client::{Client, State::Trying};
use crate::transaction::invite_client::{InviteClient, State::Calling};

/// The registrar is asked once the retransmission interval has grown to so many T1, so that a
/// single lost datagram costs no lookup.
const ASKED_FROM_T1: u32 = 4;

/// Whether two peers are different UDP mappings of one phone.
fn is_rebound(old: Peer, new: Peer, client_tx: &ClientTransaction) -> bool {
    old != new
        && old.transport == new.transport
        && (old.addr.ip() == new.addr.ip() || !client_tx.is_in_dialog)
}

impl ClientTransaction {
    /// The destination and the request, if that goes straight to a user's UDP phone in vain.
    fn unanswered(&self, env: &Env<'_>) -> Option<(Peer, Request)> {
        let (ClientMachine::Invite(InviteClient { state: Calling { repeat, .. }, .. })
        | ClientMachine::Other(Client { state: Trying { repeat, .. }, .. })) = &self.machine
        else {
            return None;
        };
        let Destination::Peer(to) = self.request().to else { return None };
        let is_overdue = repeat.interval >= env.setting.timers.t1 * ASKED_FROM_T1;
        if !is_overdue
            || to.transport.is_stream()
            || !self.is_in_dialog && !is_woken_by_push(&self.request().bytes)
        {
            return None;
        }
        let request = kept_request(&self.request().bytes)?;
        record_of(request.headers.parsed_to()?.uri.clone(), env.setting)?;
        (!request.headers.contains(&HeaderName::Route)).then_some((to, request))
    }

    /// Asks the registrar after a retransmission.
    pub(crate) fn look_for_binding(&self, env: &Env<'_>, effects: &mut Outbox) -> Option<()> {
        let (to, request) = self.unanswered(env)?;
        let user = request.headers.parsed_to()?.uri.to_string();
        let peer_flow = PeerFlow { user, ..PeerFlow::to(to) };
        let sought = Sought { peer_flow, contact: request.uri, gone: Vec::new(), may_guess: false };
        let within = env.setting.timers.t1 * ASKED_FROM_T1;
        effects.push(Effect::Ask(sought.question(env.key, self.question_id(env), within).into()));
        Some(())
    }

    /// Moves the transaction and its dialog to the mapping from which a late response has come.
    pub(crate) fn follow_rebinding(
        &mut self,
        from: Peer,
        crossing: &mut Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let (old, _) = self.unanswered(env).filter(|(old, _)| is_rebound(*old, from, self))?;
        self.request_mut().to = Destination::Peer(from);
        if let Some(dialog) = crossing.dialog_mut(self.leg, self.fork) {
            dialog.flow = from.flow;
            dialog.at = dialog.at.map(|_| from.addr);
        }
        let text = format!("{} has taken a new way, from {old} to {from}", self.method());
        effects.push(Notice::effect("", env.key, NoticeKind::FlowMoved, text));
        Some(())
    }
}

impl Local {
    /// Takes the reply of the registrar, if this is one that such a request waits for.
    pub(crate) fn on_binding_reply(
        &self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let mut all = self.client_txs.iter().filter_map(|it| Some((it, it.unanswered(env)?.0)));
        let (client_tx, old) = all.find(|(it, _)| it.question_id(env) == replied.id)?;
        if let Found::At(found, _) = Found::read(replied)
            && is_rebound(old, found.peer, client_tx)
        {
            let (to, bytes) = (Destination::Peer(found.peer), client_tx.request().bytes.clone());
            effects.push(Effect::printed(to, bytes));
        }
        Some(())
    }
}

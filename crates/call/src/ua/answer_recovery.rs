//! Takes the 2xx to an INVITE to a user's phone that has made a new connection since it asked.
//!
//! An edge that has lost the connection tries the address of the Via (RFC 3261 §18.2.2), which a
//! NAT does not admit. Without an ACK the call would be hung up. So each repetition of the 2xx also
//! goes to the connection on which the same phone is registered now. The dialog follows the ACK.

use sip_message::Uri;

use super::flow_lookup::{Found, Sought};
use crate::io::input_output::Effect;
use crate::io::outbox::Outbox;
use crate::io::outside::{QuestionId, Replied};
use crate::message::destination::Destination;
use crate::message::flow::connected;
use crate::setting::Env;
use crate::state::call::Call;
use crate::state::local::Local;

impl Call {
    /// Asks the registrar for the phone whose 2xx has just been repeated.
    pub(crate) fn look_for_inviter(
        &self,
        id: u16,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let server_tx = self.local.server_tx(id)?;
        connected(&server_tx.unacknowledged.as_ref()?.response.to)?;
        let dialog = self.crossing.dialog(server_tx.leg?, server_tx.fork)?;
        let peer_flow = dialog.peer_flow.as_deref().filter(|flow| !flow.user.is_empty())?.clone();
        let contact = Uri::parse(&dialog.target).ok()?;
        // The answer may hold keys of SRTP, so a phone that only resembles this one will not do.
        let sought = Sought { peer_flow, contact, gone: Vec::new(), may_guess: false };
        let question = sought.question(env.key, question_id(id, env), env.setting.timers.t1);
        effects.push(Effect::Ask(question.into()));
        Some(())
    }
}

impl Local {
    /// Takes the reply of the registrar, if this is one that such a 2xx waits for.
    pub(crate) fn on_inviter_reply(
        &self,
        replied: &Replied,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<()> {
        let mut waiting = self.server_txs.iter().filter(|it| it.unacknowledged.is_some());
        let server_tx = waiting.find(|it| question_id(it.id, env) == replied.id)?;
        let response = &server_tx.unacknowledged.as_ref()?.response;
        let old = connected(&response.to)?;
        if let Found::At(found, _) = Found::read(replied)
            && found.peer != old
            && found.peer.transport == old.transport
        {
            let to = Destination::Peer(found.peer);
            effects.push(Effect::printed(to, response.bytes.clone()));
        }
        Some(())
    }
}

fn question_id(server_tx: u16, env: &Env<'_>) -> QuestionId {
    let parts = [&b"inviter"[..], &env.key.0, &server_tx.to_be_bytes()];
    QuestionId(env.setting.secret.call_key(&parts))
}

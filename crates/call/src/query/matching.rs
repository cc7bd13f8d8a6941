//! Which dialog or transaction a message belongs to (RFC 3261 §12.2.2, §17.1.3), by our tokens in
//! it.

use bytes::Bytes;
use servlet::Side;
use sip_message::{Method, Request, Response};
use vocab::{SiteId, Token, TokenKind};

use super::Known;
use crate::dialog::leg::Leg;
use crate::message::fields::{MAGIC, from_tag, to_tag};
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::client_transaction::{ClientTransaction, Purpose};
use crate::state::server_transaction::ServerTransaction;

impl Known<'_> {
    pub(crate) fn mint(&self, kind: TokenKind, site: SiteId, ordinal: u16) -> String {
        self.call.mint(kind, site, ordinal, &self.setting.secret)
    }

    pub(crate) fn tag(&self, site: SiteId, ordinal: u16) -> String {
        self.mint(TokenKind::Tag, site, ordinal)
    }

    pub(crate) fn call_id(&self, leg: &Leg) -> Bytes {
        self.call.call_id_of(leg, &self.setting.secret)
    }

    /// The leg and the fork that a request belongs to: "the Call-ID, local tag and remote tag of
    /// the dialog" (§12.2.2), of which the local tag is a token of ours.
    pub(crate) fn find_dialog(&self, request: &Request) -> Option<(u16, u16)> {
        let headers = &request.headers;
        let (to_tag, from_tag) = (to_tag(headers)?, from_tag(headers)?);
        let token: Token = self.setting.secret.read(&to_tag)?;
        let crossing = &self.call.crossing;
        if token.kind != TokenKind::Tag || token.key != self.call.key || token.salt != crossing.salt
        {
            return None;
        }
        let call_id = headers.call_id().ok()?;
        let mut legs = crossing.legs.iter().filter(|leg| leg.site == token.site);
        legs.find_map(|leg| {
            let mut dialogs = leg.dialogs.iter();
            let dialog = dialogs.find(|dialog| {
                dialog.local_tag == token.ordinal && dialog.remote_tag.as_ref() == Some(&from_tag)
            })?;
            (self.call_id(leg) == *call_id).then_some((leg.id, dialog.fork))
        })
    }

    /// Ordinal and salt of the branch, if it is one of this call's.
    pub(crate) fn branch_of(&self, response: &Response) -> Option<(u16, u32)> {
        let branch = response.headers.top_branch().ok()??;
        let token = self.setting.secret.read(branch.strip_prefix(MAGIC.as_bytes())?)?;
        let is_ours = token.kind == TokenKind::Branch && token.key == self.call.key;
        is_ours.then_some((token.ordinal, token.salt))
    }

    /// The INVITE whose 2xx this ACK acknowledges: "the sequence number of the CSeq header field in
    /// the ACK MUST be the same as the INVITE being acknowledged" (§13.2.2.4).
    pub(crate) fn accepted_invite(&self, ack: &Request) -> Option<u16> {
        let (leg, _) = self.find_dialog(ack)?;
        let cseq = ack.headers.cseq().ok()?.number;
        let mut server_txs = self.call.local.server_txs.iter();
        let server_tx = server_txs.find(|server_tx| {
            server_tx.leg.or_else(|| self.call.stale_leg_of(server_tx, self.setting)) == Some(leg)
                && server_tx.cseq == cseq
                && server_tx.is_invite()
                && server_tx.unacknowledged.is_some()
        })?;
        Some(server_tx.id)
    }

    /// The request of ours that a served one became.
    pub(crate) fn client_tx_for(&self, server_tx: u16) -> Option<usize> {
        let mut client_txs = self.call.local.client_txs.iter();
        client_txs.position(|client_tx| client_tx.purpose == Purpose::Relay { server_tx })
    }

    /// The fork that an INVITE of ours was answered by, or was sent on.
    pub(crate) fn dialog_of(&self, client_tx: &ClientTransaction) -> Option<u16> {
        if client_tx.is_in_dialog {
            return Some(client_tx.fork);
        }
        Some(self.call.crossing.leg(client_tx.leg)?.dialogs.first()?.fork)
    }
}

impl Call {
    /// The leg on which a request came, while its peer has yet to change its edge.
    pub(crate) fn stale_leg_of(
        &self,
        server_tx: &ServerTransaction,
        setting: &Setting,
    ) -> Option<u16> {
        let leg = self.crossing.legs.iter().find(|leg| {
            leg.dialogs[0].stale_target.is_some()
                && leg.dialogs[0].remote_tag.as_ref() == Some(&server_tx.from_tag)
                && self.call_id_of(leg, &setting.secret) == server_tx.call_id
        })?;
        Some(leg.id)
    }
}

/// Whether `leg` was begun by this request or a later one: a copy that outlived its transaction, at
/// this site or at the one that the call came from.
pub(crate) fn was_begun_by(leg: &Leg, request: &Request) -> bool {
    let headers = &request.headers;
    let (Ok(cseq), Ok(call_id)) = (headers.cseq(), headers.call_id()) else { return false };
    let remote = leg.dialogs.first();
    request.method == Method::Invite
        && leg.side == Side::Uas
        && leg.call_id.as_ref() == Some(call_id)
        && remote.is_some_and(|dialog| {
            dialog.remote_tag == from_tag(headers)
                && dialog.remote_cseq.is_some_and(|remote| cseq.number <= remote)
        })
}

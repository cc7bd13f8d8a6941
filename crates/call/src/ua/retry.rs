//! Sends a refused INVITE again when the refusal says how to mend it (RFC 3261 §8.1.3.5).

use sip_message::{HeaderName, Method, Response, StatusCode};

use crate::media::{codecs, profiles};
use crate::message::fields::{CSEQ_MAX, kept_request};
use crate::message::routing::Outgoing;
use crate::outgoing::Launch;
use crate::setting::rel100::{TAG, name_in, requires};
use crate::state::client_transaction::{Cancel, Purpose};
use crate::stepper::Stepper;
use crate::transaction::Packet;

impl Stepper<'_> {
    /// RFC 4028 §7.4: after a 422, "the UAC … MAY retry the request" with the Min-SE of the
    /// response, which must be longer than what was refused: this ends. A relayed offer is made
    /// again in another profile or with more codecs, and a callee that demands reliable responses
    /// gets them.
    pub(crate) fn ask_again(&mut self, index: usize, response: &Response) -> bool {
        let client_tx = &self.call.local.client_txs[index];
        let (id, purpose, fork) = (client_tx.leg, client_tx.purpose, client_tx.fork);
        let demanded = demanded(self, index, response);
        let is_mended = client_tx.cancel == Cancel::No
            && match response.status == StatusCode::SESSION_INTERVAL_TOO_SMALL {
                true => self.call.crossing.learn_min_se(id, response),
                false if demanded.is_some() => true,
                false => {
                    let client_tx = &mut self.call.local.client_txs[index];
                    let crossing = &mut self.call.crossing;
                    let setting = self.env.setting;
                    profiles::offer_after_all(client_tx, crossing, response)
                        .or_else(|| profiles::guess_again(client_tx, crossing, response.status))
                        .or_else(|| {
                            codecs::convert_after_all(client_tx, crossing, response.status, setting)
                        })
                        .is_some()
                }
            };
        if !is_mended {
            return false;
        }
        let Packet { to, bytes } = self.call.local.client_txs[index].request().clone();
        let Some(mut request) = kept_request(&bytes) else { return false };
        let Some(dialog) = self.call.crossing.dialog_mut(id, fork) else { return false };
        dialog.local_cseq = dialog.local_cseq.saturating_add(1).min(CSEQ_MAX);
        dialog.remote_tag = None;
        let cseq = dialog.local_cseq;
        let branch = self.call.fresh_branch();
        let headers = &mut request.headers;
        headers.set(HeaderName::Via, self.known().via(branch));
        headers.set(HeaderName::CSeq, format!("{cseq} INVITE"));
        headers.remove(&HeaderName::SessionExpires);
        headers.remove(&HeaderName::MinSe);
        self.known().propose_session(id, &Method::Invite, headers);
        if let Some(name) = demanded {
            name_in(headers, name);
        }
        self.call.local.client_txs[index].purpose = Purpose::Ending;
        let outgoing = Outgoing { request, to };
        self.launch(Launch { outgoing, branch, cseq, leg: id, fork, purpose, is_in_dialog: false });
        true
    }
}

/// The header in which an INVITE of ours has to name the extension, if a 421 demands it (RFC 3261
/// §21.4.16). A callee for which Supported was not enough gets Require.
pub(crate) fn demanded(step: &Stepper<'_>, index: usize, refusal: &Response) -> Option<HeaderName> {
    if refusal.status.code() != 421 || !requires(&refusal.headers) {
        return None;
    }
    let invite = kept_request(&step.call.local.client_txs[index].request().bytes)?;
    let mut names = [HeaderName::Supported, HeaderName::Require].into_iter();
    names.find(|name| !invite.headers.has_option_tag(name, TAG))
}

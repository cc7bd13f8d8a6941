//! A request for a `sips` URI travels over TLS on every hop, or fails with 480 (RFC 3261 §26.2.2,
//! RFC 5630 §5.3). That holds for every leg of its call, whichever URI an application dials.

use bytes::Bytes;
use sip_message::{HeaderName, Headers, StatusCode};
use vocab::Transport;

use crate::message::answer::Answer;
use crate::message::destination::Destination;
use crate::message::routing::Outgoing;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;

/// The answer to a request that has come, or would have to go on, without TLS.
pub(crate) fn refusal(setting: &Setting) -> Answer {
    let reason = Some(Bytes::from_static(b"SIPS Needs TLS On Every Hop"));
    let mut answer = Answer { reason, ..Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE) };
    let warning = format!("380 {} \"SIPS Not Allowed\"", setting.edge.host);
    answer.headers.push(HeaderName::parse(b"Warning"), warning);
    answer
}

/// Whether a caller has asked for it.
pub(crate) fn is_asked_for(crossing: &Crossing) -> bool {
    crossing.dialogs().any(|(_, dialog)| dialog.peer_flow.as_ref().is_some_and(|it| it.is_sips))
}

/// A request that is proxied need not have a dialog.
fn is_proxied(call: &Call, purpose: Purpose) -> bool {
    let Purpose::Proxy { server_tx } = purpose else { return false };
    let request = call.local.server_tx(server_tx).and_then(|it| it.request.as_ref());
    let scheme = request.and_then(|it| it.split(|byte| b" :".contains(byte)).nth(1));
    scheme.is_some_and(|it| it.eq_ignore_ascii_case(b"sips"))
}

/// Chooses TLS for a first request that needs it. `false`: its next hop has none.
pub(crate) fn secure(call: &Call, purpose: Purpose, outgoing: &mut Outgoing) -> bool {
    let Outgoing { request, to } = outgoing;
    if !request.uri.is_sips() && !is_asked_for(&call.crossing) && !is_proxied(call, purpose) {
        return true;
    }
    if request.uri.is_sips() && !matches!(purpose, Purpose::Proxy { .. }) {
        raise_contact(&mut request.headers);
    }
    match to {
        Destination::Peer(peer) => peer.transport.is_secure(),
        Destination::Host { choice, .. } => {
            choice.transport.get_or_insert(Transport::Tls).is_secure()
        }
    }
}

/// RFC 3261 §8.1.1.8, §12.1.1: where the Request-URI is a `sips` URI, so is the Contact.
pub(crate) fn raise_contact(headers: &mut Headers) {
    if let Some(rest) = headers.get(&HeaderName::Contact).and_then(|it| it.strip_prefix(b"<sip:")) {
        headers.set(HeaderName::Contact, [b"<sips:", rest].concat());
    }
}

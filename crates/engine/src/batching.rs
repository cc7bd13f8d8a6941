//! Which turns may begin together, where a partition has several replicas (decision 54).
//!
//! Their commands then share frames, and a 180 shares its put with a 200 that follows at once.

use sip_message::{Message, Method};

use crate::arrival::{Arrival, Kind};

/// Whether a message is an ACK, a provisional response without early media, or a response to BYE.
pub(crate) fn is_unawaited(arrival: &Arrival) -> bool {
    match arrival.sip() {
        Some((Message::Request(request), _)) => {
            arrival.kind == Kind::Ack && request.body.is_empty()
        }
        Some((Message::Response(response), _)) => {
            response.status.is_provisional() && response.body.is_empty()
                || response.headers.cseq().is_ok_and(|it| it.method == Method::Bye)
        }
        None => false,
    }
}

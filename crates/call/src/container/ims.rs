//! What becomes of a request of an IMS core that no application has taken (3GPP TS 24.229 §5.7).
//!
//! The IMS core sends a request with two Routes, ours and its own, and goes on with the
//! subscriber's next service when the request comes back. So the request is sent back to the core,
//! whatever the routes of `[b2bua]` say: Rehome acts as a B2BUA for a call (§5.7.5), and as a proxy
//! for any other request (§5.7.4).

use interface::Ims;
use servlet::{Decision, OutboundLeg, Reply};
use sip_message::{HeaderName, Method, Request, StatusCode};

use crate::message::header_rules::Edit;
use crate::message::routing::TargetRoute;
use crate::outgoing::new_leg::NewLeg;
use crate::roles::proxy::{self, Forwarding};
use crate::setting::{self, FIRST_NAMED, number_of};
use crate::state::server_transaction::ServerTransaction;
use crate::stepper::Stepper;

const CHARGING_VECTOR: &str = "P-Charging-Vector";

/// Serves a first request in place of a built-in servlet, if it is one of these. Says whether.
pub(crate) fn serves(
    step: &mut Stepper<'_>,
    servlet: u16,
    server_tx: u16,
    request: &Request,
) -> bool {
    if servlet >= FIRST_NAMED || !Ims::is_in(&request.headers) {
        return false;
    }
    if request.method == Method::Register {
        step.decide(server_tx, request, Decision::Respond(noted(request)), NewLeg::default());
        return true;
    }
    let back = step.known().next_route(server_tx, request);
    let Some(to) = back.filter(|_| servlet == number_of("b2bua")) else { return false };
    if request.method == Method::Invite {
        step.decide(
            server_tx,
            request,
            Decision::BackToBack(OutboundLeg::new(request.uri.clone())),
            NewLeg { aimed_at: step.aimed_at.clone(), ..NewLeg::default() },
        );
        return true;
    }
    let Some(served) = step.call.local.server_tx_mut(server_tx) else {
        return false;
    };
    served.request = Some(request.print());
    let way = TargetRoute { to, path: Vec::new(), is_behind_nat: false, peer_flow: None };
    let (application, targets) = ("b2bua".into(), vec![(request.uri.clone(), way)]);
    let order = Forwarding { application, targets, edits: Vec::new(), stay: false };
    proxy::begin(step, server_tx, request, order);
    true
}

/// Whether a request that we have proxied comes again for the core's next service, as it does for
/// its callee after its caller. That is no loop (RFC 3261 §6, "Spiral"), and Max-Forwards ends one.
pub(crate) fn spirals(earlier: &ServerTransaction, request: &Request) -> bool {
    earlier.application == setting::PROXY && Ims::is_in(&request.headers)
}

/// The answer to a third-party REGISTER (§5.7.1.1). The Contact is the core's, so nothing is bound.
fn noted(register: &Request) -> Reply {
    let mut reply = Reply::new(StatusCode::OK);
    for name in [HeaderName::Expires, HeaderName::parse(CHARGING_VECTOR.as_bytes())] {
        if let Some(value) = register.headers.get(&name) {
            reply = reply.with(name, value.clone());
        }
    }
    reply
}

/// Lets an INVITE that is no copy of the caller's `first` request be charged with it (§5.7.5.1).
pub(crate) fn charging_vector(first: &Request) -> Option<Edit> {
    let value = first.headers.get(&HeaderName::parse(CHARGING_VECTOR.as_bytes()))?;
    let edit = || Edit { name: CHARGING_VECTOR.into(), value: Some(value.clone()) };
    Ims::is_in(&first.headers).then(edit)
}

//! One node between two phones, and what the tests of the packages do with such phones.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{HeaderName, Method, Request};
use user_agent::Dialog;

use super::script::PATIENCE;
use crate::harness::config::{self, Intake};
use crate::harness::pair::{End, Pair};
use crate::harness::process::{Node, has_nothing_at_risk};
use crate::harness::stage::Stage;
use crate::harness::two_sites::{TwoSites, whole_site};
use crate::harness::wait_for;

pub(super) const T1: Duration = Duration::from_millis(500);
/// Keeps a busy machine from counting as a server that is away.
pub(super) const PATIENT: &str = "within_ms = 30000\n";

/// Site `id` with these sections, whose route leads to the callee at `callee`.
pub(super) fn start(stage: &Stage, id: u16, callee: SocketAddr, sections: &str) -> (Node, Pair) {
    let edge = stage.address();
    let sip = config::sip(edge, &Intake::Listen(edge), callee, 500);
    let node = whole_site(stage, id, stage.address(), &sip, sections).serving();
    (node, Pair::new(stage, callee, edge, T1))
}

/// The caller calls the user `to` as the user `from`.
pub(super) fn dial(pair: &mut Pair, from: &str, to: &str) -> Dialog {
    let [from, to] = [from, to].map(|user| format!("sip:{user}@example.com"));
    pair.caller.dial(&from, &to)
}

/// The next request of this method at one end.
pub(super) fn hear(pair: &mut Pair, end: End, method: &Method) -> Request {
    let heard = pair.try_wait(end, &method.as_str(), PATIENCE, |it| it.request(method).is_some());
    heard.expect("the request comes").request(method).expect("it was asked for").clone()
}

/// The same, answered with 200.
pub(super) fn accept(pair: &mut Pair, end: End, method: &Method) -> Request {
    let request = hear(pair, end, method);
    pair.end(end).respond(&request, 200);
    request
}

/// The next final status that the caller gets for a request of this method.
pub(super) fn status(pair: &mut Pair, method: &Method) -> u16 {
    let heard = pair.try_wait(End::Caller, "a final response", PATIENCE, |heard| {
        heard.response(method).is_some_and(|response| response.status.is_final())
    });
    heard.expect("it is answered").response(method).expect("it was asked for").status.code()
}

/// Waits until something is so, while the phones go on answering repetitions.
pub(super) fn wait_until(pair: &mut Pair, what: &str, mut is_so: impl FnMut() -> bool) {
    wait_for(what, PATIENCE, || {
        pair.turn();
        is_so().then_some(())
    });
}

pub(super) fn subject(request: &Request) -> String {
    let value = request.headers.get(&HeaderName::parse(b"Subject"));
    String::from_utf8_lossy(value.expect("it has a Subject")).into_owned()
}

/// Kills site 1 once all its calls have crossed, and sends them to site 2.
pub(super) fn lose_site_1(sites: &mut TwoSites, pair: &mut Pair, calls: u64) {
    wait_until(pair, "nothing at risk", || {
        sites.one.try_status().is_some_and(|status| has_nothing_at_risk(&status))
    });
    // A balancer on a busy machine may have sent a few calls to site 2 in the first place.
    sites.two.wait_until("has every call", PATIENCE, |status| {
        let copies = status.calls_dormant.get(&1).copied().unwrap_or_default();
        status.inbox_batches == 0 && copies + status.calls_active == calls
    });
    sites.lose_site_1();
}

//! Makes sure that a BYE ends the far leg, whatever the party that hung up has written into it.
//!
//! The CDR is closed at once, so a BYE that is lost or refused for a copied header or body would
//! leave a call that nobody pays for. Such a BYE is sent again with nothing but its dialog.

use sip_message::{CSeq, HeaderName, Method, Request, Response};

use crate::b2bua::{CSEQ_MAX, Launch};
use crate::compose::{MAX_FORWARDS, Outgoing};
use crate::local::{ClientMachine, Purpose};
use crate::step::{Stepper, kept_request};
use crate::transaction::client::State;

/// A larger BYE is made plain at once. ISUP and the statistics of a call need far less.
const BYTES_MAX: usize = 8_192;

/// Makes a BYE plain if it is too large. `false`: it is proxied, and still too large.
pub(super) fn fit(bye: &mut Request, purpose: Purpose) -> bool {
    let fits = |bye: &Request| {
        bye.body.len() + bye.headers.iter().map(|(_, it)| it.len()).sum::<usize>() <= BYTES_MAX
    };
    fits(bye) || {
        make_plain(bye, true);
        fits(bye) || !matches!(purpose, Purpose::Proxy { .. })
    }
}

/// Returns whether that has changed it.
fn make_plain(bye: &mut Request, keeps_credentials: bool) -> bool {
    use HeaderName::{Authorization, CSeq, CallId, From, ProxyAuthorization, Route, To, Via};
    bye.headers.remove(&HeaderName::ContentLength);
    let lines = bye.headers.len();
    bye.headers.retain(|name, _| {
        matches!(name, Via | Route | From | To | CallId | CSeq | HeaderName::MaxForwards)
            || keeps_credentials && matches!(name, Authorization | ProxyAuthorization)
    });
    let had_body = !std::mem::take(&mut bye.body).is_empty();
    had_body || bye.headers.len() < lines
}

/// Lets a plain BYE take the place of one that has gone without an answer for 7 T1. Its transaction
/// ends when the first one would have ended.
pub(crate) fn on_silence(step: &mut Stepper<'_>, index: usize) -> Option<()> {
    let (now, timers) = (step.now, &step.setting.timers);
    let ClientMachine::Other(machine) = &step.call.local.askings.get(index)?.machine else {
        return None;
    };
    let State::Trying { give_up_at, .. } = machine.state else { return None };
    let is_late = give_up_at + timers.t1 * 7 <= now + timers.patience() && now < give_up_at;
    if machine.key.method != Method::Bye || !is_late {
        return None;
    }
    let mut bye = kept_request(&machine.request.bytes)?;
    let branch = make_plain(&mut bye, true).then(|| step.fresh_branch())?;
    bye.headers.pop_via();
    bye.headers.push_front(HeaderName::Via, step.known().via(branch));
    let asking = &mut step.call.local.askings[index];
    // The first BYE may have arrived, and a new transaction needs a higher number (RFC 3261
    // §12.2.1.1). The numbers of a proxied dialog are the phone's.
    if !matches!(asking.purpose, Purpose::Proxy { .. }) {
        asking.cseq = asking.cseq.saturating_add(1).min(CSEQ_MAX);
        let cseq = CSeq { number: asking.cseq, method: Method::Bye };
        bye.headers.set(HeaderName::CSeq, cseq.print());
    }
    if let ClientMachine::Other(machine) = &mut asking.machine {
        machine.begin_anew(branch, bye.print(), now, timers);
    }
    step.send(step.call.local.askings[index].request().clone());
    Some(())
}

/// Sends a plain BYE after the refusal of one that was not. A proxy leaves that to the phone.
pub(crate) fn on_refusal(step: &mut Stepper<'_>, index: usize, refusal: &Response) -> Option<()> {
    let asking = step.call.local.askings.get(index)?;
    if *asking.method() != Method::Bye
        || matches!(asking.purpose, Purpose::Proxy { .. })
        || matches!(refusal.status.code(), 401 | 407 | 481)
    {
        return None;
    }
    let mut request = kept_request(&asking.request().bytes)?;
    // Our own credentials come back with each challenge, so they are no reason to try again.
    let has_ours = asking.login.as_ref().is_some_and(|login| login.rounds > 0);
    let has_fewer_hops = request.headers.max_forwards().ok().flatten() != Some(MAX_FORWARDS);
    if !make_plain(&mut request, has_ours) && !has_fewer_hops {
        return None;
    }
    make_plain(&mut request, false);
    let (to, cseq) = (asking.request().to.clone(), asking.cseq.saturating_add(1).min(CSEQ_MAX));
    let branch = step.fresh_branch();
    request.headers.set(HeaderName::Via, step.known().via(branch));
    request.headers.set(HeaderName::MaxForwards, MAX_FORWARDS.to_string());
    request.headers.set(HeaderName::CSeq, CSeq { number: cseq, method: Method::Bye }.print());
    let (outgoing, purpose) = (Outgoing { request, to }, Purpose::Ending);
    step.launch(Launch { outgoing, branch, cseq, leg: 0, fork: 0, purpose, is_in_dialog: true });
    Some(())
}

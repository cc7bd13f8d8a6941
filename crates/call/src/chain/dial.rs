//! Begins the legs that a callback has planned. That waits until the callback is over, because the
//! INVITE depends on the leg's link and headers, which may be named after `dial`.

use bytes::Bytes;
use interface::{CALLER, NEXT};
use servlet::Side;
use sip_message::{HeaderName, NameAddr, StatusCode};

use super::state::{End, First, To};
use super::valid::Callee;
use super::{Chain, NO_SERVLET};
use crate::compose::{Answer, MAX_FORWARDS};
use crate::headers::Edit;
use crate::{link, proxy};

/// RFC 3323 §4.1.1.3.
pub(super) const ANONYMOUS: &[u8] = b"<sip:anonymous@anonymous.invalid>";

/// What becomes of a leg that is [`To::Planned`].
pub(super) enum Plan {
    Dial(Box<Callee>),
    Next { leaves: bool },
    Proxy { to: Vec<Callee>, stay: bool },
}

/// The headers of an INVITE that replaces a dialog. A callee that cannot do that is to refuse it,
/// and not to ring.
fn replacing(callee: &Callee) -> Vec<Edit> {
    let Some(dialog) = callee.replaces.clone() else { return Vec::new() };
    let headers = [("Replaces", dialog), ("Require", "replaces".into())];
    headers.map(|(name, value)| Edit { name: name.into(), value: Some(value) }).into()
}

/// Writes the caller's request as if it had named the callee's dialog itself.
fn aim(request: &mut sip_message::Request, callee: &Callee) {
    crate::headers::apply(&replacing(callee), &mut request.headers);
    request.uri = callee.outbound.target.clone();
    request.headers.remove(&HeaderName::Route);
    for route in &callee.way.path {
        request.headers.push(HeaderName::Route, route.clone());
    }
}

impl Chain<'_, '_> {
    pub(super) fn carry_out(&mut self, at: usize, name: &str, plan: Plan) {
        if self.member(at).end(name).is_none_or(|end| end.to != To::Planned) {
            return;
        }
        let begun = match plan {
            Plan::Dial(callee) => self.dial(at, name, &callee),
            Plan::Next { leaves } => self.pass_on(at, leaves),
            Plan::Proxy { to, stay } => self.proxy(at, to, stay),
        };
        if begun.is_none() {
            self.failed(at, name, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
        }
    }

    fn dial(&mut self, at: usize, name: &str, callee: &Callee) -> Option<()> {
        let member = &self.all.members[at];
        let (edits, partners) = (member.edits_of(name), member.partners(name));
        let uri = &callee.outbound.target;
        let has_offer = member.first.as_ref().is_some_and(|first| first.answered.is_empty());
        let leg = if partners == [CALLER] && member.is_open(CALLER) && has_offer {
            let first = First { edits: edits.clone(), ..member.first.clone()? };
            let mut request = self.first_request(&first)?;
            if self.lacks_extension(first.serving, &request) {
                return None;
            }
            request.headers.set(HeaderName::To, NameAddr::new(callee.called.clone()).print());
            if let Some(from) = &callee.from {
                request.headers.set(HeaderName::From, from.clone());
            }
            self.step.aimed_at = first.aimed_at;
            if callee.replaces.is_some() {
                aim(&mut request, callee);
                self.step.aimed_at = Some(callee.way.to.clone());
            }
            self.step.open_callee(
                first.serving,
                &request,
                callee.outbound.clone(),
                Some(&callee.way),
            )?
        } else {
            let shown = partners.first().map_or(CALLER, String::as_str);
            let phone = self.all.phones(at, shown).first().copied();
            let from = phone.and_then(|leg| self.step.call.crossing.leg(leg));
            let from = from.map(|leg| crate::identity::withheld(leg).unwrap_or(leg.remote.clone()));
            let from = callee.from.clone().or(from);
            let from = from.unwrap_or(Bytes::from_static(ANONYMOUS));
            let forwards = member
                .first
                .as_ref()
                .map_or(Some(MAX_FORWARDS), |it| it.forwards.checked_sub(1))?;
            let first = member.first.as_ref().filter(|_| shown == CALLER);
            let first = first.and_then(|first| self.first_request(first));
            let mut edits = crate::identity::asserted(first.as_ref(), &edits);
            edits.extend(replacing(callee));
            link::call_without_offer(
                self.step,
                [uri, &callee.called],
                &callee.way,
                from,
                &edits,
                forwards,
            )?
        };
        let made = self.step.call.crossing.leg_mut(leg)?;
        (made.application, made.edits) = (NO_SERVLET, edits);
        let end = self.member(at).end_mut(name)?;
        (end.to, end.uri) = (To::Leg { leg }, uri.as_bytes().clone());
        let payer = self.bill_unless_billed(at, leg);
        // In a call that a program began, the first leg pays for the next one that is dialled.
        let payer = self.step.call.crossing.leg_mut(payer);
        let payer = payer.filter(|payer| payer.id != leg && payer.side == Side::Uac);
        if let Some(bill) =
            payer.and_then(|payer| payer.bill.as_mut()).filter(|it| it.dialled.is_empty())
        {
            bill.dialled = uri.as_bytes().clone();
        }
        Some(())
    }

    /// The leg whose end is written down for the call of this member.
    pub(super) fn billed(&self, at: usize) -> Option<u16> {
        let origin = Some(self.all.members[at].origin);
        let legs = self.step.call.crossing.legs.iter();
        let mut billed = legs.filter(|leg| leg.bill.as_ref().is_some_and(|it| it.origin == origin));
        billed.find(|leg| leg.state != crate::crossing::LegState::Leaving).map(|leg| leg.id)
    }

    /// A call without a caller is written down with this leg. Returns the leg that is.
    pub(super) fn bill_unless_billed(&mut self, at: usize, id: u16) -> u16 {
        if let Some(billed) = self.billed(at) {
            return billed;
        }
        let (member, now) = (&self.all.members[at], self.step.now);
        if let Some(leg) = self.step.call.crossing.leg_mut(id) {
            leg.note_answered((!leg.is_opening_callee()).then_some(now), self.step.setting);
            let bill = leg.bill.get_or_insert_default();
            (bill.origin, bill.begun_at) = (Some(member.origin), Some(now));
            bill.payer = member.payer.clone();
        }
        id
    }

    fn proxy(&mut self, at: usize, to: Vec<Callee>, stay: bool) -> Option<()> {
        let member = &self.all.members[at];
        let first = First { edits: member.edits_of(NEXT), ..member.first.clone()? };
        let caller = member.end(CALLER)?.to;
        // A proxy could not answer the challenges of a trunk.
        let has_trunk =
            to.iter().any(|it| crate::trunk::at(self.step.setting, &it.way.to).is_some());
        if caller == To::Request
            || matches!(caller, To::Leg { .. }) && self.may_leave(at) && !has_trunk
        {
            let request = self.first_request(&first)?;
            let targets: Vec<_> = to.into_iter().map(|it| (it.outbound.target, it.way)).collect();
            let member = self.member(at);
            member.remove(CALLER);
            member.remove(NEXT);
            let order = proxy::Order {
                application: member.name.clone(),
                targets,
                edits: first.edits,
                stay,
            };
            proxy::begin(self.step, first.serving, &request, order);
            return Some(());
        }
        self.member(at).remove(NEXT);
        for (index, callee) in to.into_iter().enumerate() {
            let name = format!("proxy-{}", index + 1);
            let member = self.member(at);
            member.edits.retain(|(leg, _)| *leg != name);
            member.edits.extend(first.edits.iter().map(|edit| (name.clone(), edit.clone())));
            member.ends.push(End::calling(&name, To::Planned, None));
            member.links.push((CALLER.into(), name.clone()));
            self.carry_out(at, &name, Plan::Dial(Box::new(callee)));
        }
        Some(())
    }
}

//! Begins the legs that a callback has planned. That waits until the callback is over, because the
//! INVITE depends on the leg's link and headers, which may be named after `dial`.

use bytes::Bytes;
use interface::{CALLER, NEXT};
use servlet::Side;
use sip_message::{HeaderName, Method, NameAddr, StatusCode, Uri};
use telephone::Number;

use super::Chain;
use super::parties::Parties;
use crate::container::identity;
use crate::dialog::leg::{self, LegState};
use crate::io::valid::Callee;
use crate::message::answer::Answer;
use crate::message::fields::MAX_FORWARDS;
use crate::message::header_rules::{self, Edit};
use crate::outgoing::new_leg::{NewLeg, Routed};
use crate::outgoing::trunk;
use crate::roles::proxy::{self, Forwarding};
use crate::roles::third_party;
use crate::setting::{Env, NO_SERVLET, number_of};
use crate::state::chain::{Applications, End, First, To};
use crate::state::crossing::Crossing;

/// RFC 3323 §4.1.1.3.
pub(super) const ANONYMOUS: &[u8] = b"<sip:anonymous@anonymous.invalid>";

/// What becomes of a leg that is [`To::Planned`].
pub(super) enum Plan {
    Dial(Box<Callee>),
    /// A number for the routes, where no hairpin leads to them.
    Route(Box<Callee>),
    Next {
        leaves: bool,
    },
    AfterPrompts,
    Proxy {
        to: Vec<Callee>,
        stay: bool,
    },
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
    header_rules::apply(&replacing(callee), &mut request.headers);
    request.uri = callee.outbound.target.clone();
    request.headers.remove(&HeaderName::Route);
    for route in &callee.way.path {
        request.headers.push(HeaderName::Route, route.clone());
    }
}

fn privacy_of(leg: &leg::Leg) -> Option<Edit> {
    leg.withholds_number().then(|| Edit { name: "Privacy".into(), value: Some("id".into()) })
}

pub(super) fn shown_as(leg: &leg::Leg, env: &Env<'_>) -> Bytes {
    if !leg.connected.is_empty() {
        return leg.connected.clone();
    }
    leg::withheld(leg).or_else(|| with_plus(leg, env)).unwrap_or(leg.remote.clone())
}

/// The address of a trunk's caller, with the number as admission has read it from the `format`.
fn with_plus(leg: &leg::Leg, env: &Env<'_>) -> Option<Bytes> {
    let (format, plan) =
        trunk::named(env.setting, leg.identity()?.peer.as_ref()?.as_bytes())?.format?;
    let mut address = NameAddr::parse(&leg.remote).ok()?;
    let number = Number::in_uri(&address.uri, plan)?.sent_as(format);
    address.uri = telephone::with_number(&address.uri, &number.canonical())?;
    Some(address.print())
}

impl Parties<'_, '_> {
    /// Describes the leg `name`, which shows `mask` as its caller if there is one.
    fn new_leg(&mut self, at: usize, name: &str, callee: &Callee, mask: Option<&Uri>) -> NewLeg {
        let call = &*self.call;
        let setting = self.env.setting;
        let mut dials_as = self.all.members[at].identity_for(callee, call, setting).map(Box::new);
        let billed = self.all.cdr_leg(at, &call.crossing);
        let admitted = billed.and_then(|leg| call.crossing.leg(leg)?.identity());
        let cause = self.all.member(at).cause_of(name, callee, admitted, &call.local, setting);
        if let Some(identity) = &mut dials_as {
            if let Some(cause) = &cause {
                identity.liability = cause.identity.liability.clone();
            }
            if let Some(mask) = mask {
                identity.asserted = Some(mask.to_string());
            }
        }
        NewLeg { cause, dials_as, masks_caller: mask.is_some(), ..NewLeg::default() }
    }
}

impl Chain<'_, '_> {
    pub(super) fn carry_out(&mut self, at: usize, name: &str, plan: Plan) {
        if self.all.member(at).end(name).is_none_or(|end| end.to != To::Planned) {
            return;
        }
        let begun = match plan {
            Plan::Dial(callee) => self.dial(at, name, &callee, None),
            // No hairpin leads to a tenant that is gone, and these routes are the operator's own.
            Plan::Route(_) if self.all.own_tenant(at, self.step.env.setting).is_some() => {
                return self.failed(at, name, Answer::new(StatusCode::NOT_FOUND));
            }
            Plan::Route(callee) => {
                let request =
                    sip_message::Request::new(Method::Invite, callee.outbound.target.clone());
                let (decision, asked) =
                    self.step.consult(number_of("b2bua"), None, |routes, cx| {
                        routes.on_initial_request(cx, &request)
                    });
                let Some(Plan::Dial(callee)) = super::numbers::routed(callee, decision) else {
                    return self.failed(at, name, Answer::new(StatusCode::NOT_FOUND));
                };
                self.dial(at, name, &callee, Some(asked.routed))
            }
            Plan::Next { leaves } => self.pass_on(at, leaves),
            Plan::AfterPrompts => Some(()),
            Plan::Proxy { to, stay } => self.proxy(at, to, stay),
        };
        if begun.is_none() {
            self.failed(at, name, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
        }
    }

    fn dial(
        &mut self,
        at: usize,
        name: &str,
        callee: &Callee,
        routed: Option<Routed>,
    ) -> Option<()> {
        let mask = &self.all.mask_of(at, name, callee, &self.step.call.crossing);
        let mut new = NewLeg { routed, ..self.parties().new_leg(at, name, callee, mask.as_ref()) };
        let member = &self.all.members[at];
        let (edits, partners) = (member.edits_of(name), member.partners(name));
        let uri = &callee.outbound.target;
        let has_offer = member.first.as_ref().is_some_and(|first| first.answered.is_empty());
        let leg = if partners == [CALLER] && member.is_open(CALLER) && has_offer {
            let first = First { edits: edits.clone(), ..member.first.clone()? };
            let mut request = first.request(&self.step.call.local, self.step.env.setting)?;
            if self.lacks_extension(first.server_tx, &request) {
                return None;
            }
            request.headers.set(HeaderName::To, NameAddr::new(callee.called.clone()).print());
            if let Some(from) = &callee.from {
                request.headers.set(HeaderName::From, from.clone());
            }
            if let Some(mask) = mask {
                identity::mask(&mut request, mask, &edits);
            }
            new.aimed_at = first.aimed_at;
            if callee.replaces.is_some() {
                aim(&mut request, callee);
                new.aimed_at = Some(callee.way.to.clone());
            }
            let outbound = callee.outbound.clone();
            self.step.open_callee(first.server_tx, &request, outbound, Some(&callee.way), new)?
        } else {
            let shown = partners.first().map_or(CALLER, String::as_str);
            let phone = self.all.phones(at, shown).first().copied();
            let from = phone.and_then(|leg| self.step.call.crossing.leg(leg));
            let privacy = from.filter(|_| callee.from.is_none()).and_then(privacy_of);
            let from = from.map(|leg| shown_as(leg, &self.step.env));
            let from = callee.from.clone().or(from);
            let from = from.unwrap_or(Bytes::from_static(ANONYMOUS));
            let forwards = member
                .first
                .as_ref()
                .map_or(Some(MAX_FORWARDS), |it| it.forwards.checked_sub(1))?;
            let first = member.first.as_ref().filter(|_| shown == CALLER);
            let mut first =
                first.and_then(|first| first.request(&self.step.call.local, self.step.env.setting));
            if let (Some(first), Some(mask)) = (&mut first, mask) {
                identity::mask(first, mask, &[]);
            }
            let mut edits = identity::asserted(first.as_ref(), &edits);
            edits.splice(..0, privacy);
            edits.extend(replacing(callee));
            let uris = [uri, &callee.called];
            third_party::call(self.step, uris, &callee.way, (from, phone), &edits, forwards, new)?
        };
        let made = self.step.call.crossing.leg_mut(leg)?;
        (made.application, made.edits) = (NO_SERVLET, edits);
        let end = self.all.member(at).end_mut(name)?;
        (end.to, end.uri) = (To::Leg { leg }, uri.as_bytes().clone());
        self.all.bill(at, leg, uri, &mut self.step.call.crossing, &self.step.env);
        Some(())
    }

    fn proxy(&mut self, at: usize, to: Vec<Callee>, stay: bool) -> Option<()> {
        let member = &self.all.members[at];
        let first = First { edits: member.edits_of(NEXT), ..member.first.clone()? };
        let caller = member.end(CALLER)?.to;
        // A proxy could not answer the challenges of a trunk.
        let has_trunk = to.iter().any(|it| trunk::at(self.step.env.setting, &it.way.to).is_some());
        if caller == To::Request
            || matches!(caller, To::Leg { .. })
                && self.all.may_leave(at, &self.step.call.crossing)
                && !has_trunk
        {
            let request = first.request(&self.step.call.local, self.step.env.setting)?;
            let targets: Vec<_> = to.into_iter().map(|it| (it.outbound.target, it.way)).collect();
            let member = self.all.member(at);
            member.remove(CALLER);
            member.remove(NEXT);
            let order =
                Forwarding { application: member.name.clone(), targets, edits: first.edits, stay };
            let hears = stay && !self.all.hears_nothing(at, self.step.env.setting);
            let route = proxy::begin(self.step, first.server_tx, &request, order);
            self.all.member(at).proxies = route.filter(|_| hears);
            return Some(());
        }
        self.all.member(at).remove(NEXT);
        for (index, callee) in to.into_iter().enumerate() {
            let name = format!("proxy-{}", index + 1);
            let member = self.all.member(at);
            member.edits.retain(|(leg, _)| *leg != name);
            member.edits.extend(first.edits.iter().map(|edit| (name.clone(), edit.clone())));
            member.ends.push(End::calling(&name, To::Planned, None));
            member.links.push((CALLER.into(), name.clone()));
            self.carry_out(at, &name, Plan::Dial(Box::new(callee)));
        }
        Some(())
    }
}

impl Applications {
    /// The URI of a `caller_id` that hides the party whom the leg `name` is dialled for.
    fn mask_of(&self, at: usize, name: &str, callee: &Callee, crossing: &Crossing) -> Option<Uri> {
        if self.members[at].is_built_in() {
            return None;
        }
        let caller_id = NameAddr::parse(callee.from.as_ref()?).ok()?;
        let partners = self.members[at].partners(name);
        let phones = self.phones(at, partners.first().map_or(CALLER, String::as_str));
        let party = phones.first().and_then(|leg| crossing.leg(*leg));
        party.is_none_or(|party| identity::is_mask(&caller_id, party)).then_some(caller_id.uri)
    }

    /// Notes a dialled leg for the CDR of its call.
    fn bill(&mut self, at: usize, leg: u16, uri: &Uri, crossing: &mut Crossing, env: &Env<'_>) {
        let payer = self.ensure_cdr(at, leg, crossing, env);
        // In a call that a program began, the first leg pays for the next one that is dialled.
        let payer = crossing.leg_mut(payer);
        let payer = payer.filter(|payer| payer.id != leg && payer.side == Side::Uac);
        if let Some(cdr) =
            payer.and_then(|payer| payer.cdr.as_mut()).filter(|it| it.dialled.is_empty())
        {
            cdr.dialled = uri.as_bytes().clone();
        }
    }

    /// The leg whose end is written down for the call of this member.
    pub(super) fn cdr_leg(&self, at: usize, crossing: &Crossing) -> Option<u16> {
        let origin = Some(self.members[at].origin);
        let legs = crossing.legs.iter();
        let mut cdr_leg = legs.filter(|leg| leg.cdr.as_ref().is_some_and(|it| it.origin == origin));
        cdr_leg.find(|leg| leg.state != LegState::Leaving).map(|leg| leg.id)
    }

    /// A call without a caller is written down with this leg. Returns the leg that is.
    pub(super) fn ensure_cdr(
        &mut self,
        at: usize,
        id: u16,
        crossing: &mut Crossing,
        env: &Env<'_>,
    ) -> u16 {
        if let Some(cdr_leg) = self.cdr_leg(at, crossing) {
            return cdr_leg;
        }
        let (member, now) = (&self.members[at], env.now);
        if let Some(leg) = crossing.leg_mut(id) {
            leg.note_answered((!leg.is_opening_callee()).then_some(now), env.setting);
            let cdr = leg.cdr.get_or_insert_default();
            (cdr.origin, cdr.begun_at) = (Some(member.origin), Some(now));
            cdr.payer = member.payer.clone();
        }
        id
    }
}

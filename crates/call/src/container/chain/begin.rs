//! How the first request of a call passes from one application to the next, and after the last
//! one to a servlet.

use bytes::Bytes;
use interface::host::Part;
use interface::identity::{Identity, OFFICE};
use interface::protocol::Happened;
use interface::{CALLER, EventKind, NEXT};
use sip_message::{Method, Request, StatusCode, Uri};
use vocab::Peer;

use super::{Chain, hairpin};
use crate::container::identity;
use crate::io::outside::{CallId, Notice, NoticeKind};
use crate::io::valid;
use crate::message::answer::Answer;
use crate::message::fields::{MAX_FORWARDS, kept_request};
use crate::message::header_rules;
use crate::outgoing::hairpin::REPLACES;
use crate::outgoing::stir_shaken;
use crate::setting::extensions::unsupported;
use crate::setting::{NO_SERVLET, Setting, number_of};
use crate::state::chain::{Applications, End, First, Member, OpenKind, To};
use crate::state::crossing::Crossing;
use crate::state::local::Local;
use crate::state::news::Decided;

/// Members of one record, those of calls that have ended and still have events to hear included.
pub(super) const MEMBERS_MAX: usize = 32;

/// A first request on its way to the next application.
struct Offer {
    first: First,
    origin: u32,
    /// What the id of the next member is made of.
    seed: u64,
    /// Who waits for the answer.
    from: To,
}

impl Chain<'_, '_> {
    pub(super) fn begin(&mut self, server_tx: u16, request: &Request) {
        let setting = self.step.env.setting;
        let branch = request.headers.top_branch().ok().flatten().unwrap_or_default();
        let Some(served) = self.step.call.local.server_tx_mut(server_tx) else { return };
        served.request = Some(request.print());
        let seed = setting.secret.authenticate(&[b"call", &branch, &served.cseq.to_be_bytes()]);
        let (origin, is_hairpin) = (origin_of(seed), served.peer().is_some_and(Peer::is_hairpin));
        let mut from = To::Request;
        if request.method == Method::Invite {
            let leg = self.step.open_caller(server_tx, request);
            let Some(leg) = leg.and_then(|leg| self.step.call.crossing.leg_mut(leg)) else {
                return self.step.respond(server_tx, Answer::new(StatusCode::BAD_REQUEST));
            };
            leg.is_steered = true;
            leg.is_early = setting
                .takers(&request.method)
                .any(|it| setting.early.contains(&number_of(&it.name)));
            leg.cdr.get_or_insert_default().origin = Some(origin);
            from = To::Leg { leg: leg.id };
        }
        let mut rest = setting.chain_for(request);
        if is_hairpin && let Some(identity) = Identity::of(&request.headers) {
            if let (To::Leg { leg }, Some(REPLACES)) = (from, identity.dialled_by.as_deref()) {
                return self.take_replaces(server_tx, leg, &request.uri);
            }
            hairpin::skip_applications(&mut rest, &identity, &request.uri, setting);
        }
        let aimed_at = self.step.aimed_at.clone();
        let forwards = request.headers.max_forwards().ok().flatten().unwrap_or(MAX_FORWARDS);
        let first = First { server_tx, rest, aimed_at, forwards, ..First::default() };
        self.offer(Offer { first, origin, seed, from }, request);
    }

    /// Gives the caller to the next application.
    pub(super) fn pass_on(&mut self, at: usize, wants_to_leave: bool) -> Option<()> {
        let member = self.all.member(at);
        let caller = member.end(CALLER)?.to;
        let mut first = member.first_for_next(&self.step.call.local, self.step.env.setting)?;
        let request = first.request(&self.step.call.local, self.step.env.setting)?;
        let setting = self.step.env.setting;
        if !setting.reaches.is_empty()
            && !member.next_uri.is_empty()
            && setting.part_of(member.name.as_bytes()) != Part::Ordinary
            && let Some(before) = member.first.as_ref()?.request(&self.step.call.local, setting)
            && let Some(name) = setting.newly_reached(&before, &request)
        {
            first.rest.insert(0, name.to_owned().into());
        }
        if let To::Leg { leg } = caller {
            stir_shaken::keep_verdict(&mut self.step.call.crossing, leg, &request);
        }
        let leaves = (wants_to_leave || self.all.hears_nothing(at, self.step.env.setting))
            && self.all.may_leave(at, &self.step.call.crossing);
        let member = self.all.member(at);
        // The CDR of a forwarded call needs the number, which a carrier's Contact seldom has.
        let forwarded = member.is_built_in().then(|| member.next_uri.clone());
        if let Some((uri, end)) = forwarded.zip(member.end_mut(NEXT)) {
            end.uri = uri;
        }
        member.counter = member.counter.wrapping_add(1);
        let (origin, seed) = (member.origin, member.id.wrapping_add(member.counter.into()));
        let mut from = To::Member { id: member.id };
        if leaves || caller == To::Request {
            member.remove(CALLER);
            member.remove(NEXT);
            from = caller;
        }
        self.offer(Offer { first, origin, seed, from }, &request);
        Some(())
    }

    fn offer(&mut self, mut offer: Offer, request: &Request) {
        let setting = self.step.env.setting;
        while offer.first.rest.first().is_some_and(|name| !setting.is_reached(name, request)) {
            offer.first.rest.remove(0);
        }
        if offer.first.rest.is_empty() {
            return self.give_to_servlet(&offer, request);
        }
        let name = String::from_utf8_lossy(&offer.first.rest.remove(0)).into_owned();
        let id = setting.secret.authenticate(&[&offer.seed.to_be_bytes(), name.as_bytes()]);
        let key = setting.key_of_application(request).filter(|(by, _)| *by == name);
        let is_named = key.is_some();
        let mut members = self.all.members.iter();
        let known = members.position(|it| it.id == id || is_named && it.is_named);
        let has_room = match known {
            Some(at) => is_named && self.all.member(at).end(CALLER).is_none(),
            None => self.all.members.len() < MEMBERS_MAX,
        };
        if !has_room {
            let text = "a request got 503, because earlier ones still wait in its record";
            return self.turn_away(&offer, &name, NoticeKind::Full, text);
        }
        let at = known.unwrap_or(self.all.members.len());
        if known.is_none() {
            self.all.members.push(Member { id, name, is_named, ..Member::default() });
        }
        let is_call = offer.from != To::Request;
        let wait = if is_call { setting.timers.ring_max } else { setting.timers.patience() };
        let end = End::calling(CALLER, offer.from, Some(self.step.env.now + wait));
        self.all.point_next(offer.from, To::Member { id });
        let member = self.all.member(at);
        (member.origin, member.first) = (offer.origin, Some(offer.first));
        member.had_legs |= is_call;
        member.key = key.map(|(_, key)| valid::key(&key)).unwrap_or_default();
        member.told.clear();
        member.next_uri.clear();
        member.ends.insert(0, end);
        self.all.notice(
            at,
            NoticeKind::Began,
            String::new(),
            &self.step.env,
            &mut self.step.effects,
        );
        self.all.queue(at, Happened::Begin { request: request.into() }, &self.step.env);
    }

    fn turn_away(&mut self, offer: &Offer, application: &str, kind: NoticeKind, text: &str) {
        let call = CallId(self.step.call.key, offer.origin);
        self.step.effects.push(Notice::effect(application, call, kind, text.into()));
        let refusal = Answer::new(StatusCode::SERVICE_UNAVAILABLE);
        if let To::Member { id } = offer.from
            && let Some(at) = self.all.position(id).filter(|_| !offer.first.answered.is_empty())
        {
            return self.failed(at, self.all.members[at].onward_leg(), refusal);
        }
        self.step.respond(offer.first.server_tx, refusal);
    }

    /// Refuses a first request that requires what Rehome does not speak, as it is about to become
    /// the user agent for it (RFC 3261 §8.2.2.3).
    pub(super) fn lacks_extension(&mut self, server_tx: u16, request: &Request) -> bool {
        unsupported(request).map(|refusal| self.step.respond(server_tx, refusal)).is_some()
    }

    fn give_to_servlet(&mut self, offer: &Offer, request: &Request) {
        if !offer.first.answered.is_empty() {
            return self.route_answered(offer.from, &offer.first, request);
        }
        let (setting, server_tx) = (self.step.env.setting, offer.first.server_tx);
        let is_steered = self.all.point_next(offer.from, To::Servlet { server_tx }).is_some();
        if self.lacks_extension(server_tx, request) {
            return;
        }
        let (number, record) = setting.servlet_for(request);
        if record.is_some_and(|record| record != self.step.call.key) {
            let name = setting.servlet(number).map_or("", |servlet| servlet.name());
            let text = "a request got 503: an application before this one changed its key or \
                        target, so that it is in another record than this one expects";
            return self.turn_away(offer, name, NoticeKind::Refused, text);
        }
        let Some(served) = self.step.call.local.server_tx_mut(server_tx) else { return };
        served.application = number;
        let caller = served.leg;
        if let Some(leg) = caller.and_then(|leg| self.step.call.crossing.leg_mut(leg)) {
            (leg.application, leg.is_steered) = (number, is_steered);
        }
        let legs = self.step.call.crossing.legs.len();
        self.step.ask_servlet(number, server_tx, request, offer.first.aimed_at.clone());
        if let Some(callee) = self.step.call.crossing.legs.get_mut(legs) {
            callee.edits = offer.first.edits.clone();
        }
    }

    pub(super) fn on_decided(&mut self, server_tx: u16, decided: Decided) {
        let Some((at, name)) = self.all.find(To::Servlet { server_tx }) else { return };
        match decided {
            Decided::Dialled { leg } => {
                let id = self.all.member(at).id;
                self.all.point_next(To::Member { id }, To::Leg { leg });
            }
            Decided::Answered => self.answered(at, &name),
            Decided::Refused(answer) => {
                if let Some(served) = self.step.call.local.server_tx_mut(server_tx) {
                    served.application = NO_SERVLET;
                }
                self.step.ended_by = Bytes::from_static(b"rehome");
                self.failed(at, &name, *answer);
            }
        }
    }
}

impl First {
    /// The first request as an application sees it; `None` once it is answered.
    pub(super) fn request(&self, local: &Local, setting: &Setting) -> Option<Request> {
        let kept = match self.answered.is_empty() {
            true => local.server_tx(self.server_tx)?.request.as_ref()?,
            false => &self.answered,
        };
        let mut request = kept_request(kept)?;
        if !self.uri.is_empty() {
            if self.payer.as_deref() == Some(OFFICE) {
                identity::keep_first_dialled(&mut request);
            }
            identity::retarget(&mut request, Uri::parse(&self.uri).ok()?, setting);
            self.write_liability(&mut request);
        }
        if !self.new_caller.is_empty() {
            identity::change_caller(&mut request, &self.new_caller)?;
        }
        header_rules::apply(&self.edits, &mut request.headers);
        stir_shaken::write_verdict(&self.edits, &mut request.headers);
        Some(request)
    }
}

impl Applications {
    /// Whether the application has nothing to do in the call but to give the caller away.
    pub(super) fn may_leave(&self, at: usize, crossing: &Crossing) -> bool {
        let Member { ends, timers, is_busy, .. } = &self.members[at];
        ends.iter().all(|end| end.name == CALLER || end.name == NEXT)
            && timers.is_empty()
            && !is_busy
            && self.members[at].is_open(CALLER)
            && self.doings(at, crossing).next().is_none()
            && !self.has_open(at, OpenKind::Ask)
    }

    /// Whether the application hears nothing of a caller once it has decided about it.
    pub(super) fn hears_nothing(&self, at: usize, setting: &Setting) -> bool {
        let deployed = setting.deployed(&self.members[at].name);
        let mut kinds = deployed.into_iter().flat_map(|deployed| &deployed.events);
        kinds.all(|kind| matches!(kind, EventKind::Begin | EventKind::Replied | EventKind::Refused))
    }

    /// Lets the onward leg of the member that `from` names lead to `to`.
    pub(super) fn point_next(&mut self, from: To, to: To) -> Option<()> {
        let To::Member { id } = from else { return None };
        let at = self.position(id)?;
        let onward = self.members[at].onward_leg();
        self.member(at).end_mut(onward)?.to = to;
        Some(())
    }
}

pub(super) fn origin_of(seed: u64) -> u32 {
    u32::try_from(seed >> 32).expect("half of 64 bits")
}

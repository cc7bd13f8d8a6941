//! Carries out REFER and Replaces in the place of a party that cannot (RFC 5589, decision 50).
//!
//! Both splice a member of the transfer application into the path between the two phones:
//!
//! ```text
//! who stays ── the operator's applications ── transfer ── built-in applications ── who leaves
//! ```
//! So a charge or a recording goes on with the party that stays, and the lamps of the other go out.

use interface::identity::{CONNECTED, Identity, TRANSFER};
use interface::protocol::Happened;
use interface::{CALLER, LegState, Why};
use servlet::EndReason;
use sip_message::{HeaderName, NameAddr, Request, StatusCode, Uri};

use super::Chain;
use super::begin::{MEMBERS_MAX, origin_of};
use super::dial::shown_as;
use crate::dialog::leg;
use crate::io::outbox::Outbox;
use crate::io::outside::{Notice, NoticeKind};
use crate::message::answer::{Answer, trimmed};
use crate::message::fields::{MAX_FORWARDS, kept_request};
use crate::message::header_rules::Edit;
use crate::query::named_dialog::{CONSULTING, EARLY_ONLY};
use crate::roles::third_party;
use crate::setting::{Env, Setting};
use crate::state::chain::{Applications, End, First, Member, To};
use crate::state::crossing::Crossing;
use crate::ua::cdr;
use crate::ua::invite::answered_elsewhere;

/// The legs of the transfer application besides `caller`, which is the party that stays.
const OLD: &str = "old";
const NEW: &str = "new";

/// One side of a joint in the path between two phones.
#[derive(Clone)]
enum Side {
    /// A leg of a member.
    End(usize, String),
    /// What is outside the chain.
    Outer(To),
}

impl Applications {
    /// The members from the phone `leg` on, each with its nearer and its farther leg, and what is
    /// behind them: the other phone, or a member that rings several.
    fn path_from(&self, leg: u16) -> Option<(Vec<[Side; 2]>, Side)> {
        let ((mut at, mut near), mut path) = (self.find(To::Leg { leg })?, Vec::new());
        loop {
            let member = &self.members[at];
            let [far] = &member.partners(&near)[..] else {
                return Some((path, Side::End(at, near)));
            };
            let to = member.end(far)?.to;
            path.push([Side::End(at, near), Side::End(at, far.clone())]);
            let Some(next) = self.across(at, to) else { return Some((path, Side::Outer(to))) };
            (at, near) = next;
        }
    }

    fn point(&mut self, from: &Side, to: &Side) {
        let to = match to {
            Side::End(at, _) => To::Member { id: self.members[*at].id },
            Side::Outer(to) => *to,
        };
        if let Side::End(at, name) = from
            && let Some(end) = self.member(*at).end_mut(name)
        {
            end.to = to;
        }
    }

    /// Puts a new member between the leg `stays` and its partner, and returns its index.
    fn splice(
        &mut self,
        stays: u16,
        crossing: &mut Crossing,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> Option<usize> {
        if self.members.len() >= MEMBERS_MAX {
            let text = "a transfer was refused, because the call has had too many that failed";
            let key = env.key;
            effects.push(Notice::effect(TRANSFER, key, NoticeKind::Full, text.into()));
            return None;
        }
        let (partner, is_answered) =
            crossing.leg(stays).map(|it| (it.peer, it.state == leg::LegState::Confirmed))?;
        let unchained = || Some((Vec::new(), Side::Outer(To::Leg { leg: partner? })));
        let (path, tail) = self.path_from(stays).or_else(unchained)?;
        let id = fresh_member_id(crossing, env);
        partner.and_then(|partner| cdr::hand_over(crossing, partner, stays));
        let mut origin = origin_of(id);
        for leg in partner.into_iter().chain([stays]) {
            let leg = crossing.leg_mut(leg)?;
            leg.edits.retain(|edit| edit.name != CONNECTED);
            leg.has_sound |= !std::mem::replace(&mut leg.is_steered, true) && is_answered;
            if let Some(cdr) = leg.cdr.as_mut().filter(|it| leg.id == stays || !it.is_unbilled) {
                origin = *cdr.origin.get_or_insert(origin);
            }
        }
        let state = if is_answered { LegState::Answered } else { LegState::Calling };
        let ends = [CALLER, OLD].map(|name| End { state, ..End::calling(name, To::Planned, None) });
        let (at, links) = (self.members.len(), vec![(CALLER.into(), OLD.into())]);
        let (name, ends) = (TRANSFER.into(), ends.into());
        let member = Member { id, origin, name, ends, links, had_legs: true, ..Member::default() };
        self.members.push(member);
        let (leaving, staying): (Vec<_>, Vec<_>) = path.into_iter().partition(
            |[near, _]| matches!(near, Side::End(at, _) if self.members[*at].is_built_in()),
        );
        // An earlier transfer that has failed must not call back when its transferor now hangs up.
        for [near, _] in &leaving {
            if let Side::End(at, _) = near
                && self.members[*at].name == TRANSFER
            {
                let earlier = self.member(*at);
                (earlier.state, earlier.kept) = Default::default();
            }
        }
        let own = [CALLER, OLD].map(|name| Side::End(at, name.into()));
        let mut sides = vec![Side::Outer(To::Leg { leg: stays })];
        sides.extend(staying.into_iter().chain([own]).chain(leaving).flatten().chain([tail]));
        for joint in sides.chunks_exact(2) {
            self.point(&joint[0], &joint[1]);
            self.point(&joint[1], &joint[0]);
        }
        Some(at)
    }
}

impl Crossing {
    /// Tells the phone of the leg `to` who its new partner is, unless that is kept from anybody.
    fn introduce(&mut self, partner: u16, to: u16, env: &Env<'_>) -> Option<()> {
        let partner = self.leg(partner)?;
        if partner.withholds_number() || self.legs.iter().any(|leg| leg.hides_caller) {
            return None;
        }
        let edit = Edit { name: CONNECTED.into(), value: Some(shown_as(partner, env)) };
        self.leg_mut(to).filter(|leg| leg.trunk.is_empty())?.edits.push(edit);
        Some(())
    }
}

impl Chain<'_, '_> {
    /// Begins a transfer, if this is a REFER that the far party cannot follow.
    pub(super) fn take_refer(&mut self, server_tx: u16, refer: &Request) -> Option<()> {
        let served = self.step.call.local.server_tx(server_tx).filter(|it| it.is_pending())?;
        let from = served.leg?;
        let stays = self.step.known().transferee(from, refer)?;
        let Some(order) =
            order_of(self.step.call.crossing.leg(from)?, refer, self.step.env.setting)
        else {
            self.step.respond(server_tx, crate::outgoing::policy::refusal());
            return Some(());
        };
        let Some(at) = self.all.splice(
            stays,
            &mut self.step.call.crossing,
            &self.step.env,
            &mut self.step.effects,
        ) else {
            self.step.respond(server_tx, Answer::new(StatusCode::FORBIDDEN));
            return Some(());
        };
        self.step.respond(server_tx, Answer::new(StatusCode::ACCEPTED));
        // The transferor is about to hang up, so it gets no re-INVITE that puts it on hold.
        let crossing = &mut self.step.call.crossing;
        crossing.leg_mut(from)?.has_sound = false;
        crossing.sound.iter_mut().for_each(|sound| sound.phone(from).agreed = 0);
        let (answered, forwards) = (order.print(), MAX_FORWARDS);
        self.all.member(at).first = Some(First { answered, forwards, ..First::default() });
        self.all.queue(at, Happened::Begin { request: (&order).into() }, &self.step.env);
        Some(())
    }

    /// Gives the leg that `uri` names the caller `new` as its partner (RFC 3891 §3).
    pub(super) fn take_replaces(&mut self, server_tx: u16, new: u16, uri: &Uri) {
        let mut named = self.step.call.leg_named_by(uri, &self.step.env.setting.secret);
        if uri.has_param(CONSULTING) {
            if let Some(transferor) = named.filter(|it| it.is_consulting()).map(|it| it.id) {
                if self.take_consultation(server_tx, new, transferor).is_none() {
                    self.step.respond(server_tx, Answer::new(StatusCode::CALL_DOES_NOT_EXIST));
                }
                return;
            }
            // The target has answered since this call was read.
            named = named.and_then(|transferor| self.step.call.crossing.leg(transferor.peer?));
        }
        let named =
            named.filter(|it| it.state != leg::LegState::Leaving && !it.is_opening_callee());
        let named = named.map(|it| (it.id, it.state == leg::LegState::Opening));
        let Some((stays, is_waiting)) = named else {
            return self.step.respond(server_tx, Answer::new(StatusCode::CALL_DOES_NOT_EXIST));
        };
        // A caller that is being picked up has no answer yet, but its application has.
        let is_open = self
            .all
            .find(To::Leg { leg: stays })
            .map_or(is_waiting, |(at, name)| self.all.members[at].is_open(&name));
        let is_late = !is_open && (is_waiting || uri.has_param(EARLY_ONLY));
        let Some(at) = (!is_late)
            .then(|| {
                self.all.splice(
                    stays,
                    &mut self.step.call.crossing,
                    &self.step.env,
                    &mut self.step.effects,
                )
            })
            .flatten()
        else {
            return self.step.respond(server_tx, Answer::new(StatusCode::BUSY_HERE));
        };
        self.step.call.crossing.introduce(stays, new, &self.step.env);
        self.step.call.crossing.introduce(new, stays, &self.step.env);
        self.cause = Some(answered_elsewhere());
        self.hang_up(at, OLD, if is_waiting { Why::Cancelled } else { Why::Application }, None);
        self.cause = None;
        let (member, end) = (self.all.member(at), End::calling(NEW, To::Leg { leg: new }, None));
        member.ends.push(End { state: LegState::Answered, ..end });
        member.links.push((CALLER.into(), NEW.into()));
        if let Some((before, name)) = self.all.across(at, self.all.members[at].ends[0].to) {
            self.answered(before, &name);
        }
        self.answered(at, CALLER);
        // Both callers have made an offer. The new one is answered, and then gets the other's.
        let served = self.step.call.local.server_tx(server_tx).filter(|_| is_waiting);
        if let Some(invite) = served.and_then(|it| kept_request(it.request.as_ref()?)) {
            third_party::answer_here(self.step, server_tx, &invite, Answer::new(StatusCode::OK));
        }
    }

    /// Cancels the call of `transferor`, and has its target dialled for the caller `new`, as after
    /// a blind transfer whose transferor has hung up.
    fn take_consultation(&mut self, server_tx: u16, new: u16, transferor: u16) -> Option<()> {
        if self.all.members.len() >= MEMBERS_MAX {
            return None;
        }
        let call = &*self.step.call;
        let invite = kept_request(call.local.server_tx(server_tx)?.request.as_ref()?)?;
        let origin = call.crossing.leg(new)?.cdr.as_ref()?.origin?;
        let leg = call.crossing.leg(transferor)?;
        let consultation =
            kept_request(call.local.open_invite_from(transferor)?.request.as_ref()?)?;
        let mut refer = kept_request(&trimmed(&consultation))?;
        leg.identity()?.write(&mut refer.headers);
        refer.headers.set(HeaderName::ReferTo, format!("<{}>", consultation.uri));
        let order = order_of(leg, &refer, self.step.env.setting)?;
        let conversation = call.crossing.leg(new)?.identity()?.conversation;
        self.step.call.crossing.journal.dials_for = conversation;

        if let Some((at, name)) = self.all.find(To::Leg { leg: transferor }) {
            // The target's phones are about to ring again, so they are to list no missed call.
            self.cause = Some(answered_elsewhere());
            self.gone(at, &name, Why::Cancelled);
            self.cause = None;
        }
        self.step.end_pair(transferor, EndReason::Cancelled);

        third_party::answer_here(self.step, server_tx, &invite, Answer::new(StatusCode::OK));
        let caller = End::calling(CALLER, To::Leg { leg: new }, None);
        let first = First { answered: order.print(), forwards: MAX_FORWARDS, ..First::default() };
        self.all.members.push(Member {
            id: fresh_member_id(&mut self.step.call.crossing, &self.step.env),
            origin,
            name: TRANSFER.into(),
            ends: vec![End { state: LegState::Answered, ..caller }],
            first: Some(first),
            had_legs: true,
            ..Member::default()
        });
        let begin = Happened::Begin { request: (&order).into() };
        self.all.queue(self.all.members.len() - 1, begin, &self.step.env);
        Some(())
    }
}

fn fresh_member_id(crossing: &mut Crossing, env: &Env<'_>) -> u64 {
    env.setting.secret.authenticate(&[&env.key.0[..], &crossing.fresh_ordinal().to_be_bytes()])
}

/// A REFER as the transfer application gets it: with its target as the Request-URI, and with
/// the address that a failed transfer comes back to in Referred-By.
fn order_of(leg: &leg::Leg, refer: &Request, setting: &Setting) -> Option<Request> {
    let rules = setting.rules.as_ref()?;
    let identity = Identity::of(&refer.headers)?;
    let transferor = match identity.user.as_ref().or_else(|| leg.identity()?.user.as_ref()) {
        Some(user) => user.parse().ok()?,
        None => NameAddr::parse(&leg.remote).ok()?.uri,
    };
    let target = NameAddr::parse(refer.headers.get(&HeaderName::ReferTo)?).ok()?.uri;
    if !target.is_sip() && !target.scheme().eq_ignore_ascii_case(b"tel") {
        return None;
    }
    let (mut order, target) = (refer.clone(), target.without_headers());
    let domain = rules.domain_of(&transferor).or(rules.domains.first().map(String::as_str))?;
    order.uri = rules.as_meant_in(domain, &target).unwrap_or(target);
    order.headers.set(HeaderName::parse(b"Referred-By"), format!("<{transferor}>"));
    order.headers.remove(&HeaderName::Privacy);
    order.body.clear();
    Some(order)
}

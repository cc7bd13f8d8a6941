//! The rules for what an application can do when. An action is carried out or refused here, and
//! nowhere else: the same for Rust, for HTTP and in the testkit.

use bytes::Bytes;
use interface::host::Container;
use interface::protocol::{Action, Happened};
use interface::{
    Body, CALLER, Connection, CopyOptions, EventKind, MessageLeft, NEXT, RESOURCES, Refused,
    RefusedKind, Reply, Seat, Target, Voice, Waypoint, Why,
};
use sip_message::{HeaderName, Method, Request};

use super::dial::Plan;
use super::scope::{Did, LateDial, Scope, TIMER_MIN};
use super::{Chain, questions};
use crate::io::valid::{self, at_most};
use crate::message::fields::kept_request;
use crate::roles::third_party;
use crate::state::call::Call;
use crate::state::chain::{Applications, End, Member, OpenKind, Sent, To, Waiting};
use crate::state::client_transaction::Purpose;
use crate::state::crossing::Crossing;
use crate::state::media::{Doing, Kind};
use crate::ua::invite::answered_elsewhere;

/// Phones of one record whose legs applications steer: a caller, and all contacts of a user.
const LEGS_MAX: usize = 20;

/// One application hearing one event.
pub(super) struct Hearing<'c, 's, 'a> {
    pub(crate) chain: &'c mut Chain<'s, 'a>,
    pub(crate) at: usize,
    pub(crate) event: Waiting,
    pub(super) plans: Vec<(String, Plan)>,
    /// An action is being carried out.
    pub(super) is_acting: bool,
    /// It had a leg when it began to hear the event.
    pub(super) had_leg: bool,
    pub(super) did: Did,
}

pub(super) fn not_now<T>(reason: impl Into<String>) -> Result<T, Refused> {
    Err(Refused::new(RefusedKind::NotNow, reason))
}

fn too_late(what: &str) -> Refused {
    Refused::new(RefusedKind::TooLate, format!("{what} meanwhile"))
}

fn request_of(call: &Call, server_tx: Option<u16>) -> Result<(u16, Request), Refused> {
    let server_tx = server_tx.and_then(|id| call.local.server_tx(id));
    let kept = server_tx.and_then(|it| Some((it.id, kept_request(it.request.as_ref()?)?)));
    kept.ok_or_else(|| too_late("the request was answered or given up"))
}

impl Applications {
    fn charge_to(
        &mut self,
        at: usize,
        payer: &str,
        crossing: &mut Crossing,
    ) -> Result<(), Refused> {
        valid::name(payer)?;
        let payer = Bytes::from(payer.to_owned());
        let has_caller = self.member(at).first.is_some();
        let leg = self.cdr_leg(at, crossing);
        match leg.and_then(|leg| crossing.leg_mut(leg)?.cdr.as_mut()) {
            Some(cdr) => cdr.payer = payer.clone(),
            None if has_caller => return Err(too_late("the accounting record was written")),
            None => {}
        }
        self.member(at).payer = payer;
        Ok(())
    }
}

impl Container for Hearing<'_, '_, '_> {
    fn act(&mut self, action: Action) -> Result<(), Refused> {
        self.is_acting = true;
        let result = self.carry_out(action);
        self.is_acting = false;
        result
    }

    fn replacing(&self, leg: &str) -> Option<Target> {
        let step = &*self.chain.step;
        step.call.replacing(*self.chain.all.phones(self.at, leg).first()?, step.env.setting)
    }

    fn has_emergency_party(&self) -> bool {
        self.chain.step.call.crossing.has_emergency_party()
    }

    fn redirection(&self) -> Option<String> {
        Some(String::from_utf8_lossy(self.chain.step.redirection.as_ref()?).into())
    }
}

impl Hearing<'_, '_, '_> {
    fn carry_out(&mut self, action: Action) -> Result<(), Refused> {
        let at = self.at;
        match action {
            Action::Next {} => self.next(false)?,
            Action::Pass {} => self.next(true)?,
            Action::Hold {} => self.scope().hold(),
            Action::Unlink { leg } => self.scope().unlink(&leg)?,
            Action::Respond { body } => self.scope().respond(&body)?,
            Action::Remember { for_ms } => {
                let until = self.event.at + valid::time(for_ms)?;
                self.chain.all.member(at).kept_until =
                    Some(until).filter(|it| *it > self.chain.step.env.now);
            }
            Action::StatusTo { service } => {
                self.chain.all.members[at].check_service(&service, self.chain.step.env.setting)?;
                self.chain.all.member(at).status_to = service;
            }
            Action::Proxy { to, stay } => self.proxy(&to, stay)?,
            Action::Retarget { uri } => {
                self.free_caller()?;
                let Scope { all, crossing, env, .. } = self.scope();
                let uri = all.uri_of_number(at, &uri, crossing, env.setting).unwrap_or(uri);
                self.chain.all.member(at).next_uri = valid::uri(&uri)?.as_bytes().clone();
            }
            Action::Dial { leg, to, ring_ms } => self.dial(leg, &to, ring_ms)?,
            Action::Link { one, other, keep } => {
                if let Some(wrong) = keep.iter().find(|leg| **leg != one && **leg != other) {
                    let reason = format!("`keep` names {wrong:?}, which is no leg of this link");
                    return Err(Refused::new(RefusedKind::Invalid, reason));
                }
                self.link(one.clone(), other.clone())?;
                self.chain.all.member(at).keep_of([one, other], &keep);
            }
            Action::Answer { leg, reply } => self.answer(&leg, &reply)?,
            Action::DropLeg { leg } => {
                // A leg that has ended meanwhile is as the application wants it.
                if let Err(refused) = self.end(&leg)
                    && refused.kind != RefusedKind::TooLate
                {
                    return Err(refused);
                }
                self.chain.end_by_order(at, &leg, "drop_leg");
            }
            Action::Send { leg, method, body } => self.send(leg, &method, &body)?,
            Action::Header { leg, name, value } => {
                self.scope().header(leg, &name, value.as_deref())?
            }
            Action::Timer { name, after_ms } => self.scope().timer(name, after_ms)?,
            Action::CancelTimer { name } => self.chain.all.member(self.at).cancel_timer(&name),
            Action::Steady { steady } => self.chain.all.member(at).is_busy = !steady,
            Action::Ask { name, service, body, within_ms } => {
                self.scope().hears(EventKind::Replied, "replied")?;
                let within = valid::time(within_ms)?.max(TIMER_MIN);
                self.scope().ask((OpenKind::Ask, name, service), &body, within)?;
                self.did.holds |= !matches!(self.event.event, Happened::Ended { .. });
            }
            Action::Tell { service, body, .. } if service == RESOURCES => {
                self.tell_resources(body)?
            }
            Action::Tell { name, service, body } => {
                self.scope().ask((OpenKind::Tell, name, service), &body, questions::TELL_FOR)?
            }
            Action::ChargeTo { payer } => {
                self.chain.all.charge_to(at, &payer, &mut self.chain.step.call.crossing)?;
            }
            Action::NoteRoute { kind, name, outcome, waited_ms } => {
                self.scope().note_route(Waypoint { kind, name, outcome, waited_ms });
            }
            Action::NoteMessage { mailbox, recording, caller: from, duration_ms } => {
                self.scope().note_message(MessageLeft { mailbox, recording, from, duration_ms });
            }
            Action::Relay { when } => self.scope().relay(when),
            Action::Play { leg, sound, repeat, voice: name, language } => {
                let mut voice = Voice::default();
                voice.name = name;
                voice.language = language;
                let prompt = Doing { repeats: repeat, ..Doing::of(Kind::Play, leg, sound) };
                self.scope().play(prompt, voice)?;
            }
            Action::Collect { leg, digits, end, within_ms, hide } => {
                self.scope().hears(EventKind::Collected, "collected")?;
                let time = valid::time(within_ms)?;
                self.scope().verb(Doing {
                    digits,
                    time,
                    hides: hide,
                    ..Doing::of(Kind::Collect, leg, end)
                })?;
            }
            Action::Record { leg, key, max_ms, both } => {
                let time = valid::time(max_ms)?;
                self.scope().verb(Doing {
                    time,
                    is_stereo: both,
                    ..Doing::of(Kind::Record, leg, key)
                })?;
            }
            Action::Pause { leg } => self.scope().pause(&leg, true)?,
            Action::Resume { leg } => self.scope().pause(&leg, false)?,
            Action::Copy {
                leg,
                to,
                speak,
                format,
                fallback,
                parameters,
                headers,
                secret,
                patience_ms,
            } => {
                let mut connection = Connection::default();
                connection.headers = headers;
                connection.secret = secret;
                connection.patience_ms = patience_ms;
                let options = CopyOptions { speak, format, fallback, parameters };
                self.scope().copy(leg, to, options, connection)?;
            }
            Action::Join { leg, room, muted, whisper } => {
                let mut seat = Seat::default().muted(muted);
                seat.whisper = whisper;
                self.scope().join(leg, room, seat)?;
            }
            Action::Stop { leg, verb, to } => self.scope().stop(&leg, verb, to.as_deref())?,
            Action::Watch { name } => self.watch(&name)?,
            Action::TakePublication { name } => self.take_publication(&name)?,
            Action::Publish { body } => self.publish(body)?,
            Action::Terminate { reason } => self.terminate(&reason)?,
            Action::Report { status } => self.report(status)?,
            Action::Request { leg, method, to, body } => self.request(&leg, method, &to, &body)?,
            Action::End {} => self.end_all(),
        }
        Ok(())
    }

    pub(super) fn scope(&mut self) -> Scope<'_> {
        let Chain { all, step, .. } = &mut *self.chain;
        let (crossing, env, effects) = (&mut step.call.crossing, &step.env, &mut step.effects);
        Scope { all, crossing, env, effects, at: self.at, event: &self.event, did: &mut self.did }
    }

    pub(crate) fn end(&self, name: &str) -> Result<&End, Refused> {
        self.chain.all.members[self.at].existing(name)
    }

    /// Answers a caller who has been given a verb, unless somebody is being called for it.
    pub(super) fn answer_for_verbs(&mut self) -> Result<(), Refused> {
        let member = &self.chain.all.members[self.at];
        let is_alone = member.is_open(CALLER) && member.partners(CALLER).is_empty();

        match is_alone && self.did.has_verb_for_caller {
            true => self.answer(CALLER, &Reply::new(200)),
            false => Ok(()),
        }
    }

    /// The transaction of the caller, who must not have an answer yet.
    fn waiting_caller(&self) -> Result<u16, Refused> {
        self.end(CALLER)?;
        let member = &self.chain.all.members[self.at];
        let mut waiting = member.waiting.iter();
        match &member.first {
            Some(first) if member.is_open(CALLER) => Ok(first.server_tx),
            _ if waiting.any(|it| it.event.kind() == EventKind::Answered) => {
                Err(too_late("the caller was answered"))
            }
            _ => not_now("the caller has been answered: dial and link another leg, or end"),
        }
    }

    /// The caller waits, or was answered here and talks with nobody.
    fn free_caller(&self) -> Result<(), Refused> {
        self.end(CALLER)?;
        let member = &self.chain.all.members[self.at];
        let is_kept = member.first.as_ref().is_some_and(|first| !first.answered.is_empty());
        match is_kept && member.partners(CALLER).iter().all(|leg| member.is_calling(leg)) {
            true => Ok(()),
            false => self.waiting_caller().map(drop),
        }
    }

    pub(super) fn waiting_request(&self) -> Result<(u16, Request), Refused> {
        let server_tx = self.waiting_caller()?;
        let first = self.chain.all.members[self.at].first.as_ref();
        let kept = first.and_then(|first| kept_request(&first.answered));
        kept.map_or_else(
            || request_of(self.chain.step.call, Some(server_tx)),
            |request| Ok((server_tx, request)),
        )
    }

    pub(super) fn has_room_for(&mut self, legs: usize) -> Result<(), Refused> {
        let step = &mut *self.chain.step;
        let ends = self.chain.all.members[self.at].ends.iter();
        let legs = legs + self.plans.len() + ends.filter(|end| !end.deferred.is_empty()).count();
        at_most(step.call.crossing.legs.len() + legs, LEGS_MAX, "legs in one call")?;
        let max = step.env.setting.limits.transactions_max;
        step.call.local.make_room(max.saturating_sub(legs));
        at_most(step.call.local.transactions() + legs.max(1), max, "transactions in one call")
    }

    fn plan(&mut self, end: End, plan: Plan) -> Result<(), Refused> {
        let member = self.chain.all.member(self.at);
        if member.end(&end.name).is_some() {
            return not_now(format!("there is a leg {:?} already", end.name));
        }
        self.plans.retain(|(name, _)| *name != end.name);
        self.plans.push((end.name.clone(), plan));
        member.ends.push(end);
        Ok(())
    }

    pub(super) fn give_away(&mut self, plan: Plan) -> Result<(), Refused> {
        self.free_caller()?;
        self.has_room_for(1)?;
        self.plan(End::calling(NEXT, To::Planned, None), plan)?;
        self.chain.all.member(self.at).links.push((CALLER.into(), NEXT.into()));
        Ok(())
    }

    fn proxy(&mut self, to: &[Target], stay: bool) -> Result<(), Refused> {
        let (_, request) = self.waiting_request()?;
        if to.is_empty() || to.iter().any(|target| target.caller_id.is_some()) {
            let reason = "a proxy needs at least one target, and cannot change the caller id";
            return Err(Refused::new(RefusedKind::Invalid, reason));
        }
        if stay && matches!(request.method, Method::Subscribe | Method::Refer) {
            return not_now("a proxy can stay in the path of a call, but not of a subscription");
        }
        if self.chain.all.member(self.at).ends.iter().any(|end| end.name.starts_with("proxy-")) {
            return not_now("the request is being forwarded already");
        }
        self.has_room_for(to.len())?;
        let to = to.iter().map(valid::callee).collect::<Result<_, _>>()?;
        self.give_away(Plan::Proxy { to, stay })
    }

    fn dial(&mut self, leg: String, to: &Target, ring_ms: u64) -> Result<(), Refused> {
        valid::leg(&leg)?;
        let step = &*self.chain.step;
        let plan = self.chain.all.plan_dial(self.at, to, &step.call.crossing, step.env.setting)?;
        let until = self.chain.step.env.now + valid::time(ring_ms)?.max(TIMER_MIN);
        self.has_room_for(1)?;
        self.plan(End::calling(&leg, To::Planned, Some(until)), plan)?;
        self.did.late_dials.retain(|late| late.leg != leg);
        if !self.did.prompted.is_empty() {
            let prompted = self.did.prompted.clone();
            self.did.late_dials.push(LateDial { leg, to: to.clone(), prompted });
        }
        self.chain.all.member(self.at).had_legs = true;
        self.did.holds = true;
        Ok(())
    }

    fn link(&mut self, one: String, other: String) -> Result<(), Refused> {
        let at = self.at;
        let sides = [(&one, &other), (&other, &one)];
        for (leg, with) in sides {
            let to = self.end(leg).map(|end| end.to);
            // A phone is not rung for somebody who has gone.
            if to.as_ref().is_err_and(|refused| refused.kind == RefusedKind::TooLate)
                && self.end(with).is_ok_and(|end| end.to == To::Planned)
            {
                self.chain.hang_up(at, with, Why::Cancelled, None);
            }
            let member = self.chain.all.member(at);
            let partners = member.partners(leg);
            if !to?.is_call() || leg == with {
                return not_now("a link needs two different legs, each of an INVITE");
            } else if partners.contains(with) {
                return Ok(());
            } else if member.is_calling(leg) && !partners.is_empty() {
                return not_now(format!("the leg {leg:?} rings for {:?}", partners[0]));
            }
        }
        if !self.did.late_dials.is_empty()
            && !self.chain.step.call.is_emergency()
            && let Some((leg, with)) =
                sides.into_iter().find(|(leg, with)| self.scope().defer_dial(leg, with))
        {
            self.plans.retain(|(name, _)| name != leg);
            if self.chain.all.members[at].is_open(with) {
                self.answer(CALLER, &Reply::new(200))?;
                self.scope().add_ringback()?;
            }
        }
        for (leg, with) in sides {
            let member = self.chain.all.member(at);
            let partners = member.partners(leg);
            let forks = partners.iter().chain([with]).all(|name| member.is_calling(name));
            if !forks {
                self.chain.cause = member.is_built_in().then(answered_elsewhere);
                self.chain.cancel_partners(at, leg);
                self.chain.cause = None;
                self.chain.all.member(at).unlink(leg);
            }
        }
        let member = self.chain.all.member(at);
        let answers = sides.iter().any(|(leg, with)| *leg == CALLER && !member.is_open(with));
        member.links.push((one, other));
        if answers && member.is_open(CALLER) {
            self.chain.answered(at, CALLER);
            self.chain.parties().meet_partner_of_newcomer();
        }
        Ok(())
    }

    pub(super) fn answer(&mut self, name: &str, reply: &Reply) -> Result<(), Refused> {
        let at = self.at;
        if matches!(&self.event.event, Happened::Request { leg, .. } if leg == name) {
            let (server_tx, request) = request_of(self.chain.step.call, self.event.server_tx)?;
            let answer = valid::reply(reply, true)?;
            if answer.status.is_provisional() {
                return not_now("a request within a dialog takes a final answer, or is passed on");
            }
            third_party::answer_here(self.chain.step, server_tx, &request, answer);
            return Ok(());
        }
        if name != CALLER {
            self.end(name)?;
            return not_now(format!("no request of the leg {name:?} waits for an answer"));
        }
        let (server_tx, request) = self.waiting_request()?;
        let is_call = request.method == Method::Invite;
        let answer = valid::reply(reply, is_call)?;
        let status = answer.status;
        if status.is_success() && request.method == Method::Refer {
            return self.accept_refer(answer);
        } else if status.is_success() && request.method == Method::Subscribe {
            return not_now("a 2xx would begin a subscription: accept it with `watch`");
        } else if status.is_provisional() && !is_call {
            return not_now("only an INVITE takes a provisional answer (RFC 4320)");
        } else if status.code() < 300 && self.chain.lacks_extension(server_tx, &request) {
            return Err(too_late("the caller was refused with 420"));
        } else if status.is_provisional() {
            self.chain.step.respond(server_tx, answer);
            self.chain.all.ringing(at, CALLER, &self.chain.step.env);
        } else if status.is_success() && is_call {
            self.chain.all.keep_first_request(at, &request, self.chain.step.env.setting);
            self.chain.answered(at, CALLER);
            third_party::answer_here(self.chain.step, server_tx, &request, answer);
        } else {
            self.chain.blame(at);
            self.chain.hang_up(at, CALLER, Why::Application, Some(answer));
        }
        Ok(())
    }

    fn send(&mut self, leg: String, method: &str, body: &Body) -> Result<(), Refused> {
        if let To::Subscription { leg } = self.end(&leg)?.to {
            return self.send_again(leg, method, body);
        } else if !["INFO", "MESSAGE", "NOTIFY", "OPTIONS", "REFER"].contains(&method) {
            let reason = format!("{method:?} is none of INFO, MESSAGE, NOTIFY, OPTIONS and REFER");
            return Err(Refused::new(RefusedKind::Invalid, reason));
        }
        let (headers, body) = valid::body(body, Some(&HeaderName::Event))?;
        self.has_room_for(0)?;
        let phone = self.chain.all.phones(self.at, &leg).first().copied();
        let step = &mut *self.chain.step;
        let Some((to, fork)) =
            phone.and_then(|to| Some((to, step.call.crossing.confirmed_fork(to)?)))
        else {
            return not_now(format!("no phone has answered on the leg {leg:?}"));
        };
        let fill = |_: &mut _, made: &mut Request| {
            headers.iter().for_each(|(name, value)| made.headers.push(name.clone(), value.clone()));
            made.body = body;
        };
        if !step.ask_within(to, fork, &Method::parse(method.as_bytes()), Purpose::Own, fill) {
            return not_now(format!("the phone of the leg {leg:?} has no address"));
        }
        self.chain.all.member(self.at).sent.push(Sent { leg, to, method: method.into() });
        Ok(())
    }
}

impl Member {
    /// The leg that an action names.
    pub(super) fn existing(&self, name: &str) -> Result<&End, Refused> {
        self.end(name).ok_or_else(|| {
            let is_to_hear = self.waiting.iter().any(|waiting| {
                matches!(&waiting.event,
                    Happened::Ended { leg, .. } | Happened::Failed { leg, .. } if leg == name)
            });
            if is_to_hear || name == CALLER && self.first.is_some() {
                return too_late(&format!("the leg {name:?} has ended"));
            }
            let reason = format!("there is no leg {name:?}; the legs are {:?}", self.leg_names());
            Refused::new(RefusedKind::Unknown, reason)
        })
    }

    /// A timer that has fired and was not heard yet is stopped, too.
    pub(super) fn cancel_timer(&mut self, timer: &str) {
        self.timers.remove(timer);
        self.waiting.retain(|it| !matches!(&it.event, Happened::Timer { name } if name == timer));
    }
}

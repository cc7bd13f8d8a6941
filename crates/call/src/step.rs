//! One step of a call: dispatches the input, collects the effects, and tells applications which of
//! their sessions have ended.
//!
//! The work is done by `Stepper`, whose methods are spread over the modules by subject:
//! `initial`, `in_dialog`, `invite`, `response`, `ending`, `session_timer`, `b2bua`, `application`,
//! `activate`.
//! It removes no transaction before the step is over, so that an index into one stays good.

use std::collections::VecDeque;

use bytes::Bytes;
use servlet::EndReason;
use sip_message::{Message, Request, Response, StatusCode, parse_printed};
use vocab::Instant;

use crate::chain::{self, News};
use crate::outbox::Outbox;
use crate::phones::keep_alive;
use crate::transaction::{Outcome, Packet};
use crate::trunk::{self, registration};
use crate::{Account, Call, Changed, Destination, Effect, Input, Peer, Setting, Step};
use crate::{proxy, way_back};

/// Rounds of due deadlines in one step: an application may set a timer that is due at once.
const DUE_ROUNDS_MAX: usize = 64;

/// A step under way.
pub(crate) struct Stepper<'a> {
    pub(crate) call: &'a mut Call,
    pub(crate) now: Instant,
    pub(crate) setting: &'a Setting,
    /// The dialog that the request names was found, and its identifiers are those of who has it.
    pub(crate) is_aimed: bool,
    /// How the phone that has that dialog is reached.
    pub(crate) aimed_at: Option<Destination>,
    pub(crate) effects: Outbox,
    /// A servlet has just named the next hop of the leg that is about to begin.
    pub(crate) routed: Option<Routed>,
    /// The media stage follows the SIP work of this step.
    pub(crate) has_media: bool,
    /// The step sends a request to a trunk once more, with credentials.
    pub(crate) answers_challenge: bool,
    /// Where the response that is worked came from.
    pub(crate) heard: Option<Peer>,
    /// Sessions that ended in this step, of which their applications have not heard.
    pub(crate) ended: Vec<Ended>,
    /// What is to be written down of them.
    pub(crate) accounts: Vec<Account>,
    /// Who has ended them; empty if that follows from the input.
    pub(crate) ended_by: Bytes,
    /// Callers whose first INVITE was refused in this step: their legs end, if they have not.
    pub(crate) refused: Vec<(u16, StatusCode)>,
    /// The request was refused because it met another offer. It has a transaction, but says nothing
    /// about the session.
    pub(crate) has_glared: bool,
    /// [`Setting::may_be_replaced`], but for a trial of what the call would do without it.
    pub(crate) may_be_replaced: bool,
    /// What the applications of the chain have yet to hear.
    pub(crate) news: VecDeque<News>,
}

/// What a step may read of the call without changing it.
#[derive(Clone, Copy)]
pub(crate) struct Known<'a> {
    pub(crate) call: &'a Call,
    pub(crate) setting: &'a Setting,
    pub(crate) is_aimed: bool,
    pub(crate) heard: &'a Option<Peer>,
}

/// A servlet's choice of a next hop.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Routed {
    /// The place of the route among those of the B2BUA.
    pub(crate) route: Option<usize>,
}

/// A session that ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ended {
    pub(crate) leg: u16,
    pub(crate) application: u16,
    pub(crate) why: EndReason,
}

impl Call {
    /// One step: pure and total, no input panics.
    pub fn step(&mut self, now: Instant, input: Input<'_>, setting: &Setting) -> Step {
        let before = self.clone();
        self.step_since(Some(&before), now, input, setting)
    }

    /// As [`Call::step`], where the caller has the call as it was: at this step, or at the first of
    /// several. [`Step::changed`] counts from there.
    ///
    /// `before` may be left out if [`Call::is_moved_on_by`] holds for the first of the steps. Each
    /// step is then taken to have changed the crossing section.
    pub fn step_since(
        &mut self,
        before: Option<&Call>,
        now: Instant,
        input: Input<'_>,
        setting: &Setting,
    ) -> Step {
        let sip = |stepper: &mut Stepper<'_>, input: Input<'_>| match input {
            Input::Request { request, source } => stepper.on_request(request, source),
            Input::Aimed { request, source, to } => {
                stepper.is_aimed = true;
                stepper.aimed_at = to.cloned();
                stepper.on_request(request, source);
            }
            Input::Response { response, source } => stepper.on_response(response, source),
            Input::Replied(replied) => {
                if way_back::on_replied(stepper, replied).is_none() {
                    stepper.news.push_back(News::Replied(replied.clone()));
                }
            }
            Input::Told(told) if told.application == trunk::APPLICATION => {
                registration::on_told(stepper, told);
            }
            Input::Told(told) if told.application == interface::RESOURCES => {
                crate::resource::on_told(stepper, told);
            }
            Input::Told(told) if told.application == crate::termination::APPLICATION => {
                crate::termination::on_told(stepper, told);
            }
            Input::News(news) => crate::subscription::notifying::on_news(stepper, news),
            Input::Told(told) => stepper.news.push_back(News::Told(Box::new(told.clone()))),
            Input::Due => stepper.on_due(),
            Input::Activate => stepper.on_activate(),
            Input::Nudged => {}
        };
        self.stepped(before, now, setting, |stepper| crate::reliable::around(stepper, input, sip))
    }

    /// Runs one step. Whether it changed something is found by comparing: no path can forget to say
    /// so.
    pub(crate) fn stepped(
        &mut self,
        before: Option<&Call>,
        now: Instant,
        setting: &Setting,
        run: impl FnOnce(&mut Stepper<'_>),
    ) -> Step {
        self.forget_spent(now);
        self.follow_secret(&setting.secret);
        let mut stepper = stepper(self, now, setting);
        run(&mut stepper);
        way_back::follow_dialogs(&mut stepper);
        crate::phones::reported::after(&mut stepper, before);
        chain::run(&mut stepper);
        let mut effects = stepper.effects.into_effects();
        let accounts = stepper.accounts.into_iter();
        effects.extend(accounts.map(|account| Effect::Account(Box::new(account))));
        self.local.prune();
        let changed = before.map_or(Changed::Crossing, |it| self.changed_since(it, setting));
        Step { effects, changed }
    }

    fn changed_since(&self, before: &Self, setting: &Setting) -> Changed {
        if self.has_new_rseq(before) {
            Changed::Crossing
        } else if self.crossing == before.crossing {
            match self.local == before.local {
                true => Changed::Nothing,
                false => Changed::Local,
            }
        } else if self.crossing.is_told_by(&before.crossing, setting.cseq_gap) {
            Changed::Local
        } else {
            Changed::Crossing
        }
    }
}

impl Stepper<'_> {
    pub(crate) fn known(&self) -> Known<'_> {
        let Self { call, setting, is_aimed, heard, .. } = self;
        Known { call, setting, is_aimed: *is_aimed, heard }
    }

    pub(crate) fn send(&mut self, packet: Packet) {
        self.effects.push(Effect::Transmit { to: packet.to, bytes: packet.bytes });
    }

    /// Sends what a machine wants sent; what it wants told is the caller's.
    pub(crate) fn carry_out(&mut self, outcome: &Outcome) {
        if let Some(packet) = &outcome.send {
            self.send(packet.clone());
        }
    }

    /// Lets every deadline that has passed do its work.
    fn on_due(&mut self) {
        for _ in 0..DUE_ROUNDS_MAX {
            let next = [self.call.crossing.next_deadline_of_sip(), self.call.local.next_deadline()];
            let ping = self.call.crossing.next_ping();
            if next.into_iter().flatten().chain(ping).all(|at| at > self.now) {
                return;
            }
            registration::fire(self);
            crate::termination::fire(self);
            self.fire_servings();
            self.fire_askings();
            self.fire_sessions();
            self.fire_application_timers();
            keep_alive::fire(self);
            crate::subscription::fire(self);
            let now = self.now;
            proxy::end_all(self, EndReason::Expired, |proxied| proxied.until <= now);
            if !self.call.crossing.chain.is_empty() {
                self.news.push_back(News::Due);
                chain::run(self);
            }
        }
    }

    /// Tells applications of the sessions that ended, and of those that end in telling.
    pub(crate) fn tell_ended(&mut self) {
        while !self.ended.is_empty() || !self.refused.is_empty() {
            for (leg, status) in std::mem::take(&mut self.refused) {
                self.detach(leg, StatusCode::REQUEST_TERMINATED);
                self.forget_leg(leg, EndReason::Failed(status));
            }
            for ended in std::mem::take(&mut self.ended) {
                let Ended { leg, application, why } = ended;
                self.consult_and_follow(application, Some(leg), |application, cx| {
                    application.on_session_ended(cx, servlet::SessionId(leg), why);
                });
            }
        }
    }
}

/// A request that we kept, as it was.
pub(crate) fn kept_request(bytes: &Bytes) -> Option<Request> {
    match kept_message(bytes)? {
        Message::Request(request) => Some(request),
        Message::Response(_) => None,
    }
}

pub(crate) fn kept_message(bytes: &Bytes) -> Option<Message> {
    parse_printed(bytes)
}

/// Whether a response may form or confirm a dialog.
pub(crate) fn forms_dialog(response: &Response) -> bool {
    response.status != StatusCode::TRYING
        && (response.status.is_provisional() || response.status.is_success())
}

/// A step in which nothing has happened yet.
pub(crate) fn stepper<'a>(call: &'a mut Call, now: Instant, setting: &'a Setting) -> Stepper<'a> {
    Stepper {
        call,
        now,
        setting,
        is_aimed: false,
        aimed_at: None,
        effects: Outbox::default(),
        routed: None,
        has_media: false,
        answers_challenge: false,
        heard: None,
        ended: Vec::new(),
        accounts: Vec::new(),
        ended_by: Bytes::new(),
        refused: Vec::new(),
        has_glared: false,
        may_be_replaced: setting.may_be_replaced,
        news: VecDeque::new(),
    }
}

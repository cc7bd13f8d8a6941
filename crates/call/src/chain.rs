//! The applications of a call, as a chain: each has legs with names, and the leg `next` of one is
//! the leg `caller` of the one behind it (decision 22).
//!
//! Only the outer legs of a chain speak SIP. The rest of this crate reports what happened to them
//! as [`News`]. At the end of a step, [`run`] turns the news into events, lets the applications
//! hear them, and then connects the phones as the links of the applications say.

mod actions;
mod answered_caller;
mod begin;
mod dial;
mod events;
mod legs;
mod publishing;
mod questions;
mod sound;
pub(crate) mod state;
mod subscriptions;
#[cfg(test)]
mod tests;
mod told;
pub(crate) mod valid;

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use interface::protocol::Happened;
use interface::{CALLER, LegState, Why};
use servlet::EndReason;
use sip_message::{Method, Request, StatusCode};
use vocab::CallKey;

use crate::compose::Answer;
use crate::resource::Change;
use crate::step::Stepper;
use crate::subscription::Notable;
use crate::{Effect, Notice, NoticeKind, Replied, Told, link};
pub(crate) use publishing::tell_resource;
use state::{Applications, Member, To};

/// In place of the number of a servlet: no servlet hears of this leg or request.
pub(crate) const NO_SERVLET: u16 = u16::MAX;

/// What happened in this step that concerns the applications.
pub(crate) enum News {
    /// A request begins something.
    Begins {
        serving: u16,
        request: Box<Request>,
    },
    Ringing {
        leg: u16,
    },
    Answered {
        leg: u16,
    },
    /// A callee refused or was silent. Its caller has not been told.
    Failed {
        leg: u16,
        answer: Box<Answer>,
    },
    Ended {
        leg: u16,
        why: EndReason,
    },
    /// A request within a dialog, which has not been passed on.
    Request {
        leg: u16,
        serving: u16,
        request: Box<Request>,
    },
    Responded {
        leg: u16,
        method: Method,
        status: StatusCode,
    },
    /// The servlet behind the chain has decided about the caller.
    Decided {
        serving: u16,
        decided: Decided,
    },
    /// What came of a verb of this member.
    Sound {
        member: u64,
        event: Box<Happened>,
    },
    /// Something about a leg that is no call.
    Subscription {
        leg: u16,
        what: Notable,
    },
    /// A resource is to be told this.
    Change {
        application: String,
        change: Box<Change>,
    },
    Replied(Replied),
    Told(Box<Told>),
    Due,
    TakenOver,
}

/// What a servlet made of a caller.
pub(crate) enum Decided {
    Dialled {
        leg: u16,
    },
    Answered,
    /// The caller has not been told.
    Refused(Box<Answer>),
}

/// The id of a call as applications, logs and accounting know it.
#[derive(Clone, Copy)]
pub(crate) struct CallId(pub(crate) CallKey, pub(crate) u32);

impl fmt::Display for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.0, self.1)
    }
}

/// The work on the applications of a call. Members are named by their index, and none is removed
/// before the work is over.
struct Chain<'s, 'a> {
    step: &'s mut Stepper<'a>,
    /// Taken out of the call meanwhile.
    all: Applications,
    /// How many events each member has heard in this step.
    heard: BTreeMap<usize, usize>,
    /// What the legs that are cancelled at the moment are told as the reason.
    cause: Option<Request>,
}

/// Works off the news of a step, and whatever follows from it.
pub(crate) fn run(step: &mut Stepper<'_>) {
    step.tell_ended();
    if step.news.is_empty() && step.call.crossing.chain.members.is_empty() {
        return;
    }
    let all = std::mem::take(&mut step.call.crossing.chain);
    let mut chain = Chain { step, all, heard: BTreeMap::new(), cause: None };
    loop {
        chain.step.tell_ended();
        if let Some(news) = chain.step.news.pop_front() {
            chain.on_news(news);
        } else if !chain.hear_one() {
            let wanted = chain.wanted_links();
            link::connect(chain.step, &wanted);
            chain.step.tell_ended();
            if chain.step.news.is_empty() && !chain.end_without_phones() {
                break;
            }
        }
    }
    chain.aim_verbs();
    let Chain { step, mut all, .. } = chain;
    all.forget_idle(step.call.crossing.sound.as_ref().map_or(&[], |sound| &sound.doings));
    step.call.crossing.chain = all;
}

impl Chain<'_, '_> {
    fn on_news(&mut self, news: News) -> Option<()> {
        match news {
            News::Begins { serving, request } => self.begin(serving, &request),
            News::Ringing { leg } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.ringing(at, &name);
            }
            News::Answered { leg } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.answered(at, &name);
            }
            News::Failed { leg, answer } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.failed(at, &name, *answer);
            }
            News::Ended { leg, why } => {
                let (at, name) = self.all.find(To::Leg { leg })?;
                self.gone(at, &name, legs::why_of(why));
            }
            News::Request { leg, serving, request } => {
                crate::media::note_info(self.step, leg, &request);
                let from = self.all.find(To::Leg { leg });
                self.carry_request(from, serving, &request);
            }
            News::Responded { leg, method, status } => {
                let members = &self.all.members;
                let (method, status) = (method.as_str().into_owned(), status.code());
                let is_it = |sent: &state::Sent| sent.to == leg && sent.method == method;
                let at = members.iter().position(|member| member.sent.iter().any(is_it))?;
                let index = members[at].sent.iter().position(is_it)?;
                let leg = self.member(at).sent.remove(index).leg;
                self.queue(at, Happened::Responded { leg, method, status });
            }
            News::Decided { serving, decided } => self.on_decided(serving, decided),
            News::Replied(replied) => self.on_replied(replied),
            News::Told(told) => {
                let heard = self.on_told(&told);
                self.step.effects.push(Effect::Heard { ticket: told.ticket, heard });
            }
            News::Sound { member, event } => self.on_sound(member, *event),
            News::Subscription { leg, what } => self.on_subscription(leg, what),
            News::Change { application, change } => self.on_change(&application, *change),
            News::Due => self.on_due(),
            News::TakenOver => self.on_taken_over(),
        }
        Some(())
    }

    fn on_due(&mut self) {
        let now = self.step.now;
        self.all.remembered.retain(|remembered| remembered.until > now);
        self.fire_questions();
        for at in 0..self.all.members.len() {
            let timers = self.member(at).timers.extract_if(.., |_, due| *due <= now);
            let mut due: Vec<_> = timers.map(|(name, due)| (due, name)).collect();
            due.sort();
            for (_, name) in due {
                self.queue(at, Happened::Timer { name });
            }
            for name in self.member(at).leg_names() {
                let until = self.member(at).end(&name).and_then(|end| end.until);
                if until.is_some_and(|until| until <= now) {
                    self.waited_too_long(at, &name);
                }
            }
        }
    }

    /// Transactions did not cross, so whatever names one is forgotten.
    fn on_taken_over(&mut self) {
        let now = self.step.now;
        // Nobody asked while the call slept, so that time does not count against a service.
        for open in &mut self.all.questions {
            (open.again_at, open.until) = (now, now + open.within);
        }
        self.fire_questions();
        for at in 0..self.all.members.len() {
            let member = self.member(at);
            member.sent.clear();
            member.stalled_until = None;
            member.waiting.iter_mut().for_each(|waiting| waiting.serving = None);
            if member.end(CALLER).is_some_and(|end| end.to == To::Request) {
                self.gone(at, CALLER, Why::Lost);
            }
            let mut waiting = self.member(at).waiting.iter();
            if !waiting.any(|waiting| waiting.event == Happened::TakenOver {}) {
                self.queue(at, Happened::TakenOver {});
            }
        }
    }

    /// Each answered phone, and the phone that it is to talk with.
    fn wanted_links(&mut self) -> Vec<(u16, Option<u16>)> {
        let mut wanted = Vec::new();
        for at in 0..self.all.members.len() {
            for index in 0..self.all.members[at].ends.len() {
                let end = &self.all.members[at].ends[index];
                let (To::Leg { leg }, LegState::Answered) = (end.to, end.state) else { continue };
                let (far, uri) = (self.all.talks_with(at, &end.name), end.uri.clone());
                wanted.push((leg, far));
                if let Some(far) = far {
                    self.bill_unless_billed(at, leg);
                    crate::account::note_reached(&mut self.step.call.crossing, far, uri);
                }
            }
        }
        wanted
    }

    fn member(&mut self, at: usize) -> &mut Member {
        &mut self.all.members[at]
    }

    fn call_id(&self, at: usize) -> CallId {
        CallId(self.step.call.key, self.all.members[at].origin)
    }

    fn notice(&mut self, at: usize, kind: NoticeKind, text: String) {
        let notice = Notice::effect(&self.all.members[at].name, self.call_id(at), kind, text);
        self.step.effects.push(notice);
    }

    /// Accounting names this application for the legs that end from here on.
    fn blame(&mut self, at: usize) {
        self.step.ended_by = Bytes::from(format!("application:{}", self.all.members[at].name));
    }
}

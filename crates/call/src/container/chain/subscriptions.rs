//! What applications can do about subscriptions and other requests outside a call, and what they
//! hear of them.

use bytes::Bytes;
use interface::protocol::Happened;
use interface::{Body, CALLER, EventKind, Refused, RefusedKind, Target, Why};
use sip_message::{HeaderName, Method, Request, StatusCode};

use super::Chain;
use super::actions::{Hearing, not_now};
use super::dial::ANONYMOUS;
use crate::io::outbox::Outbox;
use crate::io::valid::{self, at_most};
use crate::message::answer::Answer;
use crate::message::fields::MAX_FORWARDS;
use crate::records::subscription::notifying;
use crate::records::subscription::served::{self, Accepted};
use crate::records::subscription::subscriber::{self, NewRequest};
use crate::records::subscription::terms::{Parameters, Refusal, bad, refer_sub, refusal};
use crate::setting::extensions::unsupported;
use crate::setting::{Env, number_of};
use crate::state::chain::{Applications, End, To, Waiting};
use crate::state::news::Notable;
use crate::state::subscription::Owed;

/// Subscriptions, publications and single requests that the applications of one record have begun.
const CLIENTS_MAX: usize = 16;
const METHODS: [&str; 6] = ["SUBSCRIBE", "PUBLISH", "REFER", "NOTIFY", "MESSAGE", "OPTIONS"];
/// RFC 6665 §4.1.3.
const REASONS: [&str; 7] =
    ["deactivated", "probation", "rejected", "timeout", "giveup", "noresource", "invariant"];

fn invalid<T>(reason: String) -> Result<T, Refused> {
    Err(Refused::new(RefusedKind::Invalid, reason))
}

impl Hearing<'_, '_, '_> {
    /// The request of the waiting caller, which must be of this method and not given away.
    pub(super) fn waiting_for(&self, method: &Method) -> Result<(u16, Request), Refused> {
        let (server_tx, request) = self.waiting_request()?;
        if request.method != *method {
            return not_now(format!("the caller has sent {}, not {method}", request.method));
        } else if !self.chain.all.members[self.at].partners(CALLER).is_empty() {
            return not_now("the request is being passed on");
        }
        Ok((server_tx, request))
    }

    /// What speaks against becoming the user agent for a request.
    pub(super) fn objection(&self, request: &Request) -> Result<(), Refusal> {
        unsupported(request).map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    fn accepted<'r>(&self, server_tx: u16, request: &'r Request) -> Result<Accepted<'r>, Refused> {
        if self.chain.all.members.iter().any(|member| member.is_named)
            || self.chain.step.env.setting.key_of_application(request).is_some()
        {
            return not_now(
                "a subscription needs a record of its own: give it no shared key, and in a \
                 domain of the registrar add [notifier] or [users] to the configuration",
            );
        }
        let member = &self.chain.all.members[self.at];
        let (application, edits) = (number_of(&member.name), member.edits_of(CALLER));
        Ok(Accepted { server_tx, request, application, edits })
    }

    pub(super) fn watch(&mut self, name: &str) -> Result<(), Refused> {
        let (server_tx, request) = self.waiting_for(&Method::Subscribe)?;
        let first = self.accepted(server_tx, &request)?;
        let leg =
            self.objection(&request).and_then(|()| served::watch(self.chain.step, &first, name));
        // An application that would hear nothing more leaves, so that the record stays small.
        match leg.is_ok()
            && self.chain.all.hears_nothing(self.at, self.chain.step.env.setting)
            && self.chain.all.may_leave(self.at, &self.chain.step.call.crossing)
        {
            true => drop(self.chain.all.member(self.at).remove(CALLER)),
            false => self.keep_caller(leg),
        }
        Ok(())
    }

    /// Gives a REFER outside a dialog its 2xx.
    pub(super) fn accept_refer(&mut self, mut answer: Answer) -> Result<(), Refused> {
        let (server_tx, request) = self.waiting_for(&Method::Refer)?;
        let targets = request.headers.values(&HeaderName::ReferTo).count();
        let is_unheard = Parameters::of(&request.headers, &refer_sub()).is("false");
        let objection = self.objection(&request).and(match targets {
            1 => Ok(()),
            _ => Err(bad("Exactly One Refer-To Is Needed")),
        });
        if objection.is_ok() && is_unheard {
            answer.headers.set(refer_sub(), "false");
            self.chain.hang_up(self.at, CALLER, Why::Application, Some(answer));
            return Ok(());
        }
        let first = self.accepted(server_tx, &request)?;
        let leg = objection.and_then(|()| served::refer(self.chain.step, &first, answer));
        self.keep_caller(leg);
        Ok(())
    }

    /// The caller is a subscription from here on. If it is refused, nothing is begun for it.
    fn keep_caller(&mut self, leg: Result<u16, Refusal>) {
        let member = self.chain.all.member(self.at);
        member.had_legs = true;
        match (leg, member.end_mut(CALLER)) {
            (Ok(leg), Some(end)) => {
                end.to = To::Subscription { leg };
                self.chain.answered(self.at, CALLER);
            }
            (leg, _) => self.chain.hang_up_all(self.at, Why::Failed, leg.err().map(|it| *it)),
        }
    }

    pub(super) fn terminate(&mut self, reason: &str) -> Result<(), Refused> {
        if !REASONS.contains(&reason) {
            return invalid(format!("{reason:?} is none of {}", REASONS.join(", ")));
        } else if !matches!(self.end(CALLER)?.to, To::Subscription { .. }) {
            return not_now("the caller has no subscription: refuse its request with an answer");
        }
        notifying::end(self.chain.step, reason, Owed::End, Why::Application);
        self.chain.hang_up(self.at, CALLER, Why::Application, None);
        Ok(())
    }

    pub(super) fn report(&mut self, status: u16) -> Result<(), Refused> {
        let Some(status) = StatusCode::new(status) else {
            return invalid(format!("{status} is no status from 100 to 699"));
        };
        let to = match self.end(CALLER) {
            Err(refused) if refused.kind == RefusedKind::TooLate => return Ok(()),
            end => end?.to,
        };
        if !matches!(to, To::Subscription { .. }) || self.chain.step.call.watching().is_some() {
            return not_now("only a caller whose REFER has a 2xx takes a report");
        }
        match status.is_final() {
            true => {
                self.chain.hang_up(self.at, CALLER, Why::Application, Some(Answer::new(status)))
            }
            false => notifying::report(self.chain.step, status),
        }
        Ok(())
    }

    pub(super) fn request(
        &mut self,
        name: &str,
        method: String,
        to: &Target,
        body: &Body,
    ) -> Result<(), Refused> {
        valid::leg(name)?;
        let (callee, content) = (valid::callee(to)?, valid::body(body, Some(&HeaderName::Event))?);
        let needed = match method.as_str() {
            "SUBSCRIBE" | "PUBLISH" | "NOTIFY" => Some("Event"),
            "REFER" => Some("Refer-To"),
            other if METHODS.contains(&other) => None,
            _ => return invalid(format!("{method:?} is none of {}", METHODS.join(", "))),
        };
        let is_missing = |name: &&str| !content.0.contains(&HeaderName::parse(name.as_bytes()));
        if let Some(needed) = needed.filter(is_missing) {
            return invalid(format!("a {method} needs the header {needed}"));
        } else if self.end(name).is_ok() {
            return not_now(format!("there is a leg {name:?} already"));
        } else if method == "SUBSCRIBE" {
            self.scope().hears(EventKind::Request, "request")?;
        }
        let clients = self.chain.step.call.crossing.clients.len();
        at_most(clients + 1, CLIENTS_MAX, "subscriptions and requests outside a dialog")?;
        self.has_room_for(0)?;
        let member = &mut self.chain.all.members[self.at];
        let first = member.first.as_ref();
        let Some(forwards) = first.map_or(Some(MAX_FORWARDS), |it| it.forwards.checked_sub(1))
        else {
            return not_now("the caller's request has passed too many servers: is there a loop?");
        };
        let from = callee.from.clone().unwrap_or(Bytes::from_static(ANONYMOUS));
        let (application, edits) = (number_of(&member.name), member.edits_of(name));
        let order = NewRequest { application, method, callee, from, content, edits, forwards };
        let leg = subscriber::begin(self.chain.step, order);
        member.ends.push(End::calling(name, To::Subscription { leg }, None));
        (member.had_legs, self.did.holds) = (true, true);
        Ok(())
    }

    /// `send` on a leg that is no call.
    pub(super) fn send_again(
        &mut self,
        leg: u16,
        method: &str,
        body: &Body,
    ) -> Result<(), Refused> {
        let content = valid::body(body, Some(&HeaderName::Event))?;
        match (method == "PUBLISH").then(|| subscriber::modify(self.chain.step, leg, content)) {
            Some(Some(())) => Ok(()),
            Some(None) | None => not_now("outside a call, only a PUBLISH can follow a PUBLISH"),
        }
    }
}

impl Chain<'_, '_> {
    pub(super) fn on_subscription(&mut self, leg: u16, what: Notable) {
        match (what, self.all.find(To::Subscription { leg })) {
            (Notable::Notified { server_tx, request }, found) => {
                let is_taken = found.is_none_or(|(at, leg)| {
                    self.all.take_notify(at, leg, &request, &self.step.env, &mut self.step.effects)
                });
                let status = StatusCode::SERVICE_UNAVAILABLE;
                let answer = match is_taken {
                    true => Answer::new(StatusCode::OK),
                    false => *refusal(status, HeaderName::RetryAfter, "5".into()),
                };
                self.step.respond_to(server_tx, &request, answer);
            }
            (_, None) => {}
            (Notable::Answered, Some((at, name))) => self.answered(at, &name),
            (Notable::Failed(answer), Some((at, name))) => self.failed(at, &name, *answer),
            (Notable::Published(status), Some((at, leg))) => {
                self.all.queue(
                    at,
                    Happened::Responded { leg, method: "PUBLISH".into(), status },
                    &self.step.env,
                );
            }
            (Notable::Ended(why), Some((at, name))) => self.gone(at, &name, why),
            (Notable::Done(why), Some((at, leg))) => {
                self.all.member(at).remove(&leg);
                let ended = Waiting {
                    is_own: true,
                    ..Waiting::new(self.all.members[at].ended(&leg, why, None), &self.step.env)
                };
                self.all.member(at).waiting.push(ended);
            }
        }
    }

    /// Ends such a leg from this side. The sender of a REFER is told the status of `answer`.
    pub(super) fn release_subscription(&mut self, leg: u16, answer: Option<&Answer>) {
        let served = self.step.call.crossing.subscription.as_ref();
        match served.filter(|it| it.leg.id == leg).map(|it| it.resource_key) {
            Some(Some(_)) => {
                // After a failure on this side, the watcher should try again.
                let has_failed = answer.is_some_and(|answer| answer.status.code() / 100 == 5);
                let reason = if has_failed { "probation" } else { "noresource" };
                notifying::end(self.step, reason, Owed::End, Why::Application);
            }
            Some(None) => {
                let status = answer.map_or(StatusCode::REQUEST_TERMINATED, |answer| answer.status);
                notifying::report(self.step, status);
            }
            None => subscriber::leave(self.step, leg),
        }
    }
}

impl Applications {
    fn take_notify(
        &mut self,
        at: usize,
        leg: String,
        request: &Request,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) -> bool {
        let event = Happened::Request { leg, request: request.into() };
        let has_room =
            self.member(at).stalled_until.is_none() && self.has_room(at, &event, env, effects);
        if has_room {
            self.queue(at, event, env);
        }
        has_room
    }
}

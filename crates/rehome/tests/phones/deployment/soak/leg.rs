//! One end of a call: its dialog, and what it does with each message in it (RFC 3261 §12 to §15).

use std::time::Duration;

use sip_message::{HeaderName, Message, Method, Request, Response, StatusCode};
use user_agent::{Dialog, UserAgent};

use super::sound::Sound;
use crate::office::password;

/// Carries the number of a call to its callee.
pub(super) const CALL_NUMBER: &[u8] = b"X-Soak-Call";
pub(super) const RINGS_FOR: Duration = Duration::from_secs(2);
/// RFC 3261 §14.1 wants 2.1 to 4 s after a 491.
const OFFER_AGAIN_AFTER: Duration = Duration::from_millis(2_100);
/// A phone answers so many challenges in a row.
const CHALLENGES_MAX: u32 = 3;

#[derive(Clone, Debug)]
pub(super) enum State {
    Calling(Box<Request>),
    /// It answers this INVITE at that time.
    Ringing(Box<Request>, Duration),
    Talking,
    HungUp,
    GotBye,
    /// It has ended in any other way, which the text tells.
    Failed(String),
}

pub(super) struct Leg {
    pub(super) number: u32,
    pub(super) state: State,
    pub(super) sound: Sound,
    pub(super) dialog: Dialog,
    /// When its re-INVITE is due. It stays set until one has been accepted.
    pub(super) offers_at: Option<Duration>,
    /// An INVITE of its own waits for its final response.
    is_inviting: bool,
    challenges: u32,
    remote_cseq: u32,
}

impl Leg {
    pub(super) fn dial(
        agent: &mut UserAgent,
        now: Duration,
        number: u32,
        dialog: Dialog,
        sound: Sound,
    ) -> Self {
        let mut leg = Self::new(number, State::Talking, dialog, sound);
        leg.state = State::Calling(leg.ask(agent, now, Method::Invite, None).into());
        leg
    }

    pub(super) fn ring(
        agent: &mut UserAgent,
        now: Duration,
        number: u32,
        invite: &Request,
        sound: Sound,
    ) -> Self {
        respond(agent, now, invite, StatusCode::RINGING);
        let state = State::Ringing(invite.clone().into(), now + RINGS_FOR);
        Self::new(number, state, Dialog::incoming(invite, &agent.tag()), sound)
    }

    fn new(number: u32, state: State, dialog: Dialog, sound: Sound) -> Self {
        Self {
            number,
            state,
            sound,
            dialog,
            offers_at: None,
            is_inviting: false,
            challenges: 0,
            remote_cseq: 0,
        }
    }

    pub(super) fn is_talking(&self) -> bool {
        matches!(self.state, State::Talking)
    }

    pub(super) fn is_over(&self) -> bool {
        matches!(self.state, State::HungUp | State::GotBye | State::Failed(_))
    }

    fn ask(
        &mut self,
        agent: &mut UserAgent,
        now: Duration,
        method: Method,
        challenge: Option<&Response>,
    ) -> Request {
        let mut request = self.dialog.request(agent, method);
        if request.method == Method::Invite {
            request.headers.push(HeaderName::parse(CALL_NUMBER), self.number.to_string());
            request.body = self.sound.offer().into();
            self.is_inviting = true;
        }
        if let Some(challenge) = challenge {
            log_in(&mut request, challenge, &agent.name);
        }
        agent.ask(now, &request);
        request
    }

    pub(super) fn wake(&mut self, agent: &mut UserAgent, now: Duration) {
        match &self.state {
            State::Ringing(invite, until) if now >= *until => {
                self.accept(agent, now, &invite.clone());
                self.state = State::Talking;
            }
            State::Talking if !self.is_inviting && self.offers_at.is_some_and(|at| now >= at) => {
                self.ask(agent, now, Method::Invite, None);
            }
            _ => {}
        }
    }

    pub(super) fn hang_up(&mut self, agent: &mut UserAgent, now: Duration) {
        match &self.state {
            State::Calling(invite) => agent.cancel(now, invite),
            State::Ringing(invite, _) => respond(agent, now, invite, StatusCode::BUSY_HERE),
            State::Talking => drop(self.ask(agent, now, Method::Bye, None)),
            State::HungUp | State::GotBye | State::Failed(_) => return,
        }
        self.state = State::HungUp;
    }

    fn fail(&mut self, agent: &mut UserAgent, now: Duration, why: String) {
        if self.is_talking() {
            self.ask(agent, now, Method::Bye, None);
        }
        if !self.is_over() {
            self.state = State::Failed(why);
        }
    }

    /// The user agent has repeated this message for 32 s in vain.
    pub(super) fn on_timeout(&mut self, agent: &mut UserAgent, now: Duration, message: &Message) {
        let why = if message.is_request() { "got no response" } else { "got no ACK" };
        self.fail(agent, now, why.into());
    }

    pub(super) fn on_final_response(
        &mut self,
        agent: &mut UserAgent,
        now: Duration,
        response: &Response,
    ) {
        if response.headers.cseq().is_ok_and(|cseq| cseq.method != Method::Invite) {
            return;
        }
        self.is_inviting = false;
        let may_retry = response.headers.contains(&HeaderName::RetryAfter);
        match response.status.code() {
            200..300 => {
                let ack = self.dialog.acknowledge(agent, response);
                agent.ask(now, &ack);
                self.sound.take(&response.body);
                self.offers_at = None;
                self.challenges = 0;
                if !self.is_over() {
                    self.state = State::Talking;
                }
            }
            401 | 407 if self.challenges < CHALLENGES_MAX && !self.is_over() => {
                self.challenges += 1;
                let again = self.ask(agent, now, Method::Invite, Some(response));
                if let State::Calling(invite) = &mut self.state {
                    **invite = again;
                }
            }
            code if self.is_talking() && (code == 491 || code == 500 && may_retry) => {
                self.offers_at = Some(now + OFFER_AGAIN_AFTER);
            }
            code => self.fail(agent, now, format!("got {code} {}", response.reason.escape_ascii())),
        }
    }

    pub(super) fn on_request(&mut self, agent: &mut UserAgent, now: Duration, request: &Request) {
        let cseq = request.headers.cseq().map_or(0, |cseq| cseq.number);
        let status = match request.method {
            Method::Ack => return self.sound.take(&request.body),
            Method::Cancel => {
                if let State::Ringing(invite, _) = &self.state {
                    respond(agent, now, invite, StatusCode::REQUEST_TERMINATED);
                    self.state = State::Failed("got CANCEL".into());
                }
                StatusCode::OK
            }
            _ if self.is_over() => StatusCode::CALL_DOES_NOT_EXIST,
            // §8.2.2.2: the first INVITE has come again, on another way.
            _ if request.headers.to_tag().is_ok_and(|tag| tag.is_none()) => {
                StatusCode::LOOP_DETECTED
            }
            _ if cseq < self.remote_cseq => StatusCode::SERVER_INTERNAL_ERROR,
            Method::Invite if self.is_inviting => StatusCode::REQUEST_PENDING,
            Method::Invite => return self.accept(agent, now, request),
            Method::Bye => {
                self.state = State::GotBye;
                StatusCode::OK
            }
            _ => StatusCode::OK,
        };
        respond(agent, now, request, status);
    }

    fn accept(&mut self, agent: &mut UserAgent, now: Duration, invite: &Request) {
        self.remote_cseq = invite.headers.cseq().map_or(0, |cseq| cseq.number);
        if let Ok(Some(contact)) = invite.headers.contact() {
            self.dialog.target = contact.uri;
        }
        self.sound.take(&invite.body);
        let sdp = if invite.body.is_empty() { self.sound.offer() } else { self.sound.answer() };
        let response = Response { body: sdp.into(), ..agent.answer(invite, StatusCode::OK) };
        agent.respond(now, invite, &response);
    }
}

pub(super) fn respond(agent: &mut UserAgent, now: Duration, request: &Request, status: StatusCode) {
    agent.respond(now, request, &agent.answer(request, status));
}

/// Adds the credentials that a 401 or 407 asks for.
pub(super) fn log_in(request: &mut Request, challenge: &Response, user: &str) {
    let (asks, answers) = match challenge.status.code() {
        401 => (HeaderName::WwwAuthenticate, HeaderName::Authorization),
        _ => (HeaderName::ProxyAuthenticate, HeaderName::ProxyAuthorization),
    };
    let asked = String::from_utf8_lossy(challenge.headers.get(&asks).expect("it has a challenge"));
    let method = request.method.to_string();
    let uri = request.uri.to_string();
    let credentials = admission::answer(&asked, user, &password(user), &method, &uri, 1);
    request.headers.push(answers, credentials.expect("the challenge can be read"));
}

//! A telephone with one call, as strict as real ones: it keeps session timers (RFC 4028), refuses a
//! CSeq that went back (RFC 3261 §12.2.2), logs in, and speaks PRACK (RFC 3262).

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, HeaderName, Headers, Message, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::layout::EDGE;
use crate::rng::Rng;

/// The password of every user.
pub(super) const PASSWORD: &str = "a password";
const T1: Duration = Duration::from_millis(500);
/// A request that has had a provisional answer is given up after this time.
const PATIENCE: Duration = Duration::from_secs(40);
/// A request that is challenged is sent so often.
const TRIES_MAX: u8 = 6;

/// How a phone behaves.
#[derive(Clone, Copy, Debug)]
pub(super) struct Manner {
    /// The session interval that it asks for. Without one it has no session timer.
    pub(super) interval_s: Option<u64>,
    /// It refreshes the session; otherwise it leaves that to Rehome.
    pub(super) refreshes: bool,
    /// How long it rings before it answers. `None`: for ever.
    pub(super) rings_for: Option<Duration>,
    /// It sends and acknowledges reliable provisional responses.
    pub(super) is_reliable: bool,
}

impl Manner {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        Self {
            interval_s: rng.pick(&[Some(90), Some(90), Some(100), None]),
            refreshes: rng.chance(700),
            rings_for: Some(rng.between_us(50_000, 2_000_000)),
            is_reliable: false,
        }
    }
}

/// What the user of a phone notices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum News {
    /// Another first INVITE came.
    RangAgain,
    Cancelled,
    /// A request of the other side came in the call, and was accepted.
    Asked(Method),
    /// The final answer to a request that was first sent at this time. Silence is 408.
    Answered(Method, u16, Duration),
    /// A PRACK of the other side came.
    Pracked,
    OutOfOrder,
    /// Nobody has refreshed the session.
    Expired,
    /// A 2xx of its own was never acknowledged.
    NoAck,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Idle,
    Calling,
    Ringing,
    Up,
    Over,
}

/// The one request that waits for its answer.
#[derive(Debug)]
struct Pending {
    method: Method,
    extra: Vec<(HeaderName, String)>,
    since: Duration,
    cseq: u32,
    tries: u8,
    again_at: Option<Duration>,
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) agent: UserAgent,
    pub(super) manner: Manner,
    pub(super) state: State,
    pub(super) news: Vec<News>,
    pub(super) dialog: Option<Dialog>,
    /// Its offers and answers, where they have to be told from those of other lines.
    pub(super) sdp: Option<Bytes>,
    /// The body of its INFOs and NOTIFYs.
    pub(super) body: Bytes,
    /// The phone rings with a 183 that has its SDP.
    pub(super) has_early_media: bool,
    /// The phone names its methods while it rings, and answers an empty UPDATE without SDP.
    pub(super) allows_early: bool,
    /// The last session description of the other side that this phone has accepted.
    pub(super) remote_sdp: Bytes,
    /// The status and the Contact with which it refuses each call.
    pub(super) refusal: Option<(StatusCode, String)>,
    /// How long the phone waits after a 491.
    pub(super) back_off: Duration,
    /// The phone refuses a request with an old CSeq. Such a request is a complaint either way.
    pub(super) checks_cseq: bool,
    /// The dialog that a 180 to its INVITE has formed.
    pub(crate) early: Option<Dialog>,
    /// When the last request was sent that has had a provisional response.
    pub(super) proceeding: Option<Duration>,
    /// The INVITE that rings here, and when it is answered.
    ringing: Option<(Request, Option<Duration>)>,
    /// Its reliable 180, and when that is repeated. It answers only after the PRACK.
    reliable: Option<(Response, Duration)>,
    /// The CSeq of the other side's latest request, and when that came.
    remote_cseq: Option<(u32, Duration)>,
    /// The numbers that this CSeq has stepped over.
    skipped: std::ops::Range<u32>,
    /// The last request that was out of order had one of those.
    pub(super) is_overtaken: bool,
    pending: Option<Pending>,
    /// Whether this phone refreshes, and when it does so or gives the session up.
    session: Option<(bool, Duration)>,
}

impl Line {
    pub(super) fn new(name: &str, local: SocketAddr, manner: Manner) -> Self {
        let mut agent = UserAgent::new(name, local, EDGE);
        agent.allow = "INVITE, ACK, CANCEL, BYE, UPDATE, PRACK, REFER, NOTIFY";
        Self {
            agent,
            manner,
            state: State::Idle,
            news: Vec::new(),
            dialog: None,
            sdp: None,
            body: Bytes::new(),
            has_early_media: false,
            allows_early: false,
            remote_sdp: Bytes::new(),
            refusal: None,
            back_off: back_off_of(local.port()),
            checks_cseq: true,
            early: None,
            proceeding: None,
            ringing: None,
            reliable: None,
            remote_cseq: None,
            skipped: 0..0,
            is_overtaken: false,
            pending: None,
            session: None,
        }
    }

    pub(super) fn is_busy(&self) -> bool {
        self.pending.is_some() || self.agent.waiting().next().is_some()
    }

    /// When the request that waits for its answer was first sent.
    pub(super) fn asks_since(&self) -> Option<Duration> {
        self.pending.as_ref().map(|pending| pending.since)
    }

    pub(super) fn call(&mut self, now: Duration, from: &str, to: &str) {
        self.call_with(now, (from, to), Vec::new());
    }

    pub(super) fn call_with(
        &mut self,
        now: Duration,
        (from, to): (&str, &str),
        extra: Vec<(HeaderName, String)>,
    ) {
        self.dialog = Some(Dialog::outgoing(&mut self.agent, from, to));
        self.state = State::Calling;
        self.ask(now, Method::Invite, extra);
    }

    pub(super) fn call_id(&self) -> Bytes {
        self.dialog.as_ref().map(|dialog| dialog.call_id.clone()).unwrap_or_default()
    }

    /// Sends a request in its call, in place of one that may still wait.
    pub(super) fn ask(&mut self, now: Duration, method: Method, extra: Vec<(HeaderName, String)>) {
        if method == Method::Bye {
            self.end();
        }
        self.pending =
            Some(Pending { method, extra, since: now, cseq: 0, tries: 0, again_at: None });
        self.send(now, None);
    }

    fn send(&mut self, now: Duration, challenge: Option<&Response>) {
        let (Some(dialog), Some(pending)) = (&mut self.dialog, &mut self.pending) else { return };
        let mut request = dialog.request(&mut self.agent, pending.method.clone());
        (pending.cseq, pending.tries, pending.again_at) = (dialog.cseq, pending.tries + 1, None);
        for (name, value) in &pending.extra {
            request.headers.push(name.clone(), value.clone());
        }
        let refreshes = self.session.map_or(self.manner.refreshes, |(refreshes, _)| refreshes);
        if let Some(interval) = self.manner.interval_s.filter(|_| is_refresh(&request.method)) {
            let refresher = if refreshes { "uac" } else { "uas" };
            request.headers.push(HeaderName::Supported, "timer");
            request
                .headers
                .push(HeaderName::SessionExpires, format!("{interval};refresher={refresher}"));
        }
        if self.manner.is_reliable && self.state == State::Calling {
            request.headers.push(HeaderName::Supported, "100rel");
        }
        if let Some(challenge) = challenge {
            log_in(&mut request, challenge, &self.agent.name);
        }
        if let Some(sdp) = self.sdp.clone().filter(|_| !request.body.is_empty()) {
            request.body = sdp;
        } else if matches!(request.method, Method::Info | Method::Notify) {
            request.body = self.body.clone();
        }
        self.agent.ask(now, &request);
    }

    /// Whether this is another call, while its user has picked one up and hears nobody.
    pub(super) fn is_called_anew(&self, message: &[u8]) -> bool {
        let own = self.call_id();
        self.state == State::Up
            && self.is_busy()
            && message.starts_with(b"INVITE ")
            && !message.windows(own.len()).any(|it| it == own)
    }

    /// Its user answers now; `false` if it does not ring.
    pub(super) fn pick_up(&mut self, now: Duration) -> bool {
        let Some((_, answers_at)) = &mut self.ringing else { return false };
        *answers_at = Some(now);
        self.wake(now);
        true
    }

    /// Refuses the call that rings, with this URI as the Contact.
    pub(super) fn refuse(&mut self, now: Duration, status: StatusCode, contact: &str) {
        let Some((invite, _)) = self.ringing.take() else { return };
        self.refusal = Some((status, format!("<{contact}>")));
        self.ring(now, invite);
        self.end();
    }

    /// Makes the phone refuse each call from now on.
    pub(super) fn refuse_with(&mut self, status: StatusCode) {
        self.refusal = Some((status, format!("<sip:{}>", self.agent.local)));
    }

    /// Forgets a call that has ended.
    pub(super) fn await_next_call(&mut self) {
        self.state = State::Idle;
        self.dialog = None;
        self.remote_cseq = None;
    }

    /// Its user gives the call up without a word.
    pub(super) fn end(&mut self) {
        (self.state, self.session, self.ringing, self.pending) = (State::Over, None, None, None);
        self.reliable = None;
        self.agent.give_up(|_| true);
    }

    pub(super) fn wake_at(&self) -> Option<Duration> {
        let pending = self.pending.as_ref().map(|it| it.again_at.unwrap_or(it.since + PATIENCE));
        let session = self.session.map(|(_, at)| at).filter(|_| pending.is_none());
        let answer =
            self.ringing.as_ref().and_then(|(_, at)| *at).filter(|_| self.reliable.is_none());
        let repeat = self.reliable.as_ref().map(|(_, at)| *at);
        [pending, session, answer, repeat, self.agent.wake_at()].into_iter().flatten().min()
    }

    pub(super) fn wake(&mut self, now: Duration) {
        let mut is_silent = self.pending.as_ref().is_some_and(|it| it.since + PATIENCE <= now);
        for given_up in self.agent.wake(now) {
            match given_up {
                Message::Request(request) => is_silent |= self.is_pending(&request.headers),
                Message::Response(_) => self.news.push(News::NoAck),
            }
        }
        if let Some(pending) = self.pending.take_if(|_| is_silent) {
            // The user agent would wait for ever for an INVITE that has had its 100.
            self.agent.give_up(|message| {
                message.is_request()
                    && message.headers().cseq().is_ok_and(|it| it.number == pending.cseq)
            });
            self.news.push(News::Answered(pending.method, 408, pending.since));
        }
        if self.pending.as_ref().is_some_and(|it| it.again_at.is_some_and(|at| at <= now)) {
            self.send(now, None);
        }
        if let (Some((ringing, at)), Some((invite, _))) = (&mut self.reliable, &self.ringing)
            && *at <= now
        {
            *at = now + 2 * T1;
            self.agent.respond(now, invite, ringing);
        }
        if let Some((invite, _)) = self
            .ringing
            .take_if(|(_, at)| self.reliable.is_none() && at.is_some_and(|at| at <= now))
        {
            self.state = State::Up;
            self.respond(now, &invite, StatusCode::OK);
        }
        match self.session.take_if(|(_, at)| *at <= now && self.pending.is_none()) {
            Some((true, at)) => {
                self.session = Some((true, at + PATIENCE));
                self.ask(now, Method::Update, Vec::new());
            }
            Some((false, _)) => self.news.push(News::Expired),
            None => {}
        }
    }

    fn is_pending(&self, headers: &Headers) -> bool {
        let (Some(pending), Ok(cseq)) = (&self.pending, headers.cseq()) else { return false };
        (cseq.number, &cseq.method) == (pending.cseq, &pending.method)
    }

    pub(super) fn receive(&mut self, now: Duration, bytes: &Bytes) {
        match self.agent.receive(now, bytes) {
            Received::Request(request) => self.on_request(now, request),
            Received::Response { response, .. } => self.on_response(now, &response),
            Received::Again { .. } | Received::Unreadable(_) => {}
        }
    }

    fn on_response(&mut self, now: Duration, response: &Response) {
        let (code, is_awaited) = (response.status.code(), self.is_pending(&response.headers));
        let Some(dialog) = &mut self.dialog else { return };
        let is_invite = response.headers.cseq().is_ok_and(|cseq| cseq.method == Method::Invite);
        if is_invite && response.status.is_success() && (is_awaited || self.state == State::Up) {
            let ack = dialog.acknowledge(&mut self.agent, response);
            self.agent.ask(now, &ack);
        }
        if let Some(rseq) = text(&response.headers, "RSeq").filter(|_| is_awaited) {
            let mut early = dialog.clone();
            early.confirm(response);
            let mut prack = early.request(&mut self.agent, Method::Prack);
            let invite = self.pending.as_ref().map_or(0, |pending| pending.cseq);
            prack.headers.push(HeaderName::parse(b"RAck"), format!("{rseq} {invite} INVITE"));
            dialog.cseq = early.cseq;
            self.agent.ask(now, &prack);
        }
        if is_awaited && is_invite && code > 100 {
            self.early = None;
            if code < 200 {
                self.early.insert(dialog.clone()).confirm(response);
            }
        }
        if is_awaited && code < 200 {
            self.proceeding = self.pending.as_ref().map(|pending| pending.since);
        }
        let Some(pending) = self.pending.as_mut().filter(|_| is_awaited && code >= 200) else {
            return;
        };
        let must_wait =
            code == 491 || code == 500 && text(&response.headers, "Retry-After").is_some();
        if matches!(code, 401 | 407) && pending.tries < TRIES_MAX {
            return self.send(now, Some(response));
        } else if must_wait {
            pending.again_at = Some(now + self.back_off);
            return;
        }
        self.news.push(News::Answered(pending.method.clone(), code, pending.since));
        if response.status.is_success() && is_refresh(&pending.method) {
            self.state = State::Up;
            self.session = self.manner.interval_s.and(session_of(now, &response.headers, "uac"));
        }
        self.pending = None;
        if response.status.is_success() {
            self.accept_sdp(&response.body);
        }
    }

    fn accept_sdp(&mut self, body: &Bytes) {
        if body.starts_with(b"v=0") {
            self.remote_sdp = body.clone();
        }
    }

    fn on_request(&mut self, now: Duration, request: Request) {
        let is_first = request.headers.to_tag().ok().flatten().is_none();
        match request.method {
            Method::Ack => self.accept_sdp(&request.body),
            Method::Cancel => {
                self.respond(now, &request, StatusCode::OK);
                let branch = request.headers.top_branch().ok();
                let is_its = |it: &mut (Request, _)| it.0.headers.top_branch().ok() == branch;
                if let Some((invite, _)) = self.ringing.take_if(is_its) {
                    self.respond(now, &invite, StatusCode::REQUEST_TERMINATED);
                    self.news.push(News::Cancelled);
                    self.end();
                }
            }
            Method::Invite if is_first && self.state == State::Idle => self.ring(now, request),
            Method::Invite if is_first => {
                self.news.push(News::RangAgain);
                self.respond(now, &request, StatusCode::BUSY_HERE);
            }
            _ if is_first => self.respond(now, &request, StatusCode::OK),
            _ => {
                let status = self.judge_in_dialog(now, &request);
                self.respond(now, &request, status);
            }
        }
    }

    fn ring(&mut self, now: Duration, invite: Request) {
        if let Some((status, contact)) = &self.refusal {
            let mut refusal = self.agent.answer(&invite, *status);
            refusal.headers.set(HeaderName::Contact, contact.clone());
            return self.agent.respond(now, &invite, &refusal);
        }
        self.state = State::Ringing;
        self.dialog = Some(Dialog::incoming(&invite, &self.agent.tag()));
        let mut ringing = self.agent.answer(&invite, StatusCode::RINGING);
        if self.has_early_media && !invite.body.is_empty() {
            self.accept_sdp(&invite.body);
            ringing = self.agent.answer(&invite, StatusCode::SESSION_PROGRESS);
            ringing.headers.push(HeaderName::ContentType, "application/sdp");
            ringing.body = self.sdp.clone().unwrap_or_default();
        }
        if self.allows_early {
            ringing.headers.push(HeaderName::Allow, self.agent.allow);
        }
        let mut supported = invite.headers.values(&HeaderName::Supported);
        let is_reliable = self.manner.is_reliable && supported.any(|it| it == "100rel");
        if is_reliable {
            ringing.headers.push(HeaderName::Require, "100rel");
            ringing.headers.push(HeaderName::parse(b"RSeq"), "1");
        }
        drop(supported);
        self.agent.respond(now, &invite, &ringing);
        self.reliable = is_reliable.then_some((ringing, now + T1));
        self.ringing = Some((invite, self.manner.rings_for.map(|time| now + time)));
    }

    fn judge_in_dialog(&mut self, now: Duration, request: &Request) -> StatusCode {
        let from_tag = request.headers.from_tag().ok().flatten();
        let is_known = self.dialog.as_ref().is_some_and(|it| it.remote.tag() == from_tag.as_ref())
            && request.headers.call_id().is_ok_and(|id| *id == self.call_id());
        let Some(cseq) = request.headers.cseq().ok().filter(|_| is_known) else {
            return StatusCode::CALL_DOES_NOT_EXIST;
        };
        if self.state == State::Over {
            let is_bye = request.method == Method::Bye;
            return if is_bye { StatusCode::OK } else { StatusCode::CALL_DOES_NOT_EXIST };
        }
        match self.remote_cseq {
            // The repetition of a request that was lost may come behind the next request.
            Some((last, at))
                if cseq.number < last && now < at + PATIENCE && last - cseq.number < 8 => {}
            // A site without a lease may send a BYE. The call goes on unless a valid one follows.
            Some((last, _))
                if cseq.number < last && request.method == Method::Bye && self.checks_cseq =>
            {
                return StatusCode::SERVER_INTERNAL_ERROR;
            }
            Some((last, at)) if cseq.number <= last && request.method != Method::Bye => {
                self.is_overtaken = now < at + PATIENCE && self.skipped.contains(&cseq.number);
                self.news.push(News::OutOfOrder);
                if self.checks_cseq {
                    return StatusCode::SERVER_INTERNAL_ERROR;
                }
            }
            last => {
                self.skipped = last.map_or(0, |(last, _)| last + 1)..cseq.number;
                self.remote_cseq = Some((cseq.number, now));
            }
        }
        let is_inviting = |it: &Pending| it.method == Method::Invite && it.again_at.is_none();
        match request.method {
            Method::Invite if self.pending.as_ref().is_some_and(is_inviting) => {
                return StatusCode::REQUEST_PENDING;
            }
            Method::Bye => self.end(),
            _ => {}
        }
        let is_prack = request.method == Method::Prack;
        self.reliable.take_if(|_| is_prack);
        self.news.push(if is_prack { News::Pracked } else { News::Asked(request.method.clone()) });
        StatusCode::OK
    }

    fn respond(&mut self, now: Duration, request: &Request, status: StatusCode) {
        if status.is_success() {
            self.accept_sdp(&request.body);
        }
        let mut response = self.agent.answer(request, status);
        let headers = &mut response.headers;
        headers.push(HeaderName::Allow, self.agent.allow);
        if headers.get(&HeaderName::RecordRoute).is_none() {
            let routes = request.headers.values(&HeaderName::RecordRoute);
            routes.for_each(|route| headers.push(HeaderName::RecordRoute, route));
        }
        let is_refreshed = status.is_success() && is_refresh(&request.method);
        if let Some(interval) = self.manner.interval_s.filter(|_| is_refreshed) {
            let asked = text(&request.headers, "Session-Expires").unwrap_or_default();
            let wish = if self.manner.refreshes { "uas" } else { "uac" };
            let refresher = asked.split_once("refresher=").map_or(wish, |(_, who)| who);
            headers.push(HeaderName::Require, "timer");
            headers.push(HeaderName::SessionExpires, format!("{interval};refresher={refresher}"));
            self.session = session_of(now, headers, "uas");
        }
        if let Some(dialog) = self.dialog.as_ref().filter(|_| !response.body.is_empty()) {
            response.body = format!(
                "v=0\r\no=- 30000 {} IN IP4 {ip}\r\ns=-\r\nc=IN IP4 {ip}\r\nt=0 0\r\n\
                 m=audio 30000 RTP/AVP 8\r\n",
                dialog.version,
                ip = self.agent.local.ip()
            )
            .into();
        }
        let is_empty_update = request.method == Method::Update && request.body.is_empty();
        if let Some(sdp) = self.sdp.clone()
            && is_refreshed
            && !(self.allows_early && is_empty_update)
        {
            response.headers.set(HeaderName::ContentType, "application/sdp");
            response.body = sdp;
        }
        self.agent.respond(now, request, &response);
    }
}

/// The wait after a 491. Neighbouring numbers, such as the ports of a call, get different times.
pub(super) fn back_off_of(number: u16) -> Duration {
    Duration::from_millis(2_100 - 600 * u64::from(number % 4))
}

fn is_refresh(method: &Method) -> bool {
    matches!(method, Method::Invite | Method::Update)
}

/// The session timer that a 2xx sets for the end with this role (RFC 4028 §7.2, §10).
fn session_of(now: Duration, headers: &Headers, role: &str) -> Option<(bool, Duration)> {
    let value = text(headers, "Session-Expires")?;
    let interval = Duration::from_secs(value.split(';').next()?.parse().ok()?);
    let refreshes = value.ends_with(role);
    let ahead = if refreshes { interval / 2 } else { (interval / 3).min(Duration::from_secs(32)) };
    Some((refreshes, now + interval - ahead))
}

pub(super) fn text(headers: &Headers, name: &str) -> Option<String> {
    let value = headers.get(&HeaderName::parse(name.as_bytes()))?;
    Some(String::from_utf8_lossy(value).into_owned())
}

/// Adds the credentials that a 401 or 407 asks for.
pub(super) fn log_in(request: &mut Request, challenge: &Response, user: &str) {
    let (asks, answers) = match challenge.status.code() {
        401 => ("WWW-Authenticate", "Authorization"),
        _ => ("Proxy-Authenticate", "Proxy-Authorization"),
    };
    let (method, uri) = (request.method.to_string(), request.uri.to_string());
    let challenge = text(&challenge.headers, asks).unwrap_or_default();
    if let Some(credentials) = admission::answer(&challenge, user, PASSWORD, &method, &uri, 1) {
        request.headers.push(HeaderName::parse(answers.as_bytes()), credentials);
    }
}

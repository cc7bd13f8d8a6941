//! The office of a soak: users who log in, register and are rung, and calls that last for the whole
//! soak, far beyond their session interval.
//!
//! The long calls are refreshed by their caller, so that a copy which wakes by mistake misses the
//! refreshes and would hang up. Users answer 486: that their phone rings is all that is asked.

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{Receiver, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use sip_message::{Bytes, HeaderName, Headers, Method, Request, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use super::callers::Call;
use super::plan::Plan;
use crate::harness::deployment::Deployment;
use crate::harness::ground::phone;
use crate::harness::netns;
use crate::harness::sipp::clock;

const DOMAIN: &str = "soak.test";
const PASSWORD: &str = "correct horse battery";
const USERS: usize = 8;
const LONG_CALLS: usize = 10;
/// Users and the trunk register for so long.
const EXPIRES_S: u32 = 60;
const REGISTER_EVERY: Duration = Duration::from_secs(10);
/// The next user is dialled after this.
const DIAL_EVERY: Duration = Duration::from_millis(250);
/// A caller gives a call up when so many refreshes in a row are refused.
const REFUSED_MAX: u32 = 3;
const TICK: Duration = Duration::from_millis(50);
const SOON: Duration = Duration::from_secs(30);

/// The users and the trunk, for each engine. All phones are on the carrier's host, so they count as
/// that peer in everything but REGISTER.
pub(super) fn configuration(carrier: SocketAddr) -> String {
    let user = |index| format!("[[user]]\nname = \"u{index}\"\npassword = \"{PASSWORD}\"\n\n");
    let users: String = (0..USERS).map(user).collect();
    // A name that is no user's gets 404 unless a route has its prefix.
    let route = |it| format!("[[b2bua.routes]]\nuser_prefix = '{it}'\nnext_hop = '{carrier}'\n\n");
    let routes: String = ["s", "p", "l"].into_iter().map(route).collect();
    format!(
        "{routes}[registrar]\ndomains = [\"{DOMAIN}\"]\n\n{users}\
         [[trunk]]\nname = \"carrier\"\ndomain = \"{carrier}\"\nuser = \"acme\"\n\
         register = true\nexpires_s = {EXPIRES_S}\ndial = [\"*\"]\n\n"
    )
}

/// What the office has seen. Times are seconds since 1970.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) long_calls: Vec<Call>,
    /// When each user's phone rang last.
    pub(super) rung_at: [Option<f64>; USERS],
    pub(super) rings: u64,
    /// When a caller was told that a registered user has no phone, and who that was.
    pub(super) unreached: Vec<(f64, String)>,
}

pub(super) struct Office {
    thread: JoinHandle<Seen>,
    /// The phones hang up and unregister when this is dropped.
    open: Sender<()>,
}

impl Office {
    /// Returns when every user is registered.
    pub(super) fn start(ground: &Deployment, plan: &Plan) -> Self {
        let local = phone(&ground.stage);
        let socket = netns::on(ground.stage.host(), || UdpSocket::bind(local));
        let socket = socket.expect("the port is free");
        socket.set_read_timeout(Some(TICK)).expect("the time is not zero");
        let mut agent = UserAgent::new("office", local, ground.edge);
        agent.t1 = Duration::from_millis(plan.t1_ms());
        let mut phones = Phones::new(socket, agent, plan.long_session());
        let until = Instant::now() + SOON;
        while phones.users.iter().any(|user| !user.is_registered) {
            assert!(Instant::now() < until, "the users are not registered");
            phones.register(EXPIRES_S, Duration::from_secs(1));
            phones.turn();
        }
        let (open, is_open) = channel();
        Self { thread: thread::spawn(move || phones.work(&is_open)), open }
    }

    pub(super) fn finish(self) -> Seen {
        drop(self.open);
        self.thread.join().expect("the office only sends and listens")
    }
}

struct User {
    dialog: Dialog,
    asked_at: Option<Instant>,
    is_registered: bool,
    /// The interval that its last REGISTER asked for.
    expires_s: u32,
}

struct LongCall {
    dialog: Dialog,
    call: Call,
    /// `None` while a request waits for its answer, and after the end.
    next_at: Option<Instant>,
    refused: u32,
}

struct Phones {
    socket: UdpSocket,
    agent: UserAgent,
    began: Instant,
    session: Duration,
    users: Vec<User>,
    /// By Call-ID.
    long_calls: BTreeMap<Bytes, LongCall>,
    seen: Seen,
}

impl Phones {
    fn new(socket: UdpSocket, mut agent: UserAgent, session: Duration) -> Self {
        let user = |index| {
            let address = format!("sip:u{index}@{DOMAIN}");
            let mut dialog = Dialog::outgoing(&mut agent, &address, &address);
            dialog.target = format!("sip:{DOMAIN}").parse().expect("a domain makes a URI");
            User { dialog, asked_at: None, is_registered: false, expires_s: 0 }
        };
        let (users, began) = ((0..USERS).map(user).collect(), Instant::now());
        let (long_calls, seen) = Default::default();
        Self { socket, agent, began, session, users, long_calls, seen }
    }

    fn work(mut self, is_open: &Receiver<()>) -> Seen {
        (0..LONG_CALLS).for_each(|number| self.dial_long(number));
        let (mut dialled, mut dial_at) = (0, Instant::now() + DIAL_EVERY);
        while is_open.try_recv() == Err(TryRecvError::Empty) {
            self.register(EXPIRES_S, REGISTER_EVERY);
            self.go_on_with_long_calls(&Method::Update);
            if dial_at <= Instant::now() {
                let invite = self.dial(&format!("sip:u{}@{DOMAIN}", dialled % USERS)).1;
                self.ask(&invite);
                (dialled, dial_at) = (dialled + 1, Instant::now() + DIAL_EVERY);
            }
            self.turn();
        }
        let until = Instant::now() + SOON;
        let is_over = |it: &LongCall| it.call.steps.ended.is_some() || it.call.complaint.is_some();
        while Instant::now() < until
            && (self.users.iter().any(|it| it.is_registered)
                || !self.long_calls.values().all(is_over))
        {
            self.register(0, Duration::from_secs(1));
            self.go_on_with_long_calls(&Method::Bye);
            self.turn();
        }
        let long_calls = self.long_calls.into_values().map(|mut it| {
            let has_ended = it.call.steps.ended.is_some();
            it.call.complaint = it.call.complaint.or((!has_ended).then(|| "no answer".into()));
            it.call
        });
        Seen { long_calls: long_calls.collect(), ..self.seen }
    }

    fn ask(&mut self, request: &Request) {
        self.agent.ask(self.began.elapsed(), request);
    }

    fn dial(&mut self, uri: &str) -> (Dialog, Request) {
        let from = format!("sip:caller@{}", self.agent.local);
        let mut dialog = Dialog::outgoing(&mut self.agent, &from, uri);
        let invite = dialog.request(&mut self.agent, Method::Invite);
        (dialog, invite)
    }

    fn dial_long(&mut self, number: usize) {
        let mut call = Call { name: format!("l{number}"), ..Call::default() };
        call.steps.invited = Some(clock());
        let (dialog, mut invite) = self.dial(&format!("sip:{}@{}", call.name, self.agent.edges[0]));
        ask_for_timer(&mut invite.headers, self.session);
        self.ask(&invite);
        let long_call = LongCall { dialog, call, next_at: None, refused: 0 };
        self.long_calls.insert(call_id(&invite.headers), long_call);
    }

    /// Sends a refresh in each call that is due for one, or a BYE in each that waits for nothing.
    fn go_on_with_long_calls(&mut self, method: &Method) {
        let is_bye = *method == Method::Bye;
        for it in self.long_calls.values_mut() {
            if it.next_at.take_if(|at| is_bye || *at <= Instant::now()).is_some() {
                let mut request = it.dialog.request(&mut self.agent, method.clone());
                match is_bye {
                    true => it.call.steps.asked = Some(clock()),
                    false => ask_for_timer(&mut request.headers, self.session),
                }
                self.agent.ask(self.began.elapsed(), &request);
            }
        }
    }

    /// Has each user register who has not asked for `every`, and who has anything to unregister.
    fn register(&mut self, expires_s: u32, every: Duration) {
        for index in 0..USERS {
            let user = &mut self.users[index];
            let is_due = user.asked_at.is_none_or(|at| at.elapsed() >= every);
            if is_due && (expires_s > 0 || user.is_registered) {
                (user.asked_at, user.expires_s) = (Some(Instant::now()), expires_s);
                self.send_register(index, None);
            }
        }
    }

    fn send_register(&mut self, index: usize, challenge: Option<&Bytes>) {
        let (user, name) = (&mut self.users[index], format!("u{index}"));
        let mut register = user.dialog.request(&mut self.agent, Method::Register);
        let contact = format!("<sip:{name}@{}>;expires={}", self.agent.local, user.expires_s);
        register.headers.set(HeaderName::Contact, contact);
        if let Some(challenge) = challenge.map(|it| String::from_utf8_lossy(it)) {
            let uri = register.uri.to_string();
            let answer = ::admission::answer(&challenge, &name, PASSWORD, "REGISTER", &uri, 1);
            register.headers.push(HeaderName::Authorization, answer.expect("it is a digest"));
        }
        self.ask(&register);
    }

    /// Sends what is decided, waits a tick for a datagram, and repeats what is due.
    fn turn(&mut self) {
        for (to, bytes) in self.agent.take_outputs() {
            let _lost = self.socket.send_to(&bytes, to);
        }
        let mut buffer = [0; 8_192];
        if let Ok(length) = self.socket.recv(&mut buffer) {
            let bytes = Bytes::copy_from_slice(&buffer[..length]);
            match self.agent.receive(self.began.elapsed(), &bytes) {
                Received::Request(request) => self.hear_request(&request),
                Received::Response { response, is_awaited: true } if response.status.is_final() => {
                    self.hear_response(&response);
                }
                _ => {}
            }
        }
        for given_up in self.agent.wake(self.began.elapsed()) {
            if let Some(it) = self.long_calls.get_mut(&call_id(given_up.headers())) {
                it.call.complaint.get_or_insert("the office got no answer".into());
            }
        }
    }

    fn hear_request(&mut self, request: &Request) {
        let status = match self.long_calls.get_mut(&call_id(&request.headers)) {
            _ if request.method == Method::Ack => return,
            Some(it) if request.method == Method::Bye => {
                it.call.complaint.get_or_insert("the office got a BYE that nobody caused".into());
                it.next_at = None;
                200
            }
            None if request.method == Method::Invite => {
                if let Some(user) = user_of(&request.uri.to_string()) {
                    self.seen.rung_at[user] = Some(clock());
                    self.seen.rings += 1;
                }
                486
            }
            Some(_) | None => 200,
        };
        let response = self.agent.answer(request, StatusCode::new(status).expect("a known status"));
        self.agent.respond(self.began.elapsed(), request, &response);
    }

    fn hear_response(&mut self, response: &Response) {
        let (headers, status) = (&response.headers, response.status.code());
        let (id, cseq) = (call_id(headers), headers.cseq().expect("checked by the parser"));
        if let Some(index) = self.users.iter().position(|user| user.dialog.call_id == id) {
            let user = &mut self.users[index];
            match status {
                _ if cseq.number != user.dialog.cseq => {}
                401 => self.send_register(index, headers.get(&HeaderName::WwwAuthenticate)),
                200 => user.is_registered = user.expires_s > 0,
                _ => {}
            }
        } else if self.long_calls.contains_key(&id) {
            self.hear_of_long_call(&id, &cseq.method, response);
        } else if matches!(status, 404 | 480) && self.users.iter().all(|it| it.expires_s > 0) {
            let to = headers.to().expect("checked by the parser").uri;
            self.seen.unreached.push((clock(), format!("a call to {to} got {status}")));
        }
    }

    fn hear_of_long_call(&mut self, id: &Bytes, method: &Method, response: &Response) {
        let Some(it) = self.long_calls.get_mut(id).filter(|it| it.call.complaint.is_none()) else {
            return;
        };
        let (steps, status) = (&mut it.call.steps, response.status.code());
        it.refused = if status == 200 { 0 } else { it.refused + 1 };
        match (method, status) {
            (Method::Bye, 200) => return steps.ended = Some(clock()),
            (Method::Invite, 200) => {
                steps.answered = Some(clock());
                let ack = it.dialog.acknowledge(&mut self.agent, response);
                self.agent.ask(self.began.elapsed(), &ack);
            }
            (Method::Update, 200) => steps.changed = Some(clock()),
            (Method::Update, _) if !matches!(status, 408 | 481) && it.refused < REFUSED_MAX => {}
            _ => return it.call.complaint = Some(format!("the office got {status} to {method}")),
        }
        // So often that a refresh which is lost with its site ends no call.
        it.next_at = Some(Instant::now() + self.session / 6);
    }
}

fn ask_for_timer(headers: &mut Headers, session: Duration) {
    headers.push(HeaderName::Supported, "timer");
    headers.push(HeaderName::SessionExpires, format!("{};refresher=uac", session.as_secs()));
}

fn user_of(uri: &str) -> Option<usize> {
    let index: usize = uri.strip_prefix("sip:u")?.split('@').next()?.parse().ok()?;
    (index < USERS).then_some(index)
}

fn call_id(headers: &Headers) -> Bytes {
    Bytes::copy_from_slice(headers.call_id().expect("checked by the parser"))
}

impl Seen {
    /// What is wrong with the users, and with the trunk that the carrier saw register at these
    /// times. The soak's last fault was `over` then, and it is at its `end` now.
    pub(super) fn problems(&self, registered_at: &[f64], over: f64, end: f64) -> Vec<String> {
        let unreached = self.unreached.iter().take(5);
        let mut problems: Vec<String> = unreached
            .map(|(at, what)| format!("{:.0} s before the end, {what}", end - at))
            .collect();
        let silent =
            self.rung_at.iter().enumerate().filter(|(_, at)| at.is_none_or(|at| at < over));
        problems
            .extend(silent.map(|(user, _)| format!("u{user} is not rung after the last fault")));
        let times: Vec<f64> = registered_at.iter().copied().chain([end]).collect();
        if times.len() < 2 || times.windows(2).any(|two| two[1] - two[0] > f64::from(EXPIRES_S)) {
            problems.push("the carrier was without a registration of the trunk".to_owned());
        }
        problems
    }
}

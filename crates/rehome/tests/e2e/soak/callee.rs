//! The carrier of a soak: it registers the trunk, answers all calls that are not for users, and
//! knows of each what reached its far end.
//!
//! It is the tests' own phone, since SIPp cannot answer 481 for a call that it has ended.

use std::collections::{BTreeMap, VecDeque};
use std::net::UdpSocket;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use sip_message::{Bytes, Method, Request, StatusCode};
use user_agent::{Received, UserAgent};

use crate::harness::deployment::Deployment;
use crate::harness::netns;
use crate::harness::sipp::{clock, key_of};

/// Long enough for each fault to meet calls that ring.
const RINGS: Duration = Duration::from_millis(500);
/// Its timers are looked at so often while nothing comes.
const TICK: Duration = Duration::from_millis(50);

/// A call as the callee knows it. A caller's INVITE that two sites took makes two.
#[derive(Clone, Debug, Default)]
pub(super) struct Leg {
    /// The user that was dialled.
    pub(super) name: String,
    /// Of the call's record.
    pub(super) key: String,
    pub(super) is_acknowledged: bool,
    /// When its BYE came, in seconds since 1970.
    pub(super) bye_at: Option<f64>,
}

/// By Call-ID.
type Legs = Mutex<BTreeMap<Bytes, Leg>>;

/// It answers until this is dropped.
pub(super) struct Callee(Arc<Legs>, Receiver<f64>);

impl Callee {
    pub(super) fn start(ground: &Deployment) -> Self {
        let socket = netns::on(ground.stage.host(), || UdpSocket::bind(ground.callee));
        let socket = socket.expect("the port is free");
        socket.set_read_timeout(Some(TICK)).expect("the time is not zero");
        let legs = Arc::new(Legs::default());
        let agent = UserAgent::new("callee", ground.callee, ground.edge);
        let (began, ringing) = (Instant::now(), VecDeque::new());
        let (registered, registered_at) = channel();
        let mut phone = Phone { agent, began, ringing, legs: Arc::clone(&legs), registered };
        thread::spawn(move || phone.serve(&socket));
        Self(legs, registered_at)
    }

    /// When the trunk has registered, in seconds since 1970.
    pub(super) fn take_registrations(&self) -> Vec<f64> {
        self.1.try_iter().collect()
    }

    /// All that it was called for.
    pub(super) fn legs(&self) -> Vec<Leg> {
        lock(&self.0).values().cloned().collect()
    }

    /// Those that are not over: the key of each, and whether it talks.
    pub(super) fn open(&self) -> Vec<(String, bool)> {
        let legs = lock(&self.0);
        let open = legs.values().filter(|leg| leg.bye_at.is_none());
        open.map(|leg| (leg.key.clone(), leg.is_acknowledged)).collect()
    }
}

fn lock(legs: &Legs) -> MutexGuard<'_, BTreeMap<Bytes, Leg>> {
    legs.lock().unwrap_or_else(PoisonError::into_inner)
}

struct Phone {
    agent: UserAgent,
    began: Instant,
    /// INVITEs, and when each is answered.
    ringing: VecDeque<(Instant, Request)>,
    legs: Arc<Legs>,
    registered: Sender<f64>,
}

impl Phone {
    fn serve(&mut self, socket: &UdpSocket) {
        let mut buffer = vec![0; 65_536];
        while Arc::strong_count(&self.legs) > 1 {
            if let Ok(length) = socket.recv(&mut buffer) {
                let bytes = Bytes::copy_from_slice(&buffer[..length]);
                if let Received::Request(request) = self.agent.receive(self.began.elapsed(), &bytes)
                {
                    self.hear(request);
                }
            }
            while self.ringing.front().is_some_and(|(due, _)| *due <= Instant::now()) {
                let (_, invite) = self.ringing.pop_front().expect("it was just seen");
                self.respond(&invite, 200);
            }
            self.agent.wake(self.began.elapsed());
            for (to, bytes) in self.agent.take_outputs() {
                let _lost = socket.send_to(&bytes, to);
            }
        }
    }

    fn hear(&mut self, request: Request) {
        if request.method == Method::Register {
            let _over = self.registered.send(clock());
        }
        if matches!(request.method, Method::Register | Method::Options) {
            return self.respond(&request, 200);
        }
        let call_id = call_id(&request);
        if request.method == Method::Invite && matches!(request.headers.to_tag(), Ok(None)) {
            let uri = request.uri.to_string();
            let name = uri.split([':', '@']).nth(1).expect("the user is passed on").to_owned();
            let tag = request.headers.from_tag().ok().flatten().expect("a request has a From tag");
            let leg = Leg { name, key: key_of(&tag), ..Leg::default() };
            lock(&self.legs).entry(call_id).or_insert(leg);
            self.respond(&request, 180);
            self.ringing.push_back((Instant::now() + RINGS, request));
            return;
        }
        let mut legs = lock(&self.legs);
        let open = legs.get_mut(&call_id).filter(|leg| leg.bye_at.is_none());
        let status = if open.is_some() { 200 } else { 481 };
        if let Some(leg) = open {
            leg.is_acknowledged |= request.method == Method::Ack;
            leg.bye_at = (request.method == Method::Bye).then(clock);
        }
        drop(legs);
        // A CANCEL is too late: the call is answered all the same, and its caller ends it.
        if request.method != Method::Ack {
            self.respond(&request, status);
        }
    }

    fn respond(&mut self, request: &Request, status: u16) {
        let response = self.agent.answer(request, StatusCode::new(status).expect("a known status"));
        self.agent.respond(self.began.elapsed(), request, &response);
    }
}

/// A copy, so that the datagram need not be kept for it.
fn call_id(request: &Request) -> Bytes {
    Bytes::copy_from_slice(request.headers.call_id().expect("checked by the parser"))
}

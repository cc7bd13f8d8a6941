//! Many phones that register and are called, on one socket: each stays away for as long as a 503
//! says (RFC 3261 §21.5.4), and then asks again with the next CSeq (§10.2).

use std::collections::BTreeMap;
use std::net::{SocketAddr, UdpSocket};
use std::time::{Duration, Instant};

use sip_message::{Bytes, HeaderName, Headers, Message, Method, Response};
use user_agent::{Dialog, Received, UserAgent};

use super::netns;
use super::stage::Stage;

/// The phones of the users of one domain.
pub(crate) struct Phones {
    socket: UdpSocket,
    agent: UserAgent,
    began: Instant,
    domain: &'static str,
    phones: Vec<Phone>,
    /// Which phone a Call-ID is of.
    call_ids: BTreeMap<Bytes, usize>,
    /// What was answered to REGISTER that is neither 200 nor 503, and requests without an answer.
    pub(crate) odd: Vec<String>,
    /// Messages sent again.
    pub(crate) repeated: u64,
}

/// One phone.
#[derive(Default)]
pub(crate) struct Phone {
    registration: Option<Dialog>,
    away_until: Option<Instant>,
    /// When it first asked to register, this time.
    pub(crate) asked_at: Option<Instant>,
    /// When it was registered.
    pub(crate) back_at: Option<Instant>,
    /// How long it was told to stay away, in seconds, each time.
    pub(crate) sent_away: Vec<u32>,
    /// What its caller heard: a status, and where to call.
    pub(crate) called: Option<(u16, Vec<String>)>,
}

impl Phones {
    /// As many phones, none of which is registered.
    pub(crate) fn new(stage: &Stage, edge: SocketAddr, domain: &'static str, count: usize) -> Self {
        let local = netns::at(stage.host(), stage.address());
        let socket = netns::on(stage.host(), || UdpSocket::bind(local)).expect("the port is free");
        socket.set_nonblocking(true).expect("a socket can be made non-blocking");
        let (agent, began) = (UserAgent::new("phone", local, edge), Instant::now());
        let phones = (0..count).map(|_| Phone::default()).collect();
        let (call_ids, odd, repeated) = (BTreeMap::new(), Vec::new(), 0);
        Self { socket, agent, began, domain, phones, call_ids, odd, repeated }
    }

    /// The phones.
    pub(crate) fn all(&self) -> &[Phone] {
        &self.phones
    }

    /// Where a phone wants to be called.
    pub(crate) fn contact(index: usize) -> String {
        format!("<sip:u{index}@192.0.2.7:{}>", 10_000 + index)
    }

    /// The first `count` phones register, evenly over `time`, and come back when they are sent
    /// away. Returns when all are registered, or `patience` is over.
    pub(crate) fn register(&mut self, count: usize, time: Duration, patience: Duration) {
        for phone in &mut self.phones[..count] {
            (phone.asked_at, phone.back_at) = (None, None);
            phone.sent_away.clear();
        }
        self.pace(count, time, patience, &Method::Register, |phone| phone.back_at.is_some());
    }

    /// Somebody calls each of the phones, evenly over `time`.
    pub(crate) fn call_each(&mut self, time: Duration, patience: Duration) {
        let count = self.phones.len();
        self.pace(count, time, patience, &Method::Invite, |phone| phone.called.is_some());
    }

    fn pace(
        &mut self,
        count: usize,
        time: Duration,
        patience: Duration,
        method: &Method,
        is_done: fn(&Phone) -> bool,
    ) {
        let began = Instant::now();
        let mut begun = 0;
        while begun < count || !self.phones[..count].iter().all(is_done) {
            let passed = began.elapsed();
            if passed > patience {
                return;
            }
            let share = passed.as_secs_f64() / time.as_secs_f64().max(0.001);
            let due = ((share * count as f64) as usize + 1).min(count);
            while begun < due {
                self.phones[begun].asked_at.get_or_insert_with(Instant::now);
                self.ask(begun, method);
                begun += 1;
            }
            if !self.turn() {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
    }

    fn ask(&mut self, index: usize, method: &Method) {
        let Self { agent, domain, phones, .. } = self;
        let user = format!("sip:u{index}@{domain}");
        let request = if *method == Method::Register {
            let dialog = phones[index].registration.get_or_insert_with(|| {
                let mut dialog = Dialog::outgoing(agent, &user, &user);
                dialog.target = format!("sip:{domain}").parse().expect("a domain makes a URI");
                dialog
            });
            let mut register = dialog.request(agent, Method::Register);
            register.headers.set(HeaderName::Contact, Self::contact(index));
            register
        } else {
            let from = format!("sip:caller@{}", agent.local);
            Dialog::outgoing(agent, &from, &user).request(agent, method.clone())
        };
        self.call_ids.insert(call_id(&request.headers), index);
        self.agent.ask(self.began.elapsed(), &request);
        self.send();
    }

    /// Sends what the phones decided; returns how many messages that were.
    fn send(&mut self) -> u64 {
        let sent = self.agent.take_outputs();
        for (to, bytes) in &sent {
            let _lost = self.socket.send_to(bytes, to);
        }
        sent.len() as u64
    }

    /// Receives all that has come, repeats what is due and sends who is due. Says whether anything
    /// came.
    fn turn(&mut self) -> bool {
        let mut busy = false;
        let mut buffer = [0_u8; 65_536];
        while let Ok((length, _)) = self.socket.recv_from(&mut buffer) {
            busy = true;
            let bytes = Bytes::copy_from_slice(&buffer[..length]);
            match self.agent.receive(self.began.elapsed(), &bytes) {
                Received::Response { response, is_awaited } => {
                    if is_awaited && response.status.is_final() {
                        self.hear(&response);
                    }
                }
                Received::Again { message: Message::Response(_), .. } => {}
                other => panic!("a phone heard what is no response: {other:?}"),
            }
        }
        self.send();
        for index in 0..self.phones.len() {
            let away_until = &mut self.phones[index].away_until;
            if away_until.take_if(|until| *until <= Instant::now()).is_some() {
                self.ask(index, &Method::Register);
            }
        }
        for given_up in self.agent.wake(self.began.elapsed()) {
            let index = self.call_ids[&call_id(given_up.headers())];
            let method = given_up.headers().cseq().expect("our own").method;
            self.odd.push(format!("u{index}: no answer to {method}"));
        }
        self.repeated += self.send();
        busy
    }

    fn hear(&mut self, response: &Response) {
        let headers = &response.headers;
        let index = self.call_ids[&call_id(headers)];
        let phone = &mut self.phones[index];
        let status = response.status.code();
        let values = headers.values(&HeaderName::Contact);
        let contacts: Vec<String> =
            values.map(|value| String::from_utf8_lossy(&value).into_owned()).collect();
        if headers.cseq().expect("checked by the parser").method == Method::Invite {
            phone.called = Some((status, contacts));
            return;
        }
        let is_kept = || contacts.iter().any(|one| one.starts_with(&Self::contact(index)));
        match (status, headers.retry_after()) {
            (200, _) if is_kept() => phone.back_at = Some(Instant::now()),
            (503, Ok(Some(seconds))) => {
                phone.sent_away.push(seconds);
                phone.away_until = Some(Instant::now() + Duration::from_secs(seconds.into()));
            }
            _ => self.odd.push(format!("u{index}: {status} {contacts:?}")),
        }
    }
}

fn call_id(headers: &Headers) -> Bytes {
    headers.call_id().expect("checked by the parser").clone()
}

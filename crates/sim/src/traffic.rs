//! Ordinary traffic without faults, by which the compiler learns what is hot
//! (`docs/decisions/0038-the-release-is-built-from-a-profile.md`).
//!
//! The worlds of the simulator spend much of their time on faults. Here one site serves calls and
//! another one logins, one after the other, and nothing is lost or late. Every answer is checked,
//! as a profile of refused calls would be of no use. Deliberately absent: applications other than
//! the two built-in ones, and subscriptions. Code that never runs is compiled as without a profile.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use admission::{Hashes, Name, User};
use applications::registrar::{self, Registrar};
use bytes::{Bytes, BytesMut};
use call::Destination;
use engine::{Engine, Input};
use joined_cores::{
    ALICE, BOB, Output, PARTITION, Site, b2bua, engine_config, replica_config, setting,
};
use replica::Replica;
use sip_message::{
    HeaderName, Limits, Message, Method, Request, Response, StatusCode, parse_datagram,
};
use tier_protocol::{Decoder, PartitionView, TierFrame};
use user_agent::{Dialog, UserAgent, ack_of_refusal, cancel_of};
use vocab::{EngineId, Instant, ReplicaId, SiteId, ViewNumber};

use crate::rng::Rng;

const ENGINE: EngineId = EngineId(1);
const DOMAIN: &str = "example.com";
const PASSWORD: &str = "correct horse";
/// The time between two messages.
const PAUSE: Duration = Duration::from_millis(2);
/// Nothing lingers for so long.
const LINGER: Duration = Duration::from_secs(60);
/// There is one login for so many calls.
const CALLS_PER_LOGIN: u64 = 4;

/// Plays so many calls, and their share of logins.
///
/// # Errors
/// When a call or a login does not go as it should.
pub fn run(calls: u64) -> Result<(), String> {
    let mut trunks = Traffic::new(None);
    (0..calls).try_for_each(|number| trunks.call(number))?;
    trunks.advance(LINGER);
    let ended: u64 = trunks.site.engines.values().map(|engine| engine.stats().ended).sum();
    if ended != calls {
        return Err(format!("{ended} of {calls} calls came to their end"));
    }
    let admission = admission::Config { domains: vec![DOMAIN.into()], ..Default::default() };
    let mut office = Traffic::new(Some(admission));
    (0..calls / CALLS_PER_LOGIN).try_for_each(|number| office.log_in(number))
}

/// One site, and what it has sent.
struct Traffic {
    site: Site,
    rng: Rng,
    /// Whether commands and replies travel as frames, as they do between processes.
    is_framed: bool,
    link: Decoder<TierFrame>,
    /// The latest datagram for each party.
    sent: BTreeMap<SocketAddr, Bytes>,
}

/// One end of a call.
struct Party {
    agent: UserAgent,
    dialog: Dialog,
}

impl Traffic {
    fn new(admission: Option<admission::Config>) -> Self {
        let (here, now) = (SiteId(1), Instant(1_000_000_000));
        let view = PartitionView::alone(PARTITION, ViewNumber(1), ReplicaId(1));
        let replica = Replica::new(now, replica_config(here, view.clone()));
        let mut applications = vec![b2bua()];
        if let Some(admission::Config { domains, .. }) = &admission {
            let config = registrar::Config { domains: domains.clone(), ..Default::default() };
            applications.push(Arc::new(Registrar::new(config)));
        }
        let config = engine_config(ENGINE, view, setting(here, applications));
        let mut site = Site::new(now, replica, None, BTreeMap::new());
        site.add_engine(ENGINE, Engine::new(now, engine::Config { admission, ..config }));
        site.settle();
        let link = Decoder::new(1 << 20);
        Self { site, rng: Rng::new(1), is_framed: false, link, sent: BTreeMap::new() }
    }

    /// Most calls are answered, and hung up by either end. A few are changed, cancelled or refused.
    fn call(&mut self, number: u64) -> Result<(), String> {
        self.is_framed = self.rng.chance(500);
        let mut alice = self.dial(number, &format!("sip:{}@{DOMAIN}", 7_000_000 + number));
        let invite = self.request(&mut alice, Method::Invite);
        let heard = self.ask(ALICE, &invite, BOB)?;
        let agent = UserAgent::new(&format!("callee{number}"), BOB, ALICE);
        let mut bob = Party { dialog: Dialog::incoming(&heard, &agent.tag()), agent };
        self.answer(&bob, &heard, StatusCode::RINGING, ALICE)?;
        if self.rng.chance(100) {
            let mut status = StatusCode::BUSY_HERE;
            if self.rng.chance(500) {
                let cancel = self.ask(ALICE, &cancel_of(&invite), BOB)?;
                self.send(BOB, bob.agent.answer(&cancel, StatusCode::OK).print());
                status = StatusCode::REQUEST_TERMINATED;
            }
            let refusal = self.answer(&bob, &heard, status, ALICE)?;
            self.send(ALICE, ack_of_refusal(&invite, &refusal).print());
            return Ok(());
        }
        self.accept(&bob, &heard, &mut alice)?;
        if self.rng.chance(100) {
            let change = self.request(&mut alice, Method::Invite);
            let heard = self.ask(ALICE, &change, BOB)?;
            self.accept(&bob, &heard, &mut alice)?;
        }
        let (first, second) =
            if self.rng.chance(700) { (&mut alice, &bob) } else { (&mut bob, &alice) };
        let bye = self.request(first, Method::Bye);
        let heard = self.ask(first.agent.local, &bye, second.agent.local)?;
        self.answer(second, &heard, StatusCode::OK, first.agent.local).map(drop)
    }

    /// A REGISTER is challenged, and then accepted with the password.
    fn log_in(&mut self, number: u64) -> Result<(), String> {
        self.is_framed = self.rng.chance(500);
        let registrar = format!("sip:{DOMAIN}");
        let mut phone = self.dial(number, &registrar);
        phone.dialog.remote.uri = phone.dialog.local.uri.clone();
        let name = phone.agent.name.clone();
        let user = User { hashes: Hashes::of(&name, DOMAIN, PASSWORD), ..User::default() };
        let known = Name { name: name.as_str().into(), domain: DOMAIN.into() };
        self.site.to_engine(ENGINE, Input::Is(known, Some(user.into())));
        let [mut first, mut second] = [(); 2].map(|()| self.request(&mut phone, Method::Register));
        first.headers.push(HeaderName::Expires, "600");
        self.send(ALICE, first.print());
        let challenged = self.response(ALICE, StatusCode::UNAUTHORIZED)?;
        let mut challenges = challenged.headers.iter();
        let answer = challenges
            .find(|(name, _)| **name == HeaderName::WwwAuthenticate)
            .map(|(_, challenge)| String::from_utf8_lossy(challenge))
            .and_then(|it| admission::answer(&it, &name, PASSWORD, "REGISTER", &registrar, 1));
        second.headers.push(HeaderName::Expires, "600");
        second.headers.push(HeaderName::Authorization, answer.ok_or("a 401 has no challenge")?);
        self.send(ALICE, second.print());
        self.response(ALICE, StatusCode::OK).map(drop)
    }

    fn dial(&mut self, number: u64, to: &str) -> Party {
        let mut agent = UserAgent::new(&format!("caller{number}"), ALICE, BOB);
        let from = format!("sip:{}@{DOMAIN}", agent.name);
        let mut dialog = Dialog::outgoing(&mut agent, &from, to);
        dialog.local.display = self.rng.chance(700).then(|| "Alice".into());
        dialog.remote.display = self.rng.chance(500).then(|| "Bob".into());
        Party { agent, dialog }
    }

    /// The next request of a party. Half of them have the further headers of a desk phone.
    fn request(&mut self, party: &mut Party, method: Method) -> Request {
        let mut request = party.dialog.request(&mut party.agent, method);
        let headers = &mut request.headers;
        if self.rng.chance(500)
            && let Some(via) = headers.get(&HeaderName::Via)
        {
            headers.set(HeaderName::Via, [via, &b";rport"[..]].concat());
            headers.push(HeaderName::Allow, "INVITE, ACK, CANCEL, BYE, OPTIONS, UPDATE");
            headers.push(HeaderName::Supported, "timer, replaces");
            headers.push(HeaderName::UserAgent, "Deskphone/4.2.1");
        }
        request
    }

    /// The callee answers an INVITE with 200, and the caller acknowledges that.
    fn accept(
        &mut self,
        callee: &Party,
        invite: &Request,
        caller: &mut Party,
    ) -> Result<(), String> {
        let accepted = self.answer(callee, invite, StatusCode::OK, ALICE)?;
        let ack = caller.dialog.acknowledge(&mut caller.agent, &accepted);
        self.ask(ALICE, &ack, BOB).map(drop)
    }

    /// Sends a request, and returns it as the site has sent it on.
    fn ask(&mut self, from: SocketAddr, sent: &Request, to: SocketAddr) -> Result<Request, String> {
        self.send(from, sent.print());
        match self.take(to) {
            Some(Message::Request(heard)) if heard.method == sent.method => Ok(heard),
            other => Err(format!("{to} got no {}, but {other:?}", sent.method)),
        }
    }

    /// Answers a request, and returns the answer that the party at `to` has got.
    fn answer(
        &mut self,
        party: &Party,
        request: &Request,
        status: StatusCode,
        to: SocketAddr,
    ) -> Result<Response, String> {
        self.send(party.agent.local, party.agent.answer(request, status).print());
        self.response(to, status)
    }

    fn response(&mut self, at: SocketAddr, status: StatusCode) -> Result<Response, String> {
        match self.take(at) {
            Some(Message::Response(heard)) if heard.status == status => Ok(heard),
            other => Err(format!("{at} got no {}, but {other:?}", status.code())),
        }
    }

    fn take(&mut self, at: SocketAddr) -> Option<Message> {
        parse_datagram(&self.sent.remove(&at)?, &Limits::default()).ok()
    }

    fn send(&mut self, from: SocketAddr, bytes: Bytes) {
        self.site
            .to_engine(ENGINE, Input::Datagram { source: from.into(), bytes, offered_by: None });
        self.advance(PAUSE);
    }

    fn advance(&mut self, by: Duration) {
        let until = self.site.now + by;
        loop {
            while let Some(output) = self.site.poll_output() {
                self.carry(output);
            }
            if !self.site.wake_before(until) {
                return;
            }
        }
    }

    fn carry(&mut self, output: Output) {
        match &output {
            Output::Engine(_, engine::Output::Transmit { to: Destination::Peer(to), bytes }) => {
                self.sent.insert(to.addr, bytes.clone());
            }
            Output::Engine(_, engine::Output::Command { command, .. }) if self.is_framed => {
                self.frame(&TierFrame::Command { partition: PARTITION, command: command.clone() });
            }
            Output::Replica(replica::Output::Reply { view, reply, .. }) if self.is_framed => {
                let (view, reply) = (*view, reply.clone());
                self.frame(&TierFrame::Reply { partition: PARTITION, reply, view });
            }
            Output::Engine(..) | Output::Replica(_) | Output::Gate(_) => {}
        }
        self.site.carry(output);
    }

    /// Writes a frame and reads it again.
    fn frame(&mut self, frame: &TierFrame) {
        let mut bytes = BytesMut::with_capacity(4096);
        frame.encode_into(&mut bytes);
        self.link.push(&bytes);
        assert!(matches!(self.link.poll(), Ok(Some(_))), "a frame is read as it was written");
    }
}

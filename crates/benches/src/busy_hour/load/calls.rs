//! Calls between the phones and the carrier, in turns from either side. The caller hangs up.
//!
//! Leg `2n` is the caller of call `n`, and leg `2n + 1` its callee. The outside number ends with
//! `n`, by which the callee knows its call behind a B2BUA too.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::time::{Duration, Instant};

use super::agenda::Agenda;
use super::lamps::Change;
use super::leg::{Dialog, Leg};
use super::message::{Login, Message, between};
use super::phones::Phones;
use super::sound::{PACKET_TIME, Sound};
use super::transactions::{Owner, Transactions};
use crate::busy_hour::provider::{CARRIER, DOMAIN, User, md5};

/// A callee that answered at once would let a server handle the 180 and the 200 as one.
const RINGS_FOR: Duration = Duration::from_millis(100);
const CALL_DIGITS: usize = 8;

/// A series of calls at an even pace.
#[derive(Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) count: u32,
    pub(crate) every: Duration,
    /// Without it a call lasts until all are hung up.
    pub(crate) hold: Option<Duration>,
    /// The pause between two packets of a party.
    pub(crate) rtp_every: Duration,
    /// Every Nth call sends RTP at the full rate, whatever `rtp_every` says.
    pub(crate) probe_every: Option<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Dialling,
    Up,
    HangingUp,
    Ended,
    Failed,
}

pub(crate) struct Call {
    user: User,
    legs: [Leg; 2],
    state: State,
    hold: Option<Duration>,
    began: Instant,
    /// The INVITE at the callee, its source, and when it came.
    ringing: Option<(String, SocketAddrV4, Instant)>,
    rang_for: Duration,
    has_callee_got_bye: bool,
}

impl Call {
    pub(crate) fn is_dialling(&self) -> bool {
        self.state == State::Dialling
    }

    pub(crate) fn is_up(&self) -> bool {
        self.state == State::Up
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.state == State::Failed
    }

    pub(crate) fn has_ended_well(&self) -> bool {
        self.state == State::Ended && self.has_callee_got_bye
    }
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Answer,
    HangUp,
}

pub(crate) struct Calls {
    pub(crate) all: Vec<Call>,
    pub(crate) sound: Sound,
    /// The beginnings and ends of calls that the lamps have not been told to expect yet.
    pub(super) changes: Vec<(User, Change)>,
    /// What is left of the plan, and when its next call is due.
    plan: Option<(Plan, Instant)>,
    /// The index of each leg, by its address and Call-ID.
    legs: BTreeMap<(Ipv4Addr, String), usize>,
    due: Agenda<(usize, Step)>,
}

impl Calls {
    pub(super) fn new() -> Result<Self, String> {
        Ok(Self {
            all: Vec::new(),
            sound: Sound::new()?,
            changes: Vec::new(),
            plan: None,
            legs: BTreeMap::new(),
            due: Agenda::default(),
        })
    }

    pub(crate) fn begin(&mut self, plan: Plan) {
        self.plan = Some((plan, Instant::now()));
    }

    pub(crate) fn stop_dialling(&mut self) {
        self.plan = None;
    }

    /// Whether each call of the plan has had its answer.
    pub(crate) fn are_dialled(&self) -> bool {
        self.plan.is_none() && !self.all.iter().any(Call::is_dialling)
    }

    pub(crate) fn hang_up_all(&mut self, every: Duration) {
        let now = Instant::now();
        for (index, _) in self.all.iter().enumerate().filter(|(_, call)| call.hold.is_none()) {
            self.due.add(now + every * index as u32, (index, Step::HangUp));
        }
    }

    pub(super) fn fire(&mut self, now: Instant, phones: &Phones, sip: &mut Transactions) {
        while let Some((mut plan, at)) = self.plan.take_if(|(_, at)| *at <= now) {
            if let Some(user) = phones.user_of_call(self.all.len()) {
                self.dial(user, &plan, sip);
                plan.count -= 1;
            }
            if plan.count > 0 {
                self.plan = Some((plan, at + plan.every));
            }
        }
        while let Some((_, (index, step))) = self.due.take_due(now) {
            let call = &mut self.all[index];
            match step {
                Step::Answer => {
                    let Some((invite, source, since)) = call.ringing.take() else { continue };
                    call.rang_for = since.elapsed();
                    self.answer(2 * index + 1, Message(&invite), source, sip);
                }
                Step::HangUp if call.is_up() => {
                    if !self.sound.is_heard(index, call.began) {
                        sip.tally.fault("a call had no sound through a relay");
                    }
                    call.state = State::HangingUp;
                    self.changes.push((call.user, Change::HungUp));
                    call.legs[0].bye(sip);
                    self.sound.stop(2 * index);
                }
                Step::HangUp => {}
            }
        }
    }

    fn dial(&mut self, user: User, plan: &Plan, sip: &mut Transactions) {
        let index = self.all.len();
        let outside = format!("+49176{index:0CALL_DIGITS$}");
        let leg = |side: usize, ip, name| Leg {
            index: 2 * index + side,
            ip,
            name,
            dialog: Dialog::default(),
        };
        let mut legs;
        if index.is_multiple_of(2) {
            legs = [leg(0, user.ip(), user.name()), leg(1, CARRIER, outside.clone())];
            legs[0].dialog.local = format!("<sip:{}@{DOMAIN}>;tag=c{index}", user.name());
            legs[0].dialog.target = format!("sip:{outside}@{DOMAIN}");
        } else {
            legs = [leg(0, CARRIER, outside.clone()), leg(1, user.ip(), user.name())];
            legs[0].dialog.local = format!("<sip:{outside}@carrier.test>;tag=c{index}");
            legs[0].dialog.target = format!("sip:{}@{}", user.number(), sip.edge.ip());
        }
        let is_probe = plan.probe_every.is_some_and(|every| index.is_multiple_of(every));
        for leg in &legs {
            self.sound.add_leg(leg.ip, if is_probe { PACKET_TIME } else { plan.rtp_every });
        }
        let caller = &mut legs[0];
        caller.dialog.remote = format!("<{}>", caller.dialog.target);
        caller.dialog.call_id = md5(&outside);
        self.legs.insert((caller.ip, caller.dialog.call_id.clone()), caller.index);
        let began = Instant::now();
        caller.invite("", sip);
        self.changes.push((user, Change::Dialled));
        self.all.push(Call {
            user,
            legs,
            state: State::Dialling,
            hold: plan.hold,
            began,
            ringing: None,
            rang_for: Duration::ZERO,
            has_callee_got_bye: false,
        });
    }

    fn leg_of(&self, message: Message<'_>, own: Ipv4Addr) -> Option<usize> {
        self.legs.get(&(own, message.header("Call-ID:").to_owned())).copied()
    }

    pub(super) fn take_response(
        &mut self,
        response: Message<'_>,
        status: u16,
        own: Ipv4Addr,
        sip: &mut Transactions,
    ) {
        let Some(leg) = self.leg_of(response, own) else { return };
        let is_news = sip.conclude((Owner::Request(leg), response.cseq()), status);
        let method = response.method();
        let call = &mut self.all[leg / 2];
        let caller = &mut call.legs[0];
        if method == "INVITE" && status >= 200 {
            if is_news && status == 200 {
                caller.dialog.remote = response.header("To:").to_owned();
                caller.follow(response, &mut self.sound);
            }
            caller.acknowledge(response, sip);
        }
        if !is_news || call.state == State::Failed {
            return;
        }
        let lacks_login = own != CARRIER && caller.dialog.cseq == 1;
        match (method, status) {
            ("INVITE", 407) if lacks_login => {
                let nonce = response.nonce("Proxy-Authenticate:").unwrap_or_default().to_owned();
                let mut login = Login { user: call.user, hash: call.user.hash(), nonce, uses: 0 };
                let credentials = login.credentials("INVITE", &caller.dialog.target);
                caller.invite(&format!("Proxy-Authorization: {credentials}\r\n"), sip);
            }
            ("INVITE", 200) => {
                if lacks_login {
                    sip.tally.fault("a phone's call needed no password");
                }
                call.state = State::Up;
                let set_up = call.began.elapsed().saturating_sub(call.rang_for);
                sip.tally.set_up_ms.push(set_up.as_secs_f64() * 1e3);
                if let Some(hold) = call.hold {
                    self.due.add(Instant::now() + hold, (leg / 2, Step::HangUp));
                }
            }
            ("BYE", 200) => {
                call.state = State::Ended;
                sip.tally.calls_ended += u64::from(call.has_ended_well());
            }
            _ => self.fail(leg, &format!("{method} got {status}"), sip),
        }
    }

    pub(super) fn fail(&mut self, leg: usize, fault: &str, sip: &mut Transactions) {
        sip.tally.fault(fault);
        let call = &mut self.all[leg / 2];
        if call.is_dialling() || call.is_up() {
            self.changes.push((call.user, Change::HungUp));
        }
        call.state = State::Failed;
        self.sound.stop(leg);
        self.sound.stop(leg ^ 1);
    }

    pub(super) fn take_request(
        &mut self,
        request: Message<'_>,
        source: SocketAddrV4,
        own: Ipv4Addr,
        sip: &mut Transactions,
    ) {
        let Some(leg) = self.leg_of(request, own) else {
            if self.ring(request, source, own, sip).is_none() {
                sip.tally.fault(&format!("{} for no call", request.method()));
            }
            return;
        };
        let call = &mut self.all[leg / 2];
        let party = &mut call.legs[leg % 2];
        match request.method() {
            "ACK" => {
                sip.end((Owner::Answer(leg), request.cseq()));
                party.follow(request, &mut self.sound);
            }
            "BYE" => {
                sip.socket.send(own, source, request.response("200 OK", "", "").as_bytes());
                self.sound.stop(leg);
                if call.is_up() || call.is_dialling() {
                    self.fail(leg, "the server ended a call", sip);
                } else if leg % 2 == 1 && !call.has_callee_got_bye {
                    call.has_callee_got_bye = true;
                    sip.tally.calls_ended += u64::from(call.has_ended_well());
                }
            }
            // An INVITE that comes again needs nothing, because its answer is being repeated.
            _ if party.dialog.remote_cseq >= Some(request.cseq()) => sip.tally.repetitions += 1,
            _ => self.answer(leg, request, source, sip),
        }
    }

    /// `None` unless this is the INVITE that a callee at this address expects.
    fn ring(
        &mut self,
        invite: Message<'_>,
        source: SocketAddrV4,
        own: Ipv4Addr,
        sip: &Transactions,
    ) -> Option<()> {
        let outside = invite.header(if own == CARRIER { "To:" } else { "From:" });
        let number = between(outside, "sip:", '@')?;
        let index: usize = number.get(number.len().checked_sub(CALL_DIGITS)?..)?.parse().ok()?;
        let call = self.all.get_mut(index)?;
        let callee = &mut call.legs[1];
        if invite.method() != "INVITE" || callee.ip != own {
            return None;
        }
        callee.dialog.remote_cseq = Some(invite.cseq());
        self.legs.insert((own, invite.header("Call-ID:").to_owned()), callee.index);
        let now = Instant::now();
        let ringing = invite.response("180 Ringing", &callee.contact(), "");
        sip.socket.send(own, source, ringing.as_bytes());
        call.ringing = Some((invite.0.to_owned(), source, now));
        self.due.add(now + RINGS_FOR, (index, Step::Answer));
        Some(())
    }

    fn answer(
        &mut self,
        leg: usize,
        invite: Message<'_>,
        source: SocketAddrV4,
        sip: &mut Transactions,
    ) {
        let party = &mut self.all[leg / 2].legs[leg % 2];
        party.dialog.remote_cseq = Some(invite.cseq());
        party.follow(invite, &mut self.sound);
        let answer = invite.response("200 OK", &party.contact(), &party.sdp());
        sip.begin((Owner::Answer(leg), invite.cseq()), party.ip, source, answer);
    }
}

//! Holds a message back until a relay has rewritten its session description.
//!
//! The rest of the crate passes on the descriptions of the phones themselves. Here each one is
//! exchanged for the relay's as it leaves, also in the transaction that will repeat it. Messages
//! keep their order, so those behind a held one wait, too.

use bytes::Bytes;
use interface::Relay;
use sip_message::{Headers, Message};

use super::order::{Done, Task};
use super::{Media, codecs, hold};
use crate::io::input_output::Effect;
use crate::io::outbox::{Negotiation, Outbox, SdpRole};
use crate::io::outside::NoticeKind;
use crate::message::fields::{kept_message, kept_request};
use crate::message::sdp::formats::NARROW;
use crate::message::sdp::{self, reader};
use crate::query::prack::is_answering;
use crate::setting::media::Profile;
use crate::state::client_transaction::{ClientMachine, Purpose};
use crate::state::local::Local;
use crate::state::media::{Aim, Carries, Held, Phone};
use crate::state::server_transaction::ServerMachine;
use crate::transaction::{invite_server, server};

/// Beyond this many held messages, only the offers and answers that transactions repeat are held.
/// Others are dropped, as the network may drop them.
const HELD_MAX: usize = 64;

fn parts(message: &mut Message) -> (&Headers, &mut Bytes) {
    match message {
        Message::Request(request) => (&request.headers, &mut request.body),
        Message::Response(response) => (&response.headers, &mut response.body),
    }
}

fn description_in(bytes: &Bytes) -> Bytes {
    let Some(mut message) = kept_message(bytes) else { return Bytes::new() };
    let (headers, body) = parts(&mut message);
    sdp::of(headers, body)
}

pub(super) fn with_description(bytes: &Bytes, described: &[u8]) -> Option<Bytes> {
    let mut message = kept_message(bytes)?;
    let (headers, body) = parts(&mut message);
    let at = sdp::find(headers, body)?;
    *body = [&body[..at.start], described, &body[at.end..]].concat().into();
    Some(message.print())
}

fn is_same_but_for_origin(one: &[u8], other: &[u8]) -> bool {
    let [one, other] = [one, other]
        .map(|sdp| sdp.split(|byte| *byte == b'\n').filter(|line| !line.starts_with(b"o=")));
    one.eq(other)
}

/// An answer has as many streams as were `offered` (RFC 3264 §6). If the phone was sent more, it
/// has refused them.
fn without_refused_streams(sent: &Bytes, offered: u8) -> Bytes {
    let kept = reader::Sdp(sent).with_streams(offered.max(1).into()).0.len();
    sdp::raised(&sent.slice(..kept), 0..kept, (kept < sent.len()).into())
}

/// Takes back from the relay's answer what was changed in the phone's offer on its way there.
fn as_answer_to(phone: &Phone, answer: Bytes) -> Bytes {
    let answer = codecs::with_offered_events(&phone.offer, &answer).unwrap_or(answer);
    hold::as_inactive_as_offered(phone, &answer).unwrap_or(answer)
}

/// Whether this is a request whose transaction has ended while it was held, as in a copy that woke
/// late. Nobody would take the answer to its offer.
fn is_given_up(local: &Local, message: &Bytes) -> bool {
    kept_request(message).and_then(|it| it.headers.cseq().ok()).is_some_and(|cseq| {
        !local.client_txs.iter().any(|it| it.is_pending() && it.cseq == cseq.number)
    })
}

/// Lets the transactions repeat `new` where they would repeat `old`.
fn exchange(local: &mut Local, old: &Bytes, new: &Bytes) {
    let mut kept: Vec<&mut Bytes> = Vec::new();
    for server_tx in &mut local.server_txs {
        kept.extend(server_tx.unacknowledged.as_mut().map(|it| &mut it.response.bytes));
        match &mut server_tx.machine {
            ServerMachine::Invite(machine) => {
                if let invite_server::State::Proceeding { last } = &mut machine.state {
                    kept.extend(last);
                }
            }
            ServerMachine::Other(machine) => {
                if let server::State::Completed { last, .. } = &mut machine.state {
                    kept.push(last);
                }
            }
        }
    }
    for client_tx in &mut local.client_txs {
        kept.extend(client_tx.acks.iter_mut().map(|acked| &mut acked.packet.bytes));
        kept.push(match &mut client_tx.machine {
            ClientMachine::Invite(machine) => &mut machine.request.bytes,
            ClientMachine::Other(machine) => &mut machine.request.bytes,
        });
    }
    kept.into_iter().filter(|bytes| **bytes == *old).for_each(|bytes| *bytes = new.clone());
}

impl Media<'_> {
    /// Takes the messages that the step has made so far.
    pub(crate) fn hold_messages(&mut self, effects: Outbox) {
        for (effect, negotiation) in effects.drain() {
            let Effect::Transmit { to, bytes, .. } = effect else {
                self.out.push(effect);
                continue;
            };
            let to = Some(to);
            if self.sound.held.iter().any(|held| held.bytes == bytes && held.to == to) {
                continue;
            }
            let mut held = Held { to, bytes, carries: Carries::Nothing, leg: 0, of: None };
            if let Some(negotiation) = negotiation {
                self.examine(&mut held, negotiation);
            }
            let may_be_lost =
                held.carries == Carries::Nothing || held.bytes.starts_with(b"SIP/2.0 1");
            if may_be_lost && self.sound.held.len() >= HELD_MAX {
                let text = "a message was dropped, because too many wait for the relay";
                self.notice(NoticeKind::Full, text.into());
            } else {
                self.sound.held.push(held);
            }
        }
    }

    /// Finds out whether a new message carries an offer or an answer, and whose.
    fn examine(&mut self, held: &mut Held, negotiation: Negotiation) -> Option<()> {
        let Negotiation { leg, role, sdp: described } = negotiation;
        let leg = self.crossing.leg(leg)?;
        let is_invite = matches!(role, SdpRole::FirstInvite { .. } | SdpRole::ReInvite);
        // Of several callees that ring for a caller, it is the one that has just spoken.
        let speaker = self.heard_on.and_then(|id| self.crossing.leg(id));
        let speaker = speaker.filter(|it| it.peer == Some(leg.id)).map(|it| it.id);
        let offering = self.offering_to(leg.id).filter(|_| is_invite);
        (held.leg, held.of) = (leg.id, offering.or(speaker).or(leg.peer));
        let is_first = leg.is_opening_callee();
        let phone = self.sound.phone(held.leg);
        if is_invite {
            phone.is_offer_late = described.is_empty();
        }
        let is_offer = match role {
            SdpRole::FirstInvite { target, route } => {
                let media = self.env.setting.media.as_ref().filter(|_| !phone.is_routed);
                if let Some(route) = media.and_then(|media| media.routes.get(route?)) {
                    (phone.is_routed, phone.when) = (true, route.relay);
                    phone.profile = route.profile;
                }
                if media.is_some()
                    && !leg.trunk.is_empty()
                    && let Some(trunk) = self.env.setting.trunks.named(&leg.trunk)
                    && trunk.outbound.relay.is_some()
                {
                    phone.is_routed = true;
                    phone.profile = trunk.outbound.profile.or(phone.profile);
                    // A profile needs a relay, whichever of the two has asked for it.
                    phone.when = phone.profile.map(|_| Relay::Always).or(trunk.outbound.relay);
                }
                phone.guess_by_contact(&target);
                if leg.is_hairpin() {
                    phone.profile = Some(Profile::Rtp);
                }
                true
            }
            SdpRole::ReInvite | SdpRole::Update => true,
            SdpRole::Prack => !is_answering(self.local),
            SdpRole::ResponseToInvite => phone.is_offer_late,
            SdpRole::Answer => false,
        };
        // An INVITE for a further next hop, or one that rings again, is made of one that has the
        // relay's description. A takeover since then has raised the version in `sent`.
        let is_rewritten =
            is_first && is_same_but_for_origin(&described, &self.sound.phone(held.leg).sent);
        if !described.is_empty() && !is_rewritten {
            held.carries = if is_offer { Carries::Offer } else { Carries::Answer };
        }
        Some(())
    }

    /// The leg whose offer is on its way to this one, while applications link the two.
    pub(super) fn offering_to(&self, leg: u16) -> Option<u16> {
        let local = &self.local;
        let Purpose::Offer { of } = local.client_txs[local.open_invite_to(leg)?].purpose else {
            return None;
        };
        Some(of)
    }

    /// Sends held messages, up to the first one that needs the relay.
    ///
    /// Stops at an INVITE that must not leave, and returns its transaction, which has to fail.
    pub(crate) fn release_messages(&mut self) -> Option<usize> {
        while let Some(held) = self.sound.held.first().cloned() {
            if self.sound.orders.iter().any(|it| matches!(it.aim, Aim::Held | Aim::Silence)) {
                return None;
            }
            match held.carries {
                Carries::Nothing => self.release(0, None),
                Carries::Offer => {
                    if let Some(invite) = self.on_offer(&held) {
                        return Some(invite);
                    }
                }
                Carries::Answer if held.to.is_some() => self.on_answer(&held),
                Carries::Answer => self.on_answer_of_phone(&held),
            }
        }
        None
    }

    fn on_offer(&mut self, held: &Held) -> Option<usize> {
        if held.of.is_some() && self.silence_lone_session(held.leg) {
            return None;
        }
        let described = description_in(&held.bytes);
        self.compare_codecs(held, &described);
        let to = self.sound.phone(held.leg).profile_for(&described);
        match held.of {
            Some(of) if self.has_or_wants_session(of, Some(held.leg)) => {
                let (sdp, from) = self.said_by(of, &described);
                self.order_for_held(of, Some(held.leg), Task::Offer { sdp, from, to });
            }
            None if self.is_alone_at_relay(held.leg, &described) => {
                self.order_for_held(held.leg, None, Task::Greet { to });
            }
            Some(_) | None => match self.unencrypted_invite(held, &described) {
                Some(invite) => {
                    self.withdraw();
                    return Some(invite);
                }
                None => self.release_unrelayed(held),
            },
        }
        None
    }

    /// A phone that has lost its relay could not use the description of one with another profile.
    /// It is told nothing new until there is a relay again.
    fn release_unrelayed(&mut self, held: &Held) {
        let other = match held.of {
            Some(of) => self.sound.phone(of).profile,
            // A phone whose verb waits is put on hold, by a description that has no keys.
            None => self.sound.has_verb(held.leg).then_some(Profile::Rtp),
        };
        let is_waiting = self.sound.without_until.is_some();
        // The record before a hairpin would pass a hold on, and later offer it as its party's own.
        let is_lone_hairpin =
            held.of.is_none() && self.crossing.leg(held.leg).is_some_and(|leg| leg.is_hairpin());
        let phone = self.sound.phone(held.leg);
        let differs =
            is_lone_hairpin || phone.profile.zip(other).is_some_and(|(one, other)| one != other);
        let same = Some(phone.sent.clone()).filter(|it| is_waiting && differs && !it.is_empty());
        self.release(0, same);
    }

    fn on_answer(&mut self, held: &Held) {
        let phone = self.sound.phone(held.leg).clone();
        let meets = match (held.of, self.sound.between(held.leg, held.of).cloned()) {
            (Some(_), Some(session)) => {
                // Without a new answer, an application has answered in the other phone's place.
                let answer = [session.answer, phone.sent].into_iter().find(|it| !it.is_empty());
                return self.release(answer.as_ref().map_or(0, |_| session.id), answer);
            }
            // The relay has died since the offer, and this phone cannot use the other's answer.
            (Some(of), None) => {
                let other = self.sound.phone(of);
                let is_useless = other.profile != phone.profile
                    || other.is_converted
                    || phone.is_converted
                    || other.is_behind_nat && other.offered != 0;
                is_useless && self.wants(held.leg, held.of)
            }
            (None, _) => self.is_alone_at_relay(held.leg, &description_in(&held.bytes)),
        };
        if !meets || phone.offer.is_empty() {
            return self.release_unrelayed(held);
        }
        let (sdp, from) = self.said_by(held.leg, &phone.offer);
        self.order_for_held(held.leg, None, Task::Meet { sdp, from });
    }

    fn on_answer_of_phone(&mut self, held: &Held) {
        let offered = self.sound.phone(held.leg).offered;
        let Some(session) = self.sound.session(offered).cloned() else {
            return self.release(offered, None);
        };
        let (sdp, from) = self.said_by(held.leg, &held.bytes);
        self.order(Aim::Held, 0, (&session, held.leg), Task::Answer { sdp, from });
    }

    fn said_by(&mut self, leg: u16, described: &[u8]) -> (String, Option<std::net::IpAddr>) {
        (String::from_utf8_lossy(described).into(), self.sound.phone(leg).from.parse().ok())
    }

    fn has_or_wants_session(&mut self, leg: u16, other: Option<u16>) -> bool {
        self.sound.between(leg, other).is_some() || self.wants(leg, other)
    }

    /// A phone that knows a relay is put on hold there: it may not understand another description.
    fn is_alone_at_relay(&mut self, leg: u16, described: &[u8]) -> bool {
        let knows_relay = !self.sound.phone(leg).sent.is_empty();
        // The relay's offer takes the place of the stand-in with which a carrier is called.
        let is_called = self.crossing.leg(leg).is_some_and(|leg| leg.is_opening_callee());
        self.has_or_wants_session(leg, None)
            || (is_called || knows_relay && sdp::is_on_hold(described)) && self.lack().is_none()
    }

    fn order_for_held(&mut self, a: u16, b: Option<u16>, task: Task) {
        let session =
            self.sound.between(a, b).cloned().unwrap_or_else(|| self.add_session(a, b, &task));
        self.order(Aim::Held, 0, (&session, a), task);
    }

    /// The relay has done what the first held message waited for.
    pub(super) fn on_rewritten(&mut self, id: u32, done: Done) -> Option<()> {
        let has_come = self.sound.held.first()?.to.is_none();
        let is_answer = self.sound.held.first()?.carries == Carries::Answer;
        let (session, described) = (self.sound.session(id)?, Bytes::from(done.sdp));
        if session.relay.is_empty() {
            session.relay = done.relay;
        }
        session.is_answered |= is_answer;
        session.answer = if has_come { described.clone() } else { Bytes::new() };
        self.begin_sound_check(id);
        if is_answer {
            self.leave_if_avoided(id);
        }
        self.release(id, Some(described));
        Some(())
    }

    /// Sends the first held message, with the relay's description if it has made one.
    pub(super) fn release(&mut self, session: u32, mut rewritten: Option<Bytes>) {
        let Held { to, mut bytes, carries, leg, .. } = self.sound.held.remove(0);
        if carries == Carries::Offer {
            rewritten = rewritten.map(|offer| self.as_offer_to_held(leg, session, offer));
        }
        if self.sound.session(session).is_some_and(|it| it.widened == Some(leg)) {
            rewritten = rewritten.map(|sdp| codecs::with_events_at(NARROW, &sdp));
        }
        if carries != Carries::Nothing {
            let phone = self.sound.phone(leg);
            if carries == Carries::Offer {
                phone.offered = session;
                phone.is_offer_fitted = false;
            } else if std::mem::replace(&mut phone.agreed, session) != session {
                // A new session has keys of its own, and the phone may be offered the next at once.
                (phone.cursor, phone.again_at, phone.tries) = (0, None, 0);
            }
            if to.is_some() && (rewritten.is_some() || !phone.sent.is_empty()) {
                // To the phone it is one session, whoever writes the descriptions (RFC 3264 §8).
                let own = description_in(&bytes);
                if carries == Carries::Answer {
                    phone.sent = without_refused_streams(&phone.sent, phone.streams);
                    rewritten = rewritten.map(|answer| as_answer_to(phone, answer));
                }
                let last = if phone.sent.is_empty() { &own } else { &phone.sent };
                phone.sent =
                    sdp::continued(last, rewritten.as_ref().unwrap_or(&own), phone.streams);
                if let Some(new) = with_description(&bytes, &phone.sent) {
                    exchange(self.local, &bytes, &new);
                    bytes = new;
                }
            }
        }
        if carries != Carries::Offer || !is_given_up(self.local, &bytes) {
            self.out.extend(to.map(|to| Effect::printed(to, bytes)));
        }
    }
}

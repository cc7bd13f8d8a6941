//! Orders to relays. Like any question they are state of the call: whoever has the call sends them
//! again under the same id, until they have a reply or their time is over.

use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use sip_message::Host;
use vocab::CallKey;

use super::order::{BAD_SDP, Done, Ends, Order, Party, Profile, SoundCheck, Task};
use super::{Media, SERVICE, refusals};
use crate::io::input_output::Effect;
use crate::io::outside::{Question, QuestionId, Replied, Whom};
use crate::message::destination::Destination;
use crate::message::sdp::reader::Sdp;
use crate::state::media::{Aim, Ordered, Session};

impl Aim {
    /// How long a reply is waited for, and the pause between two tries.
    fn times(self) -> (Duration, Duration) {
        let (within_s, pause_ms) = match self {
            Self::Held | Self::Check | Self::Delete | Self::Silence => (3, 250),
            Self::Verb => (15, 500),
            Self::Keep => (120, 1_000),
            // It ends with its verb or its session.
            Self::Listen => (u32::MAX.into(), 1_000),
        };
        (Duration::from_secs(within_s), Duration::from_millis(pause_ms))
    }
}

/// For this last part of its time, a recording is made of what the storage has if its tap is away.
const LAST_TRIES: Duration = Duration::from_secs(40);

pub(super) fn question(
    key: CallKey,
    id: CallKey,
    call: String,
    body: Bytes,
    within: Duration,
) -> Effect {
    Effect::Ask(Box::new(Question {
        key,
        id: QuestionId(id),
        call,
        application: SERVICE.into(),
        whom: Whom::Service { service: SERVICE.into(), name: SERVICE.into(), is_tell: false },
        body,
        within,
        is_repeated: false,
        affinities: Vec::new(),
    }))
}

fn overdue(body: &Bytes) -> Option<Bytes> {
    let mut order: Order = serde_json::from_slice(body).ok()?;
    order.verb.as_mut()?.is_overdue = true;
    Some(printed(&order))
}

pub(super) fn printed(order: &Order) -> Bytes {
    serde_json::to_vec(order).expect("an order has only text as keys").into()
}

/// An order for keys or for a pause looks back to the same moment, however late it is repeated.
/// A check of sound that is repeated is no longer fresh.
fn aged(body: &Bytes, age: Duration) -> Option<Bytes> {
    let mut order: Order = serde_json::from_slice(body).ok()?;
    if order.sound_check == Some(SoundCheck::Fresh) && !age.is_zero() {
        order.sound_check = Some(SoundCheck::Open);
        return Some(printed(&order));
    }
    let back_ms = if let Task::Digits { back_ms, .. } = &mut order.task {
        back_ms
    } else {
        order.verb.as_mut()?.erase_ms.as_mut()?
    };
    *back_ms += super::ms(age);
    Some(printed(&order))
}

impl Media<'_> {
    pub(super) fn order(&mut self, aim: Aim, doing: u32, about: (&Session, u16), task: Task) {
        let mut task = task;
        let ends = if aim == Aim::Held { self.fit(about, &mut task) } else { Ends::default() };
        self.order_with(aim, doing, about, task, ends);
    }

    pub(super) fn order_with(
        &mut self,
        aim: Aim,
        doing: u32,
        about: (&Session, u16),
        task: Task,
        ends: Ends,
    ) {
        let order = self.make_order(aim, doing, about, task, ends);
        let is_plain = aim == Aim::Check
            || matches!(order.task, Task::Offer { .. } | Task::Answer { .. } | Task::Delete);
        let number = if is_plain { self.sound.fresh_plain() } else { self.sound.fresh() };
        let number = number.to_be_bytes();
        let id = self.env.setting.secret.call_key(&[b"order", order.session.as_bytes(), &number]);
        let body = printed(&order);
        let session = about.0.id;
        self.sound.orders.push(Ordered {
            id,
            aim,
            session,
            doing,
            body,
            since: None,
            again_at: None,
        });
    }

    pub(super) fn make_order(
        &self,
        aim: Aim,
        doing: u32,
        (session, leg): (&Session, u16),
        task: Task,
        ends: Ends,
    ) -> Order {
        let is_sound_check = aim == Aim::Listen && task == Task::Check;
        // A relay may be given up for a better one. Whoever decides that has to know where a new
        // session would go, or the call returns to the same relay, again and again.
        let may_choose = session.relay.is_empty() || may_leave_slow_relay(&task);
        let avoids =
            if may_choose || aim == Aim::Check { self.avoided_relays(session) } else { Vec::new() };
        let trunks = if may_choose { self.trunks_of(session) } else { Vec::new() };
        Order {
            relay: session.relay.clone(),
            session: self.name_of(session.id),
            avoids,
            trunks,
            unheard: None,
            party: session.party(leg),
            task,
            renews_dtls: aim == Aim::Held && self.renews_dtls(session, leg),
            sound_check: is_sound_check.then(|| session.sound_check(self.env.now)),
            ends,
            verb: self.verb_for_tap(doing, session),
        }
    }

    /// What relays call a session.
    pub(super) fn name_of(&self, session: u32) -> String {
        format!("{}-{:x}-{session:x}", self.env.key, self.crossing.salt)
    }

    /// A phone keeps the address family that it knows. Its first one is that of its SIP address,
    /// or of our own while its name is not resolved.
    pub(super) fn ends(&mut self, session: &Session, speaker: u16) -> Ends {
        let leg = session.hearer(speaker);
        let held = self.sound.held.first().filter(|held| held.leg == leg);
        let to = held.and_then(|held| match held.to.as_ref()? {
            Destination::Peer(peer) if peer.is_hairpin() => None,
            Destination::Peer(peer) => Some(peer.addr.ip().to_canonical()),
            Destination::Host { at, .. } => at.as_ref().map(|at| at.addr.ip()),
        });
        let phone = self.sound.phone(leg);
        let hearer = phone.from.parse().ok().or(to);
        let known = Sdp(&phone.sent).address().filter(|ip| !ip.is_unspecified()).or(hearer);
        let is_own_ipv6 = matches!(self.env.setting.edge.host, Host::Ip(IpAddr::V6(_)));
        let hears_ipv6 = Some(known.map_or(is_own_ipv6, |ip| ip.is_ipv6()));
        let may_hear_srtp = phone.profile.is_none_or(|profile| profile == Profile::Srtp);
        let has_own_keys = may_hear_srtp && !session.key_seed.is_empty();
        let key_seed = has_own_keys.then(|| session.key_seed.clone());
        Ends {
            is_confined: self.is_confined(speaker),
            hearer,
            hears_ipv6,
            key_seed,
            ..Ends::default()
        }
    }

    /// Carriers have media gateways apart from their SIP servers. A phone has no such reason.
    pub(super) fn is_confined(&self, leg: u16) -> bool {
        self.sound.known(leg).is_some_and(|phone| phone.is_untrusted)
            && self.crossing.leg(leg).is_none_or(|leg| leg.trunk.is_empty())
    }

    /// See [`Order::renews_dtls`]. A next hop is left out, as some know no hash but the usual one.
    fn renews_dtls(&self, session: &Session, speaker: u16) -> bool {
        let hearer = session.hearer(speaker);
        self.sound.phones.iter().any(|phone| {
            phone.leg == hearer
                && ![phone.offered, phone.agreed].contains(&session.id)
                && phone.knows_usual_fingerprint()
        })
    }

    /// Asks the relay of each session whether it still has it, unless the relay is given up.
    pub(super) fn check_sessions(&mut self) {
        for session in self.sound.sessions.clone() {
            self.sound.orders.retain(|it| (it.aim, it.session) != (Aim::Check, session.id));
            if self.env.setting.lost_relays.contains(&session.relay) {
                self.lose_session(session.id);
            } else if !session.relay.is_empty() {
                self.order(Aim::Check, 0, (&session, session.a), Task::Check);
            }
        }
    }

    /// Sends the orders that are new or due. Verbs of one session go one by one, so that a sound
    /// is not stopped by the order that was meant for the sound before it.
    pub(crate) fn send_orders(&mut self) {
        let (now, key, call) = (self.env.now, self.env.key, self.call_id());
        let mut busy = Vec::new();
        for order in &mut self.sound.orders {
            if order.aim == Aim::Verb {
                if busy.contains(&order.session) {
                    continue;
                }
                busy.push(order.session);
            }
            if order.again_at.is_some_and(|at| at > now) {
                continue;
            }
            let (age, (within, pause)) =
                (now.since(*order.since.get_or_insert(now)), order.aim.times());
            order.again_at = Some(now + pause);
            // An order may have waited for an earlier one, so a pause counts from its own moment.
            let doing = self.sound.doings.iter().find(|doing| doing.id == order.doing);
            let (back, within) = match order.aim == Aim::Listen {
                true => (Some(age), pause * 3),
                false => (
                    doing.and_then(|it| Some(now.since(it.erase_from?))),
                    within.saturating_sub(age),
                ),
            };
            let body = back.and_then(|it| aged(&order.body, it)).unwrap_or(order.body.clone());
            let body = if order.aim == Aim::Keep && within < LAST_TRIES {
                overdue(&body).unwrap_or(body)
            } else {
                body
            };
            self.out.push(question(key, order.id, call.clone(), body, within));
        }
    }

    pub(super) fn give_up_late_orders(&mut self) {
        let now = self.env.now;
        let is_late = |it: &Ordered| it.since.is_some_and(|at| now.since(at) >= it.aim.times().0);
        while let Some(at) = self.sound.orders.iter().position(is_late) {
            let order = self.sound.orders.remove(at);
            // A relay that is not given up may carry the sound behind a cut link. The next count
            // of packets asks it again.
            let asked = serde_json::from_slice::<Order>(&order.body);
            if !asked.is_ok_and(|it| it.task == Task::Check) {
                self.close(&order, Err("the relay or its tap did not answer in time".into()));
            }
        }
    }

    pub(super) fn on_replied(&mut self, replied: &Replied) -> Option<refusals::BadOffer> {
        let found = self.sound.orders.iter().position(|order| order.id == replied.id.0);
        let order = self.sound.orders.remove(found?);
        let result = replied.result.clone().and_then(|json| match json.is_empty() {
            true => Ok(Done::default()),
            false => serde_json::from_slice(&json).map_err(|error| error.to_string()),
        });
        let bad = result.as_ref().err().and_then(|why| self.bad_offer(&order, why));
        if bad.is_none() {
            self.close(&order, result);
        }
        bad
    }

    fn close(&mut self, order: &Ordered, result: Result<Done, String>) {
        match (order.aim, result) {
            (Aim::Delete | Aim::Silence, Ok(done)) => {
                self.read_meters(order.session, &done, order.since.unwrap_or(self.env.now))
            }
            (Aim::Delete | Aim::Silence, Err(_)) => {}
            (Aim::Keep, Ok(done)) if done.is_gone => {
                self.on_verb_done(order, Err("the relay died with the recording".into()));
            }
            (_, Ok(done)) if done.is_gone => {
                if self.lose_session(order.session).is_some_and(|it| it.relay.is_empty()) {
                    self.go_without("no relay lives");
                }
            }
            (Aim::Held, Ok(done)) => _ = self.on_rewritten(order.session, done),
            (Aim::Held, Err(why)) => {
                if !why.starts_with(BAD_SDP) || self.on_bad_sdp(order.session, &why).is_none() {
                    self.end_session(order.session);
                    self.go_without(&why);
                }
            }
            (Aim::Check, Ok(_)) => self.repeat_lasting_verbs(order.session),
            (Aim::Check, Err(_)) => drop(self.end_session(order.session)),
            (Aim::Listen, Ok(done)) if order.is_sound_check() => {
                self.on_sound_checked(order.session, &done);
            }
            (Aim::Verb | Aim::Listen | Aim::Keep, result) => self.on_verb_done(order, result),
        }
    }
}

impl Session {
    pub(super) fn party(&self, leg: u16) -> Party {
        if self.a == leg { Party::A } else { Party::B }
    }
}

/// Whether a task can take its call to a better relay, although its own carries sound.
fn may_leave_slow_relay(task: &Task) -> bool {
    !matches!(
        task,
        Task::Check | Task::Count | Task::Delete | Task::Answer { .. } | Task::Keep { .. }
    )
}

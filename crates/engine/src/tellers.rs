//! The senders that wait for the outcome of an event: a program at this engine, a call that changes
//! a resource, or an engine of another site that forwarded the event.
//!
//! A ticket is the number that matches an outcome with its sender. Different engines may choose the
//! same number, so each event gets a new ticket while this engine works on it.
//!
//! Deliberately absent: any memory of own events that were forwarded. If the event or its answer is
//! lost between the sites, the program hears nothing and tells it again.

use std::collections::{BTreeMap, VecDeque};
use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use call::{Heard, Question, QuestionId, Replied, Told};
use tier_protocol::{EngineMessage, ForwardedMessage, Hearing, Telling};
use vocab::{CallKey, EngineId, SiteId};

use crate::input_output::Output;
use crate::questions::is_for_call;
use crate::tier::Tier;

/// Marks the tickets under which calls wait, apart from those of programs.
const OF_CALL: u64 = 1 << 63;
/// Marks the tickets under which an event that another site has forwarded is forwarded once more.
const PASSED_ON: u64 = 1 << 61;
/// Marks the tickets of the orders that this engine takes to the records of a user.
pub(crate) const OF_TERMINATION: u64 = 1 << 60;

/// Makes the reply of a service from the outcome of its event.
type ReplyOf = fn(QuestionId, &Heard) -> Option<Replied>;

/// One who waits.
pub(crate) struct Teller {
    /// The record that the event is for.
    pub(crate) key: CallKey,
    /// The ticket that the event came with.
    pub(crate) ticket: u64,
    /// The engine that forwarded it, if one did.
    pub(crate) forwarder: Option<(SiteId, EngineId)>,
}

/// All who wait, by the tickets given here.
#[derive(Default)]
pub(crate) struct Tellers {
    waiting: BTreeMap<u64, Teller>,
    last_ticket: u64,
    /// The last ticket from before the process stood still.
    last_outdated: u64,
    /// Changes of resources that were released while the present input is handled.
    asked: VecDeque<Question>,
    /// The calls that wait for such changes, by ticket.
    askers: BTreeMap<u64, (CallKey, QuestionId, ReplyOf)>,
    replies: VecDeque<(CallKey, Replied)>,
    terminated: Vec<(u64, Heard)>,
}

impl Tellers {
    /// Gives the ticket under which the event is worked. No more than `inputs_max` events are in
    /// turns, so beyond that number the oldest is one that was never answered.
    pub(crate) fn add(&mut self, teller: Teller, inputs_max: usize) -> u64 {
        if self.waiting.len() > inputs_max {
            self.waiting.pop_first();
        }
        self.last_ticket += 1;
        self.waiting.insert(self.last_ticket, teller);
        self.last_ticket
    }

    /// No event that waits now is to be worked any more.
    pub(crate) fn outdate(&mut self) {
        self.last_outdated = self.last_ticket;
    }

    pub(crate) fn is_outdated(&self, told: &Told) -> bool {
        (1..=self.last_outdated).contains(&told.ticket)
    }

    /// The answer to whoever waits under this ticket, once.
    pub(crate) fn answer(&mut self, ticket: u64, heard: Heard) -> Option<Output> {
        let Teller { key, ticket, forwarder } = self.waiting.remove(&ticket)?;
        let Some((site, engine)) = forwarder else { return self.answer_here(ticket, heard) };
        let is_unprotected = matches!(heard, Heard::Taken { is_unprotected: true, .. });
        let (hearing, call) = match heard {
            Heard::Taken { call, is_repeated: false, .. } => (Hearing::Taken, call),
            Heard::Taken { call, is_repeated: true, .. } => (Hearing::Repeated, call),
            Heard::Nobody => (Hearing::Nobody, String::new()),
            Heard::Invalid => (Hearing::Invalid, String::new()),
            Heard::Full => (Hearing::Full, String::new()),
            Heard::NotNow => (Hearing::NotNow, String::new()),
        };
        Some(to_site(site, key, Telling::Heard { engine, ticket, hearing, call, is_unprotected }))
    }

    /// The answer to a program at this engine. One for a call waits for [`Self::take_reply`].
    pub(crate) fn answer_here(&mut self, ticket: u64, heard: Heard) -> Option<Output> {
        if ticket & (OF_CALL | PASSED_ON) == PASSED_ON {
            return self.answer(ticket & !PASSED_ON, heard);
        }
        if ticket / OF_TERMINATION == 1 {
            self.terminated.push((ticket, heard));
            return None;
        }
        if ticket & OF_CALL == 0 {
            return Some(Output::Heard { ticket, heard });
        }
        let (key, id, reply_of) = self.askers.remove(&ticket)?;
        self.replies.extend(reply_of(id, &heard).map(|replied| (key, replied)));
        None
    }

    /// The answers that have come for tickets with [`OF_TERMINATION`].
    pub(crate) fn take_terminated(&mut self) -> Vec<(u64, Heard)> {
        std::mem::take(&mut self.terminated)
    }

    /// Notes that a call changes a resource or tells another call, until its turn is over.
    pub(crate) fn ask(&mut self, question: Question) {
        self.asked.push_back(question);
    }

    /// The next such change as an event. Beyond `inputs_max` the oldest call is forgotten, and
    /// asks again.
    pub(crate) fn take_asked(&mut self, tier: &mut Tier, inputs_max: usize) -> Option<Told> {
        loop {
            let question = self.asked.pop_front()?;
            let (told, reply_of, fields): (_, ReplyOf, _) = match is_for_call(&question) {
                true => {
                    (Told::for_call(&question), Replied::of_call, "`key`, and at most a `body`")
                }
                false => (
                    Told::for_resource(&question),
                    Replied::of_resource,
                    "`resource`, and a `body` or null",
                ),
            };
            let Some(told) = told else {
                let result = Err(format!("it needs {fields}"));
                self.replies
                    .push_back((question.key, Replied { id: question.id, result, affinity: None }));
                continue;
            };
            if self.askers.len() > inputs_max {
                self.askers.pop_first();
            }
            let ticket = tier.next_number() | OF_CALL;
            self.askers.insert(ticket, (question.key, question.id, reply_of));
            return Some(Told { ticket, ..told });
        }
    }

    /// The next reply to such a change, with the call that it is for.
    pub(crate) fn take_reply(&mut self) -> Option<(CallKey, Replied)> {
        self.replies.pop_front()
    }

    /// The event as `engine` forwards it to `site`, which answers it from then on.
    pub(crate) fn forward(
        &mut self,
        told: &Told,
        engine: EngineId,
        site: SiteId,
    ) -> Option<Output> {
        let teller = self.waiting.remove(&told.ticket)?;
        let (record, mut ticket) = (teller.key, teller.ticket);
        if teller.forwarder.is_some() {
            ticket = told.ticket | PASSED_ON;
            self.waiting.insert(told.ticket, teller);
        }
        let Told { ticket: _, application, key, idempotency_key, body } = told.clone();
        let telling = Telling::Told { engine, ticket, application, key, idempotency_key, body };
        Some(to_site(site, record, telling))
    }
}

/// What another site's answer means.
pub(crate) fn heard(hearing: Hearing, call: String, is_unprotected: bool) -> Heard {
    match hearing {
        Hearing::Taken => Heard::Taken { call, is_repeated: false, is_unprotected },
        Hearing::Repeated => Heard::Taken { call, is_repeated: true, is_unprotected },
        Hearing::Nobody => Heard::Nobody,
        Hearing::Invalid => Heard::Invalid,
        Hearing::Full => Heard::Full,
        Hearing::NotNow => Heard::NotNow,
    }
}

pub(crate) fn to_site(site: SiteId, key: CallKey, telling: Telling) -> Output {
    let source = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    let message = ForwardedMessage {
        key,
        source,
        bytes: Bytes::new(),
        edge: None,
        delay_ms: 0,
        connected: None,
        telling: Some(Box::new(telling)),
    };
    Output::Gate(EngineMessage::ForwardTo { site, message })
}

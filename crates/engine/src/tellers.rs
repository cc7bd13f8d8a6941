//! Who waits to hear what became of an event: a program at this engine, or an engine of another
//! site that forwarded it.
//!
//! Tickets of different engines may be equal, so each event gets a new one while it is worked here.
//!
//! Deliberately absent: any memory of events that were forwarded. If the event or its answer is
//! lost between the sites, the program hears nothing and tells it again.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use call::{Heard, Told};
use tier_protocol::{EngineMessage, ForwardedMessage, Hearing, Telling};
use vocab::{CallKey, EngineId, SiteId};

use crate::door::Output;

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

    /// The answer to whoever waits under this ticket, once.
    pub(crate) fn answer(&mut self, ticket: u64, heard: Heard) -> Option<Output> {
        let Teller { key, ticket, forwarder } = self.waiting.remove(&ticket)?;
        let Some((site, engine)) = forwarder else { return Some(Output::Heard { ticket, heard }) };
        let (hearing, call) = match heard {
            Heard::Taken { call, is_repeated: false } => (Hearing::Taken, call),
            Heard::Taken { call, is_repeated: true } => (Hearing::Repeated, call),
            Heard::Nobody => (Hearing::Nobody, String::new()),
            Heard::Invalid => (Hearing::Invalid, String::new()),
            Heard::Full => (Hearing::Full, String::new()),
            Heard::NotNow => (Hearing::NotNow, String::new()),
        };
        Some(to_site(site, key, Telling::Heard { engine, ticket, hearing, call }))
    }

    /// The event as `engine` forwards it to `site`, which answers it from then on.
    pub(crate) fn forward(
        &mut self,
        told: &Told,
        engine: EngineId,
        site: SiteId,
    ) -> Option<Output> {
        let Teller { key: record, ticket, forwarder: _ } = self.waiting.remove(&told.ticket)?;
        let Told { ticket: _, application, key, idempotency_key, body } = told.clone();
        let telling = Telling::Told { engine, ticket, application, key, idempotency_key, body };
        Some(to_site(site, record, telling))
    }
}

/// What another site's answer means.
pub(crate) fn heard(hearing: Hearing, call: String) -> Heard {
    match hearing {
        Hearing::Taken => Heard::Taken { call, is_repeated: false },
        Hearing::Repeated => Heard::Taken { call, is_repeated: true },
        Hearing::Nobody => Heard::Nobody,
        Hearing::Invalid => Heard::Invalid,
        Hearing::Full => Heard::Full,
        Hearing::NotNow => Heard::NotNow,
    }
}

fn to_site(site: SiteId, key: CallKey, telling: Telling) -> Output {
    let source = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
    let message = ForwardedMessage {
        key,
        source,
        bytes: Bytes::new(),
        edge: None,
        connected: None,
        telling: Some(telling),
    };
    Output::Gate(EngineMessage::ForwardTo { site, message })
}

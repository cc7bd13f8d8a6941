//! Which call has which slot of a lot. The calls repeat their claims, so the slot of a call that is
//! lost becomes free, and a lot that was lost learns its calls again.

use std::collections::BTreeMap;
use std::time::Duration;

use interface::{Event, Refused, Unanswered, Value};
use serde::{Deserialize, Serialize};

use super::{Call, Message};
use crate::waiting::now_ms;

/// A call that has missed three claims is gone.
const LEASE_MS: u64 = 35_000;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Slots(BTreeMap<String, Lease>);

#[derive(Debug, Serialize, Deserialize)]
struct Lease {
    call: String,
    until_ms: u64,
}

/// The name of the state of a lot.
pub(super) fn key(lot: &str, domain: &str) -> String {
    format!("{lot}@{domain}")
}

/// The call in a slot, by the reply to a reading of that state.
pub(super) fn call_in<'a>(reply: &'a Value, slot: &str) -> Option<&'a str> {
    reply["state"]["slots"][slot]["call"].as_str()
}

impl Slots {
    pub(super) fn on_event(&mut self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let now = now_ms(call);
        match event {
            Event::Told(body) => match Message::deserialize(body) {
                Ok(Message::Claim { call: id, slots }) => self.claim(call, &id, slots),
                Ok(Message::Release { call: id }) => self.0.retain(|_, lease| lease.call != id),
                Ok(_) | Err(_) => {}
            },
            Event::Replied(id, Err(Unanswered::Rejected { .. })) => {
                self.0.retain(|_, lease| lease.call != id);
            }
            Event::TakenOver => {
                self.0.values_mut().for_each(|lease| lease.until_ms = now + LEASE_MS);
            }
            _ => {}
        }
        self.0.retain(|_, lease| lease.until_ms > now);
        // The clock may have been set back.
        for lease in self.0.values_mut() {
            lease.until_ms = lease.until_ms.min(now + LEASE_MS);
        }
        match self.0.values().map(|lease| lease.until_ms).min() {
            Some(at) => call.timer("due", Duration::from_millis(at - now)),
            None => call.cancel_timer("due"),
        }
    }

    fn claim(&mut self, call: &mut Call, id: &str, wanted: Vec<String>) {
        let own = wanted.iter().find(|slot| self.0.get(*slot).is_some_and(|it| it.call == id));
        let slot = own.or_else(|| wanted.iter().find(|slot| !self.0.contains_key(*slot)));
        if let Some(slot) = slot {
            let lease = Lease { call: id.into(), until_ms: now_ms(call) + LEASE_MS };
            self.0.insert(slot.clone(), lease);
        }
        Message::Granted(slot.cloned()).send(call, id);
    }
}

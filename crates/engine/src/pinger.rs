//! Pings the phones that answer, and takes their answers, without a lock or a put (decision 68).
//!
//! What is kept here belongs to one put of its record, and lapses within a short lease. So it needs
//! no word when the record leaves this site, and its loss only delays a ping.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use call::{DuePings, Peer, Setting, SteadyPings};
use sip_message::Message;
use vocab::{CallKey, Instant, Stamp};

use crate::arrival::Arrival;
use crate::find_call::read_branch;

/// A record that is busy with another turn is asked for again after this time.
const BUSY_FOR: Duration = Duration::from_millis(100);

/// The flows that one put has handed over.
#[derive(Debug)]
pub(crate) struct Handed {
    stamp: Stamp,
    /// The time under which the pinger's agenda lists this record.
    wake_at: Instant,
    pub(crate) pings: SteadyPings,
    /// A turn was asked for, whose put gives the flows back to the record.
    pub(crate) is_returning: bool,
}

/// What the engine has to do for one record.
pub(crate) enum Chore {
    Send(Vec<(Peer, Bytes)>),
    Turn(CallKey),
}

/// The flows that the engine pings by itself. Each active record has at most one entry, and the
/// entry of a record that has left this site lapses with its lease.
#[derive(Debug, Default)]
pub(crate) struct Pinger {
    all: BTreeMap<CallKey, Box<Handed>>,
    agenda: BTreeSet<(Instant, CallKey)>,
}

impl Pinger {
    pub(crate) fn wake_at(&self) -> Instant {
        self.agenda.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    /// What the put with this stamp has handed over.
    pub(crate) fn get(&self, key: CallKey, stamp: Stamp) -> Option<&Handed> {
        let handed = self.all.get(&key)?;
        (handed.stamp == stamp).then_some(handed)
    }

    /// Keeps what the put with this stamp hands over, if it hands anything over.
    pub(crate) fn take_over(&mut self, key: CallKey, stamp: Stamp, pings: Option<SteadyPings>) {
        let Some(pings) = pings else { return };
        self.forget(key);
        let wake_at = pings.due_at();
        self.agenda.insert((wake_at, key));
        self.all.insert(key, Box::new(Handed { stamp, wake_at, pings, is_returning: false }));
    }

    /// A put or a removal makes void what an earlier put has handed over.
    pub(crate) fn note_put(&mut self, key: CallKey, stamp: Option<Stamp>) {
        if self.all.get(&key).is_some_and(|handed| Some(handed.stamp) != stamp) {
            self.forget(key);
        }
    }

    /// Takes a response, and says whether it was the expected answer to a ping.
    pub(crate) fn hear(
        &mut self,
        now: Instant,
        key: CallKey,
        arrival: &Arrival,
        setting: &Setting,
    ) -> bool {
        let Some(handed) = self.all.get_mut(&key) else { return false };
        let Some((Message::Response(response), source)) = arrival.sip() else { return false };
        let Ok(Some(branch)) = response.headers.top_branch() else { return false };
        let Some(token) = read_branch(&branch, &setting.secret) else { return false };
        if handed.is_returning || !handed.pings.hear(&token, (response, source), now, setting) {
            return false;
        }
        let due_at = handed.pings.due_at();
        self.plan(key, due_at);
        true
    }

    /// The next chore that is due. `is_busy` says whether a record is in a turn.
    pub(crate) fn next_chore(
        &mut self,
        now: Instant,
        setting: &Setting,
        is_busy: impl Fn(CallKey) -> bool,
    ) -> Option<Chore> {
        loop {
            let &(wake_at, key) = self.agenda.first()?;
            if wake_at > now {
                return None;
            }
            let handed = self.all.get_mut(&key)?;
            let due = if handed.is_returning {
                DuePings::Lapsed
            } else {
                handed.pings.fire(key, now, setting)
            };
            match due {
                DuePings::Send(pings) => {
                    let due_at = handed.pings.due_at();
                    self.plan(key, due_at);
                    return Some(Chore::Send(pings));
                }
                DuePings::Turn if is_busy(key) => self.plan(key, now + BUSY_FOR),
                DuePings::Turn => {
                    handed.is_returning = true;
                    let lapses_at = handed.pings.lease_ends_at().max(now + BUSY_FOR);
                    self.plan(key, lapses_at);
                    return Some(Chore::Turn(key));
                }
                DuePings::Lapsed => self.forget(key),
            }
        }
    }

    fn plan(&mut self, key: CallKey, wake_at: Instant) {
        let Some(handed) = self.all.get_mut(&key) else { return };
        self.agenda.remove(&(handed.wake_at, key));
        self.agenda.insert((wake_at, key));
        handed.wake_at = wake_at;
    }

    fn forget(&mut self, key: CallKey) {
        if let Some(handed) = self.all.remove(&key) {
            self.agenda.remove(&(handed.wake_at, key));
        }
    }
}

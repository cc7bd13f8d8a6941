//! What a record keeps for its events, and how each is noted (decision 63).
//!
//! The journal has an *entry* for each leg of an INVITE, from its beginning to its end. A leg
//! without an entry has no events. So each event is noted once, whoever reports it, and nothing is
//! noted where the setting wants no events.

mod adoption;
pub(crate) mod callers;
pub(crate) mod conversation;
pub(crate) mod words;

use bytes::Bytes;
use interface::Waypoint;
use servlet::EndReason;
use sip_message::{Headers, Response, StatusCode};
use vocab::Instant;

use super::call::Call;
use super::crossing::Crossing;
use crate::dialog::leg::{Leg, LegState};
use crate::io::events::{Bill, End, Event, Events, Subject, Times};
use crate::setting::Env;

/// The part of a record that its events need.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Journal {
    /// It is 0 until a caller has come.
    pub(crate) conversation: u64,
    /// The conversation of a transferred caller, for whom this record dials in its own one's place.
    pub(crate) dials_for: Option<u64>,
    /// The leg of that caller. All that begins from this leg on is told in that conversation.
    pub(crate) newcomer: Option<u16>,
    pub(crate) is_drill: bool,
    pub(crate) is_withheld: bool,
    /// How many steps of the way applications have told.
    pub(crate) waypoints: u32,
    /// How many events earlier steps have had.
    pub(crate) count: u32,
    pub(crate) entries: Vec<Entry>,
    /// The events of the step that is under way. The list is empty between steps.
    pub(crate) fresh: Vec<Event>,
    pub(crate) newer: Bytes,
}

/// A leg that has begun, and has not ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) leg: u16,
    pub(crate) times: Times,
    pub(crate) bill: Option<Box<Bill>>,
    /// What the message that ends it has said.
    pub(crate) reason: Option<String>,
    /// Of a branch of a proxy, which has no leg: its caller's leg, and the number of its target.
    pub(crate) proxied_for: Option<u16>,
    pub(crate) fork: u16,
    /// The event of its party's last REFER, which has not been accepted yet.
    pub(crate) transfer: Option<Box<Event>>,
}

impl Journal {
    pub(crate) fn entry_mut(&mut self, leg: u16) -> Option<&mut Entry> {
        self.entries.iter_mut().find(|entry| entry.leg == leg)
    }

    pub(crate) fn follows(&self, leg: u16) -> bool {
        self.entries.iter().any(|entry| entry.leg == leg)
    }

    /// Keeps what a BYE says, for the end that follows it.
    pub(crate) fn note_bye(&mut self, leg: u16, headers: &Headers) {
        if let Some(entry) = self.entry_mut(leg) {
            entry.reason = words::reason(b"", headers);
        }
    }

    pub(crate) fn note_end(&mut self, leg: u16, why: EndReason, by: &[u8]) {
        let Some(at) = self.entries.iter().position(|entry| entry.leg == leg) else { return };
        let Entry { times, bill, reason, .. } = self.entries.remove(at);
        let end = End { leg, why, reason, by: words::text(by), times, bill };
        self.fresh.push(Event::Ended(Box::new(end)));
    }

    pub(crate) fn note_refer_accepted(&mut self, leg: u16) {
        if let Some(transfer) = self.entry_mut(leg).and_then(|entry| entry.transfer.take()) {
            self.fresh.push(*transfer);
        }
    }

    /// Says why a leg has ended in this step, where no message does.
    pub(crate) fn explain_end(&mut self, leg: u16, reason: &str) {
        for event in &mut self.fresh {
            if let Event::Ended(end) = event
                && end.leg == leg
            {
                end.reason = Some(reason.into());
            }
        }
    }

    /// The end of a callee tells what it has `said`, though the call has handled a `substitute`.
    pub(crate) fn restore_refusal(&mut self, leg: u16, substitute: StatusCode, said: &Response) {
        for event in &mut self.fresh {
            if let Event::Ended(end) = event
                && end.leg == leg
                && end.why == EndReason::Failed(substitute)
            {
                end.why = EndReason::Failed(said.status);
                end.reason = words::reason(&said.reason, &said.headers);
            }
        }
    }

    /// Marks the bills of the outgoing legs that a takeover finds unanswered.
    pub(crate) fn note_takeover(&mut self) {
        for entry in &mut self.entries {
            if entry.times.answered_ms.is_none()
                && let Some(bill) = &mut entry.bill
            {
                bill.rang_at_takeover = !bill.is_inbound;
            }
        }
    }

    /// Names who has ended the legs whose events follow the first `noted` of this step.
    pub(crate) fn blame(&mut self, noted: usize, by: &str) {
        for event in &mut self.fresh[noted..] {
            if let Event::Ended(end) = event {
                end.by = by.into();
            }
        }
    }

    pub(crate) fn note_waypoint(&mut self, application: &str, waypoint: Waypoint) {
        self.fresh.push(Event::Routed {
            number: self.waypoints,
            application: application.into(),
            waypoint: Box::new(waypoint),
        });
        self.waypoints = self.waypoints.wrapping_add(1);
    }
}

impl Crossing {
    pub(crate) fn age_ms(&self, now: Instant) -> u64 {
        now.0.saturating_sub(self.begun_at.0) / 1_000_000
    }

    /// Notes the beginning of a leg, with the event that tells of it.
    pub(crate) fn note_begun(&mut self, mut entry: Entry, event: Event, now: Instant) {
        entry.times.begun_ms = self.age_ms(now);
        // Anybody who manages users can give one the name of a drill's, but gets no free call so.
        self.journal.is_drill &= entry.bill.is_none();
        self.journal.entries.push(entry);
        self.journal.fresh.push(event);
    }

    /// Notes a callee's response to the first INVITE of its leg.
    pub(crate) fn note_response_from(&mut self, leg: u16, response: &Response, now: Instant) {
        let is_open = |entry: &Entry| entry.leg == leg && entry.times.answered_ms.is_none();
        if self.journal.entries.iter().any(is_open) {
            let event = if response.status.is_success() {
                Event::Answered { leg, codec: words::codec(&response.body) }
            } else {
                Event::Rang { leg }
            };
            if self.note_progress(leg, response, now) {
                self.journal.fresh.push(event);
            }
        }
    }

    /// Notes our response to the first INVITE of a caller.
    pub(crate) fn note_response_to(&mut self, leg: u16, response: &Response, now: Instant) {
        if self.note_progress(leg, response, now) && response.status.is_success() {
            self.journal.fresh.push(Event::Answered { leg, codec: None });
        }
    }

    /// Returns whether the leg rings or is answered for the first time.
    fn note_progress(&mut self, leg: u16, response: &Response, now: Instant) -> bool {
        let age_ms = self.age_ms(now);
        let Some(entry) = self.journal.entry_mut(leg) else { return false };
        match response.status.code() {
            _ if entry.times.answered_ms.is_some() => return false,
            101..=199 if entry.times.rang_ms.is_none() => entry.times.rang_ms = Some(age_ms),
            200..=299 => entry.times.answered_ms = Some(age_ms),
            300.. => {
                entry.reason = words::reason(&response.reason, &response.headers);
                return false;
            }
            _ => return false,
        }
        true
    }
}

impl Call {
    /// What the events of this record have in common.
    #[must_use]
    pub fn subject(&self) -> Subject {
        let Crossing { salt, tenant, journal, .. } = &self.crossing;
        Subject {
            key: self.key,
            salt: *salt,
            conversation: self.conversation(),
            tenant: tenant.clone(),
            is_drill: journal.is_drill,
            is_withheld: journal.is_withheld,
        }
    }

    /// Whether a leg to or from a trunk is answered, so that somebody's bill runs.
    #[must_use]
    pub fn is_billed(&self) -> bool {
        let mut entries = self.crossing.journal.entries.iter();
        entries.any(|entry| entry.bill.is_some() && entry.times.answered_ms.is_some())
    }

    /// Whether the record is saved on disk, so that it is billed and hung up after a total outage.
    /// A call through the hairpin has several records, and each one has to hang up its own party.
    #[must_use]
    pub fn is_saved_for_outage(&self) -> bool {
        let is_answered_hairpin = |leg: &Leg| leg.state == LegState::Confirmed && leg.is_hairpin();
        self.is_billed() || self.crossing.legs.iter().any(is_answered_hairpin)
    }

    /// Takes the events of the step that ends: those of the record's own conversation, and those of
    /// a transferred caller's. The next customer with the domain of the call's tenant must not read
    /// those of a call that `is_of_former_customer`.
    pub(crate) fn take_events(
        &mut self,
        env: &Env<'_>,
        is_of_former_customer: bool,
        mut take: impl FnMut(Events),
    ) {
        if self.crossing.journal.fresh.is_empty() {
            return;
        }
        let journal = &mut self.crossing.journal;
        let mut own = std::mem::take(&mut journal.fresh);
        let mut transferred = Vec::new();
        if let Some(newcomer) = journal.newcomer {
            transferred.extend(own.extract_if(.., |it| it.leg().is_none_or(|leg| leg >= newcomer)));
        }
        for (list, conversation) in [(own, None), (transferred, journal.dials_for)] {
            if list.is_empty() {
                continue;
            }
            let mut subject = self.subject();
            subject.conversation = conversation.unwrap_or(subject.conversation);
            if is_of_former_customer {
                subject.tenant.clear();
            }
            let earlier = self.crossing.journal.count;
            self.crossing.journal.count = earlier.wrapping_add(list.len() as u32);
            take(Events {
                earlier,
                subject,
                site: env.setting.here,
                at_ms: env.setting.wall_ms(env.now),
                age_ms: self.crossing.age_ms(env.now),
                list,
            });
        }
    }
}

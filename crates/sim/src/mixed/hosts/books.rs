//! The carriers' own books of one call, and whether the feed agrees with them.
//!
//! The books are made of the SIP that the carrier sends and gets. A duration has to agree within
//! [`AGREES_WITHIN`]. Only the time that an answer or the first BYE was held up on its way between
//! the two phones is added to that, because each side then knows of it at another time.

use std::collections::BTreeMap;
use std::time::Duration;

use admin_api::call_event::{Direction, TrunkLeg};
use sip_message::{Bytes, Limits, Message, Method, parse_datagram};

use super::calls::has_method;
use super::judge::misfit;
use super::parties::{CARRIERS, user_of};
use crate::mixed::Report;
use crate::mixed::layout::DOMAIN;

const AGREES_WITHIN: Duration = Duration::from_secs(2);
/// The bill of a call that all sites have lost may be so much too short.
const LOST_AT_MOST: Duration = Duration::from_secs(60);
/// A sound disk has the record of a call so long after its answer.
const SAVED_WITHIN: Duration = Duration::from_millis(100);
/// A leg that has ended so shortly before a blackout may have to be billed from its record.
const BILLED_WITHIN: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
struct Leg {
    direction: Direction,
    /// The number at the carrier's end.
    number: String,
    begun_at: Duration,
    answered_at: Option<Duration>,
    /// When the carrier knew that Rehome had the answer too.
    confirmed_at: Option<Duration>,
    ended_at: Option<Duration>,
    /// When the carrier knew that Rehome had ended the leg too.
    released_at: Option<Duration>,
    has_got_bye: bool,
    /// When all sites lost their memory while it stood, or just after its end.
    lost_at: Option<Duration>,
}

#[derive(Debug, Default)]
pub(super) struct Books {
    /// The legs, by their carriers and Call-IDs.
    legs: BTreeMap<(usize, String), Leg>,
    /// When the user's phone first answered, and when it first hung up.
    user_answered_at: Option<Duration>,
    user_ended_at: Option<Duration>,
}

/// Where books and feed differ.
pub(super) struct Difference {
    pub(super) what: String,
    /// When the leg began. `None` if no fault excuses the difference.
    pub(super) since: Option<Duration>,
}

impl Books {
    pub(super) fn note_from_user(&mut self, now: Duration, bytes: &[u8]) {
        if bytes.starts_with(b"BYE ") {
            self.user_ended_at.get_or_insert(now);
        } else if bytes.starts_with(b"SIP/2.0 200") && has_method(bytes, "INVITE") {
            self.user_answered_at.get_or_insert(now);
        }
    }

    /// An application answers the call by itself, at this time or later.
    pub(super) fn expect_answer(&mut self, from: Duration) {
        self.user_answered_at = Some(from);
    }

    pub(super) fn count_legs(&self) -> usize {
        self.legs.len()
    }

    /// Notes a message that a carrier sends (`In`) or gets (`Out`).
    pub(super) fn note(
        &mut self,
        now: Duration,
        carrier: usize,
        direction: Direction,
        bytes: &Bytes,
    ) -> Option<()> {
        let message = parse_datagram(bytes, &Limits::default()).ok()?;
        let headers = message.headers();
        let call_id = String::from_utf8_lossy(headers.call_id().ok()?).into_owned();
        let key = (carrier, call_id);
        let is_from_rehome = direction == Direction::Out;
        match (&message, headers.cseq().ok()?.method) {
            (Message::Request(invite), Method::Invite) if headers.to_tag().ok()?.is_none() => {
                let own = if is_from_rehome { &invite.uri } else { &headers.parsed_from()?.uri };
                let number = String::from_utf8_lossy(own.user()?).into_owned();
                let leg = Leg { direction, number, begun_at: now, ..Leg::default() };
                self.legs.entry(key).or_insert(leg);
            }
            (Message::Response(response), Method::Invite) if response.status.is_success() => {
                self.legs.get_mut(&key)?.answered_at.get_or_insert(now);
            }
            (Message::Request(_), Method::Ack) => {
                let leg = self.legs.get_mut(&key).filter(|leg| leg.answered_at.is_some())?;
                leg.confirmed_at.get_or_insert(now);
            }
            (_, Method::Bye) => {
                let leg = self.legs.get_mut(&key)?;
                leg.ended_at.get_or_insert(now);
                if is_from_rehome && !bytes.starts_with(b"SIP/2.0 100") {
                    leg.released_at.get_or_insert(now);
                    leg.has_got_bye |= matches!(message, Message::Request(_));
                }
            }
            _ => {}
        }
        Some(())
    }

    /// No site has any call in its memory, and all disks have been sound.
    pub(super) fn note_blackout(&mut self, now: Duration) {
        for leg in self.legs.values_mut() {
            let is_saved = leg.confirmed_at.is_some_and(|at| at + SAVED_WITHIN <= now);
            if is_saved && leg.released_at.is_none_or(|at| now < at + BILLED_WITHIN) {
                leg.lost_at.get_or_insert(now);
            }
        }
    }

    /// Takes the records of this call's legs out of `feed`, and compares them with the books.
    pub(super) fn audit(
        &self,
        call: usize,
        feed: &mut Vec<TrunkLeg>,
        report: &mut Report,
    ) -> Vec<Difference> {
        let mut differences = Vec::new();
        for ((carrier, call_id), leg) in &self.legs {
            report.count("trunk legs in the carrier's books");
            let is_its =
                |it: &mut TrunkLeg| it.call_id == *call_id && it.trunk == CARRIERS[*carrier];
            let records: Vec<_> = feed.extract_if(.., is_its).collect();
            if let Some(wrong) = records.iter().find(|record| !leg.is_named_by(record, call)) {
                let what = format!("the feed names another party; {wrong:?} for {}", leg.number);
                differences.push(Difference { what, since: None });
            } else if let Some(what) = self.wrong_duration(leg, &records, report) {
                let since = if leg.lost_at.is_some() { None } else { Some(leg.begun_at) };
                differences.push(Difference { what: format!("{what}; {leg:?}"), since });
            }
        }
        differences
    }

    fn wrong_duration(
        &self,
        leg: &Leg,
        records: &[TrunkLeg],
        report: &mut Report,
    ) -> Option<String> {
        // An INVITE of the carrier's that got no answer may never have reached a site.
        if records.is_empty() && (leg.direction == Direction::Out || leg.answered_at.is_some()) {
            return Some("the feed lacks a trunk leg".into());
        }
        let billed =
            Duration::from_millis(records.iter().filter_map(|it| it.end.duration_ms).sum());
        let (mut least, mut most) = self.bounds(leg);
        if let Some((lost_at, confirmed_at)) = leg.lost_at.zip(leg.confirmed_at)
            && records.iter().any(|record| record.estimated)
        {
            report.count("lost trunk legs that were billed");
            if leg.has_got_bye {
                report.count("lost trunk legs that were hung up");
            }
            least = least.min(lost_at - confirmed_at).saturating_sub(LOST_AT_MOST);
            most = lost_at - leg.begun_at;
        } else if let Some((answered_at, ended_at)) = leg.answered_at.zip(leg.ended_at)
            && billed.abs_diff(ended_at.saturating_sub(answered_at)) <= AGREES_WITHIN
        {
            report.count("trunk legs that agree with the books within 2 s");
        }
        Some(format!("its trunk leg is {}", misfit(billed, least, most)?))
    }

    /// The shortest and the longest duration that agree with the books.
    fn bounds(&self, leg: &Leg) -> (Duration, Duration) {
        let first_answer = match leg.direction {
            Direction::In => self.user_answered_at,
            Direction::Out => leg.answered_at,
        };
        let Some(first_answer) = first_answer else { return (Duration::ZERO, Duration::ZERO) };
        let first_bye = leg.ended_at.into_iter().chain(self.user_ended_at).min();
        let talked = first_bye.zip(leg.confirmed_at).map(|(bye, at)| bye.saturating_sub(at));
        let most = leg.released_at.map(|at| at.saturating_sub(first_answer) + AGREES_WITHIN);
        (talked.unwrap_or_default().saturating_sub(AGREES_WITHIN), most.unwrap_or(Duration::MAX))
    }
}

impl Leg {
    fn is_named_by(&self, record: &TrunkLeg, call: usize) -> bool {
        let (number, payer) = match self.direction {
            Direction::In => (&record.from, DOMAIN.to_owned()),
            Direction::Out => (&record.to, format!("sip:{}@{DOMAIN}", user_of(call))),
        };
        record.direction == self.direction && *number == self.number && record.payer == payer
    }
}

//! The line of a queue: orders its callers, and tells the first one which agents are busy.

use std::collections::BTreeMap;
use std::time::Duration;

use interface::{CALLS, Event, Refused, Unanswered, json};
use serde::{Deserialize, Serialize};

use super::{ASK_WITHIN, Call, Offer, Report, now_ms};

/// Callers who wait. With those who talk, they fit the state.
const WAITING_MAX: usize = 150;
/// A caller that has missed three reports is gone.
const LEASE_MS: u64 = 35_000;
/// After a take-over the line may lack callers, who report within this time.
const SETTLE_MS: u64 = 1_500;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Line {
    /// In the order of their arrival.
    callers: Vec<Entry>,
    /// Until when each agent wraps up.
    resting: BTreeMap<String, u64>,
    /// The last offer: the call, the sequence of its report, and the busy agents.
    offered: Option<(String, u32, Vec<String>)>,
    settled_ms: u64,
    questions: u32,
}

/// The call, since when it waits, the sequence of its report, the end of its lease, and its agent.
#[derive(Debug, Serialize, Deserialize)]
struct Entry(String, u64, u32, u64, Option<String>);

impl Line {
    pub(super) fn on_event(&mut self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let now = now_ms(call);
        match event {
            Event::Told(body) => {
                Report::deserialize(body).into_iter().for_each(|it| self.note(call, it))
            }
            Event::Replied(name, Err(Unanswered::Rejected { .. })) => {
                self.callers.retain(|Entry(id, ..)| !name.starts_with(id.as_str()));
            }
            Event::TakenOver => {
                self.callers.iter_mut().for_each(|Entry(.., lease, _)| *lease = now + LEASE_MS);
                (self.settled_ms, self.offered) = (now + SETTLE_MS, None);
            }
            _ => {}
        }
        self.callers.retain(|Entry(.., lease, _)| *lease > now);
        self.resting.retain(|_, until| *until > now);
        if now >= self.settled_ms {
            self.offer(call);
        }
        let leases = self.callers.iter().map(|Entry(.., lease, _)| lease);
        let times = leases.chain(self.resting.values()).chain([&self.settled_ms]);
        match times.filter(|at| **at > now).min() {
            Some(at) => call.timer("due", Duration::from_millis(at - now)),
            None => call.cancel_timer("due"),
        }
    }

    fn note(&mut self, call: &mut Call, report: Report) {
        let Report { call: id, since_ms, sequence, agent, has_left, wrap_up_s } = report;
        if !has_left
            && self.callers.iter().any(|Entry(its, _, newest, ..)| *its == id && *newest > sequence)
        {
            return;
        }
        self.callers.retain(|Entry(its, ..)| *its != id);
        if has_left {
            let until = now_ms(call) + 1_000 * u64::from(wrap_up_s);
            return self.resting.extend(agent.map(|agent| (agent, until)));
        }
        self.callers.push(Entry(id, since_ms, sequence, now_ms(call) + LEASE_MS, agent));
        self.callers.sort_by(|one, other| (one.1, &one.0).cmp(&(other.1, &other.0)));
        let mut waiting =
            self.callers.iter().enumerate().filter(|(_, Entry(.., agent))| agent.is_none());
        if let Some((last, _)) = waiting.nth(WAITING_MAX) {
            let Entry(id, ..) = self.callers.remove(last);
            self.send(call, &id, &Offer::Full);
        }
    }

    fn offer(&mut self, call: &mut Call) {
        let first = self.callers.iter().find(|Entry(.., agent)| agent.is_none());
        let Some(Entry(id, _, sequence, ..)) = first else { return };
        let talking = self.callers.iter().filter_map(|Entry(.., agent)| agent.as_ref());
        let busy: std::collections::BTreeSet<_> =
            talking.chain(self.resting.keys()).cloned().collect();
        let offer = (id.clone(), *sequence, Vec::from_iter(busy));
        if self.offered.as_ref() != Some(&offer) {
            self.send(call, &offer.0, &Offer::Turn { busy: offer.2.clone() });
            self.offered = Some(offer);
        }
    }

    /// An offer that finds no room or no answer is made again after the caller's next report.
    fn send(&mut self, call: &mut Call, to: &str, offer: &Offer) {
        self.questions = self.questions.wrapping_add(1);
        let name = format!("{to}/{}", self.questions);
        let _full = call.ask(&name, CALLS, json!({ "key": to, "body": offer }), ASK_WITHIN);
    }
}

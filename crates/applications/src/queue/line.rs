//! The line of a queue: orders its callers, and shares the free agents out among the first ones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use interface::{CALLS, Event, Refused, Unanswered, json};
use serde::{Deserialize, Serialize};

use super::{ASK_WITHIN, Call, Offer, Report, Roster};
use crate::team::{IDLE_KEPT_FOR, Strategy, Team};
use crate::waiting::now_ms;

/// Callers who wait. With those who talk, they fit the state.
const WAITING_MAX: usize = 150;
/// A caller that has missed three reports is gone.
const LEASE_MS: u64 = 35_000;
/// After a take-over the line may lack callers, who report within this time.
const SETTLE_MS: u64 = 1_500;
/// An agent who has refused or missed a call is left alone for so long.
const AFTER_MISS_MS: u64 = 10_000;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Line {
    /// In the order of their arrival.
    callers: Vec<Entry>,
    /// Until when each agent wraps up.
    resting: BTreeMap<String, u64>,
    /// The available agents; `None` until a caller has named them.
    team: Option<Team>,
    /// The time of the last offer. No two offers have the same one.
    offer_ms: u64,
    settled_ms: u64,
    questions: u32,
    /// The time of the last event, by which the line notices that the clock was set back.
    seen_ms: u64,
}

/// The call, since when it waits, the sequence of its report, the end of its lease, and its agent.
#[derive(Debug, Serialize, Deserialize)]
struct Entry(String, u64, u32, u64, Option<String>);

impl Line {
    pub(super) fn on_event(&mut self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let now = now_ms(call);
        self.follow_clock(now);
        match event {
            Event::Told(body) => {
                Report::deserialize(body).into_iter().for_each(|it| self.note(call, it))
            }
            Event::Replied(name, Err(Unanswered::Rejected { .. })) => {
                self.callers.retain(|Entry(id, ..)| !name.starts_with(id.as_str()));
            }
            Event::TakenOver => {
                self.callers.iter_mut().for_each(|Entry(.., lease, _)| *lease = now + LEASE_MS);
                self.settled_ms = now + SETTLE_MS;
            }
            _ => {}
        }
        self.callers.retain(|Entry(.., lease, _)| *lease > now);
        self.resting.retain(|_, until| *until > now);
        if now >= self.settled_ms
            && let Some(mut team) = self.team.take()
        {
            self.share_out(call, &mut team);
            self.team = Some(team);
        }
        if self.team.as_ref().is_some_and(|team| team.strategy == Strategy::LongestIdle) {
            call.remember(IDLE_KEPT_FOR)?;
        }
        match self.deadlines().filter(|at| *at > now).min() {
            Some(at) => call.timer("due", Duration::from_millis(at - now)),
            None => call.cancel_timer("due"),
        }
    }

    /// Moves the deadlines back with the clock, or agents would rest until that has caught up.
    fn follow_clock(&mut self, now: u64) {
        let back_ms = self.seen_ms.saturating_sub(now);
        self.seen_ms = now;
        let leases = self.callers.iter_mut().map(|Entry(.., lease, _)| lease);
        let agents = self.team.iter_mut().flat_map(|team| &mut team.members);
        let misses = agents.filter_map(|agent| agent.missed_ms.as_mut());
        let rests = self.resting.values_mut();
        for at in leases.chain(misses).chain(rests).chain([&mut self.settled_ms]) {
            *at = at.saturating_sub(back_ms);
        }
    }

    fn deadlines(&self) -> impl Iterator<Item = u64> {
        let leases = self.callers.iter().map(|Entry(.., lease, _)| *lease);
        let agents = self.team.iter().flat_map(|team| &team.members);
        let misses = agents.filter_map(|agent| Some(agent.missed_ms? + AFTER_MISS_MS));
        leases.chain(misses).chain(self.resting.values().copied()).chain([self.settled_ms])
    }

    fn note(&mut self, call: &mut Call, report: Report) {
        let now = now_ms(call);
        let Report { call: id, since_ms, sequence, agent, has_left, wrap_up_s, roster } = report;
        if !has_left
            && self.callers.iter().any(|Entry(its, _, newest, ..)| *its == id && *newest > sequence)
        {
            return;
        }
        self.callers.retain(|Entry(its, ..)| *its != id);
        if let Some(roster) = &roster {
            self.team.get_or_insert_default().set(roster.strategy, roster.available.clone());
        }
        match (&mut self.team, &agent) {
            (Some(team), Some(agent)) => team.note_idle(agent, now),
            (Some(team), None) if !has_left => {
                note_ringing(team, &id, roster.unwrap_or_default(), now)
            }
            _ => {}
        }
        let agent = agent.map(|written| name_of(&written).to_owned());
        if has_left {
            let until = now + 1_000 * u64::from(wrap_up_s);
            return self.resting.extend(agent.map(|agent| (agent, until)));
        }
        self.callers.push(Entry(id, since_ms, sequence, now + LEASE_MS, agent));
        self.callers.sort_by(|one, other| (one.1, &one.0).cmp(&(other.1, &other.0)));
        let mut waiting =
            self.callers.iter().enumerate().filter(|(_, Entry(.., agent))| agent.is_none());
        if let Some((last, _)) = waiting.nth(WAITING_MAX) {
            let Entry(id, ..) = self.callers.remove(last);
            self.send(call, &id, &Offer::Full);
        }
    }

    /// The names of the agents who talk or wrap up.
    fn busy(&self) -> BTreeSet<String> {
        let talking = self.callers.iter().filter_map(|Entry(.., agent)| agent.as_ref());
        talking.chain(self.resting.keys()).map(|agent| name_of(agent).to_owned()).collect()
    }

    /// Gives each free agent to the first caller who has room for one.
    fn share_out(&mut self, call: &mut Call, team: &mut Team) {
        let now = now_ms(call);
        let busy = self.busy();
        let waiting = self.callers.iter().filter(|Entry(.., agent)| agent.is_none());
        let waiting: Vec<_> = waiting.map(|Entry(id, since, ..)| (id.clone(), *since)).collect();
        for agent in &mut team.members {
            if !waiting.iter().any(|(id, _)| agent.rings_for(id)) {
                agent.rings = None;
            }
            if waiting.is_empty() || busy.contains(name_of(&agent.name)) {
                agent.missed_ms = None;
            }
        }
        for (id, since_ms) in waiting {
            let chosen = team.next(&id, since_ms, |agent| {
                !busy.contains(name_of(&agent.name))
                    && agent.missed_ms.is_none_or(|at| at + AFTER_MISS_MS <= now)
            });
            if chosen.is_empty() {
                continue;
            }
            self.offer_ms = now.max(self.offer_ms + 1);
            let ring = chosen.clone();
            let offer = Offer::Turn { busy: Vec::new(), ring, at_ms: Some(self.offer_ms) };
            if !self.send(call, &id, &offer) {
                return;
            }
            for agent in chosen {
                team.note_ringing(&agent, &id, self.offer_ms);
            }
        }
    }

    /// `false`: too many offers are under way. The reply to one of them lets the line try again.
    fn send(&mut self, call: &mut Call, to: &str, offer: &Offer) -> bool {
        self.questions = self.questions.wrapping_add(1);
        let name = format!("{to}/{}", self.questions);
        call.ask(&name, CALLS, json!({ "key": to, "body": offer }), ASK_WITHIN).is_ok()
    }
}

/// `11` and `user:11` are one agent, and an edit of the queue can turn the first into the second.
fn name_of(agent: &str) -> &str {
    agent.strip_prefix("user:").unwrap_or(agent)
}

/// Compares who was given to a caller with who rings for it.
fn note_ringing(team: &mut Team, id: &str, roster: Roster, now: u64) {
    let mut missed = Vec::new();
    for agent in &team.members {
        let Some(given) = &agent.rings else { continue };
        if given.call != id || roster.ringing.contains(&agent.name) {
            continue;
        }
        if roster.offer_ms >= Some(given.at_ms) {
            missed.push((agent.name.clone(), now));
        } else if Duration::from_millis(now.saturating_sub(given.at_ms)) > ASK_WITHIN {
            // The offer was lost.
            missed.push((agent.name.clone(), given.at_ms));
        }
    }
    for (agent, at_ms) in missed {
        team.note_miss(&agent, at_ms);
    }
    for agent in roster.ringing {
        team.note_ringing(&agent, id, roster.offer_ms.unwrap_or(now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_busy_under_one_name_however_its_queue_has_written_it() {
        let callers =
            json!([["a", 0, 0, 0, "11"], ["b", 0, 0, 0, "user:12"], ["c", 0, 0, 0, null]]);
        let state = json!({ "callers": callers, "resting": { "user:13": 1 } });
        let busy = Line::deserialize(state).unwrap().busy();
        assert_eq!(busy, BTreeSet::from(["11", "12", "13"].map(String::from)));
    }
}

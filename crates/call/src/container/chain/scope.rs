//! The actions that send no SIP. They get the state of the call, and none of its transactions.

use std::time::Duration;

use bytes::Bytes;
use interface::{CALLER, EventKind, NEXT, Refused, RefusedKind};

use super::actions::not_now;
use crate::io::outbox::Outbox;
use crate::io::valid::{self, at_most};
use crate::message::header_rules::{Edit, own_contact};
use crate::setting::Env;
use crate::state::chain::{Applications, End, Member, OpenKind, To, Waiting};
use crate::state::crossing::Crossing;

/// Headers that one application has set, all of its legs together.
const EDITS_MAX: usize = 32;
/// A timer never fires in the step that set it, so that no step is endless.
pub(super) const TIMER_MIN: Duration = Duration::from_millis(1);

/// What an application has done in the step so far.
#[derive(Default)]
pub(super) struct Did {
    /// It has held, dialled or asked: its legs wait.
    pub(super) holds: bool,
    /// It has asked for a verb of sound on the leg `caller`.
    pub(super) has_verb_for_caller: bool,
    /// The legs to which it has played a prompt.
    pub(super) prompted: Vec<String>,
    /// The legs that it has dialled after such prompts.
    pub(super) late_dials: Vec<LateDial>,
    /// The timers that it has set.
    pub(super) timers: Vec<String>,
    /// The legs for which it has set a header.
    edited: Vec<String>,
}

/// A `dial` that waits if it is linked with a leg which had been given a prompt before.
pub(super) struct LateDial {
    pub(super) leg: String,
    pub(super) to: interface::Target,
    pub(super) prompted: Vec<String>,
}

pub(super) struct Scope<'a> {
    pub(super) all: &'a mut Applications,
    pub(super) crossing: &'a mut Crossing,
    pub(super) env: &'a Env<'a>,
    pub(super) effects: &'a mut Outbox,
    pub(super) at: usize,
    pub(super) event: &'a Waiting,
    pub(super) did: &'a mut Did,
}

impl Scope<'_> {
    pub(super) fn end(&self, name: &str) -> Result<&End, Refused> {
        self.all.members[self.at].existing(name)
    }

    pub(super) fn ask(
        &mut self,
        whom: (OpenKind, String, String),
        body: &interface::Value,
        within: Duration,
    ) -> Result<(), Refused> {
        self.all.ask_service(self.at, whom, body, within, self.env, self.effects)
    }

    /// An answered caller who is held is not ended later for a leg that has failed before.
    pub(super) fn hold(&mut self) {
        self.did.holds = true;
        let member = self.all.member(self.at);
        if !member.is_open(CALLER) {
            member.failure = None;
        }
    }

    pub(super) fn unlink(&mut self, leg: &str) -> Result<(), Refused> {
        self.end(leg)?;
        let member = self.all.member(self.at);
        if member.is_open(CALLER) && (leg == CALLER || member.partners(leg) == [CALLER]) {
            return not_now("the caller is not answered yet: use `drop_leg` for a leg that rings");
        }
        member.unlink(leg);
        self.hold();
        Ok(())
    }

    pub(super) fn header(
        &mut self,
        leg: String,
        name: &str,
        value: Option<&str>,
    ) -> Result<(), Refused> {
        valid::name(&leg)?;
        let name = match value {
            Some(value) if own_contact::is_edit(name, value) => own_contact::EDIT.into(),
            _ => Bytes::copy_from_slice(valid::header(name, None)?.as_bytes()),
        };
        let edit = Edit { name, value: value.map(valid::line).transpose()? };
        let is_other = |other: &Edit| !other.name.eq_ignore_ascii_case(&edit.name);
        let Member { edits, ends, .. } = self.all.member(self.at);
        if edits.len() >= EDITS_MAX {
            // A call that tries one agent after the other needs the room of the legs that are gone.
            edits.retain(|(of, _)| {
                of == NEXT || self.did.edited.contains(of) || ends.iter().any(|end| end.name == *of)
            });
        }
        edits.retain(|(of, other)| *of != leg || is_other(other));
        at_most(edits.len() + 1, EDITS_MAX, "headers set in one call")?;
        edits.push((leg.clone(), edit.clone()));
        self.did.edited.push(leg.clone());
        let to = self.end(&leg).ok().map(|end| end.to);
        let mut others = self.crossing.subscription_legs_mut();
        if let Some(other) = others.find(|it| to == Some(To::Subscription { leg: it.id })) {
            other.edits.retain(is_other);
            other.edits.push(edit.clone());
        }
        drop(others);
        for phone in self.all.phones(self.at, &leg) {
            if let Some(phone) = self.crossing.leg_mut(phone) {
                phone.edits.retain(is_other);
                phone.edits.push(edit.clone());
            }
        }
        Ok(())
    }

    pub(super) fn timer(&mut self, name: String, after_ms: u64) -> Result<(), Refused> {
        valid::name(&name)?;
        self.hears(EventKind::Timer, "timer")?;
        let due = (self.event.at + valid::time(after_ms)?).max(self.env.now + TIMER_MIN);
        let max = self.env.setting.limits.application.timers_max;
        let others = self.all.member(self.at).timers.keys().filter(|other| **other != name);
        at_most(others.count() + 1, max, "timers in one call")?;
        self.all.member(self.at).cancel_timer(&name);
        self.all.member(self.at).timers.insert(name.clone(), due);
        self.did.timers.push(name);
        Ok(())
    }

    pub(super) fn hears(&self, kind: EventKind, word: &str) -> Result<(), Refused> {
        match self.all.wants(self.at, kind, self.env.setting) {
            true => Ok(()),
            false => not_now(format!("the application does not hear `{word}`: add it to `events`")),
        }
    }

    /// A header may be set before its leg is dialled, so a wrong name shows only after the
    /// callback.
    pub(super) fn check_edited(&self) -> Result<(), Refused> {
        let named = self.did.edited.iter().filter(|leg| *leg != NEXT);
        let mut refused = named.filter_map(|leg| self.end(leg).err());
        refused.find(|it| it.kind == RefusedKind::Unknown).map_or(Ok(()), Err)
    }
}

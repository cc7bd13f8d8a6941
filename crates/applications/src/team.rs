//! The people who take the calls of a group or a queue, and the choice of who rings next.
//!
//! A group's call tries each member once. A queue has one team for all callers, and tries again.

use std::time::Duration;

use interface::identity::Through;
use interface::{CALLER, Call, Refused};
use serde::{Deserialize, Serialize};

/// Each member who rings takes a leg, and a call needs room for those of its other destinations.
pub const RINGING_MAX: usize = 12;
/// A team that has had no call for so long forgets who has been idle longest.
pub(crate) const IDLE_KEPT_FOR: Duration = Duration::from_secs(24 * 3_600);

/// The status with which a member is passed over who is in a call. A phone that is busy gives 486.
pub(crate) const IN_ANOTHER_CALL: u16 = 600;

/// Who of a team rings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Strategy {
    /// All ring at once.
    #[default]
    All,
    /// One rings at a time, from the top of the list.
    InOrder,
    /// One rings at a time, beginning with the one whose last call is longest ago.
    LongestIdle,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Team {
    pub(crate) strategy: Strategy,
    pub(crate) members: Vec<Member>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Member {
    pub(crate) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) rings: Option<Assignment>,
    /// When the member has last refused or missed a call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) missed_ms: Option<u64>,
    /// Since when the member is idle. Only [`Strategy::LongestIdle`] notes it.
    #[serde(skip_serializing_if = "Option::is_none")]
    idle_ms: Option<u64>,
}

/// The call that a member rings for, and since when.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Assignment {
    pub(crate) call: String,
    pub(crate) at_ms: u64,
}

impl Member {
    pub(crate) fn rings_for(&self, call: &str) -> bool {
        self.rings.as_ref().is_some_and(|assignment| assignment.call == call)
    }
}

impl Team {
    /// Makes these the members, and keeps what is known of those who stay.
    pub(crate) fn set(&mut self, strategy: Strategy, names: Vec<String>) {
        self.strategy = strategy;
        let mut known = std::mem::take(&mut self.members);
        for name in names {
            // Two spellings can name one member, whose second entry would be due for ever.
            if self.member(&name).is_some() {
                continue;
            }
            let member = match known.iter().position(|member| member.name == name) {
                Some(at) => known.swap_remove(at),
                None => Member { name, ..Member::default() },
            };
            self.members.push(member);
        }
    }

    pub(crate) fn names(&self) -> Vec<String> {
        self.members.iter().map(|member| member.name.clone()).collect()
    }

    pub(crate) fn ringing_for(&self, call: &str) -> usize {
        self.members.iter().filter(|member| member.rings_for(call)).count()
    }

    /// The members who are to begin ringing for a call that has waited since `since_ms`. Those who
    /// have missed a call within that time come last, so that each member gets a turn.
    pub(crate) fn next(
        &self,
        call: &str,
        since_ms: u64,
        is_free: impl Fn(&Member) -> bool,
    ) -> Vec<String> {
        let at_once = if self.strategy == Strategy::All { RINGING_MAX } else { 1 };
        let mut free: Vec<&Member> =
            self.members.iter().filter(|it| it.rings.is_none() && is_free(it)).collect();
        if self.strategy == Strategy::LongestIdle {
            free.sort_by_key(|member| member.idle_ms);
        }
        free.sort_by_key(|member| member.missed_ms.filter(|at| *at >= since_ms));
        free.truncate(at_once.saturating_sub(self.ringing_for(call)));
        free.into_iter().map(|member| member.name.clone()).collect()
    }

    pub(crate) fn note_ringing(&mut self, name: &str, call: &str, at_ms: u64) {
        if let Some(member) = self.member(name) {
            member.rings = Some(Assignment { call: call.into(), at_ms });
        }
    }

    /// A miss counts like a call, or a member who has left the desk would delay every caller.
    pub(crate) fn note_miss(&mut self, name: &str, at_ms: u64) {
        self.note_idle(name, at_ms);
        if let Some(member) = self.member(name) {
            member.rings = None;
            member.missed_ms = Some(at_ms);
        }
    }

    /// Lets a member ring again after all others.
    pub(crate) fn put_last(&mut self, name: &str) {
        self.members.retain(|member| member.name != name);
        self.members.push(Member {
            name: name.into(),
            idle_ms: Some(u64::MAX),
            ..Member::default()
        });
    }

    pub(crate) fn note_idle(&mut self, name: &str, since_ms: u64) {
        if self.strategy == Strategy::LongestIdle
            && let Some(member) = self.member(name)
        {
            member.idle_ms = Some(since_ms);
        }
    }

    fn member(&mut self, name: &str) -> Option<&mut Member> {
        self.members.iter_mut().find(|member| member.name == name)
    }
}

/// The target for the member with this URI, whose phone is told the name of its team.
pub(crate) fn member_of(team: Through, uri: &str) -> interface::Target {
    let mut target = crate::in_office(uri);
    target.through = Some(Box::new(team));
    target
}

/// Rings a person for the caller, and lets no mailbox answer. `false`: the person cannot be dialled
/// now, which must not keep others from ringing.
pub(crate) fn ring<S>(
    call: &mut Call<S>,
    leg: &str,
    person: interface::Target,
    time: Duration,
) -> Result<bool, Refused> {
    let is_dialled = dial(call, leg, person, time)?;
    if is_dialled {
        call.link(CALLER, leg)?;
    }
    Ok(is_dialled)
}

/// As [`ring`], but an answer does not connect the caller yet.
pub(crate) fn dial<S>(
    call: &mut Call<S>,
    leg: &str,
    person: interface::Target,
    time: Duration,
) -> Result<bool, Refused> {
    if call.dial(leg, person, time).is_err() {
        return Ok(false);
    }
    crate::ask_for_person(call, leg)?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::{Strategy, Team};

    #[test]
    fn a_member_who_is_named_twice_has_one_turn() {
        let mut team = Team::default();
        team.set(Strategy::All, vec!["ann".into(), "bob".into(), "ann".into()]);
        team.note_ringing("ann", "call", 0);
        assert_eq!(team.next("call", 0, |_| true), ["bob"]);
    }
}

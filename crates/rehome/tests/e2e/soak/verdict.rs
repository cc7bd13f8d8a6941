//! Why each lost call was lost, and whether `docs/promises.md` allows that.

use std::collections::BTreeMap;

use super::callee::Leg;
use super::callers::Call;
use super::faults::Struck;

/// A call that is dialled so long before a fault may still ring when that begins.
const SET_UP_S: f64 = 2.0;

/// What a call was when the fault met it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Was {
    InSetUp,
    /// Answered, and its newest state had not crossed when its site was lost.
    AtRisk,
    /// Answered, and never at risk in a site that was lost.
    Protected,
}

impl Was {
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::InSetUp => "in set-up",
            Self::AtRisk => "at risk",
            Self::Protected => "protected",
        }
    }
}

#[derive(Debug)]
pub(super) struct Loss {
    pub(super) call: Call,
    /// Of its record, if the call reached the callee.
    pub(super) key: Option<String>,
    /// The place of the fault among all; none if no fault met the call.
    pub(super) fault: Option<usize>,
    pub(super) was: Was,
    /// What its ends saw.
    pub(super) seen: String,
    pub(super) is_allowed: bool,
}

pub(super) struct Verdict {
    /// Calls of SIPp, of the phones, and long ones that were placed.
    pub(super) placed: [usize; 3],
    /// Those of them that went well at both ends.
    pub(super) whole: [usize; 3],
    pub(super) losses: Vec<Loss>,
}

/// `is_busy`: the machine may refuse a new call without any fault.
pub(super) fn judge(calls: &[Call], legs: &[Leg], struck: &[Struck], is_busy: bool) -> Verdict {
    let mut by_name: BTreeMap<&str, Vec<&Leg>> = BTreeMap::new();
    for leg in legs {
        by_name.entry(&leg.name).or_default().push(leg);
    }
    let mut verdict = Verdict { placed: [0; 3], whole: [0; 3], losses: Vec::new() };
    for call in calls {
        let legs = by_name.remove(call.name.as_str()).unwrap_or_default();
        let caller =
            ['p', 'l'].iter().position(|it| call.name.starts_with(*it)).map_or(0, |at| at + 1);
        verdict.placed[caller] += 1;
        match seen(call, &legs) {
            None => verdict.whole[caller] += 1,
            Some(seen) => {
                let key = legs.first().map(|leg| leg.key.clone());
                let (fault, was, is_allowed) = cause(call, key.as_ref(), struck);
                let is_allowed = is_allowed || (is_busy && was == Was::InSetUp);
                verdict.losses.push(Loss { call: call.clone(), key, fault, was, seen, is_allowed });
            }
        }
    }
    verdict
}

/// What went wrong with a call, if anything did.
fn seen(call: &Call, legs: &[&Leg]) -> Option<String> {
    let steps = &call.steps;
    if let Some(complaint) = &call.complaint {
        let at = match (steps.answered, steps.changed, steps.asked) {
            (None, ..) => "at the INVITE",
            (_, None, _) => "before the re-INVITE was answered",
            (_, _, None) => "before the BYE",
            _ => "at the BYE",
        };
        return Some(format!("{at}, {complaint}"));
    }
    let has_ended = legs.iter().any(|leg| leg.bye_at.is_some() && leg.bye_at >= steps.asked);
    (!has_ended).then(|| "the caller's BYE did not reach the callee".to_owned())
}

/// The fault, what the call was then, and whether it may be lost so.
fn cause(call: &Call, key: Option<&String>, struck: &[Struck]) -> (Option<usize>, Was, bool) {
    let invited = call.steps.invited.unwrap_or_default();
    let is_answered = call.steps.answered.is_some();
    let has_marked = |one: &Struck| key.is_some_and(|key| one.at_risk.contains(key));
    // A long call that has been refreshed since then has outlived that fault.
    let has_outlived =
        |one: &Struck| call.name.starts_with('l') && call.steps.changed > Some(one.over);
    if let Some(fault) = struck.iter().rposition(|one| has_marked(one) && !has_outlived(one)) {
        return (Some(fault), if is_answered { Was::AtRisk } else { Was::InSetUp }, true);
    }
    if is_answered {
        // The first fault in its life is the likeliest cause.
        let is_before_end = |one: &Struck| call.steps.asked.is_none_or(|at| one.began < at + 1.0);
        let fault = struck.iter().position(|one| one.over >= invited && is_before_end(one));
        return (fault, Was::Protected, false);
    }
    let has_met = |one: &Struck| (one.began - SET_UP_S..=one.over).contains(&invited);
    let may_cost = |one: &Struck| has_met(one) && one.fault.kind.may_cost_set_ups();
    let excuse = struck.iter().position(may_cost);
    (excuse.or_else(|| struck.iter().position(has_met)), Was::InSetUp, excuse.is_some())
}

impl Verdict {
    pub(super) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        let broken = self.losses.iter().filter(|loss| !loss.is_allowed).count();
        if broken > 0 {
            problems.push(format!("{broken} calls were lost against the promises"));
        }
        // A site that answers no call loses no answered one.
        if self.whole[0] * 2 <= self.placed[0] {
            problems.push("no more than half of the calls of SIPp went well".to_owned());
        }
        if self.whole[1] == 0 {
            problems.push("no call of a phone went well".to_owned());
        }
        if self.whole[2] == 0 {
            problems.push("no long call went well".to_owned());
        }
        problems
    }
}

#[cfg(test)]
mod tests;

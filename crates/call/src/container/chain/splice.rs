//! Puts a member of the transfer application into the path between two parties (decision 50).
//!
//! ```text
//! who stays ── the applications that stay ── transfer ── those that leave ── who leaves
//! ```
//! So a charge, a queue or a recording goes on, and the lamp of the party that leaves goes out.

use interface::host::Part;
use interface::identity::{CONNECTED, QUEUE, TRANSFER};
use interface::{CALLER, LegState, NEXT};

use super::begin::{MEMBERS_MAX, origin_of};
use super::parties::Parties;
use crate::dialog::leg::{self, Leg};
use crate::io::outside::{Notice, NoticeKind};
use crate::state::chain::{Applications, End, Member, To};
use crate::state::media::Kind;
use crate::ua::cdr;

/// The legs of the transfer application besides `caller`, which is the party that is transferred.
pub(super) const OLD: &str = "old";
pub(super) const NEW: &str = "new";

/// Where a path is cut. Each names the leg from which the path is walked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cut {
    /// This party stays as `caller`, and whoever rings for it or talks with it becomes [`OLD`].
    Stays(u16),
    /// This caller becomes [`OLD`], and all that it has called stays as [`NEW`].
    Leaves(u16),
}

/// A side of a joint in the path between two phones.
#[derive(Clone)]
enum Side {
    /// A leg of a member.
    End(usize, String),
    /// What is outside the chain.
    Outer(To),
}

impl Member {
    /// The leg behind which further applications hand a waiting caller on.
    pub(super) fn onward_leg(&self) -> &'static str {
        if self.name == TRANSFER { NEW } else { NEXT }
    }
}

impl Applications {
    /// The members from the phone `leg` on, each with its nearer and its farther leg, and what is
    /// behind them: the other phone, or a member that rings several.
    fn path_from(&self, leg: u16) -> Option<(Vec<[Side; 2]>, Side)> {
        let (mut at, mut near) = self.find(To::Leg { leg })?;
        let mut path = Vec::new();
        loop {
            let member = &self.members[at];
            let [far] = &member.partners(&near)[..] else {
                return Some((path, Side::End(at, near)));
            };
            let to = member.end(far)?.to;
            path.push([Side::End(at, near), Side::End(at, far.clone())]);
            let Some(next) = self.across(at, to) else { return Some((path, Side::Outer(to))) };
            (at, near) = next;
        }
    }

    fn point(&mut self, from: &Side, to: &Side) {
        let to = match to {
            Side::End(at, _) => To::Member { id: self.members[*at].id },
            Side::Outer(to) => *to,
        };
        if let Side::End(at, name) = from
            && let Some(end) = self.member(*at).end_mut(name)
        {
            end.to = to;
        }
    }
}

impl Parties<'_, '_> {
    /// Adds the member, and returns its index.
    pub(super) fn splice(&mut self, cut: Cut) -> Option<usize> {
        let env = self.env;
        if self.all.members.len() >= MEMBERS_MAX {
            let text = "a transfer was refused, because the call has had too many that failed";
            self.effects.push(Notice::effect(TRANSFER, env.key, NoticeKind::Full, text.into()));
            return None;
        }
        let (Cut::Stays(from) | Cut::Leaves(from)) = cut;
        let leg = self.call.crossing.leg(from)?;
        let partner = leg.peer;
        let is_answered = leg.state == leg::LegState::Confirmed;
        let unchained = || Some((Vec::new(), Side::Outer(To::Leg { leg: partner? })));
        let (path, tail) = self.all.path_from(from).or_else(unchained)?;
        let (near, far): (Vec<_>, Vec<_>) =
            path.into_iter().partition(|[side, _]| self.goes_with(leg, side, cut));
        let ordinal = self.call.crossing.fresh_ordinal();
        let id = env.setting.secret.authenticate(&[&env.key.0[..], &ordinal.to_be_bytes()]);
        let names = if cut == Cut::Stays(from) { [CALLER, OLD] } else { [OLD, NEW] };
        // An application that stays may still wait for an answer, though its caller has had one.
        let is_awaited = match near.last() {
            Some([_, Side::End(at, name)]) => self.all.members[*at].is_open(name),
            Some(_) | None => false,
        };
        let state = if is_answered && !is_awaited { LegState::Answered } else { LegState::Calling };
        let member = Member {
            id,
            origin: self.steer(cut, partner, origin_of(id))?,
            name: TRANSFER.into(),
            ends: names.map(|name| End { state, ..End::calling(name, To::Planned, None) }).into(),
            links: vec![(names[0].into(), names[1].into())],
            had_legs: true,
            ..Member::default()
        };
        let at = self.all.members.len();
        self.all.members.push(member);
        // An earlier transfer that has failed must not call back when its transferor now hangs up.
        for [side, _] in &far {
            if let Side::End(at, _) = side
                && self.all.members[*at].name == TRANSFER
            {
                self.all.member(*at).state.clear();
                self.all.member(*at).kept.clear();
            }
        }
        let own = names.map(|name| Side::End(at, name.into()));
        let mut sides = vec![Side::Outer(To::Leg { leg: from })];
        sides.extend(near.into_iter().chain([own]).chain(far).flatten().chain([tail]));
        for joint in sides.chunks_exact(2) {
            self.all.point(&joint[0], &joint[1]);
            self.all.point(&joint[1], &joint[0]);
        }
        Some(at)
    }

    /// Whether the member that has this side towards the party at `leg` shares that party's fate.
    fn goes_with(&self, leg: &Leg, side: &Side, cut: Cut) -> bool {
        let Side::End(at, name) = side else { return false };
        let member = &self.all.members[*at];
        let has_its_lamp = match self.env.setting.part_of(member.name.as_bytes()) {
            Part::CallingPhone => name == CALLER,
            Part::Phones => name != CALLER && leg.trunk.is_empty() && !leg.is_hairpin(),
            Part::Ordinary | Part::Destination | Part::Subscriptions => false,
        };
        match cut {
            Cut::Leaves(_) => has_its_lamp,
            Cut::Stays(_) => {
                has_its_lamp
                    || !member.is_built_in()
                    || name == CALLER && self.is_recording_queue(*at)
            }
        }
    }

    pub(super) fn is_recording_queue(&self, at: usize) -> bool {
        let mut verbs = self.all.doings(at, &self.call.crossing);
        self.all.members[at].name == QUEUE && verbs.any(|verb| verb.kind == Kind::Record)
    }

    /// Gives the legs at both ends of the path to the chain, and the CDR to the one that stays.
    /// Returns the origin of that CDR, which gets `origin` if it has none.
    fn steer(&mut self, cut: Cut, partner: Option<u16>, mut origin: u32) -> Option<u32> {
        let crossing = &mut self.call.crossing;
        let [leaves, stays] = match cut {
            Cut::Stays(leg) => [partner, Some(leg)],
            Cut::Leaves(leg) => [Some(leg), partner],
        };
        let is_answered = stays.is_some_and(|leg| crossing.confirmed_fork(leg).is_some());
        if is_answered
            && let Some(leaves) = leaves
            && let Some(stays) = stays
        {
            cdr::hand_over(crossing, leaves, stays);
        }
        for id in leaves.into_iter().chain(stays) {
            let leg = crossing.leg_mut(id)?;
            leg.edits.retain(|edit| edit.name != CONNECTED);
            leg.has_sound |= !leg.is_steered && is_answered;
            leg.is_steered = true;
            if let Some(cdr) = leg.cdr.as_mut().filter(|it| stays == Some(id) || !it.is_unbilled) {
                origin = *cdr.origin.get_or_insert(origin);
            }
        }
        Some(origin)
    }
}

//! What the applications of a call keep in its record. All of it crosses to the backup site.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use interface::protocol::Happened;
use interface::{CALLER, LegState, Why};
use vocab::{CallKey, Instant};

use super::media::Doing;
use crate::io::outside::Affinity;
use crate::message::destination::Destination;
use crate::message::header_rules::Edit;
use crate::setting::Env;

/// The applications of one record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Applications {
    pub(crate) members: Vec<Member>,
    /// What is told stays here after its member is gone.
    pub(crate) questions: Vec<Open>,
    pub(crate) remembered: Vec<Remembered>,
    /// The order of the last change that a resource was told.
    pub(crate) order: u64,
}

/// One application in one call.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Member {
    /// A hash of the first request and its way here, so that it is the same at every site.
    pub(crate) id: u64,
    /// Tells the calls of one record apart: the last part of the call's id.
    pub(crate) origin: u32,
    pub(crate) name: String,
    /// The version that took the last step.
    pub(crate) version: String,
    /// JSON; empty for null.
    pub(crate) state: Bytes,
    /// The record is named by a key of this application.
    pub(crate) is_named: bool,
    /// That key, if it can be the name of a resource.
    pub(crate) key: String,
    pub(crate) is_busy: bool,
    /// Its timers stop when it hears that its last leg has ended.
    pub(crate) had_legs: bool,
    /// Counts its questions, and how often it gave the caller to the next application.
    pub(crate) counter: u32,
    pub(crate) ends: Vec<End>,
    pub(crate) links: Vec<(String, String)>,
    /// The linked legs that outlive their partners.
    pub(crate) kept: Vec<Bytes>,
    pub(crate) timers: BTreeMap<String, Instant>,
    /// Events that it has yet to hear, the oldest first.
    pub(crate) waiting: Vec<Waiting>,
    /// The last engine could not run it; another try is due then.
    pub(crate) stalled_until: Option<Instant>,
    /// The request that began the call; `None` if a program began it.
    pub(crate) first: Option<First>,
    /// The Request-URI for the next application, if it is another one.
    pub(crate) next_uri: Bytes,
    /// Headers that it has set, by the name of the leg.
    pub(crate) edits: Vec<(String, Edit)>,
    /// The best failure of its legs so far.
    pub(crate) failure: Option<Failure>,
    /// The names that it has told.
    pub(crate) told: Vec<Bytes>,
    pub(crate) sent: Vec<Sent>,
    pub(crate) payer: Bytes,
    /// Counts the steps of its server. A take-over adds one, which must change no question's id.
    pub(crate) steps: u32,
    /// Part of the ids of its questions once the caller is answered. A caller may send the same
    /// INVITE again tomorrow, and that call's charge must not pass for a repetition.
    pub(crate) answered_as: u64,
    /// Releases up to 0.5 chose the record's schema by this flag. It is only carried along.
    pub(crate) has_used_sound: bool,
    /// The servers that have its sessions, the newest first.
    pub(crate) affinities: Vec<Affinity>,
    /// Releases up to 0.5 chose the record's schema by this flag. It is only carried along.
    pub(crate) needs_schema_5: bool,
    /// Its legs end when their sounds are played.
    pub(crate) is_ending: bool,
    /// Its state lives until then at least.
    pub(crate) kept_until: Option<Instant>,
    /// The service that is told what its legs do, and the number of the last report.
    pub(crate) status_to: String,
    pub(crate) reports: u32,
    /// It hears the proxied call that has this [`route`](super::proxy::Proxied::route).
    pub(crate) proxies: Option<u16>,
    pub(crate) newer: Bytes,
}

/// The request that began a call, as the applications before this one have changed it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct First {
    /// Its transaction has the request itself, until it is answered.
    pub(crate) server_tx: u16,
    /// Its Request-URI, if that was changed.
    pub(crate) uri: Bytes,
    pub(crate) edits: Vec<Edit>,
    /// The applications that it has yet to pass. The order is fixed when the call begins.
    pub(crate) rest: Vec<Bytes>,
    /// How the phone is reached whose dialog the request replaces or joins.
    pub(crate) aimed_at: Option<Destination>,
    /// Its Max-Forwards. Every leg that is dialled for it has one less, so that loops end.
    pub(crate) forwards: u8,
    /// The request without its offer, once an application has answered it.
    pub(crate) answered: Bytes,
    /// Who pays for `uri`, as in [`interface::identity::Liability`].
    pub(crate) payer: Option<String>,
    /// The operator's application that has chosen `uri`.
    pub(crate) chosen_by: Option<String>,
    /// The address of the party that a transfer has put in the place of its sender.
    pub(crate) new_caller: Bytes,
}

/// A leg as one application sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct End {
    pub(crate) name: String,
    pub(crate) to: To,
    pub(crate) state: LegState,
    /// When it is given up, unless it is answered.
    pub(crate) until: Option<Instant>,
    /// What was dialled.
    pub(crate) uri: Bytes,
    /// The JSON of the target that is dialled once the prompts have ended, and how long it rings.
    pub(crate) deferred: Bytes,
    pub(crate) deferred_ring: Duration,
}

/// What is behind an [`End`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum To {
    /// Nothing yet: it is dialled when the callback is over.
    Planned,
    /// A phone.
    Leg { leg: u16 },
    /// The neighbour in the chain.
    Member { id: u64 },
    /// The sender of a first request that begins no dialog.
    Request,
    /// The servlet behind the chain, which has not dialled anybody.
    Servlet { server_tx: u16 },
    /// A subscription of either side, or another request of the application outside a dialog.
    Subscription { leg: u16 },
}

/// An event that waits for its application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Waiting {
    pub(crate) event: Happened,
    pub(crate) at: Instant,
    pub(crate) wall_ms: u64,
    /// The transaction of a request within a dialog.
    pub(crate) server_tx: Option<u16>,
    /// The leg was ended from this side, so that no other leg ends because of it.
    pub(crate) is_own: bool,
    /// A leg has lost the bot that it talked with, which counts like the end of a partner.
    pub(crate) ends_bot: bool,
    /// The [`Remembered::hash`] of an event that was told.
    pub(crate) told: u64,
}

/// A final response of a callee, for the caller.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) status: u16,
    pub(crate) reason: Option<Bytes>,
    pub(crate) headers: Vec<(Bytes, Bytes)>,
    pub(crate) body: Bytes,
    /// Who refused, for accounting.
    pub(crate) by: Bytes,
}

/// A request of the application that has no final response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sent {
    pub(crate) leg: String,
    pub(crate) to: u16,
    pub(crate) method: String,
}

/// A question without a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Open {
    pub(crate) id: CallKey,
    pub(crate) kind: OpenKind,
    pub(crate) member: u64,
    pub(crate) origin: u32,
    pub(crate) application: String,
    pub(crate) service: String,
    pub(crate) name: String,
    pub(crate) body: Bytes,
    pub(crate) within: Duration,
    pub(crate) until: Instant,
    pub(crate) again_at: Instant,
    /// A copy of the affinities of its member, which a tell outlives.
    pub(crate) affinities: Vec<Affinity>,
    pub(crate) newer: Bytes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OpenKind {
    /// The application's own server is asked about the oldest event that waits.
    Step,
    Ask,
    Tell,
}

/// The idempotency key of an event that a program told.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Remembered {
    pub(crate) hash: u64,
    pub(crate) origin: u32,
    pub(crate) application: u16,
    pub(crate) until: Instant,
    /// Another call has told it.
    pub(crate) is_of_call: bool,
    /// The JSON of the action `respond`, or why the step has failed.
    pub(crate) answer: Bytes,
    pub(crate) error: String,
}

impl Applications {
    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty() && self.questions.is_empty() && self.remembered.is_empty()
    }

    /// The member that hears a proxied call.
    pub(crate) fn proxying(&mut self, route: Option<u16>) -> Option<&mut Member> {
        self.members.iter_mut().find(|it| route.is_some() && it.proxies == route)
    }

    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        let members = self.members.iter().flat_map(|member| {
            let ends = member.ends.iter().filter_map(|end| end.until);
            ends.chain(member.timers.values().copied())
                .chain(member.stalled_until)
                .chain(member.kept_until)
        });
        let questions = self.questions.iter().map(|open| open.again_at.min(open.until));
        // Keys that expire earlier are forgotten with the next event, and need no turn of their
        // own.
        members.chain(questions).chain(self.remembered.last().map(|last| last.until)).min()
    }

    /// The member that has an end to this, and the name of that end.
    pub(crate) fn find(&self, to: To) -> Option<(usize, String)> {
        self.members.iter().enumerate().find_map(|(at, member)| {
            Some((at, member.ends.iter().find(|end| end.to == to)?.name.clone()))
        })
    }

    pub(crate) fn position(&self, id: u64) -> Option<usize> {
        self.members.iter().position(|member| member.id == id)
    }

    /// The neighbour that an end of the member `at` leads to, and its name for that leg.
    pub(crate) fn across(&self, at: usize, to: To) -> Option<(usize, String)> {
        let To::Member { id } = to else { return None };
        let (other, back) = (self.position(id)?, To::Member { id: self.members[at].id });
        Some((other, self.members[other].ends.iter().find(|end| end.to == back)?.name.clone()))
    }

    /// The phones behind a leg: several while they ring.
    pub(crate) fn phones(&self, at: usize, name: &str) -> Vec<u16> {
        let Some(end) = self.members[at].end(name) else { return Vec::new() };
        if let To::Leg { leg } = end.to {
            return vec![leg];
        }
        let Some((other, name)) = self.across(at, end.to) else { return Vec::new() };
        let partners = self.members[other].partners(&name);
        partners.iter().flat_map(|partner| self.phones(other, partner)).collect()
    }

    /// The members that the links lead through from a phone, each with its leg towards that phone.
    pub(crate) fn behind(&self, leg: u16) -> Vec<(usize, String)> {
        let mut found = Vec::new();
        let mut ahead = Vec::from_iter(self.find(To::Leg { leg }));
        while let Some((at, near)) = ahead.pop() {
            let member = &self.members[at];
            for far in member.partners(&near) {
                ahead.extend(member.end(&far).and_then(|end| self.across(at, end.to)));
            }
            found.push((at, near));
        }
        found
    }

    /// The phones that talk with this one, or ring for it.
    pub(crate) fn partners_of(&self, leg: u16) -> Vec<u16> {
        let Some((at, name)) = self.find(To::Leg { leg }) else { return Vec::new() };
        let partners = self.members[at].partners(&name);
        partners.iter().flat_map(|partner| self.phones(at, partner)).collect()
    }

    /// The answered phone that the links lead to from this leg.
    pub(crate) fn talks_with(&self, at: usize, name: &str) -> Option<u16> {
        let member = &self.members[at];
        let partner = member.end(member.partners(name).first()?)?;
        if partner.state != LegState::Answered {
            return None;
        }
        if let To::Leg { leg } = partner.to {
            return Some(leg);
        }
        let (other, name) = self.across(at, partner.to)?;
        self.talks_with(other, &name)
    }

    /// Whether the end of this leg stops at a kept leg, on its way along the links.
    pub(crate) fn spares(&self, at: usize, name: &str) -> bool {
        let member = &self.members[at];
        member.partners(name).iter().filter_map(|partner| member.end(partner)).any(|end| {
            member.keeps(&end.name)
                || self.across(at, end.to).is_some_and(|(other, name)| self.spares(other, &name))
        })
    }

    pub(crate) fn has_open(&self, at: usize, kind: OpenKind) -> bool {
        self.questions.iter().any(|open| open.kind == kind && open.member == self.members[at].id)
    }

    pub(crate) fn forget_idle(&mut self, doings: &[Doing]) {
        for at in (0..self.members.len()).rev() {
            let Member { ends, timers, waiting, kept_until, proxies, .. } = &self.members[at];
            let is_idle = ends.is_empty()
                && timers.is_empty()
                && waiting.is_empty()
                && kept_until.is_none()
                && proxies.is_none();
            let has_verb = doings.iter().any(|doing| doing.member == self.members[at].id);
            if is_idle && !has_verb && !self.has_open(at, OpenKind::Ask) {
                self.members.remove(at);
            }
        }
    }

    pub(crate) fn member(&mut self, at: usize) -> &mut Member {
        &mut self.members[at]
    }
}

impl Member {
    /// Stops all timers but those that were just set. One that has fired and was not heard yet is
    /// stopped too, because its application would set it again for a call that is over.
    pub(crate) fn stop_timers(&mut self, just_set: &[String]) {
        self.timers.retain(|name, _| just_set.contains(name));
        self.waiting.retain(|it| !matches!(it.event, Happened::Timer { .. }));
    }

    /// Whether a timer runs, or has fired and was not heard yet.
    pub(crate) fn has_timer(&self) -> bool {
        !self.timers.is_empty()
            || self.waiting.iter().any(|it| matches!(it.event, Happened::Timer { .. }))
    }

    pub(crate) fn end(&self, name: &str) -> Option<&End> {
        self.ends.iter().find(|end| end.name == name)
    }

    pub(crate) fn end_mut(&mut self, name: &str) -> Option<&mut End> {
        self.ends.iter_mut().find(|end| end.name == name)
    }

    pub(crate) fn leg_names(&self) -> Vec<String> {
        self.ends.iter().map(|end| end.name.clone()).collect()
    }

    /// The legs that are linked with this one.
    pub(crate) fn partners(&self, name: &str) -> Vec<String> {
        let both = self.links.iter().flat_map(|(one, other)| [(one, other), (other, one)]);
        both.filter(|(one, _)| *one == name).map(|(_, other)| other.clone()).collect()
    }

    /// Whether the leg is linked with one that has answered.
    pub(crate) fn is_talking(&self, name: &str) -> bool {
        self.partners(name).iter().any(|partner| !self.is_open(partner))
    }

    /// The event for the end of a leg. `cause` says more than `why`, where that is known. Built-in
    /// applications read no sentences.
    pub(crate) fn ended(&self, leg: &str, why: Why, cause: Option<&str>) -> Happened {
        let reason = cause.unwrap_or(match why {
            Why::HungUp => "its phone has hung up",
            Why::OtherHungUp => "the other phone has hung up",
            Why::Cancelled => "the caller has given up, or another leg has answered",
            Why::Failed => "it was refused, or has waited too long",
            Why::Expired => "its session was not refreshed, or has reached `call_max_s`",
            Why::Lost => "a phone does not answer a request, refuses it, or has forgotten the call",
            Why::Application => "an application or an operator has ended it",
            _ => "",
        });
        let reason = if self.is_built_in() { String::new() } else { reason.into() };
        Happened::Ended { leg: leg.into(), why, reason }
    }

    pub(crate) fn is_built_in(&self) -> bool {
        self.name.starts_with("rehome.")
    }

    pub(crate) fn keeps(&self, name: &str) -> bool {
        self.kept.iter().any(|kept| kept == name)
    }

    /// Of the legs of a link, those in `keep` outlive the other one from now on.
    pub(crate) fn keep_of(&mut self, link: [String; 2], keep: &[String]) {
        self.kept.retain(|kept| link.iter().all(|leg| kept != leg));
        self.kept.extend(link.into_iter().filter(|leg| keep.contains(leg)).map(Bytes::from));
    }

    pub(crate) fn unlink(&mut self, name: &str) {
        self.links.retain(|(one, other)| one != name && other != name);
    }

    pub(crate) fn remove(&mut self, name: &str) -> Option<End> {
        let index = self.ends.iter().position(|end| end.name == name)?;
        self.unlink(name);
        self.kept.retain(|kept| kept != name);
        self.sent.retain(|sent| sent.leg != name);
        Some(self.ends.remove(index))
    }

    /// Whether the leg exists and has no answer.
    pub(crate) fn is_open(&self, name: &str) -> bool {
        self.end(name).is_some_and(|end| end.state != LegState::Answered)
    }

    /// Whether the leg was dialled and has no answer.
    pub(crate) fn is_calling(&self, name: &str) -> bool {
        name != CALLER && self.is_open(name)
    }

    /// The headers that were set for a leg, here and by the applications before this one.
    pub(crate) fn edits_of(&self, name: &str) -> Vec<Edit> {
        let before = self.first.iter().filter(|_| name != CALLER).flat_map(|first| &first.edits);
        let own = self.edits.iter().filter(|(leg, _)| leg == name).map(|(_, edit)| edit);
        before.chain(own).cloned().collect()
    }
}

impl Waiting {
    pub(crate) fn new(event: Happened, env: &Env<'_>) -> Self {
        let (at, wall_ms) = (env.now, env.setting.wall_ms(env.now));
        Self { event, at, wall_ms, server_tx: None, is_own: false, ends_bot: false, told: 0 }
    }
}

impl To {
    /// Whether it is the leg of an INVITE, or will be.
    pub(crate) fn is_call(self) -> bool {
        !matches!(self, Self::Request | Self::Subscription { .. })
    }
}

impl End {
    pub(crate) fn calling(name: &str, to: To, until: Option<Instant>) -> Self {
        Self {
            name: name.into(),
            to,
            state: LegState::Calling,
            until,
            uri: Bytes::new(),
            deferred: Bytes::new(),
            deferred_ring: Duration::ZERO,
        }
    }
}

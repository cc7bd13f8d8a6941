//! Ring groups: the members ring at once or in turn, and the first who answers has the call.
//!
//! The caller is not answered here, so a group needs no relay, and a missed call costs nothing.
//! Deliberately absent: waiting for a member who is busy, which is what a queue does.

mod confirmation;

use std::collections::BTreeMap;
use std::time::Duration;

use interface::host::Part;
use interface::identity::Through;
use interface::{
    Application, Begin, CALLER, CALLS, Event, EventKind, NoSettings, Refused, Reply, Request,
    Value, Waypoint, json,
};
use office::Kind;
use office::destination::Asked;
use office::switch::Switches;
use serde::{Deserialize, Serialize};
use telephone::{Number, Plan};

use crate::ring::{Address, Miss};
use crate::team::{self, IDLE_KEPT_FOR, IN_ANOTHER_CALL, Strategy, Team};
use crate::waiting::{self, OTHERWISE, now_ms};

/// All members can ring at once.
pub const MEMBERS_MAX: usize = team::RINGING_MAX;
/// If it is not known after this time who has been idle longest, the members ring in their order.
const READ_WITHIN: Duration = Duration::from_secs(1);
/// A member who has answered comes last for so long, unless the end of that call is reported.
const TALKS_FOR_MS: u64 = 3_600_000;
const MEMBER: &str = "member:";

type Call<'a> = interface::Call<'a, State>;

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Groups {
    /// The groups by their names.
    pub groups: BTreeMap<String, Group>,
    /// How numbers are dialled.
    pub plan: Plan,
    /// The first domain of the office.
    pub domain: String,
    /// The language in which a member is asked to press 1, if that is not English.
    pub language: Option<String>,
    /// They say which members pause.
    pub switches: Switches,
}

/// One group.
#[derive(Clone, Debug, Default)]
pub struct Group {
    /// What is dialled to reach the group.
    pub numbers: Vec<String>,
    /// The URIs of the members.
    pub members: Vec<String>,
    /// The members with public numbers have to press 1.
    pub confirms: bool,
    /// Who rings.
    pub strategy: Strategy,
    /// How long a member rings.
    pub ring: Duration,
    /// The URI of the destination for a call that no member takes.
    pub otherwise: Option<String>,
}

/// A call, or else the state under a group's name, which knows since when its members are idle.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct State {
    ringing: Option<Ringing>,
    idle: Option<Team>,
}

/// What a call remembers. It goes on even if its group is removed meanwhile.
#[derive(Debug, Serialize, Deserialize)]
struct Ringing {
    group: String,
    team: Team,
    ring: Duration,
    since_ms: u64,
    are_all_busy: bool,
    otherwise: Option<String>,
    answered_by: Option<String>,
    #[serde(default)]
    confirms: bool,
    /// The members who were in a call at their turn, and so ring last.
    #[serde(default)]
    passed_over: Vec<String>,
}

/// What a call tells the state under its group's name.
#[derive(Serialize, Deserialize)]
struct Report {
    members: Vec<String>,
    member: String,
    idle_ms: u64,
}

impl Application for Groups {
    const NAME: &'static str = interface::identity::GROUP;
    const PART: Part = Part::Destination;
    const SERVICES: &'static [&'static str] = &[CALLS];
    const EVENTS: &'static [EventKind] = &[
        EventKind::Answered,
        EventKind::Failed,
        EventKind::Ended,
        EventKind::Replied,
        EventKind::Told,
        EventKind::Replaced,
        EventKind::Ringing,
        EventKind::Collected,
        EventKind::SoundFailed,
    ];
    type Settings = NoSettings;
    type State = State;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let Some((name, group)) = self.called(request) else { return Ok(Begin::Pass) };
        // The caller is a group or a queue. Groups that ring each other would multiply a call.
        if crate::wants_person(request) {
            return Ok(Begin::Answer(Reply::new(480).reason("A Group Is No Member")));
        }
        let caller = Address::of(&request.caller.uri);
        let is_caller = |member: &str| request.caller.proven && Address::of(member) == caller;
        let mut members = group.members.clone();
        members.retain(|member| !is_caller(member) && self.switches.is_available(member, false));
        let mut ringing = Ringing {
            group: name.clone(),
            team: Team::default(),
            ring: group.ring,
            since_ms: now_ms(call),
            are_all_busy: true,
            otherwise: group.otherwise.clone(),
            answered_by: None,
            confirms: group.confirms,
            passed_over: Vec::new(),
        };
        ringing.team.set(group.strategy, members);
        waiting::note(call, Waypoint::new("group", name));
        if group.strategy != Strategy::LongestIdle {
            return ringing.go_on(call);
        }
        call.ask("idle", CALLS, json!({ "key": self.key_of(name) }), READ_WITHIN)?;
        call.state().ringing = Some(ringing);
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let Some(event) = self.confirm(call, event)? else { return Ok(()) };
        let has_caller = call.leg(CALLER).is_some();
        let now = now_ms(call);
        let decision = match (event, call.state().ringing.take()) {
            (Event::Told(body), None) => return take_report(call, body),
            // The failures of the members must not hide why the last destination has failed.
            (Event::Failed(OTHERWISE, status), _) if has_caller => {
                Begin::Answer(Miss::of_destination(status).reply())
            }
            (Event::Replied(_, reply), Some(mut ringing)) if has_caller => {
                let known = reply.ok().and_then(|it| Team::deserialize(&it["state"]["idle"]).ok());
                let members = ringing.team.names();
                ringing.team = known.unwrap_or_default();
                ringing.team.set(Strategy::LongestIdle, members);
                ringing.go_on(call)?
            }
            (Event::Failed(leg, status), Some(mut ringing))
                if has_caller && ringing.answered_by.is_none() =>
            {
                let member = leg.trim_start_matches(MEMBER);
                let is_busy = matches!(Miss::of(status), Miss::Busy | Miss::Declined);
                if status == IN_ANOTHER_CALL && ringing.needs_idle(member) {
                    ringing.passed_over.push(member.into());
                    ringing.team.put_last(member);
                } else {
                    self.report(call, leg, &ringing.group, member, now);
                    ringing.team.note_miss(member, now);
                }
                ringing.are_all_busy &= is_busy;
                ringing.go_on(call)?
            }
            (Event::Answered(leg), Some(mut ringing)) => {
                let member = leg.trim_start_matches(MEMBER);
                self.report(call, "answered", &ringing.group, member, now + TALKS_FOR_MS);
                ringing.note_end(call, "answered");
                ringing.drop_unconfirmed(call, member)?;
                ringing.answered_by = Some(member.into());
                ringing.team = Team::default();
                call.state().ringing = Some(ringing);
                return Ok(());
            }
            (Event::Ended(CALLER, _), Some(ringing)) => {
                match &ringing.answered_by {
                    Some(member) => self.report(call, "ended", &ringing.group, member, now),
                    None => ringing.note_end(call, "abandoned"),
                }
                return Ok(());
            }
            (_, ringing) => {
                call.state().ringing = ringing;
                return Ok(());
            }
        };
        call.decide(decision)
    }
}

impl Groups {
    fn called(&self, request: &Request) -> Option<(&String, &Group)> {
        if request.emergency {
            return None;
        }
        let is_dialled = |number: &String| Number::is_same(&request.callee, number, self.plan);
        match Asked::by_text(&request.uri) {
            Some(Asked::Object(Kind::Group)) => self.groups.get_key_value(&request.callee),
            Some(_) => None,
            None => self.groups.iter().find(|(_, group)| group.numbers.iter().any(is_dialled)),
        }
    }

    fn key_of(&self, group: &str) -> String {
        format!("{group}@{}", self.domain)
    }

    /// Tells a group that rings the longest idle since when a member is idle.
    fn report(&self, call: &mut Call, occasion: &str, group: &str, member: &str, idle_ms: u64) {
        if let Some(Group { members, strategy: Strategy::LongestIdle, .. }) = self.groups.get(group)
        {
            let report = Report { members: members.clone(), member: member.into(), idle_ms };
            let message = json!({ "key": self.key_of(group), "body": report });
            let _only_changes_the_order = call.tell(occasion, CALLS, message);
        }
    }
}

fn take_report(call: &mut Call, body: &Value) -> Result<(), Refused> {
    let Ok(report) = Report::deserialize(body) else { return Ok(()) };
    let team = call.state().idle.get_or_insert_default();
    team.set(Strategy::LongestIdle, report.members);
    team.note_idle(&report.member, report.idle_ms);
    call.remember(IDLE_KEPT_FOR)
}

impl Ringing {
    /// Rings those whose turn it is, and sends the caller on when nobody is left.
    fn go_on(mut self, call: &mut Call) -> Result<Begin, Refused> {
        let id = call.id().to_owned();
        let now = now_ms(call);
        while let Some(member) = self.team.next(&id, now, |it| it.missed_ms.is_none()).first() {
            if self.ring(call, member)? {
                self.team.note_ringing(member, &id, now);
            } else {
                self.team.note_miss(member, now);
            }
        }
        if self.team.ringing_for(&id) > 0 {
            call.state().ringing = Some(self);
            return Ok(Begin::Hold);
        }
        self.note_end(call, if self.are_all_busy { "busy" } else { "timeout" });
        match &self.otherwise {
            Some(uri) => waiting::hand_over(call, uri).map(|()| Begin::Hold),
            None if self.are_all_busy => Ok(Begin::Answer(Miss::Busy.reply())),
            None => Ok(Begin::Answer(Miss::NoAnswer.reply())),
        }
    }

    /// A group that rings all at once reaches those who talk by call waiting.
    fn needs_idle(&self, member: &str) -> bool {
        self.team.strategy != Strategy::All && self.passed_over.iter().all(|it| it != member)
    }

    /// `false`: the member cannot be dialled now.
    fn ring(&self, call: &mut Call, member: &str) -> Result<bool, Refused> {
        let leg = format!("{MEMBER}{member}");
        let group = Through {
            name: self.group.clone(),
            needs_idle: self.needs_idle(member),
            stays_inside: self.confirms && !self.has_to_confirm(member),
        };
        let target = team::member_of(group, member);
        if self.has_to_confirm(member) {
            return team::dial(call, &leg, target, self.ring);
        }
        team::ring(call, &leg, target, self.ring)
    }

    fn note_end(&self, call: &mut Call, outcome: &str) {
        waiting::note_end(call, Waypoint::new("group", &self.group), outcome, self.since_ms);
    }
}

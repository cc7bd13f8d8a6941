//! A call or a MESSAGE (RFC 3428) to a user reaches the user's phones. A call that none of them
//! takes is forwarded, and at last refused with the reason.
//!
//! All that it knows comes from two services: who is a user, and which phones are registered.
//! Deliberately absent: keeping a message for later.

mod address;
mod dialler;
mod emergency;
mod forward;
mod hunt;
mod pbx;
mod phones;
mod recorded;
mod showing;
mod switched;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use interface::call_back::EmergencyCall;
use interface::host::Part;
use interface::identity::LEAVES;
use interface::{
    Application, Begin, CALLER, Event, EventKind, Key, LegState, NEXT, REGISTRATIONS, Refused,
    Relay, Request, USERS, Value, json,
};
use office::Kind;
use office::destination::{Asked, Resolver};
use serde::Deserialize;
use telephone::Plan;

use crate::lamp::{Lamp, Shown};
use crate::recording::Recordings;
pub(crate) use address::is_voicemail;
pub use address::{Address, VOICEMAIL};
pub(crate) use dialler::DIALLER;
pub use emergency::EmergencyNotice;
pub use forward::Unreached;
pub(crate) use hunt::Miss;
use hunt::{Entry, Hunt, Stop};
pub use pbx::Pbx;

/// Engines hold the users in memory, so this passes only while they have never been read.
const USERS_WITHIN: Duration = Duration::from_secs(2);

type Call<'a> = interface::Call<'a, Option<Hunt>>;
/// Whether a user with this `dial` may call this URI.
pub type MayDial = Arc<dyn Fn(&[String], &str) -> bool + Send + Sync>;

/// The application, and its settings.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Ring {
    /// The domains of the users, in lower case.
    pub domains: Vec<String>,
    /// Rehome's own host, which trunks call. It stands for the first domain.
    pub host: String,
    /// How long a target rings, unless the user's entry says.
    pub ring_s: u32,
    /// Who gets the calls that no target of a user has taken.
    pub last: Option<String>,
    /// How numbers are dialled.
    #[serde(skip)]
    pub plan: Plan,
    /// The target of each of these numbers; see [`Ring::indexed`].
    pub numbers: BTreeMap<String, String>,
    /// The PBXs that own blocks of numbers.
    #[serde(skip)]
    pub pbxs: Vec<Pbx>,
    /// The menus, queues and rooms that calls can be forwarded to.
    #[serde(skip)]
    pub resolver: Resolver,
    /// The beginnings of the names that are no users, and are taken behind this application.
    pub routed: Vec<String>,
    /// Voicemail stands behind this application.
    pub has_voicemail: bool,
    /// There are relays, so that `relay` of the users counts.
    pub has_relays: bool,
    /// What calls show of the users who get them; see [`Ring::deployed`].
    pub shown: Option<Shown>,
    /// How calls are recorded.
    #[serde(skip)]
    pub recordings: Recordings,
    /// The service that wakes a sleeping app (RFC 8599).
    pub push: Option<String>,
    /// Who is told of emergency calls.
    #[serde(skip)]
    pub emergency_notice: Option<EmergencyNotice>,
    /// How the switches of the office stand.
    #[serde(skip)]
    pub switches: office::switch::Switches,
    /// The emergency calls that await their call-back.
    #[serde(skip)]
    pub emergency_calls: Arc<[EmergencyCall]>,
    /// Without it, users forward their calls anywhere.
    #[serde(skip)]
    pub may_dial: Option<MayDial>,
}

impl Application for Ring {
    const NAME: &'static str = "rehome.ring";
    const PART: Part = Part::Phones;
    const SERVICES: &'static [&'static str] = &[USERS, REGISTRATIONS];
    const METHODS: &'static [&'static str] = &["INVITE", "MESSAGE"];
    const EVENTS: &'static [EventKind] = &[
        EventKind::Replied,
        EventKind::Answered,
        EventKind::Failed,
        EventKind::Timer,
        EventKind::Replaced,
    ];
    type Settings = Self;
    /// Nothing is remembered of a call that is answered, unless it has a lamp.
    type State = Option<Hunt>;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings.indexed())
    }

    /// A message gets a record of its own, or it would be worked on in that of the registrations.
    fn key(&self, request: &Request) -> Key {
        if self.called(request).is_none() {
            return Key::Own;
        }
        let parts = ["Call-ID", "From", "CSeq"].map(|name| request.header(name).unwrap_or(""));
        Key::Shared(parts.join(" "))
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        if request.emergency
            && let Some(notice) = &self.emergency_notice
        {
            notice.tell(call, request);
        }
        let called = self.called(request);
        let replaces = request.header("Replaces");
        // The call whose caller is exchanged goes on with its own recording.
        if self.recordings.are_of_all_calls && replaces.is_some_and(|it| it.ends_with(LEAVES)) {
            return Ok(Begin::Pass);
        }
        let is_aimed = replaces.is_some() || request.replaces_at.is_some();
        let may_record_partner = is_aimed && self.recordings.domain.is_some();
        let has_user = request.caller.proven || may_record_partner;
        let asks_caller = self.has_relays && has_user && request.method == "INVITE";
        if request.method == "INVITE" && request.emergency || called.is_none() && !asks_caller {
            return Ok(Begin::Pass);
        }
        if called.is_some() && request.header(phones::RINGING).is_some() {
            return Ok(Begin::Answer(Miss::Loop.reply()));
        }
        let mut hunt = Hunt::of(request);
        match Asked::by_text(&request.uri) {
            None => {}
            Some(Asked::Object(Kind::User)) => hunt.is_for_user = !is_voicemail(&request.uri),
            Some(Asked::Trunk(_)) if self.recordings.are_of_all_calls => {
                *call.state() = Some(Hunt { is_recorded: true, only_records: true, ..hunt });
                return Ok(Begin::Next);
            }
            // The routes take a call for a trunk, and refuse one for anything else that is gone.
            Some(_) => return Ok(Begin::Pass),
        }
        if self.shown.is_some() && !hunt.is_message {
            let user = self.local(&request.caller.uri).filter(|_| request.caller.proven);
            hunt.lamp = Some(Lamp::of_callee(request, user.map(|user| user.resource())));
        }
        if may_record_partner {
            hunt.replaces_at.clone_from(&request.replaces_at);
        }
        hunt.from = self.caller_id(request);
        hunt.called = called.as_ref().map(Address::uri).unwrap_or_default();
        hunt.ahead.extend(called.map(|dialled| {
            let to = self.owner(&dialled);
            Stop { is_dialled: to.is_none(), to: to.unwrap_or(dialled.uri()), ..Stop::default() }
        }));
        if hunt.is_for_user {
            hunt.read_call_back(&request.uri);
        }
        // The reply begins the hunt.
        match hunt.ahead.first().filter(|_| !asks_caller) {
            Some(first) => ask_user(call, "first", &first.to)?,
            None => ask_user(call, "caller", &request.caller.uri)?,
        }
        *call.state() = Some(hunt);
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        if self.recordings.take(call, event) {
            return Ok(());
        }
        self.show(call, event);
        let Some(hunt) = call.state().take().filter(|_| call.leg(CALLER).is_some()) else {
            return Ok(());
        };
        let mut turn =
            Turn { ring: self, call, hunt, is_420: matches!(event, Event::Failed(_, 420)) };
        if let Event::Answered(leg) = event {
            let result = turn.on_answered(leg);
            turn.record(leg);
            let Hunt { at, rung, lamp, .. } = turn.hunt;
            *call.state() = lamp.is_some().then(|| Hunt { at, rung, lamp, ..Hunt::default() });
            return result;
        }
        let result = turn.on_event(event);
        *call.state() = Some(turn.hunt);
        result
    }
}

fn ask_user(call: &mut Call, name: &str, uri: &str) -> Result<(), Refused> {
    call.ask(name, USERS, json!({ "user": uri }), USERS_WITHIN)
}

/// One event of one call.
struct Turn<'t, 'a> {
    ring: &'t Ring,
    call: &'t mut Call<'a>,
    hunt: Hunt,
    /// The event is a 420 Bad Extension.
    is_420: bool,
}

impl Turn<'_, '_> {
    fn on_event(&mut self, event: Event) -> Result<(), Refused> {
        let entry = |reply: Result<&Value, _>| Entry::deserialize(reply.ok()?).ok();
        match event {
            _ if self.hunt.only_records => Ok(()),
            Event::Replaced(CALLER, party) => {
                self.hunt.from = self.ring.caller_id(&crate::request_from(party));
                self.hunt.referrer = self.hunt.caller.take();
                Ok(())
            }
            Event::Replied("caller", reply) => {
                let caller = entry(reply).unwrap_or_default();
                self.wants_relay(caller.relay)?;
                self.wants_recording(caller.record)?;
                if let Some(partner) = self.hunt.replaces_at.take() {
                    self.hunt.at.to = partner;
                    return ask_user(self.call, "caller", &self.hunt.at.to);
                }
                match self.hunt.ahead.first() {
                    Some(first) => ask_user(self.call, "first", &first.to),
                    None => self.pass_on(),
                }
            }
            Event::Replied("first", reply) => {
                self.hunt.next_stop();
                self.on_user(entry(reply))
            }
            Event::Replied("user", reply) => self.on_user(entry(reply)),
            Event::Replied("calls", state) => self.on_calls(state.unwrap_or(&Value::Null)),
            Event::Replied("redirect", reply) => self.follow_redirect(entry(reply)),
            Event::Replied("phones", found) if self.hunt.is_call_back => {
                self.on_phones_of_dialler(found.unwrap_or(&Value::Null))
            }
            Event::Replied("phones", Ok(found)) => self.on_phones(found),
            // A registration that cannot be read now is not the same as none.
            Event::Replied("phones", Err(_)) => self.missed(Miss::Unreadable),
            Event::Failed(forward::INSIDE, status) => self.refuse(Miss::of_destination(status)),
            Event::Failed(NEXT | forward::OUTSIDE, status) => {
                self.call.cancel_timer(NEXT)?;
                self.missed(Miss::of(status))
            }
            Event::Failed(_, status) => self.on_phone_failed(status),
            Event::Timer(NEXT)
                if self.call.leg(NEXT).is_some_and(|it| it != LegState::Answered) =>
            {
                self.call.drop_leg(NEXT)?;
                self.missed(Miss::NoAnswer)
            }
            _ => Ok(()),
        }
    }

    /// `None`: the directory does not say. Whoever has a phone registered is a user all the same.
    fn on_user(&mut self, entry: Option<Entry>) -> Result<(), Refused> {
        self.wants_recording(entry.as_ref().is_some_and(|entry| entry.record))?;
        if self.hunt.is_call_back {
            return self.on_dialler(&entry.unwrap_or_default());
        }
        if let Some((pbx, called)) = self.pbx_of_target() {
            return self.call_pbx(pbx, called);
        }
        self.hunt.is_unsure = entry.is_none();
        if entry.as_ref().is_some_and(|entry| !entry.known) {
            return self.leave_office();
        }
        let entry = entry.unwrap_or_default();
        if !self.hunt.reach(&entry) {
            return self.missed(Miss::Loop);
        }
        self.hunt.at.ring_s = entry.ring_s;
        self.hunt.is_in_order = entry.ring.as_deref() == Some("in_order");
        if !self.hunt.is_message {
            self.wants_relay(entry.relay)?;
            if let Some(miss) = self.follow_switches(&entry) {
                return self.missed(miss);
            }
            self.plan_forwards(&entry);
        }
        self.ask_phones_if_idle()
    }

    /// Of the wishes of the caller and of those who are called, the one for more relaying counts.
    fn wants_relay(&mut self, wish: Option<Relay>) -> Result<(), Refused> {
        self.hunt.relay = self.hunt.relay.max(wish).filter(|_| self.ring.has_relays);
        self.hunt.relay.map_or(Ok(()), |when| self.call.relay(when))
    }

    fn ring_time(&self) -> Duration {
        let stop = &self.hunt.at;
        if stop.at_pbx.is_some() && stop.is_dialled && stop.ring_s.is_none() {
            // A PBX has ring times and mailboxes of its own.
            return crate::HANDED_OVER_RINGS;
        }
        Duration::from_secs(self.hunt.at.ring_s.unwrap_or(self.ring.ring_s).into())
    }

    fn refuse(&mut self, miss: Miss) -> Result<(), Refused> {
        if self.is_420 && miss == Miss::Unreachable {
            // The caller gets the best of the failures, and can try again without what it names.
            return Ok(());
        }
        self.call.answer(CALLER, miss.reply())
    }
}

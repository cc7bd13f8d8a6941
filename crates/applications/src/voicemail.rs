//! Callers leave messages for a user, and the user listens to them by phone.
//!
//! A box is nothing but its objects in the storage (see [`mailbox`]). Deliberately absent: a PIN.
//! Only who has logged in as a user hears that user's box.

mod lamp;
mod leaving;
mod listening;
pub mod mailbox;
mod sounds;

use std::mem::take;
use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Event, EventKind, Refused, Reply, Request, STORAGE, USERS, Value,
    Verb, json,
};
use serde::{Deserialize, Serialize};
use telephone::{Number, Plan};

use crate::ring::{Address, is_voicemail};
use mailbox::Contents;
use sounds::Sound;
pub use sounds::Sounds;

/// The largest `messages_max`. A list of that many fits into a reply and into the state of a call.
pub const MESSAGES_MAX: usize = 100;
/// Long enough to find that one folder is dead, and to ask the other one.
const ASK_WITHIN: Duration = Duration::from_secs(10);

type Call<'a> = interface::Call<'a, Visit>;

/// The application, and its settings.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Voicemail {
    /// What users dial to listen. Default: `"*97"`.
    pub number: String,
    /// With this many messages a box is full, unless they are mailed; callers who are already
    /// speaking may finish. 1 to 100. Default: `50`.
    pub messages_max: usize,
    /// A user with an `email` gets messages beyond `messages_max`. Such a user may never empty the
    /// box, and nothing is deleted unasked.
    #[serde(skip)]
    pub has_room_for_mailed: bool,
    /// The life of the tenant whose boxes these are.
    #[serde(skip)]
    pub life: office::life::Life,
    /// A recording ends after this. 2 to 600. Default: `120`.
    pub message_max_s: u32,
    /// A shorter recording is deleted: somebody has hung up at the beep. From 100 to half of the
    /// longest. Default: `1000`.
    pub message_min_ms: u32,
    /// How long a key is waited for after a message. 1 to 120. Default: `4`.
    pub wait_s: u32,
    /// What is played.
    pub sounds: Sounds,
    /// The language in which it speaks; `None` for tones.
    #[serde(skip)]
    pub language: Option<String>,
    /// The domains of the users, in lower case.
    #[serde(skip)]
    pub domains: Vec<String>,
    /// Boxes are shown in `message-summary`.
    #[serde(skip)]
    pub has_lamps: bool,
    /// How numbers are dialled.
    #[serde(skip)]
    pub plan: Plan,
}

impl Default for Voicemail {
    fn default() -> Self {
        Self {
            number: "*97".into(),
            messages_max: 50,
            has_room_for_mailed: false,
            life: office::life::Life::default(),
            message_max_s: 120,
            message_min_ms: 1_000,
            wait_s: 4,
            sounds: Sounds::default(),
            language: None,
            domains: Vec::new(),
            has_lamps: false,
            plan: Plan::default(),
        }
    }
}

/// What is remembered of a call to a box.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Visit {
    stage: Stage,
    /// What the keys of the box begin with.
    prefix: String,
    /// Who leaves a message; `None` for the owner of the box.
    from: Option<String>,
    /// The messages that the owner has yet to pass, the present one first.
    ahead: Vec<String>,
    /// How many of the first of them are new.
    new: usize,
    /// The name of the owner's own greeting.
    greeting: Option<String>,
    /// Makes the name of each tell another one.
    tells: u32,
    /// The URI of the owner, if the box has a lamp.
    owner: Option<String>,
    /// How often the box was counted for its lamp.
    counts: u32,
    /// The message that was last marked as heard.
    last_heard: Option<String>,
    /// The URI of the owner.
    mailbox: Option<String>,
    /// The box takes messages beyond `messages_max`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_mailed: bool,
    /// The recording of a caller who has transferred the call is about to end, and is no message.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    discards_recording: bool,
    /// What the box has from before this time belongs to a former user.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    since_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Stage {
    /// A service has been asked.
    #[default]
    Asking,
    /// A caller hears the greeting.
    Greeting,
    /// A message or a greeting is recorded.
    Recording,
    /// The owner hears a message.
    Hearing,
    /// The owner may press a key.
    Choosing,
    /// The call ends after the sound that is played.
    Parting,
}

impl Application for Voicemail {
    const NAME: &'static str = "rehome.voicemail";
    const PART: Part = Part::Destination;
    const SERVICES: &'static [&'static str] = &[USERS, STORAGE];
    const EVENTS: &'static [EventKind] = &[
        EventKind::Replied,
        EventKind::Played,
        EventKind::Collected,
        EventKind::Recorded,
        EventKind::SoundFailed,
        EventKind::Replaced,
    ];
    type Settings = Self;
    type State = Visit;

    fn new(settings: Self) -> Result<Self, String> {
        Ok(settings)
    }

    fn is_personal(&self, visit: &Visit) -> bool {
        visit.from.is_none()
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let local = |uri| Address::of(uri).filter(|address| self.domains.contains(&address.domain));
        let owner = if request.emergency {
            return Ok(Begin::Pass);
        } else if Number::is_same(&request.callee, &self.number, self.plan) {
            // A transfer has the rights of its user, whose messages are for nobody else.
            if !request.caller.proven || request.header("Referred-By").is_some() {
                return Ok(Begin::Answer(Reply::new(403)));
            }
            match local(&request.caller.uri) {
                Some(owner) => owner,
                None => return Ok(Begin::Answer(Reply::new(403))),
            }
        } else if is_voicemail(&request.uri)
            && let Some(owner) = local(&request.uri)
        {
            // RFC 3841: the caller, such as a queue, wants a person.
            if crate::wants_person(request) {
                return Ok(Begin::Answer(Reply::new(480)));
            }
            call.state().from = Some(leaving::sender(request));
            owner
        } else {
            return Ok(Begin::Pass);
        };
        let Some(prefix) = mailbox::prefix(&owner, self.life) else {
            return Ok(Begin::Answer(Reply::new(404)));
        };
        call.state().prefix = prefix;
        call.state().mailbox = Some(owner.uri());
        call.state().owner = self.has_lamps.then(|| owner.uri());
        call.ask("user", USERS, json!({ "user": owner.uri() }), ASK_WITHIN)?;
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let is_owner = call.state().from.is_none();
        match event {
            Event::Replaced(_, party) => return self.greet_anew(call, party),
            Event::Recorded(_, key, _) if take(&mut call.state().discards_recording) => {
                return tell(call, json!({ "delete": key }));
            }
            Event::SoundFailed(_, Verb::Record, _)
                if take(&mut call.state().discards_recording) =>
            {
                return Ok(());
            }
            Event::Recorded(_, key, ms) if ms >= self.message_min_ms.into() => {
                leaving::note_message(call, key, ms)?;
                lamp::count(call);
            }
            Event::Replied("delete", _) => lamp::count(call),
            Event::Replied("user" | "greeting", _) => {}
            Event::Replied(name, Ok(list)) => self.show(call, name, list),
            _ => {}
        }
        match (call.state().stage, event) {
            (_, Event::Replied(name, _)) if name.starts_with(lamp::QUESTION) => Ok(()),
            (_, Event::Recorded(_, key, ms)) if ms < self.message_min_ms.into() => {
                tell(call, json!({ "delete": key }))?;
                self.conclude(call, Sound::Failed)
            }
            (_, Event::Recorded(_, key, _)) if is_owner => self.replace_greeting(call, Some(key)),
            _ if call.leg(CALLER).is_none() => Ok(()),
            (_, Event::Recorded(..)) => self.conclude(call, Sound::Saved),
            (_, Event::Replied(name, reply)) => self.on_reply(call, name, reply.ok()),
            (_, Event::SoundFailed(_, Verb::Record, _)) => self.conclude(call, Sound::Failed),
            (_, Event::SoundFailed(_, Verb::Collect, _))
            | (Stage::Parting, Event::Played(_) | Event::SoundFailed(..)) => call.end(),
            (Stage::Greeting, Event::Collected(..)) => self.take_message(call),
            (Stage::Recording, Event::Collected(..)) => call.stop(CALLER, Verb::Record),
            (Stage::Hearing, Event::Played(_)) => self.on_heard(call),
            (Stage::Hearing | Stage::Choosing, Event::Collected(_, key)) => self.on_key(call, key),
            _ => Ok(()),
        }
    }
}

impl Voicemail {
    fn on_reply(&self, call: &mut Call, name: &str, reply: Option<&Value>) -> Result<(), Refused> {
        match (name, reply) {
            // A name that is no user's has no box, or strangers could make boxes without end.
            ("user", Some(user)) if user["known"] != true => call.answer(CALLER, Reply::new(404)),
            ("user", Some(user)) => {
                call.state().is_mailed = self.has_room_for_mailed && user["has_email"] == true;
                call.state().since_ms = user["mailbox_since_ms"].as_u64();
                let list = call.state().list();
                call.ask("list", STORAGE, list, ASK_WITHIN)
            }
            ("list", Some(list)) => self.on_listed(call, list),
            ("greeting", Some(list)) => {
                let greeting = call.state().contents_of(list).greeting;
                self.welcome(call, greeting)
            }
            ("delete", Some(_)) => self.on_deleted(call),
            ("delete", None) => self.conclude(call, Sound::Failed),
            _ => call.answer(CALLER, Reply::new(480)),
        }
    }

    fn on_listed(&self, call: &mut Call, list: &Value) -> Result<(), Refused> {
        let Contents { messages, greeting, leftovers } = call.state().contents_of(list);
        let has_more = list["more"] == true;
        let is_full = has_more || messages.len() >= self.messages_max;
        let is_storage_full = list["full"] == true;
        if call.state().from.is_none() {
            listening::open(call, messages, &leftovers)?;
        } else if is_storage_full || (is_full && !call.state().is_mailed) {
            return self.turn_away(call);
        }
        if has_more {
            let rest = json!({ "list": call.state().prefix, "after": mailbox::GREETING });
            return call.ask("greeting", STORAGE, rest, ASK_WITHIN);
        }
        self.welcome(call, greeting)
    }

    /// Begins to speak to the caller or the owner, once the box has been read.
    fn welcome(&self, call: &mut Call, greeting: Option<String>) -> Result<(), Refused> {
        call.state().greeting = greeting;
        if call.state().from.is_some() { self.greet(call) } else { self.present(call) }
    }

    fn name_of(&self, sound: Sound) -> String {
        self.sounds.get(sound, self.language.as_deref())
    }

    fn play(&self, call: &mut Call, sound: Sound) -> Result<(), Refused> {
        let name = self.name_of(sound);
        if name.is_empty() { Ok(()) } else { call.play(CALLER, &name) }
    }

    /// Records after the beep, until a key is pressed.
    fn record(&self, call: &mut Call, name: &str) -> Result<(), Refused> {
        let (key, max) = (call.state().key(name), Duration::from_secs(self.message_max_s.into()));
        call.state().stage = Stage::Recording;
        self.play(call, Sound::Beep)?;
        call.record(CALLER, &key, max)?;
        call.collect(CALLER, 1, "", 2 * max)
    }

    /// Tells by a sound how something went. Then the owner goes on, and any other caller is done.
    fn conclude(&self, call: &mut Call, sound: Sound) -> Result<(), Refused> {
        if call.leg(CALLER).is_none() {
            return Ok(());
        }
        self.play(call, sound)?;
        if call.state().from.is_none() {
            return self.present(call);
        }
        call.state().stage = Stage::Parting;
        if self.name_of(sound).is_empty() { call.end() } else { call.stop(CALLER, Verb::Collect) }
    }
}

impl Visit {
    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    /// The question for the objects of the box. Detached messages must not fill the reply.
    fn list(&self) -> Value {
        match self.since_ms {
            Some(since_ms) => json!({ "list": self.prefix, "after": format!("{since_ms:013}") }),
            None => json!({ "list": self.prefix }),
        }
    }

    fn contents_of(&self, list: &Value) -> Contents {
        let objects = list["objects"].as_array().into_iter().flatten();
        let names = objects.filter_map(|object| object["name"].as_str());
        Contents::of(names.filter(|name| !mailbox::is_detached(name, self.since_ms.unwrap_or(0))))
    }
}

fn play_stored(call: &mut Call, name: &str) -> Result<(), Refused> {
    let sound = format!("stored:{}", call.state().key(name));
    call.play(CALLER, &sound)
}

/// Has the storage do something that nobody waits for.
fn tell(call: &mut Call, body: Value) -> Result<(), Refused> {
    call.state().tells += 1;
    let name = format!("change-{}", call.state().tells);
    call.tell(&name, STORAGE, body)
}

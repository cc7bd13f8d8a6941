//! A user records the prompt of a menu by phone: a beep, the words, and a key that saves them.
//!
//! Without that key nothing changes, so a misdialled call replaces no greeting.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use interface::host::Part;
use interface::{
    Application, Begin, CALLER, Event, EventKind, NoSettings, PROMPTS, RecordingEnd, Refused,
    Reply, Request, STORAGE, Verb, json,
};
use serde::{Deserialize, Serialize};

use crate::ring::Address;
use crate::switch::{ASK_WITHIN, author, dialling_user};

const LENGTH_MAX: Duration = Duration::from_secs(180);
const LENGTH_MIN_MS: u64 = 500;
const BEEP: &str = "tone:1000/400";
const SAVED: &str = "tone:1400/300";
const FAILED: &str = "tone:300/600";

type Call<'a> = interface::Call<'a, Take>;

/// The application.
#[derive(Clone, Debug, Default)]
pub struct Recorder {
    /// What is recorded, by the code and the number that are dialled for it.
    pub slots: BTreeMap<String, Slot>,
    /// What the keys of the office's prompts begin with. A take that is left there is swept.
    pub folder: String,
    /// The domains of the users, in lower case.
    pub domains: Vec<String>,
}

/// One prompt that can be recorded.
#[derive(Clone, Debug)]
pub struct Slot {
    /// The order that saves it, still without a recording.
    pub order: NewPrompt,
    /// The users who may record it. All numbers of a menu share this list.
    pub users: Arc<[Address]>,
}

/// The body of a question to [`PROMPTS`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NewPrompt {
    /// The domain of the office; `None` for the operator's.
    pub tenant: Option<String>,
    /// The name of the prompt.
    pub prompt: String,
    /// The key of its sound in the storage.
    pub recording: String,
    /// The name of a menu, and the field of it that is to name the prompt.
    pub menu: Option<(String, String)>,
    /// Whom the history names.
    pub by: Option<String>,
}

/// What is remembered of a call.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Take {
    order: NewPrompt,
    /// The user has pressed a key.
    is_confirmed: bool,
    /// The call ends after the sounds that are played.
    is_over: bool,
}

impl Application for Recorder {
    const NAME: &'static str = "rehome.prompt";
    const PART: Part = Part::CallingPhone;
    const SERVICES: &'static [&'static str] = &[PROMPTS, STORAGE];
    const EVENTS: &'static [EventKind] = &[
        EventKind::Collected,
        EventKind::Played,
        EventKind::Recorded,
        EventKind::Replied,
        EventKind::SoundFailed,
    ];
    type Settings = NoSettings;
    type State = Take;

    fn new(_: NoSettings) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn wants(&self, callee: &str) -> bool {
        self.slots.contains_key(callee)
    }

    fn on_begin(&self, call: &mut Call, request: &Request) -> Result<Begin, Refused> {
        let Some(slot) = self.slots.get(&request.callee) else { return Ok(Begin::Pass) };
        let Some(user) = dialling_user(request, &self.domains) else { return Ok(Begin::Pass) };
        if !slot.users.contains(&user) {
            return Ok(Begin::Answer(Reply::new(403).reason("Not Yours To Record")));
        }
        // The name is as long as the digest of a prompt.
        let recording = format!("{}{:0>64}", self.folder, call.id());
        call.play(CALLER, BEEP)?;
        call.record(CALLER, &recording, LENGTH_MAX)?;
        call.collect(CALLER, 1, "", 2 * LENGTH_MAX)?;
        let by = Some(author(call, &user));
        call.state().order = NewPrompt { recording, by, ..slot.order.clone() };
        Ok(Begin::Hold)
    }

    fn on_event(&self, call: &mut Call, event: Event) -> Result<(), Refused> {
        let is_good = call.state().is_confirmed && call.recording_end() != Some(RecordingEnd::Cut);
        let is_over = call.state().is_over;
        match event {
            Event::Collected(_, key) => {
                call.state().is_confirmed = !key.is_empty();
                call.stop(CALLER, Verb::Record)
            }
            Event::Recorded(_, _, length_ms) if is_good && length_ms >= LENGTH_MIN_MS => {
                let order = json!(call.state().order);
                call.ask("save", PROMPTS, order, ASK_WITHIN)
            }
            Event::Replied(_, Ok(saved)) => {
                conclude(call, &[SAVED, saved["sound"].as_str().unwrap_or(SAVED)])
            }
            Event::Recorded(..) | Event::Replied(..) => conclude(call, &[FAILED]),
            Event::Played(_) if !is_over => Ok(()),
            _ => call.end(),
        }
    }
}

/// Deletes the take, and ends the call after these sounds.
fn conclude(call: &mut Call, sounds: &[&str]) -> Result<(), Refused> {
    let order = json!({ "delete": call.state().order.recording });
    call.tell("delete", STORAGE, order)?;
    if call.leg(CALLER).is_none() {
        return Ok(());
    }
    call.state().is_over = true;
    call.stop(CALLER, Verb::Collect)?;
    sounds.iter().try_for_each(|sound| call.play(CALLER, sound))
}

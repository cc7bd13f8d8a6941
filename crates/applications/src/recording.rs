//! Records conversations for the key `record` of a tenant, a queue or a user.
//!
//! The application that connects two people starts the recording, so a call that is not recorded
//! passes no further application. No call fails for the sake of its recording.
//! Deliberately absent: an announcement, which is a prompt of the menu or queue before.

use std::time::Duration;

use interface::{CALLER, Call, Event, USERS, Waypoint, json};
use jiff::Timestamp;

use crate::waiting;

/// The names of the timer and of the question begin with this, and end with the label of the file.
const RECORD: &str = "record:";
/// No tap records for longer into one file.
const FILE_MAX: Duration = Duration::from_secs(3_600);
/// A long conversation goes on in a new file before that limit is reached.
const NEXT_FILE_AFTER: Duration = Duration::from_secs(3_000);
const ASK_WITHIN: Duration = Duration::from_secs(2);
const LABEL_CHARS_MAX: usize = 32;

/// How an office records. By default it cannot.
#[derive(Clone, Debug, Default)]
pub struct Recordings {
    /// The domain that owns the files; `None` without a storage or without taps.
    pub domain: Option<String>,
    /// The tenant has `record`.
    pub are_of_all_calls: bool,
    /// The tenant has used up its share of the storage.
    pub is_full: bool,
    /// The number of voicemail, whose calls are no conversations.
    pub voicemail: Option<String>,
}

impl Recordings {
    /// Records the caller, who is answered, and its partner. The file's name has the `label`.
    pub(crate) fn start<S>(&self, call: &mut Call<S>, label: &str) {
        let Some(domain) = &self.domain else { return };
        if call.has_emergency_party() {
            return;
        }
        let plain = label.chars().filter(|it| it.is_ascii_alphanumeric() || "+_.".contains(*it));
        let label: String = plain.take(LABEL_CHARS_MAX).collect();
        let time = Timestamp::try_from(call.now()).unwrap_or_default();
        let name = format!("{}-{label}-{:.12}.wav", time.strftime("%Y-%m-%d/%H%M%S"), call.id());
        let mut step = Waypoint::new("recording", &name);
        if self.is_full {
            step = step.outcome("full");
        } else if call.record_both(CALLER, &format!("recordings/{domain}/{name}"), FILE_MAX).is_ok()
        {
            let _ends_with_its_file = call.timer(&format!("{RECORD}{label}"), NEXT_FILE_AFTER);
        } else {
            step = step.outcome("failed");
        }
        waiting::note(call, step);
    }

    /// Records the call if the tenant or the user with this URI has `record`.
    pub(crate) fn start_for_user<S>(&self, call: &mut Call<S>, uri: &str) {
        let Some((user, _)) = uri.trim_start_matches("sip:").split_once('@') else { return };
        if self.are_of_all_calls {
            self.start(call, user);
        } else if self.domain.is_some() {
            let name = format!("{RECORD}{user}");
            let _unrecorded = call.ask(&name, USERS, json!({ "user": uri }), ASK_WITHIN);
        }
    }

    /// Works on an event that belongs to a recording; `false` for any other.
    pub(crate) fn take<S>(&self, call: &mut Call<S>, event: Event) -> bool {
        let (Event::Timer(name) | Event::Replied(name, _)) = event else { return false };
        let Some(label) = name.strip_prefix(RECORD) else { return false };
        let is_wanted = match event {
            Event::Replied(_, user) => user.is_ok_and(|user| user["record"] == true),
            _ => true,
        };
        if is_wanted && call.leg(CALLER).is_some() {
            self.start(call, label);
        }
        true
    }
}

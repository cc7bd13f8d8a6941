//! Publishes a user's state in one call to the event packages `dialog` and `presence`, which drive
//! the busy lamps of phones.
//!
//! That state expires unless the call renews it, so a call that is lost with its site leaves no
//! busy lamp on. A state that is restored from a disk expires at once, and a call that has survived
//! publishes it again when it is taken over. No call fails for the sake of a lamp: a change that
//! cannot be published now is published at the renewal.

use std::time::Duration;

use interface::host::{CALLEE_LAMP, CALLER_LAMP};
use interface::privacy::Privacy;
use interface::{Body, CALLER, Call, Event, RESOURCES, Request, json};
use serde::{Deserialize, Serialize};
use sip_message::NameAddr;

use crate::packages::dialog::{self, Dialog, Party, Waiting};
use crate::packages::presence;

/// Calls that ring are not copied to another site, so they are the ones that get lost.
const RINGING_S_MAX: u32 = 30;
const DISPLAY_CHARS_MAX: usize = 64;
const URI_BYTES_MAX: usize = 256;

/// What calls show.
#[derive(Clone, Copy, Debug, Deserialize)]
pub struct Shown {
    /// For how long a lamp stays on after its call was last heard of.
    pub lamp_s: u32,
    /// Calls appear in `dialog`.
    pub in_dialog: bool,
    /// Answered calls appear in `presence`.
    pub in_presence: bool,
    /// Ringing calls can be picked up.
    pub for_pickup: bool,
}

/// What a user does in a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Light {
    /// As `NAME@DOMAIN`.
    pub(crate) user: String,
    pub(crate) is_answered: bool,
}

/// What a call remembers of a lamp. The default is that of a caller.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Lamp {
    is_callee: bool,
    light: Option<Light>,
    caller: Option<Party>,
    calling_user: Option<String>,
}

impl Lamp {
    /// The lamp of whoever is called by this request, which `calling_user` has sent.
    pub(crate) fn of_callee(request: &Request, calling_user: Option<String>) -> Self {
        Self { is_callee: true, light: None, caller: Some(party(request)), calling_user }
    }

    /// Shows `light`, if that is news or the event calls for a renewal.
    pub(crate) fn show<S>(
        &mut self,
        call: &mut Call<S>,
        shown: Shown,
        light: Option<Light>,
        event: Option<Event>,
    ) {
        let timer = if self.is_callee { CALLEE_LAMP } else { CALLER_LAMP };
        if let (Some(Event::Replaced(CALLER, address)), Some(caller)) = (event, &mut self.caller) {
            *caller = party(&crate::request_from(address));
            self.calling_user = None;
        }
        // Each phone that rings makes another early dialog with the caller, who keeps the last one.
        let renews = event == Some(Event::Timer(timer))
            || event == Some(Event::TakenOver)
            || self.is_callee
                && matches!(event, Some(Event::Ringing(_) | Event::Replaced(CALLER, _)));
        if light == self.light && !renews {
            return;
        }
        let id = format!("{timer}-{}", call.id().rsplit('-').next().unwrap_or_default());
        let before = std::mem::replace(&mut self.light, light.clone());
        if let Some(before) = before.filter(|it| light.as_ref().is_none_or(|l| l.user != it.user)) {
            let _never_refused = call.cancel_timer(timer);
            tell(call, shown, &id, &before, None);
        }
        let Some(light) = light else { return };
        if light.is_answered {
            (self.caller, self.calling_user) = (None, None);
        }
        let can_be_taken = self.caller.is_some() && shown.for_pickup;
        let target = can_be_taken.then(|| call.replacing(CALLER)).flatten();
        let dialog = Dialog {
            id: &id,
            user: &light.user,
            is_callee: self.is_callee,
            is_answered: light.is_answered,
            caller: self.caller.as_ref(),
            waiting: target.map(|target| Waiting {
                target,
                user: self.calling_user.clone(),
                shown: None,
            }),
        };
        tell(call, shown, &id, &light, Some(dialog.body()));
        let _expires = call.timer(timer, Duration::from_secs(shown.life_s(&light).into()) / 3);
    }
}

impl Shown {
    fn life_s(self, light: &Light) -> u32 {
        if light.is_answered { self.lamp_s } else { self.lamp_s.min(RINGING_S_MAX) }
    }
}

/// Sets the parts of a light, or without a `dialog` removes them.
fn tell<S>(call: &mut Call<S>, shown: Shown, part: &str, light: &Light, dialog: Option<Body>) {
    let presence = (shown.in_presence && light.is_answered)
        .then(|| (presence::NAME, dialog.as_ref().map(|_| presence::on_the_phone())));
    let dialog = shown.in_dialog.then_some((dialog::NAME, dialog));
    for (package, body) in dialog.into_iter().chain(presence) {
        let (resource, life) = (format!("{package}:{}", light.user), shown.life_s(light));
        let change = json!({ "resource": resource, "part": part, "body": body, "expires_s": life });
        let _told_later = call.tell("lamp", RESOURCES, change);
    }
}

/// Watchers see no more of a caller than the ringing phone does (RFC 3323).
fn party(request: &Request) -> Party {
    let is_private = Privacy::of_request(request).withholds_number();
    let from = request.header("From").and_then(|it| NameAddr::parse(&it.to_owned().into()).ok());
    match from.filter(|from| !is_private && from.uri.as_bytes().len() <= URI_BYTES_MAX) {
        Some(NameAddr { uri, display, .. }) => {
            let display = String::from_utf8_lossy(display.as_deref().unwrap_or_default());
            let display = display.trim_matches('"').chars().take(DISPLAY_CHARS_MAX).collect();
            Party { uri: uri.to_string(), display }
        }
        None => Party { uri: "sip:anonymous@anonymous.invalid".into(), display: String::new() },
    }
}

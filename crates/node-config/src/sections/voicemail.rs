//! The `[voicemail]` section. Its keys are the fields of the application.

use applications::voicemail::{MESSAGES_MAX, Voicemail};

use crate::Office;
use crate::Resolved;
use crate::check::Findings;

/// A longer message would be too large to be played.
const MESSAGE_MAX_S: u64 = 600;

/// The application; `None` without the section.
pub fn application(office: &Office<'_>) -> Option<Voicemail> {
    let config = office.file;
    let section = config.registrar.as_ref().and(config.voicemail.clone())?;
    Some(Voicemail {
        domains: office.domains.clone(),
        language: super::hearing::language(office),
        has_lamps: super::notifier::serves(config, applications::packages::message_summary::NAME),
        plan: office.plan,
        life: office.life,
        messages_max: if office.is_full { 0 } else { section.messages_max },
        has_room_for_mailed: config.mail.is_some() && !office.is_full,
        ..section
    })
}

/// Whether there are relays, and all of them record and play.
pub(crate) fn is_heard(config: &Resolved) -> bool {
    let mut relays = config.media.iter().flat_map(|media| &media.relays);
    crate::check::prompts::has_taps(config) && relays.all(|relay| relay.http.is_some())
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(section) = &config.voicemail else { return };
    let is_heard = is_heard(config);
    for (is_there, what, remedy) in [
        (config.users.is_some(), "users", "add [registrar], and [users] or a [[user]]"),
        (config.storage.is_some(), "a storage", "add [storage] with `folder = \"recordings\"`"),
        (is_heard, "relays that record and play", "give each [[media.relays]] `tap` and `http`"),
    ] {
        if !is_there {
            findings.mistake(&["voicemail"], format!("voicemail needs {what}"), remedy);
        }
    }
    let longest = u64::from(section.message_max_s);
    for (key, value, least, most) in [
        ("messages_max", section.messages_max as u64, 1, MESSAGES_MAX as u64),
        ("message_max_s", longest, 2, MESSAGE_MAX_S),
        ("message_min_ms", section.message_min_ms.into(), 100, longest.max(2) * 500),
        ("wait_s", section.wait_s.into(), 1, 120),
    ] {
        if !(least..=most).contains(&value) {
            let what = format!("{key} = {value} is not from {least} to {most}");
            findings.mistake(&["voicemail", key], what, "change it, or remove the key");
        }
    }
    let sounds = serde_json::json!(section.sounds);
    for (key, sound) in sounds.as_object().into_iter().flatten() {
        if let Some(sound) = sound.as_str().filter(|sound| !sound.is_empty()) {
            crate::check::prompts::check(config, &["voicemail", "sounds", key], sound, findings);
        }
    }
}

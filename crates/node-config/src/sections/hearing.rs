//! The keys `music`, `language`, `transcode` and `probe_direct_calls` of `[media]`, whose defaults
//! the edition chooses. A tenant may have the first two of its own.

use interface::Relay;
use node_base::audio_file::MUSIC;
use node_base::words::Word;

use super::edition::{Change, Rule};
use crate::Office;
use crate::Resolved;
use crate::check::{Findings, prompts};

/// The music on hold, if there is any.
pub(crate) fn music(office: &Office<'_>) -> Option<String> {
    let usual = office.file.follows(Rule::MusicOnHold).then(|| format!("tone:{MUSIC}"));
    let own = office.tenant.as_ref().and_then(|tenant| tenant.music.clone());
    own.or(office.file.media.as_ref()?.music.clone()).or(usual).filter(|music| !music.is_empty())
}

/// The language of the built-in applications; `None` for tones.
pub(crate) fn language(office: &Office<'_>) -> Option<String> {
    let usual = office.file.follows(Rule::SpokenPrompts).then(|| "en".to_owned());
    let own = office.tenant.as_ref().and_then(|tenant| tenant.language.clone());
    own.or(office.file.media.as_ref()?.language.clone())
        .or(usual)
        .filter(|language| !language.is_empty())
}

pub(crate) fn transcodes(config: &Resolved) -> bool {
    let written = config.media.as_ref().and_then(|media| media.transcode);
    written.unwrap_or(config.follows(Rule::Transcoding))
}

pub(crate) fn probes_direct_calls(config: &Resolved) -> bool {
    let written = config.media.as_ref().and_then(|media| media.probe_direct_calls);
    written.unwrap_or(config.follows(Rule::DirectCallsAreProbed))
}

/// Checks the keys that are written in the section at `path`.
pub(super) fn check(
    config: &Resolved,
    path: &[&str],
    [music, language]: [&Option<String>; 2],
    findings: &mut Findings<'_>,
) {
    if let Some(music) = music.as_ref().filter(|music| !music.is_empty()) {
        prompts::check(config, &[path, &["music"]].concat(), music, findings);
    }
    let Some(language) = language.as_ref().filter(|language| !language.is_empty()) else { return };
    let path = [path, &["language"]].concat();
    let Some(word) = Word::parse(&format!("{language}/greeting")) else {
        let what = format!("{language:?} is no language");
        return findings.mistake(&path, what, "write it like \"en\" or \"fr_CA\"");
    };
    let Some(media) = &config.media else { return };
    let is_spoken = media.speech.is_some() && word.text().is_some();
    if !is_spoken && word.recorded(media.sounds.as_deref()).is_none() {
        let what = format!(
            "nothing here speaks `{language}`, so callers hear tones: install its \
             asterisk-core-sounds, add [media.speech], or put files into `media.sounds`"
        );
        findings.warning(&path, &what);
    }
}

fn change(is_changed: bool, key: &str, what: &str) -> Vec<Change> {
    let what = format!("{what}, unless `{key}` says otherwise");
    Vec::from_iter(is_changed.then(|| Change { key: key.into(), what }))
}

pub(super) fn changes_for_music(config: &Resolved) -> Vec<Change> {
    let is_unset = config.media.as_ref().is_some_and(|media| media.music.is_none());
    change(is_unset && config.users.is_some(), "media.music", "a party on hold would hear music")
}

pub(super) fn changes_for_words(config: &Resolved) -> Vec<Change> {
    let is_unset = config.media.as_ref().is_some_and(|media| media.language.is_none());
    let has_queues =
        !config.call_queue.is_empty() || config.tenant.iter().any(|it| !it.call_queue.is_empty());
    let is_used = config.voicemail.is_some() || has_queues;
    change(is_unset && is_used, "media.language", "voicemail and queues would speak English")
}

pub(super) fn changes_for_dials(config: &Resolved) -> Vec<Change> {
    let has_applications = config.installed.0.iter().any(|it| it.kind.deployed().is_some());
    if config.media.is_none() || !has_applications {
        return Vec::new();
    }
    let what = "an application's linked `dial` would wait for the prompts named before it".into();
    vec![Change { key: "application".into(), what }]
}

pub(super) fn changes_for_codecs(config: &Resolved) -> Vec<Change> {
    let is_unset = config.media.as_ref().is_some_and(|media| media.transcode.is_none());
    change(is_unset, "media.transcode", "relays would convert codecs and DTMF")
}

pub(super) fn changes_for_probes(config: &Resolved) -> Vec<Change> {
    let Some(media) = &config.media else { return Vec::new() };
    let is_used = media.relay == Relay::Nat && config.users.is_some();
    let what = "an outside call without a relay would end when its phone answers no probe";
    change(is_used && media.probe_direct_calls.is_none(), "media.probe_direct_calls", what)
}

#[cfg(test)]
mod tests;

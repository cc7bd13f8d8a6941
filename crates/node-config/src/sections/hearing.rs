//! The keys `music`, `language`, `transcode` and `probe_direct_calls` of `[media]`.
//! A tenant may have the first two of its own.

use node_base::audio_file::MUSIC;
use node_base::words::Word;

use crate::Office;
use crate::Resolved;
use crate::check::{Findings, prompts};

/// The music on hold, if there is any.
pub(crate) fn music(office: &Office<'_>) -> Option<String> {
    let own = office.tenant.as_ref().and_then(|tenant| tenant.music.clone());
    let written = own.or(office.file.media.as_ref()?.music.clone());
    Some(written.unwrap_or_else(|| format!("tone:{MUSIC}"))).filter(|music| !music.is_empty())
}

/// The language of the built-in applications; `None` for tones.
pub(crate) fn language(office: &Office<'_>) -> Option<String> {
    let own = office.tenant.as_ref().and_then(|tenant| tenant.language.clone());
    let written = own.or(office.file.media.as_ref()?.language.clone());
    Some(written.unwrap_or_else(|| "en".into())).filter(|language| !language.is_empty())
}

pub(crate) fn transcodes(config: &Resolved) -> bool {
    let written = config.media.as_ref().and_then(|media| media.transcode);
    written.unwrap_or(true)
}

pub(crate) fn probes_direct_calls(config: &Resolved) -> bool {
    let written = config.media.as_ref().and_then(|media| media.probe_direct_calls);
    written.unwrap_or(true)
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

#[cfg(test)]
mod tests;

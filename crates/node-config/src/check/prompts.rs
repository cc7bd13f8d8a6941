//! Checks that the sounds that a configuration names can be played, so that a missing sound is
//! found before a call needs it.

use bytes::Bytes;

use super::Findings;
use crate::Resolved;
use crate::sections::services::HttpUrl;

/// Bytes of the name of a sound, as a call takes it.
const NAME_BYTES_MAX: usize = 1024;
const CONVERT: &str = "convert it, as with `ffmpeg -i FILE -ar 8000 -ac 1 prompt.wav`";

/// Checks one sound. URLs are not fetched.
pub(crate) fn check(config: &Resolved, path: &[&str], sound: &str, findings: &mut Findings<'_>) {
    match lack(config, sound) {
        Some(remedy) => findings.mistake(path, unplayed(sound), remedy),
        None => warn(config, path, sound, findings),
    }
}

/// The same for a sound that keeps no process from starting.
pub(crate) fn warn(config: &Resolved, path: &[&str], sound: &str, findings: &mut Findings<'_>) {
    let told = |why: String| format!("{}: {why}", unplayed(sound));
    match lack(config, sound).map(|why| Err(why.into())).or_else(|| file(config, sound)) {
        // The check may run on another machine, or as another user, than the server.
        Some(Err(why)) => findings.warning(path, &told(why)),
        Some(Ok(bytes)) => {
            if let Err(why) = node_base::audio_file::playable(bytes) {
                findings.flaw(path, told(why), CONVERT);
            }
        }
        None => {}
    }
}

fn unplayed(sound: &str) -> String {
    format!("the prompt `{sound}` cannot be played")
}

/// The content of a sound that is a file.
fn file(config: &Resolved, sound: &str) -> Option<Result<Bytes, String>> {
    let is_file = !matches!(
        sound.split_once(':'),
        Some(("word" | "say" | "tone" | "http" | "https" | "stored", _))
    );
    let folder = config.media.as_ref()?.sounds.as_ref().filter(|_| is_file)?;
    Some(node_base::audio_file::file(folder, sound.as_ref()))
}

/// The remedy for a name that leads to no sound.
fn lack(config: &Resolved, sound: &str) -> Option<&'static str> {
    let media = config.media.as_ref()?;
    let is_tone = |which| {
        which == node_base::audio_file::MUSIC || node_base::audio_file::tone_parts(which).is_some()
    };
    let is_below = !sound.starts_with('/') && sound.split('/').all(|part| part != "..");
    let (fits, remedy) = match sound.split_once(':') {
        _ if sound.len() > NAME_BYTES_MAX => (false, "use a name of at most 1024 bytes"),
        Some(("tone", which)) => {
            (is_tone(which), "write a tone like \"tone:440/500\": below 4000 Hz, 20 to 60000 ms")
        }
        Some(("http" | "https", _)) => (HttpUrl::parse(sound).is_ok(), "mend the URL"),
        Some(("word", which)) => {
            (node_base::words::Word::parse(which).is_some(), "write it like \"word:en/hold\"")
        }
        Some(("say", _)) => (media.speech.is_some(), "add [media.speech]"),
        Some(("stored", _)) => (config.storage.is_some(), "add [storage]"),
        Some(_) | None => (
            is_below && media.sounds.as_ref().is_some_and(|folder| folder.join(sound).is_file()),
            "put the file into the folder of `media.sounds`, and name it from there",
        ),
    };
    (!fits).then_some(remedy)
}

/// Whether every relay hears keys, and records.
pub(crate) fn has_taps(config: &Resolved) -> bool {
    config.media.as_ref().is_some_and(|media| media.relays.iter().all(|relay| relay.tap.is_some()))
}

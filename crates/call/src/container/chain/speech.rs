//! The rules for `say:`. A text may come from a language model, so no length of it ends a call:
//! a long one is spoken in pieces, and one that is too long gives `sound_failed`.

use interface::{Refused, Voice};

use super::media_verbs::{WHAT_BYTES_MAX, invalid};
use super::scope::Scope;
use crate::state::media::Doing;

const TEXT_BYTES_MAX: usize = 8 * 1024;
/// A piece has at least half of this, so the longest text fits the verbs of a call.
const PIECE_BYTES_MAX: usize = 600;
const NAME_BYTES_MAX: usize = 64;

impl Scope<'_> {
    pub(super) fn play(&mut self, prompt: Doing, mut voice: Voice) -> Result<(), Refused> {
        let Some(text) = prompt.text() else {
            if voice != Voice::default() {
                return invalid("`voice` and `language` need a sound that begins with `say:`");
            }
            return self.verb(prompt);
        };
        if !voice.name.iter().chain(&voice.language).all(|name| is_name(name)) {
            return invalid("a voice or language has 1 to 64 ASCII letters, digits and `-_.+`");
        }
        if voice.language.is_none() {
            voice.language.clone_from(&self.env.setting.language);
        }
        let voice = (voice != Voice::default()).then_some(voice);
        if prompt.what.len() <= WHAT_BYTES_MAX {
            return self.verb(Doing { voice, ..prompt });
        }
        if prompt.repeats || text.len() > TEXT_BYTES_MAX {
            self.end(&prompt.name)?;
            self.hold();
            let reason = "a text has at most 8 KiB, and one that repeats 1,020 bytes";
            self.leave_unplayed(prompt.name, reason.into());
            return Ok(());
        }
        let mut rest = text.trim();
        loop {
            let (piece, after) = rest.split_at(end_of_piece(rest));
            self.verb(Doing {
                what: format!("say:{piece}"),
                voice: voice.clone(),
                ..prompt.clone()
            })?;
            rest = after.trim_start();
            if rest.is_empty() {
                return Ok(());
            }
        }
    }
}

/// A name goes into the URL of the speech server, where it must not choose another path.
fn is_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.+".contains(&byte))
}

/// A piece ends after a sentence, or else after a word, or else after any character.
fn end_of_piece(text: &str) -> usize {
    if text.len() <= PIECE_BYTES_MAX {
        return text.len();
    }
    let ends_word = |at: usize| text[at..].starts_with(char::is_whitespace);
    let ends_sentence = |at: usize| {
        ends_word(at) && text[..at].ends_with(['.', '!', '?'])
            || text[..at].ends_with(['\n', '。', '！', '？'])
    };
    let places = (PIECE_BYTES_MAX / 2..=PIECE_BYTES_MAX).filter(|at| text.is_char_boundary(*at));
    places.max_by_key(|at| (ends_sentence(*at), ends_word(*at))).unwrap_or(text.len())
}

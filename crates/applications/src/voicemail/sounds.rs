//! What voicemail plays. A sound that is not configured is a word, or without a language a tone.

use serde::{Deserialize, Serialize};

/// `[voicemail.sounds]`: each is a sound as [`interface::Call::play`] takes it, or empty for none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Sounds {
    /// Greets the callers of a user who has recorded no greeting.
    /// Default: words, or without a language `tone:600/1000`.
    pub greeting: Option<String>,
    /// The recording begins after it. Default: `tone:1000/400`.
    pub beep: Option<String>,
    /// The box takes no more messages.
    /// Default: words, or without a language `tone:300/2000`.
    pub full: Option<String>,
    /// A message or a greeting is stored.
    /// Default: words, or without a language `tone:1400/300`.
    pub saved: Option<String>,
    /// A recording or a deletion has failed, or the recording was too short.
    /// Default: words, or without a language `tone:300/600`.
    pub failed: Option<String>,
    /// Before a new message.
    /// Default: words, or without a language `tone:1200/300`.
    pub new: Option<String>,
    /// Before a message that was heard before.
    /// Default: words, or without a language `tone:800/300`.
    pub heard: Option<String>,
    /// Explains the keys, after each message. Default: words, or without a language none.
    pub keys: Option<String>,
    /// A message or the greeting is deleted.
    /// Default: words, or without a language `tone:500/300`.
    pub deleted: Option<String>,
    /// There are no more messages.
    /// Default: words, or without a language `tone:400/1000`.
    pub no_more: Option<String>,
}

/// One of the [`Sounds`].
#[derive(Clone, Copy)]
pub(super) enum Sound {
    Greeting,
    Beep,
    Full,
    Saved,
    Failed,
    New,
    Heard,
    Keys,
    Deleted,
    NoMore,
}

impl Sounds {
    /// What is played for a sound; it is empty for none.
    pub(super) fn get(&self, sound: Sound, language: Option<&str>) -> String {
        let (configured, word, tone) = match sound {
            Sound::Greeting => (&self.greeting, Some("greeting"), "tone:600/1000"),
            Sound::Beep => (&self.beep, None, "tone:1000/400"),
            Sound::Full => (&self.full, Some("full"), "tone:300/2000"),
            Sound::Saved => (&self.saved, Some("saved"), "tone:1400/300"),
            Sound::Failed => (&self.failed, Some("failed"), "tone:300/600"),
            Sound::New => (&self.new, Some("new"), "tone:1200/300"),
            Sound::Heard => (&self.heard, Some("heard"), "tone:800/300"),
            Sound::Keys => (&self.keys, Some("keys"), ""),
            Sound::Deleted => (&self.deleted, Some("deleted"), "tone:500/300"),
            Sound::NoMore => (&self.no_more, Some("no_more"), "tone:400/1000"),
        };
        let spoken = language.zip(word).map(|(language, word)| format!("word:{language}/{word}"));
        configured.clone().or(spoken).unwrap_or_else(|| tone.into())
    }
}

//! What voicemail plays. Each sound is a tone unless it is configured, so that no file is needed.

use serde::{Deserialize, Serialize};

/// `[voicemail.sounds]`: each is a sound as [`interface::Call::play`] takes it, or empty for none.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Sounds {
    /// Greets the callers of a user who has recorded no greeting. Default: `tone:600/1000`.
    pub greeting: String,
    /// The recording begins after it. Default: `tone:1000/400`.
    pub beep: String,
    /// The box takes no more messages. Default: `tone:300/2000`.
    pub full: String,
    /// A message or a greeting is stored. Default: `tone:1400/300`.
    pub saved: String,
    /// A recording or a deletion has failed, or the recording was too short.
    /// Default: `tone:300/600`.
    pub failed: String,
    /// Before a new message. Default: `tone:1200/300`.
    pub new: String,
    /// Before a message that was heard before. Default: `tone:800/300`.
    pub heard: String,
    /// Explains the keys, after each message.
    pub keys: String,
    /// A message or the greeting is deleted. Default: `tone:500/300`.
    pub deleted: String,
    /// There are no more messages. Default: `tone:400/1000`.
    pub no_more: String,
}

impl Default for Sounds {
    fn default() -> Self {
        Self {
            greeting: "tone:600/1000".into(),
            beep: "tone:1000/400".into(),
            full: "tone:300/2000".into(),
            saved: "tone:1400/300".into(),
            failed: "tone:300/600".into(),
            new: "tone:1200/300".into(),
            heard: "tone:800/300".into(),
            keys: String::new(),
            deleted: "tone:500/300".into(),
            no_more: "tone:400/1000".into(),
        }
    }
}

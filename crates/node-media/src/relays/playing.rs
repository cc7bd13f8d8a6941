//! Plays a sound from beside the relay where that is possible, so that its file does not cross the
//! link between the sites for each caller.
//!
//! The engine names the file by its digest. The tap has it in memory, finds it on its own host, or
//! is handed it once through the storage. If all of that fails, the engine sends it to the relay.

use std::time::Duration;

use bytes::Bytes;
use call::QuestionId;
use call::media::order::Order;
use node_clients::failure::Failure;
use tokio::time::timeout;

use super::client::Relay;
use crate::ng::Error;
use crate::pieces;
use crate::prompts::{self, Sounds};
use crate::tap_protocol::Client;
use crate::tap_protocol::datagram::Prompt;

/// A file of up to a second costs less than the round trips to a tap.
const SMALL_MAX: usize = 16 << 10;
/// This leaves a part of the call's 15 s for sending the file after all.
const BESIDE_MAX: Duration = Duration::from_secs(6);

/// One order to play a sound.
pub(super) struct Playing<'a> {
    pub(super) sounds: &'a Sounds,
    pub(super) id: QuestionId,
    pub(super) order: &'a Order,
    pub(super) sound: &'a str,
}

impl Playing<'_> {
    /// Begins to play, and gives the length of the sound in milliseconds.
    pub(super) async fn begin(&self, relay: &Relay, tap: Option<&Client>) -> Result<u64, Error> {
        let may_repeat = !self.sounds.is_new_speech(self.sound);
        let voice = self.order.verb.as_ref().and_then(|verb| verb.voice.as_ref());
        let file = match self.sound.strip_prefix("say:") {
            Some(text) => self.sounds.speak(text, voice).await?,
            None => self.sounds.fetch(self.sound).await?,
        };
        if may_repeat
            && file.len() > SMALL_MAX
            && let Some(tap) = tap
            && let Ok(Some(ms)) = timeout(BESIDE_MAX, Box::pin(self.begin_beside(tap, &file))).await
        {
            return Ok(ms);
        }
        let playable = prompts::decoded(self.sound, file).await?;
        relay.player.play(&self.id.to_string(), self.order, playable).await
    }

    async fn begin_beside(&self, tap: &Client, file: &Bytes) -> Option<u64> {
        // A tap that hangs fails this within a second.
        if !tap.pulse().await.ok()?.keeps_prompts {
            return None;
        }
        let mut prompt = Prompt {
            order: self.order.clone(),
            cookie: self.id.to_string(),
            sound: self.sound.into(),
            digest: prompts::digest(file.clone()).await?,
        };
        match tap.play(&prompt).await {
            Err(Failure::Rejected(_)) => {}
            outcome => return Some(outcome.ok()?.ms),
        }
        let storage = self.sounds.storage.clone()?;
        let key = pieces::key_of_prompt(&prompt.cookie);
        storage.put(&key, file.clone()).await.ok()?;
        prompt.sound = format!("stored:{key}");
        let outcome = tap.play(&prompt).await;
        tokio::spawn(async move { storage.delete(&key).await });
        Some(outcome.ok()?.ms)
    }
}

//! The prompts that the tap keeps in memory for its relay, by their digests.

use std::sync::Arc;

use bytes::Bytes;
use call::media::order::Done;
use node_base::audio_file::Playable;
use node_clients::failure::Failure;

use super::counters;
use super::task::Outcome;
use crate::player::Player;
use crate::prompts::{self, Cache, Sounds};
use crate::tap_protocol::datagram::Prompt;

pub(super) struct Shelf {
    player: Player,
    sounds: Sounds,
    decoded: Cache,
}

impl Shelf {
    pub(super) fn new(player: Player, sounds: Sounds) -> Arc<Self> {
        Arc::new(Self { player, sounds, decoded: Cache::default() })
    }

    pub(super) async fn play(self: Arc<Self>, prompt: Prompt) -> Outcome {
        // A long MP3 is decoded to its end, also if this request is given up meanwhile.
        let found = tokio::spawn(self.clone().find(prompt.clone())).await.ok().flatten();
        let wav = found.ok_or_else(|| Failure::Rejected("the tap lacks this prompt".into()))?;
        let played = self.player.play(&prompt.cookie, &prompt.order, Playable { wav, mp3: None });
        let ms = played.await.map_err(|error| Failure::Silent(error.to_string()))?;
        counters::PROMPTS_PLAYED.count();
        Ok(Done { ms, ..Done::default() })
    }

    async fn find(self: Arc<Self>, prompt: Prompt) -> Option<Bytes> {
        let load = || async { self.load(&prompt).await.ok_or(()) };
        self.decoded.entry(&prompt.digest).get_or_try_init(load).await.ok().cloned()
    }

    async fn load(&self, prompt: &Prompt) -> Option<Bytes> {
        let file = self.sounds.fetch_nearby(&prompt.sound).await?;
        if prompts::digest(file.clone()).await? != prompt.digest {
            return None;
        }
        counters::PROMPTS_LOADED.count();
        Some(prompts::decoded(&prompt.sound, file).await.ok()?.wav)
    }
}

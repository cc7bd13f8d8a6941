//! The clients that send commands to one relay, over UDP and HTTP.

use node_config::sections::media;
use tokio::sync::watch::Sender;

use super::sound_check::SilentCalls;
use crate::ng::{Error, Ng};
use crate::player::Player;

pub(super) struct Relay {
    pub(super) config: media::Relay,
    pub(super) ng: Ng,
    pub(super) player: Player,
    /// Changes with each probe that has found something.
    pub(super) probes: Sender<()>,
    pub(super) silent_calls: SilentCalls,
}

impl Relay {
    pub(super) fn new(config: &media::Relay) -> Result<Self, String> {
        let ng = Ng::new(config.control);
        Ok(Self {
            config: config.clone(),
            player: Player::new(ng.clone(), config.http)?,
            ng,
            probes: Sender::new(()),
            silent_calls: SilentCalls::default(),
        })
    }

    /// How many sessions the relay has ended by itself, or at the command of its own operator.
    pub(super) async fn timeouts(&self) -> Result<u64, Error> {
        let reply = self.ng.ask(&serde_json::json!({ "command": "statistics" })).await?;
        let totals = &reply["statistics"]["totalstatistics"];
        let kinds =
            ["timeout", "silenttimeout", "finaltimeout", "offertimeout", "forcedterminated"];
        let counts = kinds.iter().map(|kind| totals[format!("{kind}sessions")].as_u64());
        counts.sum::<Option<u64>>().ok_or_else(|| Error::Refused("its statistics lack them".into()))
    }
}

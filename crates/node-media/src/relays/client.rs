//! The clients that send commands to one relay, over UDP and HTTP.

use host::relays::Usage;
use node_config::sections::media;
use serde_json::Value;
use tokio::sync::watch::Sender;

use super::deletion::Deletion;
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
    pub(super) deletion: Deletion,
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
            deletion: Deletion::default(),
        })
    }

    pub(super) async fn statistics(&self) -> Result<Statistics, Error> {
        let reply = self.ng.ask(&serde_json::json!({ "command": "statistics" })).await?;
        let all = &reply["statistics"];
        let lacking = || Error::Refused("its statistics lack them".into());
        Ok(Statistics { timeouts: timeouts_in(all).ok_or_else(lacking)?, usage: usage_in(all) })
    }
}

pub(super) struct Statistics {
    /// How many sessions the relay has ended by itself, or at the command of its own operator.
    pub(super) timeouts: u64,
    pub(super) usage: Option<Usage>,
}

fn timeouts_in(statistics: &Value) -> Option<u64> {
    let totals = &statistics["totalstatistics"];
    let kinds = ["timeout", "silenttimeout", "finaltimeout", "offertimeout", "forcedterminated"];
    kinds.iter().map(|kind| totals[format!("{kind}sessions")].as_u64()).sum()
}

fn usage_in(statistics: &Value) -> Option<Usage> {
    let current = &statistics["currentstatistics"];
    let pools = statistics["interfaces"].as_array()?.iter().map(|it| &it["ports"]);
    let fullest = pools.max_by_key(|pool| pool["used"].as_u64())?;
    Some(Usage {
        calls: current["sessionstotal"].as_u64()?,
        ports: fullest["totals"].as_u64()?,
        used_ports: fullest["used"].as_u64()?,
        user_packets: current["packetrate_user"].as_u64().unwrap_or(0),
        kernel_packets: current["packetrate_kernel"].as_u64().unwrap_or(0),
        cores: None,
    })
}

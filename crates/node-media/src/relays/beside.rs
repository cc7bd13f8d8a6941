//! Watches the relay and the tap beside an edge, which vouches for them to the other hosts.

use std::time::Duration;

use host::relays::{Found, PAUSE};
use node_config::Config;
use tokio::sync::watch;

use super::watch::Watch;
use crate::ng::Ng;
use crate::tap_protocol::Client;

/// A relay that is silent for so long is not merely busy.
const DEAD_AFTER: Duration = Duration::from_secs(1);
/// A restart counts as a failure for so long, so that sites behind a cut link move their calls.
const RESTART_TOLD_FOR: Duration = Duration::from_secs(2);
const ASK_TAP_EVERY: Duration = Duration::from_millis(500);

/// What the last probes found; `None` before the first, and on a host without a relay.
#[derive(Clone, Copy, Debug, Default)]
pub struct Beside {
    /// The relay answers, and has its sessions.
    pub relay: Option<bool>,
    /// The tap answers.
    pub tap: Option<bool>,
}

/// Probes the relay and the tap of `[tap]` on the current runtime, for as long as that runs.
pub fn watch(config: &Config) -> watch::Receiver<Beside> {
    let (found, receiver) = watch::channel(Beside::default());
    if let Some(tap) = &config.tap {
        tokio::spawn(watch_relay(Watch::new(Ng::new(tap.relay), DEAD_AFTER), found.clone()));
        tokio::spawn(watch_tap(Client::new(tap.listen, config.keyring()), found));
    }
    receiver
}

async fn watch_relay(mut watch: Watch, beside: watch::Sender<Beside>) {
    loop {
        let found = watch.probe().await;
        if found != Found::Nothing {
            beside.send_modify(|beside| beside.relay = Some(found == Found::Alive));
        }
        if found == Found::Restarted {
            tokio::time::sleep(RESTART_TOLD_FOR).await;
        } else {
            node_base::beat::next(PAUSE).await;
        }
    }
}

async fn watch_tap(client: Client, beside: watch::Sender<Beside>) {
    loop {
        let answers = client.pulse().await.is_ok();
        beside.send_modify(|beside| beside.tap = Some(answers));
        node_base::beat::next(ASK_TAP_EVERY).await;
    }
}

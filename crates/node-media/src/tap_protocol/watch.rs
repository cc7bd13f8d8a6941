//! Pings a tap from an engine. When the tap has restarted or its living mixers have changed, the
//! affected calls are nudged, so that they repeat their orders.

use std::time::Duration;

use call::Replied;
use call::media::TAP_NEWS;
use futures_util::FutureExt;
use node_clients::reports::{Report, Reports};
use vocab::{CallKey, Label, LabelKind};

use super::client::Client;
use super::datagram::Pulse;

const PING_EVERY: Duration = Duration::from_millis(250);
/// A tap that is younger than this when it is first heard may have restarted with this engine.
const YOUNG_S: u64 = 60;

/// Watches the tap of `relay` for ever.
pub(crate) async fn watch(client: Client, relay: String, events: Reports) {
    let nudge = |kind, name: &str| {
        // It fails only while the process ends.
        events.send(Report::Nudge(Label::new(kind, name))).map(drop)
    };
    let mut last: Option<Pulse> = None;
    let mut is_silent = false;
    loop {
        match client.pulse().await {
            Ok(pulse) => {
                if std::mem::take(&mut is_silent) {
                    tracing::info!(tap = %client.address, "a tap answers");
                }
                if last.as_ref().map_or(pulse.uptime_s < YOUNG_S, |last| last.life != pulse.life) {
                    nudge(LabelKind::Relay, &relay).await;
                } else if let Some(last) = last.filter(|last| last.mixers != pulse.mixers) {
                    // A mixer that returns takes its rooms back from any of the others.
                    let has_new = pulse.mixers.iter().any(|name| !last.mixers.contains(name));
                    for name in &last.mixers {
                        if has_new || !pulse.mixers.contains(name) {
                            nudge(LabelKind::Mixer, name).await;
                        }
                    }
                }
                for key in pulse.news.iter().filter_map(|key| CallKey::from_hex(key)) {
                    let replied =
                        Replied { id: TAP_NEWS, result: Ok(bytes::Bytes::new()), affinity: None };
                    events.send(Report::Replied { key, replied }).await.ok();
                }
                last = Some(pulse);
            }
            Err(why) if !std::mem::replace(&mut is_silent, true) => tracing::warn!("{why}"),
            Err(_) => {}
        }
        node_base::beat::next(PING_EVERY).await;
    }
}

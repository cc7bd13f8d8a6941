//! How much room each relay has, and in which order a new call asks the relays.
//!
//! Deliberately absent: the cost of transcoding and SRTP. All packets count the same.

use std::hash::Hasher;

use admin_api::RelayUsage;
use balancer::fitness::RelayChoice;
use siphasher::sip::SipHasher13;
use tier_protocol::{RelayLoad, Share};
use vocab::SiteId;

use super::{Relays, Watched};

/// Each of two phones has a port for RTP and one for RTCP.
const PORTS_PER_CALL: u64 = 4;
/// Each of two phones sends a packet every 20 ms.
const PACKETS_PER_CALL: u64 = 100;
/// The packets a second that one core is planned to forward in user space: the 400 calls that the
/// guide plans with. A core was measured to be full at 43,000.
const PACKETS_PER_CORE: u64 = 400 * PACKETS_PER_CALL;
/// The last ports are left to running calls, because rtpengine ends a session that finds none for a
/// further stream.
const CROWDED_PERCENT: u64 = 90;

/// What a relay and its tap say of themselves.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The sessions of all engines.
    pub calls: u64,
    /// The ports of the fullest address.
    pub ports: u64,
    /// How many of those are taken.
    pub used_ports: u64,
    /// The packets a second that the process forwards.
    pub user_packets: u64,
    /// The packets a second that the kernel module forwards.
    pub kernel_packets: u64,
    /// The cores of the machine.
    pub cores: Option<u64>,
}

/// Where a relay stands in the order for one call. The lowest is asked first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_shunned: bool,
    is_suspect: bool,
    is_crowded: bool,
    /// The edges' choice, and whether another site prefers the relay. Crowded relays have neither,
    /// so that they share the calls for which nobody has room.
    preference: Option<(RelayChoice, bool)>,
    lot: u64,
}

impl Watched {
    fn load(&self) -> Option<RelayLoad> {
        let usage = self.usage?;
        let host = self.relay.host;
        let by_ports = usage.ports / PORTS_PER_CALL;
        let calls = match host.and_then(|host| host.calls_max) {
            Some(room) if room < by_ports => Share { used: usage.calls, room },
            // A call with video or a recording takes the ports of two.
            Some(_) | None => {
                Share { used: usage.calls.max(usage.used_ports / PORTS_PER_CALL), room: by_ports }
            }
        };
        let room = usage.cores.unwrap_or(0).saturating_mul(PACKETS_PER_CORE);
        Some(RelayLoad {
            site: host.map(|host| host.site).or(self.relay.site).map(SiteId),
            calls,
            packets: Share { used: usage.user_packets, room },
        })
    }

    fn is_crowded(&self) -> bool {
        let Some(RelayLoad { calls, packets, .. }) = self.load() else { return false };
        calls.used.saturating_mul(100) >= calls.room.saturating_mul(CROWDED_PERCENT)
            || packets.room > 0 && packets.used >= packets.room
    }

    /// The calls that the relay is good for. It does not change with the load.
    fn size(&self) -> Option<u64> {
        let RelayLoad { calls, packets, .. } = self.load()?;
        if packets.room == 0 {
            return Some(calls.room);
        }
        Some(calls.room.min(packets.room / PACKETS_PER_CALL))
    }

    pub(super) fn shown_usage(&self) -> Option<RelayUsage> {
        if self.is_dead() {
            return None;
        }
        let RelayLoad { calls, packets, .. } = self.load()?;
        Some(RelayUsage {
            calls: calls.used,
            calls_max: calls.room,
            user_packets_per_s: packets.used,
            kernel_packets_per_s: self.usage?.kernel_packets,
            crowded: self.is_crowded(),
        })
    }
}

impl Relays {
    /// Takes what a relay says of itself, every [`super::COUNT_EVERY`].
    pub fn note_usage(&mut self, relay: usize, usage: Usage) {
        self.all[relay].usage = Some(usage);
    }

    /// What the usable relays carry.
    #[must_use]
    pub fn loads(&self) -> Vec<RelayLoad> {
        self.all.iter().filter(|it| it.is_usable()).filter_map(Watched::load).collect()
    }

    /// The relays that may take a new session, the best first.
    ///
    /// Among equals the name of the call decides, so that each engine that carries a first order
    /// chooses the same one, and a recording finds its beginning at the tap when its phone gets
    /// another session.
    pub(super) fn ranked_for(&self, call: &str) -> Vec<usize> {
        let largest = self.all.iter().filter_map(Watched::size).max().unwrap_or(1);
        let mut ranked: Vec<_> =
            (0..self.all.len()).filter(|relay| self.all[*relay].takes_calls()).collect();
        ranked.sort_by_cached_key(|relay| {
            let watched = &self.all[*relay];
            let is_crowded = watched.is_crowded();
            let is_far = watched.relay.site.is_some_and(|site| site != self.here);
            Rank {
                is_shunned: watched.shunned_until.is_some(),
                is_suspect: watched.choice == RelayChoice::Last,
                is_crowded,
                preference: if is_crowded { None } else { Some((watched.choice, is_far)) },
                lot: lot(call, &watched.relay.name, watched.size().unwrap_or(largest)),
            }
        });
        ranked
    }
}

/// Weighted rendezvous hashing: each relay draws the lowest lot in proportion to its size.
fn lot(call: &str, relay: &str, size: u64) -> u64 {
    let mut hash = SipHasher13::new();
    hash.write(call.as_bytes());
    hash.write(relay.as_bytes());
    let uniform = hash.finish() as f64 / u64::MAX as f64;
    // Positive floats have the order of their bits.
    (-(-uniform).ln_1p() / size.max(1) as f64).to_bits()
}

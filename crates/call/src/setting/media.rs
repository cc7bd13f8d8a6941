//! What the configuration says about the sound of calls.

use interface::Relay;
use serde::{Deserialize, Serialize};

use crate::message::destination::Destination;

/// `[media]`, as far as calls see it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MediaSetting {
    /// When sound is relayed, unless an application or a route says otherwise.
    pub relay: Relay,
    /// The routes of the B2BUA in their order, then its default next hop, and last the further
    /// trunks of their lists.
    pub routes: Vec<RouteMedia>,
    /// The sound that a party hears while a user holds it; `None` leaves that to the phones.
    pub music: Option<String>,
    /// Relays convert codecs and forms of DTMF between two parties that have none in common.
    pub transcodes: bool,
    /// A user's phone that talks with the outside past all relays is asked whether it still lives.
    pub probes_direct_calls: bool,
}

/// What a route says about sound.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RouteMedia {
    /// Its next hop.
    pub to: Destination,
    /// In place of [`MediaSetting::relay`].
    pub relay: Option<Relay>,
    /// What a relay offers to the next hop, in place of plain RTP.
    pub profile: Option<Profile>,
}

/// How a phone wants its sound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Profile {
    /// Plain RTP.
    #[default]
    Rtp,
    /// SRTP with keys in the session description (RFC 4568).
    Srtp,
    /// ICE and DTLS-SRTP.
    WebRtc,
}

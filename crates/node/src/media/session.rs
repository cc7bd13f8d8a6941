//! The commands that make, change and end one session at an rtpengine (RFC 3264).
//!
//! The relay sends to where a phone's packets come from, whatever its description says (latching,
//! RFC 7362). Between two phones it changes the profile, but no codec.

use std::net::IpAddr;

use call::media::order::{Order, Party, Profile};
use serde_json::{Value, json};

use crate::ng::{Error, Ng, tag};

/// Of the twelve suites that rtpengine offers, two do not encrypt, and all of them together make an
/// INVITE too long for one packet. Both AES-GCM and both AES-CM-128 suites are left.
const SDES: [&str; 9] = [
    "no-NULL_HMAC_SHA1_80",
    "no-NULL_HMAC_SHA1_32",
    "no-F8_128_HMAC_SHA1_80",
    "no-F8_128_HMAC_SHA1_32",
    "no-AES_192_CM_HMAC_SHA1_80",
    "no-AES_192_CM_HMAC_SHA1_32",
    "no-AES_256_CM_HMAC_SHA1_80",
    "no-AES_256_CM_HMAC_SHA1_32",
    "pad",
];

pub(super) struct Session<'a> {
    pub(super) ng: &'a Ng,
    pub(super) name: &'a str,
    renews_dtls: bool,
}

/// A session description, and whose it is.
pub(super) struct Said<'a> {
    pub(super) by: Party,
    pub(super) sdp: &'a str,
    /// Where its SIP came from.
    pub(super) from: Option<IpAddr>,
    /// If not, it is the far side of a phone that is alone.
    pub(super) is_phone: bool,
}

impl<'a> Session<'a> {
    pub(super) fn of(ng: &'a Ng, order: &'a Order) -> Self {
        Self { ng, name: &order.session, renews_dtls: order.renews_dtls }
    }

    /// Gives the offer for the other party. The relay adds `codecs` to it, and converts them.
    pub(super) async fn offer(
        &self,
        said: Said<'_>,
        to: Profile,
        codecs: &[&str],
    ) -> Result<String, Error> {
        let mut command = match to {
            Profile::Rtp => json!({
                "transport-protocol": "RTP/AVP", "ICE": "remove", "rtcp-mux": ["demux"],
            }),
            Profile::Srtp => json!({
                "transport-protocol": "RTP/SAVP", "ICE": "remove", "rtcp-mux": ["demux"],
                "DTLS": "off", "SDES": SDES,
            }),
            Profile::WebRtc => json!({
                "transport-protocol": "UDP/TLS/RTP/SAVPF", "ICE": "force", "rtcp-mux": ["require"],
                "SDES": ["off"],
            }),
        };
        command["command"] = "offer".into();
        // Against a lite agent a browser always leads (RFC 8445 §6.1.1). Otherwise the roles change
        // with each offer, and a browser needs many seconds to move to another relay.
        let offerer_leads = said.sdp.contains("a=ice-ufrag") && !said.sdp.contains("a=ice-lite");
        match (offerer_leads, to == Profile::WebRtc) {
            (true, true) => command["ICE-lite"] = "both".into(),
            (true, false) => command["ICE-lite"] = "backward".into(),
            (false, true) => command["ICE-lite"] = "forward".into(),
            (false, false) => {}
        }
        if !codecs.is_empty() {
            command["codec"] = json!({ "transcode": codecs });
        }
        self.describe(command, said.by, said).await
    }

    /// Gives the answer for the party that offered.
    pub(super) async fn answer(&self, said: Said<'_>) -> Result<String, Error> {
        self.describe(json!({ "command": "answer", "SDES": ["pad"] }), other(said.by), said).await
    }

    async fn describe(
        &self,
        mut command: Value,
        offerer: Party,
        said: Said<'_>,
    ) -> Result<String, Error> {
        command["call-id"] = self.name.into();
        command["from-tag"] = tag(offerer).into();
        command["to-tag"] = tag(other(offerer)).into();
        command["sdp"] = said.sdp.into();
        // A hold by the address 0.0.0.0 becomes one by direction (RFC 3264 §8.4).
        command["replace"] = json!(["origin", "session-connection", "zero-address"]);
        // Once the relay has learned where a phone is, nobody else can speak or press keys for it.
        // Of a far side it learns nothing, or whoever sent a packet there would hear the phone.
        let source = if said.is_phone { "strict-source" } else { "asymmetric" };
        // A party keeps its port at the relay when the other one moves, as after a forked INVITE.
        command["flags"] = json!([source, "port-latching"]);
        if let Some(from) = said.from.map(|from| from.to_canonical()) {
            command["received-from"] = json!([family(from), from.to_string()]);
        }
        if self.renews_dtls {
            // A relay has one certificate for all sessions, so only another hash gives another
            // fingerprint. The session keeps the hash of its first description.
            command["DTLS-fingerprint"] = "sha-384".into();
        }
        let reply = self.ng.ask(&command).await?;
        let sdp = reply["sdp"].as_str().map(str::to_owned);
        sdp.ok_or_else(|| Error::Refused("the relay gave no session description".into()))
    }

    /// All that the relay knows of the session.
    pub(super) async fn query(&self) -> Result<Value, Error> {
        self.ng.ask(&json!({ "command": "query", "call-id": self.name })).await
    }

    /// Frees the ports at once. A session that is unknown counts as deleted.
    pub(super) async fn delete(&self) -> Result<(), Error> {
        let command = json!({ "command": "delete", "call-id": self.name, "delete-delay": 0 });
        self.ng.ask(&command).await.map(drop)
    }

    /// Keeps the other party's sound from this one, which could not make sense of two streams.
    pub(super) async fn interrupt(&self, party: Party) -> Result<(), Error> {
        self.tell("block media", other(party)).await
    }

    /// Stops what is played to a party, and lets it hear the other one again.
    pub(super) async fn hush(&self, party: Party) -> Result<(), Error> {
        match self.tell("stop media", party).await {
            // It refuses if nothing has been played.
            Ok(()) | Err(Error::Refused(_)) => self.tell("unblock media", other(party)).await,
            silence @ Err(Error::Silent(_)) => silence,
        }
    }

    async fn tell(&self, command: &str, party: Party) -> Result<(), Error> {
        let command = json!({ "command": command, "call-id": self.name, "from-tag": tag(party) });
        self.ng.ask(&command).await.map(drop)
    }
}

fn other(party: Party) -> Party {
    match party {
        Party::A => Party::B,
        Party::B => Party::A,
    }
}

/// The address type of RFC 8866 §5.7.
fn family(address: IpAddr) -> &'static str {
    if address.is_ipv4() { "IP4" } else { "IP6" }
}

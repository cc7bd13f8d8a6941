//! The commands that make, change and end one session at an rtpengine (RFC 3264).
//!
//! The relay sends to where a phone's packets come from, whatever its description says (latching,
//! RFC 7362). Between two phones it changes the profile, and the codecs that the call names.

use std::time::Duration;

use call::QuestionId;
use call::media::order::{Order, Party, Profile, Task};
use call::sdp::Sdp;
use serde_json::{Value, json};

use super::client::Relay;
use super::guard::{Guard, Sender, family};
use super::own_keys::{OwnKeys, without_keys_of};
use crate::ng::{Error, tag};
use crate::reception::Receiver;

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

/// What a browser says of its audio, and no phone needs. With these lines, its INVITE is too long
/// for one packet.
const OF_BROWSERS: [&str; 10] = [
    "extmap",
    "extmap-allow-mixed",
    "group",
    "mid",
    "msid",
    "msid-semantic",
    "rtcp-fb",
    "rtcp-rsize",
    "ssrc",
    "ssrc-group",
];
const EVENTS: &str = "telephone-event";
/// The length of a key that the relay presses, and the wait before each try. The relay puts keys
/// into the party's stream, of which it must have had a packet since the last offer.
const PRESS_MS: u64 = 120;
const PRESS_TRIES: usize = 8;
/// The relay mixes up the packets of stretched keys that follow each other sooner.
const STRETCHED_MS: u64 = 1_200;
/// The keys of a party that sends nothing are tried after this time.
const PACKET_WITHIN: Duration = Duration::from_secs(1);

pub(super) struct Session<'a> {
    pub(super) relay: &'a Relay,
    pub(super) guard: &'a Guard,
    pub(super) order: &'a Order,
}

/// A session description, and whose it is.
pub(super) struct Said<'a> {
    pub(super) by: Party,
    pub(super) sdp: &'a str,
    /// `None` for the far side of a phone that is alone.
    pub(super) phone: Option<Sender>,
}

impl Session<'_> {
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
        let offerer_leads =
            Sdp::of(said.sdp).has("ice-ufrag") && !Sdp::of(said.sdp).has("ice-lite");
        match (offerer_leads, to == Profile::WebRtc) {
            (true, true) => command["ICE-lite"] = "both".into(),
            (true, false) => command["ICE-lite"] = "backward".into(),
            (false, true) => command["ICE-lite"] = "forward".into(),
            (false, false) => {}
        }
        self.ask_for_codecs(&mut command, &said, codecs);
        let ends = &self.order.ends;
        // A lone phone and its far side have one family, since a tap reaches both by one socket.
        if let (Some(is_ipv6), Task::Offer { .. }) = (ends.hears_ipv6, &self.order.task) {
            command["address family"] = family(is_ipv6).into();
        }
        if !self.relay.config.interfaces.is_empty() {
            let speaker = said.phone.map_or(ends.hearer, |phone| phone.from);
            command["direction"] =
                json!([speaker, ends.hearer].map(|it| self.relay.config.interface(it)));
        }
        let leaves_browser = to != Profile::WebRtc && Sdp::of(said.sdp).has("fingerprint");
        let relayed = match self.own_keys(&said) {
            Some(keys) => self.offer_own_keys(command, said, &keys).await?,
            None => self.describe(command, said.by, said).await?,
        };
        Ok(if leaves_browser { without_attributes(&relayed, &OF_BROWSERS) } else { relayed })
    }

    fn ask_for_codecs(&self, command: &mut Value, said: &Said<'_>, usual: &[&str]) {
        let ends = &self.order.ends;
        let mut added = usual.to_vec();
        added.extend(ends.codecs.iter().map(String::as_str));
        let is_first = self.order.relay.is_empty();
        if !ends.codecs.is_empty() && !is_first && self.own_keys(said).is_some() {
            // Only the first codec of the offer outlasts the command that brings the phone's keys.
            added.truncate(1);
            command["codec"]["mask"] = json!(["all"]);
            command["codec"]["except"] = json!([EVENTS]);
        }
        if ends.converts_tones {
            added.push(EVENTS);
            command["codec"]["accept"] = json!([EVENTS]);
        }
        if !added.is_empty() {
            command["codec"]["transcode"] = json!(added);
        }
    }

    /// Until an offer is answered, the relay encrypts with its first key. In a session that carries
    /// sound, that must not be the phone's, whose key stream would be used a second time. So the
    /// offer has only our keys, and the phone's follow as an answer, which is not passed on.
    async fn offer_own_keys(
        &self,
        command: Value,
        said: Said<'_>,
        keys: &OwnKeys<'_>,
    ) -> Result<String, Error> {
        if self.order.relay.is_empty() {
            let sdp = &keys.added_to(said.sdp);
            let relayed = self.describe(command, said.by, Said { sdp, ..said }).await?;
            return Ok(without_keys_of(said.sdp, &relayed));
        }
        let sdp = &keys.put_into(said.sdp);
        let relayed = self.describe(command, said.by, Said { sdp, ..said }).await?;
        self.describe(json!({ "command": "answer", "SDES": SDES }), other(said.by), said).await?;
        Ok(relayed)
    }

    /// Gives the answer for the party that offered.
    pub(super) async fn answer(&self, said: Said<'_>) -> Result<String, Error> {
        let command = json!({ "command": "answer", "SDES": ["pad"] });
        if let Some(keys) = self.own_keys(&said) {
            let sdp = &keys.put_into(said.sdp);
            self.describe(command.clone(), other(said.by), Said { sdp, ..said }).await?;
        }
        self.describe(command, other(said.by), said).await
    }

    fn own_keys(&self, said: &Said<'_>) -> Option<OwnKeys<'_>> {
        let seed = self.order.ends.key_seed.as_ref()?;
        let keys = OwnKeys { seed, relay: &self.relay.config.name, speaker: said.by };
        Sdp::of(said.sdp).has("crypto").then_some(keys)
    }

    async fn describe(
        &self,
        mut command: Value,
        offerer: Party,
        said: Said<'_>,
    ) -> Result<String, Error> {
        command["call-id"] = self.order.session.as_str().into();
        command["from-tag"] = tag(offerer).into();
        // Since 12.5, each copy of a first offer that has this tag gets other ports.
        if said.by != offerer || !self.order.relay.is_empty() {
            command["to-tag"] = tag(other(offerer)).into();
        }
        command["sdp"] = match said.phone {
            Some(sender) => self.guard.vetted(said.sdp, sender).map_err(Error::bad_sdp)?.into(),
            None => said.sdp.into(),
        };
        command["replace"] = json!(replacements(command["sdp"].as_str().unwrap_or_default()));
        // Once the relay has learned where a phone is, nobody else can speak or press keys for it.
        // Of a far side it learns nothing, or whoever sent a packet there would hear the phone.
        let source = if said.phone.is_some() { "strict-source" } else { "asymmetric" };
        // A party keeps its port at the relay when the other one moves, as after a forked INVITE.
        let mut flags = vec![source, "port-latching"];
        flags.extend(self.order.ends.presses_keys.then_some("inject-DTMF"));
        command["flags"] = json!(flags);
        if let Some(from) = said.phone.and_then(|phone| phone.from) {
            command["received-from"] = json!([family(from.is_ipv6()), from.to_string()]);
        }
        if self.order.renews_dtls {
            // A relay has one certificate for all sessions, so only another hash gives another
            // fingerprint. The session keeps the hash of its first description.
            command["DTLS-fingerprint"] = "sha-384".into();
        }
        let reply = self.relay.ng.ask(&command).await?;
        let sdp = reply["sdp"].as_str().filter(|sdp| !sdp.is_empty());
        let sdp = sdp.ok_or_else(|| Error::Refused("the relay gave no SDP".into()))?;
        if Sdp::of(sdp).has("fingerprint") {
            // A browser that is told its partner's SSRC plays no other one, and the relay has its
            // own for prompts, music and what it transcodes.
            return Ok(without_attributes(sdp, &["ssrc", "ssrc-group"]));
        }
        Ok(sdp.to_owned())
    }

    /// All that the relay knows of the session.
    pub(super) async fn query(&self) -> Result<Value, Error> {
        let command = json!({ "command": "query", "call-id": self.order.session });
        self.relay.ng.ask_for(&self.order.task, &command).await
    }

    /// Frees the ports at once. A session that is unknown counts as deleted.
    pub(super) async fn delete(&self) -> Result<Value, Error> {
        let command =
            json!({ "command": "delete", "call-id": self.order.session, "delete-delay": 0 });
        self.relay.ng.ask_for(&self.order.task, &command).await
    }

    /// Deletes a party, and with it a session that has only one other party.
    pub(super) async fn delete_party(&self, party: Party) -> Result<Value, Error> {
        let command = json!({
            "command": "delete", "call-id": self.order.session, "from-tag": tag(party),
            "delete-delay": 0,
        });
        self.relay.ng.ask_for(&self.order.task, &command).await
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

    /// The relay still logs the keys that it blocks.
    pub(super) async fn hide_dtmf(&self, party: Party, is_hidden: bool) -> Result<(), Error> {
        if !is_hidden {
            // The relay reports a key at its first end packet, which the phone sends twice more
            // (RFC 4733 §2.5.1.4).
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
        self.tell(if is_hidden { "block DTMF" } else { "unblock DTMF" }, party).await
    }

    /// Puts keys into the stream of the order's party. The cookies keep a repeated order from
    /// pressing them twice.
    pub(super) async fn press(
        &self,
        id: QuestionId,
        keys: &str,
        is_stretched: bool,
    ) -> Result<(), Error> {
        // Right after an offer the relay confirms a key, and drops it, until a packet has passed.
        Receiver { ng: &self.relay.ng, order: self.order }.has_stream_within(PACKET_WITHIN).await?;
        for (place, key) in keys.chars().enumerate() {
            let command = json!({
                "command": "play DTMF", "call-id": self.order.session, "code": key.to_string(),
                "from-tag": tag(self.order.party), "duration": PRESS_MS, "volume": 10,
            });
            for attempt in 1..=PRESS_TRIES {
                tokio::time::sleep(Duration::from_millis(PRESS_MS)).await;
                let message = crate::ng::encode(&format!("{id}-{place}-{attempt}"), &command)?;
                match self.relay.ng.send(&message).await {
                    Err(Error::Refused(why))
                        if why.starts_with("No SSRC") && attempt < PRESS_TRIES => {}
                    Err(error) => return Err(error),
                    Ok(_) => break,
                }
            }
            // The pause sets this key apart from the next one.
            let pause_ms = if is_stretched { STRETCHED_MS } else { PRESS_MS };
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
        Ok(())
    }

    pub(super) async fn tell(&self, command: &str, party: Party) -> Result<(), Error> {
        let command =
            json!({ "command": command, "call-id": self.order.session, "from-tag": tag(party) });
        self.relay.ng.ask(&command).await.map(drop)
    }
}

/// The SDP without these attributes, except in its video.
fn without_attributes(sdp: &str, names: &[&str]) -> String {
    let mut is_video = false;
    let mut out = String::new();
    for line in Sdp::of(sdp).lines() {
        is_video = line.media().map_or(is_video, |media| media.kind == "video");
        if is_video || names.iter().all(|name| line.attribute(name).is_none()) {
            out += &String::from_utf8_lossy(line.0);
            out += "\r\n";
        }
    }
    out
}

pub(super) fn other(party: Party) -> Party {
    match party {
        Party::A => Party::B,
        Party::B => Party::A,
    }
}

/// What the relay is to rewrite in a description, beside the addresses of its streams.
fn replacements(sdp: &str) -> Vec<&'static str> {
    // No phone is told the address 0.0.0.0, which it would take for a hold.
    let mut all = vec!["origin", "zero-address"];
    // rtpengine 10.5 may leave the session's address if that is zero, or not the only one. Version
    // 26 no longer knows the flag, and warns of it.
    let addresses = Sdp::of(sdp).lines().filter(|line| line.is(b'c')).count();
    if addresses > 1 || sdp.lines().any(|line| matches!(line, "c=IN IP4 0.0.0.0" | "c=IN IP6 ::")) {
        all.push("session-connection");
    }
    all
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_address_of_a_session_needs_a_flag_only_if_it_is_zero_or_one_of_several() {
        let address = "c=IN IP4 10.0.0.1\r\n";
        for (session, stream, is_needed) in [
            (address, "", false),
            ("", address, false),
            (address, address, true),
            ("c=IN IP4 0.0.0.0\r\n", "", true),
        ] {
            let sdp = format!("v=0\r\n{session}m=audio 4000 RTP/AVP 0\r\n{stream}");
            assert_eq!(super::replacements(&sdp).contains(&"session-connection"), is_needed);
        }
    }
}

//! The commands that the tap sends to rtpengine about one party.
//!
//! The tap receives a party's sound by an rtpengine subscription. To a party that is alone with the
//! relay, it sends sound through the relay's port for the session's unused second party. Neither
//! changes what the engines have negotiated, so the engines need not know of it.

use std::net::SocketAddr;

use call::media::order::Party;
use call::sdp::{MediaLine, Sdp};
use serde_json::{Value, json};

use crate::ng::{Error, Ng};

pub(super) struct AtRelay {
    pub(super) ng: Ng,
    pub(super) session: String,
    pub(super) party: Party,
}

/// What the relay says of a party.
pub(super) struct Seen {
    /// The relay's port towards the party.
    pub(super) near: SocketAddr,
    /// What is sent to this port reaches the party.
    pub(super) far: Option<SocketAddr>,
    /// Where the subscription comes from, if there is one.
    pub(super) copy: Option<SocketAddr>,
    /// The codec of the party's last packets, and whether it may send any.
    pub(super) form: (Option<String>, bool),
    /// The RTP and RTCP packets that the party has sent.
    pub(super) packets: u64,
}

impl AtRelay {
    fn own_tag(&self) -> String {
        format!("tap-{}", crate::ng::tag(self.party))
    }

    async fn ask(&self, mut command: Value) -> Result<Value, Error> {
        command["call-id"] = self.session.as_str().into();
        command["from-tag"] = crate::ng::tag(self.party).into();
        command["to-tag"] = self.own_tag().into();
        self.ng.ask(&command).await
    }

    pub(super) async fn look(&self) -> Result<Seen, Error> {
        let reply = self.ng.ask(&json!({"command": "query", "call-id": self.session})).await?;
        let audio = |tag: &str| list(&reply["tags"][tag]["medias"]).find(|m| m["type"] == "audio");
        let port = |tag: &str| {
            let stream = &audio(tag)?["streams"][0];
            let port = stream["local port"].as_u64()?.try_into().ok()?;
            Some(SocketAddr::new(stream["local address"].as_str()?.parse().ok()?, port))
        };
        let (tag, own) = (crate::ng::tag(self.party), self.own_tag());
        let (Some(media), Some(near)) = (audio(tag), port(tag)) else {
            return Err(Error::Refused("the leg has no media".into()));
        };
        let is_subscribed = list(&reply["tags"][tag]["subscribers"]).any(|it| it["tag"] == own);
        Ok(Seen {
            near,
            far: port(crate::ng::tag(Party::B)).filter(|_| self.party == Party::A),
            copy: port(&own).filter(|_| is_subscribed),
            form: (
                media["codec"].as_str().map(str::to_owned),
                list(&media["flags"]).any(|flag| flag == "recv"),
            ),
            packets: list(&media["streams"]).filter_map(|it| it["stats"]["packets"].as_u64()).sum(),
        })
    }

    /// Has the party's sound sent to `to` as G.711, in place of any earlier subscription. Gives
    /// the payload type of its DTMF.
    pub(super) async fn subscribe(&self, to: SocketAddr) -> Result<Option<u8>, Error> {
        let request = json!({
            "command": "subscribe request", "flags": ["codec-transcode-PCMU"],
            "transport-protocol": "RTP/AVP", "ICE": "remove", "DTLS": "off", "SDES": ["off"],
            "rtcp-mux": ["demux"],
        });
        let sdp = answer(self.ask(request).await?["sdp"].as_str().unwrap_or_default(), to);
        let flags = ["allow transcoding"];
        self.ask(json!({"command": "subscribe answer", "sdp": sdp, "flags": flags})).await?;
        Ok(Sdp::of(&sdp).streams().find_map(|stream| stream.dtmf()?.parse().ok()))
    }

    pub(super) async fn unsubscribe(&self) -> Result<(), Error> {
        self.ask(json!({"command": "unsubscribe"})).await.map(drop)
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Accepts G.711 in the first stream of sound, and refuses all other streams (RFC 3264 §6). Keys
/// are accepted, too: the relay would turn them into tones otherwise.
fn answer(offer: &str, to: SocketAddr) -> String {
    let (family, port) = (if to.is_ipv4() { "IP4" } else { "IP6" }, to.port());
    let address = format!("IN {family} {}", to.ip());
    let mut sdp = format!("v=0\r\no=- 1 1 {address}\r\ns=-\r\nc={address}\r\nt=0 0\r\n");
    let mut has_sound = false;
    for stream in Sdp::of(offer).streams() {
        let Some(MediaLine { kind, protocol, formats, .. }) = stream.media() else { continue };
        if kind != "audio" || std::mem::replace(&mut has_sound, true) {
            sdp += &format!("m={kind} 0 {protocol} {formats}\r\n");
            continue;
        }
        let (mut formats, mut maps) = (String::new(), String::new());
        for (format, name) in stream.rtpmaps() {
            if ["0", "8"].contains(&format) || Some(format) == stream.dtmf() {
                formats += &format!(" {format}");
                maps += &format!("a=rtpmap:{format} {name}\r\n");
            }
        }
        // The next port may be anybody's, so RTCP is sent to this one.
        sdp += &format!("m=audio {port} RTP/AVP{formats}\r\n{maps}a=rtcp:{port}\r\na=recvonly\r\n");
    }
    sdp
}

//! Finds out what a relay receives of each phone, and brings it in step with a phone's SRTP.
//!
//! Both ends of SRTP count how often the sequence number has wrapped, and no packet carries that
//! *rollover counter* (RFC 3711 §3.3.1). Many phones keep theirs when they move to another session,
//! whose counter begins at 0. rtpengine tries only the neighbours of its counter, and no command
//! sets it. But it follows the sequence numbers of a stream before it authenticates them. So it is
//! sent empty packets whose numbers wrap once, again and again, until it accepts the phone's.
//!
//! The relay passes none of those packets on. But rtpengine 12.5 latches on to their sender until
//! the phone's next packet, and for good once 3 s have passed since the last offer or answer. So
//! they are sent only for [`SoundCheck::Fresh`].

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use call::media::order::{Done, Order, Packets, Party, Reception, SoundCheck};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::ng::{Error, Ng, tag};

/// No further wrap is begun after this, so that the order has its reply before it is repeated. The
/// call's next order goes on from the counter that the relay then has.
const MEND_MAX: Duration = Duration::from_millis(600);
/// A phone that sends nothing for this long makes a pause.
const PAUSE_MIN: Duration = Duration::from_millis(300);
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// So many packets in a row are a stream. A single one may be RTCP, or keep a NAT open.
const STREAM_MIN: u64 = 2;
/// The sequence numbers of one wrap. They begin and end in the middle, from where each number of
/// the phone has the same counter. rtpengine 12.5 counts only a fall by more than 60,000.
const WRAP: [u16; 8] = [0x8000, 0xb000, 0xe000, 0xff00, 0x0100, 0x2000, 0x5000, 0x8000];
/// Version 2, and a payload type that RFC 3551 leaves unassigned.
const HEADER: [u8; 2] = [0x80, 20];
/// It is longer than each tag of authentication.
const PAYLOAD: [u8; 32] = [0; 32];

/// What a relay has counted of one party's audio.
#[derive(Clone, Copy, Debug, Default)]
struct Counts {
    /// The packets that it has accepted and rejected at the port for RTP.
    accepted: u64,
    rejected: u64,
    /// Those that it has accepted at the port for RTCP.
    reports: u64,
    /// The host that the relay takes for the party.
    sender: Option<IpAddr>,
    /// The relay counts a packet from a wrong address as accepted too, as rtpengine 10.5 does.
    counts_strangers: bool,
    /// The stream has been given to the kernel module.
    is_in_kernel: bool,
    /// The stream, if it has seen one whose keys are in the SDP.
    srtp: Option<Stream>,
}

#[derive(Clone, Copy, Debug)]
struct Stream {
    port: SocketAddr,
    ssrc: u32,
}

/// The audio of a party in the reply to a `query`.
pub(crate) fn audio_of(reply: &Value, party: Party) -> Option<&Value> {
    let medias = reply["tags"][tag(party)]["medias"].as_array()?;
    medias.iter().find(|it| it["type"] == "audio" && it["streams"][0]["local port"].is_u64())
}

/// What the relay has counted of a party since the session began, by the reply to a `query`.
pub(crate) fn packets_of(reply: &Value, party: Party) -> Packets {
    Counts::of(reply, party).packets()
}

impl Counts {
    /// Reads the reply to a `query`.
    fn of(reply: &Value, party: Party) -> Self {
        let Some(audio) = audio_of(reply, party) else { return Self::default() };
        let count = |at: usize, name: &str| audio["streams"][at]["stats"][name].as_u64();
        let flags = audio["streams"][0]["flags"].as_array();
        let has_flag = |name: &str| flags.is_some_and(|all| all.iter().any(|flag| flag == name));
        Self {
            accepted: count(0, "packets").unwrap_or(0),
            rejected: count(0, "errors").unwrap_or(0),
            reports: count(1, "packets").unwrap_or(0),
            counts_strangers: audio["streams"][0].get("stats_out").is_none(),
            is_in_kernel: has_flag("kernelized") && !has_flag("no kernel support"),
            sender: audio["streams"][0]["endpoint"]["address"]
                .as_str()
                .and_then(|it| it.parse().ok()),
            srtp: Stream::of(audio),
        }
    }

    fn packets(self) -> Packets {
        let Self { mut accepted, rejected, reports, .. } = self;
        if self.counts_strangers {
            // The kernel module counts a stranger's packet only as an error, so too many may be
            // subtracted. But it gets only streams whose phone was heard.
            accepted = accepted.saturating_sub(rejected).max(u64::from(self.is_in_kernel));
        }
        Packets { accepted, rejected, reports }
    }

    fn reception(self) -> Reception {
        if self.srtp.is_some() && self.rejected > self.accepted {
            Reception::Rejected
        } else if self.accepted >= STREAM_MIN {
            Reception::Heard
        } else if self.accepted + self.rejected + self.reports > 0 {
            Reception::Quiet
        } else {
            Reception::Nothing
        }
    }
}

impl Stream {
    fn of(audio: &Value) -> Option<Self> {
        if !audio["flags"].as_array()?.iter().any(|flag| flag == "SDES") {
            return None;
        }
        let rtp = &audio["streams"][0];
        // rtpengine 12.5 has only the list.
        let ssrc = rtp["SSRC"].as_u64().or(rtp["ingress SSRCs"][0]["SSRC"].as_u64())?;
        let ip = rtp["local address"].as_str()?.parse().ok()?;
        let port = rtp["local port"].as_u64()?.try_into().ok()?;
        Some(Self { port: SocketAddr::new(ip, port), ssrc: ssrc.try_into().ok()? })
    }

    /// Raises the relay's rollover counter by one. If the counter was right, the phone's next
    /// packet puts it back; so there is never a second wrap before such a packet.
    async fn wrap(self) -> std::io::Result<()> {
        let socket = crate::tap_protocol::socket_to(self.port).await?;
        let timestamp = [0; 4];
        let ssrc = self.ssrc.to_be_bytes();
        for sequence in WRAP {
            let packet = [&HEADER[..], &sequence.to_be_bytes(), &timestamp, &ssrc, &PAYLOAD];
            socket.send(&packet.concat()).await?;
        }
        Ok(())
    }
}

/// The check of one session at its relay.
pub(crate) struct Receiver<'a> {
    pub(crate) ng: &'a Ng,
    pub(crate) order: &'a Order,
}

impl Receiver<'_> {
    /// What the relay has received since the session began. It costs one command.
    pub(crate) async fn so_far(&self) -> Result<[Reception; 2], Error> {
        let reply = self.query().await?;
        Ok([Party::A, Party::B].map(|party| Counts::of(&reply, party).reception()))
    }

    /// The host that the relay takes for the order's party.
    pub(crate) async fn sender(&self) -> Result<Option<IpAddr>, Error> {
        Ok(self.counts(self.order.party).await?.sender)
    }

    /// Waits until the relay has accepted further packets of the order's party.
    pub(crate) async fn has_stream_within(&self, time: Duration) -> Result<bool, Error> {
        let party = self.order.party;
        let before = self.counts(party).await?.packets().accepted;
        let began = Instant::now();
        while began.elapsed() < time {
            sleep(LOOK_EVERY).await;
            if self.counts(party).await?.packets().accepted >= before + STREAM_MIN {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// What the relay receives now. A fresh check first searches for the rollover counter of each
    /// phone whose packets are rejected.
    pub(crate) async fn mend(&self) -> Result<Done, Error> {
        let both = tokio::try_join!(self.mend_party(Party::A), self.mend_party(Party::B))?;
        Ok(Done { reception: Some(both.into()), ..Done::default() })
    }

    async fn mend_party(&self, party: Party) -> Result<Reception, Error> {
        let began = Instant::now();
        let counts = self.counts(party).await?;
        let (Reception::Rejected, Some(stream)) = (counts.reception(), counts.srtp) else {
            return Ok(counts.reception());
        };
        let mut reception = self.next_packets(party, STREAM_MIN).await?;
        let may_wrap = self.order.sound_check == Some(SoundCheck::Fresh);
        while may_wrap && reception == Reception::Rejected && began.elapsed() < MEND_MAX {
            if let Err(error) = stream.wrap().await {
                // The call reports that it stays silent.
                tracing::debug!(port = %stream.port, %error, "a relay's port cannot be reached");
                break;
            }
            // The relay counts these packets too, and they must not pass for the phone's.
            sleep(LOOK_EVERY).await;
            reception = self.next_packets(party, 1).await?;
        }
        Ok(reception)
    }

    /// Waits until the relay has accepted a stream of the party, or rejected so many packets.
    async fn next_packets(&self, party: Party, rejections: u64) -> Result<Reception, Error> {
        let first = self.counts(party).await?;
        let began = Instant::now();
        let mut last_accepted = first;
        while began.elapsed() < PAUSE_MIN {
            sleep(LOOK_EVERY).await;
            let counts = self.counts(party).await?;
            if counts.accepted >= first.accepted + STREAM_MIN {
                return Ok(Reception::Heard);
            } else if counts.accepted > last_accepted.accepted {
                last_accepted = counts;
            } else if counts.rejected >= last_accepted.rejected + rejections {
                return Ok(Reception::Rejected);
            }
        }
        Ok(Reception::Quiet)
    }

    async fn counts(&self, party: Party) -> Result<Counts, Error> {
        Ok(Counts::of(&self.query().await?, party))
    }

    async fn query(&self) -> Result<Value, Error> {
        let command = json!({ "command": "query", "call-id": self.order.session });
        self.ng.ask_for(&self.order.task, &command).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phone_whose_new_port_the_kernel_module_drops_counts_as_heard_before() {
        for (flags, accepted) in
            [(json!(["kernelized"]), 1), (json!(["kernelized", "no kernel support"]), 0)]
        {
            let stats = json!({ "packets": 200, "errors": 300 });
            let stream = json!({ "local port": 20_000, "flags": flags, "stats": stats });
            let audio = json!({ "type": "audio", "streams": [stream] });
            let reply = json!({ "tags": { "a": { "medias": [audio] } } });
            assert_eq!(packets_of(&reply, Party::A).accepted, accepted);
        }
    }
}

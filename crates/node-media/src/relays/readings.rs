//! Reads what a call needs for the quality of its sound from a relay's reply to `query`.

use call::media::order::{Party, Reading, Report};
use serde_json::Value;

use super::session::other;
use crate::reception::{audio_of, packets_of};

/// A phone chooses the name of its codec, and the record keeps it.
const CODEC_MAX: usize = 16;

pub(super) fn of(reply: &Value) -> Box<[Reading; 2]> {
    Box::new([Party::A, Party::B].map(|party| reading(reply, party).unwrap_or_default()))
}

fn reading(reply: &Value, party: Party) -> Option<Reading> {
    let audio = audio_of(reply, party)?;
    let rtp = &audio["streams"][0];
    // rtpengine 12.5 lists the sources with the stream, and later ones with the media.
    let source = &rtp.get("ingress SSRCs").unwrap_or(&audio["ingress SSRCs"])[0];
    let stream = number(&source["SSRC"]).or(number(&rtp["SSRC"])).unwrap_or(0);
    let counted = packets_of(reply, party);
    let bytes = rtp["stats"]["bytes"].as_u64()?;
    let packet_bytes = bytes.checked_div(rtp["stats"]["packets"].as_u64()?).unwrap_or(0);
    let codec = audio["codec"].as_str().and_then(|it| it.split('/').next()).unwrap_or_default();
    // rtpengine 10.5 does not count what it sends.
    let sent = rtp["stats_out"]["packets"].as_u64();
    Some(Reading {
        packets: counted.accepted,
        packet_bytes: packet_bytes.try_into().ok()?,
        reports: counted.reports,
        packets_out: sent.unwrap_or_else(|| packets_of(reply, other(party)).accepted),
        codec: format!("{codec:.CODEC_MAX$}"),
        stream,
        sequence: number(&source["last RTP seq"]),
        report: report(&reply["SSRC"][stream.to_string()]),
    })
}

/// The relay files a receiver report under the SSRC of the party that has sent it.
fn report(source: &Value) -> Option<Report> {
    let mean = source.get("average MOS")?;
    let small = |value: u32| u16::try_from(value).unwrap_or(u16::MAX);
    Some(Report {
        loss_percent: small(number(&mean["packet loss"])?),
        worst_loss_percent: small(number(&source["lowest MOS"]["packet loss"])?),
        jitter_ms: small(number(&mean["jitter"])?),
        round_trip_ms: small(number(&mean["round-trip time"])? / 1_000),
    })
}

fn number(value: &Value) -> Option<u32> {
    value.as_u64()?.try_into().ok()
}

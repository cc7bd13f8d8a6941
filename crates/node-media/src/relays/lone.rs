//! The session of a phone that is alone with its relay.
//!
//! An rtpengine session has two parties, so the second one, the *far side*, is described here. It
//! speaks plain RTP with G.711 µ-law, to and from which the relay converts. Its address is a
//! discard port, because the relay would take 0.0.0.0 for a hold and drop what the phone says. A
//! tap sends the sound of a conference to its port at the relay.

use std::net::IpAddr;

use call::media::order::{Party, Profile};
use call::sdp::{Line, MediaLine, Sdp};

use super::guard::{DISCARD, connection, nowhere};
use super::session::{Said, Session};
use crate::ng::Error;

/// Answers the offer of a phone. Its first stream of sound is taken, and all others are declined.
pub(super) async fn meet(session: &Session<'_>, said: Said<'_>) -> Result<String, Error> {
    let is_sound = |media: &MediaLine<'_>| media.kind == "audio" && media.port != 0;
    let (taken, offered) = (Sdp::of(said.sdp).streams().enumerate())
        .find_map(|(index, stream)| Some((index, stream.media().filter(is_sound)?)))
        .ok_or_else(|| Error::bad_sdp("the phone offers no audio"))?;
    let offer = session.offer(said, Profile::Rtp, &["PCMU"]).await?;
    let mut sdp = head(nowhere(Sdp::of(&offer).address().is_some_and(|ip| ip.is_ipv6())));
    for (index, stream) in Sdp::of(&offer).streams().enumerate() {
        if index == taken {
            // RFC 3264 §6.1.
            let direction = match stream.lines().find_map(Line::direction) {
                Some("sendonly") => "recvonly",
                Some("recvonly") => "sendonly",
                same => same.unwrap_or("sendrecv"),
            };
            sdp += &format!("{}a={direction}\r\n", sound(DISCARD, stream.dtmf()));
        } else if let Some(MediaLine { kind, protocol, formats, .. }) = stream.media() {
            sdp += &format!("m={kind} 0 {protocol} {}\r\n", first(formats));
        }
    }
    let answer = session.answer(far_side(&sdp)).await?;
    // If the relay knows none of the phone's codecs, it answers with one that was not offered.
    let chosen = Sdp::of(&answer).streams().nth(taken).and_then(Sdp::media);
    let chosen = chosen.map(|media| first(media.formats));
    if !offered.formats.split_ascii_whitespace().any(|format| Some(format) == chosen) {
        return Err(Error::bad_sdp("the relay knows none of the phone's codecs"));
    }
    Ok(answer)
}

/// Makes an offer to a phone.
pub(super) async fn greet(session: &Session<'_>, to: Profile) -> Result<String, Error> {
    let is_ipv6 = session.order.ends.hears_ipv6 == Some(true);
    let event_type = session.order.ends.event_type.unwrap_or(101).to_string();
    let sdp = head(nowhere(is_ipv6)) + &sound(DISCARD, Some(&event_type));
    // A codec without a fixed number might get one that the phone knows for another.
    session.offer(far_side(&sdp), to, &["PCMA", "G722"]).await
}

fn far_side(sdp: &str) -> Said<'_> {
    Said { by: Party::B, sdp, phone: None }
}

/// The session section of SDP for this host.
pub(super) fn head(ip: IpAddr) -> String {
    format!("v=0\r\no=- 1 1 {0}\r\ns=-\r\nc={0}\r\nt=0 0\r\n", connection(ip))
}

/// A stream of G.711 µ-law, with the payload type of DTMF (RFC 4733).
pub(super) fn sound(port: u16, dtmf: Option<&str>) -> String {
    let dtmf = dtmf.map(|of| format!(" {of}\r\na=rtpmap:{of} telephone-event/8000"));
    format!("m=audio {port} RTP/AVP 0{}\r\n", dtmf.unwrap_or_default())
}

fn first(formats: &str) -> &str {
    formats.split_ascii_whitespace().next().unwrap_or("0")
}

//! The session of a phone that is alone with its relay.
//!
//! An rtpengine session has two parties, so the second one, the *far side*, is described here. It
//! speaks plain RTP with G.711 µ-law, to and from which the relay converts. It has no address, so
//! that nothing is sent to it. A tap sends the sound of a conference to its port at the relay.

use call::media::order::{Party, Profile};

use super::session::{Said, Session};
use crate::ng::Error;

const HEAD: &str = "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=-\r\nc=IN IP4 0.0.0.0\r\nt=0 0\r\n";
/// The directions of an offer, each with that of its answer (RFC 3264 §6.1).
const DIRECTIONS: [(&str, &str); 4] = [
    ("a=sendrecv", "a=sendrecv"),
    ("a=sendonly", "a=recvonly"),
    ("a=recvonly", "a=sendonly"),
    ("a=inactive", "a=inactive"),
];

/// Answers the offer of a phone. Its first stream of sound is taken, and all others are declined.
pub(super) async fn meet(session: &Session<'_>, said: Said<'_>) -> Result<String, Error> {
    let offered = streams(said.sdp);
    let taken = offered.iter().position(|stream| is_sound(stream));
    let taken = taken.ok_or_else(|| Error::Refused("the phone offers no sound".into()))?;
    let offer = session.offer(said, Profile::Rtp, &["PCMU"]).await?;
    let (mut sdp, mut direction) = (HEAD.to_owned(), DIRECTIONS[0].1);
    for (index, stream) in streams(&offer).into_iter().enumerate() {
        if index == taken {
            let named = DIRECTIONS.iter().find(|(line, _)| stream.lines().any(|is| is == *line));
            direction = named.map_or(direction, |(_, answer)| answer);
            sdp += &sound(keys_of(stream));
        } else if let [kind, _port, profile, format, ..] = words(stream)[..] {
            sdp += &format!("m={kind} 0 {profile} {format}\r\n");
        }
    }
    let answer = session.answer(far_side(&sdp)).await?;
    // If the relay knows none of the phone's codecs, it answers with one that was not offered.
    let chosen = streams(&answer).get(taken).and_then(|stream| words(stream).get(3).copied());
    if !words(offered[taken]).iter().skip(3).any(|format| Some(*format) == chosen) {
        return Err(Error::Refused("the relay knows none of the phone's codecs".into()));
    }
    Ok(directed(&answer, direction))
}

/// Makes an offer to a phone.
pub(super) async fn greet(session: &Session<'_>, to: Profile) -> Result<String, Error> {
    let sdp = HEAD.to_owned() + &sound(Some("101"));
    let said = far_side(&sdp);
    // A codec without a fixed number might get one that the phone knows for another.
    let offer = session.offer(said, to, &["PCMA", "G722"]).await?;
    Ok(directed(&offer, DIRECTIONS[0].0))
}

fn far_side(sdp: &str) -> Said<'_> {
    Said { by: Party::B, sdp, from: None, is_phone: false }
}

/// The stream of the far side, with the payload type of keys (RFC 4733).
fn sound(keys: Option<&str>) -> String {
    let keys = keys.map(|of| format!(" {of}\r\na=rtpmap:{of} telephone-event/8000"));
    format!("m=audio 9 RTP/AVP 0{}\r\n", keys.unwrap_or_default())
}

/// The media descriptions, each without its `m=`.
fn streams(sdp: &str) -> Vec<&str> {
    sdp.split("\nm=").skip(1).collect()
}

/// Kind, port, profile and formats of a stream.
fn words(stream: &str) -> Vec<&str> {
    stream.lines().next().unwrap_or_default().split_whitespace().collect()
}

fn is_sound(stream: &str) -> bool {
    matches!(words(stream)[..], ["audio", port, ..] if port != "0")
}

fn keys_of(stream: &str) -> Option<&str> {
    let mut maps =
        stream.lines().filter_map(|line| line.strip_prefix("a=rtpmap:")?.split_once(' '));
    maps.find(|(_, name)| name.to_ascii_lowercase().starts_with("telephone-event/8000"))
        .map(|(number, _)| number)
}

/// The relay takes a far side without an address for one on hold, and would tell the phone so.
fn directed(sdp: &str, direction: &str) -> String {
    let is_direction = |line| DIRECTIONS.iter().any(|(known, _)| *known == line);
    sdp.lines()
        .flat_map(|line| [if is_direction(line) { direction } else { line }, "\r\n"])
        .collect()
}

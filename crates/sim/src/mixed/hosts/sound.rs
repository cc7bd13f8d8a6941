//! Whether the parties of a call hear each other, by the SDP that they have and the faults.
//!
//! A call that passes Rehome several times, as for a group, has a chain of sessions.

use sip_message::Bytes;

use super::net::Net;
use super::parties::Far;
use super::plan::Part;
use crate::mixed::line::State;
use crate::mixed::relays::{Farm, seat_in};
use crate::mixed::talk::{Phase, Talk};

/// The remote SDP of caller and callee when it was last read, and the seat that it names.
#[derive(Default)]
pub(super) struct Seats([(Bytes, Option<String>); 2]);

impl Seats {
    /// Why a call that needs a relay is silent. A caller who waits has to hear music or a prompt.
    pub(super) fn silence(
        &mut self,
        net: &mut Net,
        farm: &Farm,
        talk: &Talk,
    ) -> Option<&'static str> {
        let listeners = match talk.phase {
            Phase::Talking => &talk.lines[..2],
            Phase::SetUp if talk.lines[0].state == State::Up => &talk.lines[..1],
            _ => return None,
        };
        self.read(net, talk);
        let mut seats = Vec::new();
        for (_, seat) in &self.0[..listeners.len()] {
            let Some(seat) = seat else { return Some("a phone behind NAT was given no relay") };
            seats.push(seat.as_str());
        }
        let chain = chain_from(farm, seats[0]);
        let ends_at_callee = seats.get(1).is_none_or(|seat| chain.last() == Some(seat));
        if chain.is_empty() || !ends_at_callee {
            return Some("its phones use different sessions");
        }
        for seat in &chain {
            if let Some(fault) = fault_of_session(net, farm, seat) {
                return Some(fault);
            }
        }
        let mut paths = Vec::new();
        for (seat, line) in seats.iter().zip(listeners) {
            paths.push((host_of(seat), Far::party_at(line.agent.local.ip())?));
        }
        for pair in chain.windows(2).filter(|pair| host_of(pair[0]) != host_of(pair[1])) {
            paths.push((host_of(pair[0]), Far::Host(host_of(pair[1]))));
            paths.push((host_of(pair[1]), Far::Host(host_of(pair[0]))));
        }
        paths.into_iter().find_map(|(relay, far)| fault_of_path(net, relay, far))
    }

    /// The seat to which the caller sends its RTP.
    pub(super) fn of_caller(&self) -> Option<&str> {
        self.0[0].1.as_deref()
    }

    fn read(&mut self, net: &mut Net, talk: &Talk) {
        for ((sdp, seat), line) in self.0.iter_mut().zip(&talk.lines) {
            if *sdp == line.remote_sdp {
                continue;
            }
            sdp.clone_from(&line.remote_sdp);
            let named = seat_in(&String::from_utf8_lossy(sdp));
            // An application changes the session of its caller without any fault.
            if seat.is_some() && *seat != named && !talk.is_answered_on_the_way {
                net.report.count("phones moved to another session of a relay");
            }
            *seat = named;
        }
    }
}

/// The seats that a phone's sound passes. The list is empty if a session does not send back to the
/// one before it.
fn chain_from<'a>(farm: &'a Farm, first: &'a str) -> Vec<&'a str> {
    let mut chain = Vec::new();
    let mut next = Some(first);
    while let Some(seat) = next {
        let sides = farm.sides.get(seat).map(<[_; 2]>::each_ref);
        let [a, b] = sides.map_or([None; 2], |both| both.map(|side| side.next_seat.as_deref()));
        let before = chain.last().copied();
        if chain.contains(&seat) || ![a, b].contains(&before) {
            return Vec::new();
        }
        next = if a == before { b } else { a };
        chain.push(seat);
    }
    chain
}

fn host_of(seat: &str) -> usize {
    Farm::relay_of(seat).expect("each seat is at a relay")
}

fn fault_of_session(net: &Net, farm: &Farm, seat: &str) -> Option<&'static str> {
    let host = host_of(seat);
    if !farm.relays(net.now, seat) {
        Some("its session is gone")
    } else if !net.runs(Part::Relay.at(host)) {
        Some("its relay stands still")
    } else if !net.damage.is_open(Part::Line.at(host)) {
        Some("its relay has no line")
    } else {
        None
    }
}

fn fault_of_path(net: &Net, relay: usize, far: Far) -> Option<&'static str> {
    let way = Part::Line.at(relay);
    if net.damage.stutters(way, far) {
        return Some("its relay loses most of the speech");
    }
    if net.damage.connects(way, far) {
        return None;
    }
    Some(match far {
        Far::Phones => "its relay is cut off from the phone",
        Far::Carrier(_) => "its relay is cut off from the carrier",
        Far::Host(_) => "its relays are cut off from each other",
    })
}

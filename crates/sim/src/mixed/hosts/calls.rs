//! The workload: calls between a carrier and users, which stand through the faults, or ring, begin
//! and end around them. Each is a [`Talk`] whose sound is listened to.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::Bytes;

use super::net::Net;
use super::plan::{
    CALLS_MAX, Part, Shape, carrier_address, is_route_relayed, outside_number, user_address,
};
use super::scenario::Scenario;
use crate::mixed::actor::{Actor, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner};
use crate::mixed::relays::{Farm, SEAT};
use crate::mixed::talk::{Course, Phase, Talk};
use crate::mixed::users::Binding;
use crate::rng::Rng;

/// With a listener the registrar grants 25 s, and phones register again after this time.
const REFRESH_EVERY: Duration = Duration::from_secs(20);
/// A phone whose REGISTER has failed tries again after this time.
const REGISTER_AGAIN_AFTER: Duration = Duration::from_secs(5);
/// Calls ring, begin and end around so many beginnings and ends of faults.
const MOMENTS_MAX: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The carrier calls a user's phone on UDP.
    Inbound,
    /// The same on TCP, where the deployment has a listener.
    Connected,
    /// A user logs in, and calls the carrier.
    Outbound,
}

pub(super) struct Call {
    pub(super) talk: Talk,
    /// The registration of the user. A caller has one only where it needs a second flow.
    binding: Option<Binding>,
    /// The address of the phone that uses TCP.
    pub(super) connected: Option<SocketAddr>,
    is_relayed: bool,
    /// Each phone's remote SDP when it was last read, and the seat at a relay that it names.
    seats: [(Bytes, Option<String>); 2],
}

pub(super) fn cast(rng: &mut Rng, scenario: &Scenario) -> Vec<Call> {
    let ms = |rng: &mut Rng, low: u64, high: u64| rng.between_us(1_000 * low, 1_000 * high);
    let mut moments: Vec<Duration> =
        scenario.episodes.iter().flat_map(|it| [it.begins_at(), it.ends_at()]).collect();
    moments.sort();
    moments.dedup();
    while moments.len() > MOMENTS_MAX {
        moments.remove(rng.below(moments.len() as u64) as usize);
    }
    // The longer wait sees the route go home.
    let closing = scenario.mended_at() + Duration::from_secs(rng.pick(&[12, 12, 12, 45]));
    let mut calls = Vec::new();
    let mut add = |rng: &mut Rng, kind: Option<Kind>, begins_at, ends_at, holds: &[Duration]| {
        let any = [Kind::Inbound, Kind::Connected, Kind::Outbound, Kind::Outbound];
        let kind = kind.unwrap_or_else(|| rng.pick(&any));
        let holds = holds.iter().map(|at| (*at, rng.below(2) as usize)).collect();
        let course = Course { begins_at, ends_at, holds, hangs_up: rng.below(2) as usize };
        calls.push(Call::new(rng, calls.len(), kind, scenario.shape, course));
    };
    let early = |rng: &mut Rng| OPENING + ms(rng, 1_000, 3_000);
    // No request of its phones wakes or mends the first call.
    let begins_at = early(rng);
    add(rng, Some(Kind::Inbound), begins_at, closing, &[]);
    for kind in [Kind::Outbound, Kind::Connected, Kind::Outbound] {
        let mut holds: Vec<_> = moments.iter().map(|at| *at + ms(rng, 0, 5_000)).collect();
        holds.push(closing - Duration::from_secs(2));
        let begins_at = early(rng);
        add(rng, Some(kind), begins_at, closing, &holds);
    }
    for moment in moments {
        let rings_at = moment - ms(rng, 0, 1_000);
        for begins_at in [rings_at, moment + ms(rng, 0, 2_500), moment + ms(rng, 3_000, 6_000)] {
            let ends_at = closing.min(begins_at + ms(rng, 6_000, 20_000));
            add(rng, None, begins_at, ends_at, &[]);
        }
        let begins_at = early(rng);
        let ends_at = moment - Duration::from_millis(100) + ms(rng, 0, 1_500);
        add(rng, None, begins_at, ends_at, &[]);
    }
    add(rng, None, closing - Duration::from_secs(4), closing, &[]);
    assert!(calls.len() <= CALLS_MAX, "the file lacks routes");
    calls
}

pub(super) fn user_of(call: usize) -> String {
    format!("user{call}")
}

impl Call {
    fn new(rng: &mut Rng, number: usize, kind: Kind, shape: Shape, course: Course) -> Self {
        let seat = Seat { number, side: 0 };
        let name = user_of(number);
        let is_inbound = kind != Kind::Outbound;
        let user_at = user_address(number, usize::from(is_inbound));
        let carrier_at = carrier_address(number, usize::from(!is_inbound));
        let mut user = Line::new(&name, user_at, Manner::draw(rng));
        let carrier = Line::new(&format!("carrier{number}"), carrier_at, Manner::draw(rng));
        let is_connected = kind == Kind::Connected && shape.has_listener();
        if is_connected {
            user.agent.transport = "tcp";
        }
        let binding = (is_inbound || shape == Shape::Dns).then(|| {
            let is_brief = shape.has_listener() || shape == Shape::Dns;
            let expires = if is_brief { 2 * REFRESH_EVERY } else { Duration::from_hours(1) };
            let first_at = OPENING + rng.between_us(0, 500_000);
            let mut binding = Binding::new(&name, user_at, seat, (first_at, expires));
            binding.agent.transport = user.agent.transport;
            binding
        });
        let user_uri = format!("sip:{name}@{DOMAIN}");
        let outside = outside_number(number);
        let mut talk = if is_inbound {
            Talk::between(
                [carrier, user],
                seat,
                format!("sip:{outside}@{carrier_at}"),
                user_uri,
                course,
            )
        } else {
            Talk::between(
                [user, carrier],
                seat,
                user_uri,
                format!("sip:{outside}@{DOMAIN}"),
                course,
            )
        };
        talk.outlasts_complaints = true;
        talk.may_ring_again = shape == Shape::Dns;
        talk.kind = match kind {
            Kind::Outbound => "calls connected: from a user to the carrier",
            _ if is_connected => "calls connected: from the carrier to a phone on TCP",
            _ => "calls connected: from the carrier to a phone on UDP",
        };
        Self {
            talk,
            binding,
            connected: is_connected.then_some(user_at),
            is_relayed: is_inbound || is_route_relayed(number),
            seats: Default::default(),
        }
    }

    pub(super) fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        match &mut self.binding {
            Some(binding) if has_method(bytes, "REGISTER") => binding.hear(stage, bytes),
            _ => self.talk.hear(stage, phone, bytes),
        }
    }

    /// The phone on TCP has learnt that its connection is gone.
    pub(super) fn reconnect(&mut self, now: Duration) {
        if let Some(binding) = &mut self.binding {
            binding.start_over(now);
        }
    }

    pub(super) fn act(&mut self, stage: &mut Stage<'_>) {
        self.talk.act(stage);
        if self.talk.is_over() {
            self.binding = None;
        }
        if let Some(binding) = &mut self.binding {
            binding.act(stage);
            if binding.has_failed {
                binding.start_over(stage.now + REGISTER_AGAIN_AFTER);
            }
        }
    }

    pub(super) fn wake_at(&self) -> Option<Duration> {
        self.binding.iter().filter_map(Binding::wake_at).chain(self.talk.wake_at()).min()
    }

    /// Since when a phone has waited for something. Nothing earlier excuses a failure.
    pub(super) fn waits_since(&self) -> Duration {
        let of_call = match self.talk.phase {
            Phase::Planned => Duration::ZERO,
            Phase::HangingUp(since) => since,
            _ => self.talk.begins_at,
        };
        self.binding.iter().filter_map(Binding::asks_since).fold(of_call, Duration::min)
    }

    /// Why the phones of a call that stands do not hear each other.
    pub(super) fn silence(&mut self, net: &mut Net, farm: &Farm) -> Option<&'static str> {
        if self.talk.phase != Phase::Talking || !self.is_relayed {
            return None;
        }
        for ((sdp, seat), line) in self.seats.iter_mut().zip(&self.talk.lines) {
            if *sdp != line.remote_sdp {
                sdp.clone_from(&line.remote_sdp);
                let text = String::from_utf8_lossy(sdp);
                let named = text.lines().rev().find_map(|line| line.strip_prefix(SEAT));
                if seat.is_some() && seat.as_deref() != named {
                    net.report.count("phones moved to another session of a relay");
                }
                *seat = named.map(str::to_owned);
            }
        }
        let [(_, Some(seat)), (_, Some(other))] = &self.seats else {
            return Some("a phone behind NAT was given no relay");
        };
        let host = Farm::relay_of(seat).expect("each seat is at a relay");
        if seat != other {
            Some("its phones use different sessions")
        } else if !farm.relays(net.now, seat) {
            Some("its session is gone")
        } else if !net.runs(Part::Relay.at(host)) {
            Some("its relay stands still")
        } else if !net.damage.is_open(Part::Line.at(host)) {
            Some("its relay has no line")
        } else {
            None
        }
    }
}

/// Whether the CSeq of a message names this method.
pub(super) fn has_method(message: &[u8], method: &str) -> bool {
    let cseq = message.split(|byte| *byte == b'\n').find(|line| line.starts_with(b"CSeq:"));
    cseq.is_some_and(|line| line.trim_ascii_end().ends_with(method.as_bytes()))
}

//! One call between a carrier and a user of the tenant: a [`Talk`] and its users' registrations.

use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, StatusCode};

use super::detour::{Application, COLLEAGUE, Detour};
use super::parties::{
    CARRIERS, carrier_address, colleague_of, is_route_relayed, number_of_user, outside_number,
    user_address, user_of,
};
use super::plan::{OPERATOR_DOMAIN, Shape};
use crate::mixed::actor::{Actor, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::lamp::Lamp;
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, Manner, back_off_of};
use crate::mixed::talk::{Course, Phase, Talk};
use crate::mixed::users::Binding;
use crate::rng::Rng;

/// With a listener the registrar grants 25 s, and phones register again after this time.
const REFRESH_EVERY: Duration = Duration::from_secs(20);
/// A phone whose REGISTER has failed tries again after this time.
const REGISTER_AGAIN_AFTER: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A carrier calls a user's phone on UDP.
    Inbound,
    /// The same on TCP, where the deployment has a listener.
    Connected,
    /// A carrier calls the number of an application, which leads to a user.
    Through(Application),
    /// A user logs in, and calls an outside number.
    Outbound,
    /// A user calls an outside number, and the first carrier refuses the call.
    BySpare,
    /// A user dials 112.
    Emergency,
}

pub(super) struct Call {
    pub(super) talk: Talk,
    kind: Kind,
    pub(super) detour: Option<Detour>,
    /// The registrations. An ordinary caller has one only where it needs a second flow.
    pub(super) bindings: Vec<Binding>,
    /// A BLF key of the user's phone.
    pub(super) lamp: Option<Lamp>,
    /// The callee of an outbound call at the carrier that was not the last one to be tried.
    at_other_carrier: Option<Line>,
    /// The addresses of the phones that have a single connection.
    pub(super) connected: Vec<SocketAddr>,
    pub(super) is_relayed: bool,
}

impl Kind {
    fn is_inbound(self) -> bool {
        matches!(self, Self::Inbound | Self::Connected | Self::Through(_))
    }

    /// The line of the report that counts the connected calls of this kind.
    pub(super) fn counter(self) -> &'static str {
        match self {
            Self::Inbound => "calls connected: from a carrier to a phone on UDP",
            Self::Connected => "calls connected: from a carrier to a phone on TCP",
            Self::Through(application) => application.counter(),
            Self::Outbound => "calls connected: from a user to a carrier",
            Self::BySpare => "calls connected: by the second carrier, after a refusal",
            Self::Emergency => "calls connected: to the emergency service",
        }
    }

    fn dialled(self, call: usize) -> String {
        match self {
            Self::Inbound | Self::Connected => number_of_user(call),
            Self::Through(application) => application.number(),
            Self::Outbound | Self::BySpare => outside_number(call),
            Self::Emergency => "112".into(),
        }
    }
}

impl Call {
    pub(super) fn new(
        rng: &mut Rng,
        number: usize,
        mut kind: Kind,
        shape: Shape,
        course: Course,
    ) -> Self {
        if kind == Kind::Connected && (!shape.has_listener() || shape.is_tls()) {
            kind = Kind::Inbound;
        }
        let seat = Seat { number, side: 0 };
        let user_at = user_address(number, usize::from(kind.is_inbound()));
        let mut user = Line::new(&user_of(number), user_at, Manner::draw(rng));
        user.checks_cseq = !number.is_multiple_of(3);
        if kind == Kind::Connected {
            user.agent.transport = "tcp";
        }
        let mut bindings = Vec::new();
        let needs_flows = shape.has_two_addresses() || shape.is_tls();
        if kind.is_inbound() || kind == Kind::Emergency || needs_flows {
            bindings.push(binding_of(&user, seat, shape, rng));
        }
        let dialled = kind.dialled(number);
        let mut at_other_carrier = None;
        let mut talk = if kind.is_inbound() {
            let caller = line_at_carrier(rng, number, number % CARRIERS.len(), 0);
            let from = format!("sip:{}@{}", outside_number(number), caller.agent.local);
            let to = format!("sip:{dialled}@{OPERATOR_DOMAIN}");
            Talk::between([caller, user], seat, from, to, course)
        } else {
            let mut callee = line_at_carrier(rng, number, 0, 1);
            if kind == Kind::BySpare {
                callee.refuse_with(StatusCode::FORBIDDEN);
            }
            at_other_carrier = Some(line_at_carrier(rng, number, 1, 1));
            let from = format!("sip:{}@{DOMAIN}", user.agent.name);
            Talk::between([user, callee], seat, from, format!("sip:{dialled}@{DOMAIN}"), course)
        };
        if matches!(kind, Kind::Through(application) if application.has_colleague()) {
            let address = user_address(number, COLLEAGUE);
            let colleague = Line::new(&colleague_of(number), address, Manner::draw(rng));
            bindings.push(binding_of(&colleague, seat, shape, rng));
            talk.lines.push(colleague);
        }
        if shape.is_tls() {
            let lines = talk.lines.iter_mut().chain(&mut at_other_carrier);
            lines.for_each(|line| line.agent.transport = "tls");
            bindings.iter_mut().for_each(|binding| binding.agent.transport = "tls");
        }
        let connected = flows_of(&mut bindings, shape);
        talk.outlasts_complaints = true;
        // A callee's answer goes to a host's own address, also on a connection that an edge opens.
        talk.may_ring_again = shape.has_two_addresses() || shape.is_tls();
        talk.kind = kind.counter();
        Self {
            talk,
            kind,
            detour: None,
            bindings,
            lamp: None,
            at_other_carrier,
            connected,
            is_relayed: kind.is_inbound() || kind == Kind::Emergency || is_route_relayed(number),
        }
    }

    /// The word that marks the complaints of a call which is not an ordinary one.
    pub(super) fn label(&self) -> Option<&'static str> {
        match self.kind {
            Kind::Inbound | Kind::Outbound | Kind::BySpare => None,
            Kind::Connected => Some("TCP"),
            Kind::Emergency => Some("emergency"),
            Kind::Through(Application::Queue) => Some("queue"),
            Kind::Through(Application::Group) => Some("group"),
            Kind::Through(Application::Menu) => Some("menu"),
            Kind::Through(Application::Parking) => Some("parked"),
        }
    }

    /// The name of the party at this address, for the trace.
    pub(super) fn name_at(&self, address: SocketAddr) -> &str {
        let mut lines = self.talk.lines.iter().chain(&self.at_other_carrier);
        lines.find(|line| line.agent.local == address).map_or("nobody", |line| &line.agent.name)
    }

    /// A new INVITE has come to this carrier, whose callee the caller now waits for.
    pub(super) fn turn_to(&mut self, carrier: SocketAddr) {
        if let Some(other) = &mut self.at_other_carrier
            && other.agent.local == carrier
            && self.talk.phase == Phase::SetUp
        {
            self.talk.exchange_callee(other);
        }
    }

    pub(super) fn hear(&mut self, stage: &mut Stage<'_>, at: SocketAddr, bytes: &Bytes) {
        if has_method(bytes, "REGISTER") {
            for binding in self.bindings.iter_mut().filter(|it| it.agent.local == at) {
                binding.hear(stage, bytes);
            }
        } else if let Some(lamp) = &mut self.lamp
            && (has_method(bytes, "SUBSCRIBE") || has_method(bytes, "NOTIFY"))
        {
            lamp.receive(stage.now, bytes);
        } else if let Some(phone) = self.talk.lines.iter().position(|it| it.agent.local == at) {
            self.talk.hear(stage, phone, bytes);
        } else if let Some(other) = &mut self.at_other_carrier {
            other.receive(stage.now, bytes);
        }
    }

    /// The phone at this address has learnt that a connection is gone.
    pub(super) fn reconnect(&mut self, now: Duration, phone: SocketAddr) {
        for binding in self.bindings.iter_mut().filter(|it| it.agent.local == phone) {
            binding.start_over(now);
        }
    }

    pub(super) fn act(&mut self, stage: &mut Stage<'_>) {
        if let Some(detour) = &mut self.detour {
            detour.act(stage, &mut self.talk);
        }
        self.talk.act(stage);
        if let Some(other) = &mut self.at_other_carrier {
            // Only the books judge an attempt that Rehome has given up.
            other.wake(stage.now);
            other.news.clear();
            stage.send_all(&mut other.agent);
        }
        if let Some(lamp) = &mut self.lamp {
            lamp.line.wake(stage.now);
            stage.send_all(&mut lamp.line.agent);
        }
        if self.talk.is_over() {
            self.bindings.clear();
        }
        for binding in &mut self.bindings {
            binding.act(stage);
            if binding.has_failed {
                binding.start_over(stage.now + REGISTER_AGAIN_AFTER);
            }
        }
    }

    pub(super) fn wake_at(&self) -> Option<Duration> {
        let of_bindings = self.bindings.iter().filter_map(Binding::wake_at).min();
        let of_other = self.at_other_carrier.as_ref().and_then(Line::wake_at);
        let of_detour = self.detour.as_ref().and_then(|detour| detour.ends_at);
        let of_lamp = self.lamp.as_ref().and_then(|lamp| lamp.line.wake_at());
        [self.talk.wake_at(), of_bindings, of_other, of_detour, of_lamp].into_iter().flatten().min()
    }

    /// Since when a phone has waited for something. Nothing earlier excuses a failure.
    pub(super) fn waits_since(&self) -> Duration {
        let of_call = match self.talk.phase {
            Phase::Planned => Duration::ZERO,
            Phase::HangingUp(since) => since,
            _ => self.talk.begins_at,
        };
        self.bindings.iter().filter_map(Binding::asks_since).fold(of_call, Duration::min)
    }
}

/// A carrier's end of a call. `phone` is its place among the lines of that call.
fn line_at_carrier(rng: &mut Rng, call: usize, carrier: usize, phone: u16) -> Line {
    let name = format!("{}{call}", CARRIERS[carrier]);
    let mut line = Line::new(&name, carrier_address(carrier), Manner::draw(rng));
    line.back_off = back_off_of(phone);
    line
}

/// Gives each phone with a connection a second one, if the edges have addresses of their own.
/// Returns the phones that are left with one.
fn flows_of(bindings: &mut Vec<Binding>, shape: Shape) -> Vec<SocketAddr> {
    let connected = bindings.iter_mut().filter(|binding| binding.agent.transport != "udp");
    if !shape.has_two_addresses() {
        return connected.map(|binding| binding.agent.local).collect();
    }
    let seconds: Vec<Binding> = connected.map(Binding::add_second_flow).collect();
    bindings.extend(seconds);
    Vec::new()
}

fn binding_of(line: &Line, seat: Seat, shape: Shape, rng: &mut Rng) -> Binding {
    let is_brief = shape.has_listener() || shape.has_two_addresses();
    let expires = if is_brief { 2 * REFRESH_EVERY } else { Duration::from_hours(1) };
    let first_at = OPENING + rng.between_us(0, 500_000);
    let mut binding = Binding::new(&line.agent.name, line.agent.local, seat, (first_at, expires));
    binding.agent.transport = line.agent.transport;
    binding
}

/// Whether the CSeq of a message names this method.
pub(super) fn has_method(message: &[u8], method: &str) -> bool {
    let cseq = message.split(|byte| *byte == b'\n').find(|line| line.starts_with(b"CSeq:"));
    cseq.is_some_and(|line| line.trim_ascii_end().ends_with(method.as_bytes()))
}

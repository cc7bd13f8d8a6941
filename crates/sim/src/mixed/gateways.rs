//! The workload of next hops: a call for a group or a host name, whose first gateways are silent or
//! answer 503. It has to reach the last one, and no transaction may reach two of them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use engine::next_hops::{Group, Hop, Query};
use sip_message::{Bytes, Limits, Message, Method, Request, Response, StatusCode, parse_datagram};

use super::actor::{Actor, Cast, Deed, Seat, Stage};
use super::judge::{Activity, Cover, Rule};
use super::layout::EDGE;
use super::talk::Talk;

/// The pause between two OPTIONS to a next hop, as shipped.
pub(super) const WATCH_EVERY: Duration = Duration::from_secs(2);

/// What is wrong with a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Trouble {
    Silent,
    /// It answers 503, but not to an OPTIONS.
    Full,
}

pub(super) fn cast(cast: &mut Cast<'_>) {
    for _ in 0..2 {
        cast.add(Gateways::new);
    }
}

struct Gateways {
    seat: Seat,
    talk: Talk,
    /// Of the gateways in front of the callee, which are the phones from 2 on.
    troubles: Vec<Trouble>,
    /// The phone that each branch has reached.
    branches: BTreeMap<Bytes, usize>,
}

impl Gateways {
    fn new(cast: &mut Cast<'_>, seat: Seat) -> Self {
        let kinds = [Trouble::Silent, Trouble::Silent, Trouble::Full];
        let troubles: Vec<_> = (0..=cast.rng.below(2)).map(|_| cast.rng.pick(&kinds)).collect();
        let phones = (2..2 + troubles.len()).chain([1]);
        let addresses: Vec<_> = phones.map(|phone| seat.phone(phone)).collect();
        let (number, host) =
            (format!("gateway-{}-", seat.number), format!("g{}.example", seat.number));
        let watch_every = cast.rng.chance(500).then_some(WATCH_EVERY);
        let mut name = format!("group{}", seat.number);
        match cast.rng.below(3) {
            0 => name.clone_from(&host),
            1 => cast.setup.groups.push(group(&name, &[format!("{host}:5060")], watch_every)),
            _ => cast.setup.groups.push(group(&name, &addresses, watch_every)),
        }
        cast.setup.hosts.insert(host.into(), addresses);
        cast.setup.named_routes.push((number.clone(), name));
        cast.setup.peers.push(seat.phone(0).ip());
        let from = format!("sip:caller{}@{}", seat.number, seat.phone(0));
        let mut talk = Talk::new(cast, seat, from, format!("sip:{number}@{EDGE}"));
        talk.kind = "calls connected: past gateways that fail";
        Self { seat, talk, troubles, branches: BTreeMap::new() }
    }
}

/// A group whose members are tried in this order.
pub(super) fn group(name: &str, members: &[impl ToString], watch_every: Option<Duration>) -> Group {
    let at = members.iter().filter_map(|member| Query::read(&member.to_string()));
    let hops = at.map(|at| Hop { at, weight: None }).collect();
    Group { name: name.to_owned().into(), hops, watch_every, is_of_tenant: false }
}

pub(super) fn request_in(bytes: &Bytes) -> Option<Request> {
    match parse_datagram(bytes, &Limits::default()).ok()? {
        Message::Request(request) => Some(request),
        Message::Response(_) => None,
    }
}

/// The answer of a server that keeps no transactions.
pub(super) fn answer(request: &Request, status: StatusCode) -> Response {
    user_agent::UserAgent::new("server", EDGE, EDGE).answer(request, status)
}

pub(super) fn send(stage: &mut Stage<'_>, from: SocketAddr, response: &Response) {
    stage.deeds.push(Deed::Send { from, to: EDGE, bytes: response.print(), is_stream: false });
}

/// Answers an OPTIONS, and whatever reaches a server in trouble. Says whether that was all.
pub(super) fn screen(
    stage: &mut Stage<'_>,
    server: SocketAddr,
    trouble: Option<Trouble>,
    request: &Request,
) -> bool {
    let status = match (trouble, &request.method) {
        (Some(Trouble::Silent), _) | (Some(Trouble::Full), Method::Ack) => return true,
        (_, Method::Options) => StatusCode::OK,
        (Some(Trouble::Full), _) => StatusCode::SERVICE_UNAVAILABLE,
        (None, _) => return false,
    };
    send(stage, server, &answer(request, status));
    true
}

impl Actor for Gateways {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let Some(request) = request_in(bytes).filter(|_| phone > 0) else {
            return self.talk.hear(stage, phone, bytes);
        };
        if let Ok(Some(branch)) = request.headers.top_branch()
            && request.method != Method::Options
            && self.branches.insert(branch, phone).is_some_and(|before| before != phone)
        {
            let what = format!("two gateways got the branch of one {}", request.method);
            self.talk.complain(stage, Rule::TwoServers, &what);
        }
        let trouble = phone.checked_sub(2).and_then(|index| self.troubles.get(index).copied());
        if !screen(stage, self.seat.phone(phone), trouble, &request) {
            self.talk.hear(stage, phone, bytes);
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        self.talk.act(stage);
    }

    fn wake_at(&self) -> Option<Duration> {
        self.talk.wake_at()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        self.talk.covers(each);
    }
}

//! Between the phones and two edges with addresses of their own: NATs, and each phone's choice.
//!
//! As real stacks do, a phone sends a request to the Contact of its dialog or else by the DNS, and
//! never takes a transaction elsewhere. Only a REGISTER follows the DNS, and a carrier's first
//! INVITE goes to the next address after 4 s, or after a 503 (RFC 3263 §4.3). That
//! INVITE gets the timers of a new transaction, but keeps its branch. A phone on TLS registers at
//! both edges.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use sip_message::{Bytes, Limits, Message, Method, parse_datagram};

use super::calls::has_method;
use super::net::{Event, Net};
use super::parties::{Far, call_of_user_at};
use crate::mixed::net::Datagram;
use crate::mixed::users::SECOND_FLOW;

/// A NAT admits an edge for so long after the phone has sent something there.
const OPEN_FOR: Duration = Duration::from_secs(30);
/// The third retransmission of an INVITE is the nearest to a carrier's 4 s.
const NEXT_ADDRESS_AFTER: Duration = Duration::from_millis(3_500);
const PRIVATE: &str = "192.168.1.2";
/// Every other NAT has another port for the second edge, which is higher by so much.
const OTHER_PORT: u16 = 1_000;

#[derive(Default)]
struct Phone {
    sent_at: [Option<Duration>; 2],
    /// The edge that the Contact of its dialog names.
    target: Option<usize>,
    /// The first edge has refused the INVITE of this carrier.
    was_refused: bool,
    /// An edge has sent something in this call.
    has_heard: bool,
    /// The first INVITE of this carrier, until it goes to the next address.
    invite: Option<Datagram>,
    /// When the INVITE of this carrier first went to the next address.
    moved_at: Option<Duration>,
    /// By its branch, where each request went first, and when.
    requests: BTreeMap<Bytes, (usize, Duration)>,
}

/// A request that a user has caused by a key, each time that it leaves for an edge.
#[derive(Clone, Copy)]
pub(super) struct Pressed {
    pub(super) host: usize,
    pub(super) by: Far,
    pub(super) is_new_call: bool,
    pub(super) first_at: Duration,
}

/// The phones by their calls and addresses, because a carrier has one address for all calls.
#[derive(Default)]
pub(super) struct Street(BTreeMap<(usize, SocketAddr), Phone>);

fn is_user(phone: SocketAddr) -> bool {
    call_of_user_at(phone).is_some()
}

fn seen_by(host: usize, phone: SocketAddr) -> SocketAddr {
    let is_symmetric = call_of_user_at(phone).is_some_and(|call| call % 2 == 1);
    let step = if is_symmetric && host == 1 { OTHER_PORT } else { 0 };
    SocketAddr::new(phone.ip(), phone.port() + step)
}

fn refreshes_target(message: &[u8]) -> bool {
    message.starts_with(b"SIP/2.0 200")
        && (has_method(message, "INVITE") || has_method(message, "UPDATE"))
}

/// The filters of the users' NATs, where the edges share an address. A host's own address passes
/// only after the phone has sent something there.
#[derive(Default)]
pub(super) struct Filters(BTreeMap<(SocketAddr, SocketAddr), Duration>);

impl Filters {
    pub(super) fn note_sent(&mut self, now: Duration, datagram: &Datagram) {
        self.0.insert((datagram.from, datagram.to), now);
    }

    pub(super) fn let_in(&self, net: &Net, datagram: Datagram) -> Option<Datagram> {
        let is_of_host = net.plan.hosts.iter().any(|host| host.public == datagram.from.ip());
        let sent_at = self.0.get(&(datagram.to, datagram.from));
        let is_open = sent_at.is_some_and(|at| net.now < *at + OPEN_FOR);
        (is_open || !is_of_host || !is_user(datagram.to)).then_some(datagram)
    }
}

impl Street {
    /// Whether this carrier has turned to the next address at this moment.
    pub(super) fn has_just_moved(&self, now: Duration, call: usize, carrier: SocketAddr) -> bool {
        self.0.get(&(call, carrier)).is_some_and(|phone| phone.moved_at == Some(now))
    }

    /// The INVITE that a carrier sends to its next address, if the first has refused or ignored it.
    pub(super) fn take_invite(&mut self, call: usize, carrier: SocketAddr) -> Option<Datagram> {
        let phone = self.0.get_mut(&(call, carrier))?;
        if phone.has_heard && !phone.was_refused { None } else { phone.invite.take() }
    }

    /// Gives a phone's datagram its edge, and the source that this edge sees.
    pub(super) fn lead_out(
        &mut self,
        net: &mut Net,
        call: usize,
        datagram: &mut Datagram,
    ) -> Option<Pressed> {
        let own = datagram.from;
        let is_stream = net.plan.shape.is_tls();
        let phone = self.0.entry((call, own)).or_default();
        let mut pressed = None;
        let host = match parse_datagram(&datagram.bytes, &Limits::default()).ok()? {
            Message::Request(request) if request.method == Method::Register => {
                let call_id = String::from_utf8_lossy(request.headers.call_id().ok()?);
                let own_edge = usize::from(call_id.contains(SECOND_FLOW));
                if is_stream { own_edge } else { net.holder? }
            }
            Message::Request(request) => {
                let branch = request.headers.top_branch().ok()??;
                let is_new_call = phone.target.is_none();
                let is_of_carrier = is_new_call && !is_user(own);
                let by_name = if is_of_carrier { 0 } else { net.holder? };
                let first = (phone.target.unwrap_or(by_name), net.now);
                let (host, since) = *phone.requests.entry(branch).or_insert(first);
                if !is_of_carrier && request.method != Method::Ack {
                    let by = Far::party_at(own.ip())?;
                    pressed = Some(Pressed { host, by, is_new_call, first_at: since });
                }
                let has_given_up = phone.was_refused || since + NEXT_ADDRESS_AFTER <= net.now;
                if is_of_carrier && has_given_up && request.method == Method::Invite {
                    phone.moved_at.get_or_insert(net.now);
                    phone.invite = None;
                } else if is_of_carrier && request.method == Method::Invite && since == net.now {
                    phone.invite = Some(datagram.clone());
                    // A connection carries no retransmission that could take the next address.
                    if is_stream {
                        net.at(net.now + NEXT_ADDRESS_AFTER, Event::NextAddress(call, own));
                    }
                }
                if is_of_carrier && has_given_up { 1 } else { host }
            }
            Message::Response(response) => {
                let host = net.plan.way_to(datagram.to.ip())?.host;
                let branch = response.headers.top_branch().ok()??;
                if refreshes_target(&datagram.bytes)
                    && phone.requests.insert(branch, (host, net.now)).is_none()
                {
                    phone.target = Some(host);
                }
                host
            }
        };
        phone.sent_at[host] = Some(net.now);
        datagram.to = SocketAddr::new(net.plan.hosts[host].public, 5060);
        datagram.from = if is_stream { own } else { seen_by(host, own) };
        if is_user(own) {
            let text = String::from_utf8_lossy(&datagram.bytes);
            let text = text.replace(&format!("{own};branch"), &format!("{own};rport;branch"));
            let private = format!("{PRIVATE}:{}", own.port());
            datagram.bytes = text.replace(&own.to_string(), &private).into();
        }
        pressed
    }

    /// Takes an edge's datagram to its phone. `None` if a NAT drops it.
    pub(super) fn let_in(
        &mut self,
        net: &mut Net,
        call: usize,
        mut datagram: Datagram,
    ) -> Option<Datagram> {
        let host = net.plan.way_to(datagram.from.ip())?.host;
        let seen = datagram.to;
        datagram.to.set_port(5060 + (seen.port() - 5060) % OTHER_PORT);
        let phone = self.0.entry((call, datagram.to)).or_default();
        let is_open = phone.sent_at[host].is_some_and(|at| net.now < at + OPEN_FOR);
        let is_filtered = is_user(datagram.to) && !net.plan.shape.is_tls();
        if is_filtered && !(is_open && seen == seen_by(host, datagram.to)) {
            return None;
        }
        let is_refusal = host == 0 && datagram.bytes.starts_with(b"SIP/2.0 503");
        if is_refusal && !is_user(datagram.to) && (phone.target.is_none() || phone.was_refused) {
            phone.was_refused = true;
            net.at(net.now, Event::NextAddress(call, datagram.to));
            return None;
        }
        phone.has_heard = true;
        if refreshes_target(&datagram.bytes) {
            phone.target = Some(host);
        }
        // Only a CANCEL names another edge than its sender, and is answered at its source.
        if datagram.bytes.starts_with(b"CANCEL ") {
            let received = format!(";received={};branch=", datagram.from.ip());
            datagram.bytes =
                String::from_utf8_lossy(&datagram.bytes).replacen(";branch=", &received, 1).into();
        }
        Some(datagram)
    }
}

//! The phones that applications keep ([`servlet::Phone`]), and the address or connection at which
//! each phone is reached.
//!
//! The phones are stored beside the application's attributes in the record, in a field that older
//! versions carry along unread. `keep_alive` pings the phones, so that their NATs stay open.

pub(crate) mod keep_alive;
pub(crate) mod registering;
pub(crate) mod reported;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use interface::identity::Identity;
use servlet::Phone;
use servlet::container::PhoneChanges;
use sip_message::{HeaderName, NameAddr, Request, Uri, Via};
use vocab::Instant;

use crate::compose::destination;
use crate::line::{self, Line};
use crate::step::Stepper;
use crate::{Destination, Flow, Nat, Notice, NoticeKind, Peer, Setting};

/// Earlier connections of a phone that are remembered.
const EARLIER_MAX: usize = 8;

/// How registered phones are reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PhoneSetting {
    /// A REGISTER may require the extension `path`.
    pub has_path: bool,
    /// `None`: nothing is sent to phones between calls.
    pub keep_alive: Option<KeepAlive>,
}

/// What keeps the way to a phone open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeepAlive {
    /// Time between two pings.
    pub every: Duration,
    /// A ping is an OPTIONS request, which wants an answer. Otherwise it is an empty line.
    pub asks: bool,
    /// Phones that show no sign of a NAT are pinged, too.
    pub is_for_all: bool,
}

/// A phone, with what the container knows of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Kept {
    pub(crate) phone: Phone,
    /// Where its last request came from: the phone, its NAT, or the first proxy of its path.
    pub(crate) source: Option<SocketAddr>,
    pub(crate) flow: Option<Flow>,
    /// `None` over UDP.
    pub(crate) connected: Option<Box<Connected>>,
    /// If `source` is a trusted peer: where that one has heard the phone from.
    pub(crate) behind_peer: Option<SocketAddr>,
    /// Requests go to `source`, not to the address that the Contact or the path names.
    pub(crate) is_at_source: bool,
    /// Since when it has this Contact and this source, by the wall clock.
    pub(crate) since_ms: u64,
    /// The next ping. Like `unanswered`, it is nothing that another site would miss.
    pub(crate) ping_at: Option<Instant>,
    /// Pings since the last answer.
    pub(crate) unanswered: u8,
    /// The hash of its REGISTER, if that has no transaction.
    pub(crate) made_by: u64,
    /// The fingerprint of the password of its REGISTER; 0 if none is known.
    pub(crate) fingerprint: u32,
    pub(crate) newer: Bytes,
}

/// The connection of a phone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Connected {
    pub(crate) peer: Peer,
    /// Those that it had before, the newest first. A call that began on one finds the phone by it.
    pub(crate) earlier: Vec<u64>,
}

impl Connected {
    fn after(before: Option<&Kept>, peer: Peer) -> Option<Box<Self>> {
        let now_on = line::number(peer)?;
        let earlier = before.into_iter().flat_map(Kept::connections).filter(|it| *it != now_on);
        Some(Box::new(Self { peer, earlier: earlier.take(EARLIER_MAX).collect() }))
    }
}

impl Kept {
    /// Where its last request came from, and on which way.
    pub(crate) fn peer(&self) -> Option<Peer> {
        let on_udp = self.source.map(|source| Peer { flow: self.flow, ..source.into() });
        self.connected.as_ref().map(|it| it.peer).or(on_udp)
    }

    /// The same for a call. Behind a proxy the connection is not the phone's own.
    pub(crate) fn line(&self) -> Option<Line> {
        let mut line = Line::to(self.peer()?);
        if self.phone.path.is_empty() {
            line.user = String::from_utf8_lossy(&self.phone.user).into();
            line.instance = line::instance(&self.phone.instance);
        }
        Some(line)
    }

    fn connections(&self) -> impl Iterator<Item = u64> {
        let all = self.connected.iter();
        all.flat_map(|it| line::number(it.peer).into_iter().chain(it.earlier.iter().copied()))
    }

    /// Whether this is its connection, or was.
    pub(crate) fn had(&self, connection: u64) -> bool {
        self.connections().any(|it| it == connection)
    }

    /// Behind a proxy, the NAT is that proxy's matter.
    pub(crate) fn is_behind_nat(&self) -> bool {
        self.is_at_source && self.phone.path.is_empty()
    }
}

/// Carries out what an application did with phones while it saw `request`.
pub(crate) fn change(
    step: &mut Stepper<'_>,
    application: u16,
    (sender, made_by): (Peer, u64),
    request: &Request,
    changes: PhoneChanges,
) {
    for contact in &changes.evicted {
        let what = "has made room for a newer one; `registrar.contacts_max` allows more";
        notice(step, application, NoticeKind::PhoneEvicted, contact, what);
    }
    let (now, setting) = (step.now, step.setting);
    for phone in changes.kept {
        let state = step.call.crossing.application_mut(application);
        if !state.timers.contains_key(&phone.timer) {
            continue;
        }
        let source = Some(sender.addr);
        let before = state.phones.extract_if(.., |kept| kept.phone.timer == phone.timer).last();
        let before = before.filter(|it| {
            it.phone.contact == phone.contact
                || !phone.instance.is_empty() && it.phone.instance == phone.instance
        });
        let connected = Connected::after(before.as_ref(), sender);
        let same = before.filter(|it| it.phone.contact == phone.contact && it.source == source);
        let mut kept = Kept {
            is_at_source: is_at_source(&phone, request, sender.addr, setting),
            phone: Phone { is_silent: false, ..phone },
            source,
            flow: line::edge_of(sender),
            connected,
            behind_peer: behind_peer(request),
            since_ms: same.map_or_else(|| setting.wall_ms(now), |same| same.since_ms),
            ping_at: None,
            unanswered: 0,
            made_by,
            fingerprint: crate::termination::fingerprint_of(request),
            newer: Bytes::new(),
        };
        kept.ping_at = keep_alive::of(&kept, setting).map(|pings| now + pings.every);
        state.phones.reserve_exact(1);
        state.phones.insert(0, kept);
    }
}

fn behind_peer(request: &Request) -> Option<SocketAddr> {
    let via = Via::parse(&request.headers.values(&HeaderName::Via).nth(1)?).ok()?;
    Identity::of(&request.headers)?.peer?;
    let port = via.rport().flatten().or(via.port).unwrap_or(5060);
    Some(SocketAddr::new(via.received().or(via.host.ip())?, port))
}

/// A Contact or a path is followed only on the host that sent it. That covers phones behind NAT,
/// and a thief who registers an expensive number at the trunk as a user's phone.
fn is_at_source(phone: &Phone, request: &Request, source: SocketAddr, setting: &Setting) -> bool {
    let (first, is_believed) = match phone.path.first() {
        Some(proxy) => (NameAddr::parse(proxy).ok().map(|it| it.uri), setting.follows_routes),
        None => (Uri::parse(&phone.contact).ok(), setting.nat == Nat::Never),
    };
    let host = source.ip().to_canonical();
    match first.as_ref().and_then(destination) {
        Some(_) if is_believed => false,
        Some(Destination::Peer(named)) if named.addr.ip().to_canonical() == host => {
            // A phone that has learned its public address still has the private one in its Via.
            let via = request.headers.parsed_via().and_then(|via| via.host.ip());
            via.is_some_and(|ip| ip.to_canonical() != host)
                || setting.nat == Nat::Always && named.addr.port() != source.port()
        }
        Some(Destination::Peer(_) | Destination::Host { .. }) | None => true,
    }
}

fn notice(step: &mut Stepper<'_>, application: u16, kind: NoticeKind, contact: &[u8], what: &str) {
    if let Some(servlet) = step.setting.servlet(application) {
        let text = format!("the phone {} {what}", String::from_utf8_lossy(contact));
        step.effects.push(Notice::effect(servlet.name(), step.call.key, kind, text));
    }
}

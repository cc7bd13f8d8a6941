//! The table of connections: which there are, which one must go when there are too many, and when
//! each has to be looked at.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use vocab::{Connection, Instant, Transport};

use crate::config::Bounds;
use crate::framing::Framer;
use crate::input_output::{Outgoing, Remote};
use crate::stats::{Closing, Stats};

/// An outward connection is pinged after so much silence, so that a NAT keeps it.
const PING_AFTER: Duration = Duration::from_secs(90);
/// An outward connection without a message ends after this time. A registration lasts an hour.
const OUTWARD_IDLE: Duration = Duration::from_secs(3_900);

/// What a connection is reused for. Over TLS the name counts: the certificate proved no other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Aim {
    /// TCP, TLS or SCTP.
    pub transport: Transport,
    /// The address at which the peer listens.
    pub addr: SocketAddr,
    /// The host name that the peer's certificate must have.
    pub name: Option<Bytes>,
}

impl Aim {
    pub(crate) fn new(transport: Transport, addr: SocketAddr, name: Option<&[u8]>) -> Self {
        let name = name.filter(|_| transport.is_secure());
        Self { transport, addr, name: name.map(|name| name.to_ascii_lowercase().into()) }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Standing {
    Stranger,
    Known,
    /// The edge opened it.
    Outward,
}

/// One connection.
#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) remote: Remote,
    pub(crate) listener: Option<usize>,
    standing: Standing,
    /// Set until its handshakes are done.
    pub(crate) open_by: Option<Instant>,
    /// Set while a message has arrived in part.
    pub(crate) read_by: Option<Instant>,
    /// Set while the peer has sent nothing since an INVITE was written. The connection is closed
    /// then, or TCP could deliver that INVITE after a long outage, and ring a callee for nobody.
    pub(crate) answer_by: Option<Instant>,
    /// When the last message passed.
    pub(crate) used_at: Instant,
    pub(crate) pinged_at: Instant,
    pub(crate) framer: Framer,
    /// What waits for the connection to open.
    pub(crate) queue: Vec<Outgoing>,
    pub(crate) unwritten: usize,
    /// The names in the certificate of a client, until it asks for an alias.
    pub(crate) names: Vec<String>,
    aims: Vec<Aim>,
    armed_for: Instant,
}

impl Link {
    pub(crate) fn new(
        now: Instant,
        remote: Remote,
        listener: Option<usize>,
        standing: Standing,
        open_within: Duration,
    ) -> Self {
        Self {
            remote,
            listener,
            standing,
            open_by: Some(now + open_within),
            read_by: None,
            answer_by: None,
            used_at: now,
            pinged_at: now,
            framer: Framer::default(),
            queue: Vec::new(),
            unwritten: 0,
            names: Vec::new(),
            aims: Vec::new(),
            armed_for: Instant::NEVER,
        }
    }

    pub(crate) fn is(&self, standing: Standing) -> bool {
        self.standing == standing
    }

    /// The reason of its end if it fails now.
    pub(crate) fn failure(&self) -> Closing {
        match (self.open_by, self.standing) {
            (None, _) => Closing::Peer,
            (Some(_), Standing::Outward) => Closing::Unreachable,
            (Some(_), Standing::Stranger | Standing::Known) => Closing::Handshake,
        }
    }

    fn deadline(&self, bounds: &Bounds) -> Option<(Instant, Chore)> {
        let close = |at, why| (at, Chore::Close(why));
        let idle = match self.standing {
            Standing::Stranger => Some(bounds.stranger_idle),
            Standing::Known => None,
            Standing::Outward => Some(OUTWARD_IDLE),
        };
        let ping_at = self.used_at.max(self.pinged_at) + PING_AFTER;
        let all = [
            self.open_by.map(|at| close(at, self.failure())),
            self.read_by.map(|at| close(at, Closing::SlowMessage)),
            self.answer_by.map(|at| close(at, Closing::Unanswered)),
            idle.map(|idle| close(self.used_at + idle, Closing::Idle)),
            self.is(Standing::Outward).then_some((ping_at, Chore::Ping)),
        ];
        all.into_iter().flatten().min_by_key(|(at, _)| *at)
    }
}

/// What is due for a connection.
pub(crate) enum Chore {
    Close(Closing),
    Ping,
}

/// Accepted connections: of the edge, or of one source.
#[derive(Debug, Default)]
struct Crowd {
    count: usize,
    /// Numbers grow, so the first is the oldest.
    strangers: BTreeSet<Connection>,
}

#[derive(Debug, Default)]
pub(crate) struct Links {
    bounds: Bounds,
    links: BTreeMap<Connection, Box<Link>>,
    accepted: Crowd,
    sources: BTreeMap<IpAddr, Crowd>,
    by_aim: BTreeMap<Aim, Connection>,
    /// At most one entry for a connection, and never later than its deadline.
    agenda: BTreeSet<(Instant, Connection)>,
}

impl Links {
    pub(crate) fn new(bounds: Bounds) -> Self {
        Self { bounds, ..Self::default() }
    }

    pub(crate) fn get(&mut self, id: Connection) -> Option<&mut Link> {
        self.links.get_mut(&id).map(Box::as_mut)
    }

    pub(crate) fn contains(&self, id: Connection) -> bool {
        self.links.contains_key(&id)
    }

    /// An INVITE has been written, so the peer has to send something by that time.
    pub(crate) fn expect_answer(&mut self, id: Connection, by: Instant) {
        if let Some(link) = self.get(id) {
            link.answer_by.get_or_insert(by);
        }
        self.arm(id);
    }

    /// Adds a connection. Returns the one that has to go for it.
    pub(crate) fn add(&mut self, id: Connection, link: Link) -> Option<(Connection, Closing)> {
        let source = link.is(Standing::Stranger).then(|| source_of(link.remote.addr));
        self.links.insert(id, Box::new(link));
        self.arm(id);
        let (its, all) = (self.sources.entry(source?).or_default(), &mut self.accepted);
        for crowd in [&mut *its, &mut *all] {
            crowd.count += 1;
            crowd.strangers.insert(id);
        }
        let bounds = &self.bounds;
        let (crowd, why) = if its.count > bounds.per_source_max
            || its.strangers.len() > bounds.strangers_per_source_max
        {
            (its, Closing::SourceFull)
        } else if all.count > bounds.connections_max {
            (all, Closing::Full)
        } else if all.strangers.len() > bounds.strangers_max {
            (all, Closing::Strangers)
        } else {
            return None;
        };
        Some((*crowd.strangers.first()?, why))
    }

    /// The connection is no stranger any more.
    pub(crate) fn welcome(&mut self, id: Connection) {
        let Some(link) = self.get(id).filter(|link| link.is(Standing::Stranger)) else { return };
        link.standing = Standing::Known;
        let source = source_of(link.remote.addr);
        for crowd in self.sources.get_mut(&source).into_iter().chain([&mut self.accepted]) {
            crowd.strangers.remove(&id);
        }
    }

    pub(crate) fn remove(&mut self, id: Connection) -> Option<Link> {
        self.welcome(id);
        let link = *self.links.remove(&id)?;
        self.agenda.remove(&(link.armed_for, id));
        for aim in &link.aims {
            if self.serving(aim) == Some(id) {
                self.by_aim.remove(aim);
            }
        }
        let source = source_of(link.remote.addr);
        if let Some(its) = self.sources.get_mut(&source).filter(|_| link.is(Standing::Known)) {
            self.accepted.count -= 1;
            its.count -= 1;
            if its.count == 0 {
                self.sources.remove(&source);
            }
        }
        Some(link)
    }

    /// From now on messages for `aim` take this connection.
    pub(crate) fn serve(&mut self, id: Connection, aim: Aim) {
        let Some(link) = self.get(id) else { return };
        link.aims.push(aim.clone());
        self.by_aim.insert(aim, id);
    }

    pub(crate) fn aim_of(&self, id: Connection) -> Option<&Aim> {
        self.links.get(&id)?.aims.first()
    }

    pub(crate) fn serving(&self, aim: &Aim) -> Option<Connection> {
        self.by_aim.get(aim).copied()
    }

    /// To be called when a deadline of the connection may have come nearer.
    pub(crate) fn arm(&mut self, id: Connection) {
        let Some(link) = self.links.get_mut(&id) else { return };
        if let Some((at, _)) = link.deadline(&self.bounds).filter(|(at, _)| *at < link.armed_for) {
            self.agenda.remove(&(link.armed_for, id));
            self.agenda.insert((at, id));
            link.armed_for = at;
        }
    }

    /// The next chore that is due. It is given again unless the caller does it.
    pub(crate) fn next_due(&mut self, now: Instant) -> Option<(Connection, Chore)> {
        loop {
            let (_, id) = *self.agenda.first().filter(|(at, _)| *at <= now)?;
            let link = self.links.get_mut(&id)?;
            if let Some((_, chore)) = link.deadline(&self.bounds).filter(|(at, _)| *at <= now) {
                return Some((id, chore));
            }
            self.agenda.pop_first();
            link.armed_for = Instant::NEVER;
            self.arm(id);
        }
    }

    pub(crate) fn next_wake(&self) -> Instant {
        self.agenda.first().map_or(Instant::NEVER, |(at, _)| *at)
    }

    pub(crate) fn ids(&self) -> impl ExactSizeIterator<Item = Connection> {
        self.links.keys().copied()
    }

    pub(crate) fn outward(&self) -> usize {
        self.links.len() - self.accepted.count
    }

    pub(crate) fn count_into(&self, stats: &mut Stats) {
        for link in self.links.values() {
            *stats.open.entry(link.remote.transport).or_default() += 1;
        }
        (stats.strangers, stats.outward) = (self.accepted.strangers.len(), self.outward());
    }
}

/// One host has a whole /64 of IPv6 addresses to choose from.
fn source_of(addr: SocketAddr) -> IpAddr {
    match addr.ip() {
        IpAddr::V4(ip) => ip.into(),
        IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & u128::MAX << 64).into(),
    }
}

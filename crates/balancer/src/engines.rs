//! The engines behind a balancer, and which of them are healthy.
//!
//! ```text
//! Unknown ──pong──► Up | NotServing, as it says ──silence, port unreachable──► Down
//!                             ▲────────────────────pong────────────────────────┘
//! ```
//! Only an answer to a ping shows that an engine is healthy. Other traffic from an engine proves
//! that it sends, and not that it receives.
//!
//! Any engine can take any message. Yet all messages of a call go to one engine while that engine
//! is healthy. Otherwise several engines would work on one burst at once, in any order. The engine
//! is computed from the call's key and the addresses of the healthy engines (rendezvous hashing).
//! So every balancer chooses the same one, and when an engine comes or goes, only its own calls
//! move.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hasher;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use siphasher::sip::SipHasher13;
use vocab::{CallKey, EngineId, Instant, SiteId};

use crate::shedding::Shedding;
use crate::stats::{EngineStats, Health, SiteStats};

/// A silence of up to this length may be that of a busy engine.
const STALL_MAX: Duration = Duration::from_secs(5);
/// Engines that answer without serving are waited for as long as a request is repeated (64*T1).
const RECOVERY_MAX: Duration = Duration::from_secs(32);

/// What is known of one engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    /// It has not answered since this balancer started.
    Unknown,
    /// It answered a ping that was sent at this moment, and serves.
    Up { proven_at: Instant },
    /// It answered a ping that was sent at this moment, and does not serve.
    NotServing { proven_at: Instant },
    /// Silent or unreachable.
    Down,
}

#[derive(Debug)]
struct Engine {
    site: SiteId,
    addr: SocketAddr,
    state: State,
    id: Option<EngineId>,
    /// The engine says that it cannot commit in some partition, or reaches no relay.
    is_stuck: bool,
    is_slow: bool,
    shedding: Option<Shedding>,
    /// It is down because its pongs have ceased, and not because its port is closed.
    is_silent: bool,
    /// Answers to pings before this moment say nothing: the port was unreachable then.
    ignore_before: Instant,
    /// The longest time between two pings that it answered, since [`Engines::take_lossy`].
    widest_gap: Duration,
    to_engine: u64,
    from_engine: u64,
}

/// What a pong says of its engine.
#[derive(Clone, Debug)]
pub(crate) struct Pong {
    pub(crate) engine: EngineId,
    pub(crate) serving: bool,
    pub(crate) is_stuck: bool,
    pub(crate) is_slow: bool,
    pub(crate) shedding: Option<Shedding>,
}

/// What decides the ping of one engine.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pinged {
    pub(crate) site: SiteId,
    pub(crate) addr: SocketAddr,
    pub(crate) is_missed: bool,
}

impl Engine {
    fn commits(&self) -> bool {
        self.is_up() && !self.is_stuck
    }

    fn is_up(&self) -> bool {
        matches!(self.state, State::Up { .. })
    }
}

/// The table of engines. Its length is fixed by the configuration.
#[derive(Debug)]
pub(crate) struct Engines {
    table: Vec<Engine>,
    /// Positions in the table, by site.
    by_site: BTreeMap<SiteId, Vec<usize>>,
    by_addr: BTreeMap<SocketAddr, usize>,
    fenced: BTreeSet<SiteId>,
    down_after: Duration,
    started_at: Instant,
    /// When any of them last said that it serves connections.
    served_at: Option<Instant>,
    /// When the last ping left that any of them has answered, however late.
    answered_at: Option<Instant>,
}

impl Engines {
    pub(crate) fn new(
        now: Instant,
        sites: &BTreeMap<SiteId, Vec<SocketAddr>>,
        down_after: Duration,
    ) -> Self {
        let mut engines = Self {
            table: Vec::new(),
            by_site: BTreeMap::new(),
            by_addr: BTreeMap::new(),
            fenced: BTreeSet::new(),
            down_after,
            started_at: now,
            served_at: None,
            answered_at: None,
        };
        for (&site, addrs) in sites {
            for &addr in addrs {
                let position = engines.table.len();
                engines.table.push(Engine {
                    site,
                    addr,
                    state: State::Unknown,
                    id: None,
                    is_stuck: false,
                    is_slow: false,
                    shedding: None,
                    is_silent: false,
                    ignore_before: Instant(0),
                    widest_gap: Duration::ZERO,
                    to_engine: 0,
                    from_engine: 0,
                });
                engines.by_site.entry(site).or_default().push(position);
                engines.by_addr.insert(addr, position);
            }
        }
        engines
    }

    /// Takes the addresses of the same engines. One that has moved is down until it answers there.
    pub(crate) fn readdress(&mut self, sites: &BTreeMap<SiteId, Vec<SocketAddr>>) {
        for (engine, addr) in self.table.iter_mut().zip(sites.values().flatten()) {
            if engine.addr != *addr {
                engine.addr = *addr;
                engine.state = State::Down;
            }
        }
        self.by_addr = self.table.iter().enumerate().map(|(at, it)| (it.addr, at)).collect();
    }

    /// The healthy engine of `site` that works `call`. Each further copy of a message, of which
    /// `copy` came before, goes to the engine that would be next if the one before were gone.
    pub(crate) fn pick(&mut self, site: SiteId, call: CallKey, copy: usize) -> Option<SocketAddr> {
        let here = self.by_site.get(&site)?.iter();
        let healthy = here.filter(|&&at| self.table[at].is_up());
        let mut ranked: Vec<(u64, usize)> =
            healthy.map(|&at| (rank(self.table[at].addr, call), at)).collect();
        let is_prompt = |(_, at): &(u64, usize)| !self.table[*at].is_slow;
        if ranked.iter().any(is_prompt) {
            ranked.retain(is_prompt);
        }
        ranked.sort_unstable();
        let (_, position) = *ranked.get(copy.checked_rem(ranked.len())?)?;
        let engine = &mut self.table[position];
        engine.to_engine += 1;
        Some(engine.addr)
    }

    /// The engine of `site` with this id, if it answers. Ids are unique within a site.
    pub(crate) fn pick_by_id(&mut self, site: SiteId, id: EngineId) -> Option<SocketAddr> {
        let is_it = |engine: &&mut Engine| {
            let answers = matches!(engine.state, State::Up { .. } | State::NotServing { .. });
            answers && engine.site == site && engine.id == Some(id)
        };
        let engine = self.table.iter_mut().find(is_it)?;
        engine.to_engine += 1;
        Some(engine.addr)
    }

    /// The engine of `site` that worked `call` before its engines fell silent.
    pub(crate) fn pick_silent(&mut self, site: SiteId, call: CallKey) -> Option<SocketAddr> {
        let silent = self.table.iter_mut().filter(|it| it.site == site && it.is_silent);
        let engine = silent.min_by_key(|it| rank(it.addr, call))?;
        engine.to_engine += 1;
        Some(engine.addr)
    }

    /// Whether `site` is unfenced and has an engine that is silent, and so may only be stalled.
    pub(crate) fn is_silent(&self, site: SiteId) -> bool {
        !self.fenced.contains(&site) && self.of(site).any(|engine| engine.is_silent)
    }

    pub(crate) fn set_fenced(&mut self, sites: BTreeSet<SiteId>) {
        self.fenced = sites;
    }

    /// Whether the engine at `addr` is one of a fenced site.
    pub(crate) fn is_fenced(&self, addr: SocketAddr) -> bool {
        let site_of = |at: &usize| &self.table[*at].site;
        !self.fenced.is_empty()
            && self.by_addr.get(&addr).is_some_and(|at| self.fenced.contains(site_of(at)))
    }

    /// Whether an engine of `site` says that it serves, fenced or not.
    pub(crate) fn answers(&self, site: SiteId) -> bool {
        self.of(site).any(Engine::is_up)
    }

    /// Whether an engine of `site` answers pings, even if it does not serve.
    pub(crate) fn is_pinged_back(&self, site: SiteId) -> bool {
        self.pinged().any(|engine| engine.site == site && !engine.is_missed)
    }

    /// Whether an engine of `site` serves and can commit, fenced or not.
    pub(crate) fn commits(&self, site: SiteId) -> bool {
        self.of(site).any(Engine::commits)
    }

    /// Whether an engine other than that at `addr` can commit, at the same site or at any.
    pub(crate) fn another_commits(&self, addr: SocketAddr, at_any_site: bool) -> bool {
        let site = self.by_addr.get(&addr).map(|at| self.table[*at].site);
        let mut others = self.table.iter().filter(|it| it.addr != addr && it.commits());
        others.any(|other| at_any_site || Some(other.site) == site)
    }

    /// Whether the engine at `addr` gets no traffic because it cannot commit.
    pub(crate) fn is_passed_over(&self, addr: SocketAddr) -> bool {
        let engine = self.by_addr.get(&addr).map(|at| &self.table[*at]);
        engine.is_some_and(|engine| engine.is_stuck && !engine.is_up())
    }

    /// Whether `site` is unfenced, and has a healthy engine.
    pub(crate) fn is_healthy(&self, site: SiteId) -> bool {
        !self.fenced.contains(&site) && self.of(site).any(Engine::is_up)
    }

    /// What each serving engine of `site` wants dropped.
    pub(crate) fn sheddings(&self, site: SiteId) -> impl Iterator<Item = Option<&Shedding>> {
        self.of(site).filter(|engine| engine.is_up()).map(|it| it.shedding.as_ref())
    }

    pub(crate) fn count_up(&self) -> usize {
        self.table.iter().filter(|engine| engine.is_up()).count()
    }

    fn of(&self, site: SiteId) -> impl Iterator<Item = &Engine> {
        self.by_site.get(&site).into_iter().flatten().map(|at| &self.table[*at])
    }

    /// Counts a datagram from `addr`; false when no engine of ours has this address.
    pub(crate) fn note_from(&mut self, addr: SocketAddr) -> bool {
        let Some(&position) = self.by_addr.get(&addr) else { return false };
        self.table[position].from_engine += 1;
        true
    }

    pub(crate) fn knows(&self, addr: SocketAddr) -> bool {
        self.by_addr.contains_key(&addr)
    }

    /// Takes a pong to the ping that left at `pinged_at`; the site of its engine, unless it is too
    /// late.
    pub(crate) fn note_pong(
        &mut self,
        now: Instant,
        addr: SocketAddr,
        pinged_at: Instant,
        pong: Pong,
    ) -> Option<SiteId> {
        let Pong { engine: id, serving, is_stuck, is_slow, shedding } = pong;
        let position = *self.by_addr.get(&addr)?;
        let engine = &mut self.table[position];
        let late = pinged_at > now
            || now.since(pinged_at) >= self.down_after
            || pinged_at < engine.ignore_before;
        if pinged_at <= now {
            self.answered_at = self.answered_at.max(Some(pinged_at));
        }
        if late {
            // A late pong proves no health, but it shows that the engine is only busy.
            if serving && pinged_at <= now {
                self.served_at = self.served_at.max(Some(pinged_at));
            }
            return None;
        }
        engine.id = Some(id);
        engine.is_silent = false;
        if let State::Up { proven_at } = engine.state {
            engine.widest_gap = engine.widest_gap.max(pinged_at.since(proven_at));
        }
        engine.state = match engine.state {
            State::Up { proven_at } | State::NotServing { proven_at } if proven_at > pinged_at => {
                return None;
            }
            State::Unknown | State::Up { .. } | State::NotServing { .. } | State::Down => {
                if serving {
                    State::Up { proven_at: pinged_at }
                } else {
                    State::NotServing { proven_at: pinged_at }
                }
            }
        };
        engine.shedding = shedding;
        engine.is_stuck = is_stuck;
        engine.is_slow = is_slow;
        if serving {
            self.served_at = Some(now);
        }
        Some(engine.site)
    }

    /// The sites with an engine that has left a ping unanswered since the last call.
    pub(crate) fn take_lossy(&mut self, ping_every: Duration) -> BTreeSet<SiteId> {
        let lossy = |engine: &mut Engine| {
            (std::mem::take(&mut engine.widest_gap) >= 2 * ping_every).then_some(engine.site)
        };
        self.table.iter_mut().filter_map(lossy).collect()
    }

    /// Whether an engine has served connections so lately that it may do so again in a moment.
    pub(crate) fn has_served_lately(&self, now: Instant) -> bool {
        self.served_at.is_some_and(|at| now.since(at) < STALL_MAX)
    }

    /// Whether an engine is briefly silent, or asks the other site after a pause or a start. That
    /// is how the last site looks when it is busiest, whereas one that has ended has a closed port.
    pub(crate) fn may_be_stalled(&self, now: Instant) -> bool {
        let may_run = |it: &Engine| {
            it.is_silent || matches!(it.state, State::NotServing { .. } | State::Unknown)
        };
        self.answered_at.is_some_and(|at| now.since(at) < STALL_MAX)
            && now.since(self.served_at.unwrap_or(self.started_at)) < RECOVERY_MAX
            && self.table.iter().any(may_run)
    }

    /// Whether this balancer is so new that an engine which has not answered may just be busy.
    pub(crate) fn may_answer_yet(&self, now: Instant) -> bool {
        now.since(self.started_at) < STALL_MAX
            && self.table.iter().any(|engine| engine.state == State::Unknown)
    }

    /// Whether nobody knows yet if `site` serves, as the first pings have not had their time.
    pub(crate) fn is_first_pong_due(&self, now: Instant, site: SiteId) -> bool {
        now.since(self.started_at) < self.down_after
            && !self.is_healthy(site)
            && self.table.iter().any(|engine| engine.site == site && engine.state == State::Unknown)
    }

    /// The operating system says that nobody listens there.
    pub(crate) fn note_unreachable(&mut self, now: Instant, addr: SocketAddr) {
        if let Some(&position) = self.by_addr.get(&addr) {
            self.table[position].state = State::Down;
            self.table[position].is_silent = false;
            self.table[position].ignore_before = now;
        }
    }

    /// Declares the silent ones down.
    pub(crate) fn expire(&mut self, now: Instant) {
        for engine in &mut self.table {
            match engine.state {
                State::Up { proven_at } | State::NotServing { proven_at }
                    if now >= proven_at + self.down_after =>
                {
                    (engine.state, engine.is_silent) = (State::Down, true);
                }
                State::Unknown | State::Up { .. } | State::NotServing { .. } | State::Down => {}
            }
        }
    }

    /// When the first of those that answered has been silent for too long.
    pub(crate) fn next_silence(&self) -> Option<Instant> {
        self.table
            .iter()
            .filter_map(|engine| match engine.state {
                State::Up { proven_at } | State::NotServing { proven_at } => {
                    Some(proven_at + self.down_after)
                }
                State::Unknown | State::Down => None,
            })
            .min()
    }

    pub(crate) fn pinged(&self) -> impl Iterator<Item = Pinged> + '_ {
        self.table.iter().map(|engine| {
            let is_missed = matches!(engine.state, State::Down | State::Unknown);
            Pinged { site: engine.site, addr: engine.addr, is_missed }
        })
    }

    pub(crate) fn sites(&self) -> impl Iterator<Item = SiteId> + '_ {
        self.by_site.keys().copied()
    }

    pub(crate) fn stats(&self) -> Vec<SiteStats> {
        let stats_of = |engine: &Engine| EngineStats {
            addr: engine.addr,
            engine: engine.id,
            health: match engine.state {
                State::Up { .. } => Health::Up,
                State::NotServing { .. } => Health::NotServing,
                State::Unknown | State::Down => Health::Down,
            },
            to_engine: engine.to_engine,
            from_engine: engine.from_engine,
        };
        self.by_site
            .iter()
            .map(|(&site, here)| SiteStats {
                site,
                engines: here
                    .iter()
                    .map(|&position| &self.table[position])
                    .inspect(|engine| debug_assert_eq!(engine.site, site))
                    .map(stats_of)
                    .collect(),
            })
            .collect()
    }
}

/// The lowest of several engines works the call. A key is a keyed hash, or comes in a token of
/// ours: nobody outside can aim many calls at one engine.
fn rank(engine: SocketAddr, call: CallKey) -> u64 {
    let mut hasher = SipHasher13::new_with_keys(0x7265_686f_6d65_0005, 0x6564_6765_0000_0006);
    hasher.write(&call.0);
    match engine.ip().to_canonical() {
        IpAddr::V4(ip) => hasher.write(&ip.octets()),
        IpAddr::V6(ip) => hasher.write(&ip.octets()),
    }
    hasher.write(&engine.port().to_be_bytes());
    hasher.finish()
}

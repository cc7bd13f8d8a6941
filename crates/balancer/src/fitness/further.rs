//! How an edge judges the further hosts that have a relay.
//!
//! An echo over the public path proves such a host's line, but only as far as the line of the edge
//! is proven too: the two may share a switch whose uplink has failed. The edges tell each other
//! their proofs. Unlike the line of an edge, one that was never proven gets no call.

use std::time::Duration;

use vocab::Instant;

use super::beacon::{Sighting, Signed as _, Stamp};
use super::line::{CLEAN_PERCENT, LOSSY_PERCENT, State};
use super::neighbour::Arrivals;
use super::responder::{Echo, Probe};
use super::table::grade_of;
use super::{
    EDGES, Fitness, Grade, Member, Output, Path, RelayAdvice, RelayChoice, RelayProof, Row, Times,
    peer_of,
};

#[derive(Debug)]
pub(super) struct Hosts {
    all: Vec<Host>,
    /// When the other edge has last told its proofs.
    told_at: Option<Instant>,
}

#[derive(Debug)]
struct Host {
    member: Member,
    public: Arrivals,
    private: Arrivals,
    echo: Option<Echo>,
    /// The newest proof by this edge.
    sighted_at: Option<Instant>,
    /// The newest proof by either edge.
    proven_at: Option<Instant>,
    /// Since when the host has been answering while an edge could have proven its line.
    provable_since: Instant,
    line: State,
}

/// What an edge knows of the lines from which the further hosts are probed.
#[derive(Clone, Copy)]
struct Probers {
    /// The newest proof of this edge's line.
    own_at: Option<Instant>,
    /// The newest proof of either edge's line.
    any_at: Option<Instant>,
    /// This edge's line loses no packets.
    is_clean: bool,
}

impl Hosts {
    pub(super) fn new(now: Instant, members: &[Member]) -> Self {
        Self { all: members.iter().map(|it| Host::new(now, it.clone())).collect(), told_at: None }
    }

    pub(super) fn sightings(&self) -> Vec<Sighting> {
        let of = |host: &Host| Some(Sighting { public: host.member.public, at: host.sighted_at? });
        self.all.iter().filter_map(of).collect()
    }

    pub(super) fn note_sightings(&mut self, now: Instant, sightings: &[Sighting]) {
        self.told_at = Some(now);
        for host in &mut self.all {
            let sighting = sightings.iter().find(|it| it.public == host.member.public);
            host.proven_at = host.proven_at.max(sighting.map(|it| it.at));
        }
    }
}

impl Host {
    fn new(now: Instant, member: Member) -> Self {
        Self {
            member,
            public: Arrivals::default(),
            private: Arrivals::default(),
            echo: None,
            sighted_at: None,
            proven_at: None,
            provable_since: now,
            line: State::Unproven,
        }
    }

    fn heard_at(&self) -> Option<Instant> {
        self.public.reception().at.max(self.private.reception().at)
    }

    fn judge(&mut self, now: Instant, probers: Probers, times: &Times, probation: Duration) {
        let is_fresh = |at: Option<Instant>| at.is_some_and(|at| now.since(at) < times.late);
        let echoed_at = self.public.reception().at;
        self.sighted_at = self.sighted_at.max(echoed_at.min(probers.own_at));
        self.proven_at = self.proven_at.max(self.sighted_at);
        let provable_at = self.heard_at().min(probers.any_at);
        if !is_fresh(provable_at) {
            self.provable_since = now;
        }
        let since = self.proven_at.map_or(self.provable_since, |at| at.max(self.provable_since));
        let lag = provable_at.map_or(Duration::ZERO, |at| at.since(since));
        let is_measured = probers.is_clean && is_fresh(echoed_at);
        let loss = if is_measured { loss_each_way(&self.public) } else { 0 };
        self.line = match self.line {
            _ if lag >= times.down => State::Down,
            State::Unproven | State::Down if !is_fresh(self.proven_at) => self.line,
            _ if loss >= LOSSY_PERCENT => State::Lossy,
            State::Lossy if loss > CLEAN_PERCENT => State::Lossy,
            State::Down | State::Lossy => State::Recovering { since: now },
            State::Recovering { since } if now.since(since) < probation => self.line,
            _ if lag >= times.late => State::Late,
            State::Unproven | State::Fit | State::Late | State::Recovering { .. } => State::Fit,
        };
    }
}

/// An echo has passed its path twice.
fn loss_each_way(echoes: &Arrivals) -> u8 {
    echoes.reception().loss_percent / 2
}

impl Fitness {
    /// Takes the addresses of the same further hosts. One that has moved needs a new proof.
    pub fn readdress_further(&mut self, members: Vec<Member>) {
        for (host, new) in self.further.all.iter_mut().zip(members) {
            if host.member.public != new.public || host.member.private != new.private {
                *host = Host::new(self.own.at, new);
            }
        }
    }

    /// Judges each further host anew, and sends it the next probes.
    pub(super) fn probe_further(&mut self) {
        if self.further.all.is_empty() {
            return;
        }
        let now = self.own.at;
        let probers = self.probers();
        let has_relief = EDGES.into_iter().any(|it| self.relay_proof(it) == RelayProof::Carries);
        for host in &mut self.further.all {
            if self.awake_at == now {
                host.provable_since = now;
            }
            host.judge(now, probers, &self.times, self.config.probation);
            let Member { name, public, private, .. } = &host.member;
            let stamp = Stamp { incarnation: self.own.incarnation, nanos: now.0 };
            let probe = Probe { to: name.clone(), stamp, number: self.own.number, has_relief };
            let bytes = probe.seal(now, &self.config.secret);
            for (path, to) in [(Path::Public, *public), (Path::Private, *private)] {
                self.outputs.push_back(Output::Send { path, to, bytes: bytes.clone() });
            }
        }
    }

    fn probers(&self) -> Probers {
        let me = self.config.me;
        let proven_at = |edge: usize| match self.lines[edge].state {
            State::Fit | State::Lossy | State::Recovering { .. } => self.lines[edge].proven_at,
            State::Unproven | State::Late | State::Down => None,
        };
        Probers {
            own_at: proven_at(me),
            any_at: proven_at(peer_of(me)).min(self.further.told_at).max(proven_at(me)),
            is_clean: self.loss_percent(me, Path::Public).is_some_and(|it| it <= CLEAN_PERCENT),
        }
    }

    pub(super) fn take_echo(&mut self, now: Instant, path: Path, echo: &Echo) {
        let Probe { to, stamp, number, .. } = &echo.probe;
        if !self.is_recent(now, *stamp) {
            return;
        }
        let Some(host) = self.further.all.iter_mut().find(|it| it.member.name == *to) else {
            return;
        };
        match path {
            Path::Public => host.public.note(now, stamp.incarnation, *number),
            Path::Private => host.private.note(now, stamp.incarnation, *number),
        };
        if host.echo.as_ref().is_none_or(|known| known.probe.number < *number) {
            host.echo = Some(echo.clone());
        }
    }

    /// The echo of a host that is not silent.
    fn echo_of<'a>(&self, host: &'a Host) -> Option<&'a Echo> {
        if self.is_within(host.heard_at(), self.times.silent) { host.echo.as_ref() } else { None }
    }

    pub(super) fn further_advice(&self) -> Vec<RelayAdvice> {
        self.further.all.iter().map(|host| self.advice_on_further(host)).collect()
    }

    fn advice_on_further(&self, host: &Host) -> RelayAdvice {
        // An edge that is cut off must not move calls to itself.
        let echo = if self.keeps_silent_relays() { host.echo.as_ref() } else { self.echo_of(host) };
        let serves = echo.and_then(|echo| Some(echo.relay? && !echo.drains));
        let proof = match (host.line, serves) {
            (State::Down | State::Lossy, _) | (_, Some(false)) => RelayProof::Fails,
            (State::Unproven, _) | (_, None) => RelayProof::None,
            (State::Fit | State::Late | State::Recovering { .. }, Some(true)) => {
                RelayProof::Carries
            }
        };
        let has_tap = self.echo_of(host).is_some_and(|echo| echo.tap == Some(true));
        let is_fit = has_tap && host.line == State::Fit && proof == RelayProof::Carries;
        let choice = if is_fit { RelayChoice::Usual } else { RelayChoice::Last };
        RelayAdvice { name: host.member.name.clone(), choice, proof }
    }

    pub(super) fn further_rows(&self) -> impl Iterator<Item = Row> {
        self.further.all.iter().map(|host| self.further_row(host))
    }

    fn further_row(&self, host: &Host) -> Row {
        let echo = self.echo_of(host);
        let line = match host.line {
            _ if echo.is_none() => Grade::Unknown,
            State::Unproven => Grade::Unknown,
            State::Fit => Grade::Fit,
            State::Late | State::Lossy | State::Recovering { .. } => Grade::Suspect,
            State::Down => Grade::Unfit,
        };
        // One edge cannot tell which end of a link has failed.
        let link = match host.private.reception().at {
            at if self.is_within(at, self.times.gone) => Grade::Fit,
            Some(_) if echo.is_some() => Grade::Suspect,
            Some(_) | None => Grade::Unknown,
        };
        let loss_beyond_own = |echoes: &Arrivals, path| {
            let own = self.loss_percent(self.config.me, path).unwrap_or(0);
            if own <= CLEAN_PERCENT { loss_each_way(echoes) } else { 0 }
        };
        Row {
            name: host.member.name.clone(),
            site: host.member.site,
            is_heard: echo.is_some(),
            holds_address: false,
            out_of_dns: false,
            misses_sip: false,
            starves: false,
            unprobed_trunks: Vec::new(),
            cut_trunks: Vec::new(),
            line,
            link,
            calls: Grade::Unknown,
            relay: grade_of(echo.and_then(|echo| echo.relay)),
            tap: grade_of(echo.and_then(|echo| echo.tap)),
            line_loss_percent: loss_beyond_own(&host.public, Path::Public),
            link_loss_percent: loss_beyond_own(&host.private, Path::Private),
        }
    }
}

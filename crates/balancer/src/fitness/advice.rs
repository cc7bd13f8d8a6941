//! What an edge tells the sites in its pings: which edge to send through, and which relay to use.

use std::net::SocketAddr;
use std::time::Duration;

use vocab::SiteId;
use wire::{choice, message};

use super::line::{CLEAN_PERCENT, LOSSY_PERCENT, State};
use super::{EDGES, Fitness, Path, Times, Verdict, lags, peer_of};

/// The advice names so many trunks that a host is cut from, so that a ping fits one packet.
const CUT_TRUNKS_MAX: usize = 32;
/// Within this time, the sites' pings have found each closed second flow, and have opened it anew.
const FLOWS_REOPEN_WITHIN: Duration = Duration::from_mins(1);

message! {
    /// The advice about all hosts with an edge or a relay. It is empty outside a deployment.
    #[derive(Clone, Debug, Default, PartialEq, Eq)]
    pub struct Advice {
        /// The advice about each host that has an edge.
        pub hosts: Vec<HostAdvice> = 1,
        /// One entry for each further host with a relay.
        pub further: Vec<RelayAdvice> = 2,
        /// The other host is confirmed to be gone, so the sites need not doubt.
        pub is_survivor: bool = 3,
        /// Nobody hears this host, so its site is to begin nothing by itself.
        pub is_isolated: bool = 4,
        /// A site that has had no ping for so long gives the edge up. An older edge leaves it zero.
        pub valid_for: Duration = 5,
        /// The link loses packets, so each order to a relay of the other site would wait for TCP.
        pub is_link_lossy: bool = 6,
        /// The edge hears neither its peer nor any SIP. This keeps a site isolated over a restart
        /// of its edge, which then knows no phone or trunk to probe.
        pub hears_nobody: bool = 7,
        /// The site that is to fall silent, so that the other one takes its calls over.
        pub starved_site: Option<SiteId> = 8,
        /// The edge knows of each takeover: it has heard its peer for a while, or that one starves.
        pub is_together: bool = 9,
        /// The site whose edge loses packets to all hosts, while the other edge does not.
        pub lossy_edge: Option<SiteId> = 10,
        /// The site that is about to stop, and is to give its calls to its backup site.
        pub stopping_site: Option<SiteId> = 11,
    }
}

message! {
    /// The advice about one relay.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct RelayAdvice {
        /// The name of the relay.
        pub name: String = 1,
        /// Whether new calls take the relay.
        pub choice: RelayChoice = 2,
        /// Whether running calls stay at the relay.
        pub proof: RelayProof = 3,
    }
}

message! {
    /// The advice about the edge and the relay of one host.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct HostAdvice {
        /// The name of the host's relay; `None` where the operator runs the relays.
        pub relay: Option<String> = 1,
        /// The address by which engines know the edge.
        pub edge: SocketAddr = 2,
        /// A peer at this IP address runs on the host itself, as the phones of a drill do.
        pub public: SocketAddr = 3,
        /// What may leave through the edge.
        pub edge_use: EdgeUse = 4,
        /// Whether new calls take the relay.
        pub relay_choice: RelayChoice = 5,
        /// Whether running calls stay at the relay.
        pub relay_proof: RelayProof = 6,
        /// The trunks whose calls are to use the other host's edge and relay.
        pub cut_trunks: Vec<SocketAddr> = 7,
        /// Whoever has a way through the other edge is to take it, while the rest stay at this one.
        pub is_left: bool = 8,
        /// The edge is left only because it is about to stop, so it still passes all messages.
        pub is_stopping: bool = 9,
    }
}

choice! {
    /// What may leave through an edge while there is a better one, the best first.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum EdgeUse {
        /// Any message may.
        #[default]
        All = 0,
        /// Only messages for peers that have their flow there, as a NAT admits no other edge.
        Flows = 1,
        /// Only messages for its connections, because the moving address is elsewhere.
        Connections = 2,
        /// No message would arrive.
        Nothing = 3,
    }
}

choice! {
    /// How willingly a new call takes a relay, the best first.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RelayChoice {
        /// The configuration decides.
        #[default]
        Usual = 0,
        /// The host has the phones' connections, so its death would take sound and signalling.
        Second = 1,
        /// The relay, its tap or its line is under suspicion.
        Last = 2,
    }
}

choice! {
    /// What is proven of the sound that passes a relay.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    pub enum RelayProof {
        /// Nothing is, so the engine's own probes decide.
        #[default]
        None = 0,
        /// The relay carries sound, even if the engine cannot reach it.
        Carries = 1,
        /// The relay carries no sound or choppy sound, or is about to stop, even if it answers.
        Fails = 2,
    }
}

impl Advice {
    /// For how long the edge and this advice count without a further ping.
    #[must_use]
    pub fn timeout(&self) -> Duration {
        if self.valid_for.is_zero() { Times::default().down } else { self.valid_for }
    }

    /// What is said of the relay that has this name.
    #[must_use]
    pub fn on_relay(&self, name: &str) -> Option<(RelayChoice, RelayProof)> {
        if let Some(host) = self.hosts.iter().find(|host| host.relay.as_deref() == Some(name)) {
            return Some((host.relay_choice, host.relay_proof));
        }
        let relay = self.further.iter().find(|relay| relay.name == name)?;
        Some((relay.choice, relay.proof))
    }
}

impl Fitness {
    pub(crate) fn advice(&self) -> Advice {
        Advice {
            hosts: EDGES.into_iter().filter_map(|edge| self.advice_on(edge)).collect(),
            further: self.further_advice(),
            is_survivor: self.is_confirmed_survivor(),
            is_isolated: false,
            hears_nobody: false,
            is_together: self.is_firmly(Verdict::Together)
                || self.starves_alone(peer_of(self.config.me)),
            starved_site: self.starved_site(),
            valid_for: self.times.down,
            is_link_lossy: self.link_loss_percent() >= LOSSY_PERCENT
                || self.loss_percent(self.config.me, Path::Private) >= Some(LOSSY_PERCENT),
            lossy_edge: self.lossy_edge(),
            stopping_site: self.stopping_site(),
        }
    }

    fn lossy_edge(&self) -> Option<SiteId> {
        for edge in EDGES {
            // An edge that reaches nobody has no loss.
            let own_loss = self.loss_percent(edge, Path::Private);
            let peer_loss = self.loss_percent(peer_of(edge), Path::Private);
            if own_loss > Some(CLEAN_PERCENT) && peer_loss <= Some(CLEAN_PERCENT) {
                return Some(self.config.members[edge].site);
            }
        }
        None
    }

    /// Site 1, while its host lacks CPU time and site 2 can serve. A starved site 2 goes on taking
    /// copies, because it usually runs no calls.
    fn starved_site(&self) -> Option<SiteId> {
        let [first, second] = EDGES;
        let members = &self.config.members;
        let has_backup = self.heard(second)?.traffic.serving().contains(&members[second].site);
        (has_backup && self.starves_alone(first)).then_some(members[first].site)
    }

    /// Whether the other host's relay can take the calls of this one's.
    #[must_use]
    pub fn can_drain(&self) -> bool {
        let me = self.config.me;
        self.relay_proof(peer_of(me)) == RelayProof::Carries && self.can_be_relieved(me)
    }

    fn advice_on(&self, edge: usize) -> Option<HostAdvice> {
        let member = &self.config.members[edge];
        let is_failing = self.has_lost_parties(edge) || self.is_left_for_loss(edge);
        Some(HostAdvice {
            relay: self.config.runs_relays.then(|| member.name.clone()),
            edge: member.edge?,
            public: member.public,
            edge_use: self.edge_use(edge),
            relay_choice: self.relay_choice(edge),
            relay_proof: self.relay_proof(edge),
            cut_trunks: self.cut_trunks(edge),
            is_left: !self.config.shares_address && is_failing || self.is_left_for_stop(edge),
            is_stopping: self.is_left_for_stop(edge) && !is_failing,
        })
    }

    /// Parties of a moving address follow that address, and need not be told of a stop.
    fn is_left_for_stop(&self, edge: usize) -> bool {
        !self.config.shares_address && self.stopping_at(edge).edge
    }

    /// Whether phones are to leave an edge whose line loses packets. They stay while their flows
    /// to the other edge may be closed, since no message at all would reach them there.
    fn is_left_for_loss(&self, edge: usize) -> bool {
        self.is_relieved_of_loss(edge) && self.has_open_flows(peer_of(edge))
    }

    /// Whether pings have kept the phones' NATs open towards an edge.
    pub(super) fn has_open_flows(&self, edge: usize) -> bool {
        !self.is_within(self.lines[edge].unpinged_at, FLOWS_REOPEN_WITHIN)
    }

    pub(super) fn cut_trunks(&self, member: usize) -> Vec<SocketAddr> {
        if !EDGES.contains(&member) || !self.can_take_parties(peer_of(member)) {
            return Vec::new();
        }
        // Without the link, this host's calls reach neither the edge nor the relay of the peer.
        let me = self.config.me;
        let linked_at = self.arrival(peer_of(me), me, Path::Private);
        if member == me && linked_at.is_some() && !self.is_within(linked_at, self.times.hiccup) {
            return Vec::new();
        }
        self.parties.cut_trunks(member == me).take(CUT_TRUNKS_MAX).collect()
    }

    fn can_take_parties(&self, edge: usize) -> bool {
        self.heard(edge).is_some_and(|report| !report.parts.is_cut_from_parties)
            && self.lines[edge].state != State::Down
    }

    /// Whether the parties that an edge misses answer its peer.
    fn has_lost_parties(&self, edge: usize) -> bool {
        self.report(edge).is_some_and(|report| report.parts.is_cut_from_parties)
            && self.can_take_parties(peer_of(edge))
    }

    fn edge_use(&self, edge: usize) -> EdgeUse {
        match self.lines[edge].state {
            State::Down => EdgeUse::Nothing,
            _ if self.has_lost_address(edge) => EdgeUse::Connections,
            _ if self.has_lost_parties(edge) || self.is_left_for_stop(edge) => EdgeUse::Flows,
            State::Late | State::Lossy => EdgeUse::Flows,
            State::Unproven | State::Fit | State::Recovering { .. } => EdgeUse::All,
        }
    }

    fn relay_choice(&self, edge: usize) -> RelayChoice {
        // Nothing speaks against a host whose first beacon has not arrived yet.
        let Some(report) = self.report(edge) else { return RelayChoice::Usual };
        // The tap runs in the edge's process, and falls silent with it.
        let is_suspect = self.heard(edge).is_none()
            || report.parts.drains
            || self.has_lost_parties(edge)
            || self.starves_alone(edge)
            || report.parts.tap == Some(false)
            || report.parts.relay == Some(false)
            || !matches!(self.lines[edge].state, State::Unproven | State::Fit);
        // A provider that moves the address cuts phones off for a while, as a lost connection does.
        let has_connections =
            (self.config.has_listeners || self.config.moves) && self.holder() == Some(edge);
        if is_suspect {
            RelayChoice::Last
        } else if has_connections {
            RelayChoice::Second
        } else {
            RelayChoice::Usual
        }
    }

    /// Whether calls are to leave the relay beside a lost edge, because nobody watches its line.
    /// They stay if phones may depend on that edge, since no re-INVITE would reach those.
    fn leaves_unwatched_relay(&self, edge: usize) -> bool {
        let me = self.config.me;
        if edge == me {
            return false;
        }
        let Some(report) = self.report(edge) else { return false };
        let held_address = self.config.shares_address
            && !lags(report.traffic.sip_at, Some(report.at), self.times.settled);
        // Only BGP takes phones on UDP to the other edge at once.
        let has_phones = report.traffic.has_connections
            || (report.parts.leads || held_address) && report.parts.bgp.is_none();
        !has_phones
            && self.is_firmly(Verdict::Survivor)
            && self.relay_proof(me) == RelayProof::Carries
    }

    pub(super) fn relay_proof(&self, edge: usize) -> RelayProof {
        let report = if self.keeps_silent_relays() { self.report(edge) } else { self.heard(edge) };
        let drains = report.is_some_and(|report| report.parts.drains);
        if drains
            || self.has_lost_parties(edge)
            || self.starves_alone(edge)
            || self.leaves_unwatched_relay(edge)
        {
            return RelayProof::Fails;
        }
        let answers = report.and_then(|report| report.parts.relay);
        match (self.lines[edge].state, answers) {
            (State::Lossy, Some(true)) if !self.is_relieved_of_loss(edge) => RelayProof::Carries,
            (State::Down | State::Lossy, _) | (_, Some(false)) => RelayProof::Fails,
            (State::Unproven, _) | (_, None) => RelayProof::None,
            (State::Fit | State::Late | State::Recovering { .. }, Some(true)) => {
                RelayProof::Carries
            }
        }
    }
}

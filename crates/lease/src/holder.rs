//! A site's part: it claims and holds leases, and votes on the claims of the other site.
//!
//! A site acts without a lease in three cases. If it and the witness have recorded the other site's
//! absence, the witness refuses that site, so this is still safe. If the witness is away, or the
//! operator has commanded a takeover, a partition can make both sites act.

use std::collections::VecDeque;

use vocab::Instant;

use crate::votes::Votes;
use crate::{Epoch, PeerState, Reply, Request, Site, Stamp, Timing, Voter};

/// What a [`Holder`] is made of.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// The site of this process.
    pub site: Site,
    /// A number that differs from that of each earlier start.
    pub incarnation: u64,
    /// Whether the deployment has a witness.
    pub has_witness: bool,
    /// The durations of the protocol.
    pub timing: Timing,
}

/// What happens to a [`Holder`].
#[derive(Clone, Copy, Debug)]
pub enum Input {
    /// The time of [`Output::Timeout`] has come.
    Timeout,
    /// A request of the other site has arrived.
    Request(Request),
    /// A voter has answered.
    Reply(Voter, Reply),
    /// Whether this site has its calls and copies, and can work on them. It starts with `false`.
    Ready(bool),
    /// This site gives the calls of a home site to the other site.
    HandOver(Site),
    /// The other site has returned and has fetched its copies, so it may take over again.
    PeerCaughtUp,
    /// SIP reaches this site. While the witness is away, it then takes over from a silent peer.
    SipArrived,
    /// The operator vouches that the other site is down, and commands a takeover.
    TakeOverByCommand,
}

/// What a [`Holder`] asks of its caller.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Output {
    /// Send a request to a voter.
    Request(Voter, Request),
    /// Send a reply to the other site.
    Reply(Reply),
    /// Nothing more is to be done until this time, or until the next input.
    Timeout(Instant),
}

/// The newest reply of one voter.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Answered {
    /// When the request of that reply was sent.
    pub(crate) asked_at: Instant,
    pub(crate) echo: Stamp,
}

/// What this site and the witness have recorded about the other site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PeerRecord {
    None,
    Absent,
    /// This site has dropped the record at that time, and waits for the witness to do so too.
    Clearing(Instant),
}

/// The lease of one site. Call [`Holder::poll_output`] after each input until it gives a timeout.
#[derive(Clone, Debug)]
pub struct Holder {
    site: Site,
    has_witness: bool,
    pub(crate) votes: Votes,
    is_ready: bool,
    /// For each home site, the epoch of the newest lease and its end.
    pub(crate) leases: [Option<(Epoch, Instant)>; 2],
    pub(crate) answered: [Option<Answered>; 2],
    pub(crate) peer_record: PeerRecord,
    /// From when the witness counts as silent, unless it answers again.
    pub(crate) witness_silent_from: Instant,
    /// Both sites have missed the witness, and it has not answered this site since.
    is_witness_away: bool,
    /// For each home site, the epoch that the operator's command began, until it gets a lease.
    commanded: [Option<Epoch>; 2],
    /// The end of [`Timing::settle`].
    takes_over_from: Instant,
    pub(crate) asks_at: Instant,
    outputs: VecDeque<Output>,
}

impl Holder {
    /// A site that has just started.
    #[must_use]
    pub fn new(now: Instant, config: Config) -> Self {
        let votes = Votes::new(now, config.timing, config.incarnation);
        Self {
            site: config.site,
            has_witness: config.has_witness,
            witness_silent_from: votes.votes_from,
            votes,
            is_ready: false,
            leases: [None; 2],
            answered: [None; 2],
            peer_record: PeerRecord::None,
            is_witness_away: !config.has_witness,
            commanded: [None; 2],
            takes_over_from: now,
            asks_at: now,
            outputs: VecDeque::new(),
        }
    }

    /// The epoch in which this site may act in the calls of `home`. Ask before every output.
    #[must_use]
    pub fn acting_epoch(&self, now: Instant, home: Site) -> Option<Epoch> {
        let epoch = self.votes.epochs[home];
        let has_lease = self.leases[home].is_some_and(|(of, until)| of == epoch && now < until);
        let needs_none = self.peer_record == PeerRecord::Absent
            || self.is_witness_away
            || self.commanded[home] == Some(epoch);
        (self.claim(now, home) == Some(epoch) && (has_lease || needs_none)).then_some(epoch)
    }

    /// The newest epoch of the calls of `home` that this site knows. It names their owner.
    #[must_use]
    pub fn known_epoch(&self, home: Site) -> Epoch {
        self.votes.epochs[home]
    }

    /// Whether the witness is on record as away, so that a partition can split calls.
    #[must_use]
    pub fn is_witness_away(&self) -> bool {
        self.is_witness_away
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Timeout if now >= self.asks_at => self.ask(now),
            Input::Timeout => {}
            Input::Request(request) => self.handle_request(now, &request),
            Input::Reply(voter, reply) => self.handle_reply(now, voter, &reply),
            Input::Ready(is_ready) => self.is_ready = is_ready,
            Input::HandOver(home) => {
                if self.votes.owner(home) == self.site {
                    self.votes.epochs[home] = self.votes.epochs[home].next();
                }
            }
            Input::PeerCaughtUp => {
                if self.peer_record == PeerRecord::Absent {
                    self.peer_record = PeerRecord::Clearing(now);
                }
            }
            Input::SipArrived => {
                if self.is_witness_away && self.votes.is_silent(now, self.site.other()) {
                    self.take_over_alone(now);
                }
            }
            Input::TakeOverByCommand => self.commanded = self.take_over_alone(now),
        }
    }

    /// Returns the next thing to do.
    pub fn poll_output(&mut self) -> Output {
        self.outputs.pop_front().unwrap_or(Output::Timeout(self.asks_at))
    }

    /// The epoch for which this site votes for itself: the present one if it owns the calls, and
    /// otherwise the next one, for a takeover.
    fn claim(&self, now: Instant, home: Site) -> Option<Epoch> {
        let has_waited = now >= self.votes.votes_from;
        if !self.is_ready || !has_waited || !self.votes.is_free_for(now, home, self.site) {
            return None;
        }
        let epoch = self.votes.epochs[home];
        Some(if epoch.owner(home) == self.site { epoch } else { epoch.next() })
    }

    /// The claim that is sent. A site that has just handed calls over does not claim them back.
    fn sent_claim(&self, now: Instant, home: Site) -> Option<Epoch> {
        let is_owner = self.votes.owner(home) == self.site;
        let has_left = self.leases[home].is_none_or(|(_, until)| now >= until);
        self.claim(now, home).filter(|_| is_owner || has_left && now >= self.takes_over_from)
    }

    /// Begins the epochs that this site claims, without a second vote, and returns them.
    fn take_over_alone(&mut self, now: Instant) -> [Option<Epoch>; 2] {
        let claims = Site::BOTH.map(|home| self.claim(now, home));
        self.votes.learn(claims.map(Option::unwrap_or_default));
        claims
    }

    fn ask(&mut self, now: Instant) {
        self.asks_at = now + self.votes.timing.renew_every;
        let peer = match self.peer_record {
            PeerRecord::None if self.votes.is_silent(now, self.site.other()) => PeerState::Silent,
            PeerRecord::None => PeerState::Present,
            PeerRecord::Absent => PeerState::Absent,
            PeerRecord::Clearing(_) => PeerState::Returned,
        };
        let witness = self.has_witness.then_some(Voter::Witness);
        for voter in [Voter::Peer].into_iter().chain(witness) {
            let request = Request {
                from: self.site,
                sent: self.votes.stamp(now),
                echo: self.answered[voter as usize].map(|answered| answered.echo),
                epochs: self.votes.epochs,
                claims: Site::BOTH.map(|home| self.sent_claim(now, home)),
                peer,
                misses_witness: now >= self.witness_silent_from,
            };
            self.outputs.push_back(Output::Request(voter, request));
        }
    }

    fn handle_request(&mut self, now: Instant, request: &Request) {
        let mut grants = [None; 2];
        if self.votes.accept(now, request) {
            self.is_witness_away |= request.misses_witness && now >= self.witness_silent_from;
            grants = Site::BOTH.map(|home| self.vote(now, home, request));
        }
        self.outputs.push_back(Output::Reply(self.votes.reply(now, request, grants)));
    }

    fn vote(&mut self, now: Instant, home: Site, request: &Request) -> Option<Epoch> {
        let keeps_calls = self.is_ready && self.votes.owner(home) == self.site;
        if keeps_calls || now < self.votes.votes_from {
            return None;
        }
        self.votes.promise(now, home, request)
    }

    fn handle_reply(&mut self, now: Instant, voter: Voter, reply: &Reply) {
        self.votes.learn(reply.epochs);
        let asked_at = reply.request.at;
        let until = asked_at + self.votes.timing.lease;
        let answered = &mut self.answered[voter as usize];
        let is_overtaken = answered.is_some_and(|newest| newest.asked_at >= asked_at);
        if reply.request.incarnation != self.votes.incarnation || now >= until || is_overtaken {
            return;
        }
        let before = answered.replace(Answered { asked_at, echo: reply.sent });
        for home in Site::BOTH {
            if let Some(epoch) = reply.grants[home] {
                self.leases[home] = self.leases[home].max(Some((epoch, until)));
                self.commanded[home] = None;
            }
        }
        if voter == Voter::Witness {
            if before.is_none_or(|it| now.since(it.asked_at) > self.votes.timing.lease / 2) {
                self.takes_over_from = now + self.votes.timing.settle;
            }
            self.witness_silent_from = now + self.votes.timing.takeover_after;
            self.is_witness_away = false;
            self.follow_record(asked_at, reply.is_peer_absent);
        }
    }

    /// Follows what the witness says of its record, in the reply to a request sent at `asked_at`.
    fn follow_record(&mut self, asked_at: Instant, is_peer_absent: bool) {
        self.peer_record = match self.peer_record {
            // Before that time, an earlier process's request to clear the record may still count.
            PeerRecord::None if is_peer_absent && asked_at >= self.votes.votes_from => {
                PeerRecord::Absent
            }
            PeerRecord::Clearing(since) if !is_peer_absent && asked_at > since => PeerRecord::None,
            unchanged => unchanged,
        };
    }
}

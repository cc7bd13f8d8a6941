//! A site's part: it claims and holds leases, and votes on the claims of the other site.
//!
//! A site acts without a lease in three cases. If it and the witness have recorded the other site's
//! absence, the witness refuses that site, so this is still safe. If the witness is away, or the
//! operator has commanded a takeover, a partition can make both sites act.
//!
//! A site gives its vote only to the other site's claim on that site's own calls. So a takeover
//! needs the witness, and a site that restarts can renew its own lease at once.

use std::collections::VecDeque;

use vocab::Instant;

use crate::votes::Votes;
use crate::{Epoch, Message, PeerState, Reply, Request, Site, Stamp, Timing, Voter};

/// What a [`Holder`] is made of.
#[derive(Clone, Copy, Debug)]
pub struct Config {
    /// The site of this process.
    pub site: Site,
    /// A number that differs from that of each earlier start.
    pub incarnation: u64,
    /// Whether the deployment has a witness.
    pub has_witness: bool,
    /// Whether the site has no other holder. One of several gives no vote to the other site,
    /// because the rest would not know of its promise.
    pub is_sole: bool,
    /// The durations of the protocol.
    pub timing: Timing,
}

/// What happens to a [`Holder`].
#[derive(Clone, Copy, Debug)]
pub enum Input {
    /// The site is to ask both voters now. It has to do so several times within a lease.
    Ask,
    /// A message has arrived. One for another receiver is ignored.
    Message(Message),
    /// This site gives the calls of a home site to the other site.
    HandOver(Site),
    /// The other site has returned and has fetched its copies, so it may take over again.
    PeerCaughtUp,
    /// The edges have given the other site up. While the witness is away, this one then takes over
    /// if that site is silent.
    PeerGivenUp,
    /// The operator vouches that the other site is down, and commands a takeover.
    TakeOverByCommand,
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

/// The lease of one site. Drain [`Holder::poll_output`] after each input.
#[derive(Clone, Debug)]
pub struct Holder {
    config: Config,
    pub(crate) votes: Votes,
    /// For each home site, the epoch of the newest lease and its end.
    pub(crate) leases: [Option<(Epoch, Instant)>; 2],
    pub(crate) answered: [Option<Answered>; 2],
    pub(crate) peer_record: PeerRecord,
    /// From when the witness counts as silent, unless it answers again.
    pub(crate) witness_silent_from: Instant,
    /// Both sites have missed the witness, and it has not answered this site since.
    is_witness_away: bool,
    /// The witness's last reply said that it hears the other site.
    witness_hears_peer: bool,
    /// Until then this site claims no calls that it does not own. See [`Timing::settle`].
    takes_over_from: Instant,
    outputs: VecDeque<Message>,
}

impl Holder {
    /// A site that has just started.
    #[must_use]
    pub fn new(now: Instant, config: Config) -> Self {
        let votes = Votes::new(now, config.timing, config.incarnation);
        Self {
            config,
            witness_silent_from: votes.votes_from,
            votes,
            leases: [None; 2],
            answered: [None; 2],
            peer_record: PeerRecord::None,
            is_witness_away: !config.has_witness,
            witness_hears_peer: false,
            takes_over_from: now,
            outputs: VecDeque::new(),
        }
    }

    /// The site of this holder.
    #[must_use]
    pub fn site(&self) -> Site {
        self.config.site
    }

    /// Whether this site may act in the calls of `home`. Ask before every step of such a call.
    #[must_use]
    pub fn may_act(&self, now: Instant, home: Site) -> bool {
        let epoch = self.votes.epochs[home];
        let has_lease = self.leases[home].is_some_and(|(of, until)| of == epoch && now < until);
        self.claim(now, home) == Some(epoch) && (has_lease || self.needs_no_vote())
    }

    /// Whether this site goes on without the other two voters, because one of them is on record as
    /// away.
    #[must_use]
    pub fn needs_no_vote(&self) -> bool {
        self.peer_record == PeerRecord::Absent || self.is_witness_away
    }

    /// Whether the witness is on record as away, so that a partition can split calls.
    #[must_use]
    pub fn is_witness_away(&self) -> bool {
        self.is_witness_away
    }

    /// Whether this site or the witness hears the other site.
    #[must_use]
    pub fn is_peer_heard(&self, now: Instant) -> bool {
        self.has_peer_answered(now) || self.witness_hears_peer && now < self.witness_silent_from
    }

    fn has_peer_answered(&self, now: Instant) -> bool {
        let newest = self.answered[Voter::Peer as usize];
        newest.is_some_and(|it| now.since(it.asked_at) < self.votes.timing.lease)
    }

    /// Takes one input.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Ask => self.ask(now),
            Input::Message(message) if message.receiver() != Some(self.site()) => {}
            Input::Message(Message::Request { request, .. }) => self.handle_request(now, &request),
            Input::Message(Message::Reply { voter, reply, .. }) => {
                self.handle_reply(now, voter, &reply);
            }
            Input::HandOver(home) => {
                if self.votes.owner(home) == self.site() {
                    self.votes.epochs[home] = self.votes.epochs[home].next();
                }
                // A site that gives its own calls up must not win them back from its successor.
                if home == self.site() {
                    self.takes_over_from = now + self.votes.timing.settle;
                }
            }
            Input::PeerCaughtUp => {
                if self.peer_record == PeerRecord::Absent {
                    self.peer_record = PeerRecord::Clearing(now);
                }
            }
            Input::PeerGivenUp if self.is_witness_away => self.take_over_alone(now),
            Input::PeerGivenUp => {}
            Input::TakeOverByCommand => self.take_over_alone(now),
        }
    }

    /// Returns the next message to send.
    pub fn poll_output(&mut self) -> Option<Message> {
        self.outputs.pop_front()
    }

    /// The epoch for which this site votes for itself: the present one if it owns the calls, and
    /// otherwise the next one, for a takeover.
    fn claim(&self, now: Instant, home: Site) -> Option<Epoch> {
        let site = self.site();
        let is_free = now >= self.votes.votes_from && self.votes.is_free_for(now, home, site);
        if home != site && !is_free {
            return None;
        }
        let epoch = self.votes.epochs[home];
        Some(if epoch.owner(home) == site { epoch } else { epoch.next() })
    }

    /// The claim that is sent. A site that has just handed calls over does not claim them back.
    fn sent_claim(&self, now: Instant, home: Site) -> Option<Epoch> {
        let is_owner = self.votes.owner(home) == self.site();
        let has_left = self.leases[home].is_none_or(|(_, until)| now >= until);
        if !is_owner && (!has_left || now < self.takes_over_from) {
            return None;
        }
        self.claim(now, home)
    }

    /// Takes all calls from a silent peer without a second vote. The record of its absence keeps
    /// this site in charge when the witness returns.
    fn take_over_alone(&mut self, now: Instant) {
        if self.votes.is_silent(now, self.site().other()) && !self.has_peer_answered(now) {
            self.votes.learn(Site::BOTH.map(|home| self.claim(now, home).unwrap_or_default()));
            self.peer_record = PeerRecord::Absent;
        }
    }

    fn ask(&mut self, now: Instant) {
        let peer = match self.peer_record {
            PeerRecord::None if self.votes.is_silent(now, self.site().other()) => PeerState::Silent,
            PeerRecord::None => PeerState::Present,
            PeerRecord::Absent => PeerState::Absent,
            PeerRecord::Clearing(_) => PeerState::Returned,
        };
        let witness = self.config.has_witness.then_some(Voter::Witness);
        for voter in [Voter::Peer].into_iter().chain(witness) {
            let request = Request {
                from: self.site(),
                sent: self.votes.stamp(now),
                echo: self.answered[voter as usize].map(|answered| answered.echo),
                epochs: self.votes.epochs,
                claims: Site::BOTH.map(|home| self.sent_claim(now, home)),
                peer,
            };
            self.outputs.push_back(Message::Request { voter, request });
        }
    }

    fn handle_request(&mut self, now: Instant, request: &Request) {
        if self.votes.is_overtaken(request) {
            return;
        }
        let peer = request.from;
        let mut grants = [None; 2];
        if self.votes.accept(now, request) {
            let may_vote = self.config.is_sole && now >= self.votes.votes_from;
            if may_vote && self.votes.owner(peer) == peer {
                grants[peer] = self.votes.promise(now, peer, request);
            }
        }
        let misses_witness = now >= self.witness_silent_from;
        let reply = Reply { misses_witness, ..self.votes.reply(now, request, grants) };
        self.outputs.push_back(Message::Reply { to: peer, voter: Voter::Peer, reply });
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
            }
        }
        self.is_witness_away |= reply.misses_witness && now >= self.witness_silent_from;
        if voter == Voter::Witness {
            if before.is_none_or(|it| now.since(it.asked_at) > self.votes.timing.lease / 2) {
                self.takes_over_from = now + self.votes.timing.settle;
            }
            self.witness_silent_from = now + self.votes.timing.takeover_after;
            self.is_witness_away = false;
            self.witness_hears_peer = reply.is_peer_heard;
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

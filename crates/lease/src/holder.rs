//! A site's part: it claims and holds leases, and votes on the claims of the other site.
//!
//! A site acts without a lease in three cases. If it and the witness have recorded the other site's
//! absence, the witness refuses that site, so this is still safe. If the witness is away, or the
//! operator has commanded a takeover, a partition can make both sites act.
//!
//! A site gives its vote only to the other site's claim on that site's own calls. So a takeover
//! needs the witness, and a site that restarts can renew its own lease at once.
//!
//! A site of several hosts has a holder in each engine, and any of them can clear the record of an
//! absence. So each relies on that record only as long as [`Input::Siblings`] allows it.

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
    Ask {
        /// The other site runs and has fetched its copies, so a record of its absence is cleared.
        has_peer_caught_up: bool,
    },
    /// A message has arrived. One for another receiver is ignored.
    Message(Message),
    /// This site gives the calls of a home site to the other site.
    HandOver(Site),
    /// News of the holders in the other engines of this site. A holder that is not the site's only
    /// one must get this input several times within a lease, or it forgets the record.
    Siblings {
        /// Another holder may be clearing the record of the other site's absence. This holder then
        /// forgets the record, and believes it again only if the witness still has it later.
        may_clear_record: bool,
    },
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

/// The lease of one site. Drain [`Holder::poll_output`] after each input.
#[derive(Clone, Debug)]
pub struct Holder {
    config: Config,
    pub(crate) votes: Votes,
    /// For each home site, the epoch of the newest lease and its end.
    pub(crate) leases: [Option<(Epoch, Instant)>; 2],
    pub(crate) answered: [Option<Answered>; 2],
    /// The other site is on record as absent, so this one acts without a lease.
    pub(crate) has_record: bool,
    /// The witness's last reply said that it has that record.
    pub(crate) witness_has_record: bool,
    /// The witness's record is believed only in replies to requests from this time on, because an
    /// earlier request to clear the record may still be under way.
    pub(crate) believes_record_from: Instant,
    /// When this holder last had [`Input::Siblings`].
    pub(crate) siblings_seen_at: Instant,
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
            believes_record_from: votes.votes_from,
            votes,
            leases: [None; 2],
            answered: [None; 2],
            has_record: false,
            witness_has_record: false,
            siblings_seen_at: now,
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
        self.claim(now, home) == Some(epoch) && (has_lease || self.needs_no_vote(now))
    }

    /// Whether this site goes on without the other two voters, because one of them is on record as
    /// away.
    #[must_use]
    pub fn needs_no_vote(&self, now: Instant) -> bool {
        self.has_record && !self.has_lost_siblings(now) || self.is_witness_away
    }

    fn has_lost_siblings(&self, now: Instant) -> bool {
        !self.config.is_sole && now.since(self.siblings_seen_at) >= self.votes.timing.lease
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
        if self.has_lost_siblings(now) {
            self.forget_record(now);
        }
        match input {
            Input::Ask { has_peer_caught_up } => self.ask(now, has_peer_caught_up),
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
            Input::Siblings { may_clear_record } => {
                self.siblings_seen_at = now;
                if may_clear_record {
                    self.forget_record(now);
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
            self.has_record = true;
        }
    }

    fn forget_record(&mut self, now: Instant) {
        self.has_record = false;
        self.believes_record_from = self.believes_record_from.max(now + self.votes.timing.lease);
    }

    fn ask(&mut self, now: Instant, has_peer_caught_up: bool) {
        let peer = if has_peer_caught_up && (self.has_record || self.witness_has_record) {
            self.forget_record(now);
            PeerState::Returned
        } else if self.has_record {
            PeerState::Absent
        } else if self.votes.is_silent(now, self.site().other()) {
            PeerState::Silent
        } else {
            PeerState::Present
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
            if before.is_none_or(|it| asked_at.since(it.asked_at) > self.votes.timing.settle) {
                self.takes_over_from = now + self.votes.timing.settle;
            }
            self.witness_silent_from = now + self.votes.timing.takeover_after;
            self.is_witness_away = false;
            self.witness_hears_peer = reply.is_peer_heard;
            self.witness_has_record = reply.is_peer_absent;
            self.has_record |= reply.is_peer_absent && asked_at >= self.believes_record_from;
        }
    }
}

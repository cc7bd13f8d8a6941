//! The third voter, which holds no lease and only answers requests.

use vocab::Instant;

use crate::votes::Votes;
use crate::{Epoch, Message, PeerState, Reply, Request, Site, Timing, Voter};

/// The witness. It stores nothing, and learns the epochs and records from the sites at each start.
#[derive(Clone, Debug)]
pub struct Witness {
    pub(crate) votes: Votes,
    /// The sites that have reported since the start's wait has ended.
    pub(crate) has_reported: [bool; 2],
    /// The sites that are on record as absent. The other site acts without a lease meanwhile.
    pub(crate) is_absent: [bool; 2],
}

impl Witness {
    /// A witness that has just started. `incarnation` must differ from that of each earlier start.
    #[must_use]
    pub fn new(now: Instant, timing: Timing, incarnation: u64) -> Self {
        let votes = Votes::new(now, timing, incarnation);
        Self { votes, has_reported: [false; 2], is_absent: [false; 2] }
    }

    /// Takes a message, and returns the reply that is to be sent, if there is one.
    pub fn answer(&mut self, now: Instant, message: &Message) -> Option<Message> {
        let Message::Request { voter: Voter::Witness, request } = message else { return None };
        if self.votes.is_overtaken(request) {
            return None;
        }
        let mut grants = [None; 2];
        if self.votes.accept(now, request) {
            // An earlier request may be older than a record that the previous process confirmed.
            let is_after_wait = request.echo.is_some_and(|echo| echo.at >= self.votes.votes_from);
            self.has_reported[request.from] |= is_after_wait;
            grants = Site::BOTH.map(|home| self.vote(now, home, request));
            self.record(now, request, grants);
        }
        let peer = request.from.other();
        let reply = Reply {
            is_peer_absent: self.is_absent[peer],
            is_peer_heard: self.votes.is_heard(now, peer),
            ..self.votes.reply(now, request, grants)
        };
        Some(Message::Reply { to: request.from, voter: Voter::Witness, reply })
    }

    fn vote(&mut self, now: Instant, home: Site, request: &Request) -> Option<Epoch> {
        if self.is_absent[request.from] {
            return None;
        }
        if self.has_reported == [true; 2] {
            return self.votes.promise(now, home, request);
        }
        // The vote is kept for the present owner, or the other site could win the first one.
        if self.votes.owner(home) == request.from {
            self.votes.promise(now, home, request);
        }
        None
    }

    fn record(&mut self, now: Instant, request: &Request, grants: [Option<Epoch>; 2]) {
        let peer = request.from.other();
        match request.peer {
            PeerState::Present => {}
            PeerState::Silent => {
                let holds_all = grants.iter().all(Option::is_some);
                self.is_absent[peer] |= holds_all && self.votes.is_silent(now, peer);
            }
            PeerState::Absent => self.is_absent[peer] = true,
            PeerState::Returned => self.is_absent[peer] = false,
        }
    }
}

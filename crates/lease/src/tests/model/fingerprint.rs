//! Reduces a world to what can still influence it, so that the number of states is finite.
//!
//! Each time becomes its distance from the present time of its own clock. Distances at which the
//! code no longer tells times apart become equal.

use std::hash::{Hash, Hasher};

use super::*;
use crate::votes::Votes;

/// The ticks until a time in the future, or 0 if it has come.
fn ticks_until(now: Instant, time: Instant) -> u64 {
    time.since(now).as_secs()
}

impl World {
    fn votes(&self, end: End) -> &Votes {
        end.map_or(&self.witness.votes, |site| &self.sites[site].votes)
    }

    /// The age of a stamp of `end` in ticks; `None` if it has reached `limit`, or is of an earlier
    /// process.
    fn age(&self, end: End, stamp: Stamp, limit: u64) -> Option<u64> {
        let age = self.now(end).since(stamp.at).as_secs();
        (stamp.incarnation == self.votes(end).incarnation && age < limit).then_some(age)
    }

    fn lease_ticks(&self) -> u64 {
        self.witness.votes.timing.lease.as_secs()
    }

    /// Only a recent echo counts. The witness also compares it with the end of its wait.
    fn echo(&self, voter: End, echo: Option<Stamp>) -> Option<(u64, bool)> {
        let age = self.age(voter, echo?, self.witness.votes.timing.echo_max().as_secs() + 1)?;
        Some((age, echo?.at >= self.votes(voter).votes_from))
    }

    fn hash_votes<H: Hasher>(&self, end: End, state: &mut H) {
        let (now, votes) = (self.now(end), self.votes(end));
        (ticks_until(now, votes.votes_from), votes.epochs).hash(state);
        for site in Site::BOTH {
            let promise = votes.promises[site].filter(|promise| now < promise.until);
            promise.map(|it| (it.epoch, ticks_until(now, it.until))).hash(state);
            if Some(site) != end {
                ticks_until(now, votes.silent_from[site]).hash(state);
            }
        }
    }

    fn hash_site<H: Hasher>(&self, site: Site, state: &mut H) {
        let (now, holder) = (self.now(Some(site)), &self.sites[site]);
        let leases = holder.leases.map(|lease| {
            lease.filter(|(_, until)| now < *until).map(|(of, until)| (of, ticks_until(now, until)))
        });
        (leases, ticks_until(now, holder.witness_silent_from)).hash(state);
        (now >= self.asks_at[site], holder.is_witness_away()).hash(state);
        (holder.has_record, holder.witness_has_record).hash(state);
        ticks_until(now, holder.believes_record_from).hash(state);
        for (voter, answered) in [Some(site.other()), W].into_iter().zip(holder.answered) {
            self.echo(voter, answered.map(|it| it.echo)).hash(state);
        }
    }

    /// A site asks once in a tick, so only a message that is under way can be overtaken.
    fn hash_message<H: Hasher>(&self, message: &Message, state: &mut H) {
        let end_of = |site: Site, voter| (voter == Voter::Peer).then(|| site.other());
        match *message {
            Message::Request { voter, request } => {
                let Request { from, sent, epochs, claims, peer, echo } = request;
                let to = end_of(from, voter);
                (0, voter, from, epochs).hash(state);
                self.hash_request_stamp(from, voter, sent, state);
                let newest = self.votes(to).newest[from];
                let is_overtaken =
                    newest.is_some_and(|it| it.incarnation == sent.incarnation && it.at >= sent.at);
                let is_of_this_process = sent.incarnation == self.votes(Some(from)).incarnation;
                let echo = self.echo(to, echo).filter(|_| !is_overtaken);
                is_overtaken.hash(state);
                echo.map(|it| (it, is_of_this_process, claims, peer)).hash(state);
            }
            Message::Reply { to, voter, reply } => {
                (1, voter, to, reply.epochs).hash(state);
                self.hash_request_stamp(to, voter, reply.request, state);
                let is_current = self.age(Some(to), reply.request, self.lease_ticks()).is_some();
                let echo = self.echo(end_of(to, voter), Some(reply.sent));
                let says = (reply.grants, reply.is_peer_absent, reply.misses_witness);
                is_current.then_some((echo, says)).hash(state);
            }
        }
    }

    /// What decides how `site` takes the reply to a request with this stamp.
    fn hash_request_stamp<H: Hasher>(&self, site: Site, voter: Voter, sent: Stamp, state: &mut H) {
        let holder = &self.sites[site];
        let is_overtaken = holder.answered[voter as usize].is_some_and(|it| it.asked_at >= sent.at);
        let age = self.age(Some(site), sent, self.lease_ticks());
        age.map(|age| (age, is_overtaken, sent.at >= holder.believes_record_from)).hash(state);
    }
}

impl Hash for World {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.hash_voters(state);
        if self.sibling.is_some() {
            let mut swapped = self.clone();
            swapped.apply(Action::Swap);
            swapped.hash_voters(state);
        }
    }
}

impl World {
    fn hash_voters<H: Hasher>(&self, state: &mut H) {
        for end in [Some(A), Some(B), W] {
            self.hash_votes(end, state);
        }
        for site in Site::BOTH {
            self.hash_site(site, state);
        }
        (self.witness.has_reported, self.witness.is_absent, self.budget).hash(state);
        (self.sent.len(), self.delayed.len()).hash(state);
        for message in self.sent.iter().chain(&self.delayed) {
            self.hash_message(message, state);
        }
    }
}

/// The checker compares states only to print a path, and then needs the same reduction.
impl PartialEq for World {
    fn eq(&self, other: &Self) -> bool {
        let fingerprint = |world: &Self| {
            let mut hasher = std::hash::DefaultHasher::new();
            world.hash(&mut hasher);
            hasher.finish()
        };
        fingerprint(self) == fingerprint(other)
    }
}

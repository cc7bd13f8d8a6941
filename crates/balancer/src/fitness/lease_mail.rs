//! Carries the messages of the lease between the sites and the witness (decision 79).
//!
//! ```text
//! a site ◄── ping, pong ──► an edge ◄── beacon ──► the witness, or the other edge and its site
//! ```
//! The messages ride on datagrams that leave anyway. An edge only passes them on, and a site uses
//! both edges. The first witness is the third voter. An edge that does not reach the witness uses
//! the other edge as a go-between.

use lease::{Message, Site};
use vocab::{Instant, SiteId};

use super::{EDGES, Fitness, Path, peer_of};

/// The place of the voting witness among the members.
const VOTER: usize = EDGES.len();
/// So many messages wait for one receiver. Each engine of the deployment causes up to three.
const MESSAGES_MAX: usize = 256;
/// A beacon carries so many messages, which keeps it within one packet.
pub(super) const IN_ONE_BEACON: usize = 6;

/// The messages that leave with the next beacons and pings.
#[derive(Debug)]
pub(super) struct Mail {
    /// One list for each member. That of this host is for the sites that it pings.
    outboxes: Vec<Vec<Message>>,
    witness: Option<lease::Witness>,
}

impl Mail {
    pub(super) fn new(now: Instant, config: &super::Config) -> Self {
        let timing = lease::Timing::of(config.failover_after);
        Self {
            outboxes: vec![Vec::new(); config.members.len()],
            witness: (config.me == VOTER)
                .then(|| lease::Witness::new(now, timing, config.incarnation)),
        }
    }

    /// A message arrives twice if both paths work, and each engine asks through both edges.
    fn post(&mut self, member: usize, message: Message) {
        let Some(outbox) = self.outboxes.get_mut(member) else { return };
        if outbox.iter().any(|waiting| waiting.replaces(&message)) {
            return;
        }
        outbox.retain(|waiting| !message.replaces(waiting));
        if outbox.len() < MESSAGES_MAX {
            outbox.push(message);
        }
    }

    pub(super) fn take(&mut self, member: usize) -> Vec<Message> {
        std::mem::take(&mut self.outboxes[member])
    }
}

impl Fitness {
    /// Takes a message that a pong has brought. `reaches` says which sites answer this edge.
    pub(crate) fn pass_on(&mut self, message: Message, reaches: impl Fn(SiteId) -> bool) {
        let member = match message.receiver() {
            None if self.needs_go_between(self.config.me) => {
                self.mail.post(peer_of(self.config.me), message);
                VOTER
            }
            None => VOTER,
            Some(site) if reaches(self.site_id(site)) => self.config.me,
            Some(_) => peer_of(self.config.me),
        };
        self.mail.post(member, message);
    }

    /// Takes a message from a beacon of `sender`. The witness answers through both edges, because
    /// the path to one of them may be cut in that direction only.
    pub(super) fn take_lease_message(&mut self, now: Instant, sender: usize, message: Message) {
        if let Some(witness) = &mut self.mail.witness {
            if let Some(reply) = witness.answer(now, &message) {
                for edge in EDGES {
                    self.mail.post(edge, reply);
                }
            }
            return;
        }
        let me = self.config.me;
        let peer = peer_of(me);
        self.mail.post(if message.receiver().is_some() { me } else { VOTER }, message);
        if sender == VOTER && self.needs_go_between(peer) {
            self.mail.post(peer, message);
        }
    }

    fn needs_go_between(&self, edge: usize) -> bool {
        let is_open = |path| self.is_within(self.exchange(edge, VOTER, path), self.times.hiccup);
        self.has_witness() && !is_open(Path::Public) && !is_open(Path::Private)
    }

    /// The messages for the next pings, each with its site.
    pub(crate) fn take_mail_for_sites(&mut self) -> Vec<(SiteId, Message)> {
        let messages = self.mail.take(self.config.me).into_iter();
        messages.filter_map(|it| Some((self.site_id(it.receiver()?), it))).collect()
    }

    pub(crate) fn has_witness(&self) -> bool {
        self.config.members.len() > VOTER
    }

    fn site_id(&self, site: Site) -> SiteId {
        self.config.members[EDGES[site]].site
    }
}

//! Carries requests to peers, and fails over between them (RFC 6733 §5.5.4).
//!
//! A request goes to the first peer that is open and offers its application. It goes on to the next
//! one, with the T flag, when that peer fails, refuses it or is slow. It goes to each peer once,
//! and nothing waits for a peer to open: the call asks again. Redirections are not followed.
//!
//! A request of a session prefers the server that has the session, and names it to agents in
//! Destination-Host. If no agent delivers it, it goes round once more without the name, because
//! another server may share the session. A session that its server has pinned goes to no other.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use vocab::Instant;

use crate::affinity::SessionServer;
use crate::input_output::{Counters, Input, Link, Output, Settings};
use crate::message::{Avp, Message, code};
use crate::peer::{Peer, Shared};

/// All peers are asked within half of this, or of the time of the request if that is shorter.
const WITHIN_MAX: Duration = Duration::from_secs(4);
/// A peer is not called slow before this, however little time a request has left.
const HEAD_START_MIN: Duration = Duration::from_millis(100);
/// The server could not store an accounting record.
const OUT_OF_SPACE: u32 = 4002;
/// The server does not have the session.
const UNKNOWN_SESSION_ID: u32 = 5002;

/// What is counted. `docs/operating/diameter.md` explains the names.
const COUNTERS: [&str; 13] = [
    "broken",
    "connected",
    "disconnected",
    "failovers",
    "late",
    "malformed",
    "no_peer",
    "refused",
    "retransmitted",
    "strays",
    "suspected",
    "unreachable",
    "unsupported",
];

/// The peers of one service, and the requests that wait for their answers.
pub struct Client {
    shared: Shared,
    peers: Vec<Peer>,
    /// By Hop-by-Hop Identifier. The owner bounds their number.
    pending: BTreeMap<u32, Pending>,
    /// When each of them is looked at next.
    timers: BTreeSet<(Instant, u32)>,
}

struct Pending {
    ticket: u64,
    request: Message,
    /// The server that has its session.
    server: Option<SessionServer>,
    deadline: Instant,
    head_start: Duration,
    wake_at: Instant,
    /// The peers that it was sent to, and those of them that may still answer.
    tried: Vec<usize>,
    waiting: Vec<usize>,
}

impl Pending {
    /// Whether the session is unknown to a server that never had it.
    fn is_misrouted(&self, answer: &Message) -> bool {
        let both = self.server.as_ref().zip(answer.find(code::ORIGIN_HOST));
        answer.result() == Some(UNKNOWN_SESSION_ID)
            && both.is_some_and(|(server, origin)| !server.host.eq_ignore_ascii_case(&origin.data))
    }
}

impl Client {
    /// A client that connects at its first input.
    #[must_use]
    pub fn new(now: Instant, settings: Settings) -> Self {
        let peers = (0..settings.peers).map(|index| Peer::new(index, now)).collect();
        let (last_id, counters) = (settings.seed as u32, COUNTERS.map(|name| (name, 0)).into());
        let shared = Shared { settings, outputs: VecDeque::new(), counters, last_id };
        Self { shared, peers, pending: BTreeMap::new(), timers: BTreeSet::new() }
    }

    /// Takes one input. [`Self::poll_output`] then has what is to be done.
    pub fn handle_input(&mut self, now: Instant, input: Input) {
        match input {
            Input::Connected(link, local) => {
                self.with_link(now, link, |peer, shared| peer.on_connected(now, local, shared));
            }
            Input::Received(link, bytes) => self.on_bytes(now, link, &bytes),
            Input::Closed(link, why) => {
                self.with_link(now, link, |peer, shared| peer.close(now, why, shared));
            }
            Input::Send { ticket, request, server, within } => {
                self.begin(now, ticket, request, server, within);
            }
            Input::Wake => {}
            // Answers that come before the end of the disconnection still count.
            Input::Leave => self.peers.iter_mut().for_each(|it| it.leave(now, &mut self.shared)),
        }
        for index in 0..self.peers.len() {
            let Peer { link, wake_at, .. } = self.peers[index];
            if wake_at <= now {
                self.with_link(now, link, |peer, shared| peer.on_timer(now, shared));
            }
        }
        while let Some((_, id)) = self.timers.first().copied().filter(|(at, _)| *at <= now) {
            self.on_slow(now, id);
        }
    }

    /// The next thing to do.
    pub fn poll_output(&mut self) -> Option<Output> {
        self.shared.outputs.pop_front()
    }

    /// When the client needs an [`Input::Wake`].
    #[must_use]
    pub fn wake_at(&self) -> Instant {
        let timers = self.peers.iter().map(|peer| peer.wake_at);
        timers.chain(self.timers.first().map(|(at, _)| *at)).min().unwrap_or(Instant::NEVER)
    }

    /// What has happened since the start.
    #[must_use]
    pub fn counters(&self) -> &Counters {
        &self.shared.counters
    }

    /// Lets the peer of a current connection act, and fails over if it takes no requests then.
    fn with_link(&mut self, now: Instant, link: Link, act: impl FnOnce(&mut Peer, &mut Shared)) {
        let Some(peer) = self.peers.get_mut(link.peer).filter(|it| it.link == link) else { return };
        let was_okay = peer.is_okay();
        act(peer, &mut self.shared);
        if was_okay && !peer.is_okay() {
            self.fail_over(now, link.peer);
        }
    }

    fn on_bytes(&mut self, now: Instant, link: Link, bytes: &[u8]) {
        let Some(peer) = self.peers.get_mut(link.peer).filter(|it| it.link == link) else { return };
        let was_okay = peer.is_okay();
        // The answers before a disconnection or a malformed message need no failover.
        for answer in peer.on_bytes(now, bytes, &mut self.shared) {
            self.on_answer(now, link.peer, answer);
        }
        if was_okay && !self.peers[link.peer].is_okay() {
            self.fail_over(now, link.peer);
        }
    }

    fn fail_over(&mut self, now: Instant, peer: usize) {
        let hit = self.pending.iter().filter(|(_, pending)| pending.waiting.contains(&peer));
        for id in hit.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.give_up_on(now, peer, id);
        }
    }

    fn give_up_on(&mut self, now: Instant, peer: usize, id: u32) {
        let Some(pending) = self.pending.get_mut(&id) else { return };
        pending.waiting.retain(|other| *other != peer);
        if pending.waiting.is_empty() && !self.send_on(now, id) && !self.send_by_realm(now, id) {
            self.finish(id, None);
        }
    }

    /// Sends a request anew without the Destination-Host that was added to it, if it has one.
    fn send_by_realm(&mut self, now: Instant, id: u32) -> bool {
        let Some(Pending { request, server: Some(server), tried, .. }) = self.pending.get_mut(&id)
        else {
            return false;
        };
        if server.is_pinned || request.avps.pop_if(|avp| avp.is(code::DESTINATION_HOST)).is_none() {
            return false;
        }
        request.flags |= Message::RETRANSMITTED;
        tried.clear();
        self.shared.count("failovers");
        self.send_on(now, id)
    }

    fn begin(
        &mut self,
        now: Instant,
        ticket: u64,
        mut request: Message,
        server: Option<SessionServer>,
        within: Duration,
    ) {
        let id = self.shared.next_id();
        request.hop_by_hop = id;
        let is_peer = |host: &Bytes| self.peers.iter().any(|peer| peer.is_called(host));
        let behind_agent = server.as_ref().map(|it| it.host.clone()).filter(|host| !is_peer(host));
        request.avps.extend(behind_agent.map(|host| Avp::new(code::DESTINATION_HOST, host)));
        let takers = self.peers.iter().filter(|peer| peer.takes(&request)).count().max(1);
        let head_start = (within.min(WITHIN_MAX) / (2 * takers) as u32).max(HEAD_START_MIN);
        let deadline = now + within.min(self.shared.settings.answer);
        let (tried, waiting) = Default::default();
        let pending = Pending {
            ticket,
            request,
            server,
            deadline,
            head_start,
            wake_at: deadline,
            tried,
            waiting,
        };
        self.pending.insert(id, pending);
        if !self.send_on(now, id) {
            self.shared.count("no_peer");
            self.finish(id, None);
        }
    }

    /// Sends a request to the best peer that has not had it, and says whether there was one.
    fn send_on(&mut self, now: Instant, id: u32) -> bool {
        let Some(pending) = self.pending.get_mut(&id) else { return false };
        let untried = self.peers.iter().filter(|peer| !pending.tried.contains(&peer.link.peer));
        let takers = untried.filter(|peer| peer.takes(&pending.request));
        let named = pending.request.find(code::DESTINATION_HOST).map(|avp| &avp.data);
        // A request without a Destination-Host would be served by any peer that gets it.
        let only = pending.server.as_ref().filter(|it| it.is_pinned && named.is_none());
        let takers = takers.filter(|peer| only.is_none_or(|it| peer.is_called(&it.host)));
        let named = named.or(pending.server.as_ref().map(|it| &it.host));
        let link = takers.min_by_key(|peer| peer.rank(now, named)).map(|it| it.link);
        let next_at = link.map_or(pending.deadline, |_| now + pending.head_start);
        self.timers.remove(&(pending.wake_at, id));
        pending.wake_at = next_at.min(pending.deadline);
        self.timers.insert((pending.wake_at, id));
        let Some(link) = link else { return false };
        if !pending.tried.is_empty() {
            self.shared.count("failovers");
            pending.request.flags |= Message::RETRANSMITTED;
        }
        if pending.request.flags & Message::RETRANSMITTED != 0 {
            self.shared.count("retransmitted");
        }
        pending.tried.push(link.peer);
        pending.waiting.push(link.peer);
        self.shared.outputs.push_back(Output::Transmit(link, pending.request.print()));
        true
    }

    /// A head start is over, or the whole time. Slow peers are still waited for until the latter.
    fn on_slow(&mut self, now: Instant, id: u32) {
        let pending = &self.pending[&id];
        let slow = pending.waiting.clone();
        if pending.deadline <= now {
            self.shared.count("late");
            self.finish(id, None);
        } else if !self.send_on(now, id) {
            return;
        }
        for peer in slow {
            self.peers[peer].doubt(now, "it does not answer in time".into(), &mut self.shared);
        }
    }

    fn on_answer(&mut self, now: Instant, peer: usize, answer: Message) {
        let id = answer.hop_by_hop;
        let is_ours = self.pending.get(&id).is_some_and(|Pending { request, tried, .. }| {
            (request.command, request.end_to_end) == (answer.command, answer.end_to_end)
                && tried.contains(&peer)
        });
        if !is_ours {
            self.shared.count("strays");
        } else if matches!(answer.result(), Some(3000..4000 | OUT_OF_SPACE)) {
            // A protocol error is about one hop (RFC 6733 §7.1.3), so another peer may do better.
            self.shared.count("refused");
            let why = format!("it answers {}", answer.result_text());
            self.peers[peer].doubt(now, why, &mut self.shared);
            self.give_up_on(now, peer, id);
        } else if self.pending[&id].is_misrouted(&answer) {
            // The call asks again until the right server is back, so that no charge is dropped.
            self.shared.count("refused");
            self.give_up_on(now, peer, id);
        } else {
            self.peers[peer].trust(&mut self.shared);
            self.finish(id, Some(answer));
        }
    }

    fn finish(&mut self, id: u32, answer: Option<Message>) {
        if let Some(pending) = self.pending.remove(&id) {
            self.timers.remove(&(pending.wake_at, id));
            self.shared.outputs.push_back(Output::Answered(pending.ticket, answer));
        }
    }
}

#[cfg(test)]
mod tests;

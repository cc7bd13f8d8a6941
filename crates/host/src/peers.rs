//! The links between the replicas of a site: each connects to every other one, and sends on the
//! link that it made.
//!
//! If a connection is refused, or the process that answers has restarted, the replica that was
//! dialled is gone. The local replica core is told, and decides what follows.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use replica::PeerNews;
use tier_protocol::frame::TierFrame;
use tier_protocol::{PROTOCOL_VERSION, Seat};
use vocab::ReplicaId;

use crate::LOG;
use crate::input_output::{LinkEvent, LinkId, Output};
use crate::pending::Pending;

struct Peer {
    address: String,
    is_connected: bool,
    /// It said that it is who was dialled.
    is_up: bool,
}

/// The links that this process dialled to other replicas.
#[derive(Default)]
pub(crate) struct Peers {
    peers: BTreeMap<ReplicaId, Peer>,
}

impl Peers {
    /// Gives all links up.
    pub(crate) fn hang_up(&mut self, pending: &mut Pending) {
        for replica in std::mem::take(&mut self.peers).into_keys() {
            pending.say(Output::HangUp(LinkId::Peer(replica)));
        }
    }

    /// Dials who is new on the site's map, and nobody who has left it.
    pub(crate) fn note_seats(&mut self, own: ReplicaId, seats: &[Seat], pending: &mut Pending) {
        let is_seated = |replica: &ReplicaId, peer: &Peer| {
            seats.iter().any(|seat| seat.replica == *replica && seat.address == peer.address)
        };
        for (replica, _) in self.peers.extract_if(.., |replica, peer| !is_seated(replica, peer)) {
            pending.say(Output::HangUp(LinkId::Peer(replica)));
        }
        for seat in seats {
            if seat.replica == own || self.peers.contains_key(&seat.replica) {
                continue;
            }
            match seat.address.parse::<SocketAddr>() {
                Ok(address) => pending.say(Output::Dial(LinkId::Peer(seat.replica), address)),
                Err(_) => {
                    tracing::warn!(
                        target: LOG,
                        address = seat.address,
                        "a replica names no address"
                    )
                }
            }
            let peer = Peer { address: seat.address.clone(), is_connected: false, is_up: false };
            self.peers.insert(seat.replica, peer);
        }
    }

    /// Takes an event of a link that was dialled. `hello` is the greeting of this process.
    pub(crate) fn take(
        &mut self,
        replica: ReplicaId,
        event: LinkEvent<TierFrame>,
        hello: TierFrame,
        pending: &mut Pending,
    ) -> Option<PeerNews> {
        let link = LinkId::Peer(replica);
        let Some(peer) = self.peers.get_mut(&replica) else {
            pending.say(Output::Close(link));
            return None;
        };
        match event {
            LinkEvent::Up { .. } => {
                pending.say(Output::Tier(link, hello));
                peer.is_connected = true;
                None
            }
            LinkEvent::Frame(TierFrame::Replica { replica: other, version, .. }) => {
                if other == replica && version == PROTOCOL_VERSION {
                    peer.is_up = true;
                    return Some(PeerNews::Up);
                }
                peer.is_connected = false;
                pending.say(Output::Close(link));
                Some(PeerNews::Gone { is_replaced: other != replica })
            }
            LinkEvent::Frame(_) => {
                tracing::warn!(
                    target: LOG,
                    %replica,
                    "a replica speaks on a link that others dialled"
                );
                pending.say(Output::Close(link));
                peer.lose()
            }
            LinkEvent::Down => peer.lose(),
            LinkEvent::Refused => Some(PeerNews::Gone { is_replaced: false }),
        }
    }

    /// Sends a frame to the process of a replica; nothing while it cannot be reached.
    pub(crate) fn send(&self, replica: ReplicaId, frame: TierFrame, pending: &mut Pending) {
        if self.peers.get(&replica).is_some_and(Peer::is_reached) {
            pending.say(Output::Tier(LinkId::Peer(replica), frame));
        }
    }

    /// Sends a frame to the processes of all other replicas.
    pub(crate) fn send_all(&self, frame: &TierFrame, pending: &mut Pending) {
        for (replica, _) in self.peers.iter().filter(|(_, peer)| peer.is_reached()) {
            pending.say(Output::Tier(LinkId::Peer(*replica), frame.clone()));
        }
    }
}

impl Peer {
    fn is_reached(&self) -> bool {
        self.is_up && self.is_connected
    }

    fn lose(&mut self) -> Option<PeerNews> {
        self.is_connected = false;
        std::mem::take(&mut self.is_up).then_some(PeerNews::Down)
    }
}

//! What happens to a message of an engine on its way to the transport, and what the log says of
//! next hops.

use bytes::Bytes;
use call::Peer;
use engine::next_hops::{Picture, Standing};
use host::Edges;
use vocab::Instant;

use super::EngineShell;

impl EngineShell {
    pub(super) fn transmit(
        &mut self,
        now: Instant,
        edges: Option<&Edges>,
        to: Peer,
        name: Option<Bytes>,
        bytes: Bytes,
    ) {
        let bytes = match &mut self.responders.services.stir_shaken.signer {
            Some(signer) => signer.leaving(to.addr, bytes),
            None => bytes,
        };
        self.refusals.note(now, to.addr, &bytes);
        self.capture.iter().for_each(|capture| capture.leaves(to, &bytes));
        self.history.note(crate::admin::history::now_us(), to.addr, false, &bytes);
        self.transmitted += 1;
        self.transport.transmit(now, edges, to, name, bytes);
    }

    /// Keeps how the next hops stand, and says in the log which are judged anew.
    pub(super) fn note_hops(&mut self, now: Instant, Picture { seen, news }: Picture) {
        for (group, seen) in seen {
            if self.trunks.has(&group) {
                self.trunks.note_hops(now, &group, seen);
            } else if seen.is_empty() {
                self.hops.remove(&group);
            } else {
                self.hops.insert(group, seen);
            }
        }
        for news in news {
            let (next_hop, address) = (news.hop, Peer::from(news.address));
            match news.standing {
                Standing::Alive => tracing::info!(next_hop, %address, "the next hop answers"),
                Standing::Unwilling => {
                    tracing::warn!(next_hop, %address, "the next hop answers 503: it is avoided");
                }
                Standing::Silent => {
                    tracing::warn!(next_hop, %address, "the next hop is silent: it is avoided");
                }
                Standing::Unknown => {}
            }
        }
    }
}

//! What the other replicas of the partition send about its calls.

use tier_protocol::{KeyRange, PeerMessage};
use vocab::{CallKey, ReplicaId};

use crate::outbound::send_delegated;
use crate::partition::Partition;
use crate::partition::copied::REPAIR_MAX;
use crate::spill::Spilling;

impl Partition {
    pub(crate) fn hear_peer(&mut self, from: ReplicaId, message: PeerMessage) {
        let Self { cx, calls, outbound, spilling, quarantine, .. } = self;
        match message {
            PeerMessage::Ping { number } => cx.tell_peer(from, PeerMessage::Pong { number }),
            PeerMessage::ViewAsk { view, ask } => {
                cx.tell_peer(from, PeerMessage::ViewSame { view, ask });
            }
            PeerMessage::Crossed { site, calls: crossed } => {
                outbound.peer_crossed(cx, calls, site, &crossed);
            }
            PeerMessage::CdrsCrossed { site: _, puts } => {
                puts.into_iter().for_each(|put| outbound.cdrs_mut().forget(put));
            }
            PeerMessage::CopyAsk { view: _, after, calls_max } => {
                self.give_page(from, after, calls_max);
            }
            PeerMessage::Compare { view: _, range, digest } => self.compare(from, range, digest),
            PeerMessage::CompareKeys { view: _, range, calls } => {
                self.compare_run(from, range, &calls);
            }
            PeerMessage::Repaired { view: _, calls, spilled, gone, floor } => {
                self.repaired(calls, spilled, &gone, floor);
            }
            PeerMessage::Spilled { view: _, calls: gone } => {
                spilling.peer_spilled(cx, calls, outbound, &gone);
            }
            PeerMessage::RowsAsk { view: _, calls: asked } => {
                spilling.rows_asked(cx, calls, from, asked);
            }
            PeerMessage::RowsFree { view: _, calls: free } => spilling.rows_free(cx, from, &free),
            PeerMessage::Ship { view: _, site, id, calls: wanted, removals, cdrs } => {
                send_delegated(cx, calls, from, (site, id), &wanted, &removals, &cdrs);
            }
            PeerMessage::Shipped { view: _, site, id, missing, bytes, raw_bytes } => {
                outbound.delegate_sent(cx, calls, from, (site, id), &missing, (bytes, raw_bytes));
            }
            PeerMessage::Struck { view: _, strikes } => {
                for (key, strike) in strikes {
                    quarantine.strike(cx, calls, key, strike);
                }
            }
            PeerMessage::Quarantined { view: _, aside } => self.peer_set_aside(aside),
            PeerMessage::Removed { view: _, tombstone } => self.peer_removed(tombstone),
            PeerMessage::QuarantineDropped { view: _, keys } => quarantine.dropped(cx, &keys),
            PeerMessage::CompareAsk { view: _, range } if cx.leads() => self.tell_run(from, range),
            PeerMessage::Repair { view: _, keys } if cx.leads() => self.repair(from, &keys),
            PeerMessage::SpilledAsk { view: _, calls: asked } if cx.leads() => {
                Spilling::spilled_asked(cx, calls, from, asked);
            }
            // Asked of the primary before this one; or the view's business.
            PeerMessage::CompareAsk { .. }
            | PeerMessage::Repair { .. }
            | PeerMessage::SpilledAsk { .. }
            | PeerMessage::Pong { .. }
            | PeerMessage::News { .. }
            | PeerMessage::CopyPage { .. }
            | PeerMessage::ViewSame { .. } => {}
        }
    }

    /// A member compares a run of calls with the digest of its primary.
    fn compare(&mut self, from: ReplicaId, range: KeyRange, digest: u64) {
        if self.inspect().digest_of(range) != digest {
            self.cx.counts.runs_differing += 1;
            let view = self.cx.view_number();
            self.cx.tell_peer(from, PeerMessage::CompareAsk { view, range });
        }
    }

    /// The primary tells a member that differs the digest of each call of the run.
    fn tell_run(&mut self, to: ReplicaId, range: KeyRange) {
        let page_max = self.cx.config.limits.copy_page_max;
        let calls: Vec<_> = self.inspect().digests_in(range).take(page_max + 1).collect();
        // Calls have come since the run was measured: what is beyond waits for the next round.
        let end = calls.get(page_max).map_or(range.to, |(key, _)| Some(*key));
        let (view, range) = (self.cx.view_number(), KeyRange { to: end, ..range });
        self.cx.tell_peer(to, PeerMessage::CompareKeys { view, range, calls });
    }

    /// A member finds the calls that differ, and asks its primary for them.
    fn compare_run(&mut self, from: ReplicaId, range: KeyRange, theirs: &[(CallKey, u64)]) {
        let ours: Vec<_> = self.inspect().digests_in(range).collect();
        let digest = |of: &[(CallKey, u64)], key: &CallKey| {
            of.binary_search_by_key(key, |(key, _)| *key).ok().map(|index| of[index].1)
        };
        let lacking = theirs.iter().filter(|(key, theirs)| digest(&ours, key) != Some(*theirs));
        let excess = ours.iter().filter(|(key, _)| digest(theirs, key).is_none());
        let keys = lacking.chain(excess).map(|(key, _)| *key);
        let keys: Vec<CallKey> = keys.take(REPAIR_MAX).collect();
        if !keys.is_empty() {
            let view = self.cx.view_number();
            self.cx.tell_peer(from, PeerMessage::Repair { view, keys });
        }
    }
}

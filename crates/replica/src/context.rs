//! What every part of a replica shares: who the replica is, the instant of the input, the view that
//! it serves in, which other sites answer, the counters, and the outputs.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use tier_protocol::{Command, PartitionView, PeerMessage, Reply};
use vocab::{CallKey, EngineId, Instant, LockToken, ReplicaId, SiteId, ViewNumber};

use crate::config::{Config, Saves};
use crate::database::DatabaseAsk;
use crate::disk::Saved;
use crate::input_output::{GateBound, Output, SiteStatus};
use crate::planted::Planted;
use crate::stats::Counts;
use crate::throttle::Throttle;
use crate::unsaved::Unsaved;

/// A home counts as heard for so long after a ping that said so, unless a later one routes it here.
pub(crate) const HEARD_FOR: Duration = Duration::from_secs(1);

/// One for each replica; its parts get it with each of their steps.
#[derive(Debug)]
pub(crate) struct Context {
    pub(crate) config: Config,
    pub(crate) began_at: Instant,
    /// The instant of the newest input.
    pub(crate) now: Instant,
    /// The other sites that answer.
    pub(crate) sites: BTreeMap<SiteId, SiteStatus>,
    /// When a balancer last said of each home that it is routed to this site.
    pub(crate) routed_at: BTreeMap<SiteId, Instant>,
    /// When a balancer last said to each engine that it hears a home.
    pub(crate) heard_at: BTreeMap<(SiteId, EngineId), Instant>,
    /// Until then no call is handed by time alone.
    pub(crate) held_until: Instant,
    /// The number of engines whose pings arrive on time.
    pub(crate) timely_engines: usize,
    pub(crate) throttle: Throttle,
    pub(crate) counts: Counts,
    pub(crate) unsaved: Unsaved,
    pub(crate) planted: Option<Planted>,
    pub(crate) out: VecDeque<Output>,
}

impl Context {
    pub(crate) fn new(now: Instant, config: Config) -> Self {
        Self {
            config,
            began_at: now,
            now,
            sites: BTreeMap::new(),
            routed_at: BTreeMap::new(),
            heard_at: BTreeMap::new(),
            held_until: Instant(0),
            timely_engines: 0,
            throttle: Throttle::default(),
            counts: Counts::default(),
            unsaved: Unsaved::default(),
            planted: None,
            out: VecDeque::new(),
        }
    }

    pub(crate) fn note_routed(&mut self, engine: EngineId, homes: &[SiteId]) {
        self.heard_at.retain(|(home, by), _| *by != engine || !homes.contains(home));
        self.routed_at.extend(homes.iter().map(|home| (*home, self.now)));
    }

    pub(crate) fn note_heard(&mut self, engine: EngineId, homes: &[SiteId]) {
        self.heard_at.retain(|_, at| self.now < *at + HEARD_FOR);
        self.heard_at.extend(homes.iter().map(|home| ((*home, engine), self.now)));
    }

    pub(crate) fn hold(&mut self, until: Instant) {
        self.held_until = self.held_until.max(until);
    }

    pub(crate) fn is_held(&self) -> bool {
        self.now < self.held_until
    }

    /// The view that the replica serves in.
    pub(crate) fn view(&self) -> &PartitionView {
        &self.config.view
    }

    pub(crate) fn view_number(&self) -> ViewNumber {
        self.config.view.number
    }

    /// Whether this replica answers reads and keeps the locks.
    pub(crate) fn leads(&self) -> bool {
        self.config.view.primary() == Some(self.config.replica)
    }

    /// Whether no other replica has to hold what is put here.
    pub(crate) fn is_alone(&self) -> bool {
        self.config.view.members.len() + self.config.view.joining.len() <= 1
    }

    pub(crate) fn is_joining(&self) -> bool {
        self.config.view.joining.contains(&self.config.replica)
    }

    /// Everybody in the view but this replica.
    pub(crate) fn others_in_view(&self) -> BTreeSet<ReplicaId> {
        let me = self.config.replica;
        self.config.view.everybody().filter(|other| *other != me).collect()
    }

    /// Whether the partition of the view has the call.
    pub(crate) fn owns(&self, key: CallKey) -> bool {
        self.config.view.slots.contains(key.slot())
    }

    /// Whether the lock was granted by an earlier primary. A put under it may be unaware of locks
    /// that the present primary has granted.
    pub(crate) fn is_void(&self, token: LockToken) -> bool {
        token.view < self.config.view.led_since && !self.has(Planted::OldTokenAccepted)
    }

    /// Whether the command is for this replica, in its view.
    pub(crate) fn serves(&self, command: &Command) -> bool {
        let view = &self.config.view;
        let is_old_too = self.has(Planted::OldViewAccepted);
        let is_known = command.view() == view.number || is_old_too && command.view() < view.number;
        let is_current = is_known && view.names(self.config.replica);
        let is_owned = self.owns(command.key());
        match command {
            // What has left has left, in whatever view, and what has happened has happened.
            Command::Unlock { .. }
            | Command::Renew { .. }
            | Command::Poisoned { .. }
            | Command::Nudge { .. }
            | Command::Announce { .. }
            | Command::Retract { .. }
            | Command::CopyCdrs { .. } => true,
            Command::LockAndGet { .. } => is_current && is_owned && self.leads(),
            Command::Get { .. } | Command::Count { .. } | Command::Find { .. } => {
                is_current && is_owned && !self.is_joining()
            }
            Command::Confirm { .. }
            | Command::Put { .. }
            | Command::Delete { .. }
            | Command::StoreDormant { .. }
            | Command::StoreTombstone { .. } => is_current && is_owned,
        }
    }

    /// A bug that the simulator plants: a command of an old view is answered as if that view were
    /// current.
    pub(crate) fn answer_in_old_view(&mut self, old: ViewNumber) {
        if self.has(Planted::OldViewAccepted) {
            for output in &mut self.out {
                if let Output::Reply { view, .. } = output {
                    *view = old;
                }
            }
        }
    }

    /// Whether the simulator has put this bug back.
    pub(crate) fn has(&self, planted: Planted) -> bool {
        self.planted == Some(planted)
    }

    pub(crate) fn reply(&mut self, engine: EngineId, reply: Reply) {
        let view = self.config.view.number;
        self.out.push_back(Output::Reply { engine, view, reply });
    }

    pub(crate) fn tell_gate(&mut self, message: GateBound) {
        self.out.push_back(Output::Gate(message));
    }

    pub(crate) fn tell_peer(&mut self, replica: ReplicaId, message: PeerMessage) {
        self.out.push_back(Output::Peer { replica, message });
    }

    /// Sends a message to every other replica of the view.
    pub(crate) fn tell_others(&mut self, message: &PeerMessage) {
        for other in self.others_in_view() {
            self.tell_peer(other, message.clone());
        }
    }

    /// Has a change written to the replica's disk. A record shares a later write while the backup
    /// site holds all changes in memory. An end does not, because nobody would repeat it.
    pub(crate) fn save(&mut self, change: Saved) {
        let key = change.key();
        let is_end = !matches!(change, Saved::Record(_));
        self.save_soon(change);
        if !self.unsaved.is_protected() {
            self.unsaved.hurry();
        } else if is_end {
            self.unsaved.hurry_end(key);
        }
    }

    /// Has a change written at once, whoever else holds it.
    pub(crate) fn save_now(&mut self, change: Saved) {
        self.save_soon(change);
        self.unsaved.hurry();
    }

    /// Has the end or the removal of a billed call written when its bill is on the disk.
    pub(crate) fn save_after_bill(&mut self, end: Saved) {
        if self.config.saves != Saves::Nothing {
            let has_room =
                self.unsaved.note_end_of_bill(self.now, end, self.config.limits.calls_max);
            self.counts.disk_dropped += u64::from(!has_room);
        }
    }

    /// Has a change written that may wait a moment, to share its write with others.
    pub(crate) fn save_soon(&mut self, change: Saved) {
        if self.config.saves != Saves::Nothing {
            let has_room = self.unsaved.note(self.now, change, self.config.limits.calls_max);
            self.counts.disk_dropped += u64::from(!has_room);
        }
    }

    pub(crate) fn ask_database(&mut self, ask: DatabaseAsk) {
        self.out.push_back(Output::Database(ask));
    }
}

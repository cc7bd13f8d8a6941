//! The replicas of one partition, their coordination store, and what can happen to them next.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use tier_protocol::{CopiedRun, PartitionView, PeerMessage, SiteMap};
use vocab::{LockToken, ReplicaId};

use super::process::Process;
use crate::{Input, PeerNews, Planted, StoreAsk, StoreMessage};

/// How far a replica's request to the store has come. The numbers are revisions.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Request {
    Sent(StoreAsk),
    Read(u64),
    Written(u64),
    Lost(u64),
}

/// One step. The first number is the index of a process, or of a late write.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Action {
    CarryOut(usize),
    Answer(usize),
    /// The process hears of the map of this revision without having asked.
    Hear(usize, u64),
    /// A joiner gets its copy.
    Copy(usize),
    TimeOut(usize),
    WriteLate(usize),
    /// A member takes another replica for dead, which goes on all the same.
    Suspect(usize, ReplicaId),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct World {
    pub(super) processes: Vec<Arc<Process>>,
    /// The open request of each process.
    pub(super) requests: Vec<Option<Request>>,
    /// Every map that the store has held. The first one has revision 1.
    pub(super) maps: Vec<SiteMap>,
    /// Writes that have timed out, and that the store would still accept.
    pub(super) late_writes: Vec<SiteMap>,
    /// How many more requests may time out.
    pub(super) timeouts: u8,
    /// How many more times a replica may be taken for dead.
    pub(super) suspicions: u8,
}

impl Hash for World {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        let store = format!("{:?}", (&self.requests, &self.maps, &self.late_writes));
        (&self.processes, store, self.timeouts, self.suspicions).hash(hasher);
    }
}

impl World {
    /// Replicas, numbered from 1, that have read `map`. Nothing goes wrong.
    pub(super) fn new(map: SiteMap, replicas: usize) -> Self {
        Self::planted(map, replicas, None)
    }

    /// The same with a known bug in each replica.
    pub(super) fn planted(map: SiteMap, replicas: usize, planted: Option<Planted>) -> Self {
        let process = |id| Arc::new(Process::new(ReplicaId(id), planted));
        let mut world = Self {
            processes: (1..).take(replicas).map(process).collect(),
            requests: vec![None; replicas],
            maps: vec![map],
            late_writes: Vec::new(),
            timeouts: 0,
            suspicions: 0,
        };
        (0..replicas).for_each(|who| world.give_map(who, 1, true));
        world
    }

    /// The partition's view in each map, the oldest first.
    pub(super) fn views(&self) -> impl Iterator<Item = &PartitionView> {
        self.maps.iter().flat_map(|map| &map.partitions)
    }

    pub(super) fn living(&self) -> impl Iterator<Item = &Process> {
        self.numbered().map(|(_, process)| process)
    }

    fn numbered(&self) -> impl Iterator<Item = (usize, &Process)> {
        let all = self.processes.iter().map(Arc::as_ref).enumerate();
        all.filter(|(_, process)| !process.is_expelled)
    }

    fn revision(&self) -> u64 {
        self.maps.len() as u64
    }

    /// The steps that are bound to happen sooner or later.
    pub(super) fn work(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        for (who, process) in self.numbered() {
            actions.extend(self.requests[who].as_ref().map(|request| match request {
                Request::Sent(_) => Action::CarryOut(who),
                Request::Read(_) | Request::Written(_) | Request::Lost(_) => Action::Answer(who),
            }));
            let newer = process.revision + 1..=self.revision();
            actions.extend(newer.map(|revision| Action::Hear(who, revision)));
            if process.view.joining.contains(&process.id) && !process.has_copy {
                actions.push(Action::Copy(who));
            }
        }
        actions
    }

    /// The steps that may never happen.
    pub(super) fn faults(&self) -> Vec<Action> {
        let mut actions: Vec<_> = (0..self.late_writes.len()).map(Action::WriteLate).collect();
        for (who, process) in self.numbered() {
            if self.timeouts > 0 && self.requests[who].is_some() {
                actions.push(Action::TimeOut(who));
            }
            if self.suspicions > 0 && process.view.members.contains(&process.id) {
                let others = process.view.everybody().filter(|other| *other != process.id);
                let trusted = others.filter(|other| !process.suspects.contains(other));
                actions.extend(trusted.map(|other| Action::Suspect(who, other)));
            }
        }
        actions
    }

    pub(super) fn after(&self, action: Action) -> Self {
        let mut world = self.clone();
        match action {
            Action::CarryOut(who) | Action::Answer(who) => world.advance(who),
            Action::Hear(who, revision) => world.give_map(who, revision, false),
            Action::Copy(who) => world.copy(who),
            Action::TimeOut(who) => world.time_out(who),
            Action::WriteLate(index) => world.write(self.late_writes[index].clone()),
            Action::Suspect(who, replica) => {
                world.suspicions -= 1;
                let news = PeerNews::Gone { is_replaced: false };
                world.give(who, Input::Peer { replica, news });
            }
        }
        world
    }

    /// The store carries a request out, or its answer arrives.
    fn advance(&mut self, who: usize) {
        let revision = self.revision();
        match self.requests[who].take().expect("the action is offered for an open request") {
            Request::Sent(StoreAsk::Read) => self.requests[who] = Some(Request::Read(revision)),
            Request::Sent(StoreAsk::CompareAndSet { expected, map }) if expected == revision => {
                self.write(map);
                self.requests[who] = Some(Request::Written(revision + 1));
            }
            Request::Sent(_) => self.requests[who] = Some(Request::Lost(revision)),
            Request::Read(revision) => self.give_map(who, revision, true),
            Request::Written(revision) => {
                self.give(who, Input::Store(StoreMessage::Written { revision }));
            }
            Request::Lost(revision) => {
                self.give_map(who, revision, false);
                self.give(who, Input::Store(StoreMessage::Lost));
            }
        }
    }

    fn time_out(&mut self, who: usize) {
        self.timeouts -= 1;
        let request = self.requests[who].take();
        let is_read = matches!(request, Some(Request::Sent(StoreAsk::Read) | Request::Read(_)));
        if let Some(Request::Sent(StoreAsk::CompareAndSet { expected, map })) = request
            && expected == self.revision()
        {
            self.late_writes.push(map);
        }
        self.give(who, Input::Store(StoreMessage::Away { may_have_happened: !is_read }));
    }

    fn write(&mut self, map: SiteMap) {
        self.maps.push(map);
        self.late_writes.clear();
    }

    fn copy(&mut self, who: usize) {
        let PartitionView { number: view, ref members, .. } = self.processes[who].view;
        let (run, floor) = (CopiedRun::default(), LockToken::default());
        let page = PeerMessage::CopyPage { view, after: None, run, next: None, total: 0, floor };
        self.give(who, Input::Peer { replica: members[0], news: PeerNews::Message(page) });
    }

    fn give_map(&mut self, who: usize, revision: u64, is_answer: bool) {
        let map = self.maps[revision as usize - 1].clone();
        let message = StoreMessage::Map { is_answer, revision, store_revision: revision, map };
        self.give(who, Input::Store(message));
    }

    fn give(&mut self, who: usize, input: Input) {
        if let Some(ask) = Arc::make_mut(&mut self.processes[who]).take(input) {
            let open = self.requests[who].replace(Request::Sent(ask));
            assert_eq!(open, None, "a replica asks the store one thing at a time");
        }
    }
}

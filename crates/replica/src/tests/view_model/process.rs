//! A real replica as a state of the model checker.
//!
//! A replica can be neither cloned nor hashed. So a process keeps the inputs that it has had, and
//! plays them to a new replica for each step. Two processes count as equal if the debug output of
//! their view code is equal.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use tier_protocol::{PartitionView, PeerMessage};
use vocab::{PartitionId, ReplicaId};

use crate::tests::shared::{Seated, seated};
use crate::{Config, Input, Pace, PeerNews, Planted, StoreAsk, StoreMessage, outside};

/// Longer than a replica waits before it asks the store again.
const PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Process {
    pub(super) id: ReplicaId,
    planted: Option<Planted>,
    inputs: Vec<Input>,
    digest: u64,
    /// The view that it serves in.
    pub(super) view: PartitionView,
    /// The newest revision of the map that it has heard of.
    pub(super) revision: u64,
    /// The replicas that it takes for dead.
    pub(super) suspects: BTreeSet<ReplicaId>,
    /// It has been sent a joiner's copy.
    pub(super) has_copy: bool,
    pub(super) is_suspended: bool,
    pub(super) is_expelled: bool,
}

impl Hash for Process {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        // An expelled replica does nothing more, so its state no longer matters.
        (self.has_copy, (!self.is_expelled).then_some(self.digest)).hash(hasher);
    }
}

impl Process {
    /// A new replica. Its first request, to read the map, is open.
    pub(super) fn new(id: ReplicaId, planted: Option<Planted>) -> Self {
        Self {
            id,
            planted,
            inputs: Vec::new(),
            digest: 0,
            view: outside(PartitionId(0)),
            revision: 0,
            suspects: BTreeSet::new(),
            has_copy: false,
            is_suspended: false,
            is_expelled: false,
        }
    }

    /// Gives the replica one more input, and returns what it asks of the store then.
    pub(super) fn take(&mut self, input: Input) -> Option<StoreAsk> {
        match &input {
            Input::Store(
                StoreMessage::Map { revision, .. } | StoreMessage::Written { revision },
            ) => {
                self.revision = self.revision.max(*revision);
            }
            Input::Peer { replica, news: PeerNews::Gone { .. } } => {
                self.suspects.insert(*replica);
            }
            Input::Peer { news: PeerNews::Message(PeerMessage::CopyPage { .. }), .. } => {
                self.has_copy = true;
            }
            _ => {}
        }
        self.inputs.push(input);
        let bench = self.replay();
        let replica = &bench.replica;
        self.view = replica.view().clone();
        self.is_suspended = replica.view.is_suspended();
        self.is_expelled = replica.view.is_expelled();
        let mut hasher = DefaultHasher::new();
        format!("{:?}", (&replica.view, replica.view(), bench.now)).hash(&mut hasher);
        self.digest = hasher.finish();
        bench.asked().cloned()
    }

    fn replay(&self) -> Seated {
        // The checker decides who is taken for dead and who proposes first, so no timer does.
        let (ping_every, propose_after) = (Duration::from_secs(3_600), Duration::ZERO);
        let pace = Pace { ping_every, propose_after, ..Pace::default() };
        let mut bench =
            Seated::with(Config { pace, ..seated(&format!("t{}", self.id.0), self.id) });
        if let Some(planted) = self.planted {
            bench.replica.plant(planted);
        }
        for input in &self.inputs {
            bench.input(input.clone());
            // A retry comes at once here. A later one equals a store that answers later.
            if matches!(input, Input::Store(StoreMessage::Lost | StoreMessage::Away { .. })) {
                bench.wake_after(PAUSE);
            }
        }
        bench
    }
}

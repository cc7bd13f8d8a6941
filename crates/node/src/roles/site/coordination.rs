//! Translates between a replica, which knows maps, and the coordination store, which knows bytes.

use node_stores::coordination::{CasOutcome, Command, Coordination, Current, ReadOutcome, Told};
use replica::{StoreAsk, StoreMessage};
use tier_protocol::SiteMap;
use vocab::ReplicaId;

/// The coordination store of one state process among several.
pub(crate) struct Store {
    coordination: Coordination,
    asks: u64,
    /// The store does not answer, as the store's own watch sees it.
    is_away: bool,
}

impl Store {
    pub(crate) fn new(coordination: Coordination) -> Self {
        Self { coordination, asks: 0, is_away: false }
    }

    /// Whether the store is away: found out without anything to ask, as no view changes for hours.
    pub(crate) fn is_away(&self) -> bool {
        self.is_away
    }

    /// Carries an ask to the store; the answer when it cannot be carried.
    pub(crate) fn ask(&mut self, ask: StoreAsk) -> Option<StoreMessage> {
        self.asks += 1;
        let order = match ask {
            StoreAsk::Read => Command::Read { ask: self.asks },
            StoreAsk::CompareAndSet { expected, map } => {
                Command::CompareAndSet { ask: self.asks, expected, bytes: map.encode() }
            }
        };
        let refused = self.coordination.order(order).is_err();
        refused.then_some(StoreMessage::Away { may_have_happened: false })
    }

    /// What the store told, in the replica's messages.
    pub(crate) fn told(&mut self, told: Told) -> Vec<StoreMessage> {
        match told {
            Told::Document(current) => map(current, false).into_iter().collect(),
            Told::ReadAnswer { ask, outcome } if ask == self.asks => match outcome {
                ReadOutcome::Current(current) => {
                    let message = map(current, true);
                    vec![message.unwrap_or(StoreMessage::Away { may_have_happened: false })]
                }
                ReadOutcome::Away => vec![StoreMessage::Away { may_have_happened: false }],
            },
            Told::CasAnswer { ask, outcome } if ask == self.asks => match outcome {
                CasOutcome::Written { revision } => vec![StoreMessage::Written { revision }],
                CasOutcome::Lost(current) => {
                    map(current, false).into_iter().chain([StoreMessage::Lost]).collect()
                }
                CasOutcome::Away { may_have_happened } => {
                    vec![StoreMessage::Away { may_have_happened }]
                }
            },
            Told::ReadAnswer { .. } | Told::CasAnswer { .. } => Vec::new(),
            // Both are logged where they are found out. The replica finds out when it asks.
            Told::Away { why: _ } => {
                self.is_away = true;
                Vec::new()
            }
            Told::Back => {
                self.is_away = false;
                Vec::new()
            }
        }
    }
}

/// `None` for a map that this build cannot read: then nothing may be proposed either.
fn map(current: Current, is_answer: bool) -> Option<StoreMessage> {
    let Current { store_revision, stored } = current;
    let Some(stored) = stored else {
        let map = SiteMap::default();
        return Some(StoreMessage::Map { is_answer, revision: 0, store_revision, map });
    };
    match SiteMap::decode(stored.bytes) {
        Ok(map) => {
            let revision = stored.revision;
            Some(StoreMessage::Map { is_answer, revision, store_revision, map })
        }
        Err(error) => {
            tracing::error!(%error, "the site's map in the coordination store cannot be read");
            None
        }
    }
}

/// Unique among all lives of all replicas of the site: the moment and the process id.
pub(crate) fn new_replica_id() -> ReplicaId {
    ReplicaId(node_base::clock::wall_time().0 << 16 | u64::from(std::process::id()) & 0xffff)
}

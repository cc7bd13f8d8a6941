//! The messages between engine, replica and site: commands, replies, records, batches, and their
//! frames.
//!
//! Values and encodings only: no state, no time of its own, no sockets. Replicas see calls as the
//! opaque sections of a [`Record`].

pub mod batch;
mod census;
pub mod command;
mod delays;
pub mod dictionary;
pub mod frame;
pub mod merge;
pub mod partition;
pub mod peer;
pub mod quarantine;
pub mod record;
pub mod reply;
pub mod resource;
pub mod site;
mod standing;
pub mod sweep;
pub mod telling;
#[cfg(test)]
mod tests;
pub mod view;

pub use batch::{BatchError, Entry, PutCdrs};
pub use census::{Census, Load, Phase, RelayLoad, Share};
pub use command::{Command, PutFlags, Veto};
pub use delays::Delays;
pub use frame::{Decoder, Frame, FrameError, SiteFrame, TierFrame};
pub use merge::{Condition, Fenced, MergeMessage};
pub use partition::{
    GateBound, GatekeeperView, Progress, Return, SiteInput, SiteOrder, SiteStatus, Standing,
    Steering,
};
pub use peer::{CopiedCall, CopiedRun, CopiedState, KeyRange, PeerMessage, SpilledCall};
pub use quarantine::{SetAside, Strike, StrikeKind};
pub use record::{Hint, Newer, Record, RecordHeader, SCHEMA_ANNOUNCED, SCHEMA_FIRST, Tombstone};
pub use reply::{Cause, Count, DormantOutcome, Doubt, Refusal, Reply};
pub use site::{
    Connected, Course, EngineMessage, ForwardedMessage, GateMessage, KeysetEntry, KeysetKind,
    PullAnswer, SiteMessage, SiteState, Superseded,
};
pub use sweep::SweepMessage;
pub use telling::{Hearing, Telling};
pub use view::{PartitionView, Seat, SiteMap, SlotMove, SlotSet};
pub use wire::DecodeError;

/// Version of every frame on the tier and site links; the first message of a link says it.
pub const PROTOCOL_VERSION: u32 = 1;

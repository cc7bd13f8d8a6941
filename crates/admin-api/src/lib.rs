//! The types of the admin API: what a process answers over HTTP, and which orders it takes.
//!
//! The crate has types only, and neither a client nor a server. Field names are stable; a name
//! contains the unit, unless the field is a count. `openapi.json` beside this crate describes the
//! same types for other languages. Sites are named by their number, so a map with one entry for
//! each site has numbers as JSON strings.

pub mod application;
pub mod backup;
pub mod call;
pub mod call_event;
mod cdr;
pub mod conference;
mod config;
pub mod connections;
pub mod deployment;
mod dial_plan;
mod directory;
mod end;
pub mod feed;
mod fitness;
mod gap;
pub mod health;
mod history;
pub mod next_hop;
mod numbers;
pub mod objects;
mod overview;
pub mod partitions;
pub mod port;
mod protection;
pub mod quarantine;
mod queue_figures;
mod region;
pub mod registration;
mod relay;
mod resource;
pub mod route;
pub mod secret;
mod spending;
pub mod statistics;
pub mod status;
pub mod steer;
pub mod storage;
pub mod trunk;
mod trunk_entry;
mod trunk_figures;
pub mod user;

pub use application::{Application, ApplicationState, ApplicationsReply, Callbacks, ToldReply};
pub use backup::{
    ActivateOrder, BackupOrder, BackupReply, DormantOfSite, OrderReply, ReplicationOrder, StopOrder,
};
pub use call::{CallLeg, CallLine, CallStory, CallsReply, CrossedMark, HintDecision, HintLine};
pub use cdr::{CdrEpoch, CdrIds, CdrLine, CdrQuery, CdrsReply};
pub use conference::{ConferenceRoom, ConferencesReply, MixerStatus};
pub use config::{
    ConfigDifference, ConfigNote, ConfigOrder, ConfigReply, ConfigTicket, SettingsReply,
};
pub use connections::{ConnectionsStatus, ListenerStatus};
pub use deployment::{DeploymentOverview, Fault, HostOverview, HostPart, MachineStatus};
pub use dial_plan::{DialPlan, DialPlanReply, RouteInForce};
pub use directory::DirectoryStatus;
pub use end::{EndKind, EndOrder, EndReply};
pub use fitness::{Announce, BgpOrder, BgpReply, BgpSession, Grade, HostFitness};
pub use gap::{Gap, GapsReply};
pub use health::{HealthState, Observation, ProbedSite, SiteHealth, Step, WitnessStatus};
pub use history::{Attempt, HistoryReply, LegSound, SipLine, StoryStep, Tried};
pub use next_hop::{HopState, NextHop};
pub use numbers::{Census, Need, Process, Takeover};
pub use objects::{
    ObjectBatch, ObjectChange, ObjectChanges, ObjectEdit, ObjectKind, ObjectKinds, ObjectMistake,
    ObjectSource, ObjectVerb, ObjectsChanged, ObjectsPage, ObjectsRefused, OfficeObject,
    RestoreOrder, TenantFile, TenantFiles, TokenHolder, UndoOrder, UndoPermit, UndoReply,
};
pub use overview::{Finding, Level, Overview, ProcessOverview, SiteNumbers, SiteOverview, Work};
pub use partitions::{
    CancelOrder, Move, MoveOrder, Partition, PartitionsReply, Replica, ViewStatus,
};
pub use port::{PortAddress, PortStatus};
pub use protection::{ProtectedLink, ProtectionStatus, Unprotected};
pub use quarantine::{QuarantineLine, QuarantineReply, QuarantineStory, StrikeLine};
pub use queue_figures::{QueueFigures, QueueFiguresReply, QueueSeries};
pub use region::RegionStatus;
pub use registration::{RegisteredPhone, RegistrationsReply};
pub use relay::{RelayStatus, RelayUsage};
pub use resource::{ResourceLine, ResourcesReply, StateReply, SubscriptionStatus};
pub use route::{Health, RouteFailover, RouteFence, RouteOrder, RouteReply};
pub use secret::SecretStatus;
pub use spending::SpendingStatus;
pub use statistics::{Inbound, Outbound, StatisticsReply};
pub use status::{
    Answers, AtRisk, BalancerStatus, Crossing, CrossingLag, DatabaseStatus, EdgeEngine,
    EmergencyRoutes, EngineStatus, LagRange, Peer, QueueStatus, SitesReply, StatusReply,
};
pub use steer::{
    EvacuateOrder, Evacuation, Retarget, RetargetOrder, ReturnAction, ReturnOrder, ReturnStatus,
    SweepOrder, SweepStatus,
};
pub use storage::{EventsStatus, StorageStatus, VoicemailMessage, VoicemailReply};
pub use trunk::{TrunkState, TrunkStatus};
pub use trunk_entry::{KeyChange, TrunkChange, TrunkEntry, TrunkOrder, TrunksReply};
pub use trunk_figures::{TrunkFigures, TrunkFiguresReply, TrunkSeries};
pub use user::{
    OfficePhone, OfficePhones, PhoneServer, UserLine, UserOrder, UserReference, UserReferences,
    UserSettings, UsersReply,
};

use serde::{Deserialize, Serialize};

/// The OpenAPI document that describes these words.
pub const OPENAPI: &str = include_str!("../openapi.json");

/// Every route of the admin API: method, path as in the OpenAPI document.
pub const ROUTES: &[(&str, &str)] = &[
    ("get", "/v1/status"),
    ("get", "/v1/health"),
    ("get", "/v1/ready"),
    ("put", "/v1/bgp"),
    ("get", "/v1/sites"),
    ("get", "/v1/overview"),
    ("get", "/v1/settings"),
    ("get", "/v1/sites/{site}/{process}/v1/{route}"),
    ("post", "/v1/sites/{site}/{process}/v1/{route}"),
    ("put", "/v1/sites/{site}/{process}/v1/{route}"),
    ("delete", "/v1/sites/{site}/{process}/v1/{route}"),
    ("get", "/v1/users"),
    ("get", "/v1/users/{user}"),
    ("put", "/v1/users/{user}"),
    ("delete", "/v1/users/{user}"),
    ("get", "/v1/users/{user}/references"),
    ("get", "/v1/trunks"),
    ("put", "/v1/trunks/{name}"),
    ("delete", "/v1/trunks/{name}"),
    ("get", "/v1/tenants"),
    ("get", "/v1/tenants/{tenant}"),
    ("put", "/v1/tenants/{tenant}"),
    ("patch", "/v1/tenants/{tenant}"),
    ("delete", "/v1/tenants/{tenant}"),
    ("get", "/v1/tenants/{tenant}/{kind}/{name}"),
    ("put", "/v1/tenants/{tenant}/{kind}/{name}"),
    ("patch", "/v1/tenants/{tenant}/{kind}/{name}"),
    ("delete", "/v1/tenants/{tenant}/{kind}/{name}"),
    ("get", "/v1/tenants/{tenant}/{kind}"),
    ("get", "/v1/tenants/{tenant}/changes"),
    ("get", "/v1/tenants/{tenant}/files"),
    ("get", "/v1/tenants/{tenant}/files/{name}"),
    ("delete", "/v1/tenants/{tenant}/files/{name}"),
    ("delete", "/v1/tenants/{tenant}/former"),
    ("get", "/v1/tenants/{tenant}/phones"),
    ("get", "/v1/kinds"),
    ("get", "/v1/token"),
    ("get", "/v1/tenants/{tenant}/prompts/{name}/sound"),
    ("put", "/v1/tenants/{tenant}/prompts/{name}/sound"),
    ("post", "/v1/batch"),
    ("post", "/v1/adopt"),
    ("post", "/v1/undo"),
    ("post", "/v1/restore"),
    ("get", "/v1/dial-plan"),
    ("put", "/v1/dial-plan"),
    ("get", "/v1/calls"),
    ("get", "/v1/calls/{key}"),
    ("delete", "/v1/calls/{key}"),
    ("post", "/v1/calls/{key}/round-trip"),
    ("get", "/v1/history"),
    ("get", "/v1/trunk-figures"),
    ("get", "/v1/queue-figures"),
    ("get", "/v1/trace"),
    ("get", "/v1/events"),
    ("get", "/v1/events/stream"),
    ("get", "/v1/cdrs"),
    ("post", "/v1/cdrs/ranks"),
    ("get", "/v1/gaps"),
    ("get", "/v1/registrations"),
    ("post", "/v1/end"),
    ("get", "/v1/resources"),
    ("get", "/v1/resources/{name}/state"),
    ("put", "/v1/resources/{name}/state"),
    ("delete", "/v1/resources/{name}/state"),
    ("get", "/v1/applications"),
    ("get", "/v1/applications/{name}/{key}"),
    ("post", "/v1/applications/{name}/{key}"),
    ("get", "/v1/quarantine"),
    ("delete", "/v1/quarantine"),
    ("get", "/v1/quarantine/{key}"),
    ("delete", "/v1/quarantine/{key}"),
    ("post", "/v1/mail/test"),
    ("get", "/v1/conferences"),
    ("get", "/v1/conferences/{room}"),
    ("get", "/v1/recordings/{key}"),
    ("get", "/v1/voicemail/{user}"),
    ("delete", "/v1/voicemail/{user}"),
    ("get", "/v1/voicemail/{user}/{id}"),
    ("delete", "/v1/voicemail/{user}/{id}"),
    ("put", "/v1/voicemail/{user}/{id}/heard"),
    ("delete", "/v1/voicemail/{user}/{id}/heard"),
    ("get", "/v1/statistics"),
    ("get", "/v1/backup"),
    ("post", "/v1/backup/activate"),
    ("post", "/v1/backup/activate/stop"),
    ("post", "/v1/backup/delete"),
    ("post", "/v1/replication"),
    ("post", "/v1/replication/retarget"),
    ("post", "/v1/replication/sweep"),
    ("post", "/v1/evacuate"),
    ("post", "/v1/return"),
    ("get", "/v1/partitions"),
    ("post", "/v1/partitions/move"),
    ("post", "/v1/partitions/move/cancel"),
    ("post", "/v1/partitions/refound"),
    ("post", "/v1/config/prepare"),
    ("post", "/v1/config/commit"),
    ("post", "/v1/config/abort"),
    ("get", "/v1/route"),
    ("post", "/v1/route"),
    ("get", "/v1/openapi.json"),
    ("get", "/metrics"),
];

/// `text` as one word of a command that is pasted into a shell.
#[must_use]
pub fn shell_word(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/:._-".contains(c);
    if text.chars().all(is_plain) {
        text.into()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// The body of every answer that is not a success.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorReply {
    /// What went wrong, in one sentence.
    pub error: String,
}

#[cfg(test)]
mod tests;

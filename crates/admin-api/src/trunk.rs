//! The trunks, as an engine sees them.

use serde::{Deserialize, Serialize};

/// One trunk. Its servers are among the next hops, in the group of its name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrunkStatus {
    /// Its name in the configuration.
    pub name: String,
    /// How its registration stands.
    pub state: TrunkState,
    /// The site that keeps it registered.
    pub site: Option<u16>,
    /// The address that has taken the registration.
    pub registrar: Option<String>,
    /// For how much longer the carrier has it.
    pub expires_in_s: Option<u64>,
    /// Time until the next REGISTER.
    pub next_in_s: Option<u64>,
    /// Registrations that have failed since the last success.
    pub failures: u32,
    /// What went wrong last.
    pub problem: Option<String>,
    /// The addresses of its servers, from which its calls are admitted.
    pub addresses: Vec<String>,
    /// Challenges that this engine has answered.
    pub challenges: u64,
    /// Requests of this engine that have failed at a challenge.
    pub logins_refused: u64,
    /// Calls of this engine that have tried it.
    pub attempts: u64,
    /// Those of them that were answered.
    pub attempts_answered: u64,
    /// Those of them that it has failed: by silence, by a status in `move_on`, or by being full.
    pub attempts_failed: u64,
}

impl TrunkStatus {
    /// The reason for people. A trunk that is new or was just changed has had no problem yet.
    #[must_use]
    pub fn why_unregistered(&self) -> &str {
        match &self.problem {
            Some(problem) => problem,
            None if self.state == TrunkState::Unknown => "no site says how it stands",
            None => "the carrier has not answered a REGISTER yet",
        }
    }
}

/// How the registration of a trunk stands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum TrunkState {
    /// No site has told this engine for five seconds.
    #[default]
    Unknown,
    /// The trunk needs none.
    Static,
    /// The carrier has it.
    Registered,
    /// The carrier does not have it.
    Unregistered,
}

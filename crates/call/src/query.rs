//! What can be read off a call without changing it, by the engine and by the layers above.

pub(crate) mod census;
pub(crate) mod challenged_invite;
pub(crate) mod forked_invite;
pub(crate) mod labels;
pub(crate) mod lease;
pub(crate) mod matching;
pub(crate) mod named_dialog;
pub(crate) mod prack;
pub(crate) mod progress;
pub(crate) mod protection;
pub(crate) mod reordering;
pub(crate) mod routes;
pub(crate) mod schema;
pub(crate) mod status;
pub(crate) mod summary;
mod transferee;
mod transferor;
pub(crate) mod veto;

use vocab::Peer;

use crate::setting::Setting;
use crate::state::call::Call;

/// What a step may read of the call without changing it.
#[derive(Clone, Copy)]
pub(crate) struct Known<'a> {
    pub(crate) call: &'a Call,
    pub(crate) setting: &'a Setting,
    pub(crate) is_aimed: bool,
    pub(crate) heard: &'a Option<Peer>,
}

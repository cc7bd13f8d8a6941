//! What whoever dials a leg tells the stages of its first request.

use interface::identity::Identity;
use servlet::container::TrunkChoice;
use sip_message::{Request, Uri};

use crate::message::destination::Destination;

/// A leg that is about to begin.
#[derive(Debug, Default)]
pub(crate) struct NewLeg {
    /// What the leg is dialled for, if it may lead out of the office.
    pub(crate) cause: Option<Box<Cause>>,
    /// The choice of the servlet that has named its next hop.
    pub(crate) routed: Option<Routed>,
    /// Who the leg is admitted as beyond the hairpin.
    pub(crate) dials_as: Option<Box<Identity>>,
    /// The leg shows a `caller_id` in place of its caller.
    pub(crate) masks_caller: bool,
    /// How the phone is reached whose dialog the leg replaces or joins.
    pub(crate) aimed_at: Option<Destination>,
}

/// For whom a leg is dialled, and which number, before a route has rewritten that.
#[derive(Debug)]
pub(crate) struct Cause {
    pub(crate) identity: Identity,
    pub(crate) target: Uri,
}

impl Cause {
    /// The cause of a leg for a request which has come to a servlet; `None` without admission.
    pub(crate) fn of(request: &Request) -> Option<Box<Self>> {
        let identity = Identity::of(&request.headers)?;
        Some(Box::new(Self { identity, target: request.uri.clone() }))
    }
}

/// A servlet's choice of a next hop.
#[derive(Clone, Debug, Default)]
pub(crate) struct Routed {
    /// The place of the route among those of the B2BUA.
    pub(crate) route: Option<usize>,
    /// The trunks of that route, if there is a choice.
    pub(crate) trunks: Option<Box<TrunkChoice>>,
}

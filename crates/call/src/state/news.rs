//! What the SIP work of a step reports to the applications. It is queued until they run, so the
//! lower layers never call the container. It is not stored.

use std::collections::VecDeque;

use interface::protocol::Happened;
use interface::{Body, Why};
use serde::{Deserialize, Serialize};
use servlet::EndReason;
use sip_message::{Method, Request, StatusCode};

use crate::io::outside::{Replied, Told};
use crate::message::answer::Answer;

/// What happened in this step that concerns the applications.
pub(crate) enum News {
    /// A request begins something.
    Begins {
        server_tx: u16,
        request: Box<Request>,
    },
    Ringing {
        leg: u16,
    },
    Answered {
        leg: u16,
    },
    /// The record beyond a hairpin has said that another party is there.
    Replaced {
        leg: u16,
    },
    /// A callee that rings is to be told of its new caller.
    Shown {
        leg: u16,
        fork: u16,
    },
    /// A callee refused or was silent. Its caller has not been told.
    Failed {
        leg: u16,
        answer: Box<Answer>,
    },
    Ended {
        leg: u16,
        why: EndReason,
    },
    /// A request within a dialog, which has not been passed on.
    Request {
        leg: u16,
        server_tx: u16,
        request: Box<Request>,
    },
    Responded {
        leg: u16,
        method: Method,
        status: StatusCode,
    },
    /// The servlet behind the chain has decided about the caller.
    Decided {
        server_tx: u16,
        decided: Decided,
    },
    /// What came of a verb of this member.
    Sound {
        member: u64,
        event: Box<Happened>,
        ends_bot: bool,
    },
    /// Something about a leg that is no call.
    Subscription {
        leg: u16,
        what: Notable,
    },
    /// A resource is to be told this.
    Change {
        application: String,
        change: Box<Change>,
    },
    Replied(Replied),
    Told(Box<Told>),
    Due,
    TakenOver {
        has_transactions: bool,
    },
}

/// What a servlet made of a caller.
pub(crate) enum Decided {
    Dialled {
        leg: u16,
    },
    Answered,
    /// The caller has not been told.
    Refused(Box<Answer>),
}

/// What the application of such a leg hears.
pub(crate) enum Notable {
    Answered,
    Failed(Box<Answer>),
    /// The final status of a later PUBLISH.
    Published(u16),
    /// A NOTIFY that has yet to be answered.
    Notified {
        server_tx: u16,
        request: Box<Request>,
    },
    Ended(Why),
    /// It has ended, and no other leg ends because of it.
    Done(Why),
}

/// What the service [`interface::RESOURCES`] is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Change {
    pub(crate) resource: String,
    pub(crate) part: String,
    /// `None` removes the part, or keeps the body of the one that is replaced.
    pub(crate) body: Option<Body>,
    /// `None`: for ever.
    pub(crate) expires_s: Option<u32>,
    /// Changes may overtake each other and come twice. One counts if this is 0, or higher than in
    /// those before it.
    pub(crate) order: u64,
    /// A part that must be there, and is removed.
    pub(crate) replaces: Option<String>,
}

impl Default for Change {
    fn default() -> Self {
        let (resource, part) = (String::new(), "state".into());
        Self { resource, part, body: None, expires_s: None, order: 0, replaces: None }
    }
}

/// Has a resource told of a change, in the name of an application that need not be in the record.
pub(crate) fn tell_resource(application: &str, change: Change, news: &mut VecDeque<News>) {
    news.push_back(News::Change { application: application.into(), change: change.into() });
}

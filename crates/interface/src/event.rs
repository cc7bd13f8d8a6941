//! What happens to a call, as an application in Rust matches on it.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Request, Verb};

/// Something that happened. The first field of most events is the name of a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A leg rings. A caller that is linked with it has been told.
    Ringing(&'a str),
    /// A leg that was dialled has answered. A caller that is linked with it has been answered.
    Answered(&'a str),
    /// A leg was refused with this status, or rang too long (408). Nobody has been told yet, so
    /// that another leg can be dialled. If no leg is linked or ringing after the callback, no
    /// question is open and it did not decide [`Begin::Hold`](crate::Begin::Hold), the other legs
    /// end, and a waiting caller gets the best of the failures.
    Failed(&'a str, u16),
    /// A request within a dialog, other than ACK, BYE and CANCEL. Unless the callback answers it,
    /// it is passed on to the linked leg.
    Request(&'a str, &'a Request),
    /// The final status of a request of [`Call::send`](crate::Call::send), with its method.
    Responded(&'a str, &'a str, u16),
    /// A leg has ended; each leg of a call has either this event or `Failed`. A BYE or CANCEL has
    /// ended the linked legs, too, and other legs end as after `Failed`.
    Ended(&'a str, Why),
    /// The timer of this name fired.
    Timer(&'a str),
    /// What came of the question of this name. After an error the service may have acted all the
    /// same: undo that by [`Call::tell`](crate::Call::tell).
    Replied(&'a str, Result<&'a Value, &'a Unanswered>),
    /// The body of `POST /v1/applications/NAME/KEY`. It may be the first event of a call.
    Told(&'a Value),
    /// Another site has the call now. Legs, timers and questions go on by themselves.
    TakenOver,
    /// All prompts of a leg were played to their end.
    Played(&'a str),
    /// Keys were collected, without the end key; none if the time ran out before the first.
    Collected(&'a str, &'a str),
    /// A recording is stored, under this key and with this length in milliseconds.
    Recorded(&'a str, &'a str, u64),
    /// The copy of a leg has begun.
    Copying(&'a str),
    /// A leg is in its conference.
    Joined(&'a str),
    /// A verb could not be done. The reason is logged, and the call goes on.
    SoundFailed(&'a str, Verb, &'a str),
    /// The recording of a leg has paused.
    Paused(&'a str),
    /// The WebSocket of a copy has broken, and this URL serves now.
    CopyResumed(&'a str, &'a str),
    /// The server of the copy to this URL has closed its WebSocket in good form.
    CopyEnded(&'a str, &'a str),
    /// An HTTP request, for [`Call::respond_http`](crate::Call::respond_http). It may be the first
    /// event of a call.
    Web(&'a crate::WebRequest),
    /// A transfer or a pick-up has put the party with this address, as in From, at the leg. That
    /// party has proven nothing. See [`EventKind::Replaced`].
    Replaced(&'a str, &'a str),
}

/// The events that an application can ask to hear.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum EventKind {
    /// A request begins something. An application in Rust always hears it.
    Begin,
    /// A leg rings.
    Ringing,
    /// A leg has answered.
    Answered,
    /// A leg was not answered.
    Failed,
    /// A request within a dialog.
    Request,
    /// The response to a request of the application.
    Responded,
    /// A leg has ended.
    Ended,
    /// A timer fired.
    Timer,
    /// A service replied, or did not.
    Replied,
    /// A program told the application something.
    Told,
    /// Another site has the call.
    TakenOver,
    /// An action that came over HTTP was refused.
    Refused,
    /// Sounds were played.
    Played,
    /// Keys were collected.
    Collected,
    /// A recording is stored.
    Recorded,
    /// A copy has begun.
    Copying,
    /// A leg is in its conference.
    Joined,
    /// A verb could not be done.
    SoundFailed,
    /// A recording has paused.
    Paused,
    /// A copy has a new WebSocket.
    CopyResumed,
    /// The server of a copy has closed it.
    CopyEnded,
    /// An HTTP request has come to `[web]`.
    Web,
    /// Another party is at a leg. Only an application that asks for this event has its caller
    /// exchanged by an attended transfer.
    Replaced,
}

impl EventKind {
    /// Every kind but [`Self::Replaced`], which an application has to ask for.
    pub const ALL: &'static [Self] = Self::WITH_REPLACED.split_at(1).1;
    /// Every kind.
    pub const WITH_REPLACED: &'static [Self] = &[
        Self::Replaced,
        Self::Begin,
        Self::Ringing,
        Self::Answered,
        Self::Failed,
        Self::Request,
        Self::Responded,
        Self::Ended,
        Self::Timer,
        Self::Replied,
        Self::Told,
        Self::TakenOver,
        Self::Refused,
        Self::Played,
        Self::Collected,
        Self::Recorded,
        Self::Copying,
        Self::Joined,
        Self::SoundFailed,
        Self::Paused,
        Self::CopyResumed,
        Self::CopyEnded,
        Self::Web,
    ];
}

/// Where a leg stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum LegState {
    /// Its first request has no answer yet.
    Calling,
    /// It rings.
    Ringing,
    /// It is answered.
    Answered,
}

/// Why a leg ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Why {
    /// Its own phone sent BYE.
    HungUp,
    /// The phone of another leg sent BYE.
    OtherHungUp,
    /// The caller gave up, or another leg answered first.
    Cancelled,
    /// The caller was refused, or the leg that this one waited for has failed.
    Failed,
    /// Nobody refreshed the session (RFC 4028).
    Expired,
    /// A phone does not answer, or does not know the call any more.
    Lost,
    /// An application ended it, or answered a request that begins no dialog.
    Application,
}

/// Why a question has no reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
#[non_exhaustive]
pub enum Unanswered {
    /// The service did not reply in time.
    Silent,
    /// The service refused the question, or its reply cannot be used.
    Rejected {
        /// A sentence for the log.
        reason: String,
    },
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Silent => f.write_str("no reply came in time"),
            Self::Rejected { reason } => f.write_str(reason),
        }
    }
}

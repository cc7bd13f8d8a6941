//! What a call exchanges with the outside besides SIP: questions and their replies, events that
//! programs tell, and notices for the operator.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use interface::{Body, json};
use vocab::CallKey;

/// Bytes of a reply, and of an event that a program tells. A larger one is rejected.
pub const REPLY_BYTES_MAX: usize = 32 * 1024;
/// The error of a posted event whose step was given up.
pub const SERVER_IS_SILENT: &str = "the application's server did not answer";

/// Names a question at every engine and site, however often it is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QuestionId(pub vocab::CallKey);

/// A question, each time that it is asked. The call asks again by its own deadline, so whoever
/// carries the question may drop it, and says nothing when there is no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The record that the reply is for.
    pub key: vocab::CallKey,
    /// Over HTTP it is the `Idempotency-Key`.
    pub id: QuestionId,
    /// The id of the call, as applications know it.
    pub call: String,
    /// The application that asks, or whose server is asked.
    pub application: String,
    /// Who is asked.
    pub whom: Whom,
    /// JSON.
    pub body: Bytes,
    /// For how much longer a reply counts.
    pub within: Duration,
    /// It may have been sent before, by any engine or site. The first time may be unknown to a
    /// call that was lost with its site and began anew.
    pub is_repeated: bool,
    /// The affinities that earlier replies to this application have brought.
    pub affinities: Vec<Affinity>,
}

/// Which server of a service has a session. The call keeps this for the port, like a cookie, so
/// that every engine and site sends the later requests of the session there.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Affinity {
    /// A hash of the service and the session.
    pub session: u64,
    /// The name of the server.
    pub server: Bytes,
    /// No other server may take the session over.
    pub is_pinned: bool,
}

/// Who is asked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Whom {
    /// The server of the application, for one step.
    Server {
        /// The version that took the step before; empty at first.
        version: String,
    },
    /// A service.
    Service {
        /// Its name in the configuration.
        service: String,
        /// The name that the application gave to the question.
        name: String,
        /// Nobody reads the reply: it only says that the service has heard.
        is_tell: bool,
    },
}

/// The reply to a question.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replied {
    /// The question.
    pub id: QuestionId,
    /// JSON, or nothing for null; or why asking again would not help.
    pub result: Result<Bytes, String>,
    /// The server that has answered, if later questions have to reach the same one.
    pub affinity: Option<Box<Affinity>>,
}

/// An event that a program tells an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Told {
    /// Comes back in [`Effect::Heard`](crate::Effect::Heard).
    pub ticket: u64,
    /// The application.
    pub application: String,
    /// The id of a call, or any name: see [`Told::record`].
    pub key: String,
    /// An event is taken once for each of these.
    pub idempotency_key: String,
    /// JSON.
    pub body: Bytes,
}

/// What became of an event that a program told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Heard {
    /// It is stored, now or earlier.
    Taken {
        /// The id of the call.
        call: String,
        /// Its idempotency key was known, so that nothing was done again.
        is_repeated: bool,
        /// The backup site was to have it before this answer, but is away or slow.
        is_unprotected: bool,
    },
    /// The application is not configured, does not hear `told`, or takes no part in that call.
    Nobody,
    /// The body is no JSON, or too large.
    Invalid,
    /// Too many events wait, or too many idempotency keys are remembered.
    Full,
    /// It cannot be taken at the moment, and may be told again.
    NotNow,
}

/// Something about an application that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    /// The application.
    pub application: String,
    /// The id of the call.
    pub call: String,
    /// What it is counted as.
    pub kind: NoticeKind,
    /// A sentence for the log; empty for [`NoticeKind::Began`].
    pub text: String,
}

/// The kinds of notice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoticeKind {
    /// The application takes part in one more call.
    Began,
    /// An action was refused, a callback returned an error, or a server's answer was not valid.
    Refused,
    /// A call names an application that this engine lacks. Its state and its events are kept.
    Missing,
    /// This version of the application cannot read the state, which is kept with its events.
    Unreadable,
    /// The application's server did not answer in time.
    Away,
    /// A request or an event was refused, because too many wait.
    Full,
    /// Something that was told did not reach its service, and is given up.
    Undelivered,
    /// An emergency call was admitted. The notice names it by its Call-ID.
    Emergency,
    /// A phone has made room for a newer one of its user.
    PhoneEvicted,
    /// A phone has stopped answering pings.
    PhoneSilent,
    /// A source has to wait because of its wrong passwords. No call belongs to this notice.
    GuesserWaits,
    /// A challenge of a trunk was answered. The notice names the trunk as its application.
    TrunkChallenged,
    /// A trunk's server has accepted credentials for a realm that it was not known to use. The text
    /// has the IP address of the server, a space, and the realm.
    TrunkRealmLearned,
    /// A request has failed at a challenge of a trunk.
    TrunkRefused,
    /// A call has tried a trunk.
    TrunkTried,
    /// A call through a trunk was answered.
    TrunkAnswered,
    /// A trunk has failed a call that another carrier might connect. The text says how.
    TrunkFailed,
    /// A request has reached its peer on another way, because a connection was gone.
    FlowMoved,
    /// A request has failed, because its peer did not come back in time.
    FlowLost,
    /// A watcher is forgotten, because it refuses its NOTIFYs or does not answer them.
    WatcherGone,
    /// A publication has made room for a newer part of its resource.
    PublicationEvicted,
    /// An INVITE leaves the office. The notice names the trunk as its application, and the tenant
    /// as its text; either may be empty.
    OutsideCall,
    /// A call was refused or ended at a bound. The notice names whose bound that is as its
    /// application, such as `user ann@example.com`, and the key of the bound as its text.
    BoundReached,
    /// The policy stage has kept a message from passing.
    NotAllowed,
    /// A BYE was challenged when the party with the password was gone. The text names the host,
    /// for [`crate::Setting::bye_challengers`].
    ByeChallenged,
    /// An answered leg was ended, because its application gave it nothing to wait for.
    LeftOver,
    /// The call would suffer if the edge that is about to stop did so now.
    NeedsStoppingEdge,
}

/// One version of the state of a resource. The default says that the resource has no record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct News {
    /// `PACKAGE:NAME`.
    pub name: String,
    /// Higher for each change: by the wall clock, and then by the number of the site.
    pub version: u64,
    /// The full state.
    pub body: Body,
}

/// The id of a call as applications, logs and accounting know it.
#[derive(Clone, Copy)]
pub(crate) struct CallId(pub(crate) CallKey, pub(crate) u32);

impl fmt::Display for QuestionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl Affinity {
    /// Sessions of one application in one record whose servers are remembered.
    pub const KEPT: usize = 16;
}

/// Sees each callback of an application, to time it and to name the call in its log lines.
pub trait Watch: Send + Sync {
    /// Runs `callback` once.
    fn around(&self, application: &str, call: &dyn fmt::Display, callback: &mut dyn FnMut());
}

/// The record that the id of a call names: the id is its key, a hyphen and eight hexadecimal
/// digits.
#[must_use]
pub fn record_of_call(id: &str) -> Option<vocab::CallKey> {
    let (key, origin) = id.split_once('-')?;
    let is_origin = origin.len() == 8 && origin.bytes().all(|byte| byte.is_ascii_hexdigit());
    vocab::CallKey::from_hex(key).filter(|_| is_origin)
}

/// What the idempotency key of an event from another call begins with. No HTTP header holds it.
const OF_CALL: char = '\n';

impl Replied {
    /// The reply of the service [`interface::CALLS`]; `None` if the question is to be asked again.
    #[must_use]
    pub fn of_call(id: QuestionId, heard: &Heard) -> Option<Self> {
        let result = match heard {
            Heard::Taken { call, .. } if call.starts_with('{') => Ok(call.clone().into()),
            Heard::Taken { call, .. } => Ok(json!({ "call": call }).to_string().into()),
            Heard::Nobody => {
                Err("the application has no such call, or does not hear `told`".into())
            }
            Heard::Invalid => Err("the body is too large".into()),
            Heard::Full | Heard::NotNow => return None,
        };
        Some(Self { id, result, affinity: None })
    }
}

impl Told {
    /// The event that carries out a question to the service [`interface::CALLS`].
    #[must_use]
    pub fn for_call(question: &Question) -> Option<Self> {
        let mut fields: serde_json::Map<_, _> = serde_json::from_slice(&question.body).ok()?;
        let (key, body) = (fields.remove("key")?, fields.remove("body"));
        Some(Self {
            ticket: 0,
            application: question.application.clone(),
            key: key
                .as_str()
                .filter(|it| (1..256).contains(&it.len()) && fields.is_empty())?
                .into(),
            idempotency_key: format!("{OF_CALL}{}", question.id),
            body: body.map(|body| body.to_string().into()).unwrap_or_default(),
        })
    }

    /// Without a body it reads the application's state, and what came of the event that had this
    /// idempotency key.
    #[must_use]
    pub fn is_read(&self) -> bool {
        self.body.is_empty()
    }

    pub(crate) fn is_of_call(&self) -> bool {
        self.idempotency_key.starts_with(OF_CALL)
    }

    /// The record that the event is for.
    #[must_use]
    pub fn record(&self, secret: &vocab::TokenSecret) -> vocab::CallKey {
        let named = [&b"session"[..], self.application.as_bytes(), self.key.as_bytes()];
        record_of_call(&self.key).unwrap_or_else(|| secret.call_key(&named))
    }

    /// Whether the event begins a call if there is none: its key is a name, not the id of a call.
    #[must_use]
    pub fn may_begin(&self) -> bool {
        record_of_call(&self.key).is_none()
    }
}

impl fmt::Display for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{:08x}", self.0, self.1)
    }
}

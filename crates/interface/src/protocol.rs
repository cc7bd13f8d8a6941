//! One step of an application as JSON: what Rehome posts to its server, and what that answers.
//!
//! Later releases add fields and events to a [`Step`], which servers pass over. An [`Outcome`] with
//! a field that Rehome does not know is refused, so that no decision is dropped in silence.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{
    Body, EventKind, LegState, RecordingEnd, Refused, Relay, Reply, Request, StreamFormat, Target,
    Unanswered, Verb, Why,
};

/// Everything that an application needs to take one step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct Step {
    /// The name of the application.
    pub application: String,
    /// The version that took the step before; empty at first.
    pub version: String,
    /// The id of the call: the same at every site, in logs and in accounting.
    pub call: String,
    /// When the event happened, in milliseconds since 1970. Timers count from this moment.
    pub now_ms: u64,
    /// The state that the step before gave; null at first.
    pub state: Value,
    /// The legs of the application that exist, by name.
    pub legs: BTreeMap<String, LegState>,
    /// What happened.
    pub event: Happened,
}

/// What an application made of a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Outcome {
    /// The version of the application that took the step.
    pub version: String,
    /// The new state. If it is absent or null, the state stays as it was.
    pub state: Value,
    /// Carried out in their order, up to the first one that is refused. After `begin`, a caller
    /// goes to the next application unless an action decides about it, dials, asks or holds.
    pub actions: Vec<Action>,
}

/// An event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Happened {
    /// A request begins something. Its sender is the leg `caller`.
    Begin {
        /// The request.
        request: Request,
    },
    /// A leg rings.
    Ringing {
        /// The name of the leg.
        leg: String,
    },
    /// A leg that was dialled has answered.
    Answered {
        /// The name of the leg.
        leg: String,
    },
    /// A leg was not answered. Unless another one is tried, the caller gets the best failure.
    Failed {
        /// The name of the leg.
        leg: String,
        /// Its final status; 408 if it rang too long.
        status: u16,
    },
    /// A request within a dialog. Unless it is answered in this step, it is passed on.
    Request {
        /// The name of the leg.
        leg: String,
        /// The request.
        request: Request,
    },
    /// The final response to a request of `send`.
    Responded {
        /// The name of the leg.
        leg: String,
        /// The method of the request.
        method: String,
        /// The status; 408 if no response came.
        status: u16,
    },
    /// A leg has ended.
    Ended {
        /// The name of the leg.
        leg: String,
        /// The reason.
        why: Why,
        /// The same as a sentence, for a log.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        reason: String,
    },
    /// A timer fired.
    Timer {
        /// The name of the timer.
        name: String,
    },
    /// What came of a question.
    Replied {
        /// The name of the question.
        name: String,
        /// The reply; null after an error.
        body: Value,
        /// Why there is no reply.
        error: Option<Unanswered>,
    },
    /// A program posted to `/v1/applications/NAME/KEY`, or another call has told `rehome.calls`.
    Told {
        /// What it posted.
        body: Value,
    },
    /// An HTTP request has come to `[web]`. Unless this step has a `respond`, it gets 404.
    Web {
        /// The request.
        request: crate::WebRequest,
    },
    /// A transfer or a pick-up has put another party at a leg, who has proven nothing.
    Replaced {
        /// The leg.
        leg: String,
        /// The address of that party, as in From.
        party: String,
    },
    /// Another site has the call now.
    TakenOver {
        /// The id of that site.
        #[serde(default)]
        site: u16,
        /// The id of the site that had it.
        #[serde(default)]
        former_site: u16,
    },
    /// All prompts of a leg were played to their end.
    Played {
        /// The name of the leg.
        leg: String,
    },
    /// Keys were collected, without the end key; none if the time ran out before the first.
    Collected {
        /// The name of the leg.
        leg: String,
        /// The keys.
        digits: String,
    },
    /// A recording is stored, under this key and with this length in milliseconds.
    Recorded {
        /// The name of the leg.
        leg: String,
        /// Its key in the storage.
        key: String,
        /// Its length.
        length_ms: u64,
        /// Why it has ended.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reason: Option<RecordingEnd>,
    },
    /// The recording of a leg has paused, and has nothing from the event of that `pause` on.
    Paused {
        /// The name of the leg.
        leg: String,
    },
    /// The copy of a leg has begun.
    Copying {
        /// The name of the leg.
        leg: String,
    },
    /// The WebSocket of a copy has broken, and a new one has taken its place.
    CopyResumed {
        /// The name of the leg.
        leg: String,
        /// The URL that serves now.
        to: String,
    },
    /// The server of a copy has closed its WebSocket in good form.
    CopyEnded {
        /// The name of the leg.
        leg: String,
        /// The `to` of that copy.
        to: String,
    },
    /// A leg is in its conference.
    Joined {
        /// The name of the leg.
        leg: String,
    },
    /// A verb could not be done. The reason is logged, and the call goes on.
    SoundFailed {
        /// The name of the leg.
        leg: String,
        /// The verb.
        verb: Verb,
        /// A sentence for the log.
        reason: String,
    },
    /// An action was refused. Unless the application hears this event, a mistake ends the call.
    Refused {
        /// The action. Those after it were not carried out, unless it only came too late.
        action: Action,
        /// Why.
        refused: Refused,
    },
}

/// Something that an application wants done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(tag = "type", rename_all = "snake_case", deny_unknown_fields)]
pub enum Action {
    /// Gives the waiting caller to the next application, which becomes the leg `next`.
    Next {},
    /// The same, but this application leaves the call.
    Pass {},
    /// Lets the legs wait, where they would go on or end by themselves after this step.
    Hold {},
    /// Forwards the request of the waiting caller to all targets, as a proxy does. If the
    /// application has a timer, a question or another leg, the call is back to back instead.
    Proxy {
        /// The targets.
        to: Vec<Target>,
        /// Later requests of the dialog pass through Rehome, and the application hears the call.
        stay: bool,
    },
    /// Lets the next application see the request with another Request-URI.
    Retarget {
        /// The URI.
        uri: String,
    },
    /// Calls somebody as a new leg.
    Dial {
        /// The name of the leg.
        leg: String,
        /// Whom.
        to: Target,
        /// How long it may ring.
        ring_ms: u64,
    },
    /// Lets two legs talk. Of many that ring, the first one to answer wins.
    Link {
        /// The name of a leg.
        one: String,
        /// The name of another leg.
        other: String,
        /// Those of the two that outlive the other one.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        keep: Vec<String>,
    },
    /// Parts a leg from the one that it is linked with. Both stay, on hold.
    Unlink {
        /// The name of either leg.
        leg: String,
    },
    /// Answers the request of this step, or the waiting caller.
    Answer {
        /// The name of the leg.
        leg: String,
        /// The response.
        reply: Reply,
    },
    /// Ends one leg. The leg that was linked with it stays.
    DropLeg {
        /// The name of the leg.
        leg: String,
    },
    /// Sends a request within the dialog of an answered leg.
    Send {
        /// The name of the leg.
        leg: String,
        /// INFO, MESSAGE, NOTIFY, OPTIONS or REFER; PUBLISH on a leg that began with one.
        method: String,
        /// Its headers and text.
        body: Body,
    },
    /// Sets a header in what leaves on a leg from now on.
    Header {
        /// The name of the leg.
        leg: String,
        /// The name of the header.
        name: String,
        /// Its value; null removes the header.
        value: Option<String>,
    },
    /// Starts or restarts a timer. It stops when the last leg ends.
    Timer {
        /// The name of the timer.
        name: String,
        /// Counted from the moment of the event.
        after_ms: u64,
    },
    /// Stops a timer, if it runs.
    CancelTimer {
        /// The name of the timer.
        name: String,
    },
    /// Says whether the call may be copied to the backup site.
    Steady {
        /// False keeps it back, for a limited time.
        steady: bool,
    },
    /// Asks a service, under one id, until it replies or the time is over.
    Ask {
        /// The name of the question.
        name: String,
        /// The name of the service.
        service: String,
        /// The question.
        body: Value,
        /// How long to ask.
        within_ms: u64,
    },
    /// Tells a service, under one id, until it has heard; also after the call has ended.
    Tell {
        /// Each name can be told once in a call.
        name: String,
        /// The name of the service.
        service: String,
        /// What is told.
        body: Value,
    },
    /// Tells a service from now on when a leg rings, answers, fails or ends. It never ends a call.
    StatusTo {
        /// The name of the service.
        service: String,
    },
    /// Answers the program that has posted the event `told` of this step with `?wait`, or the
    /// request of the event `web`.
    Respond {
        /// The answer. For `web` it has `status`, `content_type`, `headers` and `text`.
        body: Value,
    },
    /// Keeps the state also without a leg, a timer or a question.
    Remember {
        /// Counted from the moment of the event; 0 takes it back.
        for_ms: u64,
    },
    /// Names who pays in the CDR.
    ChargeTo {
        /// Any name.
        payer: String,
    },
    /// Adds a step to the way of the call, as the event `routed` of the feed.
    NoteRoute {
        /// What the call has passed, such as `menu`.
        kind: String,
        /// The name or number of that.
        name: String,
        /// What came of it, such as `key 2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outcome: Option<String>,
        /// How long the caller has waited there.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        waited_ms: Option<u64>,
    },
    /// Tells that the caller has left a message, as the event `message_left` of the feed.
    NoteMessage {
        /// The URI of the user whom it is for.
        mailbox: String,
        /// The key of the recording.
        recording: String,
        /// The caller, as that user may see it.
        caller: String,
        /// The length of the message.
        duration_ms: u64,
    },
    /// Ends all legs of the application, and stops its timers. Prompts of this step come first.
    End {},
    /// Says when the media goes through a relay.
    Relay {
        /// In place of what the configuration says.
        when: Relay,
    },
    /// Plays a prompt to a leg, after those that were named before.
    Play {
        /// The name of the leg.
        leg: String,
        /// A file, a URL, `say:TEXT`, `keys:123#`, `stored:KEY` or `tone:HERTZ/MILLISECONDS`.
        sound: String,
        /// It repeats until the leg talks with somebody. Other prompts interrupt it.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        repeat: bool,
        /// The voice of `say:`, as the speech server names it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        voice: Option<String>,
        /// The language of `say:`, such as `de`. Without it, that of the office.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        language: Option<String>,
    },
    /// Collects keys. A key stops what is played.
    Collect {
        /// The name of the leg.
        leg: String,
        /// How many at most.
        digits: u8,
        /// Each of these keys ends it.
        end: String,
        /// How long each key is waited for, once nothing is played.
        within_ms: u64,
        /// The keys reach no linked leg and no copy.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        hide: bool,
    },
    /// Records what a leg says, once nothing is played to it.
    Record {
        /// The name of the leg.
        leg: String,
        /// The key of the WAV file in the storage.
        key: String,
        /// How long at most.
        max_ms: u64,
        /// A second channel has whomever the leg talks with.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        both: bool,
    },
    /// Pauses the recording of a leg, from the moment of the event. The file has silence there.
    Pause {
        /// The name of the leg.
        leg: String,
    },
    /// Ends that pause.
    Resume {
        /// The name of the leg.
        leg: String,
    },
    /// Copies what a leg says to somebody else.
    Copy {
        /// The name of the leg.
        leg: String,
        /// An `rtp://`, `ws://` or `wss://` URL.
        to: String,
        /// The leg hears what the server sends, while it talks with nobody else.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        speak: bool,
        /// The messages on the WebSocket; `raw` without it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        format: Option<StreamFormat>,
        /// The URLs that take over, in turn, when a server fails.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        fallback: Vec<String>,
        /// The `customParameters` of the message `start`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        parameters: BTreeMap<String, String>,
        /// Further headers of the WebSocket's handshake, such as `Authorization`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        headers: BTreeMap<String, String>,
        /// Signs each URL in the header `X-Twilio-Signature`, as Twilio's auth token does.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        secret: Option<String>,
        /// How long a server whose host lives may be silent; 30000 without it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        patience_ms: Option<u64>,
    },
    /// Takes a leg that is linked with no other into a conference, or changes its seat there.
    Join {
        /// The name of the leg.
        leg: String,
        /// The name of the conference.
        room: String,
        /// The conference does not hear the leg.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        muted: bool,
        /// Legs of one conference that give the same name here hear each other also when muted.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        whisper: Option<String>,
    },
    /// Stops a verb of a leg, if it runs.
    Stop {
        /// The name of the leg.
        leg: String,
        /// The verb.
        verb: Verb,
        /// Only the copy with this URL.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        to: Option<String>,
    },
    /// Accepts the caller's SUBSCRIBE: it is told each state of a resource.
    Watch {
        /// The name of the resource, in the package of the Event header.
        name: String,
    },
    /// Accepts the caller's PUBLISH as a part of a resource.
    TakePublication {
        /// The name of the resource, in the package of the Event header.
        name: String,
    },
    /// Sets the state of the resource that is named by the KEY of `/v1/applications/NAME/KEY`.
    Publish {
        /// The state.
        body: Body,
    },
    /// Ends the subscription of the caller.
    Terminate {
        /// deactivated, probation, rejected, timeout, giveup, noresource or invariant.
        reason: String,
    },
    /// Tells a caller whose REFER was accepted how far its order has come.
    Report {
        /// Such as 180 or 200. A final one ends the leg of the caller.
        status: u16,
    },
    /// Sends a request outside any dialog, as a new leg. Each NOTIFY for it is a `request`.
    Request {
        /// The name of the leg.
        leg: String,
        /// SUBSCRIBE, PUBLISH, REFER, NOTIFY, MESSAGE or OPTIONS.
        method: String,
        /// To whom.
        to: Target,
        /// Its headers and text.
        body: Body,
    },
}

impl Action {
    /// The action as the event `refused` repeats it, which leaves out the credentials of a `copy`.
    #[must_use]
    pub fn without_secrets(mut self) -> Self {
        if let Self::Copy { headers, secret, .. } = &mut self {
            headers.clear();
            *secret = None;
        }
        self
    }
}

impl Happened {
    /// Its kind.
    #[must_use]
    pub fn kind(&self) -> EventKind {
        match self {
            Self::Begin { .. } => EventKind::Begin,
            Self::Ringing { .. } => EventKind::Ringing,
            Self::Answered { .. } => EventKind::Answered,
            Self::Failed { .. } => EventKind::Failed,
            Self::Request { .. } => EventKind::Request,
            Self::Responded { .. } => EventKind::Responded,
            Self::Ended { .. } => EventKind::Ended,
            Self::Timer { .. } => EventKind::Timer,
            Self::Replied { .. } => EventKind::Replied,
            Self::Told { .. } => EventKind::Told,
            Self::Web { .. } => EventKind::Web,
            Self::Replaced { .. } => EventKind::Replaced,
            Self::TakenOver { .. } => EventKind::TakenOver,
            Self::Played { .. } => EventKind::Played,
            Self::Collected { .. } => EventKind::Collected,
            Self::Recorded { .. } => EventKind::Recorded,
            Self::Copying { .. } => EventKind::Copying,
            Self::Paused { .. } => EventKind::Paused,
            Self::CopyResumed { .. } => EventKind::CopyResumed,
            Self::CopyEnded { .. } => EventKind::CopyEnded,
            Self::Joined { .. } => EventKind::Joined,
            Self::SoundFailed { .. } => EventKind::SoundFailed,
            Self::Refused { .. } => EventKind::Refused,
        }
    }
}

#[cfg(test)]
mod tests;

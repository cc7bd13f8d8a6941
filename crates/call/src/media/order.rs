//! What a call asks of relays and mixers: the bodies of questions to [`SERVICE`](super::SERVICE)
//! and of their replies, as JSON.
//!
//! Any engine of any site may carry an order, and the call repeats it under one id until it has a
//! reply. So doing an order twice must have the effect of doing it once.

use std::net::IpAddr;

use interface::{Connection, CopyOptions, Seat, Voice};
use serde::{Deserialize, Serialize};

pub use crate::setting::media::Profile;
pub use crate::state::media::{Flow, Packets};
pub use crate::state::meter::{Reading, Report};

/// What the reason begins with when an order is rejected for its SDP. No other relay would take
/// that SDP, and the session is as it was.
pub const BAD_SDP: &str = "the SDP is not acceptable: ";

/// The sound that a phone is played while it has no other. Its two parts set it apart from the
/// pauses that applications play.
pub const SILENCE: &str = "tone:0/20000+0/10000";

/// One order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The name of the relay. It is empty in the first order of a session: then a living relay is
    /// chosen by the name of the session.
    pub relay: String,
    /// The name of the session at the relay: two phones, or one phone and the relay itself.
    pub session: String,
    /// The phone that the order is about. A phone that is alone is [`Party::A`].
    pub party: Party,
    /// What is to be done.
    pub task: Task,
    /// The description that comes out is for a phone that knows another session by the usual
    /// fingerprint of DTLS. It begins a new handshake only for another one (RFC 8842 §3.1).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub renews_dtls: bool,
    /// A [`Task::Check`] also asks for [`Done::reception`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sound_check: Option<SoundCheck>,
    /// The relays that do not reach a party of the call. A new session asks them last, and a
    /// [`Task::Check`] gives them up if there is a better one. A call does not leave a slow relay
    /// for one of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub avoids: Vec<String>,
    /// The names of the trunks that a new session would be for.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub trunks: Vec<String>,
    /// What the call has found out about another relay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unheard: Option<Box<Unheard>>,
    /// What is known of the phones, for a task with SDP or an end.
    #[serde(flatten)]
    pub ends: Ends,
    /// What a tap needs beside the task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verb: Option<Box<Verb>>,
}

/// A trunk whose RTP did not arrive at one relay, and at once did so at another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unheard {
    /// The name of the first relay.
    pub relay: String,
    /// The name of the trunk.
    pub trunk: String,
}

/// How the check of a session's sound stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SoundCheck {
    /// The relay has just had an offer or an answer, so its SRTP may be brought in step.
    Fresh,
    /// The relay is only looked at.
    Open,
    /// The call has stayed silent, and is to be counted.
    Silent,
}

/// What a relay receives of a party.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reception {
    /// No packet has come.
    Nothing,
    /// Packets such as RTCP have come, but no audio.
    Quiet,
    /// Audio comes, and cannot be decrypted.
    Rejected,
    /// Audio has come.
    Heard,
}

/// How a recording, a copy, a text or a place in a conference is to be now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Verb {
    /// Names it within its call, from session to session.
    pub id: u32,
    /// The id of the call, as applications know it.
    pub call: String,
    /// The application's name for the leg.
    pub leg: String,
    /// A tap has confirmed it before.
    pub has_begun: bool,
    /// The session has two phones.
    pub is_linked: bool,
    /// Whether audio passes.
    pub flow: Flow,
    /// A recording has a second channel.
    pub is_stereo: bool,
    /// A recording forgets what it has taken in this time before now.
    pub erase_ms: Option<u64>,
    /// Those of a copy.
    pub options: CopyOptions,
    /// How many takes of a recording taps have begun. Each move to another tap begins one.
    pub takes: u16,
    /// The call is about to give up a [`Task::Keep`], so what the storage has must do.
    pub is_overdue: bool,
    /// How the WebSocket of a copy is opened and watched.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub connection: Option<Connection>,
    /// Who hears the party in its conference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seat: Option<Seat>,
    /// How a text is spoken.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub voice: Option<Voice>,
    /// The text that is played next. Such an order only has it fetched, and needs no reply.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next_text: Option<String>,
}

/// The phone whose SDP goes to the relay, and the *hearer*, which gets the SDP that comes out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ends {
    /// The SDP may direct media only to the host that its SIP came from.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_confined: bool,
    /// The hearer's SIP address.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hearer: Option<IpAddr>,
    /// Whether the hearer is offered IPv6; `None` leaves that to the relay.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hears_ipv6: Option<bool>,
    /// The hearer's answer, if it is known already, and whether that is confined. The relay gets it
    /// right after the offer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<(String, bool)>,
    /// The hearer gets keys of SRTP that are derived from this secret, not those of the phone.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_seed: Option<String>,
    /// The codecs that the relay adds to an offer, and converts.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub codecs: Vec<String>,
    /// One of the two has DTMF only as tones, which the relay converts from and to RFC 4733.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub converts_tones: bool,
    /// The session must be ready for [`Task::Press`].
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub presses_keys: bool,
    /// The payload type of DTMF in the relay's own offer, in place of the usual one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event_type: Option<u8>,
    /// The offer as the relay should have heard it. The relay gets it right before the answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offer: Option<Box<Order>>,
    /// No tap has ever had an order about the phones, so [`Task::Delete`] concerns only the relay.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_untapped: bool,
}

impl Order {
    /// What the names of all sessions of one call begin with.
    #[must_use]
    pub fn call(&self) -> &str {
        self.session.rsplit_once('-').map_or(&self.session, |(call, _)| call)
    }
}

/// One of the two sides of a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Party {
    /// The first.
    A,
    /// The second.
    B,
}

/// What a relay is to do for a party.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[expect(missing_docs, reason = "the comment of each variant explains its fields")]
pub enum Task {
    /// The party, whose SIP came `from` there, offers `sdp`. [`Done::sdp`] is the offer for the
    /// other party, in the profile `to`.
    Offer { sdp: String, from: Option<IpAddr>, to: Profile },
    /// The party answers, perhaps not for the first time. [`Done::sdp`] is for the other party.
    Answer { sdp: String, from: Option<IpAddr> },
    /// A party that is alone offers, perhaps not for the first time. [`Done::sdp`] is the relay's
    /// own answer.
    Meet { sdp: String, from: Option<IpAddr> },
    /// [`Done::sdp`] is the relay's own offer to a party that is alone. `Answer` follows.
    Greet { to: Profile },
    /// Asks whether the relay still has the session.
    Check,
    /// Asks for [`Done::packets`].
    Count,
    /// Lets the relay take the sender of the party's next packet for the party. With
    /// [`Ends::is_confined`], a sender at another host than before ends the session.
    Relearn,
    /// Puts DTMF into what the party says to the other one. rtpengine makes each key six times as
    /// long when it turns 8 kHz into Opus with tones, which `is_stretched` tells.
    Press { keys: String, is_stretched: bool },
    /// Lets a party that is alone hear the phone of another `session`, and a ringing tone while
    /// that sends nothing. `Leave` ends it.
    Overhear { session: String },
    /// Ends the session, and its place in a conference. Its copies wait for the next session.
    Delete,
    /// Begins to play a sound. [`Done::ms`] is its length. A party that `is_linked` with a phone
    /// does not hear that one until `Hush`, since a relay does not mix.
    Play { sound: String, is_linked: bool },
    /// Stops what is played.
    Hush,
    /// Keeps the other party's sound from this one, until [`Task::Hush`].
    Block,
    /// Sends DTMF to a party that is alone, once for each [`Verb::id`]. [`Done::ms`] is its length.
    Keys { keys: String },
    /// Keeps the party's DTMF from all but `Digits`, or lets it pass again.
    Hide { is_hidden: bool },
    /// Asks for the keys that were pressed `after` this [`Done::cursor`], but at most `back_ms`
    /// ago. There is no reply until there is a key.
    Digits { after: u64, back_ms: u64 },
    /// Begins to record, unless a recording with this `key` runs.
    Record { key: String, max_ms: u64 },
    /// Ends a recording, and replies when it is stored. [`Done::ms`] is its length. The session may
    /// have been deleted.
    Keep { key: String },
    /// Begins to copy, unless that copy runs.
    Copy { to: String },
    /// Ends the copy.
    Uncopy,
    /// Takes a party that is alone into a `room`, which lists it as `who`, unless it is there and
    /// its mixer lives. [`Done::mixer`] names the mixer.
    Join { room: String, who: String },
    /// Takes it out again.
    Leave,
}

/// The reply to an order. An order that can never succeed is rejected instead, with the reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Done {
    /// The relay is dead or has lost the session; if none was named, no relay lives.
    pub is_gone: bool,
    /// The relay that has the session.
    pub relay: String,
    /// A session description.
    pub sdp: String,
    /// The length of a sound.
    pub ms: u64,
    /// Keys, of `0`-`9`, `*`, `#` and `A`-`D`.
    pub digits: String,
    /// Stands for the last of them. It grows, also over a restart of whoever hears the keys.
    pub cursor: u64,
    /// The mixer that has the room.
    pub mixer: String,
    /// Names the recording, or the connection of a copy; 0 from an older tap.
    pub instance: u64,
    /// The URL of that connection.
    pub url: String,
    /// The server has closed the copy, or the tap had no room for the end of the recording.
    pub has_ended: bool,
    /// The tap has followed [`Verb::seat`]. Only an engine of release 0.5 looks at this.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub knows_seats: bool,
    /// What the relay receives of the parties A and B.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reception: Option<[Reception; 2]>,
    /// What the relay has counted of the parties A and B.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub packets: Option<[Packets; 2]>,
    /// What the relay knows of their sound, in the reply to `Count` and to `Delete`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub readings: Option<Box<[Reading; 2]>>,
}

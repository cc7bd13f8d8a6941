//! What has happened lately: `/v1/history` and `/v1/trace`.

use serde::{Deserialize, Serialize};

use crate::CdrLine;

/// Answer to `GET /v1/history` and `GET /v1/trace`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryReply {
    /// Calls and refused logins, the newest first.
    pub attempts: Vec<Attempt>,
    /// Of a trace, or with `local`: the messages, the oldest first.
    pub messages: Vec<SipLine>,
    /// Always empty, because the conversations have replaced it.
    pub cdrs: Vec<CdrLine>,
    /// Some engine has forgotten messages before this time; 0 if none has, or events replace them.
    pub since_ms: u64,
    /// Whether the store of events was asked.
    pub has_conversations: bool,
    /// There is more than the answer has room for.
    pub is_cut: bool,
    /// The processes that have not answered, each with the reason.
    pub missing: Vec<String>,
}

/// A conversation, or a call or login that was refused before it had a record.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempt {
    /// Since 1970.
    pub began_ms: u64,
    /// Its record, if it got one.
    pub key: Option<String>,
    /// The user and host of From. Without its INVITE: the user with its domain, or the number.
    pub from: String,
    /// What was dialled; empty for a login.
    pub to: String,
    /// The peer or address that it came from; empty if Rehome began it.
    pub source: String,
    /// `challenged`, `ringing`, `talking`, `ended`, `cancelled`, `failed` or `login refused`.
    pub state: String,
    /// That of the last response; 0 without one.
    pub status: u16,
    /// Why it has this state, as a sentence for people.
    pub reason: String,
    /// Where it was sent, in order.
    pub tried: Vec<Tried>,
    /// The first one of the answer.
    pub codec: Option<String>,
    /// From the answer to the BYE.
    pub duration_ms: Option<u64>,
    /// The id of its events. A line without one is made from SIP messages, and lacks what follows.
    pub conversation: Option<String>,
    /// All its records.
    pub keys: Vec<String>,
    /// The domain of its tenant.
    pub tenant: Option<String>,
    /// The menus, queues and mailboxes that it has passed, each with what came of it.
    pub way: Vec<String>,
    /// All that has happened in it.
    pub steps: Vec<StoryStep>,
    /// The sound of each party that used a relay.
    pub sound: Vec<LegSound>,
    /// What was wrong with the sound. Each begins with `one-way sound:`, `no sound:`, `loss:` or
    /// `jitter:`.
    pub sound_faults: Vec<String>,
    /// The line of a scanner also stands for so many earlier refusals of its address.
    pub earlier_refusals: u64,
}

/// One event of a conversation, for people.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoryStep {
    /// When it happened, in ms since 1970.
    pub at_ms: u64,
    /// The site that ran the call then.
    pub site: u16,
    /// What has happened.
    pub text: String,
}

/// The sound of one party, summed over its events of the type `quality`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LegSound {
    /// The number or user at this leg.
    pub party: String,
    /// Its trunk, or else its address.
    pub via: String,
    /// The relays that have carried the sound, in order.
    pub relays: Vec<String>,
    /// The last codec that the party sent.
    pub codec: Option<String>,
    /// The time that was measured.
    pub duration_ms: u64,
    /// The part of that time in which the party should have sent sound, and none came.
    pub silent_ms: u64,
    /// The RTP packets that came from the party.
    pub packets_in: u64,
    /// The RTP packets that were passed on to it.
    pub packets_out: u64,
    /// The share of the party's packets that did not reach the relay.
    pub loss_percent: Option<f64>,
    /// That share in the worst stretch.
    pub worst_loss_percent: Option<f64>,
    /// The loss is inferred from the rate of the packets alone.
    pub estimated: bool,
    /// The share of packets that was lost between the relay and the party.
    pub loss_out_percent: Option<f64>,
    /// The jitter of the party's packets.
    pub jitter_ms: Option<f64>,
    /// The mean opinion score, from 1 to 4.4.
    pub mos: Option<f64>,
}

/// One INVITE that a call has sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tried {
    /// The user and host of its Request-URI. Without the INVITE: the number or user alone.
    pub to: String,
    /// The trunk, peer or next hop, or else the address.
    pub via: String,
    /// That of the last response; 0 without one.
    pub status: u16,
    /// The reason of that response.
    pub reason: String,
}

/// A SIP message that an engine has received or sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct SipLine {
    /// Since 1970. No two messages of an engine have the same.
    pub at_us: u64,
    /// The site of the engine.
    pub site: u16,
    /// It was received.
    pub is_inbound: bool,
    /// The other end has proven nothing: the engine has only ever refused it.
    pub is_stranger: bool,
    /// Rehome's IP address and port.
    pub ours: String,
    /// Those of the other end.
    pub address: String,
    /// The name of the other end, or else its address.
    pub peer: String,
    /// Its Call-ID.
    pub call_id: String,
    /// The record that a tag or branch of ours names.
    pub key: Option<String>,
    /// Of a first INVITE that came: the record that its Call-ID and From tag usually name.
    pub likely_key: Option<String>,
    /// That of CSeq.
    pub method: String,
    /// The number of CSeq.
    pub cseq: u32,
    /// 0 for a request.
    pub status: u16,
    /// The user and host of the Request-URI, or the reason phrase.
    pub subject: String,
    /// Reason, or Warning.
    pub cause: Option<String>,
    /// The user and host of From.
    pub from: String,
    /// The user and host of To.
    pub to: String,
    /// To has a tag.
    pub has_to_tag: bool,
    /// It answers a challenge.
    pub has_credentials: bool,
    /// The first audio codec of its SDP.
    pub codec: Option<String>,
    /// In a trace: the whole message, with its secrets masked.
    pub text: Option<String>,
}

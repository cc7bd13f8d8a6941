//! What has happened lately: `/v1/history` and `/v1/trace`.

use serde::{Deserialize, Serialize};

use crate::CdrLine;

/// Answer to `GET /v1/history` and `GET /v1/trace`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HistoryReply {
    /// Calls and refused logins, the newest first.
    pub attempts: Vec<Attempt>,
    /// Of a trace, or with `local`: the messages, the oldest first.
    pub messages: Vec<SipLine>,
    /// With `local`: the newest CDRs, which tell what an engine that has ended had seen.
    pub cdrs: Vec<CdrLine>,
    /// Calls before this time are forgotten by some engine; 0 if none is.
    pub since_ms: u64,
    /// There is more than the answer has room for.
    pub is_cut: bool,
    /// The processes that have not answered, each with the reason.
    pub missing: Vec<String>,
}

/// A call, or a login that was refused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Attempt {
    /// Since 1970.
    pub began_ms: u64,
    /// Its record, if it got one.
    pub key: Option<String>,
    /// The user and host of From.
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
}

/// One INVITE that a call has sent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tried {
    /// The user and host of its Request-URI.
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

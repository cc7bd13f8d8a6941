//! What engines and taps say to each other: JSON in one datagram, signed with the site's secret.
//!
//! It is not encrypted, and whoever reads a request can send it again. It belongs on the network
//! of the relay's own control protocol, which has no protection at all.

use std::time::Duration;

use call::media::order::{Done, Order};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use vocab::TokenSecret;

pub(crate) const BYTES_MAX: usize = 8 * 1024;
/// A tap answers an order after this at the latest. Its work goes on, and the call asks again.
pub(crate) const HOLD: Duration = Duration::from_secs(2);
/// It sets these datagrams apart from the relay's log of keys, which begins with `{`.
const VERSION: &[u8] = b"T1";
const PURPOSE: &[u8] = b"rehome tap";

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Request {
    Ping,
    Order(Order),
    /// Has a prompt played. Only a tap that [keeps prompts](Pulse::keeps_prompts) gets this
    /// request, and rejects it if it lacks the file.
    Play(Prompt),
}

/// A sound that the tap is to have its relay play.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Prompt {
    pub(crate) order: Order,
    /// The cookie of the relay's command.
    pub(crate) cookie: String,
    /// Where the tap may find the file.
    pub(crate) sound: String,
    pub(crate) digest: String,
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Reply {
    Pulse(Pulse),
    Done(Done),
    Rejected(String),
    /// It may succeed when the call asks again.
    Failed(String),
    NotYet,
}

/// How a tap is.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Pulse {
    /// Another number after each start.
    pub(crate) life: u64,
    pub(crate) uptime_s: u64,
    /// The mixers that it reaches.
    pub(crate) mixers: Vec<String>,
    /// The keys of calls whose copy has a new connection, or has ended.
    #[serde(default)]
    pub(crate) news: Vec<String>,
    /// The tap takes [`Request::Play`].
    #[serde(default)]
    pub(crate) keeps_prompts: bool,
    /// The cores of the relay's machine, if the tap runs there.
    #[serde(default)]
    pub(crate) cores: Option<u64>,
}

/// A reply has the `id` of its request.
pub(crate) fn seal(secret: &TokenSecret, id: u64, message: &impl Serialize) -> Vec<u8> {
    let json = serde_json::to_vec(&(id, message)).expect("messages are plain data");
    [VERSION, &secret.sign(&[PURPOSE, &json]).to_be_bytes(), &json].concat()
}

pub(crate) fn open<T: DeserializeOwned>(secret: &TokenSecret, bytes: &[u8]) -> Option<(u64, T)> {
    let (given, json) = bytes.strip_prefix(VERSION)?.split_first_chunk()?;
    let is_signed = secret.verifies(&[PURPOSE, json], u64::from_be_bytes(*given));
    is_signed.then(|| serde_json::from_slice(json).ok())?
}

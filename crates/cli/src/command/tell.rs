//! `rehome tell`: tells an application an event, as any program may.

use admin_api::ToldReply;
use clap::Args;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::Target;
use crate::client::ClientError;

/// `rehome tell`
#[derive(Clone, Debug, Args)]
pub struct TellArguments {
    /// The application.
    pub name: String,
    /// The id of a call, or any name: a new one may begin a call.
    pub key: String,
    /// The event.
    #[arg(value_name = "JSON", value_parser = json)]
    pub event: Value,
    /// Makes it safe to repeat the command: within an hour, the event is taken only once.
    #[arg(long, value_name = "TEXT", value_parser = header_value)]
    pub idempotency_key: Option<String>,
    /// Which node.
    #[command(flatten)]
    pub target: Target,
}

fn json(text: &str) -> Result<Value, String> {
    serde_json::from_str(text).map_err(|error| {
        format!(r#"{error}; write JSON in single quotes, like '{{"seconds": 60}}'"#)
    })
}

fn header_value(text: &str) -> Result<String, &'static str> {
    let is_printable = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
    is_printable.then(|| text.into()).ok_or("write one line of ASCII")
}

pub(super) fn run(arguments: &TellArguments) -> Result<String, ClientError> {
    let TellArguments { name, key, event, idempotency_key, target } = arguments;
    let [name, key] = [name, key].map(|text| utf8_percent_encode(text, NON_ALPHANUMERIC));
    let client = target.client()?.with_idempotency_key(idempotency_key.clone());
    let told = client.post(&format!("/v1/applications/{name}/{key}"), event)?;
    target.print(&told, |ToldReply { call, repeated, unprotected }| {
        let risk = if *unprotected { "; UNPROTECTED: the backup site may lack it" } else { "" };
        match repeated {
            true => format!("call {call} had this event already; nothing was done again{risk}\n"),
            false => format!("call {call} has the event{risk}\n"),
        }
    })
}

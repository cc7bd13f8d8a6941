//! `rehome calls`: the calls that go on, and what has become of recent ones.

use admin_api::{CallsReply, HistoryReply};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

use super::Target;
use crate::client::ClientError;
use crate::print;

#[derive(Serialize)]
struct Found {
    #[serde(flatten)]
    held: CallsReply,
    recent: HistoryReply,
}

pub(super) fn number_query(number: &str) -> String {
    format!("&number={}", utf8_percent_encode(number, NON_ALPHANUMERIC))
}

/// `page` is the path of the list of calls. `recent` is the limit of the history, on a first page.
pub(super) fn run(
    page: &str,
    recent: Option<usize>,
    number: Option<&str>,
    target: &Target,
) -> Result<String, ClientError> {
    let (client, sought) = (target.client()?, number.map(number_query).unwrap_or_default());
    // Programs get every record, as they always did.
    let parties = if target.json { "" } else { "&parties=true" };
    let held = client.get::<CallsReply>(&format!("{page}{sought}{parties}"));
    // An older node passes over the number, and lists all its calls as if they had it.
    if number.is_some() && held.as_ref().is_ok_and(|it| it.partitions == 0) {
        let why = "this node is of an older version, which cannot search by number";
        return Err(ClientError::Declined(why.into()));
    }
    let history = recent.map(|limit| client.get(&format!("/v1/history?limit={limit}{sought}")));
    let (held, recent) = match (held, history) {
        // An engine has a history and no records.
        (Err(ClientError::Refused { status: 404, .. }), Some(Ok(recent))) if !target.json => {
            (CallsReply::default(), recent)
        }
        (held, Some(Err(error))) => {
            (held?, HistoryReply { missing: vec![error.to_string()], ..HistoryReply::default() })
        }
        (held, history) => (held?, history.and_then(Result::ok).unwrap_or_default()),
    };
    if !target.json && held.calls.iter().any(|it| it.from.is_none()) {
        return Ok(print::calls(&held));
    }
    target.print(&Found { held, recent }, |it| print::history::calls(&it.held, &it.recent))
}

//! `rehome calls`: the calls that go on, and what has become of recent ones.

use admin_api::{CallsReply, HistoryReply};
use clap::Args;
use jiff::Timestamp;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;

use super::Target;
use super::cdrs::{moment, refuse_unknown_tenant};
use crate::client::ClientError;
use crate::print;

/// People remember the time of a call only roughly.
const AROUND_MS: u64 = 30 * 60_000;

/// The options of `rehome calls` that ask the history alone.
#[derive(Clone, Debug, Args)]
#[group(multiple = true, conflicts_with_all = ["key", "marked", "records", "cursor"])]
pub struct Past {
    /// Only calls within half an hour of then: a time in UTC, a time with an offset, or a span
    /// before now, such as 2h.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    #[arg(conflicts_with_all = ["from", "to"])]
    pub at: Option<u64>,
    /// Only calls from this time or date on.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub from: Option<u64>,
    /// Only calls before this time or date.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub to: Option<u64>,
    /// Only calls of this tenant.
    #[arg(long, value_name = "DOMAIN")]
    pub tenant: Option<String>,
    /// Only the conversation with this id, as events and Homer name it.
    #[arg(long, value_name = "ID")]
    pub conversation: Option<String>,
    /// Shows each step of each call, with its time.
    #[arg(long)]
    pub steps: bool,
}

impl Past {
    pub(super) fn is_asked(&self) -> bool {
        self.steps || !self.query().is_empty()
    }

    fn query(&self) -> String {
        let from_ms = self.from.or(self.at.map(|at| at.saturating_sub(AROUND_MS)));
        let to_ms = self.to.or(self.at.map(|at| at + AROUND_MS));
        let mut query = String::new();
        query.extend(from_ms.map(|ms| format!("&from_ms={ms}")));
        query.extend(to_ms.map(|ms| format!("&to_ms={ms}")));
        for (name, value) in [("tenant", &self.tenant), ("conversation", &self.conversation)] {
            if let Some(value) = value {
                query += &format!("&{name}={}", utf8_percent_encode(value, NON_ALPHANUMERIC));
            }
        }
        query
    }
}

#[derive(Serialize)]
struct Found {
    #[serde(flatten)]
    held: CallsReply,
    recent: HistoryReply,
}

pub(super) fn number_query(number: &str) -> String {
    format!("&number={}", utf8_percent_encode(number, NON_ALPHANUMERIC))
}

pub(super) fn run_past(
    past: &Past,
    limit: usize,
    number: Option<&str>,
    target: &Target,
) -> Result<String, ClientError> {
    let sought = number.map(number_query).unwrap_or_default();
    let path = format!("/v1/history?limit={limit}{sought}{}", past.query());
    let client = target.client()?;
    let recent: HistoryReply = client.get(&path)?;
    if let Some(tenant) = &past.tenant
        && recent.attempts.is_empty()
        && let Err(unknown) = refuse_unknown_tenant(&client, tenant)
    {
        return Err(ClientError::Declined(unknown.to_string()));
    }
    let found = Found { held: CallsReply::default(), recent };
    if past.steps {
        target.print(&found, |it| print::history::with_steps(&it.recent))
    } else {
        target.print(&found, |it| print::history::calls(&it.held, &it.recent))
    }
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
    let history = recent.map(|limit| client.get(&format!("/v1/history?limit={limit}{sought}")));
    let (held, recent) = match (held, history) {
        // An engine has a history and no records.
        (Err(ClientError::Refused { status: 404, .. }), Some(Ok(recent))) if !target.json => {
            (CallsReply::default(), recent)
        }
        // The token of a tenant opens only the history.
        (Err(ClientError::Refused { status: 403, .. }), Some(Ok(recent))) => {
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

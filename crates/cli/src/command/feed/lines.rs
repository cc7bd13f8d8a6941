//! An event as a line: of JSON, of a table or of CSV.

use jiff::Timestamp;
use serde_json::Value;

use crate::print::{harmless_json, steers};
use crate::sheet;

/// The first columns of the CSV. Each is the field of this name with `_ms`.
const TIMES: [&str; 3] = ["begun", "answered", "ended"];
const COLUMNS: [&str; 17] = [
    "seconds",
    "direction",
    "from",
    "to",
    "payer",
    "tenant",
    "trunk",
    "why",
    "status",
    "ended_by",
    "estimated",
    "emergency",
    "duration_ms",
    "call_id",
    "conversation",
    "id",
    "rank",
];
/// The columns whose text a caller can choose.
const CALLERS_COLUMNS: [&str; 3] = ["from", "to", "call_id"];
/// The fields that the table of events shows, where an event has them.
const TOLD: &str = "leg direction from to trunk kind name outcome mailbox why status ended_by \
    duration_ms mos payer tenant drill hairpin";

#[derive(Clone, Copy)]
pub(super) enum Form {
    Json,
    Events,
    Legs,
    Spreadsheet,
    PlainCsv,
}

impl Form {
    pub(super) fn titles(self) -> String {
        let columns = [&TIMES[..], &COLUMNS[..]].concat();
        match self {
            Self::Json | Self::Events => String::new(),
            Self::Legs => {
                row(["begun (UTC)", "seconds", "", "trunk", "from", "to", "why", "payer"]
                    .map(Into::into))
            }
            Self::Spreadsheet => sheet::titles(&columns),
            Self::PlainCsv => columns.join(",") + "\n",
        }
    }

    pub(super) fn line(self, event: &Value) -> String {
        match self {
            Self::Json => harmless_json(&event.to_string()) + "\n",
            Self::Events => told(event),
            Self::Legs => {
                let leg = with_seconds(event);
                let field = |name: &str| text(&leg[name]);
                let why = format!("{} {}", field("why"), field("status"));
                let why = if leg["estimated"] == true { "estimated".into() } else { why };
                let [seconds, direction, trunk, from, to, payer] =
                    ["seconds", "direction", "trunk", "from", "to", "payer"].map(field);
                row([time(&leg["begun_ms"]), seconds, direction, trunk, from, to, why, payer])
            }
            Self::Spreadsheet => times(event) + &sheet::row(&COLUMNS, &with_seconds(event)),
            Self::PlainCsv => {
                let leg = with_seconds(event);
                times(event) + &COLUMNS.map(|name| plain_cell(name, &leg[name])).join(",") + "\n"
            }
        }
    }
}

/// A time in UTC, as spreadsheets and databases read it; nothing for `null`.
pub(in crate::command) fn time(ms: &Value) -> String {
    let at = ms.as_i64().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    at.map(|at| at.strftime("%F %T").to_string()).unwrap_or_default()
}

fn times(leg: &Value) -> String {
    TIMES.map(|name| time(&leg[format!("{name}_ms")]) + ",").concat()
}

/// Seconds are rounded up, as in the CSV of CDRs.
fn with_seconds(leg: &Value) -> Value {
    let mut leg = leg.clone();
    leg["seconds"] = leg["duration_ms"].as_u64().map(|ms| ms.div_ceil(1_000)).into();
    leg
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.replace(steers, "?"),
        other => other.to_string(),
    }
}

/// RFC 4180 §2. Somebody may open the file in a spreadsheet after all, so a caller's text that
/// would run as a formula gets an apostrophe. A telephone number stays as it is.
fn plain_cell(column: &str, value: &Value) -> String {
    let mut text = text(value);
    let is_number = text.strip_prefix('+').is_some_and(connector::sheet::is_digits);
    if CALLERS_COLUMNS.contains(&column) && !is_number {
        if text.trim_start().starts_with(['=', '+', '-', '@']) {
            text.insert(0, '\'');
        }
        text = sheet::defuse_after_semicolons(text);
    }
    if text.contains([',', '"']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}

fn row([begun, seconds, direction, trunk, from, to, why, payer]: [String; 8]) -> String {
    format!("{begun:<19} {seconds:>7} {direction:<3} {trunk:<12} {from:<16} {to:<16} {why:<10} ")
        + &payer
        + "\n"
}

fn told(event: &Value) -> String {
    let conversation = text(&event["conversation"]);
    let mut line = format!("{} {conversation} {:<12}", time(&event["at_ms"]), text(&event["type"]));
    for name in TOLD
        .split_whitespace()
        .filter(|name| !matches!(event[*name], Value::Null | Value::Bool(false)))
    {
        line += &format!(" {name}={}", text(&event[name]));
    }
    line + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leg_has_its_start_and_its_numbers_stay_text() {
        let leg = serde_json::json!({
            "begun_ms": 1000, "answered_ms": null, "ended_ms": 62050, "duration_ms": 1001,
            "direction": "in", "from": "=1,\"\u{1b}", "to": "+4930555",
        });
        let start = "1970-01-01 00:00:01,,1970-01-01 00:01:02,2,";
        let plain = Form::PlainCsv.line(&leg);
        assert!(plain.starts_with(&format!(r#"{start}in,"'=1,""?",+4930555,"#)), "{plain}");
        assert_eq!(plain_cell("to", &"+1+1;=2".into()), "'+1+1;'=2");
        let sheet = Form::Spreadsheet.line(&leg);
        assert!(sheet.starts_with(&format!(r#"{start}"in","'=1,"" ","'+4930555","#)), "{sheet}");
        assert!(!Form::Legs.line(&leg).contains('\u{1b}'));
        assert!(!Form::Events.line(&leg).contains('\u{1b}'));
    }
}

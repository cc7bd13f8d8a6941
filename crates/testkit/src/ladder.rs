//! The story of one run, as lines of text.

use std::fmt;
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;

/// Of a longer ladder, only the beginning and the end are shown.
const LINES_MAX: usize = 160;
const TEXT_CHARS_MAX: usize = 300;

/// When, who, and what.
#[derive(Default)]
pub(crate) struct Ladder(Vec<(Duration, String, String)>);

impl Ladder {
    pub(crate) fn note(&mut self, at: Duration, who: &str, what: String) {
        self.0.push((at, who.to_owned(), what));
    }
}

impl fmt::Display for Ladder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.0.iter().map(|(_, who, _)| who.chars().count()).max().unwrap_or(0);
        let hidden = LINES_MAX / 2..self.0.len().saturating_sub(LINES_MAX / 2);
        for (number, (at, who, what)) in self.0.iter().enumerate() {
            if !hidden.contains(&number) {
                let line = printable(&format!("{who:width$}  {what}"));
                writeln!(f, "{:9.3}  {line}", at.as_secs_f64())?;
            } else if number == hidden.start {
                writeln!(f, "      ...  {} more lines", hidden.len())?;
            }
        }
        Ok(())
    }
}

/// One line of bounded length, which cannot steer a terminal.
pub(crate) fn printable(text: &str) -> String {
    let mut chars = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    let line: String = chars.by_ref().take(TEXT_CHARS_MAX).collect();
    if chars.next().is_some() { line + "..." } else { line }
}

/// An action or an event in the form `timer(after_ms: 500, name: "credit")`.
pub(crate) fn brief(tagged: &impl Serialize) -> String {
    let Ok(Value::Object(mut fields)) = serde_json::to_value(tagged) else { return String::new() };
    let kind = fields.remove("type").unwrap_or_default();
    let kind = kind.as_str().unwrap_or_default();
    let field = |(name, value): (&String, &Value)| match name.as_str() {
        "request" => format!("method: {}", value["method"]),
        "secret" | "headers" if kind == "copy" => format!("{name}: ..."),
        "reply" if value["body"]["text"] == "" && value["body"]["headers"][0].is_null() => {
            format!("status: {}", value["status"])
        }
        _ => format!("{name}: {value}"),
    };
    let mut fields: Vec<String> =
        fields.iter().filter(|(_, it)| !it.is_null()).map(field).collect();
    // A long line is cut, and then it is the body that should be lost.
    fields.sort_by_key(|field| field.starts_with("body:"));
    if fields.is_empty() { kind.to_owned() } else { format!("{kind}({})", fields.join(", ")) }
}

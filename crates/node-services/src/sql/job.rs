//! What both databases get and give: the transaction of one question, and its rows as JSON.

use std::sync::Arc;

use call::REPLY_BYTES_MAX;
use node_clients::failure::Failure;
use node_config::sections::services::Statement;
use serde_json::Value;

/// The transaction of one question.
pub(super) struct Job {
    pub(super) id: String,
    pub(super) statements: Arc<[Statement]>,
    /// It has every field that the statements name.
    pub(super) body: Value,
    pub(super) is_tell: bool,
    /// Replies that are older than this are removed on the way.
    pub(super) prune_hours: Option<i32>,
}

impl Job {
    /// Each statement with its values, and whether its rows are the reply.
    pub(super) fn steps(&self) -> Vec<(&str, Vec<&Value>, bool)> {
        let steps = self.statements.iter().enumerate().map(|(index, statement)| {
            let values = statement.fields.iter().map(|field| &self.body[field]).collect();
            (statement.text.as_str(), values, !self.is_tell && index + 1 == self.statements.len())
        });
        steps.collect()
    }
}

/// A row of `rehome_replies`.
pub(super) struct Kept {
    /// The reply, or the reason of the rejection.
    pub(super) text: String,
    pub(super) is_rejected: bool,
}

impl From<Rows> for Kept {
    fn from(rows: Rows) -> Self {
        Self { text: format!("[{}]", rows.0), is_rejected: false }
    }
}

/// JSON objects with commas between them. It is built as text, so that no number is rounded.
#[derive(Default)]
pub(super) struct Rows(String);

impl Rows {
    /// Adds a row, given as the name of each column and its value in JSON.
    pub(super) fn push(&mut self, columns: &[(&str, String)]) -> Result<(), Failure> {
        let fields: Vec<String> =
            columns.iter().map(|(name, json)| format!("{}:{json}", Value::from(*name))).collect();
        let comma = if self.0.is_empty() { "" } else { "," };
        self.0.extend([comma, "{", &fields.join(","), "}"]);
        if self.0.len() + "[]".len() > REPLY_BYTES_MAX { Err(Failure::too_large()) } else { Ok(()) }
    }
}

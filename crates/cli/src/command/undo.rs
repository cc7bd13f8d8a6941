//! `rehome undo`, and how it and `rehome restore` show what they change.

use std::io::{self, IsTerminal as _, Write as _};

use admin_api::{UndoOrder, UndoPermit, UndoReply};
use clap::Args;
use jiff::Timestamp;

use super::Target;
use super::nouns::headline;
use super::objects::{CHANGE_WITHIN, changed_fields, no_option};
use crate::ClientError;

/// So many changes are shown to people. `--json` has all of them.
const SHOWN_MAX: usize = 1_000;
/// What a script is told that has neither a terminal nor `--yes`.
const NEEDS_YES: &str = "Nothing was changed. Add --yes to make these changes.";

/// The arguments of `rehome undo`.
#[derive(Clone, Debug, Args)]
pub struct UndoArguments {
    /// DOMAIN, DOMAIN/KIND or DOMAIN/KIND/NAME. No other object is changed.
    #[arg(allow_hyphen_values = true, value_parser = no_option)]
    path: String,
    /// This change of `rehome objects changes`, in place of the last one.
    #[arg(long, value_name = "ETAG")]
    change: Option<String>,
    /// All changes since then: 2026-11-01, 2026-11-01T08:00+01:00 or 2h. Without an offset, UTC.
    #[arg(long, value_name = "TIME", conflicts_with = "change", value_parser = moment)]
    since: Option<u64>,
    /// With `locks`, it also lifts locks and suspensions.
    #[arg(long, value_name = "WHAT", value_parser = ["locks"])]
    also: Option<String>,
    /// Shows the changes, and stores nothing.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Makes the changes without asking.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    target: Target,
}

fn moment(text: &str) -> Result<u64, &'static str> {
    super::cdrs::moment(text, Timestamp::now())
}

pub(super) fn run(arguments: &UndoArguments) -> Result<String, ClientError> {
    let UndoArguments { path, change, since, also, dry_run, yes, target } = arguments;
    let mut order = UndoOrder {
        path: path.clone(),
        change: change.clone(),
        since_ms: *since,
        also: also.iter().map(|_| UndoPermit::Locks).collect(),
        plan: None,
    };
    let client = target.writer()?.waiting(CHANGE_WITHIN);
    let trial: UndoReply = client.post("/v1/undo?dry_run=true", &order)?;
    if *dry_run || trial.changes.is_empty() {
        return target.print(&trial, outcome);
    }
    if !yes {
        print!("{}", target.print(&trial, listed)?);
        ask().map_err(ClientError::Declined)?;
    }
    order.plan = Some(trial.plan);
    let done: UndoReply = client.post("/v1/undo", &order)?;
    target.print(&done, if *yes { outcome } else { ending })
}

/// Asks at the terminal whether to make the changes that were shown. The error says why not.
pub fn ask() -> Result<(), String> {
    if !io::stdin().is_terminal() {
        return Err(NEEDS_YES.into());
    }
    drop(io::stdout().flush());
    eprint!("Make these changes? [y/N] ");
    let answer = io::stdin().lines().next().and_then(Result::ok).unwrap_or_default();
    if ["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()) {
        return Ok(());
    }
    Err("Nothing was changed.".into())
}

/// What an undo changes, what it leaves, and its warnings.
#[must_use]
pub fn listed(reply: &UndoReply) -> String {
    let mut text = String::new();
    for change in reply.changes.iter().take(SHOWN_MAX) {
        text += &headline(change, reply.dry_run);
        text += &changed_fields(change);
    }
    if reply.changes.len() > SHOWN_MAX {
        text += &format!("and {} more, which --json lists\n", reply.changes.len() - SHOWN_MAX);
    }
    for left in &reply.left {
        text += &format!("left alone: {left}\n");
    }
    text + &warnings(reply)
}

/// The end of the report on an undo whose changes were shown before.
#[must_use]
pub fn ending(reply: &UndoReply) -> String {
    warnings(reply) + last_line(reply)
}

/// The whole report on an undo.
#[must_use]
pub fn outcome(reply: &UndoReply) -> String {
    listed(reply) + last_line(reply)
}

fn warnings(reply: &UndoReply) -> String {
    reply.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect()
}

fn last_line(reply: &UndoReply) -> &'static str {
    if reply.dry_run || reply.changes.is_empty() {
        return "Nothing was changed.\n";
    }
    "The change is in force.\n"
}

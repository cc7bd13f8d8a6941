//! `rehome events` and `rehome legs`: print the feed page after page, from whichever host answers.

mod doubles;
pub(super) mod lines;

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use admin_api::feed::{Cursor, FeedQuery, Page, TYPES, TooLate};
use clap::Args;
use jiff::Timestamp;
use serde_json::Value;

use super::Target;
use super::cdrs::{INCOMPLETE, moment, refuse_unknown_tenant};
use super::gaps::{Gaps, Listed};
use crate::client::{Client, ClientError};
use doubles::Doubles;
use lines::Form;

/// How long a node may hold a request of `--follow`.
const WAIT_MS: u64 = 2_000;
/// Begins the third line of a cursor's file, so that each gap is told once.
const GAPS_TOLD: &str = "gaps told until ";
const TRY_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// Which events are wanted, and of whom.
#[derive(Clone, Debug, Args)]
struct Selection {
    /// Only what happened then or later: a date or time in UTC, a time with an offset, or a span
    /// before now, such as 2h. A leg counts at its end.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    from: Option<u64>,
    /// Only what happened before then.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    to: Option<u64>,
    /// Only the calls of this tenant.
    #[arg(long, value_name = "DOMAIN")]
    tenant: Option<String>,
    /// Prints only what that tenant may see: no withheld numbers, and nothing about carriers.
    #[arg(long, requires = "tenant")]
    as_tenant: bool,
    /// Goes on from the cursor in this file, if it exists, and stores the cursor there after each
    /// page that was printed.
    #[arg(long, value_name = "FILE", conflicts_with = "to")]
    cursor_file: Option<PathBuf>,
    /// Keeps waiting for more, and keeps trying while no address answers.
    #[arg(long, conflicts_with = "to")]
    follow: bool,
    /// Admin addresses with commas between them; the next is asked when one fails. REHOME_ADMIN
    /// when absent.
    #[arg(long, default_value = crate::address::all_by_default())]
    #[arg(value_name = "URL,...", value_delimiter = ',')]
    admin: Vec<String>,
    /// The token of the operator or of a tenant; REHOME_TOKEN when absent.
    #[arg(long)]
    token: Option<String>,
    /// Prints a line of JSON for each, with all fields.
    #[arg(long)]
    json: bool,
}

/// `rehome events`
#[derive(Clone, Debug, Args)]
pub struct EventsArguments {
    /// Only events of these types.
    #[arg(long, value_name = "TYPE,...", value_delimiter = ',', value_parser = TYPES)]
    types: Vec<String>,
    #[command(flatten)]
    selection: Selection,
}

/// `rehome legs`
#[derive(Clone, Debug, Args)]
pub struct LegsArguments {
    /// Prints CSV for a spreadsheet, with times in UTC.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
    /// Makes the CSV one for a program: no byte order mark, and no apostrophe before a number.
    #[arg(long, requires = "csv")]
    plain: bool,
    #[command(flatten)]
    selection: Selection,
}

pub(crate) fn events(EventsArguments { types, selection }: &EventsArguments) -> ExitCode {
    let types = (!types.is_empty()).then(|| types.join(","));
    let form = if selection.json { Form::Json } else { Form::Events };
    run(selection, FeedQuery { types, ..FeedQuery::default() }, form)
}

pub(crate) fn legs(LegsArguments { csv, plain, selection }: &LegsArguments) -> ExitCode {
    let form = match (selection.json, csv, plain) {
        (true, ..) => Form::Json,
        (_, true, true) => Form::PlainCsv,
        (_, true, false) => Form::Spreadsheet,
        (_, false, _) => Form::Legs,
    };
    let query = FeedQuery { types: Some("trunk_leg".into()), once: true, ..FeedQuery::default() };
    run(selection, query, form)
}

fn run(selection: &Selection, query: FeedQuery, form: Form) -> ExitCode {
    let out = &mut io::BufWriter::new(io::stdout());
    match Pages::new(selection, query).and_then(|pages| pages.print(form, out)) {
        Ok(status) => status,
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

struct Pages<'a> {
    selection: &'a Selection,
    /// The one that has answered last comes first.
    clients: Vec<Client>,
    query: FeedQuery,
    has_skipped: bool,
    gaps: Gaps,
    /// What was last said on stderr, which is not repeated.
    warning: String,
}

impl<'a> Pages<'a> {
    fn new(selection: &'a Selection, query: FeedQuery) -> io::Result<Self> {
        let mut clients = Vec::new();
        for admin in &selection.admin {
            let target =
                Target { admin: admin.clone(), token: selection.token.clone(), json: true };
            clients.push(target.client().map_err(io::Error::other)?);
        }
        let mut query = FeedQuery {
            tenant: selection.tenant.clone(),
            as_tenant: selection.as_tenant,
            from_ms: selection.from,
            to_ms: selection.to,
            wait_ms: selection.follow.then_some(WAIT_MS),
            ..query
        };
        let mut gaps = Gaps { listed: Listed::Events, period_ms: 0..u64::MAX, told_until_ms: 0 };
        if let Some(file) = &selection.cursor_file
            && let Some((cursor, told_until_ms)) = read_cursor(file, &query)?
        {
            query.cursor = Some(cursor);
            gaps.told_until_ms = told_until_ms;
        }
        Ok(Self { selection, clients, query, has_skipped: false, gaps, warning: String::new() })
    }

    fn print(mut self, form: Form, out: &mut impl Write) -> io::Result<ExitCode> {
        let is_resumed = self.query.cursor.is_some();
        let mut page = self.next().map_err(io::Error::other)?;
        // Without a beginning, the list claims nothing about the time before its first line.
        let first_ms = page.events.first().and_then(|event| event["at_ms"].as_u64());
        let begin_ms = if is_resumed { None } else { first_ms };
        let from_ms = self.query.from_ms.or(begin_ms).unwrap_or(0);
        self.gaps.period_ms = from_ms..self.query.to_ms.unwrap_or(u64::MAX);
        if let Some(tenant) = &self.query.tenant
            && page.events.is_empty()
        {
            refuse_unknown_tenant(&self.clients[0], tenant)?;
        }
        out.write_all(form.titles().as_bytes())?;
        // Whoever reads in instalments has to compare ranks anyway.
        let is_bill =
            self.query.once && !self.selection.follow && self.selection.cursor_file.is_none();
        let mut doubles = Doubles::default();
        loop {
            // Nobody is billed for a drill.
            for event in page.events.iter().filter(|it| !self.query.once || it["drill"] != true) {
                out.write_all(form.line(event).as_bytes())?;
                if is_bill {
                    doubles.note(event);
                }
            }
            out.flush()?;
            let is_last = !page.more && !self.selection.follow;
            let told_before_ms = self.gaps.told_until_ms;
            let has_gap = is_last && !self.gaps.warn(&self.clients[0]);
            let has_moved = self.query.cursor.as_ref() != Some(&page.cursor)
                || self.gaps.told_until_ms != told_before_ms;
            if has_moved && let Some(file) = &self.selection.cursor_file {
                write_cursor(file, &page.cursor, &self.query, self.gaps.told_until_ms)
                    .map_err(|error| about(file, &error))?;
            }
            self.query.cursor = Some(page.cursor);
            let silent = page.out_of_reach.iter().map(|it| {
                format!("the newest events of site {} may be missing: {}\n", it.site, it.why)
            });
            self.warn(silent.collect());
            if is_last {
                if let Some(warning) = doubles.warning() {
                    eprintln!("{warning}");
                    return Ok(INCOMPLETE.into());
                }
                let is_whole = !has_gap && page.out_of_reach.is_empty() && !self.has_skipped;
                return Ok(if is_whole { ExitCode::SUCCESS } else { INCOMPLETE.into() });
            }
            page = self.next().map_err(io::Error::other)?;
        }
    }

    fn next(&mut self) -> Result<Page<Value>, ClientError> {
        let mut failures = Vec::new();
        loop {
            match self.clients[0].get_or_gone::<_, TooLate>(&self.query.path()) {
                Ok(Ok(page)) => return Ok(page),
                Ok(Err(late)) => {
                    let until = lines::time(&late.missed_until_ms.into());
                    eprintln!("too late: events from up to {until} UTC are gone, and are skipped");
                    self.has_skipped = true;
                    self.query.cursor = Some(late.resume);
                }
                Err(error @ ClientError::Refused { status: 400..=403, .. }) => return Err(error),
                Err(error) => {
                    failures.push(error.to_string());
                    self.clients.rotate_left(1);
                }
            }
            if failures.len() == self.clients.len() {
                let all = std::mem::take(&mut failures).join("\n");
                if !self.selection.follow {
                    return Err(ClientError::Declined(all));
                }
                self.warn(all + "\n");
                std::thread::sleep(TRY_AGAIN_AFTER);
            }
        }
    }

    fn warn(&mut self, warning: String) {
        if warning != self.warning {
            eprint!("{warning}");
            self.warning = warning;
        }
    }
}

/// A file that is absent has no cursor. One that is empty has lost it, which is an error.
fn read_cursor(file: &Path, query: &FeedQuery) -> io::Result<Option<(Cursor, u64)>> {
    let text = match std::fs::read_to_string(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text.map_err(|error| about(file, &error))?,
    };
    let cursor = cursor_in(&text, query).map_err(|error| about(file, &error))?;
    let told = text.lines().find_map(|line| line.trim().strip_prefix(GAPS_TOLD)?.parse().ok());
    Ok(Some((cursor, told.unwrap_or(0))))
}

/// A cursor has passed all that its query has left out, so another query would miss events.
fn cursor_in(text: &str, query: &FeedQuery) -> io::Result<Cursor> {
    let mut lines = text.trim_start_matches('\u{feff}').trim().lines().map(str::trim);
    let remedy = "it holds no cursor; remove it to begin with the oldest event";
    let cursor = lines.next().unwrap_or_default().parse().map_err(|_| io::Error::other(remedy))?;
    let wanted = filter_of(query);
    match lines.next() {
        Some(stored) if stored != wanted => Err(io::Error::other(format!(
            "it is for {stored:?}, and not for {wanted:?}; give each selection a file of its own"
        ))),
        _ => Ok(cursor),
    }
}

/// The second line of a cursor's file.
fn filter_of(query: &FeedQuery) -> String {
    let types = query.types.as_deref().unwrap_or("all events");
    format!("{types} of {}", query.tenant.as_deref().unwrap_or("all tenants"))
}

fn write_cursor(
    file: &Path,
    cursor: &Cursor,
    query: &FeedQuery,
    told_until_ms: u64,
) -> io::Result<()> {
    let mut draft = file.as_os_str().to_owned();
    draft.push(".new");
    let mut written = std::fs::File::create(&draft)?;
    written.write_all(format!("{cursor}\n{}\n", filter_of(query)).as_bytes())?;
    if told_until_ms > 0 {
        writeln!(written, "{GAPS_TOLD}{told_until_ms}")?;
    }
    written.sync_data()?;
    std::fs::rename(draft, file)
}

fn about(file: &Path, error: &dyn std::fmt::Display) -> io::Error {
    io::Error::other(format!("--cursor-file {}: {error}", file.display()))
}

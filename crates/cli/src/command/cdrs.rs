//! `rehome cdrs`: prints page after page, since a month of calls need not fit into memory.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::process::ExitCode;

use admin_api::{CdrLine, CdrQuery, CdrsReply};
use clap::Args;
use jiff::tz::TimeZone;
use jiff::{Span, Timestamp, civil};

use super::Target;
use super::gaps::{Gaps, Listed};
use crate::client::{Client, ClientError};
use crate::print::{harmless_json, steers};
use crate::sheet;

/// The exit status when some of those that were asked did not answer.
pub(super) const INCOMPLETE: u8 = 3;
/// Every release has these words in its answer while it indexes new CDRs.
const INDEXING: &str = "still being indexed";
/// A node holds each request for 3 s while it indexes, so the command waits for ten minutes.
const TRIES_MAX: u32 = 200;
const COLUMNS: [&str; 13] = [
    "ended",
    "seconds",
    "payer",
    "from",
    "dialled",
    "reached",
    "why",
    "status",
    "ended_by",
    "referred_by",
    "id",
    "tenant",
    "trunk",
];

/// `rehome cdrs`
#[derive(Clone, Debug, Args)]
pub struct CdrsArguments {
    /// Only calls that ended then or later: a date or time in UTC, a time with an offset, or a
    /// span before now, such as 2h.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub from: Option<u64>,
    /// Only calls that ended before then.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub to: Option<u64>,
    /// Only calls of this tenant.
    #[arg(long, value_name = "DOMAIN")]
    pub tenant: Option<String>,
    /// Leaves out the numbers that callers have withheld, for a list that a customer gets.
    #[arg(long)]
    pub hide_withheld: bool,
    /// The admin address of an edge, or those of engines with commas between them.
    /// REHOME_ADMIN when absent.
    #[arg(long, default_value = crate::address::all_by_default())]
    #[arg(value_name = "URL,...", value_delimiter = ',')]
    pub admin: Vec<String>,
    /// The nodes' token; REHOME_TOKEN when absent.
    #[arg(long)]
    pub token: Option<String>,
    /// Prints a line of JSON for each call, with all fields of the CDR files.
    #[arg(long)]
    pub json: bool,
    /// Prints CSV for a spreadsheet, with times in UTC.
    #[arg(long, conflicts_with = "json")]
    pub csv: bool,
}

/// A time as people write it, in ms since 1970.
pub(super) fn moment(text: &str, now: Timestamp) -> Result<u64, &'static str> {
    let in_utc = |_| TimeZone::UTC.to_timestamp(text.parse::<civil::DateTime>()?);
    let ago = |_| {
        let span = text.parse::<Span>()?.abs();
        now.to_zoned_datetime(TimeZone::UTC).checked_sub(span).map(|at| at.timestamp())
    };
    let at = text.parse::<Timestamp>().or_else(in_utc).or_else(ago);
    at.map(|at| u64::try_from(at.as_millisecond()).unwrap_or(0))
        .map_err(|_| "write for example 2026-11-01, 2026-11-01T08:00+01:00 or 2h")
}

/// Asks again while a node, or a site behind it, is indexing its CDRs.
fn when_indexed(
    mut ask: impl FnMut() -> Result<CdrsReply, ClientError>,
) -> Result<CdrsReply, ClientError> {
    for tries in 1..TRIES_MAX {
        let answer = ask();
        let is_indexing = match &answer {
            Ok(page) => page.missing.values().any(|why| why.contains(INDEXING)),
            Err(error) => error.to_string().contains(INDEXING),
        };
        if !is_indexing {
            return answer;
        }
        if tries == 1 {
            eprintln!("waiting for the index of the new CDRs");
        }
    }
    ask()
}

/// The nodes that have answered so far, and why the others have not.
#[derive(Default)]
struct Sources {
    clients: Vec<(String, Client)>,
    missing: BTreeMap<String, String>,
    has_gaps: bool,
}

impl Sources {
    fn ask(&mut self, ask: impl Fn(&Client) -> Result<CdrsReply, ClientError>) -> Vec<CdrsReply> {
        let mut pages = Vec::new();
        self.clients.retain(|(admin, client)| match when_indexed(|| ask(client)) {
            Ok(page) => {
                pages.push(page);
                true
            }
            Err(error) => {
                self.missing.insert(admin.clone(), error.to_string());
                false
            }
        });
        let sites = pages.iter().flat_map(|page| &page.missing);
        self.missing.extend(sites.map(|(site, why)| (format!("site {site}"), why.clone())));
        pages
    }

    /// `None` when nobody answers.
    fn page(&mut self, query: &CdrQuery) -> Option<CdrsReply> {
        let mut page = CdrsReply::merge(self.ask(|it| it.get(&query.path())), query.limit());
        if self.clients.len() > 1 {
            let ids = page.ids();
            for ranks in self.ask(|client| client.post("/v1/cdrs/ranks", &ids)) {
                page.drop_outranked(ranks);
            }
        }
        (!self.clients.is_empty()).then_some(page)
    }
}

pub(crate) fn run(arguments: &CdrsArguments) -> ExitCode {
    let mut sources = Sources::default();
    let listed = list(arguments, &mut sources, &mut io::BufWriter::new(io::stdout()));
    for (who, why) in &sources.missing {
        eprintln!("no CDRs from {who}: {why}");
    }
    match listed {
        Ok(()) if sources.missing.is_empty() && !sources.has_gaps => ExitCode::SUCCESS,
        Ok(()) => ExitCode::from(INCOMPLETE),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::FAILURE
        }
    }
}

fn list(arguments: &CdrsArguments, sources: &mut Sources, out: &mut impl Write) -> io::Result<()> {
    let CdrsArguments { from, to, tenant, admin, token, json, csv, .. } = arguments.clone();
    if to.is_some() && to < from {
        return Err(io::Error::other("--to is before --from: swap them"));
    }
    for admin in admin {
        let target = Target { admin: admin.clone(), token: token.clone(), json };
        sources.clients.push((admin, target.client().map_err(io::Error::other)?));
    }
    let mut query = CdrQuery { from_ms: from, to_ms: to, tenant, ..CdrQuery::default() };
    let (mut calls, mut talk_ms) = (0_u64, 0);
    let mut first_ms = None;
    loop {
        let mut page =
            sources.page(&query).ok_or_else(|| io::Error::other("no node lists CDRs"))?;
        if arguments.hide_withheld {
            page.cdrs.iter_mut().for_each(CdrLine::honour_privacy);
        }
        if csv && query.cursor.is_none() {
            out.write_all(
                sheet::titles(&[&COLUMNS[..], &["begun", "answered"]].concat()).as_bytes(),
            )?;
        }
        for cdr in &page.cdrs {
            if csv {
                out.write_all(csv_of(cdr).as_bytes())?;
                continue;
            }
            if calls == 0 && !json {
                writeln!(out, "{}", row(["ended", "seconds", "why", "site", "payer", "dialled"]))?;
            }
            let line = if json { harmless_json(&serde_json::to_string(cdr)?) } else { row_of(cdr) };
            writeln!(out, "{line}")?;
            calls += 1;
            talk_ms += duration_ms(cdr).unwrap_or(0);
        }
        first_ms = first_ms.or(page.cdrs.first().map(|cdr| cdr.ended_ms));
        query.cursor = page.next;
        if query.cursor.is_none() {
            break;
        }
    }
    if let Some(tenant) = &query.tenant
        && first_ms.is_none()
        && let Some((_, client)) = sources.clients.first()
    {
        refuse_unknown_tenant(client, tenant)?;
    }
    if !json && !csv {
        writeln!(out, "calls: {calls}, seconds: {}", seconds(talk_ms))?;
    }
    out.flush()?;
    // Without a beginning, the list claims nothing about the time before its first line.
    let period_ms = from.or(first_ms).unwrap_or(0)..to.unwrap_or(u64::MAX);
    if let Some((_, client)) = sources.clients.first() {
        sources.has_gaps = !Gaps { listed: Listed::Cdrs, period_ms, told_until_ms: 0 }.warn(client);
    }
    Ok(())
}

/// A misspelt tenant must not look like one that has made no call.
pub(super) fn refuse_unknown_tenant(client: &Client, tenant: &str) -> io::Result<()> {
    if let Err(ClientError::Refused { status: 404, error }) =
        client.text("GET", &format!("/v1/tenants/{tenant}"), "")
        && error.starts_with("there is no tenant")
    {
        return Err(io::Error::other(format!("{error}: `rehome tenants list` shows them")));
    }
    Ok(())
}

fn duration_ms(cdr: &CdrLine) -> Option<u64> {
    Some(cdr.ended_ms.saturating_sub(cdr.answered_ms?))
}

fn seconds(ms: u64) -> String {
    format!("{}.{:03}", ms / 1_000, ms % 1_000)
}

fn row([ended, seconds, why, site, payer, dialled]: [&str; 6]) -> String {
    let row = format!("{ended:<20} {seconds:>10}  {why:<10} {site:>4}  {payer:<32} {dialled}");
    row.replace(steers, "?")
}

fn row_of(cdr: &CdrLine) -> String {
    let text = |name| cdr.rest.get(name).and_then(|value| value.as_str()).unwrap_or("-");
    let ended = Timestamp::from_second((cdr.ended_ms / 1_000) as i64).unwrap_or_default();
    let status = cdr.rest.get("status").and_then(|status| status.as_u64());
    let why = status.map_or_else(|| cdr.why.clone(), |status| format!("{} {status}", cdr.why));
    let duration = duration_ms(cdr).map_or_else(|| "-".into(), seconds);
    let site = cdr.epoch.site.to_string();
    row([&ended.to_string(), &duration, &why, &site, text("payer"), text("dialled")])
}

/// Seconds are rounded up, because spreadsheets disagree about the decimal point.
fn csv_of(cdr: &CdrLine) -> String {
    let mut fields = serde_json::json!(cdr);
    fields["seconds"] = duration_ms(cdr).map(|ms| ms.div_ceil(1_000)).into();
    let [ended, begun, answered] =
        ["ended_ms", "begun_ms", "answered_ms"].map(|name| super::feed::lines::time(&fields[name]));
    format!("{ended},{},{begun},{answered}\n", sheet::row(&COLUMNS[1..], &fields).trim_end())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_a_date_a_moment_or_a_span_before_now() {
        let now = "1970-01-03T00:00Z".parse().unwrap();
        let hours = |text| moment(text, now).ok().map(|ms| ms / 3_600_000);
        let texts = ["1970-01-02", "1970-01-02 08:00", "1970-01-02T08:00+01:00", "2h", "1d ago"];
        assert_eq!(texts.map(hours), [24, 32, 31, 46, 24].map(Some));
        assert_eq!(["soon", "17", "1970-13-01"].map(hours), [None; 3]);
    }

    #[test]
    fn the_command_waits_for_an_index_and_for_nothing_else() {
        let why = "its CDR files are still being indexed: ask again";
        let page =
            |why: &str| Ok(CdrsReply { missing: [(2, why.into())].into(), ..Default::default() });
        let refusal = Err(ClientError::Refused { status: 503, error: why.into() });
        let mut answers = [refusal, page(why), page("no answer")].into_iter();
        assert_eq!(when_indexed(|| answers.next().unwrap()).unwrap().missing[&2], "no answer");
    }

    #[test]
    fn a_caller_cannot_put_a_formula_into_the_csv() {
        let line = r#"{"id": "a", "epoch": {"n": 1, "site": 2}, "why": "bye", "ended_ms": 62050,
            "answered_ms": 1000, "from": "=1+1"}"#;
        let row = csv_of(&serde_json::from_str(line).unwrap());
        assert_eq!(
            row.trim_end(),
            r#"1970-01-01 00:01:02,62,,"'=1+1",,,"bye",,,,"a",,,,1970-01-01 00:00:01"#
        );
    }

    #[test]
    fn a_transfer_hides_the_withheld_party_and_keeps_its_payer() {
        let line = r#"{"id": "a", "epoch": {"n": 1, "site": 2}, "why": "bye", "ended_ms": 1,
            "from": "<sip:+4969555@c>", "payer": "sip:100@a", "referred_by": "sip:100@a",
            "identity": {"user": "sip:100@a", "withheld": true}}"#;
        let mut cdr: CdrLine = serde_json::from_str(line).unwrap();
        cdr.honour_privacy();
        assert!(!csv_of(&cdr).contains("69555"));
        assert_eq!(cdr.rest["payer"], "sip:100@a");
    }

    #[test]
    fn a_row_has_the_duration_and_nothing_that_steers_a_terminal() {
        let line = r#"{"id": "a", "epoch": {"n": 1, "site": 2}, "why": "bye", "ended_ms": 62050,
            "answered_ms": 1000, "payer": "a\u001b[2J"}"#;
        let row = row_of(&serde_json::from_str(line).unwrap());
        let words: Vec<_> = row.split_whitespace().collect();
        assert_eq!(words, ["1970-01-01T00:01:02Z", "61.050", "bye", "2", "a?[2J", "-"]);
    }
}

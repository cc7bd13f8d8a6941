//! `rehome trunks`: how well the calls of each trunk have gone.

use admin_api::{TrunkFigures, TrunkFiguresReply};
use clap::Args;
use jiff::Timestamp;

use super::Target;
use super::cdrs::moment;
use crate::client::ClientError;
use crate::print::history::{text_of, time};

const COLUMNS: [&str; 8] =
    ["calls in", "calls out", "answered", "duration", "post-dial", "MOS", "loss", "silent"];

/// `rehome trunks`
#[derive(Clone, Debug, Args)]
pub struct TrunksArguments {
    /// Shows the figures of this trunk alone, over time. Write `-- list` for one named `list`.
    pub name: Option<String>,
    /// Begins then: a date or time in UTC, a time with an offset, or a span before now, such as 2h.
    /// A day before the end when absent.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub from: Option<u64>,
    /// Ends then.
    #[arg(long, value_name = "TIME", value_parser = |text: &str| moment(text, Timestamp::now()))]
    pub to: Option<u64>,
    /// Which node.
    #[command(flatten)]
    pub target: Target,
}

pub(super) fn run(arguments: &TrunksArguments) -> Result<String, ClientError> {
    let TrunksArguments { name, from, to, target } = arguments;
    let mut query = Vec::new();
    query.extend(from.map(|ms| format!("from_ms={ms}")));
    query.extend(to.map(|ms| format!("to_ms={ms}")));
    let mut reply: TrunkFiguresReply =
        target.client()?.get(&format!("/v1/trunk-figures?{}", query.join("&")))?;
    if let Some(name) = name {
        reply.trunks.retain(|trunk| trunk.name == *name);
    }
    target.print(&reply, if name.is_some() { over_time } else { totals })
}

fn totals(reply: &TrunkFiguresReply) -> String {
    table(reply, reply.trunks.iter().map(|trunk| row(&trunk.name, &trunk.total)).collect())
}

fn over_time(reply: &TrunkFiguresReply) -> String {
    let mut rows = Vec::new();
    for trunk in &reply.trunks {
        rows.extend(trunk.steps.iter().map(|step| row(&minute(step.start_ms), step)));
        rows.push(row(&trunk.name, &trunk.total));
    }
    table(reply, rows)
}

fn minute(ms: u64) -> String {
    time(ms * 1_000, "%FT%RZ")
}

fn table(reply: &TrunkFiguresReply, mut rows: Vec<String>) -> String {
    let covered = format!("from {} to {}", minute(reply.from_ms), minute(reply.to_ms));
    if rows.is_empty() {
        return format!("no calls {covered}\n");
    }
    rows.insert(0, line("", COLUMNS.map(String::from)));
    rows.push(covered);
    text_of(rows)
}

fn row(title: &str, figures: &TrunkFigures) -> String {
    let shown = |value: Option<f64>, unit| value.map_or("-".into(), |it| format!("{it:.1}{unit}"));
    let cells = [
        figures.calls_in.to_string(),
        figures.calls_out.to_string(),
        shown(figures.answer_percent, " %"),
        shown(figures.duration_s, " s"),
        shown(figures.post_dial_delay_s, " s"),
        shown(figures.mos, ""),
        shown(figures.loss_percent, " %"),
        shown(figures.silent_percent, " %"),
    ];
    line(title, cells)
}

fn line(title: &str, cells: [String; 8]) -> String {
    format!("{title:<18}{}", cells.map(|cell| format!(" {cell:>9}")).concat())
}

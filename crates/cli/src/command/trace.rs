//! `rehome trace`: asks for the newest messages again and again. The engines keep them in any case,
//! so a trace has no state there, and also shows what came before it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use admin_api::{HistoryReply, SipLine};
use clap::Args;
use jiff::SignedDuration;

use super::Target;
use super::calls::number_query;
use crate::client::ClientError;
use crate::{pcap, print};

const ASK_EVERY: Duration = Duration::from_millis(500);
/// Answers overlap, because only a response shows that a second leg belongs to the caller. It may
/// take until Timer B.
const OVERLAP: Duration = Duration::from_secs(40);
/// So many messages and Call-IDs are remembered.
const REMEMBERED_MAX: usize = 100_000;

/// `rehome trace`
#[derive(Clone, Debug, Args)]
pub struct TraceArguments {
    /// A part of a number or of a user's name, a Call-ID, a trunk, or an IP address.
    pub who: String,
    /// Begins so far back, such as 30s or 2h.
    #[arg(long, default_value = "5m", value_name = "TIME")]
    pub last: SignedDuration,
    /// Shows what there is, and ends.
    #[arg(long)]
    pub once: bool,
    /// Shows each message whole.
    #[arg(long)]
    pub full: bool,
    /// Also saves the messages for Wireshark or sngrep, in a new file.
    #[arg(long, value_name = "FILE")]
    pub pcap: Option<PathBuf>,
    /// Which node.
    #[command(flatten)]
    pub target: Target,
}

#[derive(Default)]
struct Shown {
    messages: BTreeSet<(u64, u16, bool)>,
    /// By Call-ID and address: whether the other end has sent first, and so stands on the left.
    sides: BTreeMap<(String, String), bool>,
    pcap: Option<File>,
}

impl Shown {
    fn show(&mut self, line: &SipLine, arguments: &TraceArguments) -> io::Result<()> {
        if !self.messages.insert((line.at_us, line.site, line.is_inbound)) {
            return Ok(());
        }
        if self.messages.len() > REMEMBERED_MAX {
            self.messages.pop_first();
        }
        if self.sides.len() > REMEMBERED_MAX {
            self.sides.clear();
        }
        if let Some((file, record)) = self.pcap.as_mut().zip(pcap::record(line)) {
            file.write_all(&record)?;
        }
        let side = self.sides.entry((line.call_id.clone(), line.address.clone()));
        let is_left = *side.or_insert(line.is_inbound == (line.status == 0));
        let text = match arguments.target.json {
            true => crate::print::harmless_json(&serde_json::to_string(line)?) + "\n",
            false => print::history::rung(line, is_left, arguments.full),
        };
        io::stdout().write_all(text.as_bytes())
    }
}

pub(super) fn run(arguments: &TraceArguments) -> Result<String, ClientError> {
    let (client, who) = (arguments.target.client()?, number_query(&arguments.who));
    let ask = |back: Duration| {
        client.get::<HistoryReply>(&format!("/v1/trace?last_ms={}{who}", back.as_millis()))
    };
    let (began, last) = (Instant::now(), arguments.last.unsigned_abs());
    let (mut reply, mut heard_at) = (ask(last)?, began);
    let (mut shown, mut warned) = (Shown::default(), Vec::new());
    if let Some(path) = &arguments.pcap {
        let file = File::options().write(true).create_new(true).mode(0o600).open(path);
        let file = file.and_then(|mut file| file.write_all(&pcap::file_header()).map(|()| file));
        let refusal = |error| ClientError::Declined(format!("{}: {error}", path.display()));
        shown.pcap = Some(file.map_err(refusal)?);
    }
    if reply.messages.is_empty() {
        eprintln!("no message of {:?} in the last {:#}", arguments.who, arguments.last);
    }
    loop {
        let cut = "older messages: there are too many, so name one party";
        reply.missing.extend(reply.is_cut.then(|| cut.into()));
        for why in reply.missing.iter().filter(|why| !warned.contains(*why)) {
            eprintln!("left out: {why}");
        }
        warned = reply.missing;
        let written = reply.messages.iter().try_for_each(|line| shown.show(line, arguments));
        written.map_err(|error| ClientError::Declined(format!("the trace ends: {error}")))?;
        if arguments.once {
            return Ok(String::new());
        }
        std::thread::sleep(ASK_EVERY);
        let answer = ask((heard_at.elapsed() + OVERLAP).min(began.elapsed() + last));
        reply = answer.inspect(|_| heard_at = Instant::now()).unwrap_or_else(|error| {
            HistoryReply { missing: vec![error.to_string()], ..HistoryReply::default() }
        });
    }
}

//! What a search and a page of the feed cost with many stored calls, beside a tenth of them.
//!
//! A server is filled as a replaced host is, with the chunks of another log. Both servers then take
//! turns, and the median of the rounds' ratios counts. A cost is the CPU time of the whole process.

mod calls;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::offices::provider::{TOKEN, exchange, wait_until};
use calls::Calls;

const RATIO_MAX: f64 = 2.0;
const MEMORY_RATIO_MAX: f64 = 1.25;
const REQUESTS_IN_ROUND: u32 = 10;

#[derive(Args)]
pub(crate) struct Options {
    /// Calls of the larger server. Each has eleven events, and takes up to 1 KB of disk.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(10_000..))]
    calls: u64,
    /// How often each server is measured.
    #[arg(long, default_value_t = 7, value_parser = value_parser!(u8).range(1..))]
    rounds: u8,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table.
    #[arg(long)]
    json: bool,
}

/// Gives a request about one of the calls, whose answer must have that call.
type Request = fn(&Calls, u64) -> String;

const REQUESTS: [(&str, Request); 4] = [
    ("search by number", |calls, n| format!("history?number=0{}", calls.mobile(n))),
    ("and by time", |calls, n| {
        let from = calls.begun_ms(n);
        format!("history?number=0{}&from_ms={from}&to_ms={}", calls.mobile(n), from + 1_000)
    }),
    ("page of 1,000", |calls, n| format!("events?cursor={}", calls.cursor_before(n))),
    ("tenant's page of 50", |calls, n| {
        format!("events?cursor={}&limit=50&tenant={}", calls.cursor_before(n), calls::tenant(n))
    }),
];

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| super::register::build(root), Ok)?;
    let program = std::path::absolute(program).map_err(|error| error.to_string())?;
    let kept = Folder::new("bench-feed")?;
    let mut few = Filled::start(&program, &kept.below("few")?, options.calls / 10)?;
    let mut many = Filled::start(&program, &kept.below("many")?, options.calls)?;
    let mut rows = Vec::new();
    for (name, request) in REQUESTS {
        let mut costs = Vec::new();
        for _ in 0..options.rounds {
            costs.push([few.cost_us(request)?, many.cost_us(request)?]);
        }
        costs.sort_by(|one, other| (one[1] / one[0]).total_cmp(&(other[1] / other[0])));
        rows.push((format!("{name}, us"), costs[costs.len() / 2], RATIO_MAX));
    }
    let mib = [few.server.rss_bytes()?, many.server.rss_bytes()?].map(|it| (it >> 20) as f64);
    rows.push(("memory, MiB".into(), mib, MEMORY_RATIO_MAX));
    rows.push(("storing a call, us".into(), [few.storing_us, many.storing_us], RATIO_MAX));
    rows.push(("disk for a call, bytes".into(), [few.bytes, many.bytes], RATIO_MAX));
    println!("{:<26}{:>10}{:>10}", "calls", few.calls.count, many.calls.count);
    let mut missed = Vec::new();
    for (name, [few, many], bound) in &rows {
        println!("{name:<26}{few:>10.0}{many:>10.0}  {:.2} (at most {bound})", many / few);
        if many / few > *bound {
            missed.push(name.as_str());
        }
    }
    if options.json {
        let figures: Value = rows.iter().map(|(name, both, _)| (name, json!(both))).collect();
        println!("{}", json!({ "calls": options.calls, "figures": figures }));
    }
    if missed.is_empty() { Ok(()) } else { Err(format!("above its bound: {}", missed.join("; "))) }
}

struct Filled {
    server: Server,
    admin: SocketAddr,
    calls: Calls,
    /// Counts the requests, so that each asks for another call.
    turn: u64,
    storing_us: f64,
    bytes: f64,
}

impl Filled {
    fn start(program: &Path, folder: &Path, count: u64) -> Result<Self, String> {
        let sip = ports::address()?;
        let admin = ports::address()?;
        let text = format!(
            "country = 'DE'\nsite = {{ id = 1, data_dir = 'data' }}\nevents = {{}}\nusers = {{}}\n\
             admin = {{ listen = '{admin}', token = '{TOKEN}' }}\n\
             sip = {{ listen = '{sip}', advertise = '{sip}' }}\nregistrar.domains = ['own.test']\n"
        );
        let file = write(folder, "site.toml", &text)?;
        let mut command = Command::new(program);
        command.current_dir(folder).args(["serve", "--config"]).arg(file);
        let server = Server::start_logged("rehome", command, &folder.join("rehome.log"))?;
        wait_until("the start", || exchange(admin, "GET /v1/ready", &[]).is_ok())?;
        let held = exchange(admin, "POST /v1/event-store/question", br#""held""#)?;
        let held: Value = serde_json::from_str(&held).map_err(|error| error.to_string())?;
        let log = held["log"].as_str().ok_or("the server names no log")?;
        let calls = Calls::until_now(count);
        let before = server.threads()?;
        for chunks in calls.requests() {
            exchange(admin, &format!("POST /v1/event-store/chunks/{log}"), &chunks?)?;
        }
        let storing_us = server.threads()?.ns_since(&before) as f64 / 1e3 / count as f64;
        let size = |name| folder.join("data/events").join(name).metadata().map_or(0, |it| it.len());
        let bytes = (size("events.sqlite") + size("events.sqlite-wal")) as f64 / count as f64;
        Ok(Self { server, admin, calls, turn: 0, storing_us, bytes })
    }

    fn cost_us(&mut self, request: Request) -> Result<f64, String> {
        let before = self.server.threads()?;
        for _ in 0..REQUESTS_IN_ROUND {
            self.turn += 1;
            // The last calls are left out, because a page from there would not be full.
            let call = calls::scattered(self.turn) % (self.calls.count - 600);
            let line = format!("GET /v1/{}", request(&self.calls, call));
            let answer = exchange(self.admin, &line, &[])?;
            if !answer.contains(&calls::conversation(call)) {
                return Err(format!("{line} lacks call {call}: {answer:.600}"));
            }
        }
        Ok(self.server.threads()?.ns_since(&before) as f64 / 1e3 / f64::from(REQUESTS_IN_ROUND))
    }
}

//! What a set-top box costs, and how fast all of them are told, at several sizes.
//!
//! One real subscription is cloned into a state process with SQLite, in rounds that each leave
//! memory before the next. Then a new state is set over HTTP, and an engine tells every box. So the
//! CPU time of a NOTIFY covers both processes: fetching the record, two turns, and its way back to
//! the database.

mod boxes;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde_json::json;
use xtask::folder::Folder;
use xtask::load::{self, Load};
use xtask::ports;

use super::site::{self, Site};
use boxes::Boxes;

/// So many boxes, or fewer, are to be told within [`TOLD_WITHIN_S`].
const BOXES_IN_TIME: u64 = 100_000;
const TOLD_WITHIN_S: f64 = 60.0;
/// Rounds of loading. The memory that the first ones take is not counted, since the others use it
/// again on their way to the database.
const ROUNDS: u64 = 10;
const FIRST: u64 = 2;
const STATES: [&str; 2] = [r#"{"release": "4.1"}"#, r#"{"release": "4.2"}"#];

#[derive(Args)]
pub(crate) struct Options {
    /// Numbers of boxes; each gets a fresh site.
    #[arg(long, value_delimiter = ',', default_value = "10000,100000,1000000",
        value_parser = value_parser!(u64).range(100..=10_000_000))]
    boxes: Vec<u64>,
    /// `limits.notify_per_s` of the site.
    #[arg(long, default_value_t = 20_000)]
    per_s: u32,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

struct Row {
    boxes: u64,
    ram_bytes: u64,
    database_bytes: u64,
    seconds: f64,
    cpu_us: u64,
    repeated: u64,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    println!("   boxes  RAM B/box  database B/box  seconds  NOTIFYs/s  µs/NOTIFY  repeated");
    let (mut rows, mut is_late) = (Vec::new(), false);
    for boxes in &options.boxes {
        let Row { boxes, ram_bytes, database_bytes, seconds, cpu_us, repeated } =
            measure(root, boxes / ROUNDS, options)?;
        let per_s = (boxes as f64 / seconds).round();
        println!(
            "{boxes:>8} {ram_bytes:>10} {database_bytes:>15} {seconds:>8.1} {per_s:>10} \
             {cpu_us:>10} {repeated:>9}"
        );
        is_late |= boxes <= BOXES_IN_TIME && seconds > TOLD_WITHIN_S;
        rows.push(json!({
            "boxes": boxes,
            "ram_bytes_per_box": ram_bytes,
            "database_bytes_per_box": database_bytes,
            "seconds": seconds,
            "notifies_per_s": per_s,
            "cpu_us_per_notify": cpu_us,
            "repeated": repeated,
        }));
    }
    if options.json {
        let all = json!({ "bench": "subscriptions", "notify_per_s": options.per_s, "rows": rows });
        println!("{all}");
        xtask::folder::write(
            &root.join("bench/results"),
            "subscriptions.json",
            &format!("{all}\n"),
        )?;
    }
    if is_late { Err(format!("a push took more than {TOLD_WITHIN_S} s")) } else { Ok(()) }
}

fn measure(root: &Path, round: u64, options: &Options) -> Result<Row, String> {
    let (folder, boxes, sip) =
        (Folder::new("bench-subscriptions")?, round * ROUNDS, ports::port()?);
    let more = format!("notify_per_s = {}\n{}", options.per_s, site::SPILLING);
    let program = site::program(root, options.program.clone());
    let site = Site::start((root, &program), &folder, 1, None, boxes + 1_000, &more)?;
    let mut client = site.client()?;
    let (engine, admin) = site.engine_with(sip, "[notifier]\nopen = [\"update\"]\n")?;
    let failed = |error| site.with_log(format!("the boxes: {error}"));
    set_state(admin, STATES[0])?;
    let resource = site.list()?;
    let socket = Boxes::subscribe(sip, STATES[0]).map_err(failed)?;
    let mut keys = site.list()?;
    keys.retain(|key| !resource.contains(key));
    let original = load::read(&mut client, &keys, Duration::from_secs(60))?;
    if original.len() != 1 {
        return Err(site.with_log(format!("one box has made {} records", original.len())));
    }
    let mut before = 0;
    for done in 0..ROUNDS {
        if done == FIRST {
            before = site.at_rest()?[0];
        }
        let name = format!("boxes-{done}");
        Load::new(site::secret()?, &name, original.clone(), round, None)?.run(&mut client, 256)?;
        site.wait_left((done + 1) * round)?;
    }
    // The state process takes the loader for an engine, and would hand it watchers.
    drop(client);
    let ram_bytes = site.at_rest()?[0].saturating_sub(before) / ((ROUNDS - FIRST) * round);
    let database_bytes = site.disk_bytes()? / boxes;
    let cpu_ns = || Ok::<_, String>(site.cpu_ns()? + engine.cpu_ns()?);
    let (began, cpu_before) = (Instant::now(), cpu_ns()?);
    set_state(admin, STATES[1])?;
    let repeated = socket.hear(boxes + 1, STATES[1]).map_err(failed)?;
    let seconds = began.elapsed().as_millis() as f64 / 1_000.0;
    // A box whose last answer was lost stays in memory, as nobody answers its repetition.
    site.wait_left(boxes - boxes / 50)?;
    let cpu_us = cpu_ns()?.saturating_sub(cpu_before) / boxes / 1_000;
    Ok(Row { boxes, ram_bytes, database_bytes, seconds, cpu_us, repeated })
}

fn set_state(admin: SocketAddr, state: &str) -> Result<(), String> {
    let reply = load::request(admin, "PUT", "/v1/resources/firmware/state", state)?;
    if reply["changed"] == true { Ok(()) } else { Err(format!("the state was not set: {reply}")) }
}

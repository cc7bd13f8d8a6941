//! What an application adds to the CPU time of a call in Rehome's process.
//!
//! The application is screening, which hears the beginning of a call and passes it on. One program
//! runs without it, with it in Rust, and with it in Python behind signed HTTP. The three take turns
//! in each round, so that a busy moment of the machine does not count against one of them.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::{Folder, write};
use xtask::load::ask;
use xtask::ports;
use xtask::process::Server;
use xtask::run;

use super::load::{self, Callee};
use super::site::{SECRET, wait_until_taken};

/// A call with an application may cost this many plain calls.
const RATIO_MAX: f64 = 2.0;
const ROUNDS: u32 = 3;
/// The transactions of a call linger for 32 s after its end.
const LINGER_MAX: Duration = Duration::from_secs(60);

#[derive(Args)]
pub(crate) struct Options {
    /// Calls a second.
    #[arg(long, default_value_t = 400, value_parser = value_parser!(u32).range(1..=5_000))]
    rate: u32,
    /// Seconds of load for each of the three, in each of three rounds.
    #[arg(long, default_value_t = 6, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// An existing build of the example `chain`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// A process of role `all`.
struct Node {
    server: Server,
    sip: u16,
    admin: SocketAddr,
    /// What its start took.
    start_ns: u64,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| build(root), Ok)?;
    let kept = Folder::new("bench-application")?;
    let (folder, callee, web) = (kept.below("files")?, ports::port()?, ports::address()?);
    let _callee = Callee::start(root, &folder, callee, "uas_patient.xml")?;
    let python = python(root, web)?;
    let remote = format!(
        "order = ['remote']\n[application.remote]\nurl = 'http://{web}/'\nsecret = '{SECRET}'\n\
         events = ['begin']"
    );
    let mut nodes = Vec::new();
    for (name, chain) in
        [("none", "order = []"), ("rust", "order = ['screening']"), ("python", &remote)]
    {
        nodes.push(Node::start(&program, &kept.below(name)?, name, callee, chain)?);
    }
    let python_before = python.cpu_seconds()?;
    let placed = u64::from(options.rate * options.seconds);
    for round in 1..=ROUNDS {
        for node in &nodes {
            let outcome = load::place(
                root,
                &folder,
                node.sip,
                ports::port()?,
                options.rate,
                options.seconds,
            )?;
            let (name, ended) = (node.server.name, outcome.successful);
            println!("round {round}, {name}: {ended} of {placed} calls ended well");
            if ended != placed {
                return Err("this machine does not sustain the rate: lower --rate".into());
            }
        }
    }
    let calls = placed * u64::from(ROUNDS);
    let python_us = (python.cpu_seconds()? - python_before) * 1e6 / calls as f64;
    let mut figures = Vec::new();
    for (node, screened) in nodes.iter().zip([0, calls, calls]) {
        figures.push((node.server.name, node.finish(screened)? as f64 / 1e3 / calls as f64));
    }
    report(root, options, &figures, python_us)
}

fn build(root: &Path) -> Result<PathBuf, String> {
    run::cargo(
        root,
        &["build", "--profile=dist", "--quiet", "-p", "rehome", "--example", "chain"],
        &[],
    )?;
    Ok(root.join("target/dist/examples/chain"))
}

fn python(root: &Path, address: SocketAddr) -> Result<Server, String> {
    let mut command = Command::new("python3");
    command.arg("-B").arg(root.join("sdk/python/examples/screening.py"));
    command.env("PYTHONPATH", root.join("sdk/python/src"));
    command.env("PORT", address.port().to_string()).env("REHOME_APPLICATION_SECRET", SECRET);
    let mut server = Server::start("python3", command)?;
    wait_until_taken(&mut server, address)?;
    Ok(server)
}

impl Node {
    fn start(
        program: &Path,
        folder: &Path,
        name: &'static str,
        callee: u16,
        chain: &str,
    ) -> Result<Self, String> {
        let (sip, admin) = (ports::port()?, ports::address()?);
        let text = format!(
            "[site]\nid = 1\ndata_dir = {folder:?}\nsecret = '{SECRET}'\n\
             [sip]\nlisten = '127.0.0.1:{sip}'\nadvertise = '127.0.0.1:{sip}'\n\
             [admission]\npeers_only = false\n\
             [b2bua]\nnext_hop = '127.0.0.1:{callee}'\n[admin]\nlisten = '{admin}'\n\
             [applications]\n{chain}\n"
        );
        let mut command = Command::new(program);
        command.args(["serve", "--config"]).arg(write(folder, "site.toml", &text)?);
        let log = folder.join("site.log");
        let mut server = Server::start_logged(name, command, &log)?;
        wait_until_taken(&mut server, admin).map_err(|error| {
            format!("{error}\n{}", std::fs::read_to_string(&log).unwrap_or_default())
        })?;
        wait_until(admin, "serves", |status| status["state"] == "serving")?;
        Ok(Self { start_ns: server.cpu_ns()?, server, sip, admin })
    }

    /// The CPU time of all its calls, up to the removal of their records, in nanoseconds.
    fn finish(&self, screened: u64) -> Result<u64, String> {
        let status = wait_until(self.admin, "has no calls", |status| status["calls_active"] == 0)?;
        let applications = status["applications"].as_array().into_iter().flatten();
        let chained = applications.filter(|it| it["name"] == "screening" || it["name"] == "remote");
        let heard: u64 = chained.filter_map(|it| it["calls"].as_u64()).sum();
        if heard != screened {
            return Err(format!(
                "{}: {heard} calls were screened, not {screened}",
                self.server.name
            ));
        }
        Ok(self.server.cpu_ns()? - self.start_ns)
    }
}

/// It asks seldom, because the answers count as CPU time of the node.
fn wait_until(admin: SocketAddr, what: &str, holds: fn(&Value) -> bool) -> Result<Value, String> {
    let deadline = Instant::now() + LINGER_MAX;
    while Instant::now() < deadline {
        let status = ask(admin, "/v1/status")?;
        if holds(&status) {
            return Ok(status);
        }
        std::thread::sleep(Duration::from_secs(2));
    }
    Err(format!("waited in vain until the node {what}"))
}

/// The first of the `figures` is the plain call.
fn report(
    root: &Path,
    options: &Options,
    figures: &[(&str, f64)],
    python_us: f64,
) -> Result<(), String> {
    let plain_us = figures[0].1;
    println!("\nCPU time per call in Rehome's process, at {} calls/s", options.rate);
    println!("application   microseconds   ratio (at most {RATIO_MAX})");
    let mut rows = Vec::new();
    for (name, us) in figures {
        let ratio = (us / plain_us * 1e3).round() / 1e3;
        println!("{name:<11} {us:>14.0} {ratio:>7.2}");
        rows.push(json!({ "application": name, "us_per_call": us.round(), "ratio": ratio }));
    }
    println!("the Python server itself: {python_us:.0} microseconds per call");
    if options.json {
        let all = json!({
            "bench": "application",
            "calls_per_s": options.rate,
            "ratio_max": RATIO_MAX,
            "python_server_us_per_call": python_us.round(),
            "rows": rows,
        });
        println!("{all}");
        write(&root.join("bench/results"), "application.json", &format!("{all}\n"))?;
    }
    match figures.iter().find(|(_, us)| *us > RATIO_MAX * plain_us) {
        Some((name, _)) => Err(format!("{name}: a call costs more than {RATIO_MAX} plain calls")),
        None => Ok(()),
    }
}

//! What connections cost: the memory of an idle TLS connection at a balancer beside Kamailio's, and
//! the CPU time of a call over TCP and TLS beside one over UDP.
//!
//! Each idle connection has carried an OPTIONS and its answer. Memory is that of the processes; the
//! kernel's is not counted. In a call only the caller changes its transport: the callee is on UDP.

mod parts;

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use serde_json::json;
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::load::Callee;
use parts::Parts;

const TRANSPORTS: [&str; 3] = ["udp", "tcp", "tls"];

#[derive(Args)]
pub(crate) struct Options {
    /// Idle TLS connections, for the memory.
    #[arg(long, default_value_t = 10_000, value_parser = value_parser!(u32).range(1..=25_000))]
    idle: u32,
    /// Connections that the calls are spread over.
    #[arg(long, default_value_t = 1_000, value_parser = value_parser!(u32).range(1..=25_000))]
    connections: u32,
    /// New calls a second.
    #[arg(long, default_value_t = 500, value_parser = value_parser!(u32).range(1..=5_000))]
    rate: u32,
    /// Seconds of calls over each transport.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// How often each transport is measured; the median counts.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// Microseconds of CPU time for a call.
#[derive(Clone, Copy)]
struct Cost {
    balancer: f64,
    all: f64,
}

/// Runs the bench and prints its tables.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| super::register::build(root), Ok)?;
    let kept = Folder::new("bench-connections")?;
    let folder = kept.below("files")?;
    let sockets_max = options.idle.max(options.connections) + 100;
    let parts = Parts { root, folder: &folder, program: &program, sockets_max };
    parts.make_certificate()?;
    let kamailio = parts.kamailio().and_then(|(it, port)| memory(&parts, &it, port, options))?;
    let rehome = parts.rehome("tls", ports::port()?);
    let rehome = rehome.and_then(|([edge, _site], port)| memory(&parts, &edge, port, options))?;
    let mut rounds = TRANSPORTS.map(|_| Vec::new());
    for _ in 0..options.rounds {
        for (transport, costs) in TRANSPORTS.into_iter().zip(&mut rounds) {
            costs.push(calls(&parts, transport, options)?);
        }
    }
    let costs = rounds.map(|mut costs| {
        costs.sort_by(|one, other| one.all.total_cmp(&other.all));
        costs[costs.len() / 2]
    });
    report(root, options, [rehome, kamailio], costs)
}

/// Bytes for each idle connection.
fn memory(parts: &Parts<'_>, server: &Server, port: u16, options: &Options) -> Result<u64, String> {
    // What the first connection alone costs is not counted.
    let _first = parts.phones("tls", port, [1, 0, 0])?;
    let before = server.pss_bytes()?;
    let mut phones = parts.phones("tls", port, [options.idle, 0, 0])?;
    let each = server.pss_bytes()?.saturating_sub(before) / u64::from(options.idle);
    phones.go()?;
    println!("{:<9} {} idle connections, {each} bytes each", server.name, options.idle);
    Ok(each)
}

fn calls(parts: &Parts<'_>, transport: &str, options: &Options) -> Result<Cost, String> {
    let (callee, calls) = (ports::port()?, options.rate * options.seconds);
    let _callee = Callee::start(parts.root, parts.folder, callee, "uas.xml")?;
    let ([edge, site], port) = parts.rehome(transport, callee)?;
    let mut phones = parts.phones(transport, port, [options.connections, options.rate, calls])?;
    let before = [edge.cpu_ns()?, site.cpu_ns()?];
    let rate = f64::from(calls) / phones.go()?;
    let each = |now: u64, before| now.saturating_sub(before) as f64 / 1e3 / f64::from(calls);
    let balancer = each(edge.cpu_ns()?, before[0]);
    let all = balancer + each(site.cpu_ns()?, before[1]);
    println!("{transport:<9} {calls} calls ended well, {rate:.0}/s, {all:.0} us each");
    if rate < 0.9 * f64::from(options.rate) {
        return Err(format!("{} calls a second were not sustained", options.rate));
    }
    Ok(Cost { balancer, all })
}

fn report(
    root: &Path,
    options: &Options,
    [rehome, kamailio]: [u64; 2],
    costs: [Cost; 3],
) -> Result<(), String> {
    let Options { idle, connections, rate, .. } = options;
    println!("\nBytes for each of {idle} idle TLS connections\nkamailio   rehome   ratio");
    println!("{kamailio:>8} {rehome:>8} {:>7.2}", rehome as f64 / kamailio as f64);
    println!("\nCPU time per call in microseconds, at {rate} a second over {connections} sockets");
    println!("transport   balancer   with the site   ratio to UDP");
    let mut rows = Vec::new();
    for (transport, Cost { balancer, all }) in TRANSPORTS.into_iter().zip(costs) {
        let ratio = all / costs[0].all;
        println!("{transport:<9} {balancer:>10.0} {all:>15.0} {ratio:>14.2}");
        rows.push(json!({
            "transport": transport,
            "balancer_us_per_call": balancer.round(),
            "us_per_call": all.round(),
            "ratio_to_udp": (ratio * 1e3).round() / 1e3,
        }));
    }
    if options.json {
        let all = json!({
            "bench": "connections",
            "idle": {"connections": idle, "rehome_bytes": rehome, "kamailio_bytes": kamailio},
            "calls": {"connections": connections, "calls_per_s": rate, "rows": rows},
        });
        println!("{all}");
        write(&root.join("bench/results"), "connections.json", &format!("{all}\n"))?;
    }
    Ok(())
}

//! Resident memory of a call that SIPp holds, in one process of Rehome and in Kamailio.
//!
//! Both get the same number of calls twice, and rest after each batch until its transactions are
//! gone. Only the growth by the second batch counts. The first has paid for the memory that
//! transactions take while calls are set up, which neither server needs to give back, and
//! 10,000 calls have filled the cache of Rehome's engine. With fewer, that cache counts too.

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use super::rig::{self, Caller, Rig, SOON};
use super::{short, until};
use crate::bench::ports;
use crate::bench::process::Server;
use crate::bench::site;

const RATE: u32 = 500;
const T1_MS: u64 = 500;
/// The end of Rehome's transactions after 64 T1, and time for an allocator to give pages back.
const REST: Duration = Duration::from_secs(38);

/// Measures both servers side by side, and prints the table.
pub(super) fn measure(rig: &Rig, calls: u32) -> Result<Value, String> {
    let ((_callee, callee), sip) = (rig.callee()?, ports::port()?);
    let rehome = rig.start("all", &(rig::listening(sip) + &rig::calling(callee, T1_MS)))?;
    rehome.wait_serving()?;
    let ((_callee, callee), of_peer) = (rig.callee()?, ports::port()?);
    let peer = kamailio(rig, of_peer, callee, calls)?;
    let servers = [("rehome", &rehome.server, sip), ("kamailio", &peer, of_peer)];
    let mut callers = Vec::new();
    let first = batch(rig, &servers, calls, &mut callers)?;
    let second = batch(rig, &servers, calls, &mut callers)?;
    let [ours, theirs] = [0, 1].map(|at| second[at].saturating_sub(first[at]) / u64::from(calls));
    let ratio = ours as f64 / theirs.max(1) as f64;
    println!("\nResident bytes of a held call, from {calls} to {} calls", 2 * calls);
    println!("rehome    {ours:>6}  a B2BUA with one copy of each call");
    println!("kamailio  {theirs:>6}  a proxy with tm and dialog");
    println!("rehome / kamailio: {ratio:.2}");
    println!("OpenSIPS is not measured: Debian has no package of it.\n");
    Ok(json!({
        "calls": calls,
        "rehome_bytes_per_call": ours,
        "kamailio_bytes_per_call": theirs,
        "ratio": short(ratio),
    }))
}

/// Gives each server, at its port, more calls to hold. Returns the memory of each after the rest.
fn batch(
    rig: &Rig,
    servers: &[(&str, &Server, u16)],
    calls: u32,
    callers: &mut Vec<Caller>,
) -> Result<Vec<u64>, String> {
    let start = |(_, _, sip): &(_, _, u16)| rig.caller(*sip, (calls, RATE), rig::FOR_GOOD);
    let new = servers.iter().map(start).collect::<Result<Vec<_>, _>>()?;
    let patience = Duration::from_secs((calls / RATE).into()) + SOON;
    for ((name, ..), caller) in servers.iter().zip(&new) {
        caller.wait_held(calls, patience).map_err(|problem| format!("{name}: {problem}"))?;
    }
    callers.extend(new);
    std::thread::sleep(REST);
    let mut bytes = Vec::new();
    for (name, server, _) in servers {
        let now = server.pss_bytes()?;
        println!("{name} holds {calls} calls more, in {:.1} MiB", now as f64 / 1_048_576.0);
        bytes.push(now);
    }
    Ok(bytes)
}

/// The peer of `bench call`, once it listens.
fn kamailio(rig: &Rig, sip: u16, callee: u16, calls: u32) -> Result<Server, String> {
    let (folder, template) = (rig.fresh()?, rig.root.join("bench/peers/kamailio.cfg"));
    let config = std::fs::read_to_string(&template)
        .map_err(|error| format!("{}: {error}", template.display()))?
        .replace("@LISTEN@", &format!("127.0.0.1:{sip}"))
        .replace("@TARGET@", &format!("127.0.0.1:{callee}"));
    // Pages of its pool that it never touches are not resident.
    let pool_mib = (256 + calls / 100).to_string();
    let mut command = Command::new("kamailio");
    command.args(["-DD", "-E", "-m", &pool_mib, "-M", "32", "-x", "tlsf", "-X", "tlsf"]);
    command.arg("-w").arg(&folder).arg("-Y").arg(&folder);
    command.arg("-f").arg(site::write(&folder, "kamailio.cfg", &config)?);
    let server = Server::start("kamailio", command)?;
    let sockets = || std::fs::read_to_string("/proc/net/udp").unwrap_or_default();
    if until(SOON, || Ok(sockets().contains(&format!(":{sip:04X} "))))? {
        return Ok(server);
    }
    Err(format!("kamailio did not open UDP port {sip}"))
}

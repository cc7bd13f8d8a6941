//! Resident memory of a call that SIPp holds, in one process of Rehome and in Kamailio.
//!
//! Both get the same batches of calls, and rest after each until its transactions are gone. The
//! figure is the slope of a line through the readings, because an allocator takes and returns
//! memory in steps that can double a single difference. The first batch only gives the starting
//! point. It pays for the memory of transactions, which neither server needs to give back, and
//! 10,000 calls fill the cache of Rehome's engine. With fewer, that cache counts too.

use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use xtask::ports;
use xtask::process::Server;

use super::rig::{self, Caller, Rig, SOON};
use super::{short, until};

/// Batches after the first.
const BATCHES: u32 = 5;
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
    let mut readings = [Vec::new(), Vec::new()];
    for _ in 0..=BATCHES {
        let bytes = batch(rig, &servers, calls, &mut callers)?;
        readings[0].push(bytes[0]);
        readings[1].push(bytes[1]);
    }
    let [ours, theirs] = readings.each_ref().map(|bytes| (slope(bytes) / f64::from(calls)) as u64);
    let ratio = ours as f64 / theirs.max(1) as f64;
    let last = (BATCHES + 1) * calls;
    println!("\nResident bytes of a held call: the slope from {calls} to {last} calls");
    println!("rehome    {ours:>6}  a B2BUA with one copy of each call");
    println!("kamailio  {theirs:>6}  a proxy with tm and dialog");
    println!("rehome / kamailio: {ratio:.2}");
    println!("OpenSIPS is not measured: Debian has no package of it.\n");
    Ok(json!({
        "calls": calls,
        "rehome_bytes_per_call": ours,
        "kamailio_bytes_per_call": theirs,
        "rehome_bytes_after_each_batch": readings[0],
        "kamailio_bytes_after_each_batch": readings[1],
        "ratio": short(ratio),
    }))
}

/// The growth from one reading to the next, by least squares.
fn slope(readings: &[u64]) -> f64 {
    let middle = (readings.len() - 1) as f64 / 2.0;
    let mut covariance = 0.0;
    let mut variance = 0.0;
    for (index, reading) in readings.iter().enumerate() {
        let distance = index as f64 - middle;
        covariance += distance * *reading as f64;
        variance += distance * distance;
    }
    covariance / variance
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
    let pool_mib = (256 + (BATCHES + 1) * calls / 200).to_string();
    let mut command = Command::new("kamailio");
    command.args(["-DD", "-E", "-m", &pool_mib, "-M", "32", "-x", "tlsf", "-X", "tlsf"]);
    command.arg("-w").arg(&folder).arg("-Y").arg(&folder);
    command.arg("-f").arg(xtask::folder::write(&folder, "kamailio.cfg", &config)?);
    let server = Server::start("kamailio", command)?;
    let sockets = || std::fs::read_to_string("/proc/net/udp").unwrap_or_default();
    if until(SOON, || Ok(sockets().contains(&format!(":{sip:04X} "))))? {
        return Ok(server);
    }
    Err(format!("kamailio did not open UDP port {sip}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_step_of_the_allocator_hardly_moves_the_slope() {
        assert_eq!(slope(&[500, 600, 700, 800, 900, 1000]), 100.0);
        assert_eq!(slope(&[500, 670, 700, 800, 900, 1000]), 94.0);
    }
}

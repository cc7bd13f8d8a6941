//! One round: a fresh server under one unbroken load, of which the last seconds count.
//!
//! At first the records of ended calls pile up, and memory grows. From the plateau on, records
//! expire as fast as calls begin. So the counted seconds include the whole cost of a call, also the
//! removal of its record.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::{Duration, Instant};

use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::{Server, Threads};

use super::login;
use super::peers::Peer;
use super::protected::is_own;
use super::rig::{self, Backup, Copies, Ports, Rig};
use super::waits::Waits;
use crate::load::{self, Callee, Outcome};
use crate::profile::Profile;

/// Seconds after which calls end as fast as they begin: each is held for one.
const LEAD_S: u32 = 2;
/// SIPp writes its statistics each second. If it does not for so long, it has ended or hangs.
const SILENCE: Duration = Duration::from_secs(30);
/// If half of the set-ups take longer, calls stand in a queue. The server then works in large
/// batches, and its calls look cheaper than they are at a rate that anybody would run it at.
const QUEUED_MS: f64 = 50.0;
/// Seconds between two looks for such a queue, on the way to the plateau.
const LOOK_S: u32 = 8;

/// What a round is to do.
#[derive(Clone, Copy)]
pub(super) struct Plan<'a> {
    pub(super) rate: u32,
    pub(super) plateau: u32,
    pub(super) seconds: u32,
    /// The round ends at the first sign that the rate is too high.
    pub(super) gives_up: bool,
    /// Rehome stays under load for as many seconds again, and `perf` records those.
    pub(super) profile: Option<&'a Path>,
}

/// What a round came to.
#[derive(Clone)]
pub(super) struct Round {
    pub(super) peer: Peer,
    /// Microseconds of CPU per call, of each process or node.
    pub(super) parts: Vec<(&'static str, f64)>,
    /// Milliseconds from INVITE to 200 at the caller: the median, and 99 of 100.
    pub(super) set_up_ms: [f64; 2],
    /// The mean wait of a put for the backup site, where puts wait.
    pub(super) wait_ms: Option<f64>,
    /// Calls that the second node or site held at the end.
    pub(super) copies: Option<u64>,
    /// Why the rate counts as not sustained.
    pub(super) fault: Option<String>,
}

impl Round {
    /// Microseconds of CPU per call, of all parts.
    pub(super) fn us(&self) -> f64 {
        self.parts.iter().map(|(_, us)| us).sum()
    }
}

/// Runs a round, and prints a line about it.
pub(super) fn run(
    root: &Path,
    program: &Path,
    peer: Peer,
    plan: &Plan<'_>,
) -> Result<Round, String> {
    let folder = Folder::new("bench-call")?;
    let files = folder.below("files")?;
    let with_logs = |problem| format!("{}: {problem}{}", peer.name(), last_lines(&files));
    let ports = Ports { server: ports::port()?, callee: ports::port()? };
    let _callee = Callee::start(root, &files, ports.callee, "uas.xml")?;
    rig::wait_until(&mut [], "SIPp listens", || rig::is_bound(ports.callee))?;
    let mut rig =
        peer.start((root, program), (&folder, &files), ports, plan.rate).map_err(with_logs)?;
    let mut caller = Caller::start(root, &files, ports.server, rig.edge, plan)?;
    let round = measure(peer, &mut rig, &mut caller, plan).map_err(with_logs)?;
    if let Some(file) = plan.profile.filter(|_| peer.is_rehome() && !round.parts.is_empty()) {
        let own: Vec<&Server> = rig.parts.iter().filter(|part| is_own(part)).collect();
        let profile = Profile::start(&own, file)?;
        std::thread::sleep(Duration::from_secs(plan.seconds.into()));
        println!("{}", profile.top().unwrap_or_else(|why| format!("no profile: {why}")));
    }
    Ok(round)
}

fn measure(
    peer: Peer,
    rig: &mut Rig,
    caller: &mut Caller,
    plan: &Plan<'_>,
) -> Result<Round, String> {
    let (name, rate) = (peer.name(), plan.rate);
    let from = plan.plateau + LEAD_S;
    let mut round = Round {
        peer,
        parts: Vec::new(),
        set_up_ms: [0.0; 2],
        wait_ms: None,
        copies: None,
        fault: None,
    };
    let (mut samples, mut looked, mut waits) = (Vec::new(), 0, None);
    for second in 1..=from + plan.seconds {
        let outcome = caller.after(second)?;
        let mut fault = fault_of(&outcome, plan, second);
        if plan.gives_up && second < from && second % LOOK_S == 0 {
            let since = std::mem::replace(&mut looked, caller.timed());
            fault = fault.or(queue_of(set_up_ms(&caller.times(since, looked))));
        }
        if let Some(fault) = fault.as_ref().filter(|_| plan.gives_up) {
            println!("{name:<19} {rate:>5} calls/s: not sustained after {second} s: {fault}");
            return Ok(Round { fault: Some(fault.clone()), ..round });
        }
        rig::all_alive(&mut rig.parts)?;
        round.fault = fault;
        // The question costs CPU time, so it is asked outside the seconds that count.
        if second + 1 == from {
            waits = rig.waiting.as_ref().map(Waits::of).transpose()?;
        }
        if second == from || second == from + plan.seconds {
            // Reading `/proc` takes a core for some milliseconds for each process, so the set-ups
            // of that time do not count.
            let before = caller.timed();
            let threads = rig.parts.iter().map(Server::threads).collect::<Result<_, _>>()?;
            let timed = if second == from { caller.timed() } else { before };
            samples.push(Sample { at: Instant::now(), threads, outcome, timed });
        }
    }
    let [first, last] = &samples[..] else { return Err("no second has counted".to_owned()) };
    let calls = last.outcome.successful.saturating_sub(first.outcome.successful);
    for (part, (now, before)) in rig.parts.iter().zip(last.threads.iter().zip(&first.threads)) {
        round.parts.push((part.name, now.ns_since(before) as f64 / 1e3 / calls.max(1) as f64));
    }
    round.parts.sort_by_key(|(name, _)| *name);
    if let Some((site, earlier)) = rig.waiting.as_ref().zip(waits) {
        match Waits::of(site)?.mean_ms_since(earlier) {
            Ok(mean) => round.wait_ms = Some(mean),
            Err(fault) => round.fault = round.fault.or(Some(fault)),
        }
    }
    let copies = rig.backup.as_ref().map(Backup::copies).transpose()?;
    round.copies = copies.map(|copies| copies.held);
    round.set_up_ms = set_up_ms(&caller.times(first.timed, last.timed));
    let reached = calls as f64 / (last.at - first.at).as_secs_f64();
    if reached < 0.95 * f64::from(rate) {
        round.fault.get_or_insert(format!("only {reached:.0} calls a second ended"));
    }
    let ended = last.outcome.successful;
    let lack = copies.and_then(|copies| lack_of(copies, rate, ended));
    round.fault = round.fault.or(lack).or(queue_of(round.set_up_ms));
    let line = line_of(&round, copies, ended);
    println!("{name:<19} {rate:>5} calls/s for {:>2} s: {line}", from + plan.seconds);
    Ok(round)
}

fn line_of(round: &Round, copies: Option<Copies>, ended: u64) -> String {
    let [median, p99] = round.set_up_ms;
    let mut line = format!("{:.0} us/call, set-up {median:.1} ms, p99 {p99:.1} ms", round.us());
    if let Some(Copies { held, stored }) = copies {
        line += &format!("; the backup holds {held} calls");
        line.extend(stored.map(|it| format!(", and stored {it} states and ends of {ended}")));
    }
    line.extend(round.fault.iter().map(|fault| format!("; not sustained: {fault}")));
    line
}

/// The counters at one end of the counted seconds.
struct Sample {
    at: Instant,
    threads: Vec<Threads>,
    outcome: Outcome,
    /// Bytes in the file of set-up times.
    timed: usize,
}

/// What shows, `second` seconds into a load, that its rate is too high.
fn fault_of(outcome: &Outcome, plan: &Plan<'_>, second: u32) -> Option<String> {
    let calls_in = |seconds: u32| u64::from(plan.rate) * u64::from(seconds);
    if outcome.failed > 0 {
        Some(format!("{} calls failed", outcome.failed))
    } else if outcome.retransmissions * 100 > calls_in(plan.plateau + LEAD_S + plan.seconds) {
        Some(format!("{} messages were repeated", outcome.retransmissions))
    } else if outcome.successful < calls_in(second.saturating_sub(LEAD_S)) {
        Some("calls end more than a second late".to_owned())
    } else {
        None
    }
}

fn queue_of([median, _]: [f64; 2]) -> Option<String> {
    (median > QUEUED_MS).then(|| format!("half of the set-ups took {median:.0} ms or more"))
}

/// A server that falls behind with its copies saves work, and its figure must not count.
///
/// Calls are held for a second, so `rate` of them are up. Each one that has ended has crossed
/// twice: its state, and its end.
fn lack_of(Copies { held, stored }: Copies, rate: u32, ended: u64) -> Option<String> {
    if held * 2 < u64::from(rate) {
        return Some(format!("the backup holds only {held} of {rate} calls"));
    }
    let due = 2 * ended.saturating_sub(rate.into());
    let stored = stored.filter(|stored| stored * 100 < due * 99)?;
    Some(format!("the backup has stored only {stored} of {due} states and ends"))
}

/// SIPp with an endless supply of calls, ended with this value.
struct Caller {
    child: Child,
    csv: PathBuf,
    times: PathBuf,
}

impl Caller {
    fn start(
        root: &Path,
        files: &Path,
        server: u16,
        edge: Option<SocketAddr>,
        plan: &Plan<'_>,
    ) -> Result<Self, String> {
        let ordinary = root.join("interop/sipp/uac_hold.xml");
        let ordinary = std::fs::read_to_string(&ordinary)
            .map_err(|error| format!("{}: {error}", ordinary.display()))?;
        let (csv, times) = (files.join("caller.csv"), files.join("caller.times"));
        let (rate, port) = (plan.rate, ports::port()?);
        let server = edge.unwrap_or((Ipv4Addr::LOCALHOST, server).into());
        let words = format!(
            "{server} -i 127.0.0.1 -p {port} -r {rate} -d 1000 -l {} \
             -buff_size 4194304 -trace_logs -trace_stat -fd 1",
            rate * (plan.plateau + LEAD_S + 2 * plan.seconds)
        );
        let mut sipp = load::sipp(files);
        sipp.args(words.split(' ')).arg("-stf").arg(&csv).arg("-log_file").arg(&times);
        let mut scenario = timed(&ordinary)?;
        if edge.is_some() {
            scenario = login::challenged(&scenario)?;
            sipp.args(["-s", login::NUMBER, "-auth_uri", &format!("{}@{server}", login::NUMBER)]);
            sipp.arg("-inf").arg(write(files, "users.csv", &login::fields(rate))?);
        }
        sipp.arg("-sf").arg(write(files, "caller.xml", &scenario)?);
        let child = sipp.spawn().map_err(|error| format!("sipp did not start: {error}"))?;
        Ok(Self { child, csv, times })
    }

    /// Waits for the statistics of this second. They have a line of names, and one of second 0.
    fn after(&self, second: u32) -> Result<Outcome, String> {
        let deadline = Instant::now() + SILENCE;
        let mut seen = 0;
        while Instant::now() < deadline {
            let bytes = std::fs::metadata(&self.csv).map_or(0, |file| file.len());
            if std::mem::replace(&mut seen, bytes) != bytes {
                let text = std::fs::read_to_string(&self.csv).unwrap_or_default();
                if text.ends_with('\n') && text.lines().count() >= second as usize + 2 {
                    return load::read(&self.csv);
                }
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        Err(format!("SIPp wrote no statistics for {SILENCE:?}"))
    }

    fn timed(&self) -> usize {
        std::fs::metadata(&self.times).map_or(0, |file| file.len() as usize)
    }

    fn times(&self, from: usize, to: usize) -> String {
        let text = std::fs::read_to_string(&self.times).unwrap_or_default();
        text.get(from..to).unwrap_or_default().to_owned()
    }
}

impl Drop for Caller {
    fn drop(&mut self) {
        // One that has ended already is what is wanted.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The same messages, with a line in the log for each answer. SIPp's own response times come from a
/// clock that moves in steps of 4 ms, which would hide what is to be seen.
fn timed(scenario: &str) -> Result<String, String> {
    let (invite, answer) = ("<send start_txn=\"invite\"", " rtd=\"answer\"/>");
    if !scenario.contains(invite) || !scenario.contains(answer) {
        return Err(format!("the caller's scenario lacks `{invite}` or `{answer}`"));
    }
    let before = "<nop><action><gettimeofday assign_to=\"s0,us0\"/></action></nop>";
    let after = " rtd=\"answer\"><action><gettimeofday assign_to=\"s1,us1\"/>\
                 <log message=\"[$s0] [$us0] [$s1] [$us1]\"/></action></recv>";
    Ok(scenario.replace(invite, &format!("{before}{invite}")).replace(answer, after))
}

/// The median and the 99th percentile of the lines that [`timed`] has SIPp write.
fn set_up_ms(lines: &str) -> [f64; 2] {
    let of_line = |line: &str| {
        let numbers: Vec<f64> = line.split(' ').filter_map(|word| word.parse().ok()).collect();
        let [s0, us0, s1, us1] = numbers[..] else { return None };
        Some((s1 - s0) * 1e3 + (us1 - us0) / 1e3)
    };
    let mut all: Vec<f64> = lines.lines().filter_map(of_line).collect();
    all.sort_by(f64::total_cmp);
    [50, 99].map(|share| all.get(all.len() * share / 100).copied().unwrap_or(f64::NAN))
}

/// The end of each log in the folder, which is about to be removed.
fn last_lines(files: &Path) -> String {
    let mut told = String::new();
    for file in std::fs::read_dir(files).into_iter().flatten().flatten() {
        if file.path().extension().is_some_and(|ending| ending == "log") {
            let log = std::fs::read_to_string(file.path()).unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(4)..].join("\n  ");
            told += &format!("\n{}:\n  {last}", file.file_name().display());
        }
    }
    told
}

#[cfg(test)]
mod tests;

//! What a server still carries when it is offered more than it can: Rehome beside Kamailio, each
//! with a fifth of a core, so that the load has the rest of the machine.
//!
//! The peak of a server is what it sets up when the callers wait for it, and it refuses nothing.
//! Then a fresh one is offered multiples of that by callers who do not wait. Rehome has its
//! defaults. Kamailio has no setting that follows the load, so it is given the best limit for each
//! load, which is computed from what its calls and its refusals cost.

mod callee;
mod callers;
mod deployed;
mod dialling;
mod share;
pub(super) mod text;
pub(super) mod threads;

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;

use super::register::build;
use callers::{Outcome, Pace};
use dialling::Dialling;
use share::Share;

/// Multiples of the peak, each with the goal for its goodput in percent of the peak.
const LOADS: [(u32, f64); 4] = [(1, 95.0), (2, 90.0), (5, 75.0), (10, 50.0)];
/// The goal of a deployment at each of those loads.
const DEPLOYED_GOAL: f64 = 80.0;
/// The goal for requests within calls that are answered, in percent.
const WITHIN_GOAL: f64 = 99.9;
/// The goal for 99 of 100 set-ups.
const P99_GOAL_MS: f64 = 500.0;
/// `kamailio-overload.cfg` divides a second among so many pipes.
const PIPES: f64 = 20.0;
/// Of the processor, what Kamailio's limit is to fill. If that leaves BYEs unanswered or set-ups
/// late, the second share is measured instead.
const FILLS: [f64; 2] = [0.97, 0.85];

#[derive(Args)]
pub(crate) struct Options {
    /// Seconds that count at each load; 3 s before and 3 s after them have the same load
    /// (8 s before for rehome-init).
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=120))]
    seconds: u32,
    /// Percent of one core that each server gets.
    #[arg(long, default_value_t = 20, value_parser = value_parser!(u32).range(10..=100))]
    percent: u32,
    /// Measures only these.
    #[arg(long, value_delimiter = ',', value_enum)]
    only: Vec<Contestant>,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Contestant {
    /// Rehome, with callers who hold nothing back.
    Rehome,
    /// Rehome, with callers who obey RFC 7339.
    RehomeOc,
    /// The hosts of `rehome init`, with callers who log in. The whole first host has two shares.
    RehomeInit,
    /// Kamailio with `pipelimit`.
    Kamailio,
}

impl Contestant {
    fn name(self) -> &'static str {
        match self {
            Self::Rehome => "rehome",
            Self::RehomeOc => "rehome-oc",
            Self::RehomeInit => "rehome-init",
            Self::Kamailio => "kamailio",
        }
    }
}

/// One server at one load.
struct Row {
    who: Contestant,
    times: u32,
    goal: f64,
    peak: f64,
    outcome: Outcome,
}

impl Row {
    fn percent_of_peak(&self) -> f64 {
        100.0 * self.outcome.good_per_s / self.peak
    }

    fn missed(&self) -> Vec<&'static str> {
        let Outcome { within_percent, p99_ms, emergency_percent, has_failed_over, .. } =
            self.outcome;
        let goals = [
            ("goodput", self.percent_of_peak() >= self.goal),
            ("within calls", within_percent.is_some_and(|it| it >= WITHIN_GOAL)),
            ("p99", p99_ms.is_some_and(|it| it < P99_GOAL_MS)),
            ("emergency calls", emergency_percent.is_none_or(|it| it >= 100.0)),
            ("same site", !has_failed_over),
        ];
        goals.into_iter().filter(|(_, is_met)| !is_met).map(|(name, _)| name).collect()
    }

    fn print(&self) {
        let it = &self.outcome;
        let shown = |figure: Option<f64>, digits: usize| {
            figure.map_or_else(|| "-".to_owned(), |figure| format!("{figure:.digits$}"))
        };
        let missed = self.missed();
        println!(
            "{:<11} {:>3}x {:>9.0} {:>7.0} {:>9.0} {:>8.0} {:>6.0} ({:.0}) {:>14} {:>12}  {}",
            self.who.name(),
            self.times,
            it.offered_per_s,
            it.sent_per_s,
            it.refused_per_s,
            it.good_per_s,
            self.percent_of_peak(),
            self.goal,
            shown(it.within_percent, 2),
            shown(it.p99_ms, 0),
            if missed.is_empty() { "-".to_owned() } else { missed.join(", ") },
        );
    }

    fn json(&self) -> Value {
        let (it, round) = (&self.outcome, |figure: f64| (figure * 100.0).round() / 100.0);
        json!({
            "server": self.who.name(),
            "times": self.times,
            "peak_per_s": round(self.peak),
            "offered_per_s": round(it.offered_per_s),
            "sent_per_s": round(it.sent_per_s),
            "refused_per_s": round(it.refused_per_s),
            "good_per_s": round(it.good_per_s),
            "percent_of_peak": round(self.percent_of_peak()),
            "percent_of_peak_goal": self.goal,
            "within_calls_percent": it.within_percent.map(round),
            "set_up_p99_ms": it.p99_ms.map(round),
            "emergency_calls_percent": it.emergency_percent.map(round),
            "missed": self.missed(),
        })
    }
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let share = Share::new(options.percent)?;
    let program = options.program.clone().map_or_else(|| build(root), Ok)?;
    let folder = Folder::new("bench-overload")?;
    let rig = Rig { root, folder: &folder.below("files")?, program: &program, share: &share };
    let (seconds, mut rows) = (options.seconds, Vec::new());
    let is_wanted = |who: &Contestant| options.only.is_empty() || options.only.contains(who);
    let ours: Vec<_> =
        [Contestant::Rehome, Contestant::RehomeOc].into_iter().filter(is_wanted).collect();
    if !ours.is_empty() {
        let peak = rig.peak(Setting::Rehome { refuses: false }, seconds)?.good_per_s;
        head(&format!("rehome: a peak of {peak:.0} calls/s"));
        for (who, (times, goal)) in ours.iter().flat_map(|who| LOADS.map(|load| (*who, load))) {
            let (per_s, obeys) = (peak * f64::from(times), who == Contestant::RehomeOc);
            let setting = Setting::Rehome { refuses: true };
            let outcome = rig.measure(setting, Pace::Offers { per_s, obeys }, seconds)?;
            rows.push_mut(Row { who, times, goal, peak, outcome }).print();
        }
    }
    if is_wanted(&Contestant::RehomeInit) {
        let share = Share::for_host(2 * options.percent)?;
        let rig = Rig { share: &share, ..rig };
        let peak = deployed::measure(&rig, Pace::Waits, seconds)?.good_per_s;
        head(&format!("rehome-init, with twice the share: a peak of {peak:.0} calls/s"));
        for (times, _) in LOADS {
            let pace = Pace::Offers { per_s: peak * f64::from(times), obeys: false };
            let outcome = deployed::measure(&rig, pace, seconds)?;
            let who = Contestant::RehomeInit;
            rows.push_mut(Row { who, times, goal: DEPLOYED_GOAL, peak, outcome }).print();
        }
    }
    if is_wanted(&Contestant::Kamailio) {
        let peak = rig.peak(Setting::Kamailio { per_s: 1e8 }, seconds)?.good_per_s;
        let refusals = rig.peak(Setting::Kamailio { per_s: 0.0 }, seconds.min(3))?.refused_per_s;
        head(&format!("kamailio: a peak of {peak:.0} calls/s, or {refusals:.0} refusals/s"));
        for (times, goal) in LOADS {
            let per_s = peak * f64::from(times);
            let row = |fills: f64| {
                let setting = Setting::Kamailio { per_s: limit(peak, refusals, per_s, fills) };
                let outcome =
                    rig.measure(setting, Pace::Offers { per_s, obeys: false }, seconds)?;
                Ok::<_, String>(Row { who: Contestant::Kamailio, times, goal, peak, outcome })
            };
            let bold = row(FILLS[0])?;
            let is_calm = bold.missed().iter().all(|goal| *goal == "goodput");
            rows.push_mut(if is_calm { bold } else { row(FILLS[1])? }).print();
        }
    }
    println!("\nEach server had {} % of a core. The goals are in brackets.", options.percent);
    if !options.json {
        return Ok(());
    }
    let rows: Vec<Value> = rows.iter().map(Row::json).collect();
    let all = json!({
        "bench": "overload", "percent_of_core": options.percent, "seconds": seconds, "rows": rows,
    });
    println!("{all}");
    write(&root.join("bench/results"), "overload.json", &format!("{all}\n")).map(drop)
}

fn head(peak: &str) {
    println!(
        "\n{peak}\nserver      load offered/s  sent/s refused/s   good/s   % of peak  \
         BYE % ({WITHIN_GOAL})  p99 ms ({P99_GOAL_MS})  missed"
    );
}

/// The calls a second that leave a server time to refuse the rest of what is `offered`, if it can
/// set up `calls` or make `refusals` in a second, and `fills` so much of its time.
fn limit(calls: f64, refusals: f64, offered: f64, fills: f64) -> f64 {
    (calls * (fills * refusals - offered) / (refusals - calls).max(1.0)).max(0.0)
}

#[derive(Clone, Copy)]
enum Setting {
    Rehome { refuses: bool },
    Kamailio { per_s: f64 },
}

struct Rig<'a> {
    root: &'a Path,
    folder: &'a Path,
    program: &'a Path,
    share: &'a Share,
}

impl Rig<'_> {
    fn peak(&self, setting: Setting, seconds: u32) -> Result<Outcome, String> {
        let outcome = self.measure(setting, Pace::Waits, seconds)?;
        match outcome.good_per_s + outcome.refused_per_s > 0.0 {
            true => Ok(outcome),
            false => Err("the server set up no call, so it has no peak".to_owned()),
        }
    }

    /// Starts a fresh server, and loads it.
    fn measure(&self, setting: Setting, pace: Pace, seconds: u32) -> Result<Outcome, String> {
        let callee = callee::Callee::new()?;
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, ports::port()?));
        let (name, command) = match setting {
            Setting::Rehome { refuses } => ("rehome", self.rehome(listen, callee.at, refuses, "")?),
            Setting::Kamailio { per_s } => ("kamailio", self.kamailio(listen, callee.at, per_s)?),
        };
        let log = self.folder.join("server.log");
        let mut server = Server::start_logged(name, command, &log)?;
        let outcome = callers::place(callee, listen, Dialling::Stranger, pace, seconds);
        let ended = || Err(format!("{name} has ended"));
        if server.is_alive() { outcome } else { ended() }.map_err(|problem| {
            format!("{problem}; it said:\n{}", std::fs::read_to_string(&log).unwrap_or_default())
        })
    }

    fn rehome(
        &self,
        listen: SocketAddr,
        to: SocketAddr,
        refuses: bool,
        more: &str,
    ) -> Result<Command, String> {
        let data = self.folder.join("data");
        // The first server finds none.
        let _ = std::fs::remove_dir_all(&data);
        let config = format!(
            "role = \"all\"\n[site]\nid = 1\ndata_dir = {data:?}\nsecret = \"{}\"\n\
             [sip]\nlisten = \"{listen}\"\nadvertise = \"{listen}\"\n\
             [admission]\npeers_only = false\n\
             [b2bua]\nnext_hop = \"{to}\"\n{more}",
            "5a".repeat(32),
        );
        let mut command = self.share.command(self.program);
        command.args(["serve", "--config"]).arg(write(self.folder, "site.toml", &config)?);
        // Unlike the key, this is understood or passed over by every release.
        command.env("REHOME_OVERLOAD", if refuses { "on" } else { "off" });
        Ok(command)
    }

    fn kamailio(&self, listen: SocketAddr, to: SocketAddr, per_s: f64) -> Result<Command, String> {
        let template = self.root.join("bench/peers/kamailio-overload.cfg");
        let config = std::fs::read_to_string(&template)
            .map_err(|error| format!("{}: {error}", template.display()))?
            .replace("@LISTEN@", &listen.to_string())
            .replace("@TARGET@", &to.to_string())
            .replace("@LIMIT@", &format!("{:.0}", (per_s / PIPES).max(1.0)));
        let mut command = self.share.command(Path::new("kamailio"));
        command.args(["-DD", "-E", "-m", "512", "-M", "32", "-x", "tlsf", "-X", "tlsf"]);
        command.arg("-w").arg(self.folder).arg("-Y").arg(self.folder);
        command.arg("-f").arg(write(self.folder, "kamailio.cfg", &config)?);
        Ok(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_limit_fills_the_processor_with_calls_and_refusals() {
        let calls = limit(1_000.0, 20_000.0, 5_000.0, 0.9);
        assert!((calls / 1_000.0 + (5_000.0 - calls) / 20_000.0 - 0.9).abs() < 1e-9);
        assert!(limit(1_000.0, 8_000.0, 10_000.0, 0.9) < 1.0);
    }
}

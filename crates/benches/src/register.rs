//! CPU time of a registration with a password: Rehome beside Kamailio, with the same users and the
//! same SIPp load, one after the other.
//!
//! A registration is REGISTER, 401, REGISTER with an MD5 digest, 200. Neither server keeps a
//! transaction for it, so its cost ends with the load. The servers take turns, and medians count.
//!
//! The ratio compares two registrars that keep their contacts in memory alone. Rehome is measured
//! once more with the file that a lone server writes.

mod servers;

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use serde_json::{Value, json};
use xtask::folder::{Folder, write};
use xtask::ports;
use xtask::process::Server;
use xtask::run;

use super::load;
use super::profile::Profile;

/// A registration may cost this many of Kamailio's, at the highest rate.
const RATIO_MAX: f64 = 1.5;

#[derive(Args)]
pub(crate) struct Options {
    /// Registrations a second; each rate gets fresh servers.
    #[arg(long, value_delimiter = ',', default_value = "5000",
        value_parser = value_parser!(u32).range(1..=50_000))]
    rates: Vec<u32>,
    /// How often each server is measured at each rate.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Seconds of load at each rate.
    #[arg(long, default_value_t = 10, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
    /// Users, who register in turn; after the last, the first registers again.
    #[arg(long, default_value_t = 50_000, value_parser = value_parser!(u32).range(1..=200_000))]
    users: u32,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long)]
    program: Option<PathBuf>,
    /// Runs Rehome once more under `perf`, keeps the profile in this file, and prints its top.
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// One server at one rate.
struct Figure {
    us: f64,

    is_sustained: bool,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let program = options.program.clone().map_or_else(|| build(root), Ok)?;
    let kept = Folder::new("bench-register")?;
    let folder = kept.below("files")?;
    let fields = servers::write_users(&folder, options.users)?;
    let mut rates = options.rates.clone();
    rates.sort_unstable();
    let mut rows = Vec::new();
    for &rate in &rates {
        let load = Load { root, folder: &folder, fields: &fields, rate, seconds: options.seconds };
        let (mut kamailio, mut rehome, mut with_file) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..options.rounds {
            kamailio.push(load.measure(&servers::kamailio(root, &folder)?)?);
            rehome.push(load.measure(&servers::rehome(&program, &folder, rate, false)?)?);
            with_file.push(load.measure(&servers::rehome(&program, &folder, rate, true)?)?);
        }
        rows.push((rate, [rehome, kamailio, with_file].map(Figure::median)));
        if let Some(file) = options.profile.as_ref().filter(|_| rates.last() == Some(&rate)) {
            println!("once more for the profile:");
            let server = servers::rehome(&program, &folder, rate, false)?;
            let profile = Profile::start(&[&server.0], file)?;
            load.measure(&server)?;
            drop(server);
            println!("{}", profile.top().unwrap_or_else(|why| format!("no profile: {why}")));
        }
    }
    report(root, options, &rows)
}

pub(super) fn build(root: &Path) -> Result<PathBuf, String> {
    run::cargo(root, &["build", "--profile=dist", "--quiet", "-p", "rehome"], &[])?;
    Ok(root.join("target/dist/rehome"))
}

struct Load<'a> {
    root: &'a Path,
    folder: &'a Path,
    fields: &'a Path,
    rate: u32,
    seconds: u32,
}

impl Load<'_> {
    fn measure(&self, (server, port): &(Server, u16)) -> Result<Figure, String> {
        let (name, rate, own_port) = (server.name, self.rate, ports::port()?);
        // SIPp repeats its first request until the server is up.
        if self.place((*port, own_port), 1)?.successful != 1 {
            let log = std::fs::read_to_string(self.folder.join(format!("{name}.log")));
            return Err(format!("{name} registers nobody\n{}", log.unwrap_or_default()));
        }
        let placed = u64::from(rate * self.seconds);
        let before = server.cpu_seconds()?;
        let outcome = self.place((*port, own_port), placed)?;
        let each_us = |now: f64| (now - before) * 1e6 / outcome.successful.max(1) as f64;

        let us = each_us(server.cpu_seconds()?);
        let is_sustained = outcome.successful == placed
            && outcome.retransmissions * 100 <= placed
            && outcome.rate >= 0.9 * f64::from(rate);
        println!(
            "{name:<9} {rate:>5}/s: {} of {placed} registered, {} repeated, {:.0}/s, {us:.0} us{}",
            outcome.successful,
            outcome.retransmissions,
            outcome.rate,
            if is_sustained { "" } else { "  (not sustained)" }
        );
        Ok(Figure { us, is_sustained })
    }

    fn place(&self, (server, port): (u16, u16), count: u64) -> Result<load::Outcome, String> {
        let csv = self.folder.join("phones.csv");
        drop(std::fs::remove_file(&csv));
        let (rate, timeout, domain) = (self.rate, self.seconds + 45, servers::DOMAIN);
        let words = format!(
            "127.0.0.1:{server} -i 127.0.0.1 -p {port} -r {rate} -m {count} -l {count} -auth_uri \
             {domain} -buff_size 4194304 -timeout {timeout} -default_behaviors abortunexp \
             -trace_stat"
        );
        let mut sipp = load::sipp(self.folder);
        sipp.args(words.split(' ')).arg("-stf").arg(&csv).arg("-inf").arg(self.fields);
        sipp.arg("-sf").arg(self.root.join("interop/sipp/uac_log_in.xml"));
        sipp.status().map_err(|error| format!("sipp did not start: {error}"))?;
        load::read(&csv)
    }
}

impl Figure {
    fn median(mut rounds: Vec<Self>) -> Self {
        rounds.sort_by(|one, other| one.us.total_cmp(&other.us));
        Self {
            us: rounds[rounds.len() / 2].us,
            is_sustained: rounds.iter().all(|it| it.is_sustained),
        }
    }

    fn json(&self) -> Value {
        json!({
            "us_per_registration": self.us.round(),
            "sustained": self.is_sustained,
        })
    }
}

fn report(root: &Path, options: &Options, rows: &[(u32, [Figure; 3])]) -> Result<(), String> {
    println!("\nCPU time per registration in microseconds, with {} users", options.users);
    println!("a second   kamailio   rehome   ratio (at most {RATIO_MAX})   with its file   ratio");
    let mut all = Vec::new();
    for (rate, [rehome, kamailio, with_file]) in rows {
        let (peer, own, filed) = (kamailio.us, rehome.us, with_file.us);
        let (ratio, filed_ratio) = (own / peer, filed / peer);
        println!(
            "{rate:>8} {peer:>10.0} {own:>8.0} {ratio:>21.2} {filed:>15.0} {filed_ratio:>7.2}"
        );
        all.push(json!({
            "registrations_per_s": rate,
            "rehome": rehome.json(),
            "rehome_with_file": with_file.json(),
            "kamailio": kamailio.json(),
            "ratio": (ratio * 1e3).round() / 1e3,
        }));
    }
    if options.json {
        let users = options.users;
        let all = json!({"bench": "register", "users": users, "ratio_max": RATIO_MAX, "rows": all});
        println!("{all}");
        write(&root.join("bench/results"), "register.json", &format!("{all}\n"))?;
    }
    match rows.last() {
        Some((rate, [rehome, kamailio, _])) if !rehome.is_sustained || !kamailio.is_sustained => {
            Err(format!("{rate} registrations a second were not sustained"))
        }
        Some((_, [rehome, kamailio, _])) if rehome.us > RATIO_MAX * kamailio.us => {
            Err(format!("a registration costs more than {RATIO_MAX} of Kamailio's"))
        }
        Some(_) | None => Ok(()),
    }
}

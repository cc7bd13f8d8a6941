//! The parts with an even load: resting phones, short calls, calls with full RTP, and their mix.
//! Only in the mix can phones have BLF keys.
//!
//! A server is started once and brought to its plateau. Its rounds then follow each other while the
//! load goes on. It is asked for its books only between rounds.

use std::path::Path;
use std::time::{Duration, Instant};

use xtask::process::Server;

use super::CALL_GOAL;
use super::device::{Device, Operations};
use super::duties::{Books, Evidence};
use super::figures::{Comparison, Round, percentile};
use super::kamailio::Nodes;
use super::load::{PACKET_TIME, Plan};
use super::options::{Mix, Options, Product};
use super::provider::PING_EVERY;
use super::rehome::Deployment;
use super::rig::Rig;
use super::usage::{RELAY, Reading, Used};
use crate::profile::Profile;

const HOLD: Duration = Duration::from_secs(1);
/// The probes for second flows, and the first packets of the last call, are over after this time.
const SETTLE: Duration = Duration::from_secs(2);
/// The calls that were set up while a server was asked for its books are answered after this time.
const UNDISTURBED_AFTER: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
pub(super) enum Work {
    Rest { phones: u32 },
    Calls { rate: u32 },
    Sound { calls: u32 },
    Mix(Mix),
}

impl Work {
    fn mix(self) -> Mix {
        match self {
            Self::Rest { phones } => Mix { phones, held_calls: 0, calls_per_s: 0, keys: 0 },
            Self::Calls { rate } => Mix {
                phones: Mix::PHONES_FOR_A_CALL_PER_S * rate,
                held_calls: 0,
                calls_per_s: rate,
                keys: 0,
            },
            Self::Sound { calls } => {
                Mix { phones: calls, held_calls: calls, calls_per_s: 0, keys: 0 }
            }
            Self::Mix(mix) => mix,
        }
    }

    /// Whether two cores carry both servers at once. Set-up times are never measured so.
    fn is_light(self) -> bool {
        match self {
            Self::Rest { phones } => phones <= 10_000,
            Self::Calls { .. } | Self::Mix(_) => false,
            Self::Sound { calls } => calls <= 100,
        }
    }
}

pub(super) fn measure(
    root: &Path,
    program: &Path,
    options: &Options,
    work: Work,
) -> Result<Comparison, String> {
    let products = options.only.map_or(vec![Product::Rehome, Product::Kamailio], |it| vec![it]);
    let mut comparison = Comparison::with(Product::Kamailio.name());
    for together in products.chunks(if work.is_light() { 2 } else { 1 }) {
        let start = |product: &Product| Run::start(root, program, options, *product, work);
        let runs = together.iter().map(start).collect::<Result<Vec<_>, _>>()?;
        warm_up(&runs, work, Duration::from_secs(options.plateau))?;
        let length = Duration::from_secs(options.seconds);
        for _ in 0..options.rounds {
            let rounds = std::thread::scope(|scope| {
                let threads: Vec<_> =
                    runs.iter().map(|run| scope.spawn(|| run.round(work, length))).collect();
                let rounds =
                    threads.into_iter().map(|it| it.join().expect("a round does not panic"));
                rounds.collect::<Result<Vec<_>, _>>()
            })?;
            for (product, (round, evidence)) in together.iter().zip(rounds) {
                comparison.add(product.name(), round, &evidence.missed_duties());
            }
        }
        if let Some(file) = &options.profile
            && together[0] == products[0]
        {
            let profile = Profile::start(&Vec::from_iter(&runs[0].servers), file)?;
            std::thread::sleep(length);
            println!("{}", profile.top()?);
        }
    }
    judge(&mut comparison, work);
    Ok(comparison)
}

fn warm_up(runs: &[Run], work: Work, plateau: Duration) -> Result<(), String> {
    let Mix { phones, held_calls, calls_per_s, keys } = work.mix();
    let began = Instant::now();
    for run in runs {
        let mut parties = run.rig.load.parties();
        parties.phones.switch_on(phones);
        if held_calls > 0 {
            parties.calls.begin(Plan {
                count: held_calls,
                every: PING_EVERY / held_calls,
                hold: None,
                rtp_every: PACKET_TIME,
                probe_every: None,
            });
        }
    }
    for run in runs {
        run.rig.load.require_logins()?;
        run.rig.load.require("all calls are answered", |parties| parties.calls.are_dialled())?;
        if keys > 0 {
            run.rig.load.subscribe(phones, keys)?;
        }
        if calls_per_s > 0 {
            run.rig.load.parties().calls.begin(Plan {
                count: u32::MAX,
                every: Duration::from_secs(1) / calls_per_s,
                hold: Some(HOLD),
                // Two packets each way show that the relay works; the part `sound` has their cost.
                rtp_every: HOLD / 2,
                probe_every: None,
            });
        }
    }
    let done = if keys > 0 { "registered and subscribed" } else { "registered" };
    eprintln!("{phones} phones have {done} in {:.0?}", began.elapsed());
    std::thread::sleep(if matches!(work, Work::Sound { .. }) { SETTLE } else { plateau });
    Ok(())
}

fn judge(comparison: &mut Comparison, work: Work) {
    let median = |comparison: &Comparison, name: &str| comparison.own(name).map(|it| it.median);
    match work {
        Work::Rest { phones: 0 } | Work::Sound { .. } | Work::Mix(_) => {}
        Work::Rest { phones } => {
            comparison.judge_ratio("cpu_percent", 1.0);
            for host in ["a", "b"] {
                let disk = format!("disk_kb_per_s.{host}");
                let at_most = f64::from(phones.max(5000)) / 50.0;
                comparison.judge(&format!("mean {disk}"), comparison.own_mean(&disk), at_most);
                for (name, at_most) in [("cpu_percent", 100.0), ("memory_mb", 1000.0)] {
                    let name = format!("{name}.{host}");
                    comparison.judge(&name, median(comparison, &name), at_most);
                }
            }
        }
        Work::Calls { .. } => {
            comparison.judge_ratio("call_cpu_us", CALL_GOAL);
            comparison.judge_ratio("call_cpu_without_relays_us", CALL_GOAL);
            comparison.judge(
                "set_up_p99_to_median",
                median(comparison, "set_up_p99_to_median"),
                3.0,
            );
        }
    }
}

enum Hosts {
    Rehome(Box<Deployment>),
    Kamailio(Nodes),
}

/// One server under its load.
struct Run {
    servers: Vec<Server>,
    hosts: Hosts,
    edge: usize,
    /// The disk of the hosts' files, if its operations are counted.
    device: Option<Device>,
    rig: Rig,
}

impl Run {
    fn start(
        root: &Path,
        program: &Path,
        options: &Options,
        product: Product,
        work: Work,
    ) -> Result<Self, String> {
        let edge = usize::from(options.far_edge);
        let rig = Rig::new(options, edge)?;
        eprintln!("{} starts in {}", product.name(), rig.files.display());
        let device = counted_device(work, &rig.files);
        let Mix { phones, keys, .. } = work.mix();
        let has_keys = keys > 0;
        match product {
            Product::Rehome => {
                let (hosts, servers) =
                    Deployment::start(program, &rig.network, &rig.files, phones, has_keys)?;
                Ok(Self { servers, hosts: Hosts::Rehome(Box::new(hosts)), edge, device, rig })
            }
            Product::Kamailio => {
                let (nodes, servers) =
                    Nodes::start(root, &rig.network, &rig.files, phones, has_keys)?;
                Ok(Self { servers, hosts: Hosts::Kamailio(nodes), edge, device, rig })
            }
        }
    }

    fn books(&self) -> Result<Books, String> {
        match &self.hosts {
            Hosts::Rehome(deployment) => deployment.books(&self.rig.network),
            Hosts::Kamailio(nodes) => nodes.books(self.edge),
        }
    }

    fn disk_operations(&self) -> Result<Option<Operations>, String> {
        self.device.as_ref().map(Device::operations).transpose()
    }

    fn round(&self, work: Work, length: Duration) -> Result<(Round, Evidence), String> {
        let Rig { load, network, .. } = &self.rig;
        let before = self.books()?;
        std::thread::sleep(UNDISTURBED_AFTER);
        let first = Reading::of(&self.servers)?;
        let first_link_bytes = network.link_bytes()?;
        let first_operations = self.disk_operations()?;
        load.take_tally();
        let began = Instant::now();
        std::thread::sleep(length);
        let used = Reading::of(&self.servers)?.since(&first)?;
        let link_bytes = network.link_bytes()? - first_link_bytes;
        let last_operations = self.disk_operations()?;
        let tally = load.take_tally();
        let seconds = began.elapsed().as_secs_f64();
        let right_lamps = load.parties().keys.lamps.count_right(Instant::now());
        let after = self.books()?;
        let evidence = Evidence { seconds, mix: work.mix(), tally, right_lamps, before, after };
        let mut round = figures(work, &evidence, &used, link_bytes as f64);
        if let Some(first) = first_operations
            && let Some(last) = last_operations
        {
            let Operations { writes, flushes } = last.since(first);
            round.add("whole_device_writes_per_s", writes as f64 / seconds);
            round.add("whole_device_flushes_per_s", flushes as f64 / seconds);
        }
        if work.mix().keys > 0 {
            add_figures_of_keys(&mut round, &evidence);
        }
        Ok((round, evidence))
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        // A host that is asked to stop would first hand its calls over.
        self.servers.iter().for_each(Server::kill);
    }
}

/// Only the mix counts disk operations. It never runs both servers at once, which would share them.
fn counted_device(work: Work, files: &Path) -> Option<Device> {
    if !matches!(work, Work::Mix(_)) {
        return None;
    }
    match Device::holding(files) {
        Ok(device) => Some(device),
        Err(problem) => {
            eprintln!("disk operations are not counted: {problem}");
            None
        }
    }
}

fn add_figures_of_keys(round: &mut Round, evidence: &Evidence) {
    let Evidence { seconds, tally, right_lamps, after, .. } = evidence;
    round.add("key_notifies_per_s", tally.notifies as f64 / seconds);
    round.add("key_renewals_per_s", tally.key_renewals as f64 / seconds);
    round.add("lamp_changes_per_s", tally.lamp_ms.len() as f64 / seconds);
    round.add("lamps_right", *right_lamps as f64);
    if let Some(key_copies) = after.key_copies {
        round.add("standby_key_copies", key_copies as f64);
    }
    for (name, share) in [("lamp_delay_median_ms", 0.5), ("lamp_delay_p99_ms", 0.99)] {
        if let Some(delay) = percentile(&tally.lamp_ms, share) {
            round.add(name, delay);
        }
    }
}

fn figures(work: Work, evidence: &Evidence, used: &[Used], link_bytes: f64) -> Round {
    let Evidence { seconds, tally, .. } = evidence;
    let mut round = Round::default();
    for process in used {
        let Used { host, role, .. } = process;
        let cpu_percent = 100.0 * process.cpu_s / seconds;
        round.add("cpu_percent", cpu_percent);
        if role != RELAY {
            round.add(&format!("cpu_without_relay_percent.{host}"), cpu_percent);
        }
        for (name, value) in [
            ("cpu_percent", cpu_percent),
            ("disk_kb_per_s", process.written_bytes as f64 / 1e3 / seconds),
            ("memory_mb", process.memory_bytes() as f64 / 1e6),
        ] {
            round.add(&format!("{name}.{host}"), value);
            round.add(&format!("{name}.{host}.{role}"), value);
        }
    }
    round.add("link_kb_per_s", link_bytes / 1e3 / seconds);
    round.add("pings_per_s", tally.pings.iter().sum::<u64>() as f64 / seconds);
    round.add("refreshes_per_s", tally.registrations as f64 / seconds);
    round.add("repetitions_per_s", tally.repetitions as f64 / seconds);
    round.add("standby_copies", evidence.after.copies as f64);
    let cpu_s: f64 = used.iter().map(|it| it.cpu_s).sum();
    let relays_s: f64 = used.iter().filter(|it| it.role == RELAY).map(|it| it.cpu_s).sum();
    match work {
        Work::Rest { .. } | Work::Mix(_) => {}
        Work::Calls { .. } => {
            let calls = tally.calls_ended.max(1) as f64;
            round.add("call_cpu_us", 1e6 * cpu_s / calls);
            round.add("call_cpu_without_relays_us", 1e6 * (cpu_s - relays_s) / calls);
            round.add("call_link_bytes", link_bytes / calls);
            for process in used {
                round.add("call_disk_bytes", process.written_bytes as f64 / calls);
            }
            if let [Some(median), Some(p99)] =
                [0.5, 0.99].map(|it| percentile(&tally.set_up_ms, it))
            {
                round.add("set_up_median_ms", median);
                round.add("set_up_p99_ms", p99);
                round.add("set_up_p99_to_median", p99 / median);
            }
        }
        Work::Sound { calls } => {
            round.add("call_relay_cpu_percent", 100.0 * relays_s / seconds / f64::from(calls));
        }
    }
    round
}

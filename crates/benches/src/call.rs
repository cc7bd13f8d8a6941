//! CPU time and set-up time of a call under the same SIPp load: Rehome in one process beside
//! Kamailio, and four forms of Rehome with a backup site beside Kamailio with DMQ on two nodes.
//!
//! A call is INVITE, 180, 200, ACK, one second, BYE, 200, through a B2BUA (Rehome) or a
//! transaction-stateful proxy with dialog state (Kamailio). The two servers of a pair take turns,
//! in the order A B B A, so that a machine that becomes faster or slower does so for both alike.

pub(super) mod deployment;
pub(super) mod host;
mod login;
mod peers;
mod protected;
mod report;
pub(super) mod rig;
mod round;
mod waits;

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use serde_json::Value;
use xtask::folder::write;
use xtask::install;

use super::register;
use peers::Peer;
use report::Pair;
use round::{Plan, Round};

/// Calls a second that are tried, until both servers of a pair sustain one.
const RATES: &[u32] = &[3_000, 2_500, 2_000, 1_600, 1_200, 1_000, 800, 600, 400, 200, 100];

/// How much is measured.
#[derive(Args)]
pub(crate) struct Sizes {
    /// Calls a second for kamailio and rehome; without it, the highest that both sustain.
    #[arg(long, value_parser = value_parser!(u32).range(10..=50_000))]
    rate: Option<u32>,
    /// The same for kamailio-dmq and the servers of two sites, which all get one rate.
    #[arg(long, value_name = "RATE", value_parser = value_parser!(u32).range(10..=50_000))]
    protected_rate: Option<u32>,
    /// How often each server is started and measured.
    #[arg(long, default_value_t = 2, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Seconds of load before a round counts; records linger for 64 T1, which is 32 s.
    #[arg(long, value_name = "SECONDS", default_value_t = 32,
        value_parser = value_parser!(u32).range(0..=600))]
    plateau: u32,
    /// Seconds of load that count in each round.
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u32).range(1..=600))]
    seconds: u32,
}

#[derive(Args)]
pub(crate) struct Options {
    #[command(flatten)]
    sizes: Sizes,
    /// Measures only this server; may be repeated. Such a run is not stored.
    #[arg(long, value_name = "PEER")]
    only: Vec<Peer>,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Goes on with Rehome's last round under `perf`, keeps the profile in this file, and prints
    /// its top. Of the servers of two sites only the last one's is kept, in FILE.protected if
    /// `rehome` is measured too.
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,
    /// Prints JSON beside the table, and stores it under bench/results/.
    #[arg(long)]
    json: bool,
}

/// Runs the bench and prints its table.
pub(crate) fn run(root: &Path, options: &Options) -> Result<(), String> {
    let Options { sizes, only, program, profile, json } = options;
    let program = program.clone().map_or_else(|| register::build(root), Ok)?;
    let pairs = Bench { root, program: &program, sizes }.pairs(only, profile.as_deref())?;
    print!("{}", report::table(&pairs));
    if *json {
        let all = report::json(sizes.plateau, sizes.seconds, &pairs);
        println!("\n{all}");
        if only.is_empty() && report::sustained(&pairs).is_ok() {
            write(&root.join("bench/results"), "call.json", &format!("{all}\n"))?;
        }
    }
    print!("\n{}", report::verdicts(&pairs));
    report::sustained(&pairs)
}

/// Measures all servers and prints their table; returns what `--json` stores.
pub(super) fn measure(root: &Path, program: &Path, sizes: &Sizes) -> Result<Value, String> {
    let pairs = Bench { root, program, sizes }.pairs(&[], None)?;
    print!("{}", report::table(&pairs));
    report::sustained(&pairs).map(|()| report::json(sizes.plateau, sizes.seconds, &pairs))
}

struct Bench<'a> {
    root: &'a Path,
    program: &'a Path,
    sizes: &'a Sizes,
}

impl Bench<'_> {
    fn pairs(&self, only: &[Peer], profile: Option<&Path>) -> Result<Vec<Pair>, String> {
        let is_chosen = |peer: &Peer| only.is_empty() || only.contains(peer);
        if is_chosen(&Peer::RehomeProtected) {
            install::ensure_nats(self.root)?;
        }
        if is_chosen(&Peer::RehomeDeployment) {
            install::ensure(&[install::RELAY])?;
        }
        let mut profile = profile.map(Path::to_owned);
        let mut pairs = Vec::new();
        let of_two = [
            Peer::KamailioDmq,
            Peer::RehomeProtected,
            Peer::RehomeSteady,
            Peer::RehomeAcknowledged,
            Peer::RehomeDeployment,
        ];
        for (group, rate) in [
            (&[Peer::Kamailio, Peer::Rehome][..], self.sizes.rate),
            (&of_two, self.sizes.protected_rate),
        ] {
            let peers: Vec<Peer> = group.iter().copied().filter(is_chosen).collect();
            if !peers.is_empty() {
                pairs.extend(self.pair(&peers, rate, profile.as_deref())?.split());
            }
            if let Some(file) = profile.as_mut().filter(|_| peers.contains(&Peer::Rehome)) {
                file.as_mut_os_string().push(".protected");
            }
        }
        Ok(pairs)
    }

    fn pair(
        &self,
        peers: &[Peer],
        rate: Option<u32>,
        profile: Option<&Path>,
    ) -> Result<Pair, String> {
        let profile = |nth: u32| profile.filter(|_| nth + 1 == self.sizes.rounds);
        let mut pair = match rate {
            Some(rate) => Pair { rate, rounds: Vec::new() },
            None => self.search(peers, profile(0))?,
        };
        for nth in u32::from(rate.is_none())..self.sizes.rounds {
            let mut order = peers.to_vec();
            if nth % 2 == 1 {
                order.reverse();
            }
            for peer in order {
                pair.rounds.push(self.round(peer, &self.plan(pair.rate, profile(nth)))?);
            }
        }
        Ok(pair)
    }

    /// Lowers the rate until all peers sustain a whole round, which is then their first. A rate
    /// that is too high mostly shows within seconds, so the search adds little time.
    fn search(&self, peers: &[Peer], profile: Option<&Path>) -> Result<Pair, String> {
        // A short probe of the second server spares the first a whole round that would not count.
        let mut unprobed = peers.get(1);
        'rates: for &rate in RATES {
            let plan = Plan { gives_up: true, ..self.plan(rate, profile) };
            let probe = Plan { plateau: 0, seconds: 3, profile: None, ..plan };
            if let Some(peer) = unprobed
                && self.round(*peer, &probe)?.fault.is_some()
            {
                continue;
            }
            unprobed = None;
            let mut rounds = Vec::new();
            for peer in peers {
                let round = self.round(*peer, &plan)?;
                if round.fault.is_some() {
                    continue 'rates;
                }
                rounds.push(round);
            }
            return Ok(Pair { rate, rounds });
        }
        Err("not even the lowest rate was sustained; is the machine busy?".to_owned())
    }

    fn plan<'a>(&self, rate: u32, profile: Option<&'a Path>) -> Plan<'a> {
        let Sizes { plateau, seconds, .. } = *self.sizes;
        Plan { rate, plateau, seconds, gives_up: false, profile }
    }

    fn round(&self, peer: Peer, plan: &Plan<'_>) -> Result<Round, String> {
        round::run(self.root, self.program, peer, plan)
    }
}

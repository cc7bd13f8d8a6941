//! The command line of the bench.

use std::path::PathBuf;
use std::str::FromStr;

use clap::{Args, ValueEnum, value_parser};

/// What is measured, and at which sizes.
#[derive(Args)]
pub(crate) struct Options {
    /// The parts to run.
    #[arg(long, value_delimiter = ',', default_value = "rest,calls,sound,takeover")]
    pub(super) part: Vec<Part>,
    /// Numbers of resting phones; 0 gives the cost of idle hosts.
    #[arg(long, value_delimiter = ',', default_value = "5000,50000")]
    #[arg(value_parser = value_parser!(u32).range(..=100_000))]
    pub(super) phones: Vec<u32>,
    /// Calls a second in the part `calls`.
    #[arg(long, value_delimiter = ',', default_values_t = [super::HEADLINE_RATE])]
    #[arg(value_parser = value_parser!(u32).range(5..=2000))]
    pub(super) rate: Vec<u32>,
    /// Calls with full RTP in the part `sound`.
    #[arg(long, default_value_t = 100, value_parser = value_parser!(u32).range(1..=2000))]
    pub(super) sound_calls: u32,
    /// Sizes of the part `mix`: resting phones, calls with full RTP, and short calls a second.
    ///
    /// A fourth number gives each phone so many BLF keys, which watch its next colleagues. Before
    /// the plateau, 400 keys subscribe each second.
    #[arg(long, value_delimiter = ',', default_value = "5000:250:5")]
    #[arg(value_name = "PHONES:CALLS:RATE[:KEYS]")]
    pub(super) mix: Vec<Mix>,
    /// Phones that are registered when a host dies.
    #[arg(long, default_value_t = 20_000, value_parser = value_parser!(u32).range(100..=100_000))]
    pub(super) takeover_phones: u32,
    /// Calls that are up when a host dies.
    #[arg(long, default_value_t = 2000, value_parser = value_parser!(u32).range(1..=20_000))]
    pub(super) takeover_calls: u32,
    /// The hosts that die, each in rounds of its own.
    #[arg(long, value_delimiter = ',', default_value = "site,relay")]
    pub(super) kill: Vec<Victim>,
    /// Rounds of each figure.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u32).range(1..=20))]
    pub(super) rounds: u32,
    /// Length of a round, except in a takeover.
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u64).range(1..=3600))]
    pub(super) seconds: u64,
    /// Seconds of load before the first round of `rest`, `calls` and `mix`. Records
    /// linger for 32 s.
    #[arg(long, default_value_t = 34, value_parser = value_parser!(u64).range(2..=3600))]
    pub(super) plateau: u64,
    /// Measures one server without the other.
    #[arg(long)]
    pub(super) only: Option<Product>,
    /// Phones and the carrier use host b, whose site is the standby, except in a takeover.
    #[arg(long)]
    pub(super) far_edge: bool,
    /// An existing build of `rehome`, which is measured instead of a new one.
    #[arg(long, value_name = "FILE")]
    pub(super) program: Option<PathBuf>,
    /// An earlier build, whose takeovers take turns with those of the program.
    #[arg(long, value_name = "FILE")]
    pub(super) before: Option<PathBuf>,
    /// Fewer rounds for the earlier build.
    #[arg(long, requires = "before")]
    pub(super) before_rounds: Option<u32>,
    /// Records Rehome, or the server of `--only`, with `perf` in one more round of each part.
    #[arg(long, value_name = "FILE")]
    pub(super) profile: Option<PathBuf>,
    /// Keeps the servers' files and logs in this folder, in place of a temporary one.
    #[arg(long, value_name = "FOLDER")]
    pub(super) keep: Option<PathBuf>,
    /// Prints JSON beside the tables, and stores each part under bench/results/ when it ends.
    #[arg(long)]
    pub(super) json: bool,
}

impl Options {
    /// Whether any part that is asked for has phones with BLF keys.
    pub(super) fn has_keys(&self) -> bool {
        self.part.contains(&Part::Mix) && self.mix.iter().any(|mix| mix.keys > 0)
    }
}

/// An even load.
#[derive(Clone, Copy)]
pub(super) struct Mix {
    pub(super) phones: u32,
    /// Calls that go on, with full RTP.
    pub(super) held_calls: u32,
    /// Calls of one second.
    pub(super) calls_per_s: u32,
    /// The BLF keys of each phone.
    pub(super) keys: u32,
}

impl Mix {
    /// With so many phones each user stays below the default bound of 20 calls a minute.
    pub(super) const PHONES_FOR_A_CALL_PER_S: u32 = 4;

    /// The title of its table, and its key in the stored results.
    pub(super) fn name(self) -> String {
        let Self { phones, held_calls, calls_per_s, keys } = self;
        if keys == 0 {
            return format!("mix_{phones}_{held_calls}_{calls_per_s}");
        }
        format!("mix_{phones}_{held_calls}_{calls_per_s}_{keys}")
    }
}

impl FromStr for Mix {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let numbers: Result<Vec<u32>, _> = text.split(':').map(str::parse).collect();
        let mix = match numbers.as_deref() {
            Ok(&[phones, held_calls, calls_per_s]) => {
                Self { phones, held_calls, calls_per_s, keys: 0 }
            }
            Ok(&[phones, held_calls, calls_per_s, keys]) => {
                Self { phones, held_calls, calls_per_s, keys }
            }
            _ => return Err("give three or four numbers, such as 5000:250:5 or 5000:250:5:10"),
        };
        let Self { phones, held_calls, calls_per_s, keys } = mix;
        if phones > 100_000 {
            return Err("the bench has at most 100000 phones");
        }
        if held_calls > phones || calls_per_s > phones / Self::PHONES_FOR_A_CALL_PER_S {
            return Err("give a phone for each call with RTP, and four for each call a second");
        }
        if keys > 100 {
            return Err("a phone has at most 100 keys");
        }
        if keys > 0 && keys >= phones {
            return Err("give more phones than keys, because each key watches another phone");
        }
        Ok(mix)
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Part {
    /// Phones that only refresh their registrations and answer pings.
    Rest,
    /// Calls of one second between phones and a carrier.
    Calls,
    /// Calls that go on, with 50 packets of RTP a second each way.
    Sound,
    /// The three at once, to size hosts; `--mix` can give the phones BLF keys.
    Mix,
    /// The death of a host under phones and calls.
    Takeover,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Product {
    Rehome,
    Kamailio,
}

impl Product {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Rehome => "rehome",
            Self::Kamailio => "kamailio",
        }
    }
}

#[derive(Clone, Copy, ValueEnum)]
pub(super) enum Victim {
    /// Host a, whose site runs the calls.
    Site,
    /// Host b, whose relay carries their sound.
    Relay,
}

impl Victim {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Site => "site",
            Self::Relay => "relay",
        }
    }

    /// The index of the host that is killed.
    pub(super) fn host(self) -> usize {
        match self {
            Self::Site => 0,
            Self::Relay => 1,
        }
    }
}

//! A deployment with its faults, and the name that says all of it.
//!
//! In `listener/b.line.cut@0+40,a.site.dies@2.5+0`, the line of host b is cut for 40 s, and the
//! site's process at host a crashes 2.5 s after that has begun.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::parties::CARRIERS;
use super::plan::{Part, Shape, Unit};

/// The times in a name count from here: the hosts have found each other, and calls stand.
pub(super) const FAULTS_FROM: Duration = Duration::from_secs(12);
/// A fault of this length outlasts a transaction, and the service's patience with a hung child.
pub(super) const LONG: Duration = Duration::from_secs(40);
/// A name has no time above this.
const TIME_MAX: Duration = Duration::from_hours(24);

/// What happens to a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Harm {
    /// A host loses its power. A process is killed, and ends at once whenever it is started.
    Dies,
    /// A host or a disk stands still. A process does so until it is replaced.
    Hangs,
    /// No packet passes a line, a link or a path. For a host, none passes any of them.
    Cut,
    /// Only the packets towards the host are lost.
    Deaf,
    /// Only the packets from the host are lost.
    Mute,
    /// All packets are lost for 0.6 s of each second.
    Stutters,
    /// The line fails behind the router, so the BGP session stands.
    Blackhole,
    /// A fifth of the packets is lost in each direction.
    Lossy,
    /// The operator stops a service in order, and starts it when the episode ends.
    Stops,
    /// The disk refuses to write.
    Full,
    /// All processes of a host stand still for 1.2 s, and then run for 0.8 s.
    Starves,
    /// The witness has died before the calls began, which the judge does not count as a fault.
    Away,
    /// No phone sends the response to an edge's OPTIONS to the `maddr` of its Via. The judge does
    /// not count that as a fault either.
    IgnoreMaddr,
    /// A host loses its power, and its disk goes back to what it was before the first fault.
    Reverts,
    /// The wall clock of a host is an hour ahead or behind, which the judge counts as no fault.
    Ahead,
    Behind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fault {
    pub(super) unit: Unit,
    pub(super) harm: Harm,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Episode {
    pub(super) fault: Fault,
    /// The time from [`FAULTS_FROM`] to the beginning.
    pub(super) after: Duration,
    pub(super) lasts: Duration,
}

/// A deployment and its faults. It is printed as its name, and parsed from that.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    pub(super) shape: Shape,
    pub(super) episodes: Vec<Episode>,
}

/// Why a text names no scenario.
#[derive(Debug, PartialEq, Eq)]
pub enum BadName {
    /// The text does not begin with a deployment.
    Shape,
    /// The deployment has no such fault.
    Fault {
        /// What the text has.
        word: String,
        /// The faults that the deployment has.
        known: Vec<String>,
    },
    /// The times of a fault cannot be read.
    Times(String),
}

impl Harm {
    fn name(self) -> &'static str {
        match self {
            Self::Dies => "dies",
            Self::Hangs => "hangs",
            Self::Cut => "cut",
            Self::Deaf => "deaf",
            Self::Mute => "mute",
            Self::Stutters => "stutters",
            Self::Blackhole => "blackhole",
            Self::Lossy => "lossy",
            Self::Stops => "stops",
            Self::Full => "full",
            Self::Starves => "starves",
            Self::Away => "away",
            Self::IgnoreMaddr => "ignore-maddr",
            Self::Reverts => "reverts",
            Self::Ahead => "ahead",
            Self::Behind => "behind",
        }
    }
}

impl Fault {
    pub(super) const WITNESS_AWAY: Self =
        Self { unit: Unit { host: 2, part: Part::Host }, harm: Harm::Away };

    pub(super) const NO_MADDR: Self =
        Self { unit: Unit { host: 0, part: Part::ToPhones }, harm: Harm::IgnoreMaddr };

    /// Every fault of a whole part of a host.
    pub(super) fn all(shape: Shape) -> Vec<Self> {
        let plan = shape.plan();
        let mut all = Vec::new();
        for &unit in &plan.units {
            let has_router = plan.hosts[unit.host].has_bird;
            let harms: &[Harm] = match unit.part {
                Part::Host if plan.hosts[unit.host].has_relay => {
                    &[Harm::Dies, Harm::Hangs, Harm::Cut]
                }
                Part::Line if has_router => &[Harm::Cut, Harm::Blackhole, Harm::Lossy],
                Part::Line | Part::Link => &[Harm::Cut, Harm::Lossy],
                Part::Disk => &[Harm::Hangs, Harm::Full],
                _ => &[Harm::Dies, Harm::Hangs],
            };
            all.extend(harms.iter().map(|&harm| Self { unit, harm }));
        }
        all
    }

    /// Every fault of one path, and the faults of lines and links that hit one direction or come in
    /// bursts. The simulated etcd and NATS know no paths, so a large site has none of these.
    pub(super) fn of_paths(shape: Shape) -> Vec<Self> {
        const PARTIAL: [Harm; 3] = [Harm::Deaf, Harm::Mute, Harm::Stutters];
        let mut all = Vec::new();
        if shape == Shape::Large {
            return all;
        }
        let hosts = &shape.plan().hosts;
        for (host, preview) in hosts.iter().enumerate() {
            let mut add = |part: Part, harms: &[Harm]| {
                all.extend(harms.iter().map(|&harm| Self { unit: part.at(host), harm }));
            };
            add(Part::Line, &PARTIAL);
            add(Part::Link, &PARTIAL);
            let mut paths: Vec<Part> = (host + 1..hosts.len()).map(Part::ToHost).collect();
            paths.push(Part::ToHosts);
            if preview.has_relay {
                paths.extend((0..CARRIERS.len()).map(Part::ToCarrier));
                paths.extend([Part::ToCarriers, Part::ToPhones]);
            }
            for path in paths {
                add(path, &[Harm::Cut, Harm::Lossy]);
                add(path, &PARTIAL);
            }
            if preview.configs.contains_key(Part::Edge.name()) {
                add(Part::SipPort, &[Harm::Deaf]);
                add(Part::Cpu, &[Harm::Starves]);
            }
        }
        all
    }

    /// The orderly stops of the services beside the relays.
    pub(super) fn stops(shape: Shape) -> Vec<Self> {
        let relays = shape.plan().units.iter().filter(|unit| unit.part == Part::Relay);
        relays.map(|it| Self { unit: Part::Service.at(it.host), harm: Harm::Stops }).collect()
    }

    /// The snapshots and wrong clocks of the two hosts with an edge. The simulated etcd has no
    /// disk of its own, so a large site has none of these.
    pub(super) fn of_time(shape: Shape) -> Vec<Self> {
        let mut all = Vec::new();
        if shape == Shape::Large {
            return all;
        }
        for host in 0..2 {
            for harm in [Harm::Reverts, Harm::Ahead, Harm::Behind] {
                all.push(Self { unit: Part::Host.at(host), harm });
            }
        }
        all
    }

    pub(super) fn during(self, after: Duration, lasts: Duration) -> Episode {
        Episode { fault: self, after, lasts }
    }
}

impl Episode {
    pub(super) fn begins_at(&self) -> Duration {
        FAULTS_FROM + self.after
    }

    pub(super) fn ends_at(&self) -> Duration {
        self.begins_at() + self.lasts
    }

    fn parse(text: &str, faults: &[Fault]) -> Result<Self, BadName> {
        let word = text.split('@').next().unwrap_or(text);
        let Some(fault) = faults.iter().find(|fault| fault.to_string() == word) else {
            let known = faults.iter().map(Fault::to_string).collect();
            return Err(BadName::Fault { word: word.into(), known });
        };
        let Some((_, times)) = text.split_once('@') else {
            return Ok(fault.during(Duration::ZERO, LONG));
        };
        let seconds = |text: &str| {
            let time = Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
            (time <= TIME_MAX).then_some(time)
        };
        let read = |(after, lasts)| Some(fault.during(seconds(after)?, seconds(lasts)?));
        times.split_once('+').and_then(read).ok_or_else(|| BadName::Times(times.into()))
    }
}

impl Scenario {
    pub(super) fn has(&self, fault: Fault) -> bool {
        self.episodes.iter().any(|episode| episode.fault == fault)
    }

    /// When the last fault is over.
    pub(super) fn mended_at(&self) -> Duration {
        self.episodes.iter().map(Episode::ends_at).max().unwrap_or(FAULTS_FROM)
    }
}

impl FromStr for Scenario {
    type Err = BadName;

    fn from_str(name: &str) -> Result<Self, BadName> {
        let (shape, episodes) = name.split_once('/').ok_or(BadName::Shape)?;
        let shape = Shape::ALL.into_iter().find(|it| it.name() == shape).ok_or(BadName::Shape)?;
        let mut faults = Fault::all(shape);
        faults.extend(Fault::stops(shape));
        faults.extend(Fault::of_paths(shape));
        faults.extend(Fault::of_time(shape));
        faults.extend([Fault::WITNESS_AWAY, Fault::NO_MADDR]);
        let episodes = episodes.split_terminator(',').map(|text| Episode::parse(text, &faults));
        Ok(Self { shape, episodes: episodes.collect::<Result<_, _>>()? })
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.unit, self.harm.name())
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |time: Duration| time.as_millis() as f64 / 1_000.0;
        let name =
            |it: &Episode| format!("{}@{}+{}", it.fault, seconds(it.after), seconds(it.lasts));
        let names: Vec<String> = self.episodes.iter().map(name).collect();
        write!(f, "{}/{}", self.shape.name(), names.join(","))
    }
}

impl fmt::Display for BadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Shape => {
                write!(
                    f,
                    "a scenario begins with one of {}/",
                    Shape::ALL.map(Shape::name).join("/, ")
                )
            }
            Self::Fault { word, known } => {
                write!(f, "there is no fault `{word}`; there are {}", known.join(", "))
            }
            Self::Times(times) => {
                write!(f, "`{times}` is no beginning and length in seconds, such as 2.5+40")
            }
        }
    }
}

impl std::error::Error for BadName {}

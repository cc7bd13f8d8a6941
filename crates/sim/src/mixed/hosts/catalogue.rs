//! Which scenarios are played: lists that leave no fault out, and sequences that a seed draws.

use std::time::Duration;

use super::plan::{Part, Shape};
use super::scenario::{Episode, Fault, Harm, LONG, Scenario};
use crate::rng::Rng;

/// A fault of this length ends just after a failover.
const HICCUP: Duration = Duration::from_secs(2);
/// A fault of this length outlasts a failover and the move of an address, but no transaction.
const REROUTING: Duration = Duration::from_secs(6);
/// The second fault of a pair follows the first after one of these times. They lie around the
/// timers of pings, BFD, the failover, broken links and the return of calls.
const OFFSETS_MS: [u64; 8] = [0, 300, 900, 1_400, 1_700, 3_200, 6_000, 10_000];
/// For how long a flapping part is down, and then up.
const FLAPS_MS: [(u64, u64); 2] = [(700, 1_300), (3_000, 5_000)];
const FLAPS: u32 = 4;
/// The hosts have dealt with a fault by this time.
const REBOOT_AFTER: Duration = Duration::from_secs(8);

/// An enumeration of scenarios, for each deployment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum List {
    /// Each fault alone, briefly and for long.
    Singles,
    /// Each fault again and again, quickly and slowly.
    Flaps,
    /// Each fault at both hosts with an edge at once, briefly and for long.
    Twins,
    /// Each two faults of different parts.
    Pairs,
    /// Each fault, while a host with an edge reboots and forgets what it has observed.
    Reboots,
    /// The same as `Singles` for the deployments without BGP, which the lists above leave out.
    RentedSingles,
    /// The same as `Pairs` for those.
    RentedPairs,
    /// Each service beside a relay is restarted in order, and stopped for long, in all deployments.
    Stops,
    /// Each single fault, in the deployment with further relays.
    GrownSingles,
    /// Each fault of one path, for 6 s and for long, with DNS, a floating address and BGP.
    Paths,
    /// Each lasting fault of a part or a path of those deployments, while the witness is away.
    NoWitness,
    /// A disk goes back or a clock is wrong, in those deployments. Then a host dies, to show that
    /// its calls have a copy.
    GoingBack,
    /// Each single fault and each fault of a path, with only TLS. With a moving address, those of
    /// the paths to the parties are left out, because only its holder has connections.
    Tls,
    /// Each cut between the hosts, briefly and for long, with each kind of address and transport.
    /// No phone honours `maddr`.
    Partitions,
}

impl List {
    /// Each list with its name on the command line.
    pub const ALL: [(Self, &str); 14] = [
        (Self::Singles, "singles"),
        (Self::Flaps, "flaps"),
        (Self::Twins, "twins"),
        (Self::Pairs, "pairs"),
        (Self::Reboots, "reboots"),
        (Self::RentedSingles, "rented-singles"),
        (Self::RentedPairs, "rented-pairs"),
        (Self::Stops, "stops"),
        (Self::GrownSingles, "grown-singles"),
        (Self::Paths, "paths"),
        (Self::NoWitness, "no-witness"),
        (Self::GoingBack, "going-back"),
        (Self::Tls, "tls"),
        (Self::Partitions, "partitions"),
    ];

    /// The scenarios. Each pair has another order or offset in each of 16 successive seeds.
    #[must_use]
    pub fn scenarios(self, seed: u64) -> Vec<Scenario> {
        let mut all = Vec::new();
        let is_rented = matches!(self, Self::RentedSingles | Self::RentedPairs);
        let is_listed = |shape: &Shape| match self {
            Self::Stops => !shape.is_tls() || shape.has_two_addresses(),
            Self::Tls => shape.is_tls(),
            Self::Partitions => !matches!(shape, Shape::Large | Shape::Grown),
            Self::Paths | Self::NoWitness | Self::GoingBack => {
                matches!(shape, Shape::Listener | Shape::Dns | Shape::Floating)
            }
            Self::GrownSingles => *shape == Shape::Grown,
            _ => *shape != Shape::Grown && !shape.is_tls() && shape.has_bgp() != is_rented,
        };
        for shape in Shape::ALL.into_iter().filter(is_listed) {
            let faults = Fault::all(shape);
            let stories: Vec<Vec<Episode>> = match self {
                Self::Singles | Self::RentedSingles | Self::GrownSingles => {
                    faults.iter().flat_map(|it| alone(*it)).map(|it| vec![it]).collect()
                }
                Self::Stops => {
                    Fault::stops(shape).into_iter().flat_map(alone).map(|it| vec![it]).collect()
                }
                Self::Paths => Fault::of_paths(shape).into_iter().flat_map(on_path).collect(),
                Self::Tls => on_tls(shape, &faults),
                Self::Partitions => partitions(shape),
                Self::NoWitness => without_witness(&[faults, Fault::of_paths(shape)].concat()),
                Self::GoingBack => Fault::of_time(shape).into_iter().flat_map(going_back).collect(),
                Self::Flaps => faults.iter().flat_map(|fault| flapping(*fault)).collect(),
                Self::Twins => twins(&faults),
                Self::Pairs | Self::RentedPairs => pairs(&faults, seed),
                Self::Reboots => faults.iter().flat_map(|fault| reboots(*fault)).collect(),
            };
            all.extend(stories.into_iter().map(|episodes| Scenario { shape, episodes }));
        }
        all
    }
}

fn alone(fault: Fault) -> [Episode; 2] {
    let is_crash = fault.harm == Harm::Dies && fault.unit.part.is_process();
    let brief = if is_crash || fault.harm == Harm::Stops { Duration::ZERO } else { HICCUP };
    [brief, LONG].map(|lasts| fault.during(Duration::ZERO, lasts))
}

fn on_path(fault: Fault) -> [Vec<Episode>; 2] {
    [REROUTING, LONG].map(|lasts| vec![fault.during(Duration::ZERO, lasts)])
}

fn on_tls(shape: Shape, faults: &[Fault]) -> Vec<Vec<Episode>> {
    let singles = faults.iter().flat_map(|it| alone(*it)).map(|it| vec![it]);
    let is_compared = |fault: &Fault| {
        let leads_to_parties =
            matches!(fault.unit.part, Part::ToCarrier(_) | Part::ToCarriers | Part::ToPhones);
        shape.has_two_addresses() || !leads_to_parties
    };
    singles
        .chain(Fault::of_paths(shape).into_iter().filter(is_compared).flat_map(on_path))
        .collect()
}

fn partitions(shape: Shape) -> Vec<Vec<Episode>> {
    let mut all = Vec::new();
    for fault in Fault::of_paths(shape) {
        let parts_hosts = matches!(fault.unit.part, Part::ToHost(_) | Part::ToHosts);
        if parts_hosts && matches!(fault.harm, Harm::Cut | Harm::Deaf | Harm::Mute) {
            for lasts in [HICCUP, LONG] {
                all.push(
                    [Fault::NO_MADDR, fault].map(|it| it.during(Duration::ZERO, lasts)).into(),
                );
            }
        }
    }
    all
}

fn without_witness(faults: &[Fault]) -> Vec<Vec<Episode>> {
    let witness = Fault::WITNESS_AWAY.unit.host;
    let mut all = Vec::new();
    for fault in faults {
        // The paths to all hosts are now those between the two edges.
        let part = fault.unit.part;
        if fault.unit.host != witness && part != Part::ToHost(witness) && part != Part::ToHosts {
            all.push(
                [Fault::WITNESS_AWAY, *fault].map(|it| it.during(Duration::ZERO, LONG)).into(),
            );
        }
    }
    all
}

fn going_back(fault: Fault) -> Vec<Vec<Episode>> {
    let at = Duration::from_secs;
    let host = fault.unit.host;
    let death = |host| Fault { unit: Part::Host.at(host), harm: Harm::Dies };
    let mut all = Vec::from(alone(fault).map(|episode| vec![episode]));
    if fault.harm != Harm::Reverts {
        for dying in 0..2 {
            all.push(vec![fault.during(at(0), LONG), death(dying).during(at(10), at(10))]);
        }
        return all;
    }
    // The snapshot lacks two starts of the site.
    let crash = Fault { unit: Part::Site.at(host), harm: Harm::Dies };
    let mut story = vec![crash.during(at(0), at(0)), crash.during(at(15), at(0))];
    story.push(fault.during(at(30), HICCUP));
    // The host starts among the others, or alone with a right clock or with a wrong one.
    let cut = Fault { unit: Part::Link.at(host), harm: Harm::Cut }.during(at(30), at(50));
    let late = Fault { harm: Harm::Behind, ..fault }.during(at(30), at(50));
    for more in [&[][..], &[cut], &[cut, late]] {
        for dying in 0..2 {
            all.push([&story, more, &[death(dying).during(at(130), at(10))]].concat());
        }
    }
    all
}

fn flapping(fault: Fault) -> [Vec<Episode>; 2] {
    FLAPS_MS.map(|(down_ms, up_ms)| {
        let period = Duration::from_millis(down_ms + up_ms);
        (0..FLAPS).map(|nth| fault.during(nth * period, Duration::from_millis(down_ms))).collect()
    })
}

fn reboots(fault: Fault) -> [Vec<Episode>; 2] {
    [0, 1].map(|host| {
        let power = Fault { unit: Part::Host.at(host), harm: Harm::Dies };
        vec![fault.during(Duration::ZERO, LONG), power.during(REBOOT_AFTER, HICCUP)]
    })
}

fn twins(faults: &[Fault]) -> Vec<Vec<Episode>> {
    let mut all = Vec::new();
    for at_b in faults.iter().filter(|fault| fault.unit.host == 1) {
        let at_a = Fault { unit: at_b.unit.part.at(0), ..*at_b };
        all.extend(alone(*at_b).map(|episode| vec![Episode { fault: at_a, ..episode }, episode]));
    }
    all
}

fn pairs(faults: &[Fault], seed: u64) -> Vec<Vec<Episode>> {
    let mut all = Vec::new();
    let mut rng = Rng::new(0);
    for (index, one) in faults.iter().enumerate() {
        for other in faults[..index].iter().filter(|other| other.unit != one.unit) {
            let turn = rng.next().wrapping_add(seed) as usize;
            let [first, second] = if turn.is_multiple_of(2) { [one, other] } else { [other, one] };
            let offset = Duration::from_millis(OFFSETS_MS[turn / 2 % OFFSETS_MS.len()]);
            // Either fault may be the one that is mended first.
            let lasts = LONG - Duration::from_secs(5);
            all.push(vec![first.during(Duration::ZERO, LONG), second.during(offset, lasts)]);
        }
    }
    all
}

impl Scenario {
    /// The deployment and the sequence of faults of a seed. At most two faults hold at once.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let mut rng = Rng::new(seed).fork();
        let shape =
            if rng.chance(150) { Shape::Large } else { rng.pick(&[Shape::Plain, Shape::Listener]) };
        let faults = Fault::all(shape);
        let mut episodes = Vec::new();
        let mut after = Duration::ZERO;
        let mut earlier_ones_end = Duration::ZERO;
        for _ in 0..rng.pick(&[1, 2, 2, 3]) {
            let longest_ms = rng.pick(&[1_500, 4_000, 4_000, 12_000, 12_000, 45_000]);
            let lasts = Duration::from_millis(rng.below(longest_ms));
            episodes.push(rng.pick(&faults).during(after, lasts));
            let end = after + lasts;
            let from = if rng.chance(300) { after } else { end };
            let longest_ms = rng.pick(&[2_000, 8_000, 8_000, 35_000]);
            after = from.max(earlier_ones_end) + Duration::from_millis(rng.below(longest_ms));
            earlier_ones_end = earlier_ones_end.max(end);
        }
        Self { shape, episodes }
    }
}

//! The faults of one run, drawn before it begins, so that phones can act at the worst moments.

use std::fmt;
use std::time::Duration;

use super::layout::{Front, Layout, Place};
use crate::rng::Rng;

/// The sites have found each other, and phones begin.
pub(super) const OPENING: Duration = Duration::from_secs(6);
/// A fault of this length is never mended.
pub(super) const FOR_GOOD: Duration = Duration::from_secs(1 << 30);

#[derive(Clone, Debug)]
pub(super) enum Fault {
    /// The processes are killed. They start again with their disks.
    Dead(Vec<Place>),
    Paused(Place),
    /// Nothing gets from the first of each pair to the second.
    Cut(Vec<(Place, Place)>),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |all: Vec<String>| all.join(", ");
        match self {
            Self::Dead(all) => {
                write!(f, "dead: {}", list(all.iter().map(Place::to_string).collect()))
            }
            Self::Paused(place) => write!(f, "paused: {place}"),
            Self::Cut(all) => {
                let ways = all.iter().filter_map(|&(a, b)| match all.contains(&(b, a)) {
                    true => (a < b).then(|| format!("{a} <> {b}")),
                    false => Some(format!("{a} > {b}")),
                });
                write!(f, "cut: {}", list(ways.collect()))
            }
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Episode {
    pub(super) fault: Fault,
    pub(super) from: Duration,
    pub(super) until: Duration,
}

#[derive(Debug)]
pub(super) struct Script {
    /// The kind of sequence, for the report.
    pub(super) story: &'static str,
    pub(super) episodes: Vec<Episode>,
    /// Phones begin nothing after this, and hang up.
    pub(super) closing: Duration,
}

impl Script {
    pub(super) fn draw(rng: &mut Rng, layout: &Layout) -> Self {
        let mut writer = Writer::new(rng, layout);
        let story = writer.story();
        let tail = writer.rng.pick(&[20, 20, 50, 75]);
        writer.finish(story, Duration::from_secs(tail))
    }

    /// An hour of links that come and go, and of machines that are busy. Nothing dies.
    pub(super) fn flapping(rng: &mut Rng, layout: &Layout) -> Self {
        let mut writer = Writer::new(rng, layout);
        while writer.at < Duration::from_secs(3_600) {
            let fault = match writer.rng.chance(500) {
                true => Fault::Paused(writer.rng.pick(&layout.processes())),
                false => writer.cut(),
            };
            let longest = writer.rng.pick(&[300, 300, 300, 1_000, 1_000, 4_000]);
            for _ in 0..=writer.rng.below(4) {
                let lasts = writer.ms(100, longest);
                writer.then(fault.clone(), lasts);
                writer.wait(200, 5_000);
            }
            writer.wait(5_000, 90_000);
        }
        writer.finish("flapping", Duration::from_secs(20))
    }

    /// A time at which a phone does something: mostly close to the beginning or end of a fault.
    pub(super) fn moment(&self, rng: &mut Rng) -> Duration {
        let episode = &self.episodes[rng.below(self.episodes.len() as u64) as usize];
        let is_end = episode.until < self.closing && rng.chance(300);
        let edge = if is_end { episode.until } else { episode.from };
        let at = match rng.below(6) {
            0 => edge.saturating_sub(rng.between_us(0, 1_500_000)),
            1 => edge + rng.between_us(0, 100_000),
            2 => edge + rng.between_us(0, 2_500_000),
            3 => edge + rng.between_us(0, 20_000_000),
            _ => rng.between_us(0, self.closing.as_micros() as u64),
        };
        at.clamp(OPENING, self.closing)
    }

    /// A time before the first fault.
    pub(super) fn early(rng: &mut Rng) -> Duration {
        OPENING + rng.between_us(0, 3_000_000)
    }
}

struct Writer<'a> {
    rng: &'a mut Rng,
    layout: &'a Layout,
    at: Duration,
    episodes: Vec<Episode>,
}

impl<'a> Writer<'a> {
    fn new(rng: &'a mut Rng, layout: &'a Layout) -> Self {
        let at = OPENING + rng.between_us(6_000_000, 20_000_000);
        Self { rng, layout, at, episodes: Vec::new() }
    }

    fn finish(self, story: &'static str, tail: Duration) -> Script {
        let edges = self.episodes.iter().flat_map(|episode| [episode.from, episode.until]);
        let last = edges.filter(|at| *at < FOR_GOOD).max().unwrap_or(OPENING);
        Script { story, episodes: self.episodes, closing: last.max(self.at) + tail }
    }

    fn story(&mut self) -> &'static str {
        let one = self.site();
        let other = self.layout.backup_of(one);
        match self.rng.below(12) {
            0..=3 => {
                let (fault, lasts) = (self.any(), self.length());
                self.then(fault, lasts);
                "one fault"
            }
            4 => {
                for _ in 0..3 {
                    let lasts = self.ms(400, 1_000);
                    self.then(Fault::Paused(Place::Site(one)), lasts);
                    self.wait(2_000, 6_000);
                }
                "short pauses"
            }
            5 => {
                let lasts = self.ms(20_000, 100_000);
                self.then(Fault::Paused(Place::Site(one)), lasts);
                "a frozen site goes on"
            }
            6 => {
                self.reboot(other, 500, 10_000);
                self.wait(3_000, 70_000);
                let fault = self.disaster(one);
                self.beside(fault, FOR_GOOD);
                "the standby is rebooted, then the active site dies"
            }
            7 => {
                let fault = self.disaster(one);
                self.beside(fault, FOR_GOOD);
                self.wait(3_000, 20_000);
                self.reboot(other, 200, 5_000);
                self.wait(45_000, 50_000);
                "the survivor is restarted"
            }
            8 => {
                self.reboot(one, 500, 15_000);
                for _ in 0..=self.rng.below(3) {
                    self.wait(20, 1_500);
                    let victim = if self.rng.chance(750) { one } else { other };
                    self.reboot(victim, 100, 4_000);
                }
                "restarts during a refill"
            }
            9 => {
                let (fault, lasts) = (self.disaster(one), self.ms(3_000, 30_000));
                self.then(fault, lasts);
                self.wait(8_000, 100_000);
                let victim = self.rng.pick(&[one, other]);
                let fault = self.disaster(victim);
                self.beside(fault, FOR_GOOD);
                "a second disaster"
            }
            _ => {
                for _ in 0..2 + self.rng.below(2) {
                    let (fault, lasts) = (self.any(), self.length());
                    self.beside(fault, lasts);
                    self.wait(0, 30_000);
                }
                "faults that overlap"
            }
        }
    }

    /// The first site more often, because it is active in every layout.
    fn site(&mut self) -> usize {
        if self.rng.chance(500) { 0 } else { self.rng.below(self.layout.sites as u64) as usize }
    }

    fn length(&mut self) -> Duration {
        match self.rng.below(400) {
            0 => self.ms(3_600_000, 7_200_000),
            1..100 => self.ms(100, 1_500),
            100..220 => self.ms(1_500, 10_000),
            220..340 => self.ms(10_000, 70_000),
            _ => self.ms(120_000, 200_000),
        }
    }

    fn any(&mut self) -> Fault {
        let site = self.site();
        let process = self.rng.pick(&self.layout.processes());
        match self.rng.below(8) {
            0 => self.disaster(site),
            1 => Fault::Dead(vec![process]),
            2 => Fault::Paused(Place::Site(site)),
            3 => Fault::Paused(process),
            _ => self.cut(),
        }
    }

    fn disaster(&mut self, site: usize) -> Fault {
        let is_whole = self.rng.chance(500);
        Fault::Dead(if is_whole { self.layout.data_centre(site) } else { vec![Place::Site(site)] })
    }

    fn cut(&mut self) -> Fault {
        let (layout, site) = (self.layout, self.site());
        let inside = layout.data_centre(site);
        let mut rest = layout.processes();
        rest.retain(|place| !inside.contains(place));
        let balancers = (0..layout.balancers()).map(Place::Balancer).collect();
        let (here, there) = match self.rng.below(7) {
            0 => (inside, [rest, vec![Place::Outside]].concat()),
            1 => (vec![Place::Site(site)], balancers),
            2 if layout.front == Front::Two => {
                rest.retain(|place| *place != Place::Witness);
                (inside, rest)
            }
            3 => {
                let mut all = [layout.processes(), vec![Place::Outside]].concat();
                let one = all.swap_remove(self.rng.below(all.len() as u64) as usize);
                (vec![one], vec![self.rng.pick(&all)])
            }
            _ => (vec![Place::Site(site)], vec![Place::Site(layout.backup_of(site))]),
        };
        let out: Vec<_> = here.iter().flat_map(|a| there.iter().map(|b| (*a, *b))).collect();
        let back: Vec<_> = out.iter().map(|(a, b)| (*b, *a)).collect();
        Fault::Cut(match self.rng.below(6) {
            0 => out,
            1 => back,
            _ => [out, back].concat(),
        })
    }

    fn reboot(&mut self, site: usize, low_ms: u64, high_ms: u64) {
        let lasts = self.ms(low_ms, high_ms);
        self.then(Fault::Dead(vec![Place::Site(site)]), lasts);
    }

    /// Adds a fault, and goes on at its end.
    fn then(&mut self, fault: Fault, lasts: Duration) {
        self.beside(fault, lasts);
        self.at += lasts;
    }

    /// Adds a fault, and goes on at its beginning.
    fn beside(&mut self, fault: Fault, lasts: Duration) {
        self.episodes.push(Episode { fault, from: self.at, until: self.at + lasts });
    }

    fn wait(&mut self, low_ms: u64, high_ms: u64) {
        let pause = self.ms(low_ms, high_ms);
        self.at += pause;
    }

    fn ms(&mut self, low: u64, high: u64) -> Duration {
        self.rng.between_us(low * 1_000, high * 1_000)
    }
}

//! The calls of a run: some stand through the faults, and others ring, begin and end around them.

use std::time::Duration;

use super::calls::{Call, Kind};
use super::detour::{Application, Detour};
use super::plan::Shape;
use super::scenario::{Episode, FAULTS_FROM, Harm, Scenario};
use crate::mixed::faults::OPENING;
use crate::mixed::talk::Course;
use crate::rng::Rng;

/// Calls ring, begin and end around so many beginnings and ends of faults.
const MOMENTS_MAX: usize = 4;
/// The first emergency call rings for so long, which outlasts a failover.
const EMERGENCY_RINGS_FOR: Duration = Duration::from_secs(5);

struct Cast<'a> {
    rng: &'a mut Rng,
    shape: Shape,
    /// The only faults are stops in order, for which no callee may ring anew.
    is_planned: bool,
    moments: Vec<Duration>,
    /// When the long calls end.
    closing: Duration,
    calls: Vec<Call>,
}

pub(super) fn whole(rng: &mut Rng, scenario: &Scenario) -> Vec<Call> {
    let beginnings = scenario.episodes.iter().map(Episode::begins_at);
    let first_fault = beginnings.min().unwrap_or(FAULTS_FROM);
    let mut cast = Cast::new(rng, scenario);
    cast.add_detours(first_fault);
    cast.add_emergencies(first_fault);
    cast.add_ordinary_calls();
    cast.calls
}

/// Only the calls between a user and a carrier that pass no application.
#[cfg(test)]
pub(super) fn ordinary(rng: &mut Rng, scenario: &Scenario) -> Vec<Call> {
    let mut cast = Cast::new(rng, scenario);
    cast.add_ordinary_calls();
    cast.calls
}

impl<'a> Cast<'a> {
    fn new(rng: &'a mut Rng, scenario: &Scenario) -> Self {
        let mut moments: Vec<Duration> =
            scenario.episodes.iter().flat_map(|it| [it.begins_at(), it.ends_at()]).collect();
        moments.sort();
        moments.dedup();
        while moments.len() > MOMENTS_MAX {
            moments.remove(rng.below(moments.len() as u64) as usize);
        }
        // The longer wait sees the route go home.
        let closing = scenario.mended_at() + Duration::from_secs(rng.pick(&[12, 12, 12, 45]));
        let is_planned = scenario.episodes.iter().all(|it| it.fault.harm == Harm::Stops);
        Self { rng, shape: scenario.shape, is_planned, moments, closing, calls: Vec::new() }
    }

    fn add_ordinary_calls(&mut self) {
        let moments = self.moments.clone();
        self.add_long_calls(&moments);
        for moment in moments {
            self.add_calls_around(moment);
        }
        self.add_any(self.closing - Duration::from_secs(4), self.closing);
    }

    fn add_detours(&mut self, fault_at: Duration) {
        for application in Application::ALL {
            let begins_at = fault_at - self.ms(4_000, 5_000);
            // Fetching is a new call, so it waits until the DNS can have left a dead host.
            let least_ms = if application == Application::Parking { 7_000 } else { 3_000 };
            let waits_until = fault_at + self.ms(least_ms, 9_000);
            let ends_at = waits_until + Duration::from_secs(17);
            let call = self.add(Kind::Through(application), begins_at, ends_at, &[]);
            call.detour = Some(Detour::new(application, &mut call.talk, waits_until));
        }
    }

    fn add_long_calls(&mut self, moments: &[Duration]) {
        // No request of its phones wakes or mends the first call.
        let begins_at = self.early();
        self.add(Kind::Inbound, begins_at, self.closing, &[]);
        for kind in [Kind::Outbound, Kind::Connected, Kind::Outbound, Kind::BySpare] {
            let mut holds: Vec<_> = moments.iter().map(|at| *at + self.ms(0, 5_000)).collect();
            holds.push(self.closing - Duration::from_secs(2));
            let begins_at = self.early();
            self.add(kind, begins_at, self.closing, &holds);
        }
    }

    /// Adds two calls to 112: the first rings when the fault begins, and the second is dialled
    /// after the failover.
    fn add_emergencies(&mut self, fault_at: Duration) {
        let lasts = Duration::from_secs(15);
        let rings_at = fault_at - self.ms(500, 1_500);
        let call = self.add(Kind::Emergency, rings_at, rings_at + lasts, &[]);
        call.talk.lines[1].manner.rings_for = Some(EMERGENCY_RINGS_FOR);
        call.talk.detour = EMERGENCY_RINGS_FOR;
        let dialled_at = fault_at + self.ms(7_000, 9_000);
        self.add(Kind::Emergency, dialled_at, dialled_at + lasts, &[]);
    }

    fn add_calls_around(&mut self, moment: Duration) {
        let rings_at = moment - self.ms(0, 1_000);
        for begins_at in [rings_at, moment + self.ms(0, 2_500), moment + self.ms(3_000, 6_000)] {
            let ends_at = begins_at + self.ms(6_000, 20_000);
            self.add_any(begins_at, ends_at.min(self.closing));
        }
        let begins_at = self.early();
        let ends_at = moment - Duration::from_millis(100) + self.ms(0, 1_500);
        self.add_any(begins_at, ends_at);
    }

    fn add_any(&mut self, begins_at: Duration, ends_at: Duration) {
        let kind = self.rng.pick(&[Kind::Inbound, Kind::Connected, Kind::Outbound, Kind::Outbound]);
        self.add(kind, begins_at, ends_at, &[]);
    }

    fn add(
        &mut self,
        kind: Kind,
        begins_at: Duration,
        ends_at: Duration,
        holds: &[Duration],
    ) -> &mut Call {
        let holds = holds.iter().map(|at| (*at, self.rng.below(2) as usize)).collect();
        let course = Course { begins_at, ends_at, holds, hangs_up: self.rng.below(2) as usize };
        let number = self.calls.len();
        self.calls.push(Call::new(self.rng, number, kind, self.shape, course));
        self.calls[number].talk.may_ring_again &= !self.is_planned;
        &mut self.calls[number]
    }

    /// A time before the first fault.
    fn early(&mut self) -> Duration {
        OPENING + self.ms(1_000, 3_000)
    }

    fn ms(&mut self, low: u64, high: u64) -> Duration {
        self.rng.between_us(1_000 * low, 1_000 * high)
    }
}

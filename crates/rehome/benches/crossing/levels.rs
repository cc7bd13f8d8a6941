//! What each level of protection costs at three distances: set-up time, CPU, bytes, highest rate.
//!
//! Each level and distance gets new sites, and so does each try after one that failed, because the
//! calls of an overload linger. The tries take a few seconds, so the highest rate is that of a
//! burst: it leaves out the removal of records 64 T1 after their calls.

use std::time::Duration;

use crate::harness::deployment::Deployment;
use crate::harness::figures::half_and_most;
use crate::harness::many_sites::Layout;
use crate::harness::process::has_nothing_at_risk;
use crate::harness::sipp::{Load, Sipp};
use crate::harness::stage::Stage;
use crate::harness::{let_pass, try_wait_for};
use crate::tell;

const ROUND_TRIPS_MS: [u32; 3] = [0, 40, 200];
/// Calls a second at which set-up time, CPU and bytes are taken.
pub(crate) const RATE: u32 = 100;
/// The rates among which four tries find the highest.
const RATES: [u32; 15] =
    [150, 200, 250, 320, 400, 500, 630, 800, 1_000, 1_250, 1_600, 2_000, 2_500, 3_200, 4_000];
/// A call is held until it has crossed at the level `steady` too.
const HOLD: Duration = Duration::from_millis(500);
/// Each try follows the same load for a time and some round trips, while TCP opens its window.
const LEAD_IN: (Duration, u32) = (Duration::from_secs(3), 35);
/// A try fails if its calls end later than this after they could have.
const LATE: Duration = Duration::from_millis(600);

#[derive(Clone, Copy)]
pub(crate) struct Case {
    pub(crate) is_acknowledged: bool,
    pub(crate) round_trip_ms: u32,
    pub(crate) is_one_process: bool,
}

/// The figures of one case.
pub(crate) struct Row {
    pub(crate) case: Case,
    /// At [`RATE`].
    pub(crate) cost: Slice,
    pub(crate) highest: u32,
}

/// What calls at one rate came to.
pub(crate) struct Slice {
    /// From the INVITE to the 200 of a callee that answers at once: median and 99th percentile.
    pub(crate) set_up_ms: [f64; 2],
    /// Of a call, in all processes of Rehome at both sites and in the balancer.
    pub(crate) cpu_us: f64,
    /// Of a call from its INVITE to its BYE, compressed.
    pub(crate) bytes: f64,
    /// All calls succeeded and crossed in time, none unprotected, with next to nothing repeated.
    pub(crate) is_sustained: bool,
}

impl Case {
    pub(crate) fn level(self) -> &'static str {
        if self.is_acknowledged { "acknowledged" } else { "steady" }
    }
}

/// The rate that is tried below `rate`. The search cannot tell the two apart on a noisy machine.
pub(crate) fn step_below(rate: u32) -> u32 {
    RATES.into_iter().rfind(|it| *it < rate).unwrap_or(RATE)
}

/// For each distance, the rows of `steady` and of `acknowledged`.
pub(crate) fn run(is_short: bool, is_one_process: bool) -> Vec<[Row; 2]> {
    let both = |round_trip_ms| {
        [false, true].map(|is_acknowledged| {
            row(Case { is_acknowledged, round_trip_ms, is_one_process }, is_short)
        })
    };
    ROUND_TRIPS_MS.map(both).into()
}

fn row(case: Case, is_short: bool) -> Row {
    let (seconds, mut rates) = if is_short { (2, &RATES[..1]) } else { (3, &RATES[..]) };
    let mut rig = Rig::start(case);
    let cost = rig.slice(RATE, seconds + 1);
    let mut sound = cost.is_sustained.then_some(rig);
    let mut highest = if cost.is_sustained { RATE } else { 0 };
    while let (below, [rate, above @ ..]) = rates.split_at(rates.len() / 2) {
        if sound.get_or_insert_with(|| Rig::start(case)).slice(*rate, seconds).is_sustained {
            (highest, rates) = (*rate, above);
        } else {
            (sound, rates) = (None, below);
        }
    }
    Row { case, cost, highest }
}

struct Rig {
    case: Case,
    _callee: Sipp,
    both: Deployment,
}

impl Rig {
    fn start(case: Case) -> Self {
        let layout = Layout {
            is_acknowledged: case.is_acknowledged,
            // All calls are to go to site 1, also while its engines are busy.
            balancer: "down_after_ms = 4000\n",
            judged_after: Some([Duration::from_secs(5); 2]),
            ..Layout::default()
        };
        let mut both =
            Deployment::start(Stage::new("bench_levels"), case.is_one_process, |_, _| layout);
        both.wan.say(&format!("link one two delay_ms={}", case.round_trip_ms / 2));
        if case.is_acknowledged {
            both.sites[0].wait_protected();
        }
        let _callee = Sipp::callee(&both.stage, "uas_patient", both.callee, 1_000_000);
        // The first calls of new sites are slow, and at a high rate their backlog would never end.
        let first = Load { calls: RATE, per_second: RATE, hold: Duration::ZERO };
        both.caller("uac_hold_logged", &first).finish(Duration::from_secs(10));
        Self { case, _callee, both }
    }

    /// Nanoseconds of CPU, bytes that crossed, and unprotected puts so far.
    fn counters(&mut self) -> [u64; 3] {
        let cpu = self.both.processes().iter().map(|(_, node)| node.cpu_ns()).sum();
        let home = &mut self.both.sites[0];
        let bytes = home.led().iter().map(|status| status.crossing.bytes_out).sum();
        [cpu, bytes, home.links().iter().map(|link| link.unprotected_puts).sum()]
    }

    fn slice(&mut self, rate: u32, seconds: u32) -> Slice {
        let load = Load { calls: rate * seconds, per_second: rate, hold: HOLD };
        let round_trip = Duration::from_millis(self.case.round_trip_ms.into());
        let mut before = self.counters();
        let lead_in_s = (LEAD_IN.0 + LEAD_IN.1 * round_trip).as_secs() as u32;
        let lead_in = Load { calls: rate * lead_in_s, ..load };
        let _leader = self.both.caller_named("leader", "uac_hold_logged", &lead_in);
        let_pass(lead_in.placing());
        before[2] = self.counters()[2];
        let mut caller = self.both.caller("uac_hold_logged", &load);
        let heard = caller.finish(load.placing() + HOLD + 4 * round_trip + LATE);
        let crossed = try_wait_for(round_trip + LATE, || {
            self.both.sites[0].led().iter().all(has_nothing_at_risk).then_some(())
        });
        let after = self.counters();
        let [cpu_ns, bytes, unprotected] = [0, 1, 2].map(|at| after[at].saturating_sub(before[at]));
        let is_sustained = heard.successful == u64::from(load.calls)
            && heard.repeated * 100 <= heard.successful
            && crossed.is_some()
            && unprotected == 0;
        tell(&format!(
            "  {}, {round_trip:?}, {rate} calls/s: {} of {} ended in time, {} repeated, \
             {unprotected} puts unprotected{}",
            self.case.level(),
            heard.successful,
            load.calls,
            heard.repeated,
            if is_sustained { "" } else { "  (not sustained)" },
        ));
        let set_ups =
            caller.steps().into_values().filter_map(|it| Some(it.answered? - it.invited?));
        let per_call = |sum: u64| sum as f64 / f64::from(lead_in.calls + load.calls);
        let (cpu_us, bytes) = (per_call(cpu_ns) / 1e3, per_call(bytes));
        Slice { set_up_ms: half_and_most(set_ups), cpu_us, bytes, is_sustained }
    }
}

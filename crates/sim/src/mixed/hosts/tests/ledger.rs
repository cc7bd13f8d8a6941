//! The counts of `bench/ledger.md` are those of the guide's deployment.
//!
//! Each row is the difference of two runs, of which only one has the deed in its window.

use std::ops::Range;
use std::sync::LazyLock;
use std::time::Duration;

use crate::mixed::Outcome;
use crate::mixed::hosts::Scenario;
use crate::mixed::hosts::calls::{Call, Kind};
use crate::mixed::hosts::ledger::Work;
use crate::mixed::hosts::net::Net;
use crate::mixed::hosts::parties::user_address;
use crate::mixed::hosts::plan::{Plan, Shape};
use crate::mixed::hosts::world::World;
use crate::mixed::lamp::Lamp;
use crate::mixed::line::Manner;
use crate::mixed::story::find;
use crate::mixed::talk::Course;
use crate::rng::Rng;

const PAGE: &str = include_str!("../../../../../../bench/ledger.md");
const COLUMNS: [Work; 7] = [
    Work::Turns,
    Work::Puts,
    Work::Batches,
    Work::Saves,
    Work::Bytes,
    Work::RelayOrders,
    Work::WakeUps,
];
/// The seconds of a call that lies behind all windows.
const LATE: Range<f64> = 200.0..202.0;
const BRIEF: Range<f64> = 20.0..22.0;
/// A brief call, and all that lingers of it.
const AROUND_BRIEF: Range<f64> = 19.0..70.0;

static PLAN: LazyLock<Plan> = LazyLock::new(|| Plan::expand(Shape::Dns, "notifier = {}\n"));
static PLAN_WITHOUT_LAMPS: LazyLock<Plan> = LazyLock::new(|| Plan::expand(Shape::Dns, ""));

type Counts = [i64; COLUMNS.len()];

/// What the two users of a run do. User 0 calls only late, which keeps the run going.
#[derive(Clone)]
struct Cast {
    call_of_user_1: Range<f64>,
    is_user_0_registered: bool,
    is_user_1_watched: bool,
    has_notifier: bool,
}

const IDLE: Cast = Cast {
    call_of_user_1: LATE,
    is_user_0_registered: false,
    is_user_1_watched: false,
    has_notifier: true,
};

fn in_time(seconds: &Range<f64>) -> Range<Duration> {
    Duration::from_secs_f64(seconds.start)..Duration::from_secs_f64(seconds.end)
}

impl Cast {
    fn play(&self, window: &Range<f64>) -> Outcome {
        let scenario = Scenario { shape: Shape::Dns, episodes: Vec::new() };
        let mut rng = Rng::new(0);
        let mut calls = Vec::new();
        for (number, seconds) in [&LATE, &self.call_of_user_1].into_iter().enumerate() {
            let Range { start, end } = in_time(seconds);
            let course = Course { begins_at: start, ends_at: end, holds: Vec::new(), hangs_up: 0 };
            let mut call = Call::new(&mut rng, number, Kind::Outbound, Shape::Dns, course);
            for line in &mut call.talk.lines {
                let rings_for = Some(Duration::from_millis(500));
                line.manner =
                    Manner { interval_s: None, refreshes: false, rings_for, is_reliable: false };
            }
            if number == 1 || !self.is_user_0_registered {
                call.bindings.clear();
            }
            calls.push(call);
        }
        if self.is_user_1_watched {
            let at = Duration::from_secs(10);
            calls[0].lamp = Some(Lamp::watch(at, "user1", "user0", user_address(0, 0)));
        }
        let plan: &Plan = if self.has_notifier { &PLAN } else { &PLAN_WITHOUT_LAMPS };
        let net = Net::new(rng, plan, None, Some(in_time(window)));
        let outcome = World::new(net, &scenario, calls).run();
        assert_eq!(outcome.complaints, []);
        outcome
    }

    fn counts(&self, window: &Range<f64>) -> Counts {
        let report = self.play(window).report;
        COLUMNS.map(|work| report.counted(work.counter()).cast_signed())
    }

    /// What this cast costs more than another one.
    fn beyond(&self, other: &Self, window: &Range<f64>) -> Counts {
        minus(self.counts(window), other.counts(window))
    }

    /// The half second that begins just before the last such line of the first two minutes.
    fn window_at(&self, pattern: &str) -> Range<f64> {
        let time_of = |line: &String| line.split_whitespace().next()?.parse::<f64>().ok();
        let mut lines = self.play(&(0.0..0.0)).trace.lines().to_vec();
        lines.retain(|line| time_of(line).is_some_and(|at| at < 120.0));
        lines.reverse();
        let at = time_of(&lines[find(&lines, pattern).expect(pattern)]).unwrap();
        at - 0.05..at + 0.45
    }
}

fn minus(some: Counts, others: Counts) -> Counts {
    std::array::from_fn(|column| some[column] - others[column])
}

/// The counts of a row, each of which is the first number of its cell.
fn written(deed: &str) -> Counts {
    let row = PAGE.lines().find(|line| line.starts_with(&format!("| {deed} |"))).expect(deed);
    let mut cells = row.split('|').skip(2);
    COLUMNS.map(|_| {
        let number = cells.next().and_then(|cell| cell.split_whitespace().next());
        number.unwrap().replace(',', "").parse().unwrap()
    })
}

/// Bytes and wake-ups change a little with any change of a header or a pace.
fn agrees(work: Work, measured: i64, written: i64) -> bool {
    let slack = match work {
        Work::Bytes => written / 10,
        Work::WakeUps => written / 10 + 4,
        Work::Turns | Work::Puts | Work::Batches | Work::Saves | Work::RelayOrders => 0,
    };
    (measured - written).abs() <= slack
}

#[test]
fn each_deed_costs_what_the_ledger_says() {
    let calling = Cast { call_of_user_1: BRIEF, ..IDLE };
    let call = calling.beyond(&IDLE, &AROUND_BRIEF);
    let plain = Cast { has_notifier: false, ..IDLE };
    let plain_calling = Cast { call_of_user_1: BRIEF, ..plain.clone() };
    let talking = Cast { call_of_user_1: BRIEF.start..LATE.end, ..IDLE };
    let registered = Cast { is_user_0_registered: true, ..IDLE };
    let watching = Cast { is_user_1_watched: true, ..IDLE };
    let watched = Cast { is_user_1_watched: true, ..calling.clone() };
    let trace = watched.play(&(0.0..0.0)).trace;
    let notifies = trace.lines().iter().filter(|line| line.contains("user0 < site 1: NOTIFY"));
    assert_eq!(notifies.count(), 4, "the first state, and then ringing, talking and idle");

    let rows = [
        ("a call", plain_calling.beyond(&plain, &AROUND_BRIEF)),
        ("a call with `[notifier]`", call),
        ("100 s of talk", talking.beyond(&IDLE, &(80.0..180.0))),
        ("a refresh", registered.beyond(&IDLE, &registered.window_at("user0 > REGISTER"))),
        ("a ping", registered.beyond(&IDLE, &registered.window_at("user0 < site 1: OPTIONS"))),
        ("a lamp in a call", minus(watched.beyond(&watching, &AROUND_BRIEF), call)),
    ];
    let mut wrong = Vec::new();
    for (deed, measured) in rows {
        for ((work, measured), written) in COLUMNS.into_iter().zip(measured).zip(written(deed)) {
            if !agrees(work, measured, written) {
                wrong.push(format!("{deed}: {measured} {work:?}, and not {written}"));
            }
        }
    }
    assert!(wrong.is_empty(), "remove the work, or correct bench/ledger.md: {wrong:#?}");
}

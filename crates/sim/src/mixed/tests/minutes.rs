//! A thief makes one outside call after the other and never hangs up, while a site dies or the
//! sites are cut apart.

use std::time::Duration;

use sip_message::Bytes;

use crate::mixed::actor::{Actor, Stage};
use crate::mixed::faults::{Episode, Fault, Script};
use crate::mixed::judge::{Activity, Cover};
use crate::mixed::layout::{DOMAIN, Front, Layout, Place, phone_address};
use crate::mixed::line::{Line, Manner, State};
use crate::mixed::net::Net;
use crate::mixed::setup::Setup;
use crate::mixed::world::Simulation;
use crate::rng::Rng;

const SECOND: Duration = Duration::from_secs(1);
const MINUTES: u32 = 5;
/// When the calls begin. The last one finds no minutes at either site.
const CALLS_S: [u32; 4] = [7, 25, 95, 280];
const ENDS_S: u32 = 285;

struct Thief {
    /// The caller of each call, and then its callee.
    lines: Vec<Line>,
    /// The next second in which the callees are looked at.
    second: u32,
}

impl Thief {
    fn new() -> Self {
        let manner = Manner {
            interval_s: None,
            refreshes: false,
            rings_for: Some(SECOND),
            is_reliable: false,
        };
        let line = |phone| Line::new(["ann", "far"][phone % 2], phone_address(0, phone), manner);
        Self { lines: (0..2 * CALLS_S.len()).map(line).collect(), second: 1 }
    }
}

impl Actor for Thief {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        self.lines[phone].receive(stage.now, bytes);
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        if stage.now >= self.second * SECOND {
            if let Some(call) = CALLS_S.iter().position(|at| *at == self.second) {
                let to = format!("sip:03{call}1234567@{DOMAIN}");
                self.lines[2 * call].call(stage.now, "sip:ann@example.com", &to);
            }
            for _ in self.lines.iter().skip(1).step_by(2).filter(|it| it.state == State::Up) {
                stage.report.count("paid seconds");
                if self.second == ENDS_S {
                    stage.report.count("up at the end");
                }
            }
            self.second += 1;
        }
        for line in &mut self.lines {
            line.wake(stage.now);
            stage.send_all(&mut line.agent);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        if self.second > ENDS_S {
            return None;
        }
        Some(self.lines.iter().filter_map(Line::wake_at).fold(self.second * SECOND, Duration::min))
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}

#[test]
fn minutes_hold_through_a_failover_and_behind_a_cut_each_site_spends_what_is_left() {
    let [one, other] = [0, 1].map(Place::Site);
    for seed in 0..4 {
        let mut rng = Rng::new(seed);
        let layout = Layout { front: Front::One, sites: 2, loss: 0, ..Layout::draw(&mut rng) };
        // Two minutes are bought by then, and the third one at about 68 s.
        let from = rng.pick(&[40, 68]) * SECOND + rng.between_us(0, 400_000);
        let until = rng.pick(&[110, 260]) * SECOND;
        let (fault, minutes_max) = match seed % 4 {
            3 => (Fault::Cut(vec![(one, other), (other, one)]), 2 * MINUTES - 2),
            _ => (Fault::Dead(vec![one]), MINUTES),
        };
        let episodes = vec![Episode { fault, from, until }];
        let script = Script { story: "minutes", episodes, closing: ENDS_S * SECOND };
        let route = |call| (format!("03{call}"), phone_address(0, 2 * call + 1));
        let setup = Setup {
            is_tenant: rng.chance(500),
            routes: (0..CALLS_S.len()).map(route).collect(),
            users: [("ann".into(), Vec::new())].into(),
            minutes_per_day: Some(MINUTES),
            ..Setup::default()
        };
        let net = Net::new(rng, layout, None, None);
        let thief = Box::new(Thief::new());
        let report = Simulation::new(net, setup, vec![(thief, 0)], &script).run().report;
        let paid_s = report.counted("paid seconds");
        let expected_s = u64::from(60 * MINUTES - 5)..=u64::from(60 * minutes_max + 10);
        assert!(expected_s.contains(&paid_s), "seed {seed}: {paid_s} s, {script:?}");
        assert_eq!(report.counted("up at the end"), 0, "seed {seed}");
    }
}

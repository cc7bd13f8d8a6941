//! Phones refresh for longer than their first copies last. Then their site dies and returns, and
//! later both sites do. From then on, each phone asks before each refresh whether it is bound.

use std::time::Duration;

use sip_message::{Bytes, HeaderName, Method, Response};
use user_agent::{Dialog, Received, UserAgent};

use crate::mixed::Report;
use crate::mixed::actor::{Actor, Stage};
use crate::mixed::disk::RECORDS_SAVED;
use crate::mixed::faults::{Episode, Fault, Script};
use crate::mixed::judge::{Activity, Cover};
use crate::mixed::layout::{DOMAIN, EDGE, Front, Layout, Place, phone_address};
use crate::mixed::line::log_in;
use crate::mixed::net::Net;
use crate::mixed::setup::Setup;
use crate::mixed::world::Simulation;
use crate::rng::Rng;

const SECOND: Duration = Duration::from_secs(1);
const PHONES: usize = 3;
const EVERY: Duration = Duration::from_secs(22);
/// All phones have been renewed by then.
const RESTED: Duration = Duration::from_mins(43);
/// Until then both sites save its beginning, its list of `reg` and its renewals for each phone.
/// Its refreshes would be over 200 rows.
const SAVED_MAX: u64 = 24 * PHONES as u64;

struct Phone {
    agent: UserAgent,
    dialog: Dialog,
    asks_for_s: u32,
    next_at: Duration,
    ends_at: Duration,
    /// The open REGISTER has no Contact.
    is_listing: bool,
}

impl Phone {
    fn new(number: usize, ends_at: Duration) -> Self {
        let mut agent = UserAgent::new(&format!("u{number}"), phone_address(number, 0), EDGE);
        let address = format!("sip:u{number}@{DOMAIN}");
        let mut dialog = Dialog::outgoing(&mut agent, &address, &address);
        dialog.target = format!("sip:{DOMAIN}").parse().unwrap();
        let asks_for_s = [60, 600, 3_600][number % 3];
        let next_at = (7 + 3 * number as u32) * SECOND;
        Self { agent, dialog, asks_for_s, next_at, ends_at, is_listing: false }
    }

    fn register(&mut self, now: Duration, challenge: Option<&Response>) {
        let mut request = self.dialog.request(&mut self.agent, Method::Register);
        request.headers.push(HeaderName::Expires, self.asks_for_s.to_string());
        if self.is_listing {
            request.headers.remove(&HeaderName::Contact);
        }
        if let Some(challenge) = challenge {
            log_in(&mut request, challenge, &self.agent.name);
        }
        self.agent.ask(now, &request);
    }
}

impl Actor for Phone {
    fn hear(&mut self, stage: &mut Stage<'_>, _: usize, bytes: &Bytes) {
        let Received::Response { response, is_awaited: true } =
            self.agent.receive(stage.now, bytes)
        else {
            return;
        };
        match response.status.code() {
            401 => self.register(stage.now, Some(&response)),
            200 if self.is_listing => {
                let is_bound = response.headers.contains(&HeaderName::Contact);
                stage.report.count(if is_bound { "found" } else { "lost" });
                self.is_listing = false;
                self.register(stage.now, None);
            }
            200 => stage.report.count("refreshes"),
            _ => {}
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        self.agent.wake(stage.now);
        if stage.now >= self.next_at {
            self.next_at += EVERY;
            self.is_listing = stage.now > RESTED;
            // A REGISTER that only lists has a transaction, and is saved for that.
            if !self.is_listing && stage.report.counted(RECORDS_SAVED) > SAVED_MAX {
                stage.report.count("saved too often");
            }
            self.agent.give_up(|_| true);
            self.register(stage.now, None);
        }
        stage.send_all(&mut self.agent);
    }

    fn wake_at(&self) -> Option<Duration> {
        if self.next_at > self.ends_at {
            return None;
        }
        Some(self.agent.wake_at().map_or(self.next_at, |at| at.min(self.next_at)))
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}

fn play(episodes: Vec<Episode>, closing: Duration) -> Report {
    let mut rng = Rng::new(0);
    let layout = Layout {
        front: Front::One,
        has_witness: true,
        sites: 2,
        is_all_active: false,
        loss: 0,
        ..Layout::draw(&mut rng)
    };
    let setup = Setup {
        users: (0..PHONES).map(|number| (format!("u{number}"), Vec::new())).collect(),
        refresh_s: Some(25),
        saves: true,
        ..Setup::default()
    };
    let phones = (0..PHONES).map(|it| (Box::new(Phone::new(it, closing)) as Box<dyn Actor>, 0));
    let script = Script { story: "resting", episodes, closing };
    Simulation::new(Net::new(rng, layout, None, None), setup, phones.collect(), &script)
        .run()
        .report
}

#[test]
fn resting_phones_are_seldom_saved_and_outlive_a_takeover_a_failback_and_a_blackout() {
    let death = |sites: &[usize], after_s: u32| {
        let fault = Fault::Dead(sites.iter().copied().map(Place::Site).collect());
        let from = RESTED + after_s * SECOND;
        Episode { fault, from, until: from + 25 * SECOND }
    };
    // The blackout comes when the true expiry in the saved record of a 60 s phone has passed.
    let report = play(vec![death(&[0], 0), death(&[0, 1], 180)], RESTED + 300 * SECOND);
    let for_each_phone = |what| report.counted(what) / PHONES as u64;
    assert!(for_each_phone("refreshes") > 120 && for_each_phone("found") >= 11, "{report}");
    assert_eq!(report.counted("lost"), 0, "{report}");
    assert_eq!(report.counted("saved too often"), 0, "{report}");
}

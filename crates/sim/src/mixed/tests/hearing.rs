//! A user holds a call while its site and its relay die, resumes, is muted for long, and at last
//! loses power. The other party hears music during the hold, and gets a BYE only at the end.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use sip_message::{Bytes, Method};

use crate::mixed::actor::{Actor, Stage};
use crate::mixed::faults::{Episode, Fault, Script};
use crate::mixed::judge::{Activity, Cover};
use crate::mixed::layout::{DOMAIN, Front, Layout, Place, phone_address};
use crate::mixed::line::{Line, Manner, News};
use crate::mixed::net::Net;
use crate::mixed::relays::{Death, Farm, SEAT};
use crate::mixed::setup::Setup;
use crate::mixed::world::Simulation;
use crate::rng::Rng;

const SECOND: Duration = Duration::from_secs(1);
const NUMBER: &str = "0301234567";
const HOLDS_S: u32 = 15;
const LOSES_POWER_S: u32 = 210;

#[derive(Clone, Copy)]
enum Cue {
    Call,
    Offer(&'static str),
    /// Counts under this name if the other party hears music.
    Listen(&'static str),
    Leave,
}

const CUES: [(u32, Cue); 6] = [
    (7, Cue::Call),
    (HOLDS_S, Cue::Offer("inactive")),
    (85, Cue::Listen("music on hold")),
    (90, Cue::Offer("sendrecv")),
    (95, Cue::Listen("music after the hold")),
    (LOSES_POWER_S + 90, Cue::Leave),
];

struct Pair {
    /// The user's phone, and the other party.
    lines: [Line; 2],
    farm: Rc<RefCell<Farm>>,
    /// Where the other party was last told to send its sound.
    seat: String,
    cues: &'static [(u32, Cue)],
}

impl Pair {
    fn perform(&mut self, stage: &mut Stage<'_>, cue: Cue) {
        let now = stage.now;
        let user = &mut self.lines[0];
        match cue {
            Cue::Call => {
                user.call(now, &format!("sip:ann@{DOMAIN}"), &format!("sip:{NUMBER}@{DOMAIN}"))
            }
            Cue::Offer(direction) => {
                let head = format!("v=0\r\no=- 1 {} IN IP4 192.0.2.1\r\ns=-", now.as_secs());
                user.sdp =
                    Some(format!("{head}\r\nm=audio 4 RTP/AVP 8\r\na={direction}\r\n").into());
                user.ask(now, Method::Invite, Vec::new());
            }
            Cue::Listen(name) => {
                let farm = self.farm.borrow();
                let plays = farm.playing.get(&self.seat).is_some_and(|until| *until + SECOND > now);
                if plays && farm.relays(now, &self.seat) {
                    stage.report.count(name);
                }
            }
            Cue::Leave => {}
        }
    }
}

impl Actor for Pair {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let has_power = stage.now < LOSES_POWER_S * SECOND;
        if phone == 0 && !has_power {
            return;
        }
        let text = String::from_utf8_lossy(bytes);
        if phone == 1
            && let Some(seat) = text.lines().rev().find_map(|line| line.strip_prefix(SEAT))
        {
            self.seat = seat.into();
        }
        let line = &mut self.lines[phone];
        line.receive(stage.now, bytes);
        if line.news.drain(..).any(|news| news == News::Asked(Method::Bye)) {
            stage.report.count(if has_power { "early BYE" } else { "BYE" });
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        if let Some(((at_s, cue), later)) = self.cues.split_first()
            && *at_s * SECOND <= stage.now
        {
            self.cues = later;
            self.perform(stage, *cue);
        }
        for line in &mut self.lines {
            line.wake(stage.now);
            stage.send_all(&mut line.agent);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        let next_cue = self.cues.first()?.0 * SECOND;
        Some(self.lines.iter().filter_map(Line::wake_at).fold(next_cue, Duration::min))
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}

#[test]
fn music_and_the_watch_for_missing_rtp_outlive_site_and_relay() {
    for seed in 0..20 {
        let mut rng = Rng::new(seed);
        let layout = Layout {
            front: Front::One,
            sites: 2,
            is_all_active: false,
            is_acknowledged: true,
            loss: 0,
            ..Layout::draw(&mut rng)
        };
        let within_us = rng.pick(&[200_000, 20_000_000]);
        let from = HOLDS_S * SECOND + rng.between_us(0, within_us);
        let until = rng.pick(&[50, 400]) * SECOND;
        let episodes = vec![Episode { fault: Fault::Dead(vec![Place::Site(0)]), from, until }];
        let script = Script { story: "hearing", episodes, closing: 400 * SECOND };
        let farm = Rc::new(RefCell::new(Farm::default()));
        for (relay, at) in [from, 60 * SECOND].into_iter().enumerate() {
            farm.borrow_mut().deaths.push(Death {
                relay,
                during: at..at + 10 * SECOND,
                is_closed: true,
            });
        }
        farm.borrow_mut().mute_from = Some(100 * SECOND + rng.between_us(0, 60_000_000));
        let setup = Setup {
            routes: vec![(NUMBER.into(), phone_address(0, 1))],
            relay: Some(interface::Relay::Nat),
            users: [("ann".into(), Vec::new())].into(),
            relays: Some(farm.clone()),
            ..Setup::default()
        };
        let manner = Manner {
            interval_s: None,
            refreshes: false,
            rings_for: Some(SECOND),
            is_reliable: false,
        };
        let lines =
            [0, 1].map(|phone| Line::new(["ann", "far"][phone], phone_address(0, phone), manner));
        let pair = Box::new(Pair { lines, farm, seat: String::new(), cues: &CUES });
        let net = Net::new(rng, layout, None, None);
        let report = Simulation::new(net, setup, vec![(pair, 0)], &script).run().report;
        let names = ["music on hold", "music after the hold", "early BYE", "BYE"];
        assert_eq!(names.map(|name| report.counted(name)), [1, 0, 0, 1], "seed {seed}");
    }
}

//! A user registers, subscribes and calls. Access is taken away at about the time at which the
//! user's site dies, and the call reaches its longest duration afterwards.

use std::time::Duration;

use admission::{Bounds, Hashes, Name};
use applications::notifier::Notifier;
use call::Heard;
use call::termination::{Order, Tally};
use interface::host::Deployed;
use sip_message::{Bytes, HeaderName, Method, Response, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use crate::mixed::actor::{Actor, Deed, Stage};
use crate::mixed::faults::{Episode, Fault, Script};
use crate::mixed::judge::{Activity, Cover};
use crate::mixed::layout::{DOMAIN, EDGE, Front, Layout, Place, phone_address};
use crate::mixed::line::{Line, Manner, News, PASSWORD, log_in, text};
use crate::mixed::net::Net;
use crate::mixed::setup::Setup;
use crate::mixed::world::Simulation;
use crate::rng::Rng;

const SECOND: Duration = Duration::from_secs(1);
const USER: &str = "sip:ann@example.com";
const BEGINS_S: u32 = 7;
const DIES_S: u32 = 15;
const CALL_MAX_S: u32 = 30;
/// The ticket of the last order, whose answer shows what was left.
const LAST: u64 = 2;
const EARLY_BYES: [&str; 2] = ["early BYE to ann", "early BYE to the callee"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Way {
    Kept,
    Revoked,
    Locked,
    /// The operator asks the backup site, and does so again once the home is dead.
    Ordered,
    /// No engine is told, so only the check of a record that wakes can find it out.
    Unnoticed,
}

enum Cue {
    Begin,
    Revoke,
    Lock,
    Order(u64),
    Leave,
}

struct Ann {
    /// Her phone in the call, and the callee.
    lines: [Line; 2],
    desk: UserAgent,
    /// Of her registration and of her subscription.
    dialogs: [Dialog; 2],
    /// The latest first.
    cues: Vec<(Duration, Cue)>,
}

impl Ann {
    fn new(way: Way, at: Duration) -> Self {
        let manner = Manner {
            interval_s: None,
            refreshes: false,
            rings_for: Some(SECOND),
            is_reliable: false,
        };
        let lines =
            [0, 1].map(|phone| Line::new(["ann", "far"][phone], phone_address(0, phone), manner));
        let mut desk = UserAgent::new("desk", phone_address(0, 2), EDGE);
        let dialogs = [0, 1].map(|_| Dialog::outgoing(&mut desk, USER, USER));
        let mut cues = vec![(50 * SECOND, Cue::Leave), (30 * SECOND, Cue::Order(LAST))];
        match way {
            Way::Revoked => cues.push((at, Cue::Revoke)),
            Way::Locked => cues.push((at, Cue::Lock)),
            Way::Ordered => cues.extend([(24 * SECOND, Cue::Order(1)), (at, Cue::Order(0))]),
            Way::Kept | Way::Unnoticed => {}
        }
        cues.push((BEGINS_S * SECOND, Cue::Begin));
        Self { lines, desk, dialogs, cues }
    }

    fn ask(&mut self, now: Duration, method: Method, challenge: Option<&Response>) {
        let dialog = &mut self.dialogs[usize::from(method == Method::Subscribe)];
        let mut request = dialog.request(&mut self.desk, method);
        request.headers.push(HeaderName::Event, "update");
        challenge.iter().for_each(|challenge| log_in(&mut request, challenge, "ann"));
        self.desk.ask(now, &request);
    }
}

impl Actor for Ann {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        if let Some(line) = self.lines.get_mut(phone) {
            line.receive(stage.now, bytes);
            let is_in_time = stage.now.as_secs() == u64::from(BEGINS_S + 1 + CALL_MAX_S);
            if line.news.drain(..).any(|news| news == News::Asked(Method::Bye)) {
                if is_in_time {
                    stage.report.count("BYE in time");
                } else if stage.now < (DIES_S + 10) * SECOND {
                    stage.report.count(EARLY_BYES[phone]);
                }
            }
            return;
        }
        match self.desk.receive(stage.now, bytes) {
            Received::Response { response, .. } if matches!(response.status.code(), 401 | 407) => {
                let method = response.headers.cseq().expect("it has one").method.clone();
                self.ask(stage.now, method, Some(&response));
            }
            Received::Request(notify) => {
                let answer = self.desk.answer(&notify, StatusCode::OK);
                self.desk.respond(stage.now, &notify, &answer);
                let state = text(&notify.headers, "Subscription-State").unwrap_or_default();
                if state.starts_with("terminated") {
                    stage.report.count("last NOTIFY");
                }
            }
            Received::Response { .. } | Received::Again { .. } | Received::Unreadable(_) => {}
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        match self.cues.pop_if(|(at, _)| *at <= now).map(|(_, cue)| cue) {
            Some(Cue::Begin) => {
                self.lines[0].call(now, USER, &format!("sip:0301234567@{DOMAIN}"));
                self.ask(now, Method::Register, None);
                self.ask(now, Method::Subscribe, None);
            }
            Some(Cue::Revoke) => stage.deeds.extend([0, 1].map(|site| {
                let name = Name { name: "ann".into(), domain: DOMAIN.into() };
                let input = engine::Input::Revoked(name, vec![Hashes::of("ann", DOMAIN, PASSWORD)]);
                Deed::Directory(site, Box::new(host::Input::Engine(input)))
            })),
            Some(Cue::Lock) => stage.deeds.extend([0, 1].map(|site| {
                let name = Name { name: "ann".into(), domain: DOMAIN.into() };
                Deed::Directory(site, Box::new(host::Input::Engine(engine::Input::Locked(name))))
            })),
            Some(Cue::Order(ticket)) => {
                let user = Some(USER.into());
                let order =
                    Order { user, registrations: true, subscriptions: true, ..Order::default() };
                stage.deeds.push(Deed::Tell(1, Box::new(order.told(ticket, None))));
            }
            Some(Cue::Leave) | None => {}
        }
        for line in &mut self.lines {
            line.wake(now);
            stage.send_all(&mut line.agent);
        }
        assert!(self.desk.wake(now).is_empty(), "a request has no answer");
        stage.send_all(&mut self.desk);
    }

    fn answered(&mut self, stage: &mut Stage<'_>, ticket: u64, heard: &Heard) {
        if let Some(left) = Tally::of(heard).filter(|_| ticket == LAST) {
            stage.report.counts.insert("left", left.registrations + left.subscriptions);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        let phones = self.lines.iter().filter_map(Line::wake_at).chain(self.desk.wake_at());
        Some(phones.fold(self.cues.last()?.0, Duration::min))
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}
}

#[test]
fn access_is_taken_away_and_a_call_ends_in_time_although_the_site_dies() {
    let ways = [Way::Kept, Way::Revoked, Way::Ordered, Way::Revoked, Way::Unnoticed];
    for (seed, way) in (0..).zip(ways.into_iter().cycle().take(15).chain([Way::Locked; 8])) {
        let mut rng = Rng::new(seed);
        let layout = Layout {
            front: Front::One,
            sites: 2,
            is_all_active: false,
            loss: 0,
            ..Layout::draw(&mut rng)
        };
        let (from, until) = (DIES_S * SECOND, rng.pick(&[20, 900]) * SECOND);
        let within_us = rng.pick(&[30_000, 2_000_000]);
        let at = from - Duration::from_micros(within_us) + rng.between_us(0, 2 * within_us);
        let episodes = vec![Episode { fault: Fault::Dead(vec![Place::Site(0)]), from, until }];
        let script = Script { story: "access", episodes, closing: until };
        let (packages, domains) = (vec!["update".to_owned()], vec![DOMAIN.to_owned()]);
        let notifier =
            Notifier { open: packages.clone(), packages, domains, ..Notifier::default() };
        let setup = Setup {
            routes: vec![("030".into(), phone_address(0, 1))],
            users: [("ann".into(), Vec::new())].into(),
            chain: vec![Deployed::of(notifier)],
            call_max_s: CALL_MAX_S,
            user_bounds: Bounds { calls_max: Some(4), ..Bounds::default() },
            denies_logins: way == Way::Unnoticed,
            ..Setup::default()
        };
        let (net, ann) = (Net::new(rng, layout, None, None), Box::new(Ann::new(way, at)));
        let report = Simulation::new(net, setup, vec![(ann, 0)], &script).run().report;
        let seen = (report.counts.get("left").copied(), report.counted("BYE in time"));
        let left = if way == Way::Kept { 2 } else { 0 };
        let in_time = if way == Way::Locked { 0 } else { 2 };
        assert_eq!(seen, (Some(left), in_time), "seed {seed}, {way:?}");
        for bye in EARLY_BYES {
            assert_eq!(report.counted(bye) > 0, way == Way::Locked, "seed {seed}, {way:?}: {bye}");
        }
        assert!(report.counted("last NOTIFY") > 0, "seed {seed}, {way:?}");
    }
}

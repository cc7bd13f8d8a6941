//! A user presses the BLF key of a switch twice. Each press must toggle the switch once, the phone
//! must be told so, and the lamp must follow without a flicker.

use std::time::Duration;

use applications::lamp::Shown;
use applications::notifier::Notifier;
use applications::packages::dialog;
use applications::ring::Ring;
use applications::switch::{Code, Codes};
use interface::host::Deployed;
use office::switch::{PAUSE, Switches};
use sip_message::{Bytes, HeaderName, Method, StatusCode};
use user_agent::{Dialog, Received, UserAgent};

use crate::mixed::actor::{Actor, Cast, Seat, Stage};
use crate::mixed::faults::OPENING;
use crate::mixed::judge::{Activity, Cover, Rule};
use crate::mixed::layout::{DOMAIN, EDGE};
use crate::mixed::line::{Line, Manner, State};

const USER: &str = "ann";
const PRESSES: usize = 2;
/// The call is over and the lamp has followed within this time, a failover included.
const STEP_MAX: Duration = Duration::from_secs(25);
/// The lamp is watched until a site that stood still has gone on.
const WATCHED_FOR: Duration = Duration::from_secs(10);
const MANNER: Manner =
    Manner { interval_s: None, refreshes: false, rings_for: None, is_reliable: false };

pub(super) struct Key {
    seat: Seat,
    watcher: UserAgent,
    /// One call for each press so far.
    lines: Vec<Line>,
    /// What the lamp has shown, and what the answers have said, without repetitions.
    lights: Vec<bool>,
    answers: Vec<bool>,
    phase: Phase,
    due: Duration,
}

#[derive(PartialEq)]
enum Phase {
    Idle,
    Pressing,
    Watching,
    Over,
}

fn uri_of_key() -> String {
    format!("sip:{}*{USER}@{DOMAIN}", PAUSE.code)
}

impl Key {
    pub(super) fn new(cast: &mut Cast<'_>, seat: Seat) -> Self {
        let domains = vec![DOMAIN.to_owned()];
        let shown = Shown { lamp_s: 600, in_dialog: true, in_presence: false, for_pickup: false };
        let switches = Switches { domain: DOMAIN.into(), ..Switches::default() };
        let codes = Codes {
            codes: [(PAUSE.code.into(), Code::Toggle(PAUSE))].into(),
            mailbox: None,
            ring: Ring {
                domains: domains.clone(),
                shown: Some(shown),
                switches,
                ..Ring::default()
            },
        };
        let packages = vec![dialog::NAME.to_owned()];
        let notifier =
            Notifier { open: packages.clone(), packages, domains, ..Notifier::default() };
        let setup = &mut cast.setup;
        setup.chain.extend([Deployed::of(notifier), Deployed::of(codes.clone())]);
        setup.codes = Some(codes);
        setup.users.insert(USER.into(), Vec::new());
        setup.carrier.push(seat.phone(0));
        Self {
            seat,
            watcher: UserAgent::new("lamp", seat.phone(0), EDGE),
            lines: Vec::new(),
            lights: Vec::new(),
            answers: Vec::new(),
            phase: Phase::Idle,
            due: OPENING,
        }
    }

    fn subscribe(&mut self, now: Duration) {
        let from = format!("sip:lamp@{}", self.seat.phone(0));
        let mut subscription = Dialog::outgoing(&mut self.watcher, &from, &uri_of_key());
        let mut request = subscription.request(&mut self.watcher, Method::Subscribe);
        request.headers.push(HeaderName::Event, dialog::NAME);
        self.watcher.ask(now, &request);
        self.phase = Phase::Pressing;
        self.due = now + STEP_MAX;
    }

    fn go_on(&mut self, now: Duration) {
        if self.lines.len() == PRESSES {
            self.phase = Phase::Watching;
            self.due = now + WATCHED_FOR;
            return;
        }
        let mut line = Line::new(USER, self.seat.phone(1 + self.lines.len()), MANNER);
        line.call(now, &format!("sip:{USER}@{DOMAIN}"), &uri_of_key());
        self.lines.push(line);
        self.due = now + STEP_MAX;
    }

    fn judge(&mut self, stage: &mut Stage<'_>) {
        let is_right = self.lights == [false, true, false] && self.answers == [true, false];
        if !is_right || self.phase != Phase::Watching {
            stage.complain(&Cover::new(0), Rule::NoService, self.stories().concat());
        }
        self.phase = Phase::Over;
    }
}

impl Actor for Key {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        if phone > 0 {
            if let Some(position) = bytes.strip_prefix(b"SIP/2.0 200 Switched ")
                && self.lines[phone - 1].state == State::Calling
            {
                self.answers.push(position.starts_with(b"On"));
            }
            self.lines[phone - 1].receive(stage.now, bytes);
        } else if let Received::Request(notify) = self.watcher.receive(stage.now, bytes) {
            let answer = self.watcher.answer(&notify, StatusCode::OK);
            self.watcher.respond(stage.now, &notify, &answer);
            if !notify.body.is_empty() {
                self.lights.push(String::from_utf8_lossy(&notify.body).contains("confirmed"));
                self.lights.dedup();
            }
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        let now = stage.now;
        let has_followed = self.lights.len() > self.lines.len()
            && self.lines.iter().all(|line| line.state == State::Over);
        match self.phase {
            Phase::Idle if self.due <= now => self.subscribe(now),
            Phase::Pressing if has_followed => self.go_on(now),
            Phase::Pressing | Phase::Watching if self.due <= now => self.judge(stage),
            _ => {}
        }
        self.watcher.wake(now);
        stage.send_all(&mut self.watcher);
        for line in &mut self.lines {
            line.wake(now);
            stage.send_all(&mut line.agent);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        if self.phase == Phase::Over {
            return None;
        }
        let of_lines = self.lines.iter().filter_map(Line::wake_at);
        of_lines.chain(self.watcher.wake_at()).chain([self.due]).min()
    }

    fn covers(&mut self, _: &mut dyn FnMut(&mut Cover, Activity)) {}

    fn stories(&self) -> Vec<String> {
        vec![format!("the answers said {:?}, and the lamp {:?}", self.answers, self.lights)]
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Blow, Flow, Trial, difference};
    use crate::mixed::switches::REPEATED;

    #[test]
    fn a_code_that_the_backup_site_asks_again_toggles_once() {
        let run = |blow| Trial { seed: 0, flow: Flow::FeatureCode, blow }.run(None, None);
        let calm = run(None);
        let mut struck = (1..=calm.messages).map(|after| run(Some((Blow::Killed, after))));
        let repeated = struck.find(|outcome| outcome.report.counted(REPEATED) > 0);
        assert_eq!(difference(&calm, &repeated.expect("a blow falls behind the copy")), None);
    }
}

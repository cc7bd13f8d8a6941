//! What the users do while a call from the carrier is in a queue, a group, a menu or a parking
//! slot. The call is there when the first fault begins, and has to reach its user afterwards.

use std::time::Duration;

use sip_message::{HeaderName, Method, StatusCode};

use super::parties::{TENANT_PREFIX, user_of};
use crate::mixed::actor::Stage;
use crate::mixed::layout::DOMAIN;
use crate::mixed::line::{Line, State};
use crate::mixed::talk::{Phase, Talk};

/// The key that leads from the menu to its user.
pub(super) const KEY: &str = "1";
pub(super) const SLOT: &str = "71";
/// The places of the phones among the lines of a call.
const CALLER: usize = 0;
const USER: usize = 1;
pub(super) const COLLEAGUE: usize = 2;
/// A queue leaves an agent alone for so long who has refused a call.
const AGENT_RESTS_FOR: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Application {
    /// The only agent is busy at first.
    Queue,
    /// The user and a colleague ring, and the user answers.
    Group,
    /// The caller listens to the prompt, and presses one key once.
    Menu,
    /// A colleague answers and parks the call, and the user fetches it.
    Parking,
}

impl Application {
    pub(super) const ALL: [Self; 4] = [Self::Queue, Self::Group, Self::Menu, Self::Parking];

    /// The call that passes the application. These calls are the first ones of each run.
    pub(super) fn call(self) -> usize {
        self as usize
    }

    /// The public number that leads to the application.
    pub(super) fn number(self) -> String {
        format!("{TENANT_PREFIX}9{}", self.call())
    }

    pub(super) fn has_colleague(self) -> bool {
        matches!(self, Self::Group | Self::Parking)
    }

    /// The line of the report that counts the calls which have reached their user.
    pub(super) fn counter(self) -> &'static str {
        match self {
            Self::Queue => "calls connected: after a wait in a queue",
            Self::Group => "calls connected: to a member of a group",
            Self::Menu => "calls connected: by a key in a menu",
            Self::Parking => "calls connected: fetched from a parking slot",
        }
    }
}

pub(super) struct Detour {
    application: Application,
    /// When somebody acts to end the caller's wait; `None` once that is done.
    pub(super) ends_at: Option<Duration>,
    is_parked: bool,
    /// The caller has pressed the key, which is yet to be taken to the relay.
    pub(super) has_key: bool,
}

impl Detour {
    /// Prepares the phones of a call that is yet to begin.
    pub(super) fn new(application: Application, talk: &mut Talk, ends_at: Duration) -> Self {
        talk.detour = ends_at - talk.begins_at;
        talk.is_answered_on_the_way = application != Application::Group;
        match application {
            Application::Queue => {
                talk.lines[USER].refuse_with(StatusCode::BUSY_HERE);
                talk.detour += AGENT_RESTS_FOR;
            }
            Application::Group => {
                talk.lines[USER].manner.rings_for = None;
                talk.lines[COLLEAGUE].manner.rings_for = None;
            }
            Application::Menu | Application::Parking => {}
        }
        Self { application, ends_at: Some(ends_at), is_parked: false, has_key: false }
    }

    pub(super) fn act(&mut self, stage: &mut Stage<'_>, talk: &mut Talk) {
        let now = stage.now;
        let is_due = self.ends_at.take_if(|at| *at <= now).is_some();
        if talk.phase != Phase::SetUp {
            return;
        }
        let is_up = |line: &Line| line.state == State::Up && !line.is_busy();
        let has_to_park = self.application == Application::Parking && !self.is_parked;
        if has_to_park && is_up(&talk.lines[COLLEAGUE]) && is_up(&talk.lines[CALLER]) {
            self.is_parked = true;
            let target = (HeaderName::ReferTo, format!("<sip:{SLOT}@{DOMAIN}>"));
            talk.lines[COLLEAGUE].ask(now, Method::Refer, vec![target]);
        }
        if is_due {
            self.end_wait(now, &mut talk.lines[USER]);
        }
        if talk.is_answered_on_the_way && is_up(&talk.lines[CALLER]) && is_up(&talk.lines[USER]) {
            talk.connect(stage);
        }
    }

    fn end_wait(&mut self, now: Duration, user: &mut Line) {
        match self.application {
            Application::Queue => user.refusal = None,
            Application::Group => {
                user.manner.rings_for = Some(Duration::from_secs(1));
                user.pick_up(now);
            }
            Application::Menu => self.has_key = true,
            Application::Parking => {
                let from = format!("sip:{}@{DOMAIN}", user_of(self.application.call()));
                user.call(now, &from, &format!("sip:{SLOT}@{DOMAIN}"));
            }
        }
    }
}

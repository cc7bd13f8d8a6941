//! Scenarios that suit any application, because they go along with whatever it does: they answer
//! whichever phone rings. What they see in the first run is expected in the runs with a kill.

use std::time::Duration;

use serde_json::Value;
use sip_message::Uri;

pub use crate::moves::check_keys;
use crate::phones::{Standing, uri_of};
use crate::scene::Scene;
use crate::world::World;

/// It is no whole second, so that an act seldom meets a timer of the application: a kill could
/// change which of them comes first.
const PAUSE: Duration = Duration::from_millis(1_370);
const TALK: Duration = Duration::from_secs(5);
/// Longer than the interval of the session timer.
const LONG_TALK: Duration = Duration::from_secs(35 * 60);
/// Longer than a phone may ring.
const RING: Duration = Duration::from_secs(200);
/// How long a phone stays with a menu, which may repeat itself for ever.
const LISTEN: Duration = Duration::from_secs(60);
/// How long an application may take to make the first phone ring.
const DIAL: Duration = Duration::from_secs(30);
/// How many phones are answered or refused one after the other.
const PHONES_MAX: usize = 8;

/// How a call goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Course {
    /// It is answered, and the first phone hangs up.
    Answered,
    /// It is answered, and the last phone hangs up.
    CalleeHangsUp,
    /// Every phone is busy.
    Busy,
    /// The first phone is busy, and any other one answers.
    FirstBusy,
    /// No phone answers.
    NoAnswer,
    /// The first phone gives up while another one rings.
    Cancelled,
    /// It lasts 35 minutes, unless the application ends it.
    Long,
}

/// Who begins a call, and what programs tell.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Opening {
    caller: String,
    callee: String,
    /// Phones that register for the callee first.
    pub registered: Vec<String>,
    /// An application and an event for it, which begins the call in place of the caller.
    pub told: Option<(String, Value)>,
    /// An application and an event that it is told once the call is answered.
    pub told_in_call: Option<(String, Value)>,
    /// Groups of keys. Each is pressed by the next phone whose keys are collected.
    pub keys: Vec<String>,
    /// The relay dies when the call has begun, and again while it is answered.
    pub loses_relay: bool,
}

impl Opening {
    /// One user or URI calls another one.
    ///
    /// # Errors
    /// When one of them is neither.
    pub fn new(caller: &str, callee: &str) -> Result<Self, String> {
        for party in [caller, callee] {
            let uri = uri_of(party).parse::<Uri>();
            uri.map_err(|error| format!("{party:?} is neither a user nor a URI: {error}"))?;
        }
        let (caller, callee) = (caller.into(), callee.into());
        Ok(Self {
            caller,
            callee,
            registered: Vec::new(),
            told: None,
            told_in_call: None,
            keys: Vec::new(),
            loses_relay: false,
        })
    }

    fn play(&self, scene: &mut Scene) {
        for phone in &self.registered {
            scene.register(&self.callee, phone);
        }
        match &self.told {
            Some((application, body)) => scene.tell(application, "test", body.clone()),
            None => scene.call(&self.caller, &self.callee),
        }
        scene.world.wait(DIAL, |world| {
            world.phones.lines.iter().any(|it| it.is_call() && it.standing != Standing::Calling)
        });
        scene.advance(PAUSE);
        self.lose_relay(scene);
    }

    fn lose_relay(&self, scene: &mut Scene) {
        if self.loses_relay {
            scene.lose_relay();
            scene.advance(PAUSE);
        }
    }
}

impl Course {
    /// All of them.
    pub const ALL: &'static [Self] = &[
        Self::Answered,
        Self::CalleeHangsUp,
        Self::Busy,
        Self::FirstBusy,
        Self::NoAnswer,
        Self::Cancelled,
        Self::Long,
    ];

    /// Its name on a command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Answered => "answered",
            Self::CalleeHangsUp => "callee-hangs-up",
            Self::Busy => "busy",
            Self::FirstBusy => "first-busy",
            Self::NoAnswer => "no-answer",
            Self::Cancelled => "cancelled",
            Self::Long => "long",
        }
    }

    /// Plays it, and says in a few words how the call was set up or why it was not.
    pub fn play(self, scene: &mut Scene, opening: &Opening) -> String {
        opening.play(scene);
        let keys = press(scene, &opening.keys);
        match self {
            Self::Answered | Self::CalleeHangsUp | Self::Long => {
                each_ringing(scene, PHONES_MAX, |scene, phone| scene.answer(phone));
            }
            Self::Busy => each_ringing(scene, PHONES_MAX, |scene, it| scene.refuse(it, 486)),
            Self::FirstBusy => {
                each_ringing(scene, 1, |scene, phone| scene.refuse(phone, 486));
                each_ringing(scene, PHONES_MAX, |scene, phone| scene.answer(phone));
            }
            Self::NoAnswer => stay(scene, RING),
            Self::Cancelled => {
                each_ringing(scene, opening.told.iter().len(), |scene, phone| scene.answer(phone));
                self.hang_up(scene);
            }
        }
        press(scene, keys);
        let world = &scene.world;
        let first = world.phones.lines.iter().find(|line| line.is_call());
        let story = first.map_or("no phone rang".into(), |line| world.describe(&line.phone));
        expect_the_same(scene);
        if self != Self::Cancelled && !scene.phones(Standing::Up).is_empty() {
            if let Some((application, body)) = &opening.told_in_call {
                scene.tell(application, &scene.call_id(), body.clone());
            }
            opening.lose_relay(scene);
            stay(scene, if self == Self::Long { LONG_TALK } else { TALK });
            expect_the_same(scene);
            self.hang_up(scene);
            expect_the_same(scene);
        }
        story
    }

    /// A phone that the application has left alone stays, so that the kit finds it.
    fn hang_up(self, scene: &mut Scene) {
        let phones = [scene.phones(Standing::Calling), scene.phones(Standing::Up)].concat();
        let phone = if self == Self::CalleeHangsUp { phones.last() } else { phones.first() };
        if let Some(phone) = phone.filter(|_| phones.len() + scene.ringing().len() > 1) {
            scene.hang_up(phone);
            scene.advance(PAUSE);
        }
    }
}

/// The phone whose keys the relay is asked for.
fn collected(world: &World) -> Option<String> {
    let mut phones = world.phones.lines.iter().map(|line| &line.phone);
    phones.find(|it| world.seat(it).is_some_and(|(_, seat)| seat.is_collected())).cloned()
}

/// Presses groups of keys for as long as they are collected, and returns those that are left.
fn press<'a>(scene: &mut Scene, mut groups: &'a [String]) -> &'a [String] {
    while let [keys, rest @ ..] = groups {
        let rings = |it: &World| it.phones.lines.iter().any(|it| it.standing == Standing::Ringing);
        scene.world.wait(DIAL, |world| collected(world).is_some() || rings(world));
        let Some(phone) = collected(&scene.world) else { break };
        scene.press(&phone, keys);
        scene.advance(PAUSE);
        groups = rest;
    }
    groups
}

fn stay(scene: &mut Scene, time: Duration) {
    scene.advance(time.min(LISTEN));
    if collected(&scene.world).is_none() {
        scene.advance(time.saturating_sub(LISTEN));
    }
}

fn each_ringing(scene: &mut Scene, phones_max: usize, act: fn(&mut Scene, &str)) {
    for _ in 0..phones_max {
        let Some(phone) = scene.ringing().into_iter().next() else { return };
        act(scene, &phone);
        scene.advance(PAUSE);
    }
}

/// Expects of each phone what is true of it now.
fn expect_the_same(scene: &mut Scene) {
    for number in 0..scene.world.phones.lines.len() {
        let lines = &scene.world.phones.lines;
        let (line, phone) = (&lines[number], lines[number].phone.clone());
        let is_latest = line.is_call() && lines[number + 1..].iter().all(|it| it.phone != phone);
        let partner = lines.iter().find(|other| line.sends_to(other) && other.sends_to(line));
        if let Some(partner) = partner.map(|partner| partner.phone.clone()) {
            scene.expect_talking(&phone, &partner);
        } else if is_latest && line.standing == Standing::Over {
            match line.status.filter(|_| !line.was_up) {
                Some(status) => scene.expect_status(&phone, status),
                None => scene.expect_ended(&phone),
            }
        }
    }
}

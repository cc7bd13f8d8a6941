//! The workload of relayed calls, whose relays die. Both phones of a call have to be told one
//! session that a living relay has.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use sip_message::Bytes;

use super::actor::{Actor, Cast, Stage};
use super::calls::between_peers;
use super::judge::{Activity, Cover, Rule};
use super::relays::{Death, Farm, SEAT};
use super::talk::{Phase, Talk};

/// What the numbers of relayed calls begin with.
pub(super) const PREFIX: &str = "relayed";
/// A call has its sound back within this time: a request may take 64 T1, and meet another one.
const BACK_WITHIN: Duration = Duration::from_secs(40);
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// From the return of one relay to the death of another.
const CALM: Duration = Duration::from_secs(5);

pub(super) fn cast(cast: &mut Cast<'_>) {
    let mut moments = [cast.moment(), cast.moment(), cast.moment()];
    moments.sort();
    let (mut farm, mut free_at) = (Farm::default(), Duration::ZERO);
    for moment in moments {
        let from = moment.max(free_at);
        let until = from + Duration::from_secs(cast.rng.pick(&[0, 2, 60]));
        let (relay, is_closed) = (cast.rng.below(2) as usize, cast.rng.chance(500));
        farm.deaths.push(Death { relay, during: from..until, is_closed });
        free_at = until + CALM;
    }
    let farm = cast.setup.relays.insert(Rc::new(RefCell::new(farm))).clone();
    for _ in 0..2 {
        cast.add(|cast, seat| {
            let mut talk = between_peers(cast, seat, PREFIX);
            talk.kind = "calls connected: through a relay";
            relayed(talk, farm.clone())
        });
    }
}

/// Makes the phones of a call complain when no relay of this farm carries their sound.
pub(super) fn relayed(mut talk: Talk, farm: Rc<RefCell<Farm>>) -> impl Actor {
    talk.cover.needs_services = true;
    Relayed {
        talk,
        farm,
        seats: [None, None],
        seen: BTreeSet::new(),
        mute_since: None,
        look_at: Duration::ZERO,
    }
}

struct Relayed {
    talk: Talk,
    farm: Rc<RefCell<Farm>>,
    /// Where each phone was last told to send its sound.
    seats: [Option<String>; 2],
    /// The messages with a session description, of which a repetition says nothing new.
    seen: BTreeSet<Bytes>,
    mute_since: Option<Duration>,
    look_at: Duration,
}

impl Relayed {
    fn look(&mut self, stage: &mut Stage<'_>) {
        let (now, [one, other]) = (stage.now, &self.seats);
        self.look_at = now + LOOK_EVERY;
        if one == other && one.as_ref().is_some_and(|seat| self.farm.borrow().relays(now, seat)) {
            self.mute_since = None;
        } else if now >= *self.mute_since.get_or_insert(now) + BACK_WITHIN {
            let what = format!("its phones send their sound to {one:?} and {other:?}");
            self.talk.complain(stage, Rule::NoSound, &what);
        }
    }
}

impl Actor for Relayed {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        let text = String::from_utf8_lossy(bytes);
        if phone < 2 && text.contains("\r\nm=audio") && self.seen.insert(bytes.clone()) {
            let seat = text.lines().rev().find_map(|line| line.strip_prefix(SEAT));
            if self.seats[phone].as_deref().zip(seat).is_some_and(|(old, new)| old != new) {
                stage.report.count("phones moved to another session of a relay");
            }
            self.seats[phone] = seat.map(str::to_owned);
        }
        self.talk.hear(stage, phone, bytes);
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        self.talk.act(stage);
        if self.talk.phase == Phase::Talking && self.look_at <= stage.now {
            self.look(stage);
        }
    }

    fn wake_at(&self) -> Option<Duration> {
        let look_at = (self.talk.phase == Phase::Talking).then_some(self.look_at);
        self.talk.wake_at().into_iter().chain(look_at).min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        self.talk.covers(each);
    }
}

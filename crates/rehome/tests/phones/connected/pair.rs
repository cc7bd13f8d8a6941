//! A phone on a connection, behind a NAT, and the baresip on UDP that it talks with.

use std::fmt::{self, Display};
use std::thread;

use super::SOON;
use super::edges::{self, Edges};
use crate::harness::stage::Stage;
use crate::network::Line;
use crate::phone::{Call, Event, Kind, Outcome, Phone};
use crate::{office, scenarios};

/// One of the two.
#[derive(Clone, Copy, Debug)]
pub(super) enum Side {
    Connected,
    Udp,
}

impl Side {
    pub(super) const BOTH: [Self; 2] = [Self::Connected, Self::Udp];

    pub(super) fn other(self) -> Self {
        Self::BOTH[1 - self as usize]
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Act {
    Hold,
    HangUp,
}

pub(super) struct Pair {
    transport: &'static str,
    /// By [`Side`], each with its latest call.
    ends: [(Phone, Call); 2],
}

impl Pair {
    /// Starts a pair for each kind and transport, and waits until all have logged in.
    pub(super) fn all(
        stage: &Stage,
        edges: &Edges,
        phones: &[(Kind, &'static str)],
    ) -> Outcome<Vec<Self>> {
        let start = |(number, &(kind, transport))| {
            let [user, partner] = edges::users(number);
            let settings = edges.settings(kind, transport);
            let connected = office::phone(stage, (kind, &user, Line::BehindNat), &settings);
            let settings = edges.settings(Kind::Baresip, "udp");
            let udp = office::phone(stage, (Kind::Baresip, &partner, Line::Open), &settings);
            Self { transport, ends: [(connected, 0), (udp, 0)] }
        };
        let mut pairs: Vec<_> = phones.iter().enumerate().map(start).collect();
        for (phone, _) in pairs.iter_mut().flat_map(|pair| &mut pair.ends) {
            phone.patience = SOON;
            phone.wait_ready()?;
            phone.shows(Event::Registered)?;
        }
        Ok(pairs)
    }

    /// This side, and the other one.
    fn ends(&mut self, side: Side) -> [&mut (Phone, Call); 2] {
        self.ends.get_disjoint_mut([side as usize, side.other() as usize]).expect("there are two")
    }

    /// One calls, the other answers, and they hear each other.
    pub(super) fn call(&mut self, caller: Side) -> Outcome {
        let [(caller, ours), (callee, theirs)] = self.ends(caller);
        [*ours, *theirs] = scenarios::talk(caller, callee)?;
        self.hear()
    }

    /// Returns when both phones show the result.
    pub(super) fn act(&mut self, (side, act): (Side, Act)) -> Outcome {
        let [(who, ours), (other, theirs)] = self.ends(side);
        let (key, here, there) = match act {
            Act::Hold => ("hold", Event::Holding, Event::Held),
            Act::HangUp => ("hang up", Event::Ended, Event::Ended),
        };
        who.tell_now(key, *ours)?;
        other.wait(there, *theirs)?;
        who.wait(here, *ours)
    }

    pub(super) fn resume(&mut self, side: Side) -> Outcome {
        let [(who, ours), (other, theirs)] = self.ends(side);
        who.tell("resume", *ours)?;
        other.wait(Event::Talking, *theirs)?;
        who.wait(Event::Talking, *ours)?;
        self.hear()
    }

    /// Waits until each has heard the other's tone for half a second, through a relay.
    pub(super) fn hear(&mut self) -> Outcome {
        self.ends.iter().for_each(|(phone, _)| phone.ear.forget());
        for side in [Side::Udp, Side::Connected] {
            let [(who, _), (whom, _)] = self.ends(side);
            if who.kind == Kind::Browser {
                who.plays(whom.tone)?;
            } else {
                let heard = who.ear.wait(whom.tone, 25).map_err(|why| format!("{who}: {why}"))?;
                assert!(heard.from.is_some_and(edges::is_relay), "{who}: {heard:?}");
            }
        }
        Ok(())
    }
}

impl Display for Pair {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} over {}", self.ends[0].0.kind, self.transport)
    }
}

/// Lets all pairs do something at the same time. `play` is also told the place of its pair.
pub(super) fn each<T: Send>(
    pairs: &mut [Pair],
    play: impl Fn(usize, &mut Pair) -> Outcome<T> + Sync,
) -> Outcome<Vec<T>> {
    let play = &|place, pair: &mut Pair| {
        play(place, pair).inspect_err(|why| println!("{pair} failed: {why}"))
    };
    thread::scope(|scope| {
        let start = |(place, pair)| scope.spawn(move || play(place, pair));
        let threads: Vec<_> = pairs.iter_mut().enumerate().map(start).collect();
        threads.into_iter().map(|thread| thread.join().expect("a pair plays")).collect()
    })
}

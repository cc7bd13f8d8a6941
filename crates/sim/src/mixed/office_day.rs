//! An office's day: chains of ordinary actions, such as transfers and pick-ups, judged after each.
//!
//! The *guest* is the party that is handed around, and the *host* is whoever talks with it. Two
//! hosts and a witness serve one tenant, and the active host may die at any message.
//!
//! | module | what it does |
//! |---|---|
//! | `chain` | draws, reads, prints and shortens the words of a chain |
//! | `script` | turns the words into steps, each a deed or something that has to become true |
//! | `office` | is the configuration |
//! | `day`, `handset`, `lamps` | are the phones and the carrier, and take the steps |
//! | `ear`, `books` | judge the sound, and the history and the bill |
//!
//! Deliberately absent: NAT, codecs and lost packets.

mod books;
mod chain;
mod day;
mod ear;
mod handset;
mod office;
mod script;

use std::time::Duration;

pub use chain::Chain;

use super::actor::Cast;
use super::every_message::Blow;
use super::faults::{OPENING, Script};
use super::layout::{Front, Layout};
use super::net::Net;
use super::world::Simulation;
use super::{Complaint, Outcome};
use crate::rng::Rng;

impl Chain {
    /// The chain of a seed. Every fourth has the death of a host, which takes a run to place.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        let mut rng = Rng::new(seed);
        let mut chain = Self::draw(&mut rng);
        if seed % 4 == 3 {
            chain.death = Some(1 + rng.below(chain.run(false).messages));
        }
        chain
    }

    /// Plays the chain. The trace keeps its lines if the run `is_shown`.
    #[must_use]
    pub fn run(&self, is_shown: bool) -> Outcome {
        // A chain without a death saves most of its time by not copying each step of a call.
        let has_death = self.death.is_some();
        let layout = Layout {
            front: if has_death { Front::Two } else { Front::One },
            has_witness: has_death,
            sites: 2,
            is_all_active: false,
            distance: Duration::from_millis(15),
            loss: 0,
            buffer: 4_096,
            machines_live: false,
            is_acknowledged: has_death,
        };
        let script = Script { story: "an office's day", episodes: Vec::new(), closing: OPENING };
        let mut draws = Rng::new(0);
        let mut cast = Cast::new(&mut draws, &layout, &script);
        cast.add(|cast, seat| day::Day::new(&mut cast.setup, seat, self));
        let mut net = Net::new(Rng::new(0), layout, None, is_shown.then(Default::default));
        net.blow = self.death.map(|after| (after, Blow::Killed.episode(&layout)));
        Simulation::new(net, cast.setup, cast.actors, &script).run()
    }

    /// The simplest chain that still has a complaint of the same kind, with that complaint.
    #[must_use]
    pub fn shrink(self, complaint: Complaint) -> (Self, Complaint) {
        for simpler in self.simpler() {
            if let Some(found) = simpler.run(false).complaints.pop()
                && kind_of(&found) == kind_of(&complaint)
            {
                return simpler.shrink(found);
            }
        }
        (self, complaint)
    }
}

/// The first word of a complaint, which names the step that has failed.
fn kind_of(complaint: &Complaint) -> Option<&str> {
    complaint.what.split(['(', ' ', ':']).next()
}

//! One engine and a view of two replicas, whose messages are written by hand.

use std::time::Duration;

use engine::{Engine, Input};
use joined_cores::engine_config;
use tier_protocol::{Cause, Command, PartitionView, Reply};
use vocab::{EngineId, Instant, LockToken, ReplicaId, SiteId, ViewNumber};

use crate::ua::new_invite;
use crate::world::{ALICE, Commands, PARTITION, b2bua, drain, setting};

pub(crate) const ONE: ReplicaId = ReplicaId(1);
pub(crate) const TWO: ReplicaId = ReplicaId(2);
pub(crate) const VIEW: ViewNumber = ViewNumber(5);

pub(crate) struct Pair {
    pub(crate) engine: Engine,
    pub(crate) now: Instant,
}

impl Pair {
    pub(crate) fn new() -> Self {
        let now = Instant(1_000_000_000);
        let view =
            PartitionView { members: vec![ONE, TWO], ..PartitionView::alone(PARTITION, VIEW, ONE) };
        let config = engine_config(EngineId(1), view, setting(SiteId(1), vec![b2bua()]));
        Self { engine: Engine::new(config), now }
    }

    /// The commands that come of an input, and to whom; datagrams are counted.
    pub(crate) fn input(&mut self, input: Input) -> (Commands, usize) {
        self.engine.handle_input(self.now, input);
        let (commands, sent) = drain(&mut self.engine);
        (commands, sent.len())
    }

    pub(crate) fn reply(&mut self, from: ReplicaId, reply: Reply) -> (Commands, usize) {
        self.input(Input::Reply { from, view: VIEW, reply })
    }
}

fn puts(commands: &[(ReplicaId, Command)]) -> Vec<ReplicaId> {
    let puts = commands.iter().filter(|(_, command)| matches!(command, Command::Put { .. }));
    puts.map(|(to, _)| *to).collect()
}

#[test]
fn a_put_is_said_again_to_whoever_does_not_answer() {
    let mut pair = Pair::new();
    let bytes = new_invite("shared");
    let (asked, _) = pair.input(Input::Datagram { source: ALICE.into(), bytes, offered_by: None });
    let [(ONE, Command::LockAndGet { key, turn, .. })] = asked[..] else { panic!("{asked:?}") };
    let token = LockToken { view: VIEW, counter: 1 };
    let cause = Cause::Asked { turn };
    let (record, dormant, resume, floor) = (None, false, false, None);
    let granted = Reply::Granted { key, token, cause, record, dormant, resume, floor, doubt: None };
    let (put, sent) = pair.reply(ONE, granted);
    assert_eq!((puts(&put), sent), (vec![ONE, TWO], 0));
    let Command::Put { record, .. } = &put[0].1 else { panic!("{put:?}") };
    let stored = Reply::Stored { key, stamp: record.header.stamp };
    assert_eq!(pair.reply(ONE, stored.clone()).1, 0, "the other has yet to store it");
    // The other had no room for the put: it was being decided who serves.
    pair.now = pair.now + Duration::from_secs(1);
    assert_eq!(puts(&pair.input(Input::Wake).0), [TWO]);
    assert!(pair.reply(TWO, stored).1 > 0, "everybody has it");
}

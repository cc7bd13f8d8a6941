//! Records of calls that ended: one id for each, whoever dies and wherever the call lives.

use std::collections::BTreeMap;
use std::time::Duration;

use call::Cdr;
use engine::Input;
use tier_protocol::{Command, EngineMessage, Entry, GateMessage, PutCdrs, Refusal, batch};
use vocab::{CallKey, EngineId, Epoch, SiteId};

use crate::basic::answered;
use crate::inbox::apply;
use crate::world::{ALICE, World, nothing_about};

type Id = (CallKey, u32, u16);

/// How often each record was written, and in which epochs.
fn written(worlds: &[&World]) -> BTreeMap<Id, Vec<Epoch>> {
    let mut all: BTreeMap<Id, Vec<Epoch>> = BTreeMap::new();
    for (account, epoch) in worlds.iter().flat_map(|world| &world.accounts) {
        let Cdr { key, salt, leg, .. } = account;
        all.entry((*key, *salt, *leg)).or_default().push(*epoch);
    }
    all
}

#[test]
fn a_record_leaves_once_the_end_is_stored() {
    let mut world = World::new();
    let mut call = answered(&mut world, "once");
    world.deaf = Some(EngineId(1));
    world.deliver(1, ALICE, call.alice.request("BYE"));
    assert_eq!(world.accounts, [], "nobody has said that the put is stored");
    // The engine dies between the put and its unlock: another one resumes.
    world.kill(1);
    let home = world.puts[0].header.stamp.epoch;
    assert_eq!(world.accounts.len(), 1);
    assert_eq!(world.accounts[0].1, home);
    world.advance(Duration::from_secs(60));
    assert!(!world.holds(call.key));
    assert_eq!(world.accounts.len(), 1);
}

/// The engine sent everything and died before anybody heard its unlock.
#[test]
fn a_record_that_is_written_again_has_the_same_id_and_epoch() {
    let mut world = World::new();
    let mut call = answered(&mut world, "again");
    let mut unheard = true;
    world.intercept = Some(Box::new(move |command| match command {
        Command::Unlock { key, .. } if unheard => {
            unheard = false;
            Some(nothing_about(*key))
        }
        _ => None,
    }));
    world.deliver(1, ALICE, call.alice.request("BYE"));
    assert_eq!(world.accounts.len(), 1);
    world.kill(1);
    assert_eq!(world.accounts.len(), 2, "its successor cannot know");
    let all = written(&[&world]);
    let epochs: Vec<&Epoch> = all.values().flatten().collect();
    assert_eq!((all.len(), epochs[0]), (1, epochs[1]));
    assert_eq!(world.accounts[0].0.ended_at, world.accounts[1].0.ended_at);
    let [.., first, again] = &world.events[..] else { panic!("the call has events") };
    assert_eq!(first, again);
}

#[test]
fn a_refused_end_is_not_written_down() {
    let mut world = World::new();
    let mut call = answered(&mut world, "refused");
    world.refuse_puts(2, Refusal::NotTheBase { held: None });
    world.deliver(1, ALICE, call.alice.request("BYE"));
    assert_eq!(world.accounts.len(), 1);
}

/// It crosses, wakes at site 2, ends there; the copy that site 1 may still have ends by its timer.
#[test]
fn d33_one_record_of_a_call_that_was_taken_over() {
    let mut home = World::new();
    let mut call = answered(&mut home, "crossed");
    let mut backup = World::at(SiteId(2));
    apply(&mut backup, 1, &[Entry::Record(home.last_put().trimmed())]);
    backup.sites(&[], &[1], 0);
    backup.deliver(1, ALICE, call.alice.request("BYE"));
    assert_eq!((home.accounts.len(), backup.accounts.len()), (0, 1));
    let away = backup.accounts[0].1;
    assert_eq!(away.site, SiteId(2));
    assert!(away > home.last_put().header.stamp.epoch);
    // Site 1 was alive behind a cut: its own record of the same call has the same id, so that it
    // can give way.
    home.advance(Duration::from_secs(3_600));
    assert_eq!(home.accounts.len(), 1);
    let all = written(&[&home, &backup]);
    assert_eq!(all.len(), 1, "{all:?}");
    assert_eq!(all.values().flatten().max(), Some(&away), "the later home is told by its epoch");
    assert_eq!(backup.accounts[0].0.why, servlet::EndReason::Bye);
    assert_ne!(home.accounts[0].0.why, servlet::EndReason::Bye, "it only timed out");
}

#[test]
fn a_call_is_billed_until_its_bye_first_came() {
    for (delay_s, is_same_datagram, billed_s) in [(4, true, 6), (4, false, 10), (30, true, 0)] {
        let mut world = World::new();
        let mut call = answered(&mut world, "late");
        world.advance(Duration::from_secs(10));
        let bye = call.alice.request("BYE");
        let bytes = if is_same_datagram { bye.clone() } else { "another".into() };
        world.input(1, Input::Delayed { bytes, by: Duration::from_secs(delay_s) });
        world.deliver(1, ALICE, bye);
        let (cdr, _) = &world.accounts[0];
        assert_eq!(cdr.ended_ms - cdr.wall_ms(cdr.answered_at.unwrap()), billed_s * 1_000);
        assert_eq!(world.events.last().unwrap().at_ms, cdr.ended_ms);
    }
}

#[test]
fn a_batch_leaves_the_queue_when_its_cdrs_are_written_or_the_disk_has_had_its_time() {
    let mut home = World::new();
    let mut call = answered(&mut home, "copied");
    home.deliver(1, ALICE, call.alice.request("BYE"));
    let mut packed = bytes::BytesMut::new();
    home.accounts[0].0.pack(&mut packed);
    home.events.iter().for_each(|events| events.pack(&mut packed));
    let put = PutCdrs { key: call.key, stamp: home.last_put().header.stamp, bytes: packed.into() };
    let bytes = batch::encode_with_cdrs(&[], &[put], 1).bytes;
    let offer = |world: &mut World, id, waited_ms| {
        world.gate(1, GateMessage::Batch { id, from: SiteId(1), bytes: bytes.clone(), waited_ms });
        world.messages.pop().unwrap()
    };
    let done = |id| EngineMessage::BatchDone { id, superseded: Vec::new() };
    let backup = &mut World::at(SiteId(2));
    assert_eq!(offer(backup, 1, 0), EngineMessage::BatchApplied { id: 1 });
    assert_eq!(offer(backup, 1, 500), EngineMessage::BatchApplied { id: 1 });
    assert_eq!(written(&[backup]), written(&[&home]));
    assert_eq!(backup.events, home.events);
    backup.input(1, Input::CdrCopiesWritten { batch: 1 });
    assert_eq!(backup.messages.pop(), Some(done(1)));
    offer(backup, 2, 0);
    assert_eq!(offer(backup, 2, 5_000), done(2));
    assert_eq!(backup.count(|stats| stats.batches_unwritten), 1);
}

//! One line for each message between processes, for traces.

use tier_protocol::{
    Command, EngineMessage, GateMessage, PartitionView, PeerMessage, Reply, SiteMessage,
    SweepMessage,
};
use vocab::{CallKey, ReplicaId, Stamp};

fn short(key: CallKey) -> String {
    key.to_string()[..6].to_owned()
}

fn stamp(stamp: &Stamp) -> String {
    let (n, site) = (stamp.epoch.n, stamp.epoch.site);
    format!("{n}@{site}.{}.v{}", stamp.token.counter, stamp.version.0)
}

pub(crate) fn command(command: &Command) -> String {
    let key = short(command.key());
    match command {
        Command::LockAndGet { begins, .. } => format!("LockAndGet {key} begins={begins}"),
        Command::Get { .. } => format!("Get {key}"),
        Command::Find { labels, .. } => format!("Find {labels:?}"),
        Command::Count { labels, .. } => format!("Count {labels:?}"),
        Command::Announce { editions, .. } => format!("Announce {editions:?}"),
        Command::CopyCdrs { key, .. } => format!("CopyCdrs {}", short(*key)),
        Command::Retract { editions, .. } => format!("Retract {editions:?}"),
        Command::Nudge { labels, .. } => format!("Nudge {labels:?}"),
        Command::Confirm { .. } => format!("Confirm {key}"),
        Command::Put { record, flags, .. } => format!(
            "Put {key} {} boundary={} unreleased={} bytes={}+{} deadline={:?}",
            stamp(&record.header.stamp),
            flags.boundary,
            flags.unreleased,
            record.crossing.len(),
            record.local.len(),
            record.header.deadline
        ),
        Command::Unlock { .. } => format!("Unlock {key}"),
        Command::Renew { .. } => format!("Renew {key}"),
        Command::Delete { tombstone, .. } => format!("Delete {key} {}", stamp(&tombstone.stamp)),
        Command::StoreDormant { record, .. } => {
            format!("StoreDormant {key} {}", stamp(&record.header.stamp))
        }
        Command::StoreTombstone { tombstone, .. } => {
            format!("StoreTombstone {key} {}", stamp(&tombstone.stamp))
        }
        Command::Poisoned { strike, .. } => format!("Poisoned {key} {:?}", strike.kind),
    }
}

pub(crate) fn reply(reply: &Reply) -> String {
    match reply {
        Reply::Granted { key, token, cause, record, dormant, resume, floor, doubt: _ } => format!(
            "Granted {} token={} {cause:?} record={} dormant={dormant} resume={resume} \
             floor={floor:?}",
            short(*key),
            token.counter,
            record.as_ref().map_or("none".to_owned(), |record| stamp(&record.header.stamp))
        ),
        Reply::Unchanged { key, token, .. } => {
            format!("Unchanged {} token={}", short(*key), token.counter)
        }
        Reply::Busy { key, .. } => format!("Busy {}", short(*key)),
        Reply::NotHere { key, .. } => format!("NotHere {}", short(*key)),
        Reply::Quarantined { key, .. } => format!("Quarantined {}", short(*key)),
        Reply::StaleView { key, .. } => format!("StaleView {}", short(*key)),
        Reply::Got { key, .. } => format!("Got {}", short(*key)),
        Reply::Announce { editions, .. } => format!("Announce {editions:?}"),
        Reply::Lost { key, .. } => format!("Lost {}", short(*key)),
        Reply::Found { keys, .. } => format!("Found {keys:?}"),
        Reply::Counted { counts, .. } => format!("Counted {counts:?}"),
        Reply::Confirmed { key, .. } => format!("Confirmed {}", short(*key)),
        Reply::Unprotected { key, stamp: of } => {
            format!("Unprotected {} {}", short(*key), stamp(of))
        }
        Reply::Stored { key, stamp: of } => format!("Stored {} {}", short(*key), stamp(of)),
        Reply::Refused { key, stamp: of, why } => {
            format!("Refused {} {} {why:?}", short(*key), stamp(of))
        }
        Reply::Dormant { key, outcome, .. } => format!("Dormant {} {outcome:?}", short(*key)),
    }
}

pub(crate) fn engine(message: &EngineMessage) -> String {
    match message {
        EngineMessage::ForwardTo { site, message } => {
            format!("ForwardTo site {site}: {}", short(message.key))
        }
        EngineMessage::Pull { key, .. } => format!("Pull {}", short(*key)),
        EngineMessage::Read { key, .. } => format!("Read {}", short(*key)),
        EngineMessage::BatchDone { id, superseded } => {
            format!("BatchDone {id} superseded={}", superseded.len())
        }
        EngineMessage::BatchApplied { id } => format!("BatchApplied {id}"),
        EngineMessage::BatchDeferred { id } => format!("BatchDeferred {id}"),
        EngineMessage::BatchPoison { id, superseded } => {
            format!("BatchPoison {id} superseded={}", superseded.len())
        }
    }
}

pub(crate) fn gate(message: &GateMessage) -> String {
    match message {
        GateMessage::Sites { here, alive, inbox, .. } => {
            format!("Sites here={here:?} alive={alive:?} inbox={inbox}")
        }
        GateMessage::Pulled { key, answer, .. } => {
            format!("Pulled {} {}", short(*key), pull_answer(answer))
        }
        GateMessage::Forwarded { from, message } => {
            format!("Forwarded from site {from}: {}", short(message.key))
        }
        GateMessage::Batch { id, bytes, .. } => format!("Batch {id} bytes={}", bytes.len()),
    }
}

/// `None` for messages that say nothing of a call: they are too many.
pub(crate) fn site(message: &SiteMessage) -> Option<String> {
    Some(match message {
        SiteMessage::Hello { .. } | SiteMessage::Load { .. } => return None,
        SiteMessage::Batch { id, bytes, .. } => format!("Batch {id} bytes={}", bytes.len()),
        SiteMessage::BatchStored { id, .. } => format!("BatchStored {id}"),
        SiteMessage::BatchRefused { id, .. } => format!("BatchRefused {id}"),
        SiteMessage::Superseded(calls) => {
            let keys: Vec<String> = calls.iter().map(|call| short(call.key)).collect();
            format!("Superseded {keys:?}")
        }
        SiteMessage::Merge { message } => format!("Merge {message:?}"),
        SiteMessage::KeysetAsk { cursor } => format!("KeysetAsk after {:?}", cursor.map(short)),
        SiteMessage::KeysetPage { entries, next, ask_later } => {
            let more = next.is_some();
            format!("KeysetPage entries={} more={more} ask_later={ask_later}", entries.len())
        }
        SiteMessage::Pull { key, .. } => format!("Pull {}", short(*key)),
        SiteMessage::Read { key, .. } => format!("Read {}", short(*key)),
        SiteMessage::Pulled { key, answer, .. } => {
            format!("Pulled {} {}", short(*key), pull_answer(answer))
        }
        SiteMessage::Forward(message) => format!("Forward {}", short(message.key)),
        SiteMessage::Sweep { ask, message } => sweep(*ask, message)?,
    })
}

/// `None` for messages that say that all is as it should be.
fn sweep(ask: u64, message: &SweepMessage) -> Option<String> {
    let shorts = |keys: &mut dyn Iterator<Item = CallKey>| keys.map(short).collect::<Vec<_>>();
    Some(match message {
        SweepMessage::Digest { .. } | SweepMessage::Same { .. } => return None,
        SweepMessage::Differs { slot } => format!("Differs {ask} slot={}", slot.0),
        SweepMessage::Calls { slot, calls } => {
            let keys = shorts(&mut calls.iter().map(|(key, _)| *key));
            format!("Calls {ask} slot={} {keys:?}", slot.0)
        }
        SweepMessage::Lacks { slot, keys } => {
            format!("Lacks {ask} slot={} {:?}", slot.0, shorts(&mut keys.iter().copied()))
        }
        SweepMessage::Wanted => "Wanted".to_owned(),
    })
}

fn pull_answer(answer: &tier_protocol::PullAnswer) -> String {
    match answer {
        tier_protocol::PullAnswer::Yours(record) => {
            format!("Yours {}", stamp(&record.header.stamp))
        }
        tier_protocol::PullAnswer::Lives(epoch) => format!("Lives {epoch:?}"),
        tier_protocol::PullAnswer::NoSuch => "NoSuch".to_owned(),
        tier_protocol::PullAnswer::AskLater => "AskLater".to_owned(),
        tier_protocol::PullAnswer::Copy(record) => {
            format!("Copy {}", stamp(&record.header.stamp))
        }
    }
}

/// Whether the command is a put or a removal.
pub(crate) fn is_put(command: &Command) -> bool {
    matches!(command, Command::Put { .. } | Command::Delete { .. })
}

/// `None` for signs of life: they are too many.
pub(crate) fn peer(message: &PeerMessage) -> Option<String> {
    Some(match message {
        PeerMessage::Ping { .. } | PeerMessage::Pong { .. } => return None,
        PeerMessage::News { revision, .. } => format!("News of the map of {revision}"),
        PeerMessage::CdrsCrossed { puts, .. } => format!("CdrsCrossed {}", puts.len()),
        PeerMessage::CopyAsk { view, after, .. } => format!("CopyAsk [{}] after {after:?}", view.0),
        PeerMessage::CopyPage { view, run, next, .. } => {
            let calls = &run.calls;
            let keys: Vec<String> =
                calls.iter().map(|call| call.record.header.key.to_string()[..6].into()).collect();
            let removed = run.removed.len();
            format!("CopyPage [{}] {keys:?} removed={removed} more={}", view.0, next.is_some())
        }
        PeerMessage::Compare { view, digest, .. } => format!("Compare [{}] {digest:016x}", view.0),
        PeerMessage::CompareAsk { view, .. } => format!("CompareAsk [{}]", view.0),
        PeerMessage::CompareKeys { view, calls, .. } => {
            format!("CompareKeys [{}] {} calls", view.0, calls.len())
        }
        PeerMessage::Repair { view, keys } => format!("Repair [{}] {keys:?}", view.0),
        PeerMessage::Repaired { view, calls, gone, floor, spilled: _ } => {
            let stamps: Vec<_> = calls.iter().map(|call| call.record.header.stamp).collect();
            format!("Repaired [{}] {stamps:?} gone={gone:?} floor={floor:?}", view.0)
        }
        PeerMessage::Spilled { view, calls } => format!("Spilled [{}] {}", view.0, calls.len()),
        PeerMessage::RowsAsk { .. }
        | PeerMessage::RowsFree { .. }
        | PeerMessage::ViewAsk { .. }
        | PeerMessage::ViewSame { .. }
        | PeerMessage::Ship { .. }
        | PeerMessage::Shipped { .. } => return None,
        PeerMessage::SpilledAsk { view, calls } => {
            format!("SpilledAsk [{}] {}", view.0, calls.len())
        }
        PeerMessage::Struck { view, strikes } => format!("Struck [{}] {}", view.0, strikes.len()),
        PeerMessage::Quarantined { view, .. } => format!("Quarantined [{}]", view.0),
        PeerMessage::Removed { view, .. } => format!("Removed [{}]", view.0),
        PeerMessage::QuarantineDropped { view, .. } => format!("QuarantineDropped [{}]", view.0),
        PeerMessage::Crossed { site, calls } => {
            format!("Crossed site {site}: {} calls", calls.len())
        }
    })
}

pub(crate) fn view(view: &PartitionView) -> String {
    let list = |of: &[ReplicaId]| {
        let names: Vec<String> = of.iter().map(|replica| format!("r{replica}")).collect();
        names.join(" ")
    };
    format!(
        "view {} of partition {}: [{}] joining [{}] led since {} slots {}",
        view.number.0,
        view.partition,
        list(&view.members),
        list(&view.joining),
        view.led_since.0,
        view.slots
    )
}

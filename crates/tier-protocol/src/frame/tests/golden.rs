//! The bytes of every message of version 1, kept for ever: `golden/v1/*.txt`, one message a line.
//!
//! Set `WRITE_GOLDEN=1` to write lines for messages that have none. An existing line is never
//! changed, because nodes of that version exist. When a message gets another encoding, its line
//! moves to `older.txt`, and must still be readable.

mod gate;

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use vocab::{
    CallKey, Epoch, Label, LabelKind, LockToken, ReplicaId, SiteId, Stamp, Version, ViewNumber,
};

use super::*;
use crate::batch::{self, Entry};
use crate::census::{Census, Phase, Share};
use crate::command::{PutFlags, Veto};
use crate::partition::{Progress, Return, SiteOrder, SiteStatus, Standing, Steering, Sweep};
use crate::peer::{CopiedCall, CopiedRun, CopiedState, KeyRange, PeerMessage, SpilledCall};
use crate::quarantine::{SetAside, Strike, StrikeKind};
use crate::record::{Hint, Record, RecordHeader, Tombstone};
use crate::reply::{Cause, DormantOutcome, Refusal};
use crate::site::{
    Course, ForwardedMessage, KeysetEntry, KeysetKind, PullAnswer, SiteState, Superseded,
};
use crate::sweep::SweepMessage;
use crate::view::{Seat, SiteMap, SlotMove, SlotSet};

const KEY: CallKey = CallKey(*b"\x00\x11\x22\x33\x44\x55\x66\x77\x88\x99\xaa\xbb\xcc\xdd\xee\xff");
const VIEW: ViewNumber = ViewNumber(300);
/// Messages that were written before replies said their view.
const NO_VIEW: ViewNumber = ViewNumber(0);
const TOKEN: LockToken = LockToken { view: VIEW, counter: 77 };
const EPOCH: Epoch = Epoch { n: 65_537, site: SiteId(2) };
const STAMP: Stamp = Stamp { epoch: EPOCH, token: TOKEN, version: Version(5) };
const BASE: Stamp = Stamp { epoch: EPOCH, token: TOKEN, version: Version(4) };
const TOMBSTONE: Tombstone = Tombstone { key: KEY, stamp: STAMP };
const PARTITION: PartitionId = PartitionId(3);

fn record() -> Record {
    let header = RecordHeader {
        key: KEY,
        stamp: STAMP,
        origin: SiteId(1),
        backup: Some(SiteId(1)),
        schema: 1,
        age: Duration::from_millis(1500),
        deadline: Some(Duration::from_millis(500)),
        crossing_deadline: Some(Duration::from_secs(1800)),
        hints: vec![(0, Hint::Steady), (4096, Hint::Busy)],
        crossed: vec![(SiteId(1), BASE)],
        labels: Box::default(),
        newer: crate::Newer::default(),
    };
    let (crossing, local) = (Bytes::from_static(b"crossing"), Bytes::from_static(b"local"));
    Record { header: Box::new(header), crossing, local }
}

fn editions() -> Vec<crate::resource::Edition> {
    vec![crate::resource::Edition { resource: 7, version: 9 }]
}

fn labels() -> Vec<Label> {
    vec![Label::new(LabelKind::User, "sip:alice@example.com"), Label::new(LabelKind::Relay, "one")]
}

fn labelled() -> Record {
    let mut record = record().trimmed();
    record.header.labels = labels().into();
    record
}

fn strike(kind: StrikeKind) -> Strike {
    Strike {
        kind,
        engine: EngineId(8),
        token: TOKEN,
        age: Duration::from_millis(20),
        what: "on purpose".into(),
        message: Bytes::from_static(b"INFO sip:b@example.net SIP/2.0\r\n"),
    }
}

fn set_aside() -> SetAside {
    let strikes = StrikeKind::ALL.map(strike).to_vec();
    let age = Duration::from_secs(3);
    SetAside { key: KEY, record: Some(record()), dormant: true, age, strikes }
}

pub(super) fn put() -> TierFrame {
    let flags = PutFlags {
        boundary: true,
        crossing_unchanged: true,
        unreleased: true,
        ..PutFlags::default()
    };
    let command =
        Command::Put { view: VIEW, record: record(), base: Some(BASE), flags, cdrs: None };
    TierFrame::Command { partition: PARTITION, command, sent_us: 0 }
}

fn put_ended() -> TierFrame {
    let flags = PutFlags { ended: true, ..PutFlags::default() };
    let command =
        Command::Put { view: VIEW, record: record(), base: Some(BASE), flags, cdrs: None };
    TierFrame::Command { partition: PARTITION, command, sent_us: 0 }
}

/// One name for each of `Veto::ALL`.
const VETOED: [&str; 8] = [
    "put_vetoed_undecided",
    "put_vetoed_set_up",
    "put_vetoed_leaving",
    "put_vetoed_no_ack",
    "put_vetoed_re_invite",
    "put_vetoed_transaction",
    "put_vetoed_application",
    "put_vetoed_close_requests",
];

fn put_vetoed(veto: Veto) -> TierFrame {
    let flags = PutFlags { veto: Some(veto), ..PutFlags::default() };
    let command =
        Command::Put { view: VIEW, record: record(), base: Some(BASE), flags, cdrs: None };
    TierFrame::Command { partition: PARTITION, command, sent_us: 0 }
}

fn commands() -> Vec<(&'static str, TierFrame)> {
    let (view, key, token, turn, batch) = (VIEW, KEY, TOKEN, 9, 6);
    let tombstone = TOMBSTONE;
    [
        (
            "lock_and_get",
            Command::LockAndGet {
                view,
                key,
                turn,
                begins: true,
                cached: Some(STAMP),
                yields: false,
            },
        ),
        ("get", Command::Get { view, key, turn }),
        ("confirm", Command::Confirm { view, key, turn }),
        ("count", Command::Count { view, key, turn, labels: labels() }),
        (
            "find",
            Command::Find { view, key, turn, labels: labels(), named: Some(key), after: Some(key) },
        ),
        ("announce", Command::Announce { view, key, editions: editions() }),
        ("retract", Command::Retract { view, key, editions: editions() }),
        ("copy_cdrs", Command::CopyCdrs { view, key, base: BASE, cdrs: "a bill".into() }),
        ("nudge", Command::Nudge { view, key, labels: labels() }),
        ("store_labelled", Command::StoreDormant { view, batch, record: labelled() }),
        ("unlock", Command::Unlock { view, key, token }),
        ("renew", Command::Renew { view, key, token }),
        ("delete", Command::Delete { view, tombstone, base: BASE, cdrs: None }),
        ("store_dormant", Command::StoreDormant { view, batch, record: record().trimmed() }),
        ("store_tombstone", Command::StoreTombstone { view, batch, tombstone }),
        ("poisoned", Command::Poisoned { view, key, strike: strike(StrikeKind::Panicked) }),
    ]
    .into_iter()
    .map(|(name, command)| (name, TierFrame::Command { partition: PARTITION, command, sent_us: 0 }))
    .chain([("put", put()), ("put_ended", put_ended())])
    .chain(VETOED.into_iter().zip(Veto::ALL.map(put_vetoed)))
    .collect()
}

fn grant(cause: Cause) -> Reply {
    let (key, token, record) = (KEY, TOKEN, Some(record()));
    Reply::Granted {
        key,
        token,
        cause,
        record,
        dormant: true,
        resume: true,
        floor: None,
        doubt: None,
    }
}

fn empty_grant(turn: u64) -> Reply {
    let (key, token, cause) = (KEY, TOKEN, Cause::Asked { turn });
    let floor = Some(EPOCH);
    Reply::Granted {
        key,
        token,
        cause,
        record: None,
        dormant: false,
        resume: false,
        floor,
        doubt: None,
    }
}

fn replies() -> Vec<(&'static str, TierFrame)> {
    let (key, turn, stamp, batch) = (KEY, 9, STAMP, 6);
    let refused = |why| Reply::Refused { key, stamp, why };
    let dormant = |outcome| Reply::Dormant { key, batch, outcome };
    [
        ("granted_asked", grant(Cause::Asked { turn })),
        ("granted_above_floor", empty_grant(turn)),
        ("granted_due", grant(Cause::Due)),
        ("granted_resume", grant(Cause::Resume)),
        ("granted_activate", grant(Cause::Activate)),
        ("granted_hand_back", grant(Cause::HandBack { to: SiteId(2) })),
        ("granted_news", grant(Cause::News { version: 9 })),
        ("announced", Reply::Announce { key, editions: editions(), sites: vec![SiteId(3)] }),
        ("lost", Reply::Lost { key, record: record(), unseen_for: Duration::from_secs(70) }),
        ("granted_nudged", grant(Cause::Nudged)),
        (
            "counted",
            Reply::Counted { key, turn, counts: vec![crate::Count { calls: 2, begun: 3 }] },
        ),
        ("found", Reply::Found { key, turn, keys: vec![key], has_more: true }),
        ("granted_quarantined", grant(Cause::Quarantined)),
        ("unchanged", Reply::Unchanged { key, token: TOKEN, turn, stamp }),
        ("busy", Reply::Busy { key, turn }),
        ("not_here", Reply::NotHere { key, turn }),
        ("quarantined", Reply::Quarantined { key, turn }),
        ("stale_view", Reply::StaleView { key, current: VIEW }),
        ("got", Reply::Got { key, turn, record: Some(record()), dormant: true }),
        ("confirmed", Reply::Confirmed { key, turn }),
        ("stored", Reply::Stored { key, stamp }),
        ("refused_old_token", refused(Refusal::OldToken)),
        ("refused_not_the_base", refused(Refusal::NotTheBase { held: Some(BASE) })),
        ("refused_full", refused(Refusal::Full)),
        ("dormant_stored", dormant(DormantOutcome::Stored)),
        ("dormant_stale", dormant(DormantOutcome::Stale)),
        ("dormant_superseded", dormant(DormantOutcome::Superseded { held: EPOCH })),
        ("dormant_full", dormant(DormantOutcome::Full)),
    ]
    .into_iter()
    .map(|(name, reply)| {
        (name, TierFrame::Reply { partition: PARTITION, view: NO_VIEW, reply, sent_us: 0 })
    })
    .chain([("stored_in_view", stored_in_view())])
    .collect()
}

fn stored_in_view() -> TierFrame {
    let reply = Reply::Stored { key: KEY, stamp: STAMP };
    TierFrame::Reply { partition: PARTITION, view: VIEW, reply, sent_us: 0 }
}

fn telling(telling: crate::Telling) -> SiteMessage {
    SiteMessage::Forward(ForwardedMessage {
        bytes: Bytes::new(),
        telling: Some(Box::new(telling)),
        ..message("0.0.0.0:0")
    })
}

fn told() -> SiteMessage {
    let [application, key, idempotency_key] = ["click", "order", "once"].map(String::from);
    let (engine, body) = (EngineId(3), Bytes::from_static(b"{}"));
    telling(crate::Telling::Told { engine, ticket: 7, application, key, idempotency_key, body })
}

fn heard() -> SiteMessage {
    let (hearing, call) = (crate::Hearing::Repeated, "call".into());
    telling(crate::Telling::Heard {
        is_unprotected: false,
        engine: EngineId(3),
        ticket: 7,
        hearing,
        call,
    })
}

fn message(source: &str) -> ForwardedMessage {
    let source = source.parse().expect("an address");
    let bytes = Bytes::from_static(b"BYE sip:b@example.net SIP/2.0\r\n\r\n");
    ForwardedMessage {
        key: KEY,
        source,
        edge: None,
        bytes,
        delay_ms: 0,
        connected: None,
        telling: None,
    }
}

fn links() -> Vec<(&'static str, TierFrame)> {
    let (key, turn, id, from) = (KEY, 9, 6, SiteId(2));
    let (none, superseded) = (Vec::new(), vec![Superseded { key, epoch: EPOCH }]);
    let hello = |dictionary, schema| {
        let (role, name) = (EngineId(8), "engine-1".into());
        TierFrame::Hello { role, name, version: 1, dictionary, schema }
    };
    let in_part = EngineMessage::BatchPoison { id, superseded: superseded.clone() };
    let engine = EngineMessage::ForwardTo { site: SiteId(2), message: message("192.0.2.1:5060") };
    let bytes = Bytes::from_static(b"batch");
    let view = PartitionView {
        partition: PARTITION,
        number: VIEW,
        led_since: NO_VIEW,
        members: vec![ReplicaId(1), ReplicaId(1000)],
        joining: vec![ReplicaId(3)],
        slots: SlotSet::ALL,
        life: 0,
    };
    let (led_since, slots) = (ViewNumber(7), SlotSet::share(1, 2));
    let half = PartitionView { led_since, slots, ..view.clone() };
    vec![
        ("load", TierFrame::Load { load: load() }),
        ("view_of_half", TierFrame::View(Box::new(half))),
        ("hello", hello(0, 0)),
        ("hello_dictionary", hello(1, 0)),
        ("hello_schema", hello(1, 2)),
        ("engine_forward_to", TierFrame::Engine(engine)),
        ("engine_pull", TierFrame::Engine(EngineMessage::Pull { key, turn })),
        ("engine_read", TierFrame::Engine(EngineMessage::Read { key, turn, for_twin: false })),
        ("engine_batch_done", TierFrame::Engine(EngineMessage::BatchDone { id, superseded })),
        ("engine_batch_applied", TierFrame::Engine(EngineMessage::BatchApplied { id })),
        ("engine_batch_deferred", TierFrame::Engine(EngineMessage::BatchDeferred { id })),
        (
            "engine_batch_poison",
            TierFrame::Engine(EngineMessage::BatchPoison { id, superseded: none }),
        ),
        ("engine_batch_poison_in_part", TierFrame::Engine(in_part)),
        ("gate_sites", TierFrame::Gate(gate_sites())),
        (
            "gate_pulled",
            TierFrame::Gate(GateMessage::Pulled { key, turn, answer: PullAnswer::Yours(record()) }),
        ),
        (
            "gate_forwarded",
            TierFrame::Gate(GateMessage::Forwarded {
                from,
                message: message("[2001:db8::1]:5060"),
            }),
        ),
        ("gate_batch", TierFrame::Gate(GateMessage::Batch { id, from, bytes, waited_ms: 12 })),
        ("view", TierFrame::View(Box::new(view))),
        ("replica", replica()),
        ("seats", TierFrame::Seats(vec![seat()])),
        ("seats_told", TierFrame::Seats(vec![Seat { partitions: 2, replicas: 3, ..seat() }])),
        ("ping", TierFrame::Ping { sent_us: 0 }),
        ("verdict", verdict()),
        ("routed", TierFrame::Routed { homes: vec![SiteId(1), SiteId(3)] }),
        ("pong", TierFrame::Pong { sent_us: 0 }),
    ]
}

fn gate_sites() -> GateMessage {
    GateMessage::Sites {
        here: SiteState::Serving,
        start: 3,
        alive: vec![(SiteId(2), SiteState::Returning), (SiteId(3), SiteState::Serving)],
        wakes_on_message: vec![SiteId(2)],
        inbox: 4,
        waiting: Vec::new(),
        schema: 0,
        is_refilling: false,
        condition: None,
    }
}

fn verdict() -> TierFrame {
    let fences = vec![crate::Fenced { site: SiteId(1), by: SiteId(2), id: 9 }];
    TierFrame::Verdict { heard: vec![SiteId(3)], fences, holds: true }
}

fn replica() -> TierFrame {
    let (replica, partition, name) = (ReplicaId(1000), PARTITION, "state-a".into());
    TierFrame::Replica { replica, partition, name, version: 1 }
}

fn seat() -> Seat {
    let (name, address) = ("state-a".into(), "192.0.2.1:9000".into());
    Seat {
        replica: ReplicaId(1000),
        partition: PARTITION,
        name,
        address,
        partitions: 0,
        replicas: 0,
    }
}

fn copied() -> CopiedCall {
    let state = CopiedState { unreleased: true, at_boundary: true, ..CopiedState::default() };
    CopiedCall {
        record: record(),
        state,
        lock: Some((EngineId(8), TOKEN)),
        floor: TOKEN,
        activated_from: Some(EPOCH),
        marks: vec![SiteId(1)],
    }
}

fn spilled() -> SpilledCall {
    SpilledCall {
        key: KEY,
        stamp: STAMP,
        due_in: Some(Duration::from_secs(1800)),
        digest: 77,
        state: CopiedState { at_boundary: true, known_elsewhere: true, ..CopiedState::default() },
        origin: SiteId(1),
        activated_from: Some(EPOCH),
        marks: vec![SiteId(1)],
        wakes_in: None,
        labels: Vec::new(),
        topic: None,
    }
}

fn barely_spilled() -> SpilledCall {
    let state = CopiedState { is_dormant: true, ..CopiedState::default() };
    SpilledCall { due_in: None, state, activated_from: None, marks: Vec::new(), ..spilled() }
}

fn peers() -> Vec<(&'static str, TierFrame)> {
    let (view, key, after, number) = (VIEW, KEY, Some(KEY), 5);
    let range = KeyRange { after, to: None };
    let page_of = |run| {
        let (next, total, floor) = (after, 9, TOKEN);
        PeerMessage::CopyPage { view, after, run, next, total, floor }
    };
    let page = |calls, spilled| page_of(CopiedRun { calls, spilled, ..CopiedRun::default() });
    let (removed, untold) = (vec![(key, STAMP)], vec![(key, SiteId(2))]);
    let over = CopiedRun { removed, untold, ..CopiedRun::default() };
    let repaired = |calls, spilled| {
        let (gone, floor) = (vec![key], TOKEN);
        PeerMessage::Repaired { view, calls, spilled, gone, floor }
    };
    let stamps = vec![(key, STAMP)];
    let (site, id, missing) = (SiteId(2), 7, vec![key]);
    let (calls, removals) = (stamps.clone(), stamps.clone());
    let ship = PeerMessage::Ship { view, site, id, calls, removals, cdrs: Vec::new() };
    let shipped = PeerMessage::Shipped { view, site, id, missing, bytes: 300, raw_bytes: 500 };
    [
        ("ping", PeerMessage::Ping { number }),
        ("pong", PeerMessage::Pong { number }),
        ("copy_ask", PeerMessage::CopyAsk { view, after, calls_max: 200 }),
        ("copy_page", page(vec![copied()], vec![])),
        ("copy_page_spilled", page(vec![], vec![spilled(), barely_spilled()])),
        ("copy_page_removed", page_of(over)),
        ("compare", PeerMessage::Compare { view, range, digest: 77 }),
        ("compare_ask", PeerMessage::CompareAsk { view, range }),
        ("compare_keys", PeerMessage::CompareKeys { view, range, calls: vec![(key, 77)] }),
        ("repair", PeerMessage::Repair { view, keys: vec![key] }),
        ("news", PeerMessage::News { revision: 300, store_revision: 301, map: map() }),
        ("repaired", repaired(vec![copied()], vec![])),
        ("repaired_spilled", repaired(vec![], vec![spilled()])),
        ("crossed", PeerMessage::Crossed { site: SiteId(2), calls: stamps.clone() }),
        ("cdrs_crossed", PeerMessage::CdrsCrossed { site, puts: stamps.clone() }),
        ("ship", ship),
        ("shipped", shipped),
        ("spilled", PeerMessage::Spilled { view, calls: stamps.clone() }),
        ("spilled_ask", PeerMessage::SpilledAsk { view, calls: stamps.clone() }),
        ("rows_ask", PeerMessage::RowsAsk { view, calls: stamps.clone() }),
        ("rows_free", PeerMessage::RowsFree { view, calls: stamps }),
        ("view_ask", PeerMessage::ViewAsk { view, ask: 9 }),
        ("view_same", PeerMessage::ViewSame { view, ask: 9 }),
        ("struck", PeerMessage::Struck { view, strikes: vec![(key, strike(StrikeKind::Broken))] }),
        ("quarantined", PeerMessage::Quarantined { view, aside: set_aside() }),
        ("removed", PeerMessage::Removed { view, tombstone: TOMBSTONE }),
        ("quarantine_dropped", PeerMessage::QuarantineDropped { view, keys: vec![key] }),
    ]
    .into_iter()
    .map(|(name, message)| (name, TierFrame::Peer(message)))
    .collect()
}

fn steered(site: SiteId) -> Steering {
    Steering {
        evacuate_to: Some(site),
        returning: Return::Paused,
        backup_to: Some(SiteId(3)),
        standing: Standing::default(),
    }
}

/// Messages between a site's gate and its partitions.
fn partitions() -> Vec<(&'static str, TierFrame)> {
    let (key, ask, id, site) = (KEY, 11, 6, SiteId(2));
    let (state, course) = (SiteState::Returning, Course::default());
    let status =
        SiteStatus { site, state, start: 3, dictionary: 1, course, refills: None, boot: 0 };
    let status_of = |alive, steering| {
        let (view, here, waiting) = (NO_VIEW, SiteState::Serving, vec![SiteId(3)]);
        SiteInput::Status { view, here, alive, waiting, steering }
    };
    let (steering, steered) = (Steering::default(), steered(site));
    let course = Course { evacuates: true, backup_to: Some(SiteId(3)) };
    let on_course = vec![SiteStatus { course, ..status }];
    let progress = Progress {
        active: 7,
        moved: vec![(site, 3)],
        refills: 2,
        dormant: vec![(site, 5)],
        ordered: vec![(site, 1)],
        at_risk: vec![(site, 4)],
        backed_up_at: Some(site),
        ..Progress::default()
    };
    let entries = vec![KeysetEntry { key, epoch: EPOCH, kind: KeysetKind::Moved }];
    let order = SiteInput::Order;
    let pulled = |from| SiteInput::Pulled { from, key, answer: PullAnswer::NoSuch };
    let page = SiteInput::KeysetPage { entries: entries.clone() };
    let to = [
        ("status", status_of(vec![status], steering)),
        ("status_steered", status_of(on_course, steered)),
        ("batch_stored", SiteInput::BatchStored { site, id }),
        ("batch_refused", SiteInput::BatchRefused { site, id }),
        ("link_down", SiteInput::LinkDown { view: NO_VIEW, site }),
        ("superseded", SiteInput::Superseded(vec![Superseded { key, epoch: EPOCH }])),
        ("moved_ask", SiteInput::MovedAsk { site, cursor: Some(key), ask }),
        ("keyset_ask", SiteInput::KeysetAsk { site, cursor: Some(key), ask }),
        ("pull", SiteInput::Pull { site, key, ask }),
        ("read", SiteInput::Read { site, key, ask, for_twin: false }),
        ("keyset_page", page),
        ("pulled", pulled(Some(site))),
        ("pulled_from_none", pulled(None)),
        ("settled", SiteInput::Settled { life: 4 }),
        ("progress_ask", SiteInput::ProgressAsk),
        ("activate_all", order(SiteOrder::ActivateAll { site, force: false })),
        ("activate_all_forced", order(SiteOrder::ActivateAll { site, force: true })),
        ("stop_activating", order(SiteOrder::StopActivating { site })),
        ("drop_backup", order(SiteOrder::DropBackup { site })),
        ("replication_on", order(SiteOrder::Replication { site, on: true })),
        ("replication_off", order(SiteOrder::Replication { site, on: false })),
        ("sweep", order(SiteOrder::Retired { site })),
    ];
    let (view, bytes, answer) =
        (VIEW, Bytes::from_static(b"batch"), PullAnswer::Yours(record().trimmed()));
    let from = [
        ("gate_publish", GateBound::Publish { site, id, view, bytes }),
        ("gate_keyset_page", GateBound::KeysetPage { site, ask, entries, next: Some(key) }),
        ("gate_pull_answer", GateBound::PullAnswer { site, ask, key, answer }),
        ("gate_pull", GateBound::Pull { key }),
        ("gate_progress", GateBound::Progress(Box::new(progress))),
    ];
    let to = to.into_iter().map(|(name, message)| (name, TierFrame::ToPartition(message)));
    let partition = PARTITION;
    to.chain(
        from.into_iter().map(|(name, message)| (name, TierFrame::ToGate { partition, message })),
    )
    .chain(gate::of_gatekeepers_and_sweeps())
    .collect()
}

fn load() -> Load {
    let share = |used| Share { used, room: 1_000 };
    Load {
        machine: 1,
        engines: share(2),
        primaries: share(3),
        cpu: share(4),
        memory: share(5),
        records: share(6),
        record_bytes: share(7),
        active: 8,
        dormant: vec![(SiteId(2), 9)],
        relays: Vec::new(),
        calls_per_hour: 10,
        backup_to: Some(SiteId(2)),
        census: Census { talking: 1, ringing: 2, registered: 3, lingering: 4, probes: 5 },
    }
}

/// An older release reads sixteen bits of a state, and passes over the others.
#[test]
fn a_phase_leaves_the_older_bits_of_a_state_alone() {
    let older = CopiedState { at_boundary: true, veto: Some(Veto::NoAck), ..Default::default() };
    let newer = CopiedState { phase: Some(Phase::Other), ..older };
    assert_eq!(newer.bits(), older.bits() | 6 << 16);
    assert_eq!(CopiedState::of_bits(newer.bits()), newer);
}

fn map() -> SiteMap {
    let view = PartitionView {
        slots: SlotSet::share(0, 2),
        ..PartitionView::alone(PARTITION, VIEW, ReplicaId(1000))
    };
    let slots = SlotSet::share(1, 4);
    let moved = SlotMove { from: PARTITION, to: PartitionId(4), slots, replicas: 3 };
    let (partitions, seats, moves) = (vec![view], vec![seat()], vec![moved]);
    SiteMap { last: VIEW, partitions, seats, moves, settled: 0 }
}

fn sites() -> Vec<(&'static str, SiteFrame)> {
    let (key, id, ask, partition) = (KEY, 6, 11, PARTITION);
    let entry = |kind| KeysetEntry { key, epoch: EPOCH, kind };
    let entries = vec![entry(KeysetKind::Moved), entry(KeysetKind::Dormant)];
    let pulled = |answer| SiteMessage::Pulled { key, ask, answer };
    let on_course = |state, dictionary, course| SiteMessage::Hello {
        site: SiteId(2),
        start: 3,
        state,
        dictionary,
        course,
        schema: 0,
        refills: None,
        boot: 0,
        sent_us: 0,
    };
    let greeting = |state, dictionary| on_course(state, dictionary, Course::default());
    let hello = |state| greeting(state, 0);
    let course = Course { evacuates: true, backup_to: Some(SiteId(1)) };
    let mut refilling = hello(SiteState::Serving);
    if let SiteMessage::Hello { refills, .. } = &mut refilling {
        *refills = Some(12);
    }
    let sweep = |message| SiteMessage::Sweep { ask, message };
    let (slot, stamp) = (vocab::Slot(5), record().header.stamp);
    let bytes = Bytes::from_static(b"batch");
    let waited = Duration::ZERO;
    [
        ("hello_returning", hello(SiteState::Returning)),
        ("hello_serving", hello(SiteState::Serving)),
        ("hello_dictionary", greeting(SiteState::Serving, 1)),
        ("hello_evacuates", on_course(SiteState::Serving, 1, course)),
        ("hello_refills", refilling),
        ("batch", SiteMessage::Batch { id, partition, view: VIEW, bytes, sent_us: 0, waited }),
        ("batch_stored", SiteMessage::BatchStored { id, partition }),
        ("batch_refused", SiteMessage::BatchRefused { id, partition }),
        ("superseded", SiteMessage::Superseded(vec![Superseded { key, epoch: EPOCH }])),
        (
            "merge_ask",
            SiteMessage::Merge { message: crate::MergeMessage::Ask { ask, cursor: Some(key) } },
        ),
        ("load", SiteMessage::Load { load: load() }),
        ("keyset_ask", SiteMessage::KeysetAsk { cursor: Some(key) }),
        ("keyset_page", SiteMessage::KeysetPage { entries, next: Some(key), ask_later: true }),
        ("pull", SiteMessage::Pull { key, ask }),
        ("read", SiteMessage::Read { key, ask, for_twin: false }),
        ("pulled_copy", pulled(PullAnswer::Copy(record().trimmed()))),
        ("pulled_yours", pulled(PullAnswer::Yours(record().trimmed()))),
        ("pulled_lives", pulled(PullAnswer::Lives(EPOCH))),
        ("pulled_no_such", pulled(PullAnswer::NoSuch)),
        ("pulled_ask_later", pulled(PullAnswer::AskLater)),
        ("forward", SiteMessage::Forward(message("192.0.2.1:5060"))),
        ("forward_told", told()),
        ("forward_heard", heard()),
        ("sweep_digest", sweep(SweepMessage::Digest { slot, calls: 3, digest: 9 })),
        ("sweep_same", sweep(SweepMessage::Same { slot })),
        ("sweep_differs", sweep(SweepMessage::Differs { slot })),
        ("sweep_calls", sweep(SweepMessage::Calls { slot, calls: vec![(key, stamp)] })),
        ("sweep_lacks", sweep(SweepMessage::Lacks { slot, keys: vec![key] })),
        ("sweep_wanted", sweep(SweepMessage::Wanted)),
    ]
    .into_iter()
    .map(|(name, message)| (name, SiteFrame(message)))
    .collect()
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}");
        text
    })
}

fn unhex(text: &str) -> Bytes {
    (0..text.len() / 2)
        .map(|i| u8::from_str_radix(&text[2 * i..2 * i + 2], 16).expect("hexadecimal digits"))
        .collect()
}

/// The lines of a golden file, with lines for `messages` added when asked to.
fn golden(file: &str, messages: &[(&str, Bytes)]) -> BTreeMap<String, Bytes> {
    let path: PathBuf = [env!("CARGO_MANIFEST_DIR"), "golden", "v1", file].iter().collect();
    let text = std::fs::read_to_string(&path).unwrap_or_default();
    let mut lines: BTreeMap<String, Bytes> = text
        .lines()
        .filter_map(|line| line.split_once(' '))
        .map(|(name, bytes)| (name.to_owned(), unhex(bytes)))
        .collect();
    if std::env::var_os("WRITE_GOLDEN").is_some() {
        for (name, bytes) in messages {
            lines.entry((*name).to_owned()).or_insert_with(|| bytes.clone());
        }
        let text = lines.iter().fold(String::new(), |mut text, (name, bytes)| {
            let _ = writeln!(text, "{name} {}", hex(bytes));
            text
        });
        std::fs::write(&path, text).expect("the golden folder can be written to");
    }
    lines
}

fn check<F: Frame + PartialEq + std::fmt::Debug>(
    file: &str,
    frames: Vec<(&'static str, F)>,
    encode_into: fn(&F, &mut BytesMut),
) {
    let encoded = |frame: &F| {
        let mut out = BytesMut::new();
        encode_into(frame, &mut out);
        out.freeze()
    };
    let messages: Vec<_> = frames.iter().map(|(name, frame)| (*name, encoded(frame))).collect();
    let golden = golden(file, &messages);
    assert_eq!(golden.len(), frames.len(), "{file}: one line for each message");
    for ((name, frame), (_, bytes)) in frames.into_iter().zip(messages) {
        let kept = golden.get(name).unwrap_or_else(|| panic!("{file} lacks {name}"));
        assert_eq!(hex(kept), hex(&bytes), "{file}: {name} is written in another way");
        let mut decoder = Decoder::<F>::new(MAX);
        decoder.push(kept);
        assert_eq!(decoder.poll(), Ok(Some(frame)), "{file}: {name} is read in another way");
    }
}

#[test]
fn commands_keep_their_bytes() {
    check("command.txt", commands(), TierFrame::encode_into);
}

#[test]
fn replies_keep_their_bytes() {
    check("reply.txt", replies(), TierFrame::encode_into);
}

#[test]
fn messages_between_replicas_keep_their_bytes() {
    check("peer.txt", peers(), TierFrame::encode_into);
}

#[test]
fn messages_of_the_gate_to_partitions_keep_their_bytes() {
    check("partition.txt", partitions(), TierFrame::encode_into);
}

#[test]
fn a_kept_map_is_read_as_ever() {
    let golden = golden("map.txt", &[("map", map().encode())]);
    assert_eq!(hex(&golden["map"]), hex(&map().encode()));
    assert_eq!(SiteMap::decode(golden["map"].clone()), Ok(map()));
}

#[test]
fn other_tier_messages_keep_their_bytes() {
    check("tier.txt", links(), TierFrame::encode_into);
}

#[test]
fn site_messages_keep_their_bytes() {
    check("site.txt", sites(), SiteFrame::encode_into);
}

/// Older builds say more in some messages.
#[test]
fn what_older_builds_say_is_read() {
    let messages = [replies(), partitions(), links()].into_iter().flatten();
    let messages: BTreeMap<_, _> = messages.collect();
    let between_sites: BTreeMap<_, _> = sites().into_iter().collect();
    for (name, frame) in golden("older.txt", &[]) {
        let (name, kind, body) = (name.as_str(), frame[1], frame.slice(HEADER..));
        match kind {
            SITE => assert_eq!(SiteFrame::decode(kind, body).as_ref(), Ok(&between_sites[name])),
            _ => assert_eq!(TierFrame::decode(kind, body).as_ref(), Ok(&messages[name]), "{name}"),
        }
    }
}

#[test]
fn a_kept_batch_is_read_as_ever() {
    // Only reading is compared: another zstd may compress in another way.
    let entries = [Entry::Record(record().trimmed()), Entry::Tombstone(TOMBSTONE)];
    let twenty: Vec<_> = entries.iter().cloned().cycle().take(20).collect();
    let cdrs = vec![crate::PutCdrs { key: KEY, stamp: STAMP, bytes: "a bill".into() }];
    let messages = [
        ("as_is", batch::encode(&entries[1..])),
        ("zstd", batch::encode(&twenty)),
        ("dictionary_1", batch::encode_for(&entries, 1).bytes),
        ("cdrs", batch::encode_with_cdrs(&entries, &cdrs, 1).bytes),
    ];
    let golden = golden("batch.txt", &messages);
    assert_eq!(batch::decode(&golden["as_is"], MAX), Ok(entries[1..].to_vec()));
    assert_eq!(batch::decode(&golden["zstd"], MAX), Ok(twenty));
    assert_eq!(batch::decode_cdrs(&golden["cdrs"], MAX), Ok(cdrs));
    assert_eq!(batch::dictionary_of(&golden["dictionary_1"]), 1);
    assert_eq!(batch::decode(&golden["dictionary_1"], MAX), Ok(entries.to_vec()));
}

//! A scripted engine: it sends the commands that a real engine sends for a call, but never looks
//! into the record.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use bytes::Bytes;
use engine::{Input, Output, Reason};
use joined_cores::{EngineCore, PARTITION};
use tier_protocol::batch::{self, Entry};
use tier_protocol::{
    Cause, Command, DormantOutcome, EngineMessage, GateMessage, Hint, PullAnswer, PutFlags, Record,
    RecordHeader, Reply, SiteState, Superseded, Tombstone,
};
use vocab::{CallKey, Epoch, Instant, LockToken, ReplicaId, SiteId, Stamp, Version, ViewNumber};

/// What an engine meant to do when it asked for a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    Begin,
    Change,
    /// Its dialogs are over; the record lingers for `LINGER`.
    Linger,
    End,
}

/// How long what merely lingers is kept.
const LINGER: Duration = Duration::from_secs(32);
/// The local section of a call of which only transactions linger.
const LINGERS: &[u8] = b"lingers";

/// What came of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// It was handled here.
    Done,
    /// It is to go to that site.
    Forward(SiteId),
    /// Nobody has such a call.
    NoSuch,
    /// To be asked again.
    Later,
}

struct Applying {
    left: usize,
    superseded: Vec<Superseded>,
    is_full: bool,
}

/// The engine of a site, in its start of this number.
pub(crate) struct Scripted {
    id: SiteId,
    start: u64,
    turns: u64,
    intents: BTreeMap<u64, (Intent, CallKey)>,
    /// What the last grant said of an earlier call of its key.
    floor: Option<Epoch>,
    /// Locks kept while another site is asked.
    pulling: BTreeMap<u64, (LockToken, CallKey, Intent)>,
    pub(crate) fates: VecDeque<(CallKey, Fate)>,
    applying: BTreeMap<u64, Applying>,
    alive: BTreeSet<SiteId>,
    pub(crate) state: SiteState,
    out: VecDeque<Output>,
}

impl EngineCore for Scripted {
    fn handle_input(&mut self, _: Instant, input: Input) {
        match input {
            Input::Reply { reply, .. } => self.reply(reply),
            Input::Gate(message) => self.message(message),
            _ => {}
        }
    }

    fn poll_output(&mut self) -> Output {
        self.out.pop_front().unwrap_or(Output::WakeAt(Instant::NEVER, Reason::Idle))
    }
}

impl Scripted {
    pub(crate) fn new(id: SiteId, start: u64) -> Self {
        Self {
            id,
            start,
            turns: 0,
            intents: BTreeMap::new(),
            floor: None,
            pulling: BTreeMap::new(),
            fates: VecDeque::new(),
            applying: BTreeMap::new(),
            alive: BTreeSet::new(),
            state: SiteState::Returning,
            out: VecDeque::new(),
        }
    }

    fn command(&mut self, command: Command) {
        let to = ReplicaId(self.start);
        self.out.push_back(Output::Command { to, partition: PARTITION, command });
    }

    /// Above the epoch before, and above all that this site gave before its last start.
    fn waking(&self, epoch: Epoch) -> Epoch {
        epoch.woken_at(self.id).max(Epoch::of_start(self.id, self.start))
    }

    fn view(&self) -> ViewNumber {
        ViewNumber(self.start)
    }

    pub(crate) fn ask(&mut self, key: CallKey, intent: Intent) {
        self.turns += 1;
        let turn = self.turns;
        self.intents.insert(turn, (intent, key));
        // Any input may have to pull: it takes the lock of a call that is not here, too.
        let (view, begins, cached) = (self.view(), true, None);
        self.command(Command::LockAndGet { view, key, turn, begins, cached, yields: false });
    }

    fn reply(&mut self, reply: Reply) {
        match reply {
            Reply::Granted { key, token, cause, record, dormant, floor, .. } => {
                self.floor = floor;
                self.granted(key, token, cause, record, dormant);
            }
            Reply::Dormant { key, batch, outcome } => self.applied(key, batch, outcome),
            Reply::Stored { .. } => {}
            // The call moved under the lock; whoever it was for asks again.
            Reply::Refused { .. } => {}
            other => panic!("{other:?}"),
        }
    }

    fn granted(
        &mut self,
        key: CallKey,
        token: LockToken,
        cause: Cause,
        record: Option<Record>,
        dormant: bool,
    ) {
        match cause {
            Cause::Asked { turn } => {
                let (intent, _) = self.intents.remove(&turn).expect("asked");
                return self.asked(key, token, intent, record, dormant);
            }
            Cause::Due | Cause::Nudged | Cause::News { .. } => {
                if let Some(old) = record.filter(|old| old.local == LINGERS) {
                    return self.delete(key, token, old.header.stamp);
                }
            }
            Cause::Resume | Cause::Quarantined => {}
            Cause::Activate => {
                if let Some(old) = record.filter(|_| dormant) {
                    let epoch = self.waking(old.header.stamp.epoch);
                    self.put(token, Some(old.header.stamp), epoch, old.clone());
                }
            }
            Cause::HandBack { to } => {
                if let Some(old) = record {
                    let epoch = old.header.stamp.epoch.given_to(to);
                    self.put(token, Some(old.header.stamp), epoch, old.clone());
                }
            }
        }
        self.unlock(key, token);
    }

    fn asked(
        &mut self,
        key: CallKey,
        token: LockToken,
        intent: Intent,
        record: Option<Record>,
        dormant: bool,
    ) {
        match record {
            Some(old) if !dormant => self.act(key, token, intent, &old),
            Some(old)
                if old.header.home() != self.id
                    && (old.crossing.is_empty() || self.alive.contains(&old.header.home())) =>
            {
                self.fates.push_back((key, Fate::Forward(old.header.home())));
                self.unlock(key, token);
            }
            Some(old) => {
                let epoch = self.waking(old.header.stamp.epoch);
                let woken = self.put(token, Some(old.header.stamp), epoch, old);
                self.act(key, token, intent, &woken);
            }
            None if intent == Intent::Begin => {
                let first = Epoch::of_start(self.id, self.start);
                let epoch = match self.floor.filter(|floor| *floor > first) {
                    Some(floor) if floor.site != self.id => floor.woken_at(self.id),
                    floor => floor.unwrap_or(first),
                };
                let fresh = fresh(key, self.id);
                self.put(token, None, epoch, fresh);
                self.unlock(key, token);
            }
            None => {
                self.turns += 1;
                let turn = self.turns;
                self.pulling.insert(turn, (token, key, intent));
                self.out.push_back(Output::Gate(EngineMessage::Pull { key, turn }));
            }
        }
    }

    fn act(&mut self, key: CallKey, token: LockToken, intent: Intent, old: &Record) {
        self.fates.push_back((key, Fate::Done));
        let base = old.header.stamp;
        let mut next = old.clone();
        match intent {
            // A message that comes late is absorbed by what lingers.
            Intent::Change => {}
            Intent::Begin => {
                next.local = Bytes::new();
                next.header.deadline = None;
            }
            Intent::Linger => {
                next.local = Bytes::from_static(LINGERS);
                next.header.deadline = Some(LINGER);
            }
            Intent::End => return self.delete(key, token, base),
        }
        self.put(token, Some(base), base.epoch, next);
        self.unlock(key, token);
    }

    fn delete(&mut self, key: CallKey, token: LockToken, base: Stamp) {
        let stamp = Stamp { token, version: Version(base.version.0 + 1), ..base };
        let tombstone = Tombstone { key, stamp };
        self.command(Command::Delete { view: self.view(), tombstone, base, cdrs: None });
    }

    fn put(
        &mut self,
        token: LockToken,
        base: Option<Stamp>,
        epoch: Epoch,
        mut next: Record,
    ) -> Record {
        let version = Version(next.header.stamp.version.0 + 1);
        next.header.stamp = Stamp { epoch, token, version };
        next.header.age = Duration::ZERO;
        let ended = next.local == LINGERS;
        let flags = PutFlags { boundary: true, ended, ..PutFlags::default() };
        let (view, record) = (self.view(), next.clone());
        self.command(Command::Put { view, record, base, flags, cdrs: None });
        next
    }

    fn unlock(&mut self, key: CallKey, token: LockToken) {
        self.command(Command::Unlock { view: self.view(), key, token });
    }

    fn message(&mut self, message: GateMessage) {
        match message {
            GateMessage::Sites { here, alive, .. } => {
                self.state = here;
                self.alive = alive.into_iter().map(|(site, _)| site).collect();
            }
            GateMessage::Pulled { key, turn, answer } => {
                let Some((token, _, intent)) = self.pulling.remove(&turn) else { return };
                let fate = match answer {
                    PullAnswer::Yours(record) => {
                        let epoch = self.waking(record.header.stamp.epoch);
                        let woken = self.put(token, None, epoch, record);
                        return self.act(key, token, intent, &woken);
                    }
                    PullAnswer::Lives(epoch) => Fate::Forward(epoch.site),
                    PullAnswer::NoSuch => Fate::NoSuch,
                    PullAnswer::AskLater | PullAnswer::Copy(_) => Fate::Later,
                };
                self.fates.push_back((key, fate));
                self.unlock(key, token);
            }
            GateMessage::Batch { id, bytes, waited_ms, .. } => {
                let entries = batch::decode(&bytes, 1 << 20).expect("a batch");
                let left = entries.len();
                let applying = Applying { left, superseded: Vec::new(), is_full: false };
                self.applying.insert(id, applying);
                for entry in entries {
                    let view = self.view();
                    self.command(match entry {
                        Entry::Record(mut record) => {
                            record.header.age += Duration::from_millis(waited_ms);
                            Command::StoreDormant { view, batch: id, record }
                        }
                        Entry::Tombstone(tombstone) => {
                            Command::StoreTombstone { view, batch: id, tombstone }
                        }
                    });
                }
            }
            GateMessage::Forwarded { .. } => {}
        }
    }

    fn applied(&mut self, key: CallKey, id: u64, outcome: DormantOutcome) {
        let Some(applying) = self.applying.get_mut(&id) else { return };
        applying.left -= 1;
        match outcome {
            DormantOutcome::Stored | DormantOutcome::Stale => {}
            DormantOutcome::Superseded { held } => {
                applying.superseded.push(Superseded { key, epoch: held });
            }
            DormantOutcome::Full => applying.is_full = true,
        }
        if applying.left > 0 {
            return;
        }
        let applying = self.applying.remove(&id).expect("found above");
        let message = if applying.is_full {
            EngineMessage::BatchDeferred { id }
        } else {
            EngineMessage::BatchDone { id, superseded: applying.superseded }
        };
        self.out.push_back(Output::Gate(message));
    }
}

fn fresh(key: CallKey, site: SiteId) -> Record {
    let epoch = Epoch { n: 0, site };
    let stamp = Stamp { epoch, token: LockToken::default(), version: Version(0) };
    let header = RecordHeader {
        key,
        stamp,
        origin: site,
        backup: None,
        schema: 1,
        age: Duration::ZERO,
        deadline: None,
        crossing_deadline: None,
        hints: vec![(0, Hint::Steady)],
        crossed: Vec::new(),
        labels: Box::default(),
        newer: tier_protocol::Newer::default(),
    };
    Record {
        header: Box::new(header),
        crossing: Bytes::from_static(b"dialog"),
        local: Bytes::new(),
    }
}

//! One site whose engines are watched, and made to fail, on a clock that is set by hand.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use call::{Cdr, Setting};
use engine::{Config, Engine, Input, Limits, Stats};
use joined_cores::{Output, Site, engine_config, replica_config};
use replica::Replica;
use servlet::Application;
use sip_message::{Message, parse_datagram};
use tier_protocol::{
    Command, Course, EngineMessage, GateMessage, PartitionView, PutFlags, Record, Refusal, Reply,
    SetAside, SiteState, SiteStatus, Steering, Tombstone,
};
use vocab::{CallKey, EngineId, Epoch, Instant, ReplicaId, SiteId, ViewNumber};

pub(crate) use joined_cores::{ALICE, BOB, PARTITION, b2bua, secret};

/// Outputs that may follow from one input: far more than any script needs, so a livelock fails its
/// test.
const OUTPUTS_MAX: usize = 100_000;

/// What is done to a command before the replica sees it: `Some` answers in its stead.
pub(crate) type Intercept = Box<dyn FnMut(&Command) -> Option<Reply>>;

/// What an [`Intercept`] gives so that a command has no answer: engines pass over it, as no turn
/// has the number 0.
pub(crate) fn nothing_about(key: CallKey) -> Reply {
    Reply::NotHere { key, turn: 0 }
}

pub(crate) struct World {
    pub(crate) here: SiteId,
    pub(crate) site: Site,
    pub(crate) config: Config,
    /// Everything sent, in order.
    pub(crate) sent: Vec<(SocketAddr, Message)>,
    /// The same for connections.
    pub(crate) streamed: Vec<(call::Peer, Message)>,
    pub(crate) taken: Vec<(call::Peer, vocab::Mark)>,
    pub(crate) messages: Vec<EngineMessage>,
    pub(crate) bounced: Vec<(SiteId, Bytes)>,
    /// What was written down of calls that ended.
    pub(crate) accounts: Vec<(Cdr, Epoch)>,
    pub(crate) events: Vec<call::Events>,
    pub(crate) questions: Vec<call::Question>,
    /// The directory. It says nothing of any other name.
    pub(crate) users: BTreeMap<admission::Name, Arc<admission::User>>,
    pub(crate) logins: Vec<engine::Login>,
    /// The names that engines want looked up.
    pub(crate) look_ups: Vec<(EngineId, engine::next_hops::Query)>,
    /// The answers to events, with their tickets.
    pub(crate) heard: Vec<(u64, call::Heard)>,
    pub(crate) notices: Vec<call::NoticeKind>,
    /// What the replica said to the gate.
    pub(crate) to_gate: Vec<tier_protocol::GateBound>,
    /// Every record that was put.
    pub(crate) puts: Vec<Record>,
    /// What the last put said of itself.
    pub(crate) flags: PutFlags,
    pub(crate) deletes: Vec<Tombstone>,
    /// This engine dies as soon as the replica has its next put.
    pub(crate) dies_after_put: Option<EngineId>,
    pub(crate) intercept: Option<Intercept>,
    /// This engine does not hear that its puts are stored.
    pub(crate) deaf: Option<EngineId>,
    /// This engine dies of the next record that it is given.
    pub(crate) dies_of_grant: Option<EngineId>,
    /// The record of this call makes no sense to whoever gets it.
    pub(crate) garbles: Option<CallKey>,
}

impl World {
    /// Site 1 with two engines and the B2BUA that calls Bob.
    pub(crate) fn new() -> Self {
        // Nothing is kept between turns, so that every turn goes through the encoding.
        let limits = Limits { cache_calls_max: 0, ..Limits::default() };
        Self::of_site(SiteId(1), limits, vec![b2bua()])
    }

    /// Any site with the B2BUA and the default limits, so that engines keep decoded calls.
    pub(crate) fn at(here: SiteId) -> Self {
        Self::of_site(here, Limits::default(), vec![b2bua()])
    }

    /// Like [`Self::new`] at any site, and calls cross while they ring.
    pub(crate) fn early(here: SiteId) -> Self {
        let limits = Limits { cache_calls_max: 0, ..Limits::default() };
        let early = [0].into();
        Self::of_setting(limits, Setting { early, ..setting(here, vec![b2bua()]) })
    }

    pub(crate) fn of_site(
        here: SiteId,
        limits: Limits,
        applications: Vec<Arc<dyn Application>>,
    ) -> Self {
        Self::of_setting(limits, setting(here, applications))
    }

    pub(crate) fn of_setting(limits: Limits, setting: Setting) -> Self {
        Self::with_room(limits, setting, replica::Limits::default().calls_max)
    }

    /// Its replica holds at most `calls_max` records.
    pub(crate) fn with_room(limits: Limits, setting: Setting, calls_max: usize) -> Self {
        let here = setting.here;
        let number = ViewNumber(u64::from(here.0));
        let view = PartitionView::alone(PARTITION, number, ReplicaId(1));
        let now = Instant(1_000_000_000);
        let config = Config { limits, ..engine_config(EngineId(0), view.clone(), setting) };
        // An ask that waits for a lost lock is given up before the lock's lease ends.
        let pace =
            replica::Pace { lock_lease: Duration::from_secs(10), ..replica::Pace::default() };
        let mut replica = replica::Config { pace, ..replica_config(here, view) };
        replica.limits.calls_max = calls_max;
        let mut world = Self {
            here,
            site: Site::new(now, Replica::new(now, replica)),
            sent: Vec::new(),
            streamed: Vec::new(),
            taken: Vec::new(),
            messages: Vec::new(),
            bounced: Vec::new(),
            accounts: Vec::new(),
            events: Vec::new(),
            questions: Vec::new(),
            users: BTreeMap::new(),
            logins: Vec::new(),
            look_ups: Vec::new(),
            heard: Vec::new(),
            notices: Vec::new(),
            to_gate: Vec::new(),
            puts: Vec::new(),
            flags: PutFlags::default(),
            deletes: Vec::new(),
            dies_after_put: None,
            config,
            intercept: None,
            deaf: None,
            dies_of_grant: None,
            garbles: None,
        };
        world.add_engine(1);
        world.add_engine(2);
        world
    }

    /// From here on engines send phones to this edge for calls that live at `site`.
    pub(crate) fn redirect(&mut self, site: SiteId, edge: call::Edge) {
        self.config.redirects.insert(site, edge);
    }

    /// Engines that are started from here on have an admission stage.
    pub(crate) fn guard(&mut self, admission: admission::Config) {
        self.config.admission = Some(admission);
    }

    /// Starts one more engine.
    pub(crate) fn add_engine(&mut self, number: u64) {
        let engine = EngineId(number);
        let config = Config { engine, ..self.config.clone() };
        self.site.add_engine(engine, Engine::new(config));
        self.settle();
    }

    /// What the replica keeps in quarantine.
    pub(crate) fn quarantined(&self) -> Vec<SetAside> {
        self.site.replica.quarantined(self.site.now)
    }

    /// Calls that the replica holds.
    pub(crate) fn calls(&self) -> usize {
        self.site.replica.calls(None, 10_000).len()
    }

    /// A datagram from outside reaches an engine.
    pub(crate) fn deliver(&mut self, engine: u64, source: SocketAddr, bytes: Bytes) {
        self.offer(engine, source, bytes, None);
    }

    pub(crate) fn offer(
        &mut self,
        engine: u64,
        source: SocketAddr,
        bytes: Bytes,
        offered_by: Option<SiteId>,
    ) {
        self.input(engine, Input::Datagram { source: source.into(), bytes, offered_by });
    }

    pub(crate) fn gate(&mut self, engine: u64, message: GateMessage) {
        self.input(engine, Input::Gate(message));
    }

    /// Tells both engines which other sites answer and wake on a message.
    pub(crate) fn sites(&mut self, alive: &[u16], wakes: &[u16], inbox: u64) {
        for engine in [1, 2] {
            self.gate(engine, sites(SiteState::Serving, alive, wakes, inbox));
        }
    }

    pub(crate) fn input(&mut self, engine: u64, input: Input) {
        self.site.to_engine(EngineId(engine), input);
        self.settle();
    }

    /// Messages to the replica from outside its engines.
    pub(crate) fn tell_replica(&mut self, input: replica::Input) {
        self.site.to_replica(input);
        self.settle();
    }

    /// Tells the replica, as the gate does, which other sites answer and what is ordered.
    pub(crate) fn tell_status(&mut self, alive: Vec<SiteStatus>, steering: Steering) {
        self.tell_replica(replica::Input::Site(replica::SiteInput::Status {
            view: ViewNumber::default(),
            here: SiteState::Serving,
            alive,
            waiting: Vec::new(),
            steering,
        }));
    }

    /// From here on, an engine that asks for a lock gets no answer.
    pub(crate) fn leave_locks_unanswered(&mut self) {
        self.intercept = Some(Box::new(|command| match command {
            Command::LockAndGet { key, .. } => Some(nothing_about(*key)),
            _ => None,
        }));
    }

    /// The next `count` puts are refused before the replica sees them.
    pub(crate) fn refuse_puts(&mut self, mut count: usize, why: Refusal) {
        self.intercept = Some(Box::new(move |command| match command {
            Command::Put { record, .. } if count > 0 => {
                count -= 1;
                Some(Reply::Refused { key: record.header.key, stamp: record.header.stamp, why })
            }
            _ => None,
        }));
    }

    /// The engine dies: the replica notices its broken link.
    pub(crate) fn kill(&mut self, engine: u64) {
        self.site.kill_engine(EngineId(engine));
        self.settle();
    }

    /// Lets time pass, stopping at every instant that somebody asked to be woken at.
    pub(crate) fn advance(&mut self, by: Duration) {
        let until = self.site.now + by;
        while self.site.wake_before(until) {
            self.settle();
        }
    }

    /// Takes what was sent to `addr` since the last time.
    pub(crate) fn take(&mut self, addr: SocketAddr) -> Vec<Message> {
        let (taken, rest) = std::mem::take(&mut self.sent).into_iter().partition(|s| s.0 == addr);
        self.sent = rest;
        let taken: Vec<(SocketAddr, Message)> = taken;
        taken.into_iter().map(|(_, message)| message).collect()
    }

    /// The sum of a counter over the engines.
    pub(crate) fn count(&self, of: fn(&Stats) -> u64) -> u64 {
        self.site.engines.values().map(|engine| of(&engine.stats())).sum()
    }

    /// What all engines refused: method, status, count.
    pub(crate) fn refusals(&self) -> Vec<(&'static str, u16, u64)> {
        let mut all = BTreeMap::new();
        for (method, status, count) in self.site.engines.values().flat_map(|e| e.refusals().iter())
        {
            *all.entry((method, status)).or_default() += count;
        }
        all.into_iter().map(|((method, status), count)| (method, status, count)).collect()
    }

    pub(crate) fn holds(&self, key: CallKey) -> bool {
        self.site.replica.get(self.site.now, key).is_some()
    }

    /// The newest record that was put.
    pub(crate) fn last_put(&self) -> &Record {
        self.puts.last().expect("something was put")
    }

    /// Carries outputs to where they belong until no core has any.
    fn settle(&mut self) {
        for _ in 0..OUTPUTS_MAX {
            match self.site.poll_output() {
                Some(Output::Engine(id, output)) => self.of_engine(id, output),
                Some(Output::Replica(replica::Output::Reply { engine, view, reply })) => {
                    self.reply(engine, view, reply);
                }
                // The scripts play the gate themselves.
                Some(Output::Replica(replica::Output::Gate(said))) => self.to_gate.push(said),
                Some(output) => self.site.carry(output),
                None => return,
            }
        }
        panic!("the engines and the replica never come to rest");
    }

    fn of_engine(&mut self, id: EngineId, output: engine::Output) {
        match output {
            engine::Output::Transmit { to, bytes, .. } => self.note_sent(to, &bytes),
            engine::Output::LookUp { query, .. } => self.look_ups.push((id, query)),
            engine::Output::Events { events, .. } => self.events.push(events),
            engine::Output::NextHops(_) => {}
            engine::Output::Gate(message) => self.messages.push(message),
            engine::Output::Taken { source, mark } => self.taken.push((source, mark)),
            engine::Output::Bounce { bytes, to, .. } => self.bounced.push((to, bytes)),
            engine::Output::Cdr { account, epoch } => self.accounts.push((*account, epoch)),
            engine::Output::Command { command, .. } => self.command(id, command),
            engine::Output::Ask(question) => self.questions.push(*question),
            engine::Output::Heard { ticket, heard } => self.heard.push((ticket, heard)),
            engine::Output::CdrCopies { cdrs, events, .. } => {
                self.accounts.extend(cdrs);
                self.events.extend(events.into_iter().map(|(events, _)| events));
            }
            engine::Output::WhoIs(name) => {
                if let Some(user) = self.users.get(&name) {
                    self.site.to_engine(id, Input::Is(name, Some(user.clone())));
                }
            }
            engine::Output::Verify(login) => self.logins.push(*login),
            engine::Output::Notice(notice) => self.notices.push(notice.kind),
            engine::Output::WakeAt(..) => {}
        }
    }

    fn reply(&mut self, engine: EngineId, view: ViewNumber, mut reply: Reply) {
        let is_grant = matches!(reply, Reply::Granted { .. } | Reply::Unchanged { .. });
        if matches!(reply, Reply::Stored { .. }) && self.deaf == Some(engine) {
            return;
        }
        if is_grant && self.dies_of_grant == Some(engine) {
            self.dies_of_grant = None;
            return self.site.kill_engine(engine);
        }
        if let Reply::Granted { key, record: Some(record), .. } = &mut reply
            && self.garbles == Some(*key)
        {
            record.crossing = Bytes::from_static(b"\xff\xff\xff");
        }
        self.site.carry(Output::Replica(replica::Output::Reply { engine, view, reply }));
    }

    /// An engine that no replica hears.
    pub(crate) fn lone_engine(&self, number: u64) -> Engine {
        let engine = EngineId(number);
        let mut lone = Engine::new(Config { engine, ..self.config.clone() });
        assert!(drain(&mut lone).0.is_empty());
        lone
    }

    /// What a lone engine says to replicas; what it sends counts as sent.
    pub(crate) fn commands_of(&mut self, engine: &mut Engine) -> Vec<Command> {
        let (commands, sent) = drain(engine);
        for (to, bytes) in sent {
            self.note_sent(to, &bytes);
        }
        commands.into_iter().map(|(_, command)| command).collect()
    }

    fn command(&mut self, engine: EngineId, command: Command) {
        if let Some(reply) = self.intercept.as_mut().and_then(|intercept| intercept(&command)) {
            let view = ViewNumber(u64::from(self.here.0));
            return self.site.to_engine(engine, Input::Reply { from: ReplicaId(1), view, reply });
        }
        let is_put = match &command {
            Command::Put { record, flags, .. } => {
                self.flags = *flags;
                self.puts.push(record.clone());
                true
            }
            Command::Delete { tombstone, .. } => {
                self.deletes.push(*tombstone);
                false
            }
            Command::LockAndGet { .. }
            | Command::Confirm { .. }
            | Command::Count { .. }
            | Command::Find { .. }
            | Command::Nudge { .. }
            | Command::Announce { .. }
            | Command::Retract { .. }
            | Command::CopyCdrs { .. }
            | Command::Get { .. }
            | Command::Unlock { .. }
            | Command::Renew { .. }
            | Command::StoreDormant { .. }
            | Command::StoreTombstone { .. }
            | Command::Poisoned { .. } => false,
        };
        self.site.to_replica(replica::Input::Command { engine, command });
        if is_put && self.dies_after_put == Some(engine) {
            self.dies_after_put = None;
            self.site.kill_engine(engine);
        }
    }

    fn note_sent(&mut self, to: call::Peer, bytes: &Bytes) {
        match parse_datagram(bytes, &sip_message::Limits::default()) {
            Ok(message) if to.transport.is_stream() => self.streamed.push((to, message)),
            Ok(message) => self.sent.push((to.addr, message)),
            // A refusal repeats the headers of what it refuses.
            Err(_) => assert!(bytes.starts_with(b"SIP/2.0 4") || bytes.starts_with(b"SIP/2.0 5")),
        }
    }
}

/// Commands, each with the replica that it is for.
pub(crate) type Commands = Vec<(ReplicaId, Command)>;

/// Takes all outputs of an engine. Returns its commands, and the datagrams that it sends.
pub(crate) fn drain(engine: &mut Engine) -> (Commands, Vec<(call::Peer, Bytes)>) {
    let (mut commands, mut sent) = (Vec::new(), Vec::new());
    loop {
        match engine.poll_output() {
            engine::Output::WakeAt(..) => return (commands, sent),
            engine::Output::Transmit { to, bytes, .. } => sent.push((to, bytes)),
            engine::Output::Command { to, command, .. } => commands.push((to, command)),
            engine::Output::Cdr { .. }
            | engine::Output::Events { .. }
            | engine::Output::CdrCopies { .. }
            | engine::Output::Ask(_)
            | engine::Output::Heard { .. }
            | engine::Output::WhoIs(_)
            | engine::Output::Verify(_)
            | engine::Output::LookUp { .. }
            | engine::Output::NextHops(_)
            | engine::Output::Notice(_)
            | engine::Output::Gate(_)
            | engine::Output::Taken { .. }
            | engine::Output::Bounce { .. } => {}
        }
    }
}

/// Another site that serves, since its start of this number.
pub(crate) fn serving(site: SiteId, start: u64) -> SiteStatus {
    SiteStatus {
        site,
        state: SiteState::Serving,
        start,
        dictionary: 0,
        course: Course::default(),
        refills: Some(0),
        boot: 0,
    }
}

/// What a gate says.
pub(crate) fn sites(here: SiteState, alive: &[u16], wakes: &[u16], inbox: u64) -> GateMessage {
    GateMessage::Sites {
        here,
        start: 1,
        alive: alive.iter().map(|site| (SiteId(*site), SiteState::Serving)).collect(),
        wakes_on_message: wakes.iter().map(|site| SiteId(*site)).collect(),
        inbox,
        waiting: Vec::new(),
        schema: call::SCHEMA,
        is_refilling: false,
        condition: None,
    }
}

pub(crate) fn setting(here: SiteId, applications: Vec<Arc<dyn Application>>) -> Setting {
    Setting { accounts: true, emits_events: true, ..joined_cores::setting(here, applications) }
}

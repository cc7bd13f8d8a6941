//! Two sites of real processes, and the moments at which the first one, or its engine, can die.
//!
//! A run is deterministic up to its kill, so a moment has the same number in every run.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use admin_api::ActivateOrder;
use call::Setting;
use engine::Engine;
use joined_cores::{Hosts, PARTITION, Said, TierConfig, engine_config, replica_config};
use site_gate::GateConfig;
use tier_protocol::frame::TierFrame;
use tier_protocol::{Command, PartitionView, PutFlags};
use vocab::{CallKey, EngineId, Instant, ReplicaId, SiteId, ViewNumber};

/// When a scenario begins. It is far from zero, because cores count back from the present.
pub(crate) const START: Instant = Instant(1 << 50);
const HOME: SiteId = SiteId(1);
const BACKUP: SiteId = SiteId(2);
/// Greetings at their usual pace would be nearly all the work of a long call.
const HEARTBEAT: Duration = Duration::from_secs(300);
/// The backup site is spared this wait when the other one is killed.
const SILENT_AFTER: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Moment {
    BeforePut,
    AfterPut,
    AfterEffects,
    Crossed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Victim {
    Engine,
    Site,
}

impl Moment {
    /// Whose death at this moment differs from its death at the moments next to it.
    pub(crate) fn victims(self) -> &'static [Victim] {
        match self {
            Self::BeforePut | Self::AfterEffects => &[Victim::Engine, Victim::Site],
            Self::AfterPut => &[Victim::Engine],
            Self::Crossed => &[Victim::Site],
        }
    }
}

/// Who is to die, at the moment of which number.
pub(crate) type Kill = (Victim, usize);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Death {
    pub(crate) victim: Victim,
    pub(crate) moment: Moment,
    pub(crate) at: Duration,
    /// The backup site lacked something that the dead site knew.
    pub(crate) has_lost: bool,
}

impl fmt::Display for Death {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let victim = match self.victim {
            Victim::Engine => "engine",
            Victim::Site => "site",
        };
        let moment = match self.moment {
            Moment::BeforePut => "before a step was stored",
            Moment::AfterPut => "after a step was stored and before its messages left",
            Moment::AfterEffects => "after the messages of a step had left",
            Moment::Crossed => "after the call was replicated",
        };
        write!(f, "the {victim} was killed at {:.3} s, {moment}", self.at.as_secs_f64())
    }
}

/// What the world around the sites gets to see.
pub(crate) enum Seen {
    Output(Box<engine::Output>),
    Put(CallKey, PutFlags),
    Died(Death),
}

pub(crate) struct Sites<'a> {
    /// Those that live. The first one serves.
    sites: BTreeMap<SiteId, Hosts>,
    /// Makes the setting of a new engine, with new applications.
    setting: Box<dyn Fn(SiteId) -> Setting + 'a>,
    engines_started: u64,
    kill: Option<Kill>,
    pub(crate) moments: Vec<Moment>,
    pub(crate) death: Option<Death>,
    /// The record whose effects are leaving.
    pub(crate) last_put: Option<CallKey>,
    /// The engine has put a record, and has yet to unlock it.
    has_put: bool,
    /// Something was put since the last [`Moment::Crossed`].
    has_changed: bool,
}

impl<'a> Sites<'a> {
    pub(crate) fn new(
        setting: Box<dyn Fn(SiteId) -> Setting + 'a>,
        kill: Option<Kill>,
        awaits_backup: bool,
    ) -> Self {
        let mut both = Self {
            sites: [
                (HOME, site(HOME, BACKUP, awaits_backup)),
                (BACKUP, site(BACKUP, HOME, awaits_backup)),
            ]
            .into(),
            setting,
            engines_started: 0,
            kill,
            moments: Vec::new(),
            death: None,
            last_put: None,
            has_put: false,
            has_changed: false,
        };
        for (here, other) in [(HOME, BACKUP), (BACKUP, HOME)] {
            both.start_engine(here, other);
            both.site(here).settle();
            both.site(here).link(other);
        }
        while both.poll().is_some() {}
        both
    }

    fn site(&mut self, id: SiteId) -> &mut Hosts {
        self.sites.get_mut(&id).expect("only sites that live are named")
    }

    fn serving(&self) -> SiteId {
        if self.sites.contains_key(&HOME) { HOME } else { BACKUP }
    }

    fn start_engine(&mut self, here: SiteId, other: SiteId) {
        self.engines_started += 1;
        let (id, setting) = (EngineId(self.engines_started), (self.setting)(here));
        let site = self.site(here);
        let config = engine_config(id, site.replica().view().clone(), setting);
        site.add_engine(id, Engine::new(engine::Config { backup: Some(other), ..config }));
    }

    /// Gives an input to the engine of the site that serves.
    pub(crate) fn give(&mut self, input: engine::Input) {
        let site = self.site(self.serving());
        let (engine, _) = site.engines().next().expect("a dead engine is replaced at once");
        site.to_engine(engine, input);
    }

    pub(crate) fn wake_at(&self) -> Duration {
        self.sites.values().map(Hosts::wake_at).min().unwrap_or(Instant::NEVER).since(START)
    }

    pub(crate) fn wake(&mut self, now: Duration) {
        for site in self.sites.values_mut() {
            site.now = START + now;
            site.wake();
        }
    }

    /// Carries outputs between the processes, up to the next thing that is seen outside.
    pub(crate) fn poll(&mut self) -> Option<Seen> {
        while let Some((id, output)) =
            self.sites.iter_mut().find_map(|(id, site)| Some((*id, site.poll_output()?)))
        {
            if let Some(seen) = self.carry(id, output) {
                return Some(seen);
            }
        }
        if self.has_changed && self.death.is_none() && self.has_crossed() {
            self.has_changed = false;
            return self.reach(Moment::Crossed);
        }
        None
    }

    fn carry(&mut self, id: SiteId, output: Said) -> Option<Seen> {
        match output {
            Said::ToSite(site, message) => self.sites.get_mut(&site)?.hear(id, message),
            Said::ToState(_, TierFrame::Command { ref command, .. }) if id == self.serving() => {
                let put = match command {
                    Command::Put { record, flags, .. } => {
                        self.last_put = Some(record.header.key);
                        Some(Seen::Put(record.header.key, *flags))
                    }
                    _ => None,
                };
                let stores = put.is_some() || matches!(command, Command::Delete { .. });
                let unlocks = matches!(command, Command::Unlock { .. });
                if stores || (unlocks && self.has_put) {
                    self.has_put = put.is_some();
                    let moment = if stores { Moment::BeforePut } else { Moment::AfterEffects };
                    if let Some(death) = self.reach(moment) {
                        return Some(death);
                    }
                }
                self.site(id).carry(output);
                if stores {
                    self.has_changed = true;
                    return self.reach(Moment::AfterPut).or(put);
                }
            }
            Said::ToState(..) | Said::ToEngine(..) => self.site(id).carry(output),
            Said::Outside(_, output) => return Some(Seen::Output(Box::new(output))),
        }
        None
    }

    /// Whether the backup site could go on with every call just where it is.
    pub(crate) fn has_crossed(&self) -> bool {
        let Some(home) = self.sites.get(&HOME) else { return true };
        let replica = home.replica();
        let stored = || replica.calls(None, usize::MAX).into_iter().filter(|it| it.stamp.is_some());
        replica.marked(None, 1).is_empty()
            && stored()
                .filter_map(|call| replica.get(home.now, call.key))
                .all(|call| call.at_boundary || call.has_ended)
    }

    /// Counts a moment, and kills if it is the one.
    fn reach(&mut self, moment: Moment) -> Option<Seen> {
        let number = self.moments.len();
        self.moments.push(moment);
        let (victim, _) = self.kill.take_if(|(_, at)| *at == number)?;
        let has_lost = victim == Victim::Site && !self.has_crossed();
        let home = self.site(HOME);
        let at = home.now.since(START);
        if victim == Victim::Engine {
            let (engine, _) = home.engines().next()?;
            home.kill_engine(engine);
            self.start_engine(HOME, BACKUP);
        } else {
            self.sites.remove(&HOME);
            let backup = self.site(BACKUP);
            backup.settle();
            backup.cut(HOME);
            let ordered = backup.with_state(|host, now| {
                host.tier_mut()?.gate.set_silent_after(Duration::ZERO);
                host.activate(now, ActivateOrder { site: HOME.0, force: false }).ok()
            });
            ordered.expect("the calls of a site that is gone may be woken");
        }
        self.death = Some(Death { victim, moment, at, has_lost });
        self.death.map(Seen::Died)
    }
}

fn site(here: SiteId, other: SiteId, awaits_backup: bool) -> Hosts {
    let view = PartitionView::alone(PARTITION, ViewNumber(1), ReplicaId(here.0.into()));
    let mut replica = replica::Config { backup_to: Some(other), ..replica_config(here, view) };
    replica.pace.awaits_backup = awaits_backup;
    let gate = GateConfig {
        heartbeat_every: HEARTBEAT,
        silent_after: SILENT_AFTER,
        ..GateConfig::new(here, 1, vec![PARTITION], vec![other])
    };
    Hosts::new(START, TierConfig { replica, gate }, BTreeMap::new())
}

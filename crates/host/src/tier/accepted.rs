//! The links that engines and other replicas have dialled to this state process. Each counts when
//! its Hello has come.

use std::time::Duration;

use replica::PeerNews;
use site_gate::GateInput;
use tier_protocol::PROTOCOL_VERSION;
use tier_protocol::frame::TierFrame;
use vocab::{EngineId, Instant, ReplicaId};

use super::{Tier, map_frames};
use crate::LOG;
use crate::input_output::{LinkEvent, LinkId, Output};
use crate::pending::Pending;
use crate::transit::Transit;

/// An engine has missed a ping when it has sent none for so long.
const OVERDUE_AFTER: Duration = Duration::from_millis(500);

/// One link.
pub(super) struct Accepted {
    /// Who dialled, once it has said Hello.
    dialler: Option<Dialler>,
    /// The name of that process. In a deployment it is the name of its host.
    name: String,
    pinged_at: Instant,
    pub(super) transit: Transit,
}

/// Who dialled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Dialler {
    Engine(EngineId),
    Replica(ReplicaId),
}

impl Tier {
    pub(crate) fn take_accepted(
        &mut self,
        now: Instant,
        link: u64,
        event: LinkEvent<TierFrame>,
        pending: &mut Pending,
    ) {
        match event {
            LinkEvent::Up { .. } => {
                let accepted = Accepted {
                    dialler: None,
                    name: String::new(),
                    pinged_at: now,
                    transit: Transit::default(),
                };
                self.accepted.insert(link, accepted);
            }
            LinkEvent::Frame(frame) => self.take_frame(now, link, frame, pending),
            LinkEvent::Down => self.lose(now, link, pending),
            LinkEvent::Refused => debug_assert!(false, "nobody dialled"),
        }
    }

    fn take_frame(&mut self, now: Instant, link: u64, mut frame: TierFrame, pending: &mut Pending) {
        let Some(accepted) = self.accepted.get_mut(&link) else { return };
        accepted.transit.age(now, &mut frame);
        match (accepted.dialler, frame) {
            (Some(_), TierFrame::Ping { .. }) => {
                accepted.pinged_at = now;
                self.close_engines_of_lost_hosts(now, pending);
                pending.for_replica(replica::Input::Overdue(self.overdue_engines(now)));
                pending.say(Output::Tier(LinkId::Engine(link), TierFrame::Pong { sent_us: 0 }))
            }
            (None, TierFrame::Replica { replica, version, name, .. })
                if version == PROTOCOL_VERSION && self.peers.is_some() =>
            {
                if self.name == name && self.replica.id() != replica {
                    tracing::error!(
                        target: LOG,
                        name,
                        %replica,
                        "another state process has this one's name"
                    );
                }
                accepted.dialler = Some(Dialler::Replica(replica));
                accepted.name = name;
                pending.say(Output::Tier(LinkId::Engine(link), self.hello()));
            }
            (Some(Dialler::Replica(replica)), TierFrame::Peer(message)) => {
                accepted.pinged_at = now;
                let news = PeerNews::Message(message);
                pending.for_replica(replica::Input::Peer { replica, news });
            }
            (Some(Dialler::Replica(_)), TierFrame::ToPartition(message)) => {
                self.take_from_gate(message, pending);
            }
            (Some(Dialler::Replica(_)), TierFrame::ToGate { partition, message: output }) => {
                pending.for_gate(GateInput::FromReplica { partition, output });
            }
            (None, TierFrame::Hello { role, name, version, dictionary, schema: _ })
                if version == PROTOCOL_VERSION =>
            {
                accepted.dialler = Some(Dialler::Engine(role));
                accepted.name.clone_from(&name);
                self.admit_engine(now, link, (role, dictionary), &name, pending);
            }
            (Some(Dialler::Engine(engine)), TierFrame::Command { command, .. }) => {
                pending.for_replica(replica::Input::Command { engine, command });
            }
            (Some(Dialler::Engine(engine)), TierFrame::Load { load }) => {
                self.loads.hear_engine(engine, load);
            }
            (Some(Dialler::Engine(engine)), TierFrame::Routed { homes }) => {
                self.take_routed(engine, homes, pending);
            }
            (Some(Dialler::Engine(engine)), TierFrame::Verdict { heard, fences, holds }) => {
                self.take_verdict(now, (engine, heard), fences, holds, pending);
            }
            (Some(Dialler::Engine(engine)), TierFrame::Engine(message)) => {
                pending.for_gate(GateInput::FromEngine { engine, message });
            }
            (None, TierFrame::Hello { version, .. } | TierFrame::Replica { version, .. }) => {
                tracing::warn!(
                    target: LOG,
                    link,
                    version,
                    "a link speaks another version of the protocol"
                );
                self.close(now, link, pending);
            }
            (_, _) => {
                tracing::warn!(target: LOG, link, "an engine sent a message that is not due");
                self.close(now, link, pending);
            }
        }
    }

    /// The kernel of a hung engine keeps its link open, so only the missing pings show the hang.
    /// An engine whose frames come late is passed over as well.
    fn overdue_engines(&self, now: Instant) -> Vec<EngineId> {
        let is_overdue = |link: u64| {
            self.accepted.get(&link).is_some_and(|it| {
                now.since(it.pinged_at) > OVERDUE_AFTER || !it.transit.delays.is_prompt(now)
            })
        };
        let overdue = self.engine_links.iter().filter(|(_, link)| is_overdue(**link));
        overdue.map(|(engine, _)| *engine).collect()
    }

    /// Gives up each engine that has fallen silent together with the replica of its host, once the
    /// site has removed that replica. Its calls would otherwise stay locked for a whole lease.
    fn close_engines_of_lost_hosts(&mut self, now: Instant, pending: &mut Pending) {
        let mut lost_hosts = Vec::new();
        let mut silent_engines = Vec::new();
        for (link, accepted) in &self.accepted {
            if now.since(accepted.pinged_at) <= 2 * OVERDUE_AFTER {
                continue;
            }
            let views = &self.replica.map().partitions;
            match accepted.dialler {
                Some(Dialler::Replica(id)) if !views.iter().any(|view| view.names(id)) => {
                    lost_hosts.push(accepted.name.clone());
                }
                Some(Dialler::Engine(id)) => {
                    silent_engines.push((*link, id, accepted.name.clone()));
                }
                Some(Dialler::Replica(_)) | None => {}
            }
        }
        for (link, engine, host) in silent_engines {
            if lost_hosts.contains(&host) {
                // No call can have silenced a whole host, so none comes under suspicion.
                pending.for_replica(replica::Input::EngineSilent { engine, since: Instant(0) });
                self.close(now, link, pending);
            }
        }
    }

    fn admit_engine(
        &mut self,
        now: Instant,
        link: u64,
        (engine, dictionary): (EngineId, u16),
        name: &str,
        pending: &mut Pending,
    ) {
        if let Some(before) = self.engine_links.get(&engine).copied() {
            self.close(now, before, pending);
        }
        let mut tell = |frame| pending.say(Output::Tier(LinkId::Engine(link), frame));
        tell(self.hello());
        // Its picture of the site comes before any message that depends on it.
        match self.is_shared() {
            true => map_frames(self.replica.map()).for_each(tell),
            false => tell(TierFrame::View(Box::new(self.replica.view().clone()))),
        }
        self.engine_links.insert(engine, link);
        tracing::info!(target: LOG, %engine, name, "an engine is linked");
        pending.for_replica(replica::Input::EngineUp { engine });
        pending.for_gate(GateInput::EngineUp { engine, dictionary });
    }

    fn close(&mut self, now: Instant, link: u64, pending: &mut Pending) {
        pending.say(Output::Close(LinkId::Engine(link)));
        self.lose(now, link, pending);
    }

    fn lose(&mut self, now: Instant, link: u64, pending: &mut Pending) {
        let Some(accepted) = self.accepted.remove(&link) else { return };
        let Some(Dialler::Engine(engine)) = accepted.dialler else { return };
        let since = accepted.pinged_at + OVERDUE_AFTER;
        self.engine_links.remove(&engine);
        tracing::warn!(target: LOG, %engine, "an engine is lost");
        pending.for_replica(if since < now {
            replica::Input::EngineSilent { engine, since }
        } else {
            replica::Input::EngineDown { engine }
        });
        pending.for_gate(GateInput::EngineDown { engine });
    }
}

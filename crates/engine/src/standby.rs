//! Stands in for an engine that does not return from a step, and makes the engine that replaces it.
//!
//! The stuck engine, its stand-in and its successor have one id and the same links. So the replicas
//! see no engine die, and no call gets a strike but the one that was being stepped. Other locks end
//! with their leases.
//!
//! Deliberately absent: threads and clocks. The crate `node` decides when an engine is given up.

use std::sync::Arc;
use std::time::Duration;

use call::Watch;
use tier_protocol::{Command, GateMessage, PullAnswer, Reply, StrikeKind};
use vocab::{CallKey, Instant, LockToken};

use crate::config::Config;
use crate::engine::{Engine, OnStep};
use crate::input_output::{Input, Output};
use crate::quarantine::strike;
use crate::stats::{Refusals, Stats};

/// Knows what an engine knows of views, links and sites, and works no call.
pub struct Standby(Engine);

impl Standby {
    /// A standby that has heard nothing yet.
    #[must_use]
    pub fn new(config: Config) -> Self {
        Self(Engine::new(config))
    }

    /// Sees each input of the engine, and keeps what outlasts a turn.
    pub fn note(&mut self, now: Instant, input: &Input) {
        let lasts = match input {
            Input::TierUp { .. }
            | Input::TierDown { .. }
            | Input::NewView(_)
            | Input::Clock(_)
            | Input::MayBeReplaced(_)
            | Input::Leases(_)
            | Input::EdgesLost(_)
            | Input::EdgeStops(_)
            | Input::PathsCut(_)
            | Input::RelaysLost(_)
            | Input::Changed(_)
            | Input::Tenants(_)
            | Input::Groups { .. }
            | Input::Drain(_)
            | Input::TakeOnlyEmergencies => true,
            Input::Gate(message) => matches!(message, GateMessage::Sites { .. }),
            Input::Reply { reply, .. } => matches!(reply, Reply::StaleView { .. }),
            Input::Datagram { .. }
            | Input::Waited(_)
            | Input::Repeats
            | Input::StoodStill
            | Input::Delayed { .. }
            | Input::CdrCopiesWritten { .. }
            | Input::Replied { .. }
            | Input::Told(_)
            | Input::Is(..)
            | Input::Revoked(..)
            | Input::Locked(_)
            | Input::Unlocked(_)
            | Input::Verified(..)
            | Input::Nudge(_)
            | Input::Found { .. }
            | Input::Refused(_)
            | Input::Registered { .. }
            | Input::Wake => false,
        };
        if lasts {
            self.0.handle_input(now, input.clone());
            self.0.tier.out.clear();
        }
    }

    /// The next engine. It goes on with the counters of the one before, and mistakes no answer to
    /// that one for its own.
    pub fn engine(
        &mut self,
        watch: Arc<dyn Watch>,
        on_step: OnStep,
        (stats, refusals): (Stats, Refusals),
    ) -> Engine {
        let mut config = self.0.config.clone();
        config.setting.update(|it| it.watch = Some(watch.clone()));
        let (tier, sites, takes) = (self.0.tier.split_off(), self.0.sites.clone(), self.0.takes);
        Engine {
            tier,
            sites,
            takes,
            hops: crate::sending::hops(&config, &self.0.hops.groups(), stats.next_hops),
            stats,
            refusals,
            on_step: Some(on_step),
            ..Engine::new(config)
        }
    }

    /// Keeps the lock of a step that takes long. Otherwise its put would be refused, and the call
    /// would hold up one engine after another.
    pub fn renew(&mut self, key: CallKey, token: LockToken) -> impl Iterator<Item = Output> {
        self.0.tier.tell_primary(key, |view| Command::Renew { view, key, token });
        self.0.tier.out.drain(..)
    }

    /// Reports the call over which an engine is given up. Its lock is left to its lease, so that
    /// the next engine serves all that has waited before it meets this call again.
    pub fn strike(
        &mut self,
        key: CallKey,
        token: LockToken,
        what: &str,
    ) -> impl Iterator<Item = Output> {
        let strike = strike(self.0.config.engine, StrikeKind::Broken, token, what, &[]);
        self.0.tier.tell_everybody(key, |view| Command::Poisoned {
            view,
            key,
            strike: strike.clone(),
        });
        self.0.tier.out.drain(..)
    }
}

impl Input {
    /// What an input is worth after it has waited: the records in it are older by as much. A step
    /// under a lock whose `lease` is nearly over would be in vain, so such a grant becomes the
    /// reply on which a turn asks again.
    #[must_use]
    pub fn after(mut self, waited: Duration, lease: Duration) -> Self {
        if let Self::Reply { view, reply, .. } = &mut self
            && matches!(reply, Reply::Granted { .. } | Reply::Unchanged { .. })
            && waited > lease / 4 * 3
        {
            *reply = Reply::StaleView { key: reply.key(), current: *view };
        } else if let Self::Reply { reply: Reply::Granted { record: Some(it), .. }, .. }
        | Self::Gate(GateMessage::Pulled { answer: PullAnswer::Yours(it), .. }) =
            &mut self
        {
            it.header.age = it.header.age.saturating_add(waited);
        } else if let Self::Gate(GateMessage::Batch { waited_ms, .. }) = &mut self {
            *waited_ms =
                waited_ms.saturating_add(waited.as_millis().try_into().unwrap_or(u64::MAX));
        }
        self
    }
}

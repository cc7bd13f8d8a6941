//! The orders of operators about where the calls of this site go, and their checks.

use admin_api::{
    ActivateOrder, BackupOrder, EvacuateOrder, OrderReply, RetargetOrder, ReturnAction,
    ReturnOrder, SweepOrder,
};
use replica::SiteOrder;
use site_gate::{ActivationMode, GateInput, Steer};
use tier_protocol::{Command, Record, Return, Tombstone};
use vocab::{CallKey, Instant, SiteId};

use crate::LOG;
use crate::engine_side::EngineCore;
use crate::host::Host;
use crate::partitions::ask_gatekeeper;
use crate::pending::Pending;
use crate::progress::of_site;
use crate::tier::Tier;

/// What an order comes to. One that is accepted is carried out in [`Host::poll_output`].
pub type Ordered = Result<OrderReply, Refusal>;

/// Why an order or a question is refused, in words for the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It makes no sense.
    Bad(String),
    /// It is well asked, and not possible as things stand.
    Conflict(String),
    /// This process does not have what it is about.
    NotHere(String),
}

impl Tier {
    /// What is asked of other sites is answered where the site's gate is kept.
    ///
    /// # Errors
    /// In any other process; the refusal names the gatekeeper.
    pub fn must_keep_gate(&self) -> Result<(), Refusal> {
        match self.keeps_gate() {
            true => Ok(()),
            false => Err(Refusal::Conflict(ask_gatekeeper(self.replica.map()))),
        }
    }
}

impl<E: EngineCore> Host<E> {
    /// The tier, for an operator who asks.
    ///
    /// # Errors
    /// In a process without one.
    pub fn state(&self) -> Result<&Tier, Refusal> {
        let none = || Refusal::NotHere("an engine keeps no calls; ask its state process".into());
        self.tier.as_ref().ok_or_else(none)
    }

    /// Wakes the calls that are kept for a site. By force they are taken from one that answers:
    /// they would go straight back to it, so nothing goes home from then on. For a silent site,
    /// force replaces the vote of the witness.
    pub fn activate(&mut self, now: Instant, order: ActivateOrder) -> Ordered {
        let ActivateOrder { site, force } = order;
        let site = SiteId(site);
        self.may_activate(now, site, force)?;
        let is_alive = self.state()?.gate.stats(now).alive.contains_key(&site);
        if force && !is_alive {
            self.steer(now, Steer::TakeLease);
        } else if !is_alive && self.engine.as_ref().is_some_and(|it| !it.lease.held(now).copies) {
            return Err(Refusal::Conflict(format!(
                "the witness does not confirm that site {0} is down. If you have made sure of \
                 that, use `--force`. If site {0} still runs, both sites then act in its calls",
                site.0
            )));
        }
        let force = force && is_alive;
        let mut what = "activation has begun";
        if force {
            what = "activation of a living site's calls has begun; nothing goes home from here \
                    until `rehome return start`";
        }
        self.order(now, site, SiteOrder::ActivateAll { site, force }, what)
    }

    /// Moves the calls that live here to another site, or ends that.
    pub fn evacuate(&mut self, now: Instant, order: EvacuateOrder) -> Ordered {
        let EvacuateOrder { from, to } = order;
        let tier = self.state()?;
        let here = self.site.here.0;
        if from != here {
            return Err(Refusal::Bad(format!("this node is of site {here}: ask site {from}")));
        }
        tier.must_keep_gate()?;
        let calls = tier.progress(now).living();
        let what = match to {
            None => "the evacuation is over; its calls come home as soon as they can".to_owned(),
            Some(to) => {
                self.peer(SiteId(to))?;
                self.may_send_to(now, SiteId(to))?;
                format!("evacuation to site {to} has begun")
            }
        };
        self.steer(now, Steer::Evacuate(to.map(SiteId)));
        tracing::info!(target: LOG, ?to, calls, "an evacuation was ordered, or ended");
        Ok(OrderReply { accepted: what, calls })
    }

    /// Begins, follows and ends the evacuation before a stop. A site of several processes needs
    /// none, because its other processes go on.
    pub(crate) fn follow_handover(&mut self, now: Instant) {
        let Some(side) = &mut self.engine else { return };
        let Some(tier) = &self.tier else { return };
        let handover = &mut side.handover;
        if !handover.is_asked && !handover.evacuates || tier.is_shared() {
            return;
        }
        let gate = tier.gate.stats(now);
        let is_operators_order = !handover.evacuates && gate.steering.evacuate_to.is_some();
        let backup = tier.backup_to(now).filter(|site| gate.wanting.contains(site));
        let to = if handover.is_asked && !is_operators_order { backup } else { None };
        handover.has_records = to.is_some_and(|to| {
            let progress = tier.progress(now);
            progress.living() > 0 || of_site(&progress.at_risk, to) > 0
        });
        if handover.evacuates == to.is_some() {
            return;
        }
        handover.evacuates = to.is_some();
        match to {
            Some(to) => tracing::info!(target: LOG, to = to.0, "the calls leave before a stop"),
            None => tracing::info!(target: LOG, "the handover of the calls has ended"),
        }
        self.steer(now, Steer::Evacuate(to));
    }

    /// Gives one call to the backup site, which gives it back.
    pub fn round_trip(&mut self, now: Instant, key: CallKey) -> Ordered {
        if self.state()?.replica.get(now, key).is_none_or(|story| story.summary.is_dormant) {
            return Err(Refusal::NotHere(format!("no call {key} lives here")));
        }
        self.pending_at(now).for_replica(replica::Input::Order(replica::Order::RoundTrip(key)));
        Ok(OrderReply { accepted: "it goes to the backup site and back".into(), calls: 1 })
    }

    /// Refuses a site that takes no call at the moment.
    fn may_send_to(&self, now: Instant, to: SiteId) -> Result<(), Refusal> {
        let gate = self.state()?.gate.stats(now);
        if gate.wanting.contains(&to) {
            return Ok(());
        }
        let why = if gate.evacuating.contains(&to) {
            "gives its own calls away"
        } else if gate.alive.contains_key(&to) {
            "is returning"
        } else {
            "does not answer"
        };
        Err(Refusal::Conflict(format!("site {} {why}: it takes no calls", to.0)))
    }

    /// Lets calls go home, or holds them.
    pub fn steer_return(&mut self, now: Instant, order: ReturnOrder) -> Ordered {
        let ReturnOrder { order, without_keyset } = order;
        let tier = self.state()?;
        tier.must_keep_gate()?;
        let whole = tier.progress(now);
        let (steer, what) = match (order, without_keyset) {
            (ReturnAction::Start, false) => (Steer::Return(Return::Runs), "calls go home"),
            (ReturnAction::Start, true) => {
                let what = "this site serves, and fetches the keyset beside that";
                (Steer::ServeWithoutKeyset, what)
            }
            (ReturnAction::Pause | ReturnAction::Abort, true) => {
                return Err(Refusal::Bad("`without_keyset` goes with `start` alone".into()));
            }
            (ReturnAction::Pause, false) => {
                (Steer::Return(Return::Paused), "no call goes home until the start")
            }
            (ReturnAction::Abort, false) => {
                let what = "no call goes home, and the start will begin anew";
                (Steer::Return(Return::Aborted), what)
            }
        };
        let calls = whole.refills + whole.moved.values().sum::<u64>();
        self.steer(now, steer);
        tracing::info!(target: LOG, ?steer, calls, "the return was steered");
        Ok(OrderReply { accepted: what.into(), calls })
    }

    /// Has another site keep the copies.
    pub fn retarget(&mut self, now: Instant, order: RetargetOrder) -> Ordered {
        let to = SiteId(order.to);
        let tier = self.state()?;
        self.peer(to)?;
        tier.must_keep_gate()?;
        if !tier.gate.stats(now).alive.contains_key(&to) {
            let error = format!("site {} does not answer: it can keep nothing yet", to.0);
            return Err(Refusal::Conflict(error));
        }
        let calls = tier.progress(now).active;
        self.steer(now, Steer::BackUpTo(to));
        tracing::info!(target: LOG, site = to.0, calls, "another backup site was ordered");
        let accepted = format!("copies go to site {}; write it into `sites.backup_to`, too", to.0);
        Ok(OrderReply { accepted, calls })
    }

    /// Compares the copies at the site that keeps them, at once.
    pub fn sweep(&mut self, now: Instant, order: SweepOrder) -> Ordered {
        let backup = self.tier.as_ref().and_then(|tier| tier.backup_to(now)).map(|site| site.0);
        let Some(site) = order.site.or(backup) else {
            let error = "no site keeps copies of this site's calls: set `sites.backup_to`";
            return Err(Refusal::Conflict(error.into()));
        };
        let tier = self.state()?;
        self.peer(SiteId(site))?;
        tier.must_keep_gate()?;
        if backup != Some(site) {
            let error = format!("site {site} keeps no copies of this site's calls");
            return Err(Refusal::Conflict(error));
        }
        if !tier.gate.stats(now).alive.contains_key(&SiteId(site)) {
            let error = format!(
                "site {site} does not answer; its copies are compared when it does, in the \
                 ordinary way, every `crossing.sweep_every_s`"
            );
            return Err(Refusal::Conflict(error));
        }
        let order = SiteOrder::Sweep { site: SiteId(site) };
        self.order(now, SiteId(site), order, &format!("the copies at site {site} are compared"))
    }

    /// Where an order waits that is given at `now`.
    pub(crate) fn pending_at(&mut self, now: Instant) -> &mut Pending {
        self.note_time(now);
        &mut self.pending
    }

    fn steer(&mut self, now: Instant, steer: Steer) {
        self.pending_at(now).for_gate(GateInput::Steer(steer));
    }

    /// Wakes no more calls of `site`.
    pub fn stop_activating(&mut self, now: Instant, site: SiteId) -> Ordered {
        let order = SiteOrder::StopActivating { site };
        self.order(now, site, order, "no more calls are woken; those that are stay so")
    }

    /// Stops the sending of states to `site`, or lets it go on.
    pub fn replicate(&mut self, now: Instant, site: SiteId, on: bool) -> Ordered {
        let what = if on { "states are sent" } else { "states are kept; marks stay" };
        self.order(now, site, SiteOrder::Replication { site, on }, what)
    }

    /// Forgets a call in quarantine; all of them when none is named.
    pub fn drop_quarantined(&mut self, now: Instant, key: Option<CallKey>) -> Ordered {
        let kept = self.state()?.replica.quarantined(now);
        let calls = kept.iter().filter(|aside| key.is_none_or(|key| key == aside.key)).count();
        if let Some(key) = key.filter(|_| calls == 0) {
            return Err(Refusal::NotHere(format!("{key} is not in quarantine here")));
        }
        self.pending_at(now)
            .for_replica(replica::Input::Order(replica::Order::DropQuarantined(key)));
        tracing::info!(target: LOG, calls, "calls in quarantine were dropped");
        Ok(OrderReply { accepted: "forgotten".into(), calls: calls as u64 })
    }

    /// Hands records that a file has kept to the replica. They wake like calls that have come home.
    pub fn restore(&mut self, records: Vec<Record>) {
        let (Some(tier), Some(side)) = (&self.tier, &self.engine) else { return };
        let (view, engine, here) = (tier.replica.view().number, side.id, self.site.here);
        for mut record in records {
            (record.header.stamp.epoch.site, record.header.origin) = (here, here);
            let command = Command::StoreDormant { view, record, batch: u64::MAX };
            self.pending.for_replica(replica::Input::Command { engine, command });
        }
    }

    fn peer(&self, site: SiteId) -> Result<(), Refusal> {
        match self.site.peers.contains_key(&site) {
            true => Ok(()),
            false => Err(Refusal::Bad(format!("site {} is not among the other sites", site.0))),
        }
    }

    /// Refuses what the configuration rules out, and what the replica would end at once: a site
    /// that answers owns its calls.
    fn may_activate(&self, now: Instant, site: SiteId, force: bool) -> Result<(), Refusal> {
        let tier = self.state()?;
        tier.must_keep_gate()?;
        let number = site.0;
        self.peer(site)?;
        match tier.activation.get(&site) {
            None | Some(ActivationMode::OnMessage | ActivationMode::Operator) => {}
            Some(ActivationMode::Refuse) => {
                return Err(Refusal::Conflict(format!(
                    "`activation = \"refuse\"` in [[sites.peer]] of site {number}: its calls do \
                     not wake here. Where they are to wake, write `operator` or `on_message` \
                     there before they are needed: a restart empties a site"
                )));
            }
        }
        if force || !tier.gate.stats(now).alive.contains_key(&site) {
            return Ok(());
        }
        Err(Refusal::Conflict(format!(
            "site {number} answers: its calls are its own; activation is for a site that is gone. \
             Stop site {number} first; order again when `rehome sites` says that it is silent. \
             With `--force` they are taken from it all the same"
        )))
    }

    /// Removes the copies of a site's calls. One that answers goes by what it was told was stored
    /// here: it would say that nothing is at risk.
    pub fn delete(&mut self, now: Instant, order: BackupOrder) -> Ordered {
        let (number, site) = (order.site, SiteId(order.site));
        self.peer(site)?;
        let tier = self.state()?;
        tier.must_keep_gate()?;
        if !order.force && tier.gate.stats(now).alive.contains_key(&site) {
            return Err(Refusal::Conflict(format!(
                "site {number} answers: its calls would be unprotected, and it would not know. To \
                 keep copies elsewhere, `rehome replication retarget` at site {number}: those here \
                 go then. With `--force` they are removed all the same; have them sent again with \
                 `rehome replication sweep` at site {number}"
            )));
        }
        self.order(now, site, SiteOrder::DropBackup { site }, "removal has begun")
    }

    fn order(&mut self, now: Instant, site: SiteId, order: SiteOrder, what: &str) -> Ordered {
        let tier = self.state()?;
        self.peer(site)?;
        tier.must_keep_gate()?;
        let whole = tier.progress(now);
        let calls = match order {
            SiteOrder::Replication { .. } | SiteOrder::Retired { .. } => {
                of_site(&whole.at_risk, site)
            }
            SiteOrder::Sweep { .. } => whole.active,
            SiteOrder::ActivateAll { .. }
            | SiteOrder::StopActivating { .. }
            | SiteOrder::DropBackup { .. } => of_site(&whole.dormant, site),
        };
        self.pending_at(now).for_gate(GateInput::Order(order));
        tracing::info!(target: LOG, site = site.0, ?order, calls, "an order was given");
        Ok(OrderReply { accepted: what.into(), calls })
    }

    /// A fault for tests: one dormant record goes, by a removal that no home ever ordered.
    pub fn forget(&mut self, now: Instant, key: Option<CallKey>) -> Ordered {
        let tier = self.state()?;
        let dormant = |key: CallKey| {
            let story = tier.replica.get(now, key)?;
            let stamp = story.summary.stamp.filter(|_| story.summary.is_dormant)?;
            Some(Tombstone { key, stamp })
        };
        let found = match key {
            Some(key) => dormant(key),
            None => self.first_dormant(now, tier).and_then(dormant),
        };
        let (Some(tombstone), Some(engine)) = (found, tier.any_engine()) else {
            return Err(Refusal::NotHere("no dormant call can be forgotten".into()));
        };
        let view = tier.replica.view().number;
        let command = Command::StoreTombstone { view, batch: u64::MAX, tombstone };
        self.pending_at(now).for_replica(replica::Input::Command { engine, command });
        tracing::warn!(target: LOG, key = %tombstone.key, "a call was forgotten on purpose");
        Ok(OrderReply { accepted: format!("{} is forgotten", tombstone.key), calls: 1 })
    }

    fn first_dormant(&self, now: Instant, tier: &Tier) -> Option<CallKey> {
        let is_call = |key| {
            let header = tier.replica.get(now, key).and_then(|story| story.header);
            header.is_none_or(|header| header.topic().is_none())
        };
        let mut cursor = None;
        loop {
            let page = tier.replica.calls(cursor, 1_000);
            let found =
                page.iter().find(|call| call.is_dormant && !call.is_stub && is_call(call.key));
            if let Some(call) = found {
                return Some(call.key);
            }
            cursor = Some(page.last()?.key);
        }
    }
}

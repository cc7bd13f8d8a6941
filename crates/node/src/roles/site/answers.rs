//! The answers to requests of the admin API.

use admin_api::{ApplicationsReply, BackupReply, CallsReply, DormantOfSite, SitesReply};
use host::{Ordered, Tier, of_site};
use tier_protocol::RecordHeader;
use vocab::{CallKey, Instant, SiteId};

use super::{Site, Stores, resources};
use crate::admin::{Answer, Ask, Body, Refusal};

impl From<host::Refusal> for Refusal {
    fn from(refusal: host::Refusal) -> Self {
        match refusal {
            host::Refusal::Bad(error) => Self::bad(error),
            host::Refusal::Conflict(error) => Self::conflict(error),
            host::Refusal::NotHere(error) => Self { status: 404, error },
        }
    }
}

fn reply(ordered: Ordered) -> Answer {
    Body::json(&ordered?)
}

impl Site {
    pub(super) fn answer(&mut self, now: Instant, ask: Ask) -> Answer {
        self.way_in.forget_those_gone();
        match ask {
            Ask::Health => Body::healthy(),
            Ask::Status => Body::json(&crate::roles::status::of_site(self, now)),
            Ask::Metrics => {
                let tier = self.host.tier();
                let crossing =
                    tier.map(|shell| crate::roles::status::statistics(&self.config, shell, now));
                Ok(Body::metrics(&crate::roles::status::of_site(self, now), crossing.as_ref()))
            }
            Ask::Sites => self.sites(now),
            Ask::Calls { cursor, limit, number: Some(number), .. } => {
                self.search(now, cursor, limit, &number)
            }
            Ask::Calls { cursor, limit, marked, number: None } => {
                self.calls(now, cursor, limit, marked)
            }
            Ask::History(request) => {
                request.answer(&self.config, self.engine.as_ref().map(|it| (&it.history, &it.hops)))
            }
            Ask::Call(key) => self.call(now, key),
            Ask::Registrations { cursor, limit } => self.registrations(now, cursor, limit),
            Ask::Phones(users) => self.phones_of(now, &users),
            Ask::Resources(listing) => {
                resources::list(&self.config, &self.tier()?.replica, listing)
            }
            Ask::Applications if self.engine.is_some() => Body::json(&ApplicationsReply {
                site: self.config.site.id,
                applications: crate::roles::status::of_site(self, now).applications,
            }),
            // With an engine, `Tell` is answered later, by `way_in`.
            Ask::Applications | Ask::Tell(_) | Ask::Resource(_) => {
                Err(Refusal::wrong_role("a state process runs no applications; ask an engine"))
            }
            Ask::End(_) => Err(Refusal::wrong_role("a state process ends nothing; ask an engine")),
            Ask::Quarantine => self.quarantine(now),
            Ask::Quarantined(key) => self.quarantined(now, key),
            Ask::DropQuarantined(key) => reply(self.host.drop_quarantined(now, key)),
            Ask::Statistics => {
                Body::json(&crate::roles::status::statistics(&self.config, self.tier()?, now))
            }
            Ask::Backup => self.backup(now),
            Ask::Activate(order) => reply(self.host.activate(now, order)),
            Ask::Retarget(order) => reply(self.host.retarget(now, order)),
            Ask::Sweep(order) => reply(self.host.sweep(now, order)),
            Ask::Evacuate(order) => reply(self.host.evacuate(now, order)),
            Ask::RoundTrip(key) => reply(self.host.round_trip(now, key)),
            Ask::Return(order) => reply(self.host.steer_return(now, order)),
            Ask::StopActivating(site) => reply(self.host.stop_activating(now, site)),
            Ask::Delete(order) => reply(self.host.delete(now, order)),
            Ask::Replication(site, on) => reply(self.host.replicate(now, site, on)),
            #[cfg(feature = "faults")]
            Ask::Forget if self.host.tier().is_some() && !self.config.test.allow_forget => {
                let error = "set `allow_forget = true` in [test] to lose calls on purpose";
                Err(Refusal { status: 403, error: error.into() })
            }
            #[cfg(feature = "faults")]
            Ask::Forget => reply(self.host.forget(now, None)),
            Ask::Partitions => {
                let is_store_away = self.stores.as_ref().is_some_and(Stores::is_store_away);
                Body::json(&self.tier()?.partitions(now, is_store_away))
            }
            Ask::MoveSlots(order) => reply(self.host.move_slots(now, &order)),
            Ask::CancelMove(order) => reply(self.host.cancel_move(now, &order)),
            Ask::Refound => reply(self.host.refound(now)),
            Ask::Route | Ask::SetRoute(_) | Ask::Fit | Ask::Bgp(_) => {
                Err(Refusal::wrong_role("only an edge has a routing policy"))
            }
        }
    }

    pub(super) fn tier(&self) -> Result<&Tier, Refusal> {
        Ok(self.host.state()?)
    }

    /// The site that is to have the copies of the calls that live here.
    pub(super) fn backup_to(&self, now: Instant) -> Option<u16> {
        self.host.tier()?.backup_to(now).map(|site| site.0)
    }

    fn sites(&self, now: Instant) -> Answer {
        let status = crate::roles::status::of_site(self, now);
        self.tier()?.must_keep_gate()?;
        let told = self.host.steered(now)?;
        Body::json(&SitesReply {
            here: status.site,
            state: status.state,
            backup_to: self.backup_to(now),
            peers: status.peers,
            at_risk: status.at_risk,
            protection: status.protection,
            led_by: match told.led_by.is_empty() {
                true => vec![self.start],
                false => told.led_by,
            },
            ..told
        })
    }

    fn calls(&self, now: Instant, cursor: Option<CallKey>, limit: usize, marked: bool) -> Answer {
        let replica = &self.tier()?.replica;
        let page: Vec<CallKey> = match marked {
            true => replica.marked(cursor, limit),
            false => replica.calls(cursor, limit).iter().map(|call| call.key).collect(),
        };
        let next = (page.len() == limit).then(|| page.last().map(CallKey::to_string));
        let lines = page.iter().filter_map(|key| replica.get(now, *key));
        let mut calls: Vec<_> =
            lines.map(|story| crate::roles::status::call_line(&story)).collect();
        for record in replica.copy(now, cursor, if marked { 0 } else { limit }) {
            let at = calls.binary_search_by_key(&&record.header.key.to_string(), |line| &line.key);
            if let Some((at, parties)) = at.ok().zip(super::search::parties(&record, now, "")) {
                let line = &mut calls[at];
                (line.from, line.to, line.id) = (Some(parties.from), Some(parties.to), parties.id);
            }
        }
        let partitions = replica.map().partitions.len().max(1) as u64;
        Body::json(&CallsReply { calls, next: next.flatten(), not_searched: 0, partitions })
    }

    fn call(&mut self, now: Instant, key: CallKey) -> Answer {
        let Some(story) = self.tier()?.replica.get(now, key) else {
            return Err(Refusal { status: 404, error: format!("no call {key} is held here") });
        };
        // A look at a call does not bring it back into RAM.
        let is_in_memory = !story.summary.is_spilled;
        let record = is_in_memory.then(|| self.host.record(now, key)).flatten();
        // Only a process that runs applications decodes calls: one that cannot be decoded must not
        // reach the process that keeps them.
        let decodes = self.engine.is_some();
        let mut story = crate::roles::status::call_story(now, &story, record.as_ref(), decodes);
        story.hints.retain(|hint| !RecordHeader::is_flag(hint.application));
        for hint in &mut story.hints {
            hint.name = match hint.application {
                RecordHeader::KEEPS_ALIVE => Some("keep-alive".into()),
                number => self.config.application_of(number).cloned(),
            };
        }
        Body::json(&story)
    }

    fn backup(&self, now: Instant) -> Answer {
        let shell = self.tier()?;
        shell.must_keep_gate()?;
        let status = crate::roles::status::of_site(self, now);
        let (whole, gate) = (shell.progress(now), shell.gate.stats(now));
        let standing = &gate.steering.standing;
        let kept = status.peers.iter().map(|(number, peer)| {
            let site = SiteId(*number);
            let of_site = DormantOfSite {
                calls: of_site(&whole.dormant, site),
                alive: peer.alive,
                activation: peer.activation.clone(),
                order_pending: of_site(&whole.ordered, site),
                inbox_batches: gate.senders.get(&site).map_or(0, |sender| sender.waiting),
                activating: standing.activating.contains(&site) || whole.activating.contains(&site),
                activated: gate.activated.contains(&site),
                deleting: standing.deleting.contains(&site) || whole.deleting.contains(&site),
                deleted: gate.deleted.contains(&site),
            };
            (*number, of_site)
        });
        Body::json(&BackupReply {
            here: status.site,
            backup_to: self.backup_to(now),
            kept: kept.collect(),
            inbox_batches: status.inbox_batches,
            partitions: gate.partitions,
            partitions_told: whole.told,
        })
    }
}

//! The work under the lock, from the grant to the put.
//!
//! If an effect follows from the new state, it does not leave here, but waits until the put is
//! stored.

use std::time::Duration;

use call::{Call, Changed, Effect, Heard};
use sip_message::StatusCode;
use tier_protocol::resource;
use tier_protocol::{Cause, Doubt, Phase, PutFlags, Record, RecordHeader, StrikeKind, Tombstone};
use vocab::{CallKey, Epoch, Instant, LockToken, SiteId, Stamp, TokenSecret, Version};

use crate::arrival::{Arrival, Content, Kind, Origin};
use crate::batching;
use crate::bounds::{self, Hindrance};
use crate::cache::{Cached, Lent};
use crate::cdrs;
use crate::counting::{self, ask_for_leg};
use crate::engine::Engine;
use crate::entrance::is_probe;
use crate::held::{Grant, Held, Stored};
use crate::homing::{Homing, find_home, is_stub};
use crate::metering::Gauge;
use crate::news;
use crate::order;
use crate::reading::Purpose;
use crate::receipt;
use crate::restored;
use crate::step::{self, Failure, Form, Job, Next, Outcome, Start};
use crate::turn::{Became, Believed, State, Storing, Turn, What};

impl Engine {
    /// Works new messages under the lock of their call's last turn if that is kept, and else asks
    /// for the lock. Only a turn that puts may do so, as a put finds out if the lock has ended.
    pub(crate) fn begin_turn(&mut self, now: Instant, key: CallKey, mut turn: Turn) {
        turn.is_batched = false;
        let may_have_twins = self.sites.may_have_twins(now);
        let fits = |stamp| {
            self.cache.get(key).is_some_and(|it| {
                it.header.stamp == stamp && is_moved_on(&it.call, &turn, may_have_twins)
            })
        };
        let Some((stamp, number)) = self.tier.unlocks.reclaim(now, key, fits) else {
            return self.ask(now, key, turn);
        };
        turn.number = number;
        self.work_unchanged(now, key, turn, Grant::unchanged(stamp.token, number, stamp));
    }

    /// Works the call whose lock has come. A grant that no turn asked for is a turn of its own.
    pub(crate) fn on_granted(
        &mut self,
        now: Instant,
        key: CallKey,
        grant: Grant,
        record: Option<Record>,
    ) {
        let Some(mut turn) = self.take_for_grant(key, &grant) else { return };
        self.overload.takeover.note_grant(now, grant.cause);
        let Some(record) = record else {
            return self.work_nothing(now, key, turn, grant);
        };
        if turn.arrivals.first().is_some_and(|it| it.kind == Kind::Answer) {
            self.tier.unlocks.note_shared(now);
        }
        if let Cause::News { version } = grant.cause
            && let Some(topic) = record.header.topic()
        {
            let of = call::resource_key(&self.config.setting.secret, &topic.name);
            turn.inquiry = Some(Box::new(self.newsstand.inquire(now, of, version, topic.version)));
        }
        self.work_record(now, key, turn, grant, &record);
    }

    /// The turn that a grant is for; `None` when the grant repeats a lock that is being worked.
    fn take_for_grant(&mut self, key: CallKey, grant: &Grant) -> Option<Turn> {
        let Some(mut turn) = self.turns.take(key) else {
            if let Cause::Asked { .. } = grant.cause {
                self.stats.orphan_grants += 1;
            }
            return Some(Turn::new(Vec::new()));
        };
        let worked_under = match &turn.state {
            State::Lock | State::Pause | State::Pull => None,
            State::Confirm(confirming) => confirming.believed.token(),
            State::Read(reading) => reading.believed.token(),
            State::Meter(metering) => metering.believed.token(),
            State::Store(storing) => Some(storing.token),
        };
        if worked_under.is_some_and(|token| grant.token <= token) {
            self.turns.keep(key, turn);
            return None;
        }
        (turn.is_confirmed, turn.is_batched) = (false, false);
        turn.inquiry = None;
        // The lock may have broken in a pause, during which a twin has begun.
        turn.seek.has_twin = None;
        // A newer lock: the one that the turn worked under has ended, and its put is refused or,
        // if it was stored before, comes back with this grant to be resumed.
        if let State::Store(storing) = std::mem::replace(&mut turn.state, State::Lock) {
            let later = std::mem::replace(&mut turn.arrivals, storing.held.into_arrivals());
            turn.arrivals.extend(later);
        }
        let is_outdated =
            |it: &mut Arrival| it.told().is_some_and(|it| self.tellers.is_outdated(it));
        let outdated: Vec<_> = turn.arrivals.extract_if(.., is_outdated).collect();
        self.turn_away(&outdated, &call::Heard::NotNow);
        Some(turn)
    }

    /// An empty lock: a call begins, comes from another site, or is not to be found.
    pub(crate) fn work_nothing(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        grant: Grant,
    ) {
        if let Some(record) = turn.seek.take_pulled(now) {
            return self.step(now, key, turn, grant, Start::Wake(&record));
        }
        // A copy that has expired in doubt leaves a dialog that may go on at its home.
        let may_go_on = grant.floor.is_some() && self.sites.is_in_doubt();
        if turn.seek.ghost && !turn.arrivals.is_empty() && !may_go_on {
            return self.step(now, key, turn, grant, Start::Ghost);
        }
        let begins = |arrival: &Arrival| arrival.begins() && arrival.bounces_to().is_none();
        match turn.arrivals.iter().position(begins) {
            Some(first) => {
                // What came before it (a CANCEL that overtook it) belongs to the call too.
                turn.arrivals[..=first].rotate_right(1);
                let salt = salt(grant.token, self.sites.start());
                self.step(now, key, turn, grant, Start::Begin { salt });
            }
            None if !turn.arrivals.is_empty() && !self.may_believe(key, &turn) => {
                self.confirm(now, key, turn, Believed::Granted { grant, record: None });
            }
            None => {
                self.unlock(key, grant.token);
                for arrival in std::mem::take(&mut turn.arrivals) {
                    self.reject(now, arrival);
                }
            }
        }
    }

    pub(crate) fn work_record(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        grant: Grant,
        record: &Record,
    ) {
        if let Some(pulled) = turn.seek.take_pulled(now)
            && (pulled.header.stamp > record.header.stamp || is_stub(record))
        {
            return self.step(now, key, turn, grant, Start::Wake(&pulled));
        }
        if grant.cause == Cause::Quarantined {
            return self.tear_down(now, key, turn, grant, record);
        }
        let homing = find_home(record, grant.dormant, grant.cause, &self.sites);
        if homing != Homing::Ours {
            leave_to_home(self, &mut turn, record.header.home(), homing);
        }
        if homing == Homing::Wake && grant.doubt == Some(Doubt::MayBeCutOff) {
            turn_events_away(self, &mut turn);
            bounce_own_dialogs(self, &mut turn, record.header.home());
        }
        let idle = turn.arrivals.is_empty();
        match homing {
            Homing::Ours => match grant.cause {
                Cause::HandBack { to } if idle => self.hand_back(now, key, turn, grant, record, to),
                Cause::Activate if idle => self.unlock(key, grant.token),
                Cause::HandBack { .. }
                | Cause::Activate
                | Cause::Asked { .. }
                | Cause::Due
                | Cause::Nudged
                | Cause::News { .. }
                | Cause::Resume
                | Cause::Quarantined => self.work_active(now, key, turn, grant, record),
            },
            Homing::Wake if !idle && self.may_be_outdated(now, key, &mut turn, record) => {
                self.unlock(key, grant.token);
                self.await_batches(now, key, turn);
            }
            Homing::Wake if idle && grant.cause != Cause::Activate && turn.inquiry.is_none() => {
                self.unlock(key, grant.token);
            }
            Homing::Wake => self.step(now, key, turn, grant, Start::Wake(record)),
            Homing::Away(_) | Homing::Seek | Homing::Asleep
                if !idle && !self.may_believe(key, &turn) =>
            {
                let record = Some(record.clone());
                self.confirm(now, key, turn, Believed::Granted { grant, record });
            }
            Homing::Away(site) => {
                self.unlock(key, grant.token);
                self.send_away(now, key, turn, site, record);
            }
            Homing::Seek => self.seek_beyond_stub(now, key, turn, grant),
            Homing::Asleep => {
                self.unlock(key, grant.token);
                for arrival in &turn.arrivals {
                    self.stats.dropped_homeless += 1;
                    self.refuse(arrival, StatusCode::SERVICE_UNAVAILABLE);
                }
            }
        }
    }

    /// The call is active here; if this engine stored it last, it need not be decoded.
    fn work_active(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: Turn,
        grant: Grant,
        record: &Record,
    ) {
        let resumes = grant.resume || grant.cause == Cause::Resume;
        match self.take_cached(key, record.header.stamp) {
            Some(cached) if !resumes => self.work_cached(now, key, turn, grant, &cached),
            Some(_) | None => self.step(now, key, turn, grant, Start::Active(record)),
        }
    }

    fn work_cached(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: Turn,
        grant: Grant,
        cached: &Cached,
    ) {
        self.stats.cache_hits += 1;
        self.step(now, key, turn, grant, Start::Cached(cached));
    }

    /// The lock has come without the record: what this engine keeps of the call is the newest.
    pub(crate) fn on_unchanged(&mut self, now: Instant, key: CallKey, grant: Grant) {
        let Some(turn) = self.take_for_grant(key, &grant) else { return };
        self.work_unchanged(now, key, turn, grant);
    }

    pub(crate) fn work_unchanged(
        &mut self,
        now: Instant,
        key: CallKey,
        mut turn: Turn,
        grant: Grant,
    ) {
        let kept = grant.base.and_then(|stamp| self.take_cached(key, stamp));
        match kept {
            Some(cached) if is_moved_on(&cached.call, &turn, self.sites.may_have_twins(now)) => {
                self.stats.cache_hits += 1;
                self.step(now, key, turn, grant, Start::Lent(&Lent::from(cached)));
            }
            Some(cached) => self.work_cached(now, key, turn, grant, &cached),
            None if turn.arrivals.is_empty() => self.unlock(key, grant.token),
            None if grant.cause == (Cause::Asked { turn: turn.number }) => {
                // It was let go in the meantime: the same ask again brings the record.
                turn.state = State::Lock;
                turn.until = now + self.config.limits.lock_wait;
                turn.wake_at = turn.until;
                self.command_lock(key, &turn);
                self.turns.keep(key, turn);
            }
            None => {
                self.unlock(key, grant.token);
                self.ask(now, key, turn);
            }
        }
    }

    /// Reads what the turn needs of other records, and then steps its call.
    fn step(&mut self, now: Instant, key: CallKey, mut turn: Turn, grant: Grant, start: Start<'_>) {
        let active = start.is_active();
        let Some(grant) = self.apply_lease(now, key, &mut turn, grant, start) else { return };
        let resume = active && (grant.resume || grant.cause == Cause::Resume);
        let expires = || step::expiry_in_doubt(key, start, now, &self.config.setting);
        let (due, is_in_doubt) =
            by_time(&grant, active, turn.arrivals.is_empty() && !resume, expires);
        let work = Work { key, grant, start, due, resume };
        if let Some(purpose) = Purpose::of(now, &turn, &work, self) {
            self.read(now, turn, &work, purpose);
        } else if turn.seek.has_twin == Some(true)
            && step::age_of_false_start(key, start, now).is_some()
        {
            self.stats.false_starts += 1;
            self.conclude(now, turn, &work, Outcome::forgotten(Vec::new()), false);
        } else {
            self.config.setting.site_in_doubt_since = self.sites.in_doubt_since();
            self.config.setting.may_be_replaced =
                start.header().is_some_and(|it| self.sites.may_be_replaced(it));
            self.config.setting.stored_by =
                start.header().map_or(self.config.setting.here, |it| it.stamp.epoch.site);
            self.step_messages(now, turn, work, is_in_doubt);
        }
    }

    /// Steps the turn's messages. One that panics is dropped, and the others are stepped anew.
    fn step_messages(&mut self, now: Instant, mut turn: Turn, work: Work<'_>, is_in_doubt: bool) {
        let Work { key, grant, start, due, resume } = work;
        let active = start.is_active();
        let nudged = active && grant.cause == Cause::Nudged;
        loop {
            let news = turn.inquiry.as_ref().and_then(|inquiry| inquiry.news());
            if active && turn.arrivals.is_empty() && !due && !nudged && !resume && news.is_none() {
                return self.unlock(key, grant.token);
            }
            let (setting, sites) = (&self.config.setting, &self.sites);
            let is_whole = || start.header().is_some_and(RecordHeader::is_whole);
            let restores = resume && (!self.tier.map.is_alone(key) || is_whole());
            let (arrivals, bounds, room) = (&turn.arrivals, &self.bounds, &self.room);
            let admission = self.entrance.as_ref().map(|entrance| &entrance.admission);
            let gauge =
                &Gauge::new(now, bounds, admission, start.header(), turn.metered.as_deref());
            #[rustfmt::skip]
            let job = Job {
                key, now, setting, bounds, start, due, is_in_doubt, sites, nudged, news,
                restores, arrivals, room, gauge,
            };
            self.on_step.iter().for_each(|tell| tell(Some((key, grant.token))));
            let worked = step::work(&job, resume, &mut self.hops);
            self.on_step.iter().for_each(|tell| tell(None));
            match worked {
                Ok(outcome) => {
                    crate::sending::put_off(self, key, &outcome.unsent);
                    let ahead = order::take_out(&mut turn.arrivals, &outcome.ahead);
                    self.conclude(now, turn, &work, outcome, restores);
                    return self.put_off(now, key, ahead);
                }
                Err(Failure::Panicked { over: Some(index), what }) => {
                    drop_panicked(self, &work, turn.arrivals.remove(index), what);
                    match start {
                        Start::Begin { .. } => return self.work_nothing(now, key, turn, grant),
                        Start::Ghost => return self.unlock(key, grant.token),
                        Start::Active(_) | Start::Cached(_) | Start::Lent(_) | Start::Wake(_) => {}
                    }
                }
                Err(Failure::Panicked { over: None, what }) => {
                    self.stats.panics += 1;
                    self.tell_strike(key, grant, StrikeKind::Panicked, what, &[]);
                    return self.poison(key, turn, grant);
                }
                Err(Failure::Undecodable { why }) => {
                    self.stats.undecodable += 1;
                    self.tell_strike(key, grant, StrikeKind::Undecodable, why, &[]);
                    return self.poison(key, turn, grant);
                }
                // An engine of the other version can read it: no strike.
                Err(Failure::UnknownSchema) => {
                    self.stats.needs_newer += 1;
                    return self.poison(key, turn, grant);
                }
                Err(Failure::ForAnother { index }) => {
                    self.admit_second(now, turn.arrivals.remove(index));
                }
                Err(Failure::Hindered { index, by }) => {
                    return go_on_without(self, now, turn, &work, index, by);
                }
                Err(Failure::Lacks(lack)) => return ask_for_leg(self, now, turn, &work, *lack),
                Err(Failure::Spent) => return self.work_unchanged(now, key, turn, grant),
                Err(Failure::NoGhost) => {
                    self.stats.strays += 1;
                    self.tier.out.extend(receipt::all(&turn.arrivals));
                    return self.unlock(key, grant.token);
                }
            }
        }
    }

    /// The call itself cannot be worked. The replica hands it out again after a pause; its messages
    /// are refused.
    fn poison(&mut self, key: CallKey, turn: Turn, grant: Grant) {
        // `Unlock` says that the record's effects have left. Where they may not have, the lease
        // ends the lock instead, and another engine, which may know the record's schema, resumes
        // them.
        if !grant.resume {
            self.unlock(key, grant.token);
        }
        for arrival in &turn.arrivals {
            self.refuse(arrival, StatusCode::SERVER_INTERNAL_ERROR);
        }
    }

    /// Decides what is stored before the effects may leave.
    ///
    /// Effects that are resumed leave at once where the record that explains them is the only one.
    /// Where other replicas or the backup site have to hold it, it is put again first (`restores`).
    fn conclude(
        &mut self,
        now: Instant,
        turn: Turn,
        work: &Work<'_>,
        outcome: Outcome,
        restores: bool,
    ) {
        let Outcome { mut effects, mut unreleased, unsent, changed, mut next, answered, .. } =
            outcome;
        let Work { key, grant, start, due, resume } = *work;
        if matches!((&next, grant.base), (Next::Same(_), _) | (Next::Over, None)) {
            let says = !effects.is_empty() || receipt::all(&turn.arrivals).next().is_some();
            if says && !self.may_believe(key, &turn) {
                return self.confirm_work(now, turn, work);
            }
            self.tier.out.extend(receipt::all(&turn.arrivals));
        }
        self.stats.resumed += u64::from(resume);
        if restores {
            unreleased.append(&mut effects);
            effects = unreleased;
        } else if resume {
            let before = Held::unchanged(unreleased);
            self.transmit(before.release(&Stored::by_grant(&grant)), epoch_of(&grant));
        }
        self.stats.due += u64::from(due);
        self.stats.nudged += u64::from(grant.cause == Cause::Nudged);
        let unsent = !effects.is_empty() || !unsent.is_empty();
        let stamp = stamp_of(stamp_after_disk(self, now, work, &turn, &mut next), &next);
        let (what, call, became) = match (next, grant.base) {
            (Next::Over | Next::Forgotten, None) => {
                return self.release_unchanged(key, grant, effects);
            }
            (Next::Same(call), _) => {
                self.release_unchanged(key, grant, effects);
                if let Some(header) = start.header() {
                    self.cache.insert(key, Cached { header: Box::new(header.clone()), call });
                }
                return;
            }
            (Next::Over | Next::Forgotten, Some(base)) => {
                (What::Delete { tombstone: Tombstone { key, stamp }, base }, None, Became::Ended)
            }
            (Next::Lives(form), base) => {
                let became = became_of(start);
                let is_news = changed == Changed::Crossing || form.plan.is_news;
                self.tryings.follow(key, form.plan, &mut effects);
                let flags = PutFlags {
                    crossing_unchanged: start.is_active() && !is_news,
                    unreleased: unsent,
                    hands_out_bill: effects.iter().any(cdrs::is_bill),
                    wakes_unheard: became == Became::Activated
                        && !turn.arrivals.iter().any(Arrival::is_of_dialog),
                    ..flags_of(&form, &turn, &self.config.setting.secret)
                };
                verify_logins(self, &form.call, became, &turn);
                self.bounds.note_begun(key, &form.gained, &mut self.tier);
                let (record, call) = self.record(stamp, key, start.header(), *form);
                let had = start.header().map_or(&[][..], |header| &header.labels);
                self.bounds.note_legs(key, had, &record.header.labels, &mut self.tier);
                (What::Put { record, base, flags }, Some(call), became)
            }
        };
        self.stats.ghosts += u64::from(turn.seek.ghost && became == Became::Begun);
        let held = Held::until(stamp, effects, turn.arrivals);
        let (token, number) = (grant.token, turn.number);
        let storing = Storing { answered, call, ..Storing::new(held, token, what, became, number) };
        self.store(now, storing, turn.refusals);
    }

    /// The turn changed nothing: what it says is true if the state that it is drawn from is the
    /// newest.
    fn confirm_work(&mut self, now: Instant, mut turn: Turn, work: &Work<'_>) {
        let believed = self.put_aside(now, &mut turn, work);
        self.confirm(now, work.key, turn, believed);
    }

    /// What the lock brought, to be worked again when others have answered.
    pub(crate) fn put_aside(&mut self, now: Instant, turn: &mut Turn, work: &Work<'_>) -> Believed {
        let Work { key, grant, start, .. } = *work;
        match start {
            Start::Begin { .. } | Start::Ghost => Believed::Granted { grant, record: None },
            Start::Active(record) => Believed::Granted { grant, record: Some(record.clone()) },
            Start::Cached(cached) => {
                self.cache.insert(key, cached.clone());
                Believed::Unchanged { grant }
            }
            Start::Lent(Lent { header, call }) => {
                if let Some(call) = call.take() {
                    self.cache.insert(key, Cached { header: header.clone(), call });
                }
                Believed::Unchanged { grant }
            }
            Start::Wake(record) => {
                // It came from another site: the one held here, if any, is older.
                turn.seek.pulled = Some(Box::new((record.clone(), now)));
                Believed::Granted { grant, record: None }
            }
        }
    }

    /// The state that is stored explains the effects: they leave, and the lock ends.
    fn release_unchanged(&mut self, key: CallKey, grant: Grant, effects: Vec<Effect>) {
        self.stats.unchanged += 1;
        let held = Held::unchanged(effects);
        self.transmit(held.release(&Stored::by_grant(&grant)), epoch_of(&grant));
        self.unlock(key, grant.token);
    }

    /// Gives a call at rest to its former home. Nothing is sent, nothing else changes.
    fn hand_back(
        &mut self,
        now: Instant,
        key: CallKey,
        turn: Turn,
        grant: Grant,
        record: &Record,
        to: SiteId,
    ) {
        let at_rest = match self.sites.is_alive(to) && to != self.config.here {
            true => step::form_at_rest(key, record, now),
            false => None,
        };
        let Some(form) = at_rest else {
            self.stats.hand_back_later += 1;
            return self.unlock(key, grant.token);
        };
        let before = record.header.stamp;
        let stamp = Stamp {
            epoch: before.epoch.given_to(to),
            token: grant.token,
            version: Version(before.version.0 + 1),
        };
        let phase = Some(step::phase(&form.call));
        let (record, _) = self.record(stamp, key, Some(&record.header), form);
        let flags = PutFlags { boundary: true, phase, ..PutFlags::default() };
        let what = What::Put { record, base: grant.base, flags };
        let held = Held::until(stamp, Vec::new(), turn.arrivals);
        let storing = Storing::new(held, grant.token, what, Became::HandedBack, turn.number);
        self.store(now, storing, 0);
    }

    pub(crate) fn next_stamp(&self, work: &Work<'_>) -> Stamp {
        let token = work.grant.token;
        let Some(before) = work.start.header().map(|header| header.stamp) else {
            let above_stub = work.grant.base.map(|stub| self.sites.waking_epoch(stub.epoch));
            let epoch = above_stub.unwrap_or_else(|| self.sites.beginning_epoch(work.grant.floor));
            return Stamp { epoch, token, version: Version(1) };
        };
        // A record that another site gave may be newer than the one held here, or older.
        let held = work.grant.base.unwrap_or(before);
        let version = Version(before.version.max(held.version).0 + 1);
        let epoch = match work.start.is_active() {
            true => before.epoch,
            false => self.sites.waking_epoch(before.epoch.max(held.epoch)),
        };
        let outranking = work.start.header().and_then(|it| self.sites.outranking_epoch(it));
        Stamp { epoch: outranking.map_or(epoch, |it| it.max(epoch)), token, version }
    }

    pub(crate) fn record(
        &self,
        stamp: Stamp,
        key: CallKey,
        before: Option<&RecordHeader>,
        mut form: Form,
    ) -> (Record, Box<Call>) {
        // The mark stays to the end, or the rest of the call would return from the disk.
        if (self.config.setting.accounts || self.config.setting.copies_events)
            && (form.call.is_saved_for_outage() || before.is_some_and(RecordHeader::is_billed))
        {
            form.mark(RecordHeader::BILLED);
        }
        let Form { call, encoded, boundary: _, veto: _, ended: _, hints, gained, plan: _ } = form;
        let mut header = RecordHeader {
            key,
            stamp,
            origin: before.map_or(self.config.here, |before| before.origin),
            backup: self.config.backup,
            schema: encoded.schema,
            age: Duration::ZERO,
            deadline: encoded.deadline,
            crossing_deadline: encoded.crossing_deadline,
            hints,
            crossed: before.map(|before| before.crossed.clone()).unwrap_or_default(),
            labels: bounds::labels(
                &call,
                &self.config.setting.edges,
                before.map_or(&[], |it| &it.labels),
                &gained,
            ),
            newer: before.map(|before| before.newer.clone()).unwrap_or_default(),
        };
        header.set_topic(news::topic(&call));
        let header = Box::new(header);
        (Record { header, crossing: encoded.crossing, local: encoded.local }, call)
    }
}

/// Begins a turn, at once or with the next batch. Waiting unlocks show that the engine is busy with
/// several replicas; without them there is nothing to share.
pub(crate) fn begin_or_batch(engine: &mut Engine, now: Instant, key: CallKey, mut turn: Turn) {
    let may_wait = turn.is_batched || !engine.tier.unlocks.is_empty();
    if !may_wait || !turn.arrivals.iter().all(batching::is_unawaited) {
        return engine.begin_turn(now, key, turn);
    }
    if !std::mem::replace(&mut turn.is_batched, true) {
        let at = engine.tier.unlocks.next_batch(now, engine.config.limits.batch_wait);
        (turn.state, turn.wake_at, turn.until) = (State::Pause, at, at);
    }
    engine.turns.keep(key, turn);
}

/// The next stamp, which is another one for a record that has come back from the disk.
fn stamp_after_disk(
    engine: &Engine,
    now: Instant,
    work: &Work<'_>,
    turn: &Turn,
    next: &mut Next,
) -> Stamp {
    let stamp = engine.next_stamp(work);
    let (before, Engine { config, sites, .. }) = (work.start.header(), engine);
    let dated = || (stamp, config.setting.wall_ms(now));
    match before.filter(|it| it.is_restored() && work.grant.base == Some(it.stamp)) {
        Some(before) => {
            let is_silent = config.backup.is_some_and(|site| !sites.is_alive(site));
            restored::stamp(before, dated(), &turn.arrivals, is_silent, next)
        }
        None if sites.has_been_alone && config.backup.is_some() => {
            restored::stamp_when_alone(before, dated(), &turn.arrivals, next)
        }
        None => stamp,
    }
}

/// What a turn is worked from.
#[derive(Clone, Copy)]
pub(crate) struct Work<'a> {
    pub(crate) key: CallKey,
    pub(crate) grant: Grant,
    pub(crate) start: Start<'a>,
    pub(crate) due: bool,
    pub(crate) resume: bool,
}

/// Whether the turn fires the call's deadlines, and whether it may forget a call that is in doubt.
/// If such a call `expires`, that waits for a turn that has nothing else to do (`is_idle`).
fn by_time(
    grant: &Grant,
    is_active: bool,
    is_idle: bool,
    expires: impl FnOnce() -> Result<Option<Vec<Effect>>, Failure>,
) -> (bool, bool) {
    let may_fire = || is_idle || grant.doubt.is_none() || !matches!(expires(), Ok(Some(_)));
    let due = is_active && grant.cause == Cause::Due && may_fire();
    (due, is_idle && grant.doubt.is_some())
}

/// Whether the turn's first message changes the call for sure. A stranger has no token, and so
/// cannot cause puts in this way.
fn is_moved_on(call: &Call, turn: &Turn, may_have_twins: bool) -> bool {
    let Some(first) = turn.arrivals.first() else { return false };
    match &first.content {
        Content::Sip(message, _) => first.has_token && call.is_moved_on_by(message),
        // A lent call is never taken for a false start, and a reply does not prove that it is none.
        Content::Replied(replied) => {
            !may_have_twins && turn.seek.has_twin.is_none() && call.is_moved_on_by_reply(replied)
        }
        Content::Told(_) | Content::Found => false,
    }
}

/// A record that has slept may have missed a revocation, and a refresh gives no password.
fn verify_logins(engine: &mut Engine, call: &Call, became: Became, turn: &Turn) {
    let is_refresh = |it: &Arrival| it.has_token && it.request().is_some();
    if became == Became::Activated
        || call.watching().is_some() && turn.arrivals.iter().any(is_refresh)
    {
        crate::terminations::verify(engine, call);
    }
}

/// What a put makes of a call that lives on.
fn became_of(start: Start<'_>) -> Became {
    match start {
        Start::Begin { .. } | Start::Ghost => Became::Begun,
        Start::Active(_) | Start::Cached(_) | Start::Lent(_) => Became::Stepped,
        Start::Wake(_) => Became::Activated,
    }
}

/// What a put says of the state itself, whatever was there before it.
fn flags_of(form: &Form, turn: &Turn, secret: &TokenSecret) -> PutFlags {
    let first = turn.arrivals.first().and_then(Arrival::request);
    let phase = match first.is_some_and(|request| is_probe(request, secret)) {
        true => Phase::Probe,
        false => step::phase(&form.call),
    };
    let Form { boundary, veto, ended, .. } = *form;
    let awaits_backup = form.plan.waits;
    let is_unrefreshed = phase == Phase::Registered && !turn.arrivals.iter().any(Arrival::binds);
    let phase = Some(phase);
    PutFlags { boundary, veto, ended, awaits_backup, is_unrefreshed, phase, ..PutFlags::default() }
}

/// Takes out what must not wake a dormant call: the replies of services, and a request that is only
/// offered here by a balancer that hears the call's home.
fn leave_to_home(engine: &mut Engine, turn: &mut Turn, home: SiteId, homing: Homing) {
    let replies = turn.arrivals.extract_if(.., |arrival| arrival.is_reply());
    engine.stats.dropped_replies += replies.count() as u64;
    // A home that has lost this site's edge cancels its callees there, to ring them anew. So a 487
    // is a sign that the call goes on at its home.
    if homing == Homing::Wake
        && home != engine.config.here
        && engine.config.setting.edges.are_fixed()
    {
        let terminated = turn.arrivals.extract_if(.., |arrival| arrival.is_terminated());
        engine.stats.dropped_homeless += terminated.count() as u64;
    }
    let is_silent = !matches!(homing, Homing::Away(_));
    for arrival in turn.arrivals.extract_if(.., |it| is_silent && it.bounces_to() == Some(home)) {
        engine.bounce(arrival, home);
    }
}

/// Refuses the events for a dormant call whose home may be running it, and would not hear of them.
fn turn_events_away(engine: &mut Engine, turn: &mut Turn) {
    let events: Vec<_> = turn.arrivals.extract_if(.., |it| it.is_event_for_call()).collect();
    engine.turn_away(&events, &Heard::NotNow);
}

/// Sends the messages of dialogs that began here to the call's new home by way of the balancer.
/// They came by their token and not by a route, so that home may merely be cut off from this site.
fn bounce_own_dialogs(engine: &mut Engine, turn: &mut Turn, home: SiteId) {
    let (here, secret) = (engine.config.here, &engine.config.setting.secret);
    let is_own =
        |it: &mut Arrival| it.origin == Origin::Outside && it.balanced_to(secret) == Some(here);
    for arrival in turn.arrivals.extract_if(.., is_own).collect::<Vec<_>>() {
        engine.bounce(arrival, home);
    }
}

/// Ends a message over which the step has panicked.
fn drop_panicked(engine: &mut Engine, work: &Work<'_>, arrival: Arrival, what: String) {
    engine.stats.panics += 1;
    // Of a call that begins nothing is kept: a stranger may begin any number.
    if work.start.header().is_some() {
        engine.tell_strike(work.key, work.grant, StrikeKind::Panicked, what, &arrival.raw);
    }
    engine.refuse(&arrival, StatusCode::SERVER_INTERNAL_ERROR);
    engine.tier.out.extend(receipt::all(&[arrival]));
}

/// Works a turn without an INVITE that is hindered. What came behind one that waits, such as its
/// CANCEL, waits with it.
fn go_on_without(
    engine: &mut Engine,
    now: Instant,
    mut turn: Turn,
    work: &Work<'_>,
    index: usize,
    by: Hindrance,
) {
    let Work { key, grant, start, .. } = *work;
    let waiting = match by {
        Hindrance::Uncounted(until) => Some((turn.arrivals.split_off(index), until)),
        Hindrance::Full(quota, reached) => {
            counting::refuse(engine, &turn.arrivals.remove(index), &quota, reached);
            None
        }
    };
    match start.header() {
        Some(_) => engine.step(now, key, turn, grant, start),
        None => engine.work_nothing(now, key, turn, grant),
    }
    if let Some((arrivals, until)) = waiting {
        counting::put_off(engine, key, arrivals, until);
    }
}

/// The stamp of a put or a removal. The epoch of a resource rises with its version.
fn stamp_of(stamp: Stamp, next: &Next) -> Stamp {
    let form = match next {
        Next::Lives(form) => form,
        Next::Forgotten => return Tombstone::stamp_of_copy(stamp),
        Next::Over | Next::Same(_) => return stamp,
    };
    let Some((_, version)) = form.call.resource() else { return stamp };
    Stamp { epoch: stamp.epoch.max(resource::epoch_of(version, stamp.epoch.site)), ..stamp }
}

/// The epoch of the record that came with the grant; the lowest of all when none did.
fn epoch_of(grant: &Grant) -> Epoch {
    grant.base.map_or(Epoch { n: 0, site: SiteId(0) }, |stamp| stamp.epoch)
}

/// Tells calls apart that reuse a Call-ID and From tag: no two grants of a site share it, within
/// its 24 bits.
fn salt(token: LockToken, start: u64) -> u32 {
    let mixed = token.counter ^ (token.view.0 << 17) ^ (start << 20);
    u32::try_from(mixed & 0x00ff_ffff).unwrap_or_default()
}

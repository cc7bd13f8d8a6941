//! Takes an order to end something to all records of a user (decision 45).
//!
//! A *pass* asks each partition for the user's records, a page at a time, and tells the order to
//! each of them. If any answer is bad or late, another pass follows. A repetition is harmless.
//!
//! Deliberately absent: stored state. Every engine sees a change of the directory by itself, an
//! operator repeats an order that failed, and a record whose order was lost is verified when it
//! wakes or is refreshed.

use std::collections::BTreeMap;
use std::time::Duration;

use admission::{Hashes, Name, User};
use call::termination::{Order, Tally};
use call::{Call, Heard, Setting, Told};
use tier_protocol::Command;
use vocab::{CallKey, Instant, Label, LabelKind, TokenSecret};

use crate::engine::Engine;
use crate::input_output::{Login, Output};
use crate::tellers::OF_TERMINATION;
use crate::tier::Tier;

/// Passes for the directory that run at once. Those of operators do not wait for them.
const RUNNING_MAX: usize = 16;
/// Orders of the directory that wait.
const WAITING_MAX: usize = 200_000;
/// How long a pass waits for the answers to one page.
const PATIENCE: Duration = Duration::from_secs(2);
/// The first pause between two passes. It doubles six times.
const PAUSE: Duration = Duration::from_millis(500);
/// An operator's order is given up before the admin API stops waiting.
const OPERATOR_PASSES: u32 = 2;
/// An order of the directory is tried for about an hour.
const DIRECTORY_PASSES: u32 = 120;
/// A request that has just proven the old password may be stored after the first pass. So a
/// revocation has a second one after this time.
const SETTLED_AFTER: Duration = Duration::from_secs(3);

/// One order.
#[derive(Default)]
struct Job {
    order: Order,
    /// The ticket of the operator who waits for it.
    ticket: Option<u64>,
    /// The only record that it is for.
    record: Option<CallKey>,
    needs_second_pass: bool,
    is_of_lock: bool,
    failed_passes: u32,
    tally: Tally,
}

struct Pass {
    job: Job,
    /// The pages that are yet to be asked for: a key of the partition, and the last key found.
    pages: Vec<(CallKey, Option<CallKey>)>,
    /// The numbers of the questions, and the tickets of the events, that have no answer yet.
    open: Vec<u64>,
    until: Instant,
    has_failed: bool,
}

/// The orders that an engine is carrying out.
#[derive(Default)]
pub(crate) struct Terminations {
    running: Vec<Pass>,
    /// By the user's URI, and a number.
    waiting: BTreeMap<(String, u64), Job>,
    /// When each of those is due.
    agenda: BTreeMap<(Instant, u64), String>,
    /// The events that have yet to be given to their records.
    to_tell: Vec<Told>,
}

impl Terminations {
    pub(crate) fn is_idle(&self) -> bool {
        self.running.is_empty() && self.agenda.is_empty()
    }

    pub(crate) fn wake_at(&self) -> Instant {
        let next = self.agenda.keys().next().filter(|_| self.running.len() < RUNNING_MAX);
        let untils = self.running.iter().map(|pass| pass.until);
        untils.chain(next.map(|(at, _)| *at)).min().unwrap_or(Instant::NEVER)
    }

    /// The directory has this entry. If a password has come back or a lock was lifted, what the
    /// user begins from now on must stay.
    pub(crate) fn note_valid(&mut self, entry: &User, secret: &TokenSecret) {
        if self.is_idle() {
            return;
        }
        let name = entry.own_name();
        let valid: Vec<u32> = entry.hashes.fingerprints(secret).collect();
        for job in self.jobs_of(&name) {
            if let Some(revoked) = &mut job.order.fingerprints {
                revoked.retain(|fingerprint| !valid.contains(fingerprint));
            }
        }
        if !entry.is_locked {
            self.lift_lock(&name);
        }
    }

    /// Lets the further passes of a lock end nothing. The user may log in at another engine.
    pub(crate) fn lift_lock(&mut self, name: &Name) {
        for job in self.jobs_of(name).filter(|job| job.is_of_lock) {
            job.order = Order { user: job.order.user.take(), ..Order::default() };
        }
    }

    fn jobs_of(&mut self, name: &Name) -> impl Iterator<Item = &mut Job> + use<'_> {
        let user = name.uri().to_string();
        let waiting = self.waiting.range_mut((user.clone(), 0)..=(user.clone(), u64::MAX));
        let running = self.running.iter_mut().map(|pass| &mut pass.job);
        let running = running.filter(move |job| job.order.user.as_ref() == Some(&user));
        waiting.map(|(_, job)| job).chain(running)
    }

    /// Takes a page of a partition.
    pub(crate) fn hear_found(
        &mut self,
        (partition, number): (CallKey, u64),
        (keys, has_more): (&[CallKey], bool),
        tier: &mut Tier,
    ) {
        let Some(pass) = close(&mut self.running, number) else { return };
        pass.pages.extend(has_more.then(|| (partition, keys.last().copied())));
        self.to_tell.extend(keys.iter().map(|key| pass.event_for(*key, tier)));
    }

    fn put_off(&mut self, job: Job, until: Instant, tier: &mut Tier) {
        let (user, number) = (job.order.user.clone().unwrap_or_default(), tier.next_number());
        self.agenda.insert((until, number), user.clone());
        self.waiting.insert((user, number), job);
    }

    fn take_due(&mut self, now: Instant) -> Option<Job> {
        let has_room = self.running.len() < RUNNING_MAX;
        let next = self.agenda.first_entry().filter(|it| has_room && it.key().0 <= now)?;
        let ((_, number), user) = next.remove_entry();
        self.waiting.remove(&(user, number))
    }
}

/// The pass that has waited for this answer.
fn close(running: &mut [Pass], number: u64) -> Option<&mut Pass> {
    let pass = running.iter_mut().find(|pass| pass.open.contains(&number))?;
    pass.open.retain(|other| *other != number);
    Some(pass)
}

impl Pass {
    fn event_for(&mut self, key: CallKey, tier: &mut Tier) -> Told {
        let ticket = tier.next_number() | OF_TERMINATION;
        self.open.push(ticket);
        self.job.order.told(ticket, Some(key))
    }

    fn ask_for_pages(&mut self, now: Instant, tier: &mut Tier, setting: &Setting) {
        let order = &self.job.order;
        let (user, named) =
            (order.user.as_deref().unwrap_or_default(), order.registration(setting));
        let kinds = [
            (LabelKind::User, order.calls),
            (LabelKind::Payer, order.calls),
            (LabelKind::Subscriber, order.subscriptions),
        ];
        let labels = || kinds.iter().filter(|it| it.1).map(|it| Label::new(it.0, user)).collect();
        self.until = now + PATIENCE;
        for (key, after) in self.pages.drain(..) {
            let turn = tier.next_number();
            self.open.push(turn);
            let find = |view| Command::Find { view, key, turn, labels: labels(), named, after };
            tier.tell_primary(key, find);
        }
    }
}

/// An operator's order for all records of a user.
pub(crate) fn on_order(engine: &mut Engine, now: Instant, told: &Told) {
    match Order::of(told).filter(|order| order.user.is_some()) {
        Some(order) => {
            begin(engine, now, Job { order, ticket: Some(told.ticket), ..Job::default() })
        }
        None => engine.tier.push(Output::Heard { ticket: told.ticket, heard: Heard::Invalid }),
    }
}

pub(crate) fn on_revoked(engine: &mut Engine, now: Instant, name: &Name, hashes: &[Hashes]) {
    if let Some(entrance) = &mut engine.entrance {
        entrance.admission.forget(name);
    }
    let revoked = hashes.iter().flat_map(|it| it.fingerprints(&engine.config.setting.secret));
    let revoked = revoked.chain([0]).collect();
    revoke(engine, now, name, revoked, None);
}

pub(crate) fn on_locked(engine: &mut Engine, now: Instant, name: &Name) {
    if let Some(entrance) = &mut engine.entrance {
        entrance.admission.forget(name);
    }
    let order = Order {
        user: Some(name.uri().to_string()),
        calls: true,
        registrations: true,
        subscriptions: true,
        ..Order::default()
    };
    enqueue(
        engine,
        now,
        Job { order, needs_second_pass: true, is_of_lock: true, ..Job::default() },
    );
}

/// Has the directory verify the logins of a record.
pub(crate) fn verify(engine: &mut Engine, call: &Call) {
    let Some(entrance) = &engine.entrance else { return };
    for (user, fingerprint) in call.logins() {
        let login = |name| Output::Verify(Box::new(Login { name, key: call.key(), fingerprint }));
        engine.tier.out.extend(entrance.admission.name_of(&user).map(login));
    }
}

/// Only the one record ends: this engine's directory may be the one that is behind.
pub(crate) fn on_verified(engine: &mut Engine, now: Instant, login: &Login, valid: &Hashes) {
    if valid.fingerprints(&engine.config.setting.secret).all(|it| it != login.fingerprint) {
        revoke(engine, now, &login.name, vec![login.fingerprint], Some(login.key));
    }
}

fn revoke(
    engine: &mut Engine,
    now: Instant,
    name: &Name,
    which: Vec<u32>,
    record: Option<CallKey>,
) {
    let order = Order {
        user: Some(name.uri().to_string()),
        registrations: true,
        subscriptions: true,
        fingerprints: Some(which),
        ..Order::default()
    };
    let job = Job { order, record, needs_second_pass: record.is_none(), ..Job::default() };
    enqueue(engine, now, job);
}

fn enqueue(engine: &mut Engine, now: Instant, job: Job) {
    if engine.terminations.waiting.len() >= WAITING_MAX {
        engine.stats.revocations_lost += 1;
        return;
    }
    engine.terminations.put_off(job, now, &mut engine.tier);
}

fn begin(engine: &mut Engine, now: Instant, job: Job) {
    let Engine { terminations, tier, sites, .. } = engine;
    let (pages, open, until) = (Vec::new(), Vec::new(), now + PATIENCE);
    let mut pass = Pass { job, pages, open, until, has_failed: false };
    if let Some(key) = pass.job.record {
        terminations.to_tell.push(pass.event_for(key, tier));
    } else {
        // A site that is still fetching its records would find too few of them.
        let partitions = tier.map.a_key_of_each().into_iter().filter(|_| sites.is_serving());
        pass.pages.extend(partitions.map(|key| (key, None)));
        pass.has_failed = pass.pages.is_empty();
    }
    terminations.running.push(pass);
}

/// Does all that can be done without waiting.
pub(crate) fn go_on(engine: &mut Engine, now: Instant) {
    loop {
        for told in std::mem::take(&mut engine.terminations.to_tell) {
            engine.on_told(now, told, None);
        }
        take_answers(engine);
        let running = &mut engine.terminations.running;
        if let Some(at) = running.iter().position(|it| it.open.is_empty() || it.until <= now) {
            let pass = &mut running[at];
            pass.has_failed |= !std::mem::take(&mut pass.open).is_empty();
            if pass.pages.is_empty() {
                let pass = running.swap_remove(at);
                conclude(engine, now, pass);
            } else {
                pass.ask_for_pages(now, &mut engine.tier, &engine.config.setting);
            }
        } else if let Some(job) = engine.terminations.take_due(now) {
            begin(engine, now, job);
        } else {
            return;
        }
    }
}

fn take_answers(engine: &mut Engine) {
    for (ticket, heard) in engine.tellers.take_terminated() {
        let Some(pass) = close(&mut engine.terminations.running, ticket) else { continue };
        let Some(tally) = Tally::of(&heard) else {
            // An older engine says "nobody", too. The next pass shows whether the record is gone.
            pass.has_failed |= heard != Heard::Nobody || pass.job.record.is_none();
            continue;
        };
        pass.job.tally += tally;
        if pass.job.ticket.is_none() {
            engine.stats.revoked += tally.registrations + tally.subscriptions;
        }
    }
}

fn conclude(engine: &mut Engine, now: Instant, Pass { mut job, has_failed, .. }: Pass) {
    job.failed_passes += u32::from(has_failed);
    let pause = match job.ticket {
        Some(_) if has_failed && job.failed_passes < OPERATOR_PASSES => {
            return begin(engine, now, job);
        }
        Some(ticket) => {
            let heard = if has_failed { Heard::NotNow } else { job.tally.heard() };
            return engine.tier.push(Output::Heard { ticket, heard });
        }
        None if job.failed_passes >= DIRECTORY_PASSES => {
            engine.stats.revocations_lost += 1;
            return;
        }
        None if has_failed => PAUSE * (1 << (job.failed_passes - 1).min(6)),
        None if std::mem::take(&mut job.needs_second_pass) => SETTLED_AFTER,
        None => return,
    };
    engine.terminations.put_off(job, now + pause, &mut engine.tier);
}

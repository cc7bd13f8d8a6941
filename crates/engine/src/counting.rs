//! Pauses the turn of an INVITE until the partitions have counted the calls of its user, peer or
//! source, and refuses the INVITE if it exceeds a limit. A turn that begins an outside leg waits
//! likewise, but under its lock (`metering`).

use admission::{Quota, Reached};
use call::{Notice, NoticeKind};
use interface::identity::Identity;
use tier_protocol::Count;
use vocab::{CallKey, Instant, LabelKind};

use crate::arrival::Arrival;
use crate::bounds::PATIENCE;
use crate::cdrs;
use crate::engine::Engine;
use crate::input_output::Output;
use crate::metering::{Lack, Metered};
use crate::stateless;
use crate::turn::{Metering, State, Turn};
use crate::work::Work;

/// The partition of the key `of` has counted. An older replica answers without counts.
pub(crate) fn hear(engine: &mut Engine, now: Instant, of: CallKey, number: u64, counts: &[Count]) {
    let (partition, _) = engine.tier.map.find(of);
    let Some(key) = engine.bounds.hear(number, partition, counts) else { return };
    if engine.turns.get(key).is_some_and(|turn| matches!(turn.state, State::Pause))
        && let Some(turn) = engine.turns.take(key)
    {
        engine.ask(now, key, turn);
    } else {
        hear_for_leg(engine, now, key, Some(number));
    }
}

/// Lets messages wait without the lock: in the call's turn if it goes on, else in one that asks
/// again when the counts have come.
pub(crate) fn put_off(engine: &mut Engine, key: CallKey, waiting: Vec<Arrival>, until: Instant) {
    let paused = || Turn { state: State::Pause, until, wake_at: until, ..Turn::new(Vec::new()) };
    let mut turn = engine.turns.take(key).unwrap_or_else(paused);
    turn.arrivals.extend(waiting);
    engine.turns.keep(key, turn);
}

/// Answers an INVITE for which a quota has no room.
pub(crate) fn refuse(engine: &mut Engine, invite: &Arrival, quota: &Quota, reached: Reached) {
    if let Some(who) = owner(quota, invite) {
        let kind = NoticeKind::BoundReached;
        let notice =
            Notice { application: who, call: String::new(), kind, text: reached.key().into() };
        engine.tier.push(Output::Notice(Box::new(notice)));
    }
    let label = quota.label;
    let refusal = quota.refusal(reached);
    let stats = &mut engine.stats;
    stats.bound_user += u64::from(label.is(LabelKind::User) || label.is(LabelKind::Subscriber));
    stats.bound_peer += u64::from(label.is(LabelKind::Peer));
    stats.bound_source += u64::from(label.is(LabelKind::Source));
    stats.bound_emergency += u64::from(label.is(LabelKind::Emergency));
    if let Some((request, (_, source))) = invite.request().zip(invite.sip()) {
        if let Some(identity) = &Identity::of(&request.headers)
            && (identity.user.is_some() || identity.peer.is_some())
        {
            let invite = call::Invite { request, identity, source: Some(source) };
            let setting = &engine.config.setting;
            engine.tier.out.extend(cdrs::events_of_refusal(invite, &refusal, engine.now, setting));
        }
        let (to, bytes) =
            stateless::answer(request, source, refusal, &engine.config.setting.secret);
        engine.send(to, bytes);
    }
}

/// Whose quota it is, if the operator is to hear of it. A stranger must raise no alarm, and a
/// suspended tenant is no news.
fn owner(quota: &Quota, invite: &Arrival) -> Option<String> {
    let caller = Identity::of(&invite.request()?.headers)?;
    if quota.label.is(LabelKind::User) {
        Some(format!("user {}", caller.user?.strip_prefix("sip:")?))
    } else if quota.label.is(LabelKind::Tenant) && quota.bounds.calls_max != Some(0) {
        Some(format!("tenant {}", caller.tenant?))
    } else if quota.label.is(LabelKind::Peer) {
        Some(format!("peer {}", caller.peer?))
    } else {
        None
    }
}

/// Puts the work of a turn aside, and asks for what it lacks.
pub(crate) fn ask_for_leg(
    engine: &mut Engine,
    now: Instant,
    mut turn: Turn,
    work: &Work<'_>,
    lack: Lack,
) {
    let believed = engine.put_aside(now, &mut turn, work);
    if turn.metered.is_some() {
        // Several waits together could outlast the lease.
        engine.renew(work.key, &believed);
    }
    let first = || Box::new(Metered { since: now, counted: Vec::new() });
    let metered = turn.metered.get_or_insert_with(first);
    let mut question = None;
    match lack {
        Lack::User(name, until) => {
            engine.bounds.await_user(name.clone(), work.key, until);
            engine.tier.push(Output::WhoIs(name));
            turn.until = until;
        }
        Lack::Counts(labels) => {
            metered.counted.extend(&labels);
            question = Some(engine.bounds.count(now, work.key, labels, &mut engine.tier));
            turn.until = now + PATIENCE;
        }
    }
    turn.wake_at = turn.until;
    turn.state = State::Meter(Box::new(Metering { believed, since: now, question }));
    engine.turns.keep(work.key, turn);
}

/// The partitions have answered the question of this number, or else the directory has answered.
pub(crate) fn hear_for_leg(engine: &mut Engine, now: Instant, key: CallKey, question: Option<u64>) {
    let waits = |turn: &Turn| matches!(&turn.state, State::Meter(it) if it.question == question);
    if engine.turns.get(key).is_some_and(waits)
        && let Some(turn) = engine.turns.take(key)
    {
        go_on(engine, now, key, turn);
    }
}

/// Works a turn again whose answer has come, or is overdue.
pub(crate) fn go_on(engine: &mut Engine, now: Instant, key: CallKey, mut turn: Turn) {
    let State::Meter(metering) = std::mem::replace(&mut turn.state, State::Lock) else { return };
    let Metering { mut believed, since, .. } = *metering;
    believed.grow_older(now.since(since));
    engine.work_again(now, key, turn, believed);
}

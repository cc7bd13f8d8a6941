//! Ends calls, registrations and subscriptions against the will of their phones: by an [`Order`],
//! or when a call has reached its longest duration (decision 45).
//!
//! An order is an event like any other, so it is forwarded to the record's home, and is answered
//! once its effects are stored. Applications hear that their legs have ended, and can settle.

use interface::identity::Identity;
use serde::{Deserialize, Serialize};
use servlet::container::address_of_record;
use servlet::{EndReason, Side};
use sip_message::{StatusCode, Uri};
use vocab::{CallKey, Instant};

use crate::dialog::leg::{Leg, LegState};
use crate::dialog::paid::MINUTES_KEY;
use crate::io::cdr::Cdr;
use crate::io::input_output::Effect;
use crate::io::outside::{self, Heard, Told};
use crate::message::answer::Answer;
use crate::records::subscription::notifying;
use crate::roles::proxy::hang_up;
use crate::setting::applications::record_of;
use crate::setting::{REGISTRAR, Setting};
use crate::state::call::{Call, of_registrar};
use crate::stepper::Stepper;

/// In place of an application: the event is an [`Order`].
pub const APPLICATION: &str = "rehome.end";

/// What is to end. It crosses between sites as JSON. An engine that does not know one of its
/// conditions refuses it, because it would end too much.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Order {
    /// Only what the user with this URI has begun, or pays for.
    pub user: Option<String>,
    /// Whether calls end.
    pub calls: bool,
    /// Whether registrations end.
    pub registrations: bool,
    /// Whether subscriptions end.
    pub subscriptions: bool,
    /// Of the calls in a record, only the one whose id ends with this number.
    pub origin: Option<u32>,
    /// Of the registrations, only that of this Contact URI.
    pub contact: Option<String>,
    /// Of the subscriptions, only those to this resource.
    pub resource: Option<String>,
    /// Only what was made with a password that has one of these fingerprints. 0 stands for a record
    /// that was stored without a fingerprint.
    pub fingerprints: Option<Vec<u32>>,
}

/// What an order has ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Tally {
    /// Calls, answered or not.
    pub calls: u64,
    /// Registered contacts.
    pub registrations: u64,
    /// Subscriptions.
    pub subscriptions: u64,
}

impl Order {
    /// The event for one record. Without a record, the engine looks for those of the user.
    #[must_use]
    pub fn told(&self, ticket: u64, record: Option<CallKey>) -> Told {
        Told {
            ticket,
            application: APPLICATION.into(),
            key: record.map(|key| outside::CallId(key, 0).to_string()).unwrap_or_default(),
            idempotency_key: String::new(),
            body: serde_json::to_vec(self).unwrap_or_default().into(),
        }
    }

    /// Reads what [`Self::told`] has written.
    #[must_use]
    pub fn of(told: &Told) -> Option<Self> {
        serde_json::from_slice(&told.body).ok()
    }

    /// The record with the user's registrations, if those are to end. The record outlives a tenant
    /// that is gone, and its phones would ring for the next customer with that domain.
    #[must_use]
    pub fn registration(&self, setting: &Setting) -> Option<CallKey> {
        if !self.registrations {
            return None;
        }
        let user: Uri = self.user.as_ref()?.parse().ok()?;
        if let Some(record) = record_of(user.clone(), setting) {
            return Some(record);
        }
        let registrar = setting.servlet(REGISTRAR)?;
        Some(setting.named_record(registrar.name(), &address_of_record(&user)?))
    }

    fn covers(&self, fingerprint: u32) -> bool {
        self.fingerprints.as_ref().is_none_or(|all| all.contains(&fingerprint))
    }

    /// Whether an application has dialled this leg for the user's call in another record, where
    /// that call is counted.
    fn finds_also_before(&self, leg: &Leg) -> bool {
        let is_dialled = leg.identity().is_some_and(|it| it.dialled_by.is_some() && !it.is_proven);
        self.user.is_some() && leg.side == Side::Uas && is_dialled
    }

    fn spares_caller(&self, identity: &[u8], origin: Option<u32>) -> bool {
        self.user.is_some() && Identity::read(identity).user != self.user
            || self.origin.zip(origin).is_some_and(|(wanted, origin)| wanted != origin)
    }
}

impl Tally {
    /// The answer to an order.
    #[must_use]
    pub fn heard(self) -> Heard {
        Heard::Taken {
            call: serde_json::to_string(&self).unwrap_or_default(),
            is_repeated: false,
            is_unprotected: false,
        }
    }

    /// Reads what [`Self::heard`] has written; `None` if the order was not carried out.
    #[must_use]
    pub fn of(heard: &Heard) -> Option<Self> {
        let Heard::Taken { call, .. } = heard else { return None };
        serde_json::from_str(call).ok()
    }
}

impl std::ops::AddAssign for Tally {
    fn add_assign(&mut self, other: Self) {
        self.calls += other.calls;
        self.registrations += other.registrations;
        self.subscriptions += other.subscriptions;
    }
}

impl Call {
    /// The user and the fingerprint of each password on which a registration or a subscription of
    /// this record rests.
    pub fn logins(&self) -> impl Iterator<Item = (Uri, u32)> {
        let phones = of_registrar(self).into_iter().flat_map(|state| &state.phones);
        let watcher = self.crossing.subscription.iter().map(|it| (&it.user, it.fingerprint));
        let all = phones.map(|kept| (&kept.phone.user, kept.fingerprint)).chain(watcher);
        all.filter(|(_, fingerprint)| *fingerprint != 0)
            .filter_map(|(user, fingerprint)| Some((Uri::parse(user).ok()?, fingerprint)))
    }
}

pub(crate) fn on_told(step: &mut Stepper<'_>, told: &Told) {
    let heard = Order::of(told).map_or(Heard::Invalid, |order| {
        let tally = Tally {
            calls: if order.calls { end_calls(step, &order) } else { 0 },
            registrations: if order.registrations { end_contacts(step, &order) } else { 0 },
            subscriptions: (order.subscriptions && end_subscription(step, &order)).into(),
        };
        tally.heard()
    });
    step.effects.push(Effect::Heard { ticket: told.ticket, heard });
}

fn end_calls(step: &mut Stepper<'_>, order: &Order) -> u64 {
    let (written, why) = (step.accounts.len(), EndReason::Ended);
    let noted = step.call.crossing.journal.fresh.len();
    // A leg that the user pays for still ends below, or dialling 112 would protect a thief's call.
    let is_emergency = order.user.is_some() && step.call.crossing.has_emergency_party();
    let is_spared = |leg: &Leg| match (leg.side, &leg.cdr) {
        (Side::Uas, _) if is_emergency => true,
        (Side::Uas, Some(cdr)) => order.spares_caller(cdr.identity.stored(), cdr.origin),
        (Side::Uas, None) => order.spares_caller(b"", None),
        (Side::Uac, _) => false,
    };
    let legs = step.call.crossing.legs.iter().filter(|leg| leg.state != LegState::Leaving);
    // Where another caller shares the record, a callee ends only with the caller that it serves.
    let is_shared = legs.clone().any(is_spared);
    let legs = legs.filter(|leg| !is_spared(leg) && (leg.side == Side::Uas || !is_shared));
    let callers = legs.clone().filter(|leg| leg.side == Side::Uas).count();
    let continued = legs.clone().filter(|leg| order.finds_also_before(leg)).count();
    let legs: Vec<u16> = legs.map(|leg| leg.id).collect();
    let mut calls = callers.max(usize::from(!legs.is_empty())) - continued;
    legs.into_iter().for_each(|leg| step.end_pair(leg, why));
    if let Some(user) = &order.user {
        let paid = step.call.crossing.legs.iter().filter(|leg| leg.is_paid_by(user));
        for leg in paid.map(|leg| leg.id).collect::<Vec<_>>() {
            step.end_pair(leg, why);
            calls += 1;
        }
    }
    calls += hang_up::all(step, why, |proxied| {
        proxied.account.as_ref().is_some_and(|it| !order.spares_caller(&it.identity, None))
    });
    let server_txs = step.call.local.server_txs.iter().filter(|_| !is_shared);
    let undecided = server_txs.filter(|it| it.is_invite() && it.is_deferred && it.is_pending());
    for server_tx in undecided.map(|server_tx| server_tx.id).collect::<Vec<_>>() {
        step.respond(server_tx, Answer::new(StatusCode::TEMPORARILY_UNAVAILABLE));
        calls += 1;
    }
    blame(&mut step.accounts, written, "operator");
    step.call.crossing.journal.blame(noted, "operator");
    calls as u64
}

/// Names who has ended the calls whose CDRs follow the first `written` of this step.
fn blame(accounts: &mut [Cdr], written: usize, by: &'static str) {
    accounts[written..].iter_mut().for_each(|account| account.ended_by = by.into());
}

/// A contact ends as if its time were over, so the registrar and `reg` watchers see no difference.
fn end_contacts(step: &mut Stepper<'_>, order: &Order) -> u64 {
    let mut states = step.call.crossing.applications.iter_mut();
    let Some(state) = states.find(|state| state.index == REGISTRAR) else { return 0 };
    let mut ended = 0;
    for (name, until) in &mut state.timers {
        let kept = state.phones.iter().find(|kept| kept.phone.timer == *name);
        let is_named = |uri: &String| kept.is_some_and(|kept| kept.phone.contact == *uri);
        if order.contact.as_ref().is_none_or(is_named)
            && order.covers(kept.map_or(0, |kept| kept.fingerprint))
        {
            *until = step.env.now;
            ended += 1;
        }
    }
    step.fire_application_timers();
    ended
}

fn end_subscription(step: &mut Stepper<'_>, order: &Order) -> bool {
    let is_meant = step.call.crossing.subscription.as_ref().is_some_and(|it| {
        order.covers(it.fingerprint)
            && order.user.as_ref().is_none_or(|user| it.user.is_empty() || it.user == *user)
            && order
                .resource
                .as_ref()
                .is_none_or(|name| step.env.setting.resource_name(name) == it.resource)
    });
    if is_meant {
        // After `deactivated` a phone subscribes again at once, and so proves the new password if
        // it has that. After `rejected` it does not (RFC 6665 §4.1.3).
        let reason = if order.fingerprints.is_some() { "deactivated" } else { "rejected" };
        notifying::end_now(step, reason);
    }
    is_meant
}

/// Ends the calls that have reached their longest duration, or have no minutes left. They count as
/// expired, so that the CDR of a copy never replaces that of a real end which its site has not
/// heard of.
pub(crate) fn fire(step: &mut Stepper<'_>) {
    let (now, written) = (step.env.now, step.accounts.len());
    let noted = step.call.crossing.journal.fresh.len();
    let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
    step.call.crossing.lift_limits_for_emergency(now);
    let legs = step.call.crossing.legs.iter().filter(|leg| is_due(leg.cut_off_at()));
    for leg in legs.map(|leg| leg.id).collect::<Vec<_>>() {
        step.end_pair(leg, EndReason::Expired);
    }
    hang_up::all(step, EndReason::Expired, |proxied| is_due(proxied.cut_off_at()));
    blame(&mut step.accounts, written, "call_max_s");
    step.call.crossing.journal.blame(noted, "call_max_s");
    let written = step.accounts.len();
    let noted = step.call.crossing.journal.fresh.len();
    for leg in step.call.crossing.buy_minutes(&step.env, &mut step.effects) {
        step.end_pair(leg, EndReason::Expired);
    }
    blame(&mut step.accounts, written, MINUTES_KEY);
    step.call.crossing.journal.blame(noted, MINUTES_KEY);
}

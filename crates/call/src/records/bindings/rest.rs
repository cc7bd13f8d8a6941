//! Lets a phone refresh its binding without a word to the backup site or the disk (decision 68).
//!
//! The registrar's timer of a resting binding is the expiry of its *copies*, and outlasts whatever
//! the phone is told until the next *renewal*. The true expiry (RFC 3261 §10.3) is in [`Rest`],
//! where only the home follows it. Renewals are deadlines, so no response waits for one.

use std::time::Duration;

use servlet::Reply;
use sip_message::{HeaderName, NameAddr, Request};
use vocab::{Flow, Instant};

use crate::setting::Env;
use crate::state::binding::Rest;
use crate::state::servlet::ApplicationState;

/// Two renewals of a binding are apart by this time, or by up to twice as much.
const RENEWED_AFTER: Duration = Duration::from_mins(20);
/// All renewals of so long a time happen together, and share a batch and a sync of the disk.
const RENEWAL_TICK: Duration = Duration::from_secs(10);
/// The old copy suffices for so long after a renewal, while the new one crosses.
const CROSSES_WITHIN: Duration = Duration::from_mins(1);
/// A copy outlasts each refresh by this time, if the phone has asked for as much.
const COVERED_MIN: Duration = Duration::from_mins(15);
/// A binding without a refresh for so long is renewed no more. That of a sleeping app lasts weeks.
const GIVEN_UP_AFTER: Duration = Duration::from_hours(1);
/// A phone that is granted its whole interval rests after so many refreshes in a row.
const REFRESHES_MIN: u8 = 3;
/// A REGISTER that prolongs its binding by less is a part of the phone's start, and no refresh.
const PROLONGS_MIN: Duration = Duration::from_secs(10);

/// A binding as it was before a REGISTER.
pub(crate) struct Earlier {
    timer: String,
    stored_until: Instant,
    made_by: u64,
    flow: Option<Flow>,
    refreshes: u8,
    rest: Option<Rest>,
}

/// Sets the timers to the true expiries, which the registrar is to see and to name in its 200.
pub(crate) fn before_register(state: &mut ApplicationState) -> Vec<Earlier> {
    let mut all = Vec::new();
    for kept in &state.phones {
        let Some(timer) = state.timers.get_mut(&kept.phone.timer) else { continue };
        all.push(Earlier {
            timer: kept.phone.timer.clone(),
            stored_until: *timer,
            made_by: kept.made_by,
            flow: kept.flow,
            refreshes: kept.refreshes,
            rest: kept.rest,
        });
        if let Some(rest) = &kept.rest {
            *timer = rest.ends_at;
        }
    }
    all
}

/// Sets the timers back to the expiries of the copies, and lets the refreshed bindings rest.
pub(crate) fn after_register(
    state: &mut ApplicationState,
    all_earlier: &[Earlier],
    request: &Request,
    reply: &Reply,
    env: &Env<'_>,
) {
    for kept in &mut state.phones {
        let Some(timer) = state.timers.get_mut(&kept.phone.timer) else { continue };
        let earlier = all_earlier.iter().find(|it| it.timer == kept.phone.timer);
        if let Some(untouched) = earlier.filter(|it| it.made_by == kept.made_by) {
            *timer = untouched.stored_until;
            continue;
        }
        if !env.setting.phones.may_rest {
            continue;
        }
        let lasts = timer.since(env.now);
        let told = longest_told(reply).map_or(lasts, |told| told.min(lasts));
        let mut rest = Rest {
            ends_at: *timer,
            lasts,
            covered: told.max(lasts.min(COVERED_MIN)),
            renew_at: env.now,
            contacts: hash_of(request, &HeaderName::Contact, env),
            call_id: Some(hash_of(request, &HeaderName::CallId, env)),
            edge_changes: 0,
        };
        kept.refreshes = earlier.map_or(0, |it| it.refreshes_with(rest.ends_at));
        if let Some(earlier) = earlier
            && let Some(old) = &earlier.rest
            && old.lasts == lasts
            && env.now + rest.covered <= earlier.stored_until
        {
            rest.renew_at = old.renew_at;
            rest.edge_changes = old.edge_changes.saturating_add((earlier.flow != kept.flow).into());
            *timer = earlier.stored_until;
        } else if told < lasts || kept.refreshes >= REFRESHES_MIN {
            *timer = renew(&mut rest, env);
        } else {
            continue;
        }
        kept.rest = Some(rest);
    }
}

impl Earlier {
    /// The refreshes in a row, if a REGISTER makes the binding end at that time.
    fn refreshes_with(&self, ends_at: Instant) -> u8 {
        if self.rest.is_some() {
            self.refreshes
        } else if ends_at.since(self.stored_until) >= PROLONGS_MIN {
            self.refreshes.saturating_add(1)
        } else {
            0
        }
    }
}

/// The longest interval that a 200 names.
fn longest_told(reply: &Reply) -> Option<Duration> {
    let seconds = reply.headers.get_all(&HeaderName::Contact).filter_map(|value| {
        let contact = NameAddr::parse(value).ok()?;
        str::from_utf8(contact.params.value("expires")?).ok()?.parse::<u64>().ok()
    });
    seconds.max().map(Duration::from_secs)
}

fn hash_of(request: &Request, name: &HeaderName, env: &Env<'_>) -> u64 {
    let values = request.headers.get_all(name);
    values.fold(0, |hash: u64, value| {
        env.setting.secret.authenticate(&[&hash.to_be_bytes()[..], &value[..]])
    })
}

/// Whether this site has had a REGISTER of the phone since that last started (§10.2.4).
pub(super) fn is_same_boot(rest: &Rest, request: &Request, env: &Env<'_>) -> bool {
    rest.call_id == Some(hash_of(request, &HeaderName::CallId, env))
}

/// Plans the next renewal, and returns the new expiry of the copies.
fn renew(rest: &mut Rest, env: &Env<'_>) -> Instant {
    // Phones that have registered together are spread by their keys.
    let spread = RENEWED_AFTER * u32::from(env.key.0[15]) / 256;
    rest.renew_at = tick_before(env.now + RENEWED_AFTER + spread, RENEWAL_TICK, env);
    rest.edge_changes /= 2;
    rest.ends_at.max(rest.renew_at + CROSSES_WITHIN + rest.covered)
}

/// The last multiple of `tick` on the wall clock up to `at`, which is the same for all records.
pub(super) fn tick_before(at: Instant, tick: Duration, env: &Env<'_>) -> Instant {
    let (read_at, wall) = env.setting.wall;
    let since_epoch = Duration::from_millis(wall.0) + at.since(read_at);
    let past = since_epoch.as_nanos() % tick.as_nanos();
    at - Duration::from_nanos(u64::try_from(past).unwrap_or_default())
}

/// Renews the copies that are due, and hands the bindings that have expired to their timers.
pub(crate) fn fire(servlets: &mut [ApplicationState], env: &Env<'_>) {
    for ApplicationState { phones, timers, .. } in servlets {
        for kept in phones {
            let Some(mut rest) = kept.rest.take_if(|it| it.due_at() <= env.now) else { continue };
            let Some(timer) = timers.get_mut(&kept.phone.timer) else { continue };
            let left = rest.ends_at.since(env.now);
            let unrefreshed_for = rest.lasts.saturating_sub(left);
            if left.is_zero() || unrefreshed_for > GIVEN_UP_AFTER.max(rest.covered) {
                *timer = rest.ends_at;
            } else {
                *timer = renew(&mut rest, env);
                kept.rest = Some(rest);
            }
        }
    }
}

/// The record has come to this site. Its old home may have granted a refresh a moment ago.
pub(crate) fn take_over(servlets: &mut [ApplicationState], env: &Env<'_>) {
    for ApplicationState { phones, timers, .. } in &mut *servlets {
        for kept in phones {
            if let Some(rest) = &mut kept.rest
                && let Some(stored_until) = timers.get(&kept.phone.timer)
            {
                rest.ends_at = rest.latest_end(*stored_until, env.now);
                rest.call_id = None;
                // The way here has shifted the times of each record by a delay of its own.
                rest.renew_at = tick_before(rest.renew_at + RENEWAL_TICK / 2, RENEWAL_TICK, env);
            }
        }
    }
    fire(servlets, env);
}

/// Sets the timers of a clone to the expiries that an operator is to see.
pub(crate) fn show(state: &mut ApplicationState, now: Instant) {
    for kept in &state.phones {
        if let Some(rest) = &kept.rest
            && let Some(timer) = state.timers.get_mut(&kept.phone.timer)
        {
            // Only in a copy can a binding be past its end.
            *timer = if rest.ends_at > now { rest.ends_at } else { rest.latest_end(*timer, now) };
        }
    }
}

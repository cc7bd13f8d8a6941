//! The NOTIFYs of a subscription (RFC 6665 §4.2.2): one at a time, and then the newest state.

use std::collections::VecDeque;

use interface::{Body, Why};
use sip_message::{Method, Response, StatusCode};

use super::notifier::{Delivery, Notify, pause};
use super::terms::seconds;
use super::{abandon, launch, note};
use crate::io::outside::{self, Notice, NoticeKind};
use crate::message::fields::CSEQ_MAX;
use crate::message::routing::Outgoing;
use crate::state::client_transaction::Purpose;
use crate::state::local::Local;
use crate::state::news::News;
use crate::state::subscription::{Owed, Phase, Subscription};
use crate::stepper::Stepper;

/// After so many tries, which take 14 s, a watcher gets its NOTIFY without the state: it gives up
/// after 32 s (§4.1.2.4).
const READS_MAX: u8 = 3;

fn notify(step: &mut Stepper<'_>, body: Option<&Body>) {
    let branch = step.call.fresh_branch();
    let Some(mut it) = step.call.crossing.subscription.take() else { return };
    (it.owed, it.phase) = (Owed::Nothing, Phase::Sending);
    let cseq = (it.leg.dialogs[0].local_cseq + 1).min(CSEQ_MAX);
    it.leg.dialogs[0].local_cseq = cseq;
    let leg = &it.leg;
    let made = step.known().along_dialog(leg, &leg.dialogs[0], Method::Notify, cseq, branch);
    // Unlike in a call, the address that the watcher is held to counts before its routes.
    let mut way = leg.dialogs[0].clone();
    way.routes.retain(|_| way.at.is_none());
    let outgoing = made.and_then(|(request, hop)| Some(Outgoing { request, to: way.reach(&hop)? }));
    let Some(mut outgoing) = outgoing else {
        return note(leg.id, it.end(Why::Lost), &mut step.news);
    };
    it.fill(&mut outgoing.request, body, step.env.now);
    let launch = launch(leg, outgoing, branch);
    // The last NOTIFY, too, learns from the dialog how to find a phone whose connection is gone.
    step.call.crossing.subscription = Some(it);
    step.launch(launch);
    step.call.crossing.subscription.take_if(|it| !it.ending.is_empty());
}

pub(super) fn fire(step: &mut Stepper<'_>) {
    let (now, Some(it)) = (step.env.now, &mut step.call.crossing.subscription) else { return };
    if it.expires_at().is_some_and(|at| at <= now) {
        return end(step, "timeout", Owed::End, Why::Expired);
    }
    match it.phase {
        Phase::Pausing { until } if until <= now => go_on(step),
        Phase::Reading { again_at, tries } if again_at <= now => {
            let tries = tries.saturating_add(1);
            it.phase = Phase::Reading { again_at: now + pause(tries.min(4)), tries };
            if tries >= READS_MAX && it.owed == Owed::State {
                notify(step, None);
                // The state follows when it can be read.
                if let Some(it) = &mut step.call.crossing.subscription {
                    it.owed = Owed::Change;
                    it.doubt();
                }
            }
        }
        Phase::Idle | Phase::Sending | Phase::Reading { .. } | Phase::Pausing { .. } => {}
    }
}

pub(super) fn take_over(step: &mut Stepper<'_>) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    it.kept_until.get_or_insert(it.until.max(step.env.now + seconds(it.granted_s) * 5 / 4));
    // The silence may have been that of the old home's network.
    it.silences = 0;
    break_off(&mut step.call.crossing.subscription, &mut step.call.local);
    go_on(step);
}

/// Stops waiting for a response or a pause. What was on its way is owed again.
pub(super) fn break_off(stored: &mut Option<Box<Subscription>>, local: &mut Local) {
    let Some(it) = stored else { return };
    if std::mem::replace(&mut it.phase, Phase::Idle) == Phase::Sending {
        it.owed = it.owed.max(Owed::State);
    }
    let client_txs = local.client_txs.iter_mut();
    let own = client_txs.filter(|one| one.purpose == Purpose::Subscription && one.leg == it.leg.id);
    own.for_each(abandon);
}

/// Tells the sender of a REFER this status. A final one ends its subscription.
pub(crate) fn report(step: &mut Stepper<'_>, status: StatusCode) {
    let subscription = step.call.crossing.subscription.as_mut();
    let Some(it) = subscription.filter(|it| it.ending.is_empty()) else { return };
    (it.progress, it.owed) = (status.code(), Owed::State);
    match status.is_final() {
        true => end(step, "noresource", Owed::End, Why::Application),
        false => go_on(step),
    }
}

/// Ends the subscription with a last NOTIFY.
pub(crate) fn end(step: &mut Stepper<'_>, reason: &str, owed: Owed, why: Why) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    it.owed = it.owed.max(owed);
    if it.ending.is_empty() {
        it.ending = reason.into();
        let (leg, what) = (it.leg.id, it.end(why));
        note(leg, what, &mut step.news);
    }
    go_on(step);
}

pub(crate) fn end_now(step: &mut Stepper<'_>, reason: &str) {
    break_off(&mut step.call.crossing.subscription, &mut step.call.local);
    end(step, reason, Owed::End, Why::Lost);
}

/// Ends the subscription without a last NOTIFY.
pub(super) fn forget(
    stored: &mut Option<Box<Subscription>>,
    local: &mut Local,
    why: Why,
    news: &mut VecDeque<News>,
) {
    break_off(stored, local);
    if let Some(it) = stored.take() {
        note(it.leg.id, it.end(why), news);
    }
}

/// Sends the NOTIFY that is owed, if it can leave now.
pub(super) fn go_on(step: &mut Stepper<'_>) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    if let Some(Notify(body)) = it.next_notify(step.env.now) {
        notify(step, body.as_deref());
    }
}

/// Gives the subscription the state of its resource.
pub(crate) fn on_news(step: &mut Stepper<'_>, news: &outside::News) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    if let Some(Notify(body)) = it.on_news(news, step.env.setting) {
        notify(step, body.as_deref());
    }
}

/// Gives the subscription the final response to its NOTIFY; `None` is a timeout.
pub(super) fn on_response(step: &mut Stepper<'_>, leg: u16, response: Option<&Response>) {
    let subscription = step.call.crossing.subscription.as_mut();
    let Some(it) = subscription.filter(|it| it.leg.id == leg) else { return };
    match it.on_response(response, step.heard, &step.env) {
        Delivery::Settled => go_on(step),
        Delivery::Retried => {}
        Delivery::WatcherGone(status) => {
            let (who, resource) = (String::from_utf8_lossy(&it.leg.remote), &it.resource);
            let text =
                format!("{who} does not watch {resource:?} any more: a NOTIFY ended with {status}");
            step.effects.push(Notice::effect("", step.call.key, NoticeKind::WatcherGone, text));
            forget(
                &mut step.call.crossing.subscription,
                &mut step.call.local,
                Why::Lost,
                &mut step.news,
            );
        }
    }
}

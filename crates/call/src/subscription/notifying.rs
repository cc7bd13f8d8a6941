//! The NOTIFYs of a subscription (RFC 6665 §4.2.2): one at a time, and then the newest state.
//!
//! **Deviation**: §4.2.2 removes a subscription when a NOTIFY times out. After a network outage of
//! a minute, the watchers behind it would then get no NOTIFY until their next refresh. A watcher
//! that has answered before is therefore tried [`SILENCES_MAX`] times.

use std::time::Duration;

use interface::{Body, Why};
use sip_message::{HeaderName, Method, Request, Response, StatusCode};

use super::state::{Owed, Phase, Subscription};
use super::terms::{ends_subscription, seconds};
use super::{Notable, abandon, launch, note};
use crate::b2bua::CSEQ_MAX;
use crate::chain::valid;
use crate::compose::Outgoing;
use crate::local::Purpose;
use crate::step::Stepper;
use crate::{News, Notice, NoticeKind, Setting};

const SILENCES_MAX: u8 = 3;
/// The first pause before the resource is read again, and before a NOTIFY is sent again.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// After so many tries, which take 14 s, a watcher gets its NOTIFY without the state: it gives up
/// after 32 s (§4.1.2.4).
const READS_MAX: u8 = 3;

fn pause(tries: u8) -> Duration {
    (PAUSE_MIN * (1 << tries.min(8))).min(PAUSE_MAX)
}

/// Sends what is owed, or asks for the state that this needs.
pub(super) fn go_on(step: &mut Stepper<'_>) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    if it.owed == Owed::Nothing || it.phase == Phase::Sending {
        return;
    }
    if it.resource_key.is_none() {
        let status = StatusCode::new(it.progress).unwrap_or(StatusCode::TRYING);
        let line = format!("SIP/2.0 {} {}\r\n", status.code(), status.default_reason());
        notify(step, Some(&Body::new("message/sipfrag;version=2.0", line)));
    } else if it.owed == Owed::End {
        notify(step, None);
    } else if !it.wants_news() {
        it.phase = Phase::Reading { again_at: step.now + pause(0), tries: 0 };
    }
}

pub(crate) fn on_news(step: &mut Stepper<'_>, news: &News) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    let is_newer = news.version > it.known;
    if news.version != 0 && news.name != it.resource || !is_newer && !it.wants_news() {
        return;
    }
    it.known = news.version.max(it.certain());
    if it.phase == Phase::Sending {
        it.owed = it.owed.max(Owed::Change);
        return;
    } else if it.owed < Owed::State && (it.is_muted || news.version <= it.certain()) {
        (it.owed, it.phase) = (Owed::Nothing, Phase::Idle);
        return;
    }
    let package = step.setting.package_of(&it.resource);
    let unknown = package.filter(|_| news.version == 0).map(|(it, name)| it.merge(name, &[]));
    // A lamp goes off when its resource has no record. But nobody hears an older state again.
    if news.version < it.sent && unknown.as_ref().is_none_or(|state| state.text.is_empty()) {
        it.doubt();
        return notify(step, None);
    }
    let state = unknown.as_ref().unwrap_or(&news.body);
    (it.sent, it.known, it.entity) = (news.version, news.version, entity(state, step.setting));
    it.is_in_doubt = false;
    let has_it = it.condition.take() == Some(it.entity) || it.is_muted;
    let count = it.leg.dialogs[0].local_cseq;
    let body = package.map(|(package, _)| package.notice(state, count));
    notify(step, Some(body.as_ref().unwrap_or(state)).filter(|_| !has_it));
}

/// The entity tag is made of the state alone, so that it holds at every site.
fn entity(state: &Body, setting: &Setting) -> u64 {
    let lines = state.headers.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
    let parts: Vec<&[u8]> = [b"entity", state.text.as_bytes()].into_iter().chain(lines).collect();
    setting.secret.authenticate(&parts)
}

fn notify(step: &mut Stepper<'_>, body: Option<&Body>) {
    let branch = step.fresh_branch();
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
    let Some(mut outgoing) = outgoing else { return note(step, leg.id, it.end(Why::Lost)) };
    it.fill(&mut outgoing.request, body, step);
    let launch = launch(leg, outgoing, branch);
    // The last NOTIFY, too, learns from the dialog how to find a phone whose connection is gone.
    step.call.crossing.subscription = Some(it);
    step.launch(launch);
    step.call.crossing.subscription.take_if(|it| !it.ending.is_empty());
}

impl Subscription {
    fn fill(&self, notify: &mut Request, body: Option<&Body>, step: &Stepper<'_>) {
        let headers = &mut notify.headers;
        for (name, value) in body.iter().flat_map(|body| &body.headers) {
            // A package may have made the line of what a phone has published.
            if let (Ok(name), Ok(value)) = (valid::header(name, None), valid::line(value)) {
                headers.push(name, value);
            }
        }
        let id = if self.event_id.is_empty() { "" } else { ";id=" };
        headers.set(HeaderName::Event, format!("{}{id}{}", self.package(), self.event_id));
        let state = match self.ending.as_str() {
            "" => format!("active;expires={}", self.left_s(step.now)),
            reason => format!("terminated;reason={reason}"),
        };
        headers.set(HeaderName::SubscriptionState, state);
        if self.entity != 0 {
            headers.set(HeaderName::SipETag, format!("{:x}", self.entity));
        }
        notify.body = body.map(|body| body.text.clone().into()).unwrap_or_default();
    }

    /// A NOTIFY goes out without the state that was owed, so the last version is news once more.
    fn doubt(&mut self) {
        (self.is_in_doubt, self.entity) = (true, 0);
        self.known = self.known.min(self.certain());
    }

    /// No version up to this one is news.
    fn certain(&self) -> u64 {
        self.sent.saturating_sub(self.is_in_doubt.into())
    }

    /// What a REFER has ordered goes on when its sender stops listening (RFC 3515 §2.4.4).
    fn end(&self, why: Why) -> Notable {
        if self.resource_key.is_some() { Notable::Ended(why) } else { Notable::Done(why) }
    }
}

pub(super) fn on_response(step: &mut Stepper<'_>, leg: u16, response: Option<&Response>) {
    let subscription = step.call.crossing.subscription.as_mut();
    let Some(it) = subscription.filter(|it| it.leg.id == leg) else { return };
    let status = response.map_or(StatusCode::REQUEST_TIMEOUT, |response| response.status);
    // A response that nobody has sent says that the connection is gone, perhaps with a whole site.
    let is_cut_off = response.is_some() && step.heard.is_none() && it.has_answered;
    let status = if is_cut_off { StatusCode::FLOW_FAILED } else { status };
    let is_silence = status == StatusCode::REQUEST_TIMEOUT;
    it.silences = if is_silence { it.silences + 1 } else { 0 };
    it.phase = Phase::Idle;
    let is_gone = is_silence && (!it.has_answered || it.silences >= SILENCES_MAX);
    let may_pass = is_silence || matches!(status.code(), 430 | 486 | 491 | 500 | 502..=504);
    if is_gone || ends_subscription(status) {
        let (who, resource) = (String::from_utf8_lossy(&it.leg.remote), &it.resource);
        let text =
            format!("{who} does not watch {resource:?} any more: a NOTIFY ended with {status}");
        step.effects.push(Notice::effect("", step.call.key, NoticeKind::WatcherGone, text));
        return forget(step, Why::Lost);
    } else if !may_pass || !it.ending.is_empty() {
        (it.has_answered, it.failures) = (true, 0);
        return go_on(step);
    }
    let asked = response.and_then(|it| it.headers.retry_after().ok()?).map(seconds);
    // This is also the answer to a CSeq that a site behind a cut has used (RFC 3261 §12.2.2).
    if status == StatusCode::SERVER_INTERNAL_ERROR && asked.is_none() {
        let dialog = &mut it.leg.dialogs[0];
        dialog.local_cseq = dialog.local_cseq.saturating_add(step.setting.cseq_gap).min(CSEQ_MAX);
    }
    let wait = match is_silence {
        true => step.setting.timers.patience() * u32::from(it.silences),
        false => pause(it.failures).max(asked.unwrap_or_default()),
    };
    it.failures = it.failures.saturating_add(1);
    (it.owed, it.phase) = (Owed::State, Phase::Pausing { until: step.now + wait });
}

pub(super) fn fire(step: &mut Stepper<'_>) {
    let (now, Some(it)) = (step.now, &mut step.call.crossing.subscription) else { return };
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
    it.kept_until.get_or_insert(it.until.max(step.now + seconds(it.granted_s) * 5 / 4));
    // The silence may have been that of the old home's network.
    it.silences = 0;
    break_off(step);
    go_on(step);
}

/// Stops waiting for a response or a pause. What was on its way is owed again.
pub(super) fn break_off(step: &mut Stepper<'_>) {
    let Some(it) = &mut step.call.crossing.subscription else { return };
    if std::mem::replace(&mut it.phase, Phase::Idle) == Phase::Sending {
        it.owed = it.owed.max(Owed::State);
    }
    let askings = step.call.local.askings.iter_mut();
    let own = askings.filter(|one| one.purpose == Purpose::Subscription && one.leg == it.leg.id);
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
        note(step, leg, what);
    }
    go_on(step);
}

pub(crate) fn end_now(step: &mut Stepper<'_>, reason: &str) {
    break_off(step);
    end(step, reason, Owed::End, Why::Lost);
}

/// Ends the subscription without a last NOTIFY.
pub(super) fn forget(step: &mut Stepper<'_>, why: Why) {
    break_off(step);
    if let Some(it) = step.call.crossing.subscription.take() {
        note(step, it.leg.id, it.end(why));
    }
}

//! Decides when a subscription owes a NOTIFY, and what is in it (RFC 6665 §4.2.2). `notifying`
//! sends it.
//!
//! **Deviation**: §4.2.2 removes a subscription when a NOTIFY times out. After a network outage of
//! a minute, the watchers behind it would then get no NOTIFY until their next refresh. A watcher
//! that has answered before is therefore tried [`SILENCES_MAX`] times.

use std::borrow::Cow;
use std::time::Duration;

use interface::{Body, Why};
use sip_message::{HeaderName, Request, Response, StatusCode};
use vocab::{Instant, Peer};

use super::terms::{ends_subscription, seconds};
use crate::io::outside::News;
use crate::io::valid;
use crate::message::fields::CSEQ_MAX;
use crate::setting::{Env, Setting};
use crate::state::news::Notable;
use crate::state::subscription::{Owed, Phase, Subscription};

const SILENCES_MAX: u8 = 3;
/// The first pause before the resource is read again, and before a NOTIFY is sent again.
const PAUSE_MIN: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(300);

/// A NOTIFY that is to be sent now, with its body if it has one.
pub(super) struct Notify<'a>(pub(super) Option<Cow<'a, Body>>);

/// What has become of a NOTIFY.
pub(super) enum Delivery {
    /// The next one may follow.
    Settled,
    /// The state is sent again after a pause.
    Retried,
    WatcherGone(StatusCode),
}

pub(super) fn pause(tries: u8) -> Duration {
    (PAUSE_MIN * (1 << tries.min(8))).min(PAUSE_MAX)
}

impl Subscription {
    /// Returns the NOTIFY that is owed, or asks for the state that this needs.
    pub(super) fn next_notify(&mut self, now: Instant) -> Option<Notify<'static>> {
        if self.owed == Owed::Nothing || self.phase == Phase::Sending {
            return None;
        }
        if self.resource_key.is_none() {
            let status = StatusCode::new(self.progress).unwrap_or(StatusCode::TRYING);
            let line = format!("SIP/2.0 {} {}\r\n", status.code(), status.default_reason());
            let body = Body::new("message/sipfrag;version=2.0", line);
            return Some(Notify(Some(Cow::Owned(body))));
        } else if self.owed == Owed::End {
            return Some(Notify(None));
        } else if !self.wants_news() {
            self.phase = Phase::Reading { again_at: now + pause(0), tries: 0 };
        }
        None
    }

    pub(super) fn on_news<'n>(&mut self, news: &'n News, setting: &Setting) -> Option<Notify<'n>> {
        let is_newer = news.version > self.known;
        if news.version != 0 && news.name != self.resource || !is_newer && !self.wants_news() {
            return None;
        }
        self.known = news.version.max(self.certain());
        if self.phase == Phase::Sending {
            self.owed = self.owed.max(Owed::Change);
            return None;
        } else if self.owed < Owed::State && (self.is_muted || news.version <= self.certain()) {
            (self.owed, self.phase) = (Owed::Nothing, Phase::Idle);
            return None;
        }
        let package = setting.package_of(&self.resource);
        let unknown =
            package.filter(|_| news.version == 0).map(|(package, name)| package.merge(name, &[]));
        // A lamp goes off when its resource has no record. But nobody hears an older state again.
        if news.version < self.sent && unknown.as_ref().is_none_or(|state| state.text.is_empty()) {
            self.doubt();
            return Some(Notify(None));
        }
        let state = unknown.as_ref().unwrap_or(&news.body);
        (self.sent, self.known, self.entity) = (news.version, news.version, entity(state, setting));
        self.is_in_doubt = false;
        let has_it = self.condition.take() == Some(self.entity) || self.is_muted;
        let count = self.leg.dialogs[0].local_cseq;
        let body = package.map(|(package, _)| package.notice(state, count));
        let body = body.or(unknown).map_or(Cow::Borrowed(&news.body), Cow::Owned);
        Some(Notify((!has_it).then_some(body)))
    }

    pub(super) fn fill(&self, notify: &mut Request, body: Option<&Body>, now: Instant) {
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
            "" => format!("active;expires={}", self.left_s(now)),
            reason => format!("terminated;reason={reason}"),
        };
        headers.set(HeaderName::SubscriptionState, state);
        if self.entity != 0 {
            headers.set(HeaderName::SipETag, format!("{:x}", self.entity));
        }
        notify.body = body.map(|body| body.text.clone().into()).unwrap_or_default();
    }

    /// A NOTIFY goes out without the state that was owed, so the last version is news once more.
    pub(super) fn doubt(&mut self) {
        (self.is_in_doubt, self.entity) = (true, 0);
        self.known = self.known.min(self.certain());
    }

    /// No version up to this one is news.
    fn certain(&self) -> u64 {
        self.sent.saturating_sub(self.is_in_doubt.into())
    }

    /// What a REFER has ordered goes on when its sender stops listening (RFC 3515 §2.4.4).
    pub(super) fn end(&self, why: Why) -> Notable {
        if self.resource_key.is_some() { Notable::Ended(why) } else { Notable::Done(why) }
    }

    pub(super) fn on_response(
        &mut self,
        response: Option<&Response>,
        heard: Option<Peer>,
        env: &Env<'_>,
    ) -> Delivery {
        let status = response.map_or(StatusCode::REQUEST_TIMEOUT, |response| response.status);
        // A response that nobody has sent says that the connection is gone, perhaps with a whole
        // site.
        let is_cut_off = response.is_some() && heard.is_none() && self.has_answered;
        let status = if is_cut_off { StatusCode::FLOW_FAILED } else { status };
        let is_silence = status == StatusCode::REQUEST_TIMEOUT;
        self.silences = if is_silence { self.silences + 1 } else { 0 };
        self.phase = Phase::Idle;
        let is_gone = is_silence && (!self.has_answered || self.silences >= SILENCES_MAX);
        let may_pass = is_silence || matches!(status.code(), 430 | 486 | 491 | 500 | 502..=504);
        if is_gone || ends_subscription(status) {
            return Delivery::WatcherGone(status);
        } else if !may_pass || !self.ending.is_empty() {
            (self.has_answered, self.failures) = (true, 0);
            return Delivery::Settled;
        }
        let asked = response.and_then(|response| response.headers.retry_after().ok()?).map(seconds);
        // This is also the answer to a CSeq that a site behind a cut has used (RFC 3261 §12.2.2).
        if status == StatusCode::SERVER_INTERNAL_ERROR && asked.is_none() {
            let dialog = &mut self.leg.dialogs[0];
            dialog.local_cseq =
                dialog.local_cseq.saturating_add(env.setting.cseq_gap).min(CSEQ_MAX);
        }
        let wait = match is_silence {
            true => env.setting.timers.patience() * u32::from(self.silences),
            false => pause(self.failures).max(asked.unwrap_or_default()),
        };
        self.failures = self.failures.saturating_add(1);
        (self.owed, self.phase) = (Owed::State, Phase::Pausing { until: env.now + wait });
        Delivery::Retried
    }
}

/// The entity tag is made of the state alone, so that it holds at every site.
fn entity(state: &Body, setting: &Setting) -> u64 {
    let lines = state.headers.iter().flat_map(|(name, value)| [name.as_bytes(), value.as_bytes()]);
    let parts: Vec<&[u8]> = [b"entity", state.text.as_bytes()].into_iter().chain(lines).collect();
    setting.secret.authenticate(&parts)
}

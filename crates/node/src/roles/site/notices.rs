//! Counts the notices that calls report about their applications and phones, and logs the errors.
//!
//! Each application may log a few lines a second for each kind of error, so that an application
//! that fails in every call neither fills a disk nor hides the errors of others. The next line that
//! is logged tells how many were left out.

use std::collections::BTreeMap;

use call::{Notice, NoticeKind};
use node_base::log::budget::LogBudget;
use vocab::Instant;

use super::spending::Spending;

/// Lines in one second, for one application and kind.
const LINES_PER_S: u32 = 5;
const EMERGENCIES_PER_S: u32 = 100;
/// Characters of a text, which may quote what a peer or a server sent.
const TEXT_MAX: usize = 512;
const OF_PHONES: [NoticeKind; 10] = [
    NoticeKind::LeftOver,
    NoticeKind::ByeChallenged,
    NoticeKind::NotAllowed,
    NoticeKind::PhoneEvicted,
    NoticeKind::PhoneSilent,
    NoticeKind::GuesserWaits,
    NoticeKind::FlowMoved,
    NoticeKind::FlowLost,
    NoticeKind::WatcherGone,
    NoticeKind::PublicationEvicted,
];

/// By the name of the application. Names come from the configurations of the sites alone.
#[derive(Debug, Default)]
pub(crate) struct Notices {
    applications: BTreeMap<String, Noticed>,
    /// Phones come and go, which is no error of an application.
    phones: BTreeMap<NoticeKind, Errors>,
    pub(crate) spending: Spending,
    emergencies: LogBudget<EMERGENCIES_PER_S>,
    /// The Call-ID of the last emergency call, whose INVITE may be repeated.
    last_emergency: String,
}

/// What was noticed of one application.
#[derive(Debug, Default)]
pub(crate) struct Noticed {
    pub(crate) calls: u64,
    pub(crate) last_error: Option<String>,
    errors: BTreeMap<NoticeKind, Errors>,
}

#[derive(Debug, Default)]
struct Errors {
    count: u64,
    log: LogBudget<LINES_PER_S>,
}

impl Notices {
    pub(crate) fn note(&mut self, now: Instant, notice: Notice) {
        let Notice { application, call, kind, text } = notice;
        if kind == NoticeKind::Began {
            self.applications.entry(application).or_default().calls += 1;
            return;
        }
        if kind == NoticeKind::OutsideCall {
            return self.spending.note_call(text, application);
        }
        if kind == NoticeKind::BoundReached {
            return self.spending.note_reached(now, printable(&application), text);
        }
        if kind == NoticeKind::Emergency {
            return self.log_emergency(now, call, &text);
        }
        if OF_PHONES.contains(&kind) {
            let seen = self.phones.entry(kind).or_default();
            seen.count += 1;
            // The text names the phone.
            tracing::debug!(%call, kind = %word(kind), "{}", printable(&text));
            if let Some(left_out) = seen.log.admit(now) {
                if kind == NoticeKind::GuesserWaits {
                    // The shipped filter of fail2ban relies on the form of this line.
                    tracing::warn!(target: "login", left_out, "{text}");
                    return;
                }
                let said = if matches!(kind, NoticeKind::NotAllowed | NoticeKind::LeftOver) {
                    // These name no party.
                    &text
                } else if kind == NoticeKind::ByeChallenged {
                    "a BYE was challenged too late: the other side may keep the call"
                } else {
                    "a phone is lost or has moved"
                };
                tracing::info!(%call, kind = %word(kind), left_out, "{said}");
            }
            return;
        }
        let noticed = self.applications.entry(application.clone()).or_default();
        let errors = noticed.errors.entry(kind).or_default();
        errors.count += 1;
        tracing::debug!(%application, %call, kind = %word(kind), "{}", printable(&text));
        let Some(left_out) = errors.log.admit(now) else { return };
        let text = printable(&text);
        // What a service was to be told follows these words, and may hold anything.
        let said =
            node_base::log::redaction::text(text.split("; it was ").next().unwrap_or_default());
        tracing::warn!(%application, %call, kind = %word(kind), left_out, "{said}");
        noticed.last_error = Some(format!("call {call}: {text}"));
    }

    /// Unlike other lines, this one names the caller, because somebody may have to find them.
    fn log_emergency(&mut self, now: Instant, call_id: String, text: &str) {
        if call_id == self.last_emergency {
            return;
        }
        if let Some(left_out) = self.emergencies.admit(now) {
            let text = printable(text);
            tracing::warn!(call_id = %printable(&call_id), left_out, "emergency call: {text}");
        }
        self.last_emergency = call_id;
    }

    pub(crate) fn counters_of_phones(&self) -> [(String, u64); OF_PHONES.len()] {
        OF_PHONES.map(|kind| (word(kind).into(), self.phones.get(&kind).map_or(0, |it| it.count)))
    }

    pub(crate) fn by_name(&self) -> &BTreeMap<String, Noticed> {
        &self.applications
    }
}

impl Noticed {
    pub(crate) fn errors(&self) -> BTreeMap<String, u64> {
        self.errors.iter().map(|(kind, errors)| (word(*kind).into(), errors.count)).collect()
    }

    pub(crate) fn is_missing(&self) -> bool {
        self.errors.contains_key(&NoticeKind::Missing)
    }
}

/// Control characters could write a line of their own, or steer a terminal.
fn printable(text: &str) -> String {
    text.chars().take(TEXT_MAX).collect::<String>().replace(char::is_control, " ")
}

/// The name of a kind in logs, metrics and the admin API.
fn word(kind: NoticeKind) -> &'static str {
    match kind {
        NoticeKind::Began => "began",
        NoticeKind::Emergency => "emergency",
        NoticeKind::Refused => "refused",
        NoticeKind::Missing => "missing",
        NoticeKind::Unreadable => "unreadable",
        NoticeKind::Away => "away",
        NoticeKind::Full => "full",
        NoticeKind::Undelivered => "undelivered",
        NoticeKind::PhoneEvicted => "phone_evicted",
        NoticeKind::PhoneSilent => "phone_silent",
        NoticeKind::GuesserWaits => "guesser_waits",
        NoticeKind::TrunkChallenged => "trunk_challenged",
        NoticeKind::TrunkRealmLearned => "trunk_realm_learned",
        NoticeKind::TrunkRefused => "trunk_refused",
        NoticeKind::TrunkTried => "trunk_tried",
        NoticeKind::TrunkAnswered => "trunk_answered",
        NoticeKind::TrunkFailed => "trunk_failed",
        NoticeKind::FlowMoved => "flow_moved",
        NoticeKind::FlowLost => "flow_lost",
        NoticeKind::WatcherGone => "watcher_gone",
        NoticeKind::PublicationEvicted => "publication_evicted",
        NoticeKind::OutsideCall => "outside_call",
        NoticeKind::BoundReached => "bound_reached",
        NoticeKind::NotAllowed => "not_allowed",
        NoticeKind::ByeChallenged => "bye_challenged",
        NoticeKind::LeftOver => "leg_left_over",
        NoticeKind::NeedsStoppingEdge => "needs_stopping_edge",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_of_errors_is_counted_whole_and_hides_no_other_kind() {
        let mut notices = Notices::default();
        let mut note = |kind, text: String| {
            let notice = Notice { application: "a".into(), call: "c".into(), kind, text };
            notices.note(Instant::default(), notice);
            notices.applications["a"].last_error.clone().unwrap()
        };
        let logged: Vec<_> = (1..=100).map(|n| note(NoticeKind::Away, n.to_string())).collect();
        assert_eq!(logged[99], "call c: 5");
        assert_eq!(note(NoticeKind::Refused, "two\nlines".into()), "call c: two lines");
        assert_eq!(
            notices.applications["a"].errors(),
            [("away".into(), 100), ("refused".into(), 1)].into()
        );
    }
}

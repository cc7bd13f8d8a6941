//! Status reports: what the legs of an application do, for a service such as a dashboard.

use std::time::Duration;

use interface::{EventKind, json};

use crate::io::outbox::Outbox;
use crate::io::outside::NoticeKind;
use crate::setting::Env;
use crate::state::chain::{Applications, Member, Open, OpenKind, Waiting};

/// Reports of one record that wait for their service. Beyond it the oldest is dropped.
const WAITING_MAX: usize = 16;
const TOLD_FOR: Duration = Duration::from_secs(600);
const NAME: &str = "rehome.status-";

impl Open {
    pub(super) fn is_status(&self) -> bool {
        self.kind == OpenKind::Tell && self.name.starts_with(NAME)
    }
}

impl Member {
    pub(super) fn reports(&self, kind: EventKind) -> bool {
        use EventKind::{Answered, Ended, Failed, Ringing};
        !self.status_to.is_empty() && matches!(kind, Ringing | Answered | Failed | Ended)
    }
}

impl Applications {
    pub(super) fn report(
        &mut self,
        at: usize,
        heard: &Waiting,
        env: &Env<'_>,
        effects: &mut Outbox,
    ) {
        if !self.members[at].reports(heard.event.kind()) {
            return;
        }
        if self.questions.iter().filter(|open| open.is_status()).count() >= WAITING_MAX {
            self.questions.extract_if(.., |open| open.is_status()).next();
            let text = "a status report is dropped, because its service does not answer";
            self.notice(at, NoticeKind::Undelivered, text.into(), env, effects);
        }
        let (call, member) = (self.call_id(at, env).to_string(), self.member(at));
        member.reports = member.reports.wrapping_add(1);
        let (sequence, at_ms, event) = (member.reports, heard.wall_ms, &heard.event);
        let body = json!({ "call": call, "sequence": sequence, "at_ms": at_ms, "event": event });
        let whom = (OpenKind::Tell, format!("{NAME}{sequence}"), member.status_to.clone());
        self.open(at, whom, body.to_string().into(), TOLD_FOR, env, effects);
    }
}

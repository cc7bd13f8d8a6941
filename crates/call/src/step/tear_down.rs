//! Ends a call whose turns keep failing. No application is asked and nothing is relayed, because
//! either could fail again.
//!
//! Dialogs get their BYE, requests that wait get a final answer, INVITEs of ours are cancelled.
//! What then lingers is transactions alone, and a leg whose 2xx has no ACK yet: "the callee's UA
//! … MUST NOT send a BYE on a confirmed dialog until it has received an ACK for its 2xx response
//! or until the server transaction times out" (RFC 3261 §15).

use servlet::EndReason;
use sip_message::StatusCode;
use vocab::Instant;

use crate::io::input_output::Step;
use crate::message::answer::Answer;
use crate::records::subscription;
use crate::roles::proxy;
use crate::setting::Setting;
use crate::state::call::Call;
use crate::state::chain::OpenKind;
use crate::state::client_transaction::Purpose;
use crate::stepper::Stepper;

impl Call {
    /// Ends the call, whatever it is doing, without its applications.
    pub fn tear_down(&mut self, now: Instant, setting: &Setting) -> Step {
        let setting = without_applications(setting);
        let before = self.clone();
        self.stepped(Some(&before), now, &setting, None, |stepper| stepper.tear_down())
    }

    /// Ends a dormant call without waking it, since waking is what has failed.
    pub fn tear_down_dormant(&mut self, now: Instant, setting: &Setting) -> Step {
        self.end_lost(now, &without_applications(setting))
    }
}

/// The setting in which no application is run, not even by mistake.
fn without_applications(setting: &Setting) -> Setting {
    Setting { applications: Vec::new(), servlets: Vec::new(), ..setting.clone() }
}

impl Stepper<'_> {
    pub(super) fn tear_down(&mut self) {
        let legs: Vec<u16> = self.call.crossing.legs.iter().map(|leg| leg.id).collect();
        for leg in legs {
            self.end_leg(leg, EndReason::Lost, None);
        }
        // What belongs to no leg, or to one that is leaving.
        let server_txs = self.call.local.server_txs.iter();
        let waiting: Vec<u16> = server_txs
            .filter(|server_tx| server_tx.is_pending())
            .map(|server_tx| server_tx.id)
            .collect();
        for server_tx in waiting {
            proxy::cancel(self, server_tx, None);
            self.respond(server_tx, Answer::new(StatusCode::SERVER_INTERNAL_ERROR));
        }
        subscription::tear_down(self);
        for client_tx in &mut self.call.local.client_txs {
            client_tx.purpose = Purpose::Ending;
        }
        self.call.crossing.applications.clear();
        self.call.crossing.registration = None;
        self.ended.clear();
        self.news.clear();
        self.call.crossing.chain.members.clear();
        // The next step stores what was recorded, and ends the sessions at the relays.
        for doing in self.call.crossing.sound.iter_mut().flat_map(|sound| &mut sound.doings) {
            doing.is_stopped = true;
        }
        // What an application has told is still delivered: that runs none of its code.
        self.call.crossing.chain.questions.retain(|open| open.kind == OpenKind::Tell);
        proxy::end_all(
            &mut self.call.crossing,
            &mut self.accounts,
            EndReason::Lost,
            |_| true,
            &self.env,
        );
    }
}

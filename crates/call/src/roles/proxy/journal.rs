//! The events of a proxied call. Its caller keeps the number of the leg that it had, and each
//! branch counts as a leg.

use servlet::EndReason;
use sip_message::Response;

use crate::io::events::{Callee, Event};
use crate::message::fields::kept_request;
use crate::setting::Env;
use crate::state::client_transaction::ClientTransaction;
use crate::state::crossing::Crossing;
use crate::state::journal::words::{self, Spelling};
use crate::state::journal::{Entry, Journal};

impl Crossing {
    /// Notes a branch of the request that was forwarded last.
    pub(super) fn note_branch(&mut self, branch: &ClientTransaction, env: &Env<'_>) -> Option<()> {
        let caller = self.proxied.last()?.account.as_ref()?.leg;
        if !self.journal.follows(caller) {
            return None;
        }
        let invite = kept_request(&branch.request().bytes)?;
        let leg = branch.branch();
        let callee = Callee {
            leg,
            to: Spelling::of(None, env.setting).party(&invite.uri),
            call_id: words::call_id(&invite.headers),
            trunk: None,
            hop: branch.request().to.clone(),
        };
        let entry = Entry { leg, proxied_for: Some(caller), fork: branch.fork, ..Entry::default() };
        self.note_begun(entry, Event::Attempt(Box::new(callee)), env.now);
        Some(())
    }

    /// Notes a response on a branch of the proxied request `at`, which has no final one yet.
    pub(super) fn note_branch_response(
        &mut self,
        at: usize,
        fork: u16,
        response: &Response,
        env: &Env<'_>,
    ) -> Option<()> {
        let caller = self.proxied[at].account.as_ref()?.leg;
        let leg = self.journal.branches(caller).find(|entry| entry.fork == fork)?.leg;
        self.note_response_from(leg, response, env.now);
        match response.status.code() {
            ..200 => self.note_response_to(caller, response, env.now),
            200..300 => {
                self.note_response_to(caller, response, env.now);
                self.journal.cancel_branches(caller);
            }
            487 => self.journal.note_end(leg, EndReason::Cancelled, b"rehome"),
            _ => self.journal.note_end(leg, EndReason::Failed(response.status), b"callee"),
        }
        Some(())
    }
}

impl Journal {
    fn branches(&self, caller: u16) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| entry.proxied_for == Some(caller))
    }

    fn cancel_branches(&mut self, caller: u16) {
        let open = self.branches(caller).filter(|entry| entry.times.answered_ms.is_none());
        for leg in open.map(|entry| entry.leg).collect::<Vec<_>>() {
            self.note_end(leg, EndReason::Cancelled, b"rehome");
        }
    }

    pub(super) fn note_proxied_end(&mut self, caller: u16, why: EndReason, by: &str) {
        self.note_end(caller, why, by.as_bytes());
        self.cancel_branches(caller);
        for leg in self.branches(caller).map(|entry| entry.leg).collect::<Vec<_>>() {
            self.note_end(leg, why, by.as_bytes());
        }
    }
}

//! Tells a wrong password from a request that a service does not allow: both may get 401.
//!
//! A question that was refused is repeated by its call, for up to a day. That must not keep other
//! questions from a service, so a pause holds for them only after several of their name have been
//! refused in a row.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use call::{Question, QuestionId};
use hyper::Response;
use node_clients::failure::Failure;
use node_clients::lockout::{Account, Priority, Stamp};

use super::xml::{named, refusal};
use crate::lock;

/// Different questions of one name whose refusal lets the pause hold for that name.
const REFUSALS_IN_A_ROW: usize = 2;
/// Refused questions that are remembered. An older one counts as another question.
const REFUSED_KEPT: usize = 1_024;

/// The account of a service at one of its addresses.
pub(super) struct Login {
    pub(super) account: Arc<Account>,
    refused: Mutex<Refused>,
}

#[derive(Default)]
struct Refused {
    ids: VecDeque<QuestionId>,
    /// By the name of a configured request, since the last success.
    in_a_row: BTreeMap<String, usize>,
}

impl Login {
    pub(super) fn at(url: String, user: String) -> Self {
        Self { account: Account::at(url, user), refused: Mutex::default() }
    }

    /// Runs `sending` unless the password rests, and notes what the server has made of it.
    pub(super) async fn send(
        &self,
        question: &Question,
        stamp: Stamp,
        sending: impl Future<Output = Result<Response<Option<Bytes>>, Failure>>,
    ) -> Result<Response<Option<Bytes>>, Failure> {
        let attempt = self.account.attempt(stamp, || self.priority(question)).await;
        let attempt = attempt.map_err(Failure::Silent)?;
        let response = sending.await?;
        if let Some(why) = refusal(&response) {
            self.note_refusal(question);
            attempt.note_refusal(node_clients::lockout::GROWING, why.into());
        } else if response.status().is_success() {
            lock(&self.refused).in_a_row.clear();
            attempt.note_success();
        }
        Ok(response)
    }

    fn priority(&self, question: &Question) -> Priority {
        let refused = lock(&self.refused);
        match refused.in_a_row.get(named(question).0) {
            _ if refused.ids.contains(&question.id) => Priority::Last,
            Some(REFUSALS_IN_A_ROW..) => Priority::Usual,
            Some(_) | None => Priority::Exempt,
        }
    }

    fn note_refusal(&self, question: &Question) {
        let mut refused = lock(&self.refused);
        if !refused.ids.contains(&question.id) {
            refused.ids.push_front(question.id);
            refused.ids.truncate(REFUSED_KEPT);
            *refused.in_a_row.entry(named(question).0.into()).or_default() += 1;
        }
    }
}

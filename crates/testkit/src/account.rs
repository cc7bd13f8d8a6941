//! An accounting record, with times as a scenario counts them.

use std::time::Duration;

use crate::sites::START;

/// The accounting record of a call. Times count from the beginning of the scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Account {
    /// The id of the call.
    pub call: String,
    /// Whom an application named, or else the caller's URI.
    pub payer: String,
    /// The URI that was asked for.
    pub dialled: String,
    /// The URI that answered; empty if none did.
    pub reached: String,
    /// `caller`, `callee`, `rehome`, `application:NAME`, or `unseen` if a proxy left the path.
    pub ended_by: String,
    /// When the call began.
    pub begun_at: Duration,
    /// When it was answered.
    pub answered_at: Option<Duration>,
    /// When it ended.
    pub ended_at: Duration,
}

impl Account {
    pub(crate) fn of(account: &call::Cdr) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            call: account.call.clone(),
            payer: text(&account.payer),
            dialled: text(&account.dialled),
            reached: text(&account.reached),
            ended_by: text(&account.ended_by),
            begun_at: account.begun_at.since(START),
            answered_at: account.answered_at.map(|at| at.since(START)),
            ended_at: account.ended_at.since(START),
        }
    }

    /// The time from the answer to the end; zero without an answer.
    #[must_use]
    pub fn talked(&self) -> Duration {
        self.ended_at.saturating_sub(self.answered_at.unwrap_or(self.ended_at))
    }
}

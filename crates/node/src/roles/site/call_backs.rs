//! Stores the emergency calls that leave, and ends their hour at a new password (decision 73).
//!
//! These writes have their own in-flight limit, so that no flood of feature codes crowds them out.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use admin_api::StatusReply;
use call::{Question, QuestionId, Whom};
use interface::call_back::{self, EmergencyCall};
use node_base::clock::wall_time;
use node_base::log::limiter::LogLimiter;
use node_clients::failure::Failure;
use node_clients::in_flight::InFlight;
use node_config::offices::Roster;
use node_config::{Config, cores};
use node_stores::offices::Offices;
use node_stores::users::Directory;
use vocab::TokenSecret;

use crate::offices::Keeper;

/// Further changes are dropped, and counted.
const IN_FLIGHT_MAX: usize = 4_096;
/// A change that the directory has failed is tried again after this time, until its hour is over.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// The status names at most so many locked users.
const NAMED_MAX: usize = 10;

type Change = fn(&mut Offices, &EmergencyCall, u64) -> Result<(), Failure>;

pub(crate) struct CallBacks {
    keeper: Keeper,
    roster: Roster,
    /// Only its naming key is used, which no rotation changes.
    secret: TokenSecret,
    flights: Arc<InFlight>,
    log: Arc<LogLimiter>,
}

impl CallBacks {
    pub(crate) fn new(config: &Config, keeper: &Keeper) -> Self {
        Self {
            keeper: keeper.clone(),
            roster: config.roster.clone(),
            secret: cores::secret(config),
            flights: Arc::new(InFlight::new(IN_FLIGHT_MAX)),
            log: Arc::default(),
        }
    }

    /// Whether a question reports an emergency call. Applications may not send such a report.
    pub(super) fn is_told(question: &Question) -> bool {
        matches!(&question.whom, Whom::Service { service, .. } if service == call_back::NAME)
            && question.application.is_empty()
    }

    /// Stores the emergency call that a question reports. It never waits.
    pub(super) fn begin(&self, question: &Question, users: &mut Directory) {
        let Ok(mut call) = serde_json::from_slice(&question.body) else { return };
        users.identify(&mut call, &self.secret);
        self.carry_out(question.id, call, Offices::await_call_back);
    }

    /// Ends the hour of each call whose password no longer holds.
    pub(super) fn end_revoked(&self, users: &Directory) {
        for office in self.roster.emergency_calls() {
            for call in office.iter().filter(|call| users.has_revoked(call, &self.secret)) {
                let id = QuestionId(self.secret.call_key(&[b"revoked", call.id.as_bytes()]));
                self.carry_out(id, call.clone(), Offices::end_call_back);
            }
        }
    }

    /// Adds the locked users who would ring, and the counters once there was an emergency call.
    pub(crate) fn report(&self, users: &Directory, status: &mut StatusReply) {
        let now_ms = wall_time().0;
        let mut locked = BTreeSet::new();
        for office in self.roster.emergency_calls() {
            let awaited = office.iter().filter(|call| now_ms < call.until_ms());
            locked.extend(awaited.filter_map(|call| users.locked_user_of(call)));
        }
        status.locked_users_called_back = locked.into_iter().take(NAMED_MAX).collect();
        let mut port = self.flights.status();
        if port.questions.values().any(|count| *count > 0) {
            port.kind = "service".into();
            port.name = call_back::NAME.into();
            status.ports.push(port);
        }
    }

    fn carry_out(&self, id: QuestionId, call: EmergencyCall, change: Change) {
        let Ok(flight) = self.flights.admit(id, false) else { return };
        let keeper = self.keeper.clone();
        let log = self.log.clone();
        tokio::spawn(async move {
            loop {
                let copy = call.clone();
                let tenant = call.tenant.as_deref().unwrap_or(office::OPERATOR);
                let done = keeper
                    .within(tenant, move |offices| change(offices, &copy, wall_time().0))
                    .await;
                let failure = match done {
                    Ok(Ok(())) => return flight.count(Some(&Ok(Default::default()))),
                    Ok(Err(failure)) => failure,
                    Err(refusal) => Failure::Silent(refusal.error),
                };
                if let Some(left_out) = log.admit() {
                    let why = node_base::log::redaction::text(&failure.to_string());
                    tracing::error!(why, left_out, "the hour for a call-back was not changed");
                }
                if let Failure::Rejected(why) = failure {
                    return flight.count(Some(&Err(why)));
                }
                flight.count(None);
                if wall_time().0 >= call.until_ms() {
                    return;
                }
                tokio::time::sleep(AGAIN_AFTER).await;
            }
        });
    }
}

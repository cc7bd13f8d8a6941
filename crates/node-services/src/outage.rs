//! Remembers why an address is silent, and logs it so seldom that an outage cannot fill a disk.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use admin_api::PortAddress;
use bytes::Bytes;
use call::{Question, Whom};
use node_base::log::limiter::LogLimiter;
use node_clients::failure::{Failure, Verdict};

use crate::lock;

/// What is wrong at one address.
#[derive(Default)]
pub(super) struct Outage {
    pub(super) url: String,
    why: Mutex<Option<String>>,
    log: LogLimiter,
    /// The last line about this address said that it is silent.
    is_logged: AtomicBool,
}

impl Outage {
    pub(super) fn at(url: String) -> Self {
        Self { url, ..Self::default() }
    }

    /// Notes what came of a question here, and gives what the call is to be told.
    pub(super) fn note(
        &self,
        question: &Question,
        result: Result<Bytes, Failure>,
    ) -> Option<Verdict> {
        let (url, call) = (&self.url, &question.call);
        let (kind, name) = match &question.whom {
            Whom::Server { .. } => ("application", &question.application),
            Whom::Service { service, .. } => ("service", service),
        };
        let verdict = match result {
            Ok(reply) => Ok(reply),
            Err(Failure::Rejected(why)) => Err(why),
            Err(Failure::Silent(why)) => {
                if let Some(left_out) = self.log.admit() {
                    self.is_logged.store(true, Ordering::Relaxed);
                    let why = node_base::log::redaction::text(&why);
                    tracing::warn!(%url, %call, ?why, left_out, "[{kind}.{name}] gives no reply");
                }
                *lock(&self.why) = Some(why);
                return None;
            }
        };
        if lock(&self.why).take().is_some() && self.is_logged.swap(false, Ordering::Relaxed) {
            tracing::info!(%url, "[{kind}.{name}] replies again");
        }
        Some(verdict)
    }

    pub(super) fn status(&self, version: String) -> PortAddress {
        PortAddress { url: self.url.clone(), version, trouble: lock(&self.why).clone() }
    }
}

//! Counts the records that need the second secret, so that the operator knows when it can go.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use admin_api::StatusReply;
use call::Call;
use node_config::Config;
use tier_protocol::Record;
use vocab::{CallKey, Instant};

use super::Site;

/// A page is short and followed by a pause, so that calls hardly notice the count.
const PAGE: usize = 200;
const BETWEEN_PAGES: Duration = Duration::from_millis(10);
const BETWEEN_COUNTS: Duration = Duration::from_secs(1);

pub(super) struct Count {
    pub(super) wake_at: Instant,
    /// The id of the second signing key.
    second: Option<u32>,
    cursor: Option<CallKey>,
    running: Tally,
    finished: Option<Tally>,
}

#[derive(Clone, Copy, Default)]
struct Tally {
    needing: usize,
    spilled: usize,
}

impl Count {
    pub(super) fn of(config: &Config) -> Self {
        let secret = config.site_secret().filter(|_| config.role.has_tier());
        let second = secret.and_then(|secret| Some(secret.second()?.id()));
        let wake_at = if second.is_some() { Instant(0) } else { Instant::NEVER };
        Self { wake_at, second, cursor: None, running: Tally::default(), finished: None }
    }
}

impl Site {
    pub(super) fn count_second_secret(&mut self, now: Instant) {
        let count = &mut self.rotation;
        if now < count.wake_at {
            return;
        }
        count.wake_at = now + BETWEEN_COUNTS;
        let Some(tier) = self.host.tier() else { return };
        let page = tier.replica.calls(count.cursor, PAGE);
        let readable = page.iter().filter(|call| !call.is_spilled && call.stamp.is_some()).count();
        let records = tier.replica.copy(now, count.cursor, readable);
        let needing = records.iter().filter(|record| needed_key(record, now) == count.second);
        count.running.needing += needing.count();
        count.running.spilled += page.iter().filter(|call| call.is_spilled).count();
        count.cursor = page.get(PAGE - 1).map(|call| call.key);
        match count.cursor {
            Some(_) => count.wake_at = now + BETWEEN_PAGES,
            None => count.finished = Some(std::mem::take(&mut count.running)),
        }
    }

    pub(crate) fn report_secret(&self, status: &mut StatusReply) {
        status.counters.insert("links_lapsed".into(), crate::net::link::lapsed());
        match self.engine.as_ref().and_then(|shell| shell.transport.tunnels.as_ref()) {
            Some(tunnels) => tunnels.report(status),
            None => {
                status.secret =
                    Some(node_base::keyring::status(&node_config::cores::secret(&self.config)))
            }
        }
        if let Some((secret, tally)) = status.secret.as_mut().zip(self.rotation.finished) {
            secret.second_needed_by = Some(tally.needing as u64);
            secret.not_counted = tally.spilled as u64;
        }
    }
}

fn needed_key(Record { header, crossing, local }: &Record, now: Instant) -> Option<u32> {
    // No record may end the process that keeps all of them.
    let decode = || Call::decode(header.key, header.schema, crossing, local, header.age, now).ok();
    catch_unwind(AssertUnwindSafe(decode)).ok()??.0.needed_key()
}

//! The legs of a call as fields, for programs that draw it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use admin_api::CallLeg;
use call::Call;
use tier_protocol::Record;
use vocab::Instant;

/// None if the state cannot be read; the summary of the story says why.
pub(super) fn of(now: Instant, Record { header, crossing, local }: &Record) -> Vec<CallLeg> {
    let read = catch_unwind(AssertUnwindSafe(|| {
        let decoded = Call::decode(header.key, header.schema, crossing, local, header.age, now);
        Some(decoded.ok()?.0.summary(now).legs)
    }));
    let legs = read.ok().flatten().unwrap_or_default().into_iter().map(|leg| CallLeg {
        side: leg.side,
        state: leg.state,
        local: leg.local,
        remote: leg.remote,
        target: leg.remote_target,
        age_s: leg.age_s,
    });
    legs.collect()
}

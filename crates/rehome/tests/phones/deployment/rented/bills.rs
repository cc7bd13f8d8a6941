//! Compares CDRs with what the carrier would bill: the time from the answer to the first BYE, as
//! its kernel has seen them. What a phone shows is no measure, because a busy one shows it late.

use std::time::{Duration, SystemTime};

use serde_json::Value;

use super::cloud::Cloud;
use super::pair::Pair;
use crate::ear::Ear;
use crate::phone::Outcome;

/// The largest difference among the answered calls that began after `since`, by the CDRs of a host.
pub(super) fn worst_error(
    cloud: &Cloud<'_>,
    host: usize,
    pairs: &[Pair],
    since: SystemTime,
) -> Outcome<Duration> {
    // The command also says that a site is missing, and fails for that.
    let said = cloud.hosts[host].rehome("cdrs --json").out;
    cloud.stage.write("cdrs.json", &said);
    let cdrs: Vec<Value> = said.lines().flat_map(serde_json::from_str).collect();
    let mut worst = Duration::ZERO;
    for pair in pairs {
        let is_its = |cdr: &&Value| {
            let dialled = cdr["dialled"].to_string();
            dialled.contains(&pair.number) || dialled.contains(&pair.outsider.user)
        };
        let billed: Vec<_> =
            cdrs.iter().filter(is_its).filter_map(|it| billed(it, since)).collect();
        match (&billed[..], carried(&cloud.carrier, &pair.outsider.user)) {
            ([], None) => {}
            ([billed], Some(carried)) => worst = worst.max(billed.abs_diff(carried)),
            (_, carried) => return Err(format!("{:?}: {billed:?} for {carried:?}", pair.act)),
        }
    }
    Ok(worst)
}

fn billed(cdr: &Value, since: SystemTime) -> Option<Duration> {
    let at = |key: &str| Some(SystemTime::UNIX_EPOCH + Duration::from_millis(cdr[key].as_u64()?));
    let answered_at = at("answered_ms").filter(|at| *at >= since)?;
    at("ended_ms")?.duration_since(answered_at).ok()
}

pub(super) fn carried(carrier: &Ear, number: &str) -> Option<Duration> {
    let first = |texts: &[&str]| carrier.timed_sip(texts).first().map(|(at, _)| *at);
    let answered_at = first(&["SIP/2.0 200", " INVITE\r\n", number])?;
    let ended_at = first(&["BYE sip:", number]).unwrap_or_else(SystemTime::now);
    ended_at.duration_since(answered_at).ok()
}

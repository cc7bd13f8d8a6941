//! The emergency calls of an office that await their call-back (decision 73).
//!
//! They count while the switch [`EMERGENCY`] is on, and each turn of that switch forgets them. They
//! lie beside the objects but are none: no API writes them, and no history or export has them. Each
//! user and each PBX has one entry, so two hosts seldom write the same one.

use directory::{Entry, Weight};
use interface::call_back::EmergencyCall;
use serde_json::json;

use crate::ledger::OBJECT;
use crate::life::{self, Life};
use crate::{Ledger, OPERATOR};

/// An emergency call turns the switch of this name on for an hour.
pub const EMERGENCY: &str = "emergency";

/// The phones of one user, or the callers behind one PBX, that are kept. The oldest gives way.
const PHONES_MAX: usize = 16;
/// The caller IDs that are kept of one phone. The oldest gives way.
const SHOWN_MAX: usize = 8;

fn prefix<L: Ledger>(ledger: &L, tenant: &str) -> Result<String, L::Error> {
    Ok(format!("{OBJECT}{tenant}/{}/call-back/", Life::read(ledger, tenant)?.number))
}

fn calls_in(entry: &Entry) -> Vec<EmergencyCall> {
    serde_json::from_str(entry.value.as_deref().unwrap_or_default()).unwrap_or_default()
}

/// An empty list is no tombstone, which would overrule a new call at another host.
fn write<L: Ledger>(
    ledger: &mut L,
    now_ms: u64,
    key: &str,
    calls: &[EmergencyCall],
) -> Result<(), L::Error> {
    life::write_entry(ledger, now_ms, key, Some(json!(calls).to_string()), Weight::Plain)
}

/// The calls of an office, of which the newest is the first.
pub(crate) fn read<L: Ledger>(ledger: &L, tenant: &str) -> Result<Vec<EmergencyCall>, L::Error> {
    let entries = ledger.under(&prefix(ledger, tenant)?)?;
    let mut calls: Vec<_> = entries.iter().flat_map(calls_in).collect();
    calls.sort_by_key(|call| std::cmp::Reverse(call.at_ms));
    Ok(calls)
}

/// Stores a call. It takes the place of an earlier one of its phone, and keeps that one's caller
/// IDs, because each carrier that was tried may have been shown another.
pub fn note<L: Ledger>(ledger: &mut L, call: &EmergencyCall) -> Result<(), L::Error> {
    let tenant = call.tenant.as_deref().unwrap_or(OPERATOR);
    let who = call.user.as_deref().or(call.pbx_trunk.as_deref()).unwrap_or("?");
    let key = prefix(ledger, tenant)? + who;
    let mut calls = vec![call.clone()];
    for earlier in ledger.get(&key)?.iter().flat_map(calls_in) {
        if earlier.until_ms() <= call.at_ms || earlier.password != call.password {
            continue;
        }
        if earlier.source() == call.source() && earlier.pbx_number == call.pbx_number {
            let further = earlier.shown.into_iter().filter(|it| !call.shown.contains(it));
            calls[0].shown.extend(further);
        } else {
            calls.push(earlier);
        }
    }
    calls[0].shown.truncate(SHOWN_MAX);
    calls.truncate(PHONES_MAX);
    write(ledger, call.at_ms, &key, &calls)
}

/// Forgets those calls of an office that `is_over` names.
pub fn forget<L: Ledger>(
    ledger: &mut L,
    tenant: &str,
    now_ms: u64,
    is_over: impl Fn(&EmergencyCall) -> bool,
) -> Result<(), L::Error> {
    for entry in ledger.under(&prefix(ledger, tenant)?)? {
        let mut calls = calls_in(&entry);
        if calls.iter().any(&is_over) {
            calls.retain(|call| !is_over(call));
            write(ledger, now_ms, &entry.key, &calls)?;
        }
    }
    Ok(())
}

//! Prints the level of protection, and whether it holds.

use admin_api::{ProtectedLink, ProtectionStatus};

use super::{Lines, span};

pub(super) fn add(lines: &mut Lines, protection: Option<&ProtectionStatus>) {
    let Some(ProtectionStatus { level, exceptions, link }) = protection else { return };
    let level = match exceptions.is_empty() {
        true => level.clone(),
        false => format!("{level}, except for {}", exceptions.join(", ")),
    };
    let Some(link) = link else { return lines.add("protection", level) };
    let state = match &link.unprotected {
        Some(it) => format!("UNPROTECTED for {}: {}", span(it.for_ms), it.why),
        None => "protected".into(),
    };
    lines.add("protection", format!("{level}; {state}"));
    let ProtectedLink { lapses, protected_puts, unprotected_puts, waited_ms, .. } = link;
    if protected_puts + unprotected_puts > 0 {
        let mean = span(waited_ms / protected_puts.max(&1));
        let skipped = format!("{unprotected_puts} did not, in {lapses} lapses");
        lines.add("waited for backup", format!("{protected_puts} puts, {mean} each; {skipped}"));
    }
}

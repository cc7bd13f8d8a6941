//! The metrics of the level of protection.

use admin_api::{ProtectionStatus, Unprotected};

use super::Page;

pub(super) fn print(page: &mut Page, protection: Option<&ProtectionStatus>) {
    let Some(ProtectionStatus { level, link, .. }) = protection else { return };
    page.family("protection_level", "gauge", "1, with `sites.protection` of this process.");
    page.sample("protection_level", &format!(r#"{{level="{level}"}}"#), 1);
    let Some(link) = link else { return };
    let (unprotected, seconds) = (link.unprotected.as_ref(), |ms: u64| ms as f64 / 1e3);
    page.family("unprotected", "gauge", "Whether the link is unprotected, by reason.");
    for reason in Unprotected::REASONS {
        let is_it = unprotected.is_some_and(|it| it.reason == reason);
        page.sample("unprotected", &format!(r#"{{reason="{reason}"}}"#), u64::from(is_it));
    }
    let help = "For how long the link has been unprotected, or 0.";
    page.family("unprotected_seconds", "gauge", help);
    page.sample("unprotected_seconds", "", seconds(unprotected.map_or(0, |it| it.for_ms)));
    page.counter("protection_lapses", "How often the link became unprotected.", link.lapses);
    page.counter("protected_puts", "Puts that waited for the backup site.", link.protected_puts);
    page.family("protection_wait_seconds", "counter", "The sum of the waits of protected puts.");
    page.sample("protection_wait_seconds_total", "", seconds(link.waited_ms));
    let what = "Puts whose messages were to wait, and left before the backup site had them.";
    page.counter("unprotected_puts", what, link.unprotected_puts);
}

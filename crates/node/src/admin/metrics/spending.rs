//! The metrics of outside calls and of bounds.

use admin_api::SpendingStatus;

use super::Page;
use super::conditions::escaped;

pub(super) fn print(page: &mut Page, spending: Option<&SpendingStatus>) {
    let Some(spending) = spending else { return };
    page.family("outside_calls", "counter", "Calls that were sent outside, once for each trunk.");
    for (tenant, trunks) in &spending.outside_calls {
        for (trunk, calls) in trunks {
            let labels = format!(r#"{{tenant="{}",trunk="{}"}}"#, escaped(tenant), escaped(trunk));
            page.sample("outside_calls_total", &labels, calls);
        }
    }
    page.family("bounds_reached", "counter", "Calls that have met the bound with this key.");
    for (key, calls) in &spending.bounds_reached {
        page.sample("bounds_reached_total", &format!(r#"{{bound="{key}"}}"#), calls);
    }
}

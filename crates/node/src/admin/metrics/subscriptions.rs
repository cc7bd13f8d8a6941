//! The metrics of subscriptions and resources.

use admin_api::SubscriptionStatus;

use super::Page;

pub(super) fn print(page: &mut Page, status: &SubscriptionStatus) {
    page.gauge("subscriptions_active", "Subscriptions whose home is here.", status.active);
    let what = "Subscriptions kept here for another site, by home.";
    page.family("subscriptions_dormant", "gauge", what);
    for (site, count) in &status.dormant {
        page.sample("subscriptions_dormant", &format!(r#"{{home="{site}"}}"#), count);
    }
    page.gauge("resources", "Resources with a record here, active or dormant.", status.resources);
    page.gauge("pushes", "Pushes to watchers that are under way.", status.pushes);
}

//! The metrics of a balancer's regions.

use admin_api::RegionStatus;

use super::Page;

pub(super) fn print(page: &mut Page, regions: &[RegionStatus]) {
    if regions.is_empty() {
        return;
    }
    let help = "Whether new calls and registrations of a region go to its home site.";
    page.family("region_at_home", "gauge", help);
    for RegionStatus { name, detour, .. } in regions {
        page.sample(
            "region_at_home",
            &format!(r#"{{region="{name}"}}"#),
            u8::from(detour.is_none()),
        );
    }
    let help = "Requests outside a call that went `home` or `elsewhere`. One that is sent again \
        with a password counts twice.";
    page.family("region_requests", "counter", help);
    for RegionStatus { name, at_home, elsewhere, .. } in regions {
        for (to, count) in [("home", at_home), ("elsewhere", elsewhere)] {
            page.sample(
                "region_requests_total",
                &format!(r#"{{region="{name}",to="{to}"}}"#),
                count,
            );
        }
    }
}

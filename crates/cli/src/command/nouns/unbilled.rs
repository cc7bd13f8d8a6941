//! Sums up the trunk legs of a tenant, which can no longer be billed once the tenant is erased.
//!
//! Rehome does not know which legs have been billed, so it shows all of them, month by month.

use std::collections::BTreeMap;

use admin_api::feed::{FeedQuery, Page};
use serde_json::Value;

use crate::command::feed::lines::time;
use crate::{Client, ClientError};

/// The answered legs that ended in one month.
#[derive(Default)]
struct Month {
    legs: u64,
    seconds: u64,
}

/// Says what the operator should know about the tenant's bill before erasing the tenant.
pub(super) fn describe(client: &Client, tenant: &str) -> String {
    read(client, tenant).unwrap_or_else(|error| {
        format!("{tenant} may have unbilled trunk legs, which cannot be listed: {error}\n")
    })
}

fn read(client: &Client, tenant: &str) -> Result<String, ClientError> {
    let mut query = FeedQuery {
        tenant: Some(tenant.into()),
        types: Some("trunk_leg".into()),
        once: true,
        ..FeedQuery::default()
    };
    let mut months = BTreeMap::new();
    loop {
        let page: Page<Value> = client.get(&query.path())?;
        add_legs(&mut months, &page.events);
        if !page.more {
            let mut text = table(&months, tenant);
            for silent in &page.out_of_reach {
                text +=
                    &format!("The legs of site {} may be missing: {}\n", silent.site, silent.why);
            }
            return Ok(text);
        }
        query.cursor = Some(page.cursor);
    }
}

fn add_legs(months: &mut BTreeMap<String, Month>, legs: &[Value]) {
    for leg in legs.iter().filter(|leg| !leg["answered_ms"].is_null() && leg["drill"] != true) {
        let mut name = time(&leg["ended_ms"]);
        name.truncate("2027-01".len());
        let month = months.entry(name).or_default();
        month.legs += 1;
        month.seconds += leg["duration_ms"].as_u64().unwrap_or(0).div_ceil(1_000);
    }
}

fn table(months: &BTreeMap<String, Month>, tenant: &str) -> String {
    if months.is_empty() {
        return format!("No answered trunk leg of {tenant} is stored.\n");
    }
    let mut text = format!("These answered trunk legs of {tenant} cannot be billed afterwards:\n");
    text += "  month (UTC)      legs    seconds\n";
    for (name, Month { legs, seconds }) in months {
        text += &format!("  {name:<11} {legs:>9} {seconds:>10}\n");
    }
    text + &format!("To keep them, first run: rehome legs --tenant {tenant} --csv > legs.csv\n")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn answered_legs_are_summed_by_the_month_of_their_end() {
        let february_ms = 31 * 86_400_000_u64;
        let legs = [
            json!({ "answered_ms": 1, "ended_ms": 2_000, "duration_ms": 1_001 }),
            json!({ "answered_ms": 1, "ended_ms": 70_000, "duration_ms": 60_000 }),
            json!({ "answered_ms": 1, "ended_ms": february_ms, "duration_ms": 5_000 }),
            json!({ "answered_ms": null, "ended_ms": 2_000 }),
            json!({ "answered_ms": 1, "ended_ms": 2_000, "duration_ms": 1, "drill": true }),
        ];
        let mut months = BTreeMap::new();
        add_legs(&mut months, &legs);
        let words = table(&months, "a.test").split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(words.contains("seconds 1970-01 2 62 1970-02 1 5 To keep them"), "{words}");
    }
}

//! Finds a time zone by its name. The host's files come first, because they are updated without a
//! release of Rehome. The built-in copy has what they lack, such as the older names of browsers.

use jiff::tz::{TimeZone, TimeZoneDatabase};

pub(crate) fn named(name: &str) -> Option<TimeZone> {
    find(jiff::tz::db(), name)
}

fn find(of_host: &TimeZoneDatabase, name: &str) -> Option<TimeZone> {
    of_host.get(name).or_else(|_| TimeZoneDatabase::bundled().get(name)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_name_is_known_on_a_host_without_its_file() {
        let india = find(&TimeZoneDatabase::none(), "Asia/Calcutta").unwrap();
        let offset = india.to_offset("2027-01-04T00:00:00Z".parse().unwrap());
        assert_eq!(offset.to_string(), "+05:30");
        assert!(named("Asia/Atlantis").is_none());
    }
}

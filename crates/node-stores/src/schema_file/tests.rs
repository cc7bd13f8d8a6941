//! The file of schemas over a restart.

use test_support::scratch::Scratch;

use super::*;

#[test]
fn the_last_schema_outlives_a_restart_and_a_damaged_file_stops_no_start() {
    let scratch = Scratch::new("schemas");
    scratch.write(NAME, "{\"1\":");
    let mut file = SchemaFile::open(scratch.path());
    assert_eq!(file.known(), Schemas::new());
    let last = Schemas::from([(SiteId(1), 2), (SiteId(2), 1)]);
    file.keep(&Schemas::from([(SiteId(2), 2)]));
    file.keep(&last);
    file.writer.expect("it writes").join().expect("it does not panic");
    assert_eq!(SchemaFile::open(scratch.path()).known(), last);
}

#[test]
fn the_warning_names_only_what_that_schema_lacks() {
    assert_eq!(held_back(4), "calls have the protection `steady` at most");
    assert!(held_back(2).contains("media") && !held_back(2).contains("503"));
    assert!(!held_back(call::SCHEMA - 1).is_empty() && held_back(call::SCHEMA).is_empty());
}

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

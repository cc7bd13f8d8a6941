//! Packets are lost while phones change from one edge's address to the other's.

use super::run;

#[test]
fn a_late_bye_of_the_first_ring_does_not_end_the_second() {
    let scenario = "dns/a.line.cut@0+8,b.line.lossy@0.9+7".parse().unwrap();
    assert_eq!(run(&scenario, 151, None, None).complaints, []);
}

#[test]
fn a_register_that_is_repeated_through_the_other_edge_gets_its_200() {
    let scenario = "dns/a.site.hangs,a.line.lossy@10+35".parse().unwrap();
    assert_eq!(run(&scenario, 0, None, None).complaints, []);
}

//! Packets are lost while phones change from one edge's address to the other's.

use super::run;

#[test]
fn a_late_bye_of_the_first_ring_does_not_end_the_second() {
    let scenario = "dns/a.line.cut@0+8,b.line.lossy@0.9+7".parse().unwrap();
    assert_eq!(run(&scenario, 151, None, None).complaints, []);
}

//! The count rises above each earlier one for as long as the directory or the clock is right.

use super::*;

const DAY_S: u64 = 86_400;

#[test]
fn a_disk_that_the_other_site_confirms_is_left_alone() {
    for published in [0, 6, 7] {
        let evidence = Evidence { on_disk: 7, published, age_s: DAY_S };
        assert_eq!(evidence.before_start(true), None);
        assert_eq!(evidence.while_running(), None);
    }
}

#[test]
fn a_disk_that_is_behind_leaps_over_the_directory_whatever_the_clock_says() {
    for (on_disk, age_s) in [(0, 0), (3, 0), (3, DAY_S), (3, u64::MAX)] {
        let evidence = Evidence { on_disk, published: 5_000, age_s };
        let Some(Raise::Behind(count)) = evidence.before_start(true) else {
            panic!("{evidence:?} passes");
        };
        assert!((6_000..u64::from(u32::MAX / 2)).contains(&count), "{count}");
    }
}

#[test]
fn each_lone_start_from_one_snapshot_has_a_higher_count() {
    let count_at = |age_s| match (Evidence { on_disk: 3, published: 3, age_s }).before_start(false)
    {
        Some(Raise::Provisional(count)) => count,
        other => panic!("{other:?}"),
    };
    assert!(count_at(0) > 3);
    assert!(count_at(DAY_S) < count_at(DAY_S + 60));
}

#[test]
fn the_first_start_of_a_site_counts_as_the_first() {
    assert_eq!(Evidence { on_disk: 0, published: 0, age_s: DAY_S }.before_start(false), None);
}

//! Memory that keeps growing counts as a leak; growth during the warm-up or in one jump does not.

use super::*;

#[test]
fn only_memory_that_keeps_growing_after_the_plateau_is_a_leak() {
    let is_leaking = |seconds: u64, kib: fn(u64) -> u64| {
        let looks: Vec<_> = (0..=seconds).step_by(5).map(|at| (at as f64, kib(at))).collect();
        Memory::of("e1", &looks, Duration::from_secs(120)).map(|memory| memory.is_leaking())
    };
    assert_eq!(is_leaking(1_800, |at| 20_000 + 5 * at), Some(true));
    assert_eq!(is_leaking(1_800, |at| 200 * at.min(120)), Some(false));
    assert_eq!(is_leaking(1_800, |at| if at < 900 { 20_000 } else { 30_000 }), Some(false));
    assert_eq!(is_leaking(200, |at| 20_000 + 300 * at), None);
}

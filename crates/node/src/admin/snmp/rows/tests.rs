//! The rows of the metrics: their keys, their values and their bound.

use super::*;

#[test]
fn a_key_is_readable_and_a_long_one_keeps_its_difference() {
    assert_eq!(key(r#"rehome_site_health{site="1",state="dead"}"#), "site_health.1.dead");
    assert_eq!(key("process_open_fds"), "process_open_fds");
    assert_eq!(key(r#"rehome_up{name="Köln's a"}"#), "up.K_ln_s_a");
    let long = |end: &str| key(&format!(r#"rehome_up{{hop="{}{end}"}}"#, "ü".repeat(90)));
    assert_eq!((long("a").len(), long("b").len()), (KEY_BYTES_MAX, KEY_BYTES_MAX));
    assert_ne!(long("a"), long("b"));
}

#[test]
fn samples_keep_their_values_up_to_the_bound_and_the_longest_numbers_fit() {
    let mib = Mib { root: vec![1; 20], process: "p".repeat(32) };
    let mut page = "# TYPE rehome_a gauge\n# HELP rehome_a Is 7\nrehome_a 2.5\n".to_owned();
    page += "# TYPE rehome_b counter\n";
    for at in 0..SAMPLES_MAX + 9 {
        page += &format!("rehome_b_total{{of=\"{at}{}\"}} {}\n", "x".repeat(99), u64::MAX - 1);
    }
    let mut objects = Objects::new();
    assert_eq!(metrics(&mib, &page, &mut objects), 10);
    let count = |value: Value| objects.values().filter(|it| **it == value).count();
    assert_eq!(count(Value::Counter64(u64::MAX - 1)), SAMPLES_MAX - 1);
    assert_eq!(count(Value::Gauge32(2)), 1);
    assert!(objects.keys().all(|id| id.to_string().split('.').count() <= 128));
}

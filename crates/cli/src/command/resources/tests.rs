//! How the lines of partitions are summed and shown.

use super::*;

fn line(changed_ms: u64, watchers: u64, told: u64) -> ResourceLine {
    let (name, version) = ("update:firm\u{1b}ware".into(), Some(changed_ms.to_string()));
    let changed_ms = Some(changed_ms);
    ResourceLine { name, version, changed_ms, watchers, told, ..ResourceLine::default() }
}

#[test]
fn a_partition_that_knows_only_an_older_version_has_told_nobody() {
    for lines in [[line(2, 100, 50), line(1, 100, 100)], [line(1, 100, 100), line(2, 100, 50)]] {
        let mut sum = ResourceLine::default();
        lines.into_iter().for_each(|line| add(&mut sum, line));
        let text = table(&Resources { resources: vec![sum], now_ms: 5_002, ..Default::default() });
        let words = text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>();
        assert_eq!(words.join(" "), "update:firm ware 5.0 s ago 200 0 50 (25 %)");
    }
}

#[test]
fn an_empty_table_says_what_was_not_found() {
    assert!(table(&Resources::default()).starts_with("no resource"));
    let text = table(&Resources { is_named: true, partitions_missing: 1, ..Default::default() });
    assert!(text.contains("lists all") && text.contains("not asked: 1"), "{text}");
}

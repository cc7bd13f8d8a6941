//! Checks that a trace has a story.
//!
//! A story lists lines of the trace in their order. In each pattern, ` .. ` stands for any text. A
//! pattern that begins with `no ` forbids such a line until the next one of the story, or for ever.

pub(super) fn follow(mut trace: &[String], story: &[&str]) -> Result<(), String> {
    let mut forbidden = Vec::new();
    for pattern in story {
        if let Some(pattern) = pattern.strip_prefix("no ") {
            forbidden.push(pattern);
            continue;
        }
        let found = find(trace, pattern).ok_or(format!("`{pattern}` is missing"))?;
        forbid(&trace[..found], &forbidden)?;
        forbidden.clear();
        trace = &trace[found + 1..];
    }
    forbid(trace, &forbidden)
}

fn forbid(trace: &[String], patterns: &[&str]) -> Result<(), String> {
    match patterns.iter().find_map(|pattern| find(trace, pattern)) {
        Some(found) => Err(format!("`{}` is forbidden", trace[found])),
        None => Ok(()),
    }
}

pub(super) fn find(trace: &[String], pattern: &str) -> Option<usize> {
    trace.iter().position(|line| matches(line, pattern))
}

fn matches(mut line: &str, pattern: &str) -> bool {
    for part in pattern.split(" .. ") {
        let Some((_, rest)) = line.split_once(part) else { return false };
        line = rest;
    }
    true
}

#[test]
fn a_story_fails_if_a_line_is_missing_out_of_order_or_forbidden() {
    let trace = ["a b c", "d", "e"].map(String::from);
    assert_eq!(follow(&trace, &["a .. c", "no e", "d", "no a"]), Ok(()));
    for story in [&["c .. a"][..], &["d", "a"], &["d", "d"], &["a", "no d", "e"], &["d", "no e"]] {
        assert!(follow(&trace, story).is_err(), "{story:?}");
    }
}

//! Why a test has failed, in a few lines for the end of the run. CI often keeps only that end, and
//! no log files.

const PANICS_MAX: usize = 3;
const LINES_MAX: usize = 5;
const COLUMNS_MAX: usize = 300;

/// The place and the message of the first panics in a test's output, each on new, indented lines.
pub(super) fn excerpt(output: &str) -> String {
    let lines: Vec<&str> = output.lines().collect();
    let starts = (0..lines.len()).filter(|at| lines[*at].contains(" panicked at "));
    let mut excerpt = String::new();
    for start in starts.take(PANICS_MAX) {
        let message = lines[start..].iter().take_while(|line| !ends_message(line));
        for line in message.take(LINES_MAX) {
            excerpt.push_str(&format!("\n    {line:.COLUMNS_MAX$}"));
        }
    }
    excerpt
}

fn ends_message(line: &str) -> bool {
    line.is_empty() || line == "stack backtrace:" || line.starts_with("note: ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_told_without_its_backtrace_and_the_logs() {
        let output = "running 1 test\n\nthread 'a' panicked at a.rs:1:2:\nno answer\n  left: 99\n\
                      stack backtrace:\n   0: a\n--- site1.log\n";
        let told = "\n    thread 'a' panicked at a.rs:1:2:\n    no answer\n      left: 99";
        assert_eq!(excerpt(output), told);
        assert_eq!(excerpt("running 1 test\n"), "");
    }

    #[test]
    fn long_and_many_messages_are_cut() {
        let message = format!("{}\n", "ä".repeat(1_000)).repeat(10);
        let told = excerpt(&format!("thread 'a' panicked at a.rs:1:2:\n{message}").repeat(10));
        assert_eq!(told.matches('\n').count(), PANICS_MAX * LINES_MAX);
        assert_eq!(told.lines().map(|line| line.trim().chars().count()).max(), Some(COLUMNS_MAX));
    }
}

//! The commands that a page of the manual prints, and the output that it shows for them.
//!
//! In that output, a line `...` stands for any lines. Within a line, `...`, `TOKEN` and `PASSWORD`
//! stand for any text. Empty lines and the widths of columns do not count.

use super::system::System;

pub(crate) const INSTALL: &str = include_str!("../../../../../docs/guide/install.md");
const GAP: &str = "...";

pub(crate) struct Step {
    /// The command for a shell, with its comment.
    pub(crate) command: String,
    shown: Vec<String>,
}

/// The commands between the heading that begins with these words and the next heading.
pub(crate) fn steps(page: &str, heading: &str) -> Vec<Step> {
    let (_, below) = page.split_once(&format!("# {heading}")).expect("the page has the heading");
    let section = below.split("\n## ").next().unwrap_or(below).replace("\\\n", "");
    let blocks = section.split("```").filter_map(|block| block.strip_prefix("console\n"));
    let mut steps = Vec::new();
    for line in blocks.flat_map(str::lines) {
        match line.strip_prefix("$ ") {
            Some(command) => steps.push(Step { command: command.into(), shown: Vec::new() }),
            None => {
                let pattern = line.replace("TOKEN", GAP).replace("PASSWORD", GAP);
                steps.last_mut().expect("a command comes first").shown.extend(lines(&pattern));
            }
        }
    }
    assert!(!steps.is_empty(), "no command stands below {heading:?}");
    steps
}

/// Runs the commands below a heading at one machine.
pub(crate) fn follow(system: &System, page: &str, heading: &str) {
    for step in steps(page, heading) {
        step.assert_shows(&system.run(&step.command));
    }
}

impl Step {
    /// Whether the page shows this output, or none at all.
    pub(crate) fn shows(&self, printed: &str) -> bool {
        // sudo complains because a test's machine has no name in the DNS.
        let mut printed = lines(printed);
        printed.retain(|line| !line.starts_with("sudo: unable to resolve host"));
        self.shown.is_empty() || lines_match(&self.shown, &printed)
    }

    #[track_caller]
    pub(crate) fn assert_shows(&self, printed: &str) {
        let shown = self.shown.join("\n");
        assert!(self.shows(printed), "`{}` prints\n{printed}\nand not\n{shown}", self.command);
    }
}

fn lines(text: &str) -> Vec<String> {
    let squeezed = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
    squeezed.filter(|line| !line.is_empty()).collect()
}

fn lines_match(shown: &[String], printed: &[String]) -> bool {
    let Some((first, rest)) = shown.split_first() else { return printed.is_empty() };
    if first == GAP {
        return (0..=printed.len()).any(|skipped| lines_match(rest, &printed[skipped..]));
    }
    printed.first().is_some_and(|line| line_matches(first, line))
        && lines_match(rest, &printed[1..])
}

fn line_matches(shown: &str, printed: &str) -> bool {
    let Some((before, after)) = shown.split_once(GAP) else { return shown == printed };
    let Some(rest) = printed.strip_prefix(before) else { return false };
    (0..=rest.len()).filter_map(|skipped| rest.get(skipped..)).any(|end| line_matches(after, end))
}

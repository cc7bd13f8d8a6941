//! Says in one sentence why an application has ended, from the last lines that it has printed.

use super::launcher::REFUSAL;
use super::printable;

/// What stands before and behind the name of something missing, and what that is.
const MISSING: [(&str, char, &str); 6] = [
    ("No module named '", '\'', "the Python module"),
    ("Cannot find package '", '\'', "the npm package"),
    ("Cannot find module '", '\'', "the module"),
    ("error while loading shared libraries: ", ':', "the library"),
    ("/env: '", '\'', "the interpreter"),
    ("/env: ‘", '’', "the interpreter"),
];

/// `result` is the word of systemd for the end.
pub(super) fn of(result: &str, lines: &[String]) -> String {
    if result == "oom-kill" {
        return "it has used up its memory: `rehome deploy --memory` gives it more".into();
    }
    for line in lines.iter().rev() {
        if let Some(why) = line.strip_prefix(REFUSAL) {
            return why.into();
        }
        for (before, behind, what) in MISSING {
            let name = line.split_once(before).and_then(|(_, rest)| rest.split_once(behind));
            if let Some((name, _)) = name {
                return format!("{what} `{name}` is neither installed nor in its folder");
            }
        }
    }
    // Node.js prints a stack and its own version behind the error.
    let error = lines.iter().rfind(|line| line.contains("Error") && !line.starts_with(' '));
    match error.or(lines.last()) {
        Some(line) => format!("it has ended after: {}", printable(line.trim(), 300)),
        None => "it has ended without a word".into(),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn what_is_missing_is_named() {
        for (log, expected) in [
            ("ModuleNotFoundError: No module named 'requests'", "Python module `requests`"),
            ("Error [ERR]: Cannot find package 'pg' imported from a\nNode.js v20", "package `pg`"),
            ("./a: error while loading shared libraries: libz.so.1: cannot open", "`libz.so.1`"),
            ("/usr/bin/env: 'ruby': No such file or directory", "interpreter `ruby`"),
            ("TypeError: x\n    at new Error (a.js)\nNode.js v20", "after: TypeError: x"),
        ] {
            let said = super::of("exit-code", &Vec::from_iter(log.lines().map(String::from)));
            assert!(said.contains(expected), "{said}");
        }
    }
}

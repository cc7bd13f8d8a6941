//! Walls inside crates: whose fields are whose, which modules import each other in a circle, which
//! folder may use which (`layers`), and how much code can change all of a call (`stepper`).
//!
//! All are read off the text, and rely on rustfmt's indentation.

mod layers;
mod stepper;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Modules of `replica` whose fields every folder may read: what all parts share, and the plain
/// values that the crate takes and gives.
const OPEN_IN_REPLICA: &[&str] =
    &["values", "context", "config", "database", "hint", "lag", "stats"];

/// Modules that import each other in a circle, and why they may. A circle that is not listed here
/// is cut by moving what both sides need to a module of its own.
const CIRCLES: &[(&str, &[&str], &str)] = &[
    (
        "engine",
        &[
            "counting",
            "engine",
            "entering",
            "leases",
            "order",
            "quarantine",
            "reading",
            "sending",
            "site_inbox",
            "terminations",
            "turn",
            "turns",
            "work",
        ],
        "one type, `Engine`, whose methods have a file for each subject",
    ),
    (
        "host",
        &[
            "doubt",
            "engine_side",
            "host",
            "loads",
            "orders",
            "partitions",
            "pause",
            "progress",
            "tier",
        ],
        "one type, `Host`, and its two halves, whose methods have a file for each subject",
    ),
    (
        "node",
        &["admin", "event", "net", "offices"],
        "`Event` names what each task sends to the main loop, and the tasks send events",
    ),
    (
        "node-config",
        &[
            "check",
            "checked",
            "cores",
            "file",
            "offices",
            "reading",
            "resolved",
            "secrets",
            "sections",
            "site_file",
            "source",
        ],
        "a file holds its sections, and the check of a section reads the whole file",
    ),
    (
        "sim",
        &[
            "agenda",
            "database",
            "event",
            "faults",
            "invariants",
            "links",
            "operator",
            "outside",
            "process",
            "queue",
            "roles",
            "run",
            "scenario",
            "survey",
            "two_sites",
            "views",
            "wan",
            "watch",
            "world",
        ],
        "one world: what happens in one part is an event for the others",
    ),
    (
        "sip-message",
        &["grammar", "header", "host", "lenient", "method", "uri"],
        "so is the grammar of RFC 3261: a header holds a URI, and a URI may hold headers",
    ),
];

/// A file of a crate: the crate's name, the path below its folder, and the text without comments
/// and without tests.
struct Source<'a> {
    room: &'a str,
    path: String,
    code: String,
}

/// Findings over all Rust files of the project.
pub(super) fn check(files: &[(PathBuf, String)]) -> Vec<String> {
    let sources: Vec<Source<'_>> =
        files.iter().filter_map(|(path, text)| source(path, text)).collect();
    let mut findings = layers::check(&sources);
    findings.extend(stepper::check(&sources));
    findings.extend(open_fields(&sources));
    findings.extend(circles(&sources));
    findings
}

fn source<'a>(path: &'a Path, text: &str) -> Option<Source<'a>> {
    let inside = path.strip_prefix("crates").ok()?;
    let room = inside.components().next()?.as_os_str().to_str()?;
    let path = inside.strip_prefix(room).ok()?.to_str()?.to_owned();
    let is_test = path.split('/').any(|part| part == "tests" || part == "tests.rs");
    if !path.starts_with("src/") || is_test {
        return None;
    }
    let text = text.split("#[cfg(test)]\nmod tests {").next().unwrap_or_default();
    let code = text.lines().map(|line| line.split("//").next().unwrap_or_default());
    Some(Source { room, path, code: code.collect::<Vec<_>>().join("\n") })
}

/// The declaration of a function.
struct Function<'a> {
    /// The type whose `impl` block has it.
    of: Option<&'a str>,
    name: &'a str,
    /// Whether it is `pub` or `pub(crate)`.
    is_shared: bool,
    /// The text from its name to its body.
    signature: &'a str,
}

impl Source<'_> {
    fn functions(&self) -> Vec<Function<'_>> {
        let (mut all, mut of, mut at) = (Vec::new(), None, 0);
        for line in self.code.split_inclusive('\n') {
            if let Some(head) = line.strip_prefix("impl") {
                of = type_of(head.rsplit_once(" for ").map_or(head, |(_, of)| of));
            } else if line.starts_with('}') {
                of = None;
            } else if let Some((before, _)) = line.split_once("fn ")
                && before.split_whitespace().all(|it| it.starts_with("pub") || it == "const")
            {
                let rest = &self.code[at + before.len() + "fn ".len()..];
                let signature = rest.split('{').next().unwrap_or_default();
                let is_shared = before.contains("pub ") || before.contains("pub(crate)");
                all.push(Function { of, name: first_word(rest), is_shared, signature });
            }
            at += line.len();
        }
        all
    }
}

fn is_of_word(c: char) -> bool {
    c.is_alphanumeric() || c == '_'
}

fn first_word(text: &str) -> &str {
    text.split(|c| !is_of_word(c)).next().unwrap_or_default()
}

/// The name of the type in `<T> path::Type<T> {`.
fn type_of(text: &str) -> Option<&str> {
    let rest = if text.starts_with('<') { text.split_once("> ")?.1 } else { text.trim_start() };
    rest.split(['<', ' ']).next()?.rsplit("::").next().map(first_word)
}

/// Fields in `replica` that other folders can read.
fn open_fields(sources: &[Source<'_>]) -> Vec<String> {
    let closed = sources.iter().filter(|source| {
        source.room == "replica" && !OPEN_IN_REPLICA.contains(&module_of(&source.path))
    });
    closed
        .flat_map(|source| {
            // From a folder, `pub(super)` reaches no further than that folder.
            let is_in_folder = source.path.matches('/').count() > 1;
            source.code.lines().enumerate().filter_map(move |(number, line)| {
                let (reach, rest) = line.strip_prefix("    pub")?.split_once(' ')?;
                let is_open =
                    matches!(reach, "" | "(crate)") || (reach == "(super)" && !is_in_folder);
                let field = rest.split_once(':').filter(|_| is_open)?.0;
                let is_field = field.chars().all(|c| c.is_alphanumeric() || c == '_');
                let at = format!("crates/replica/{}:{}", source.path, number + 1);
                is_field.then(|| format!("{at}: the field `{field}` is open to other folders"))
            })
        })
        .collect()
}

/// Modules of a crate that reach each other by imports, those directly below its root.
fn circles(sources: &[Source<'_>]) -> Vec<String> {
    let mut rooms: BTreeMap<&str, BTreeMap<&str, BTreeSet<&str>>> = BTreeMap::new();
    for source in sources {
        let module = module_of(&source.path);
        let imports = imports(source);
        rooms.entry(source.room).or_default().entry(module).or_default().extend(imports);
    }
    let mut findings = Vec::new();
    for (room, imports) in &rooms {
        let mut seen = BTreeSet::new();
        for module in imports.keys().filter(|module| !["lib", "main"].contains(module)) {
            if seen.contains(module) {
                continue;
            }
            let circle = circle(imports, module);
            seen.extend(circle.iter().copied());
            let is_explained = CIRCLES.iter().any(|(of, modules, _)| {
                of == room && circle.iter().all(|module| modules.contains(module))
            });
            if circle.len() > 1 && !is_explained {
                let names = circle.into_iter().collect::<Vec<_>>().join(", ");
                findings.push(format!("crates/{room}: {names} import each other in a circle"));
            }
        }
    }
    findings
}

fn module_of(path: &str) -> &str {
    let below = path.trim_start_matches("src/");
    below.split('/').next().unwrap_or_default().trim_end_matches(".rs")
}

/// The modules below the crate's root that a file names.
fn imports<'a>(source: &'a Source<'_>) -> BTreeSet<&'a str> {
    let is_top = source.path.matches('/').count() == 1;
    let heads = if is_top { &["crate::", "super::"][..] } else { &["crate::"][..] };
    let mut found = BTreeSet::new();
    for head in heads {
        for (at, _) in source.code.match_indices(head) {
            let rest = &source.code[at + head.len()..];
            match rest.strip_prefix('{') {
                Some(list) => found.extend(first_names(list)),
                None => found.extend(first_names(rest).into_iter().take(1)),
            }
        }
    }
    found
}

/// The first name of each path in `a::b, c::{d, e}, f}`.
fn first_names(list: &str) -> Vec<&str> {
    let (mut names, mut depth, mut is_first) = (Vec::new(), 0, true);
    for (at, c) in list.char_indices() {
        match c {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ';' => break,
            ',' if depth == 0 => is_first = true,
            _ if is_first && (c.is_alphabetic() || c == '_') => {
                let is_end = |c: char| !c.is_alphanumeric() && c != '_';
                names.extend(list[at..].split(is_end).next());
                is_first = false;
            }
            _ => {}
        }
    }
    names
}

/// `module`, and those that it reaches and that reach it.
fn circle<'a>(
    imports: &BTreeMap<&'a str, BTreeSet<&'a str>>,
    module: &'a str,
) -> BTreeSet<&'a str> {
    let reached = |from: &'a str| {
        let (mut seen, mut todo) = (BTreeSet::new(), vec![from]);
        while let Some(next) = todo.pop() {
            let known = imports.get(next).into_iter().flatten().copied();
            todo.extend(known.filter(|other| imports.contains_key(other) && seen.insert(*other)));
        }
        seen
    };
    let back = reached(module).into_iter().filter(|other| reached(other).contains(module));
    back.chain([module]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let files = files.iter().map(|(path, text)| ((*path).into(), (*text).to_owned()));
        check(&files.collect::<Vec<_>>())
    }

    #[test]
    fn a_field_that_others_can_read_is_found() {
        let is_found = |path: &str, reach: &str| {
            let text = format!("struct Mark {{\n    {reach}since: u64,\n}}\n");
            let path = format!("crates/replica/src/{path}");
            let wanted = format!("{path}:2: the field `since` is open to other folders");
            found(&[(&path, &text)]) == [wanted]
        };
        for (path, wanted) in [
            ("outbound.rs", [true, true, true, false]),
            ("outbound/to_site.rs", [true, true, false, false]),
            ("values.rs", [false; 4]),
            ("tests/a.rs", [false; 4]),
        ] {
            let reaches = ["pub ", "pub(crate) ", "pub(super) ", ""];
            assert_eq!(reaches.map(|reach| is_found(path, reach)), wanted, "{path}");
        }
    }

    #[test]
    fn modules_in_a_circle_are_found() {
        let found = found(&[
            ("crates/edge/src/lib.rs", "mod a;\nuse crate::a::A;\n"),
            ("crates/edge/src/a.rs", "use crate::{d::D, b::{self, c}};\n"),
            ("crates/edge/src/b/e.rs", "// crate::d\nuse crate::c::C;\n"),
            ("crates/edge/src/c.rs", "use super::a::A;\n"),
            ("crates/edge/src/d.rs", "use super::d::{a, b};\n"),
        ]);
        assert_eq!(found, ["crates/edge: a, b, c import each other in a circle"]);
    }
}

//! Each way in which a lower folder can reach a higher one is found, and no other.

use super::*;

const ROOT: &str = "pub use high::{\n    a::{A, B as Other},\n};\npub use low::Low;\n";
const HIGH: &str =
    "use crate::low::Low;\nimpl crate::Low {\n    pub(crate) fn climb(&self) {}\n}\n";

/// The findings in a crate of three layers that has one more file.
fn found(path: &str, code: &str) -> Vec<String> {
    let files = [("lib.rs", ROOT), ("high.rs", HIGH), ("low.rs", "pub struct Low;"), (path, code)];
    let sources = files.map(|(path, code)| Source {
        room: "x",
        path: format!("src/{path}"),
        code: code.into(),
    });
    check_crate(&sources, "x", &["high", "low", "base"])
}

#[test]
fn a_finding_has_file_line_and_remedy() {
    assert_eq!(
        found("low/a.rs", "use crate::Low;\nuse crate::Other;\n"),
        ["crates/x/src/low/a.rs:2: `low` uses `Other` of the higher layer `high`: move what it \
          needs down, or return a value to a caller above"]
    );
}

#[test]
fn every_spelling_of_an_upward_use_is_found() {
    for (path, code) in [
        ("low/a.rs", "use crate::high::{A, B};"),
        ("low/a.rs", "use crate::{\n    base::{a, b},\n    high::{self},\n};"),
        ("low/a.rs", "f(crate::high::g(1, 2), 3);"),
        ("low/a.rs", "use crate::{Low, A};"),
        ("low/a.rs", "use crate::*;"),
        ("base.rs", "use super::low;"),
        ("low/a.rs", "use super::super::high::A;"),
        ("low/a/b.rs", "use super::{c, super::super::A};"),
        ("low/a.rs", "low.climb();"),
        ("low/a.rs", "all.for_each(Low::climb);"),
    ] {
        assert_eq!(found(path, code).len(), 1, "{path}: {code}");
    }
}

#[test]
fn what_only_looks_like_an_upward_use_passes() {
    for (path, code) in [
        ("high/a.rs", "use crate::{A, Low, base}; low.climb();"),
        ("low/a.rs", "use super::high;"),
        ("low/a/b.rs", "use super::super::high;"),
        ("low/a.rs", "use crate::base::{high, A};"),
        ("low/a.rs", "f(crate::Low, high, other_crate::high, low.climb);"),
        ("base.rs", "foreign.climb();"),
    ] {
        assert_eq!(found(path, code), [""; 0], "{path}: {code}");
    }
}

#[test]
fn a_module_beside_the_layers_is_found() {
    assert!(found("aside.rs", "")[0].contains("aside.rs:1: `aside` is in no layer"));
}

//! A package without code, which `cargo xtask try` selects beside the one that it tests.
//!
//! Cargo gives each library the features that the selected packages want, and builds it anew for
//! each such set. The manifest of this package wants all that any other wants, so every selection
//! shares one build. It has no library and no test, so cargo builds nothing for it.

fn main() {}

//! Counts the functions of `call` that are handed the whole `Stepper`, and so can change any part
//! of a call. Methods, free functions and the methods of wrappers count alike, so that moving a
//! function from one kind to another gains nothing.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::{Source, first_word, is_of_word, type_of};

/// Today's count. It may only fall.
const FUNCTIONS_MAX: usize = 250;

pub(super) fn check(sources: &[Source<'_>]) -> Option<String> {
    let sources: Vec<_> = sources.iter().filter(|source| source.room == "call").collect();
    judge(count(&sources), FUNCTIONS_MAX).filter(|_| !sources.is_empty())
}

fn judge(count: usize, max: usize) -> Option<String> {
    let remedy = match count.cmp(&max) {
        Ordering::Equal => return None,
        Ordering::Greater => "make one a method of the state that it changes",
        Ordering::Less => "lower FUNCTIONS_MAX in xtask/src/tidy/walls/stepper.rs",
    };
    Some(format!("crates/call: {count} functions take the whole `Stepper`, not {max}: {remedy}"))
}

fn count(sources: &[&Source<'_>]) -> usize {
    let structs = sources.iter().flat_map(|source| source.code.split("struct ").skip(1));
    let structs = structs.filter_map(|text| text.split('}').next()?.split(";\n").next());
    let mut whole = BTreeSet::from(["Stepper"]);
    while let Some(wrapper) = structs.clone().find(|text| {
        !whole.contains(first_word(text))
            && text.split(|c| !is_of_word(c)).any(|word| whole.contains(word))
    }) {
        whole.insert(first_word(wrapper));
    }
    let functions = sources.iter().flat_map(|source| source.functions());
    let taking = functions.filter(|function| {
        let changed = function.signature.split("mut ").skip(1).filter_map(type_of);
        changed.chain(function.of).any(|name| whole.contains(name))
    });
    taking.count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn methods_free_functions_and_wrappers_of_wrappers_count() {
        let wrappers =
            "struct B<'a>(&'a mut A<'a>);\nstruct A<'a> {\n    step: &'a mut Stepper,\n}";
        for (code, wanted) in [
            ("impl Stepper<'_> {\n    pub(crate) fn f(&mut self) {}\n}\nfn g() {}", 1),
            ("fn f(\n    step: &mut crate::Stepper<'_>,\n) {}", 1),
            ("impl<'a> A<'a> {\n    fn f(&mut self) {}\n}", 1),
            ("impl Trait for B<'_> {\n    fn f(&mut self) {}\n}", 1),
            ("impl Leg {\n    fn f(&mut self, step: &Stepper<'_>) {}\n}", 0),
        ] {
            let source =
                Source { room: "call", path: String::new(), code: format!("{wrappers}\n{code}") };
            assert_eq!(count(&[&source]), wanted, "{code}");
        }
    }

    #[test]
    fn the_count_cannot_rise_and_a_fall_is_kept() {
        assert_eq!(judge(7, 7), None);
        assert!(judge(8, 7).unwrap().contains("a method of the state"));
        assert!(judge(6, 7).unwrap().contains("lower FUNCTIONS_MAX"));
    }
}

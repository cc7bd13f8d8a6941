//! Chooses the tests of a form by [`lists`], and says why each other one is left out.

use super::{Form, lists};

/// The variable that names the folder of the torture messages.
pub(super) const CORPORA: &str = "REHOME_CORPORA";
/// The variable that names a [`Shard`].
pub(super) const SHARD: &str = "REHOME_SHARD";

/// One test of a test program.
pub(super) struct Case {
    /// The folder of its crate and its target, such as `xtask-wan`.
    pub(super) program: String,
    pub(super) name: String,
    pub(super) is_ignored: bool,
}

impl Case {
    /// Whether this entry of a list names the test.
    pub(super) fn is(&self, entry: &str) -> bool {
        match entry.strip_suffix('$') {
            Some(whole) => self.name == whole,
            None => self.name.starts_with(entry) || self.program == entry,
        }
    }

    fn find<'a>(&self, list: &[(&'a str, &'a str)]) -> Option<(&'a str, &'a str)> {
        list.iter().copied().find(|(entry, _)| self.is(entry))
    }

    /// The reason for which `form` leaves the test out, and the entry that says so. `is_set` tells
    /// whether the environment has a variable.
    pub(super) fn left_out(
        &self,
        form: Form,
        is_set: impl Fn(&str) -> bool,
    ) -> Option<(String, &'static str)> {
        if form == Form::Full {
            return None;
        }
        if let Some((entry, name)) = self.find(lists::PREREQUISITES).filter(|it| !is_set(it.1)) {
            return Some((format!("needs --full or {name}"), entry));
        }
        if let Some(entry) = lists::OF_CORPORA.iter().find(|it| self.is(it) && !is_set(CORPORA)) {
            return Some((format!("needs {CORPORA}"), entry));
        }
        if let Some((entry, _)) = self.find(lists::SIMULATED) {
            return Some(("simulated here, and real with --full".into(), entry));
        }
        if let Some((entry, _)) = self.find(lists::LONG) {
            return Some(("another test stands in, and it runs with --full".into(), entry));
        }
        let (entry, what) = self.find(lists::NOT_QUICK).filter(|_| form == Form::Quick)?;
        Some((format!("needs {what}"), entry))
    }
}

/// The part of the end-to-end tests that one of several machines runs.
pub(super) struct Shard {
    /// The number of this machine, from 1.
    number: usize,
    count: usize,
}

impl Shard {
    /// Reads `REHOME_SHARD`. Without that variable, the shard has all tests.
    pub(super) fn from_environment() -> Result<Self, String> {
        let text = std::env::var(SHARD).unwrap_or_else(|_| "1/1".into());
        Self::parse(&text).ok_or_else(|| format!("{SHARD} is `{text}`, and not a part like `2/6`"))
    }

    fn parse(text: &str) -> Option<Self> {
        let (number, count) = text.split_once('/')?;
        let number = number.parse().ok()?;
        let count = count.parse().ok()?;
        (1..=count).contains(&number).then_some(Self { number, count })
    }

    /// Deals the tests out in turn, because neighbours take similar times.
    pub(super) fn select<T>(&self, all: Vec<T>) -> Vec<T> {
        all.into_iter().skip(self.number - 1).step_by(self.count).collect()
    }
}

/// Where the lists and the tests of the whole workspace disagree.
pub(super) fn mistakes(all: &[Case]) -> Vec<String> {
    let placed = lists::FIRST.iter().chain(lists::LATE).chain(lists::LAST).map(|(entry, _)| *entry);
    let others = [lists::SIMULATED, lists::LONG, lists::PREREQUISITES, lists::NOT_QUICK].concat();
    let entries =
        placed.chain(others.iter().map(|it| it.0)).chain(lists::OF_CORPORA.iter().copied());
    let stale = entries.filter(|entry| !all.iter().any(|case| case.is(entry)));
    let mut mistakes: Vec<_> = stale.map(|entry| format!("`{entry}` names no test")).collect();
    for (moved, stays) in [lists::SIMULATED, lists::LONG].concat() {
        let runs = |case: &Case| case.is(stays) && case.left_out(Form::Short, |_| false).is_none();
        if !all.iter().any(runs) {
            mistakes.push(format!("the short form runs no `{stays}` in place of `{moved}`"));
        }
    }
    for case in all.iter().filter(|it| it.is_ignored != it.find(lists::PREREQUISITES).is_some()) {
        mistakes.push(format!("`{}` must be ignored and in PREREQUISITES, or neither", case.name));
    }
    mistakes.iter().map(|it| format!("crates/xtask/src/test/lists.rs: {it}")).collect()
}

#[cfg(test)]
mod tests;

//! The header lines of one message, in order (RFC 3261 section 7.3).
//!
//! A value never holds CR or LF: the parser undoes folding, and what is pushed has both replaced
//! by spaces. So no value can begin a header of its own when it is printed.

use bytes::{Bytes, BytesMut};

use super::HeaderName;
use super::parsed::{Parsed, Places};
use crate::grammar::{self, CommaSplit};

/// Lines that a usual message has at most; more cost one more allocation. They are as many as fit
/// into 1 KiB, because the fast paths of allocators end there.
const USUAL_LINES: usize = 1_024 / size_of::<Line>();

/// Ordered header lines. Cloning shares the bytes.
///
/// ```
/// use sip_message::{HeaderName, Headers};
/// let mut headers = Headers::default();
/// headers.push(HeaderName::Route, "<sip:p1.example.com;lr>, <sip:p2.example.com;lr>");
/// headers.push_front(HeaderName::Route, "<sip:p0.example.com;lr>");
/// assert_eq!(headers.get_all(&HeaderName::Route).count(), 2);
/// assert_eq!(headers.values(&HeaderName::Route).count(), 3);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Headers {
    lines: Vec<Line>,
    pub(super) parsed: Parsed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Line {
    name: HeaderName,
    value: Bytes,
}

impl Headers {
    pub(crate) fn with_usual_room() -> Self {
        Self { lines: Vec::with_capacity(USUAL_LINES), parsed: Parsed::default() }
    }

    /// Keeps where the parser has seen the branch and the tags.
    pub(crate) fn note(&mut self, places: Places) {
        self.parsed.places = places;
    }

    /// Adds a line whose value is known to hold no line end.
    fn push_checked(&mut self, name: HeaderName, value: Bytes) {
        self.parsed.forget(&name);
        self.push_unread(name, value);
    }

    /// The same for new headers, of which no value has been parsed and kept yet.
    #[inline(always)]
    pub(crate) fn push_unread(&mut self, name: HeaderName, value: Bytes) {
        self.lines.push(Line { name, value });
    }

    /// All lines, in order.
    pub fn iter(&self) -> impl Iterator<Item = (&HeaderName, &Bytes)> {
        self.lines.iter().map(|line| (&line.name, &line.value))
    }

    /// How many lines there are.
    pub fn len(&self) -> usize {
        self.lines.len()
    }

    /// Whether there are no lines.
    pub fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    /// The value of the first line of this name.
    #[inline]
    pub fn get(&self, name: &HeaderName) -> Option<&Bytes> {
        self.lines.iter().find(|line| line.name == *name).map(|line| &line.value)
    }

    /// The value of every line of this name; one line may hold several values.
    pub fn get_all<'a>(&'a self, name: &'a HeaderName) -> impl Iterator<Item = &'a Bytes> {
        self.lines.iter().filter(move |line| line.name == *name).map(|line| &line.value)
    }

    /// Every value of this name, with lines split at commas outside quotes and brackets.
    pub fn values<'a>(&'a self, name: &'a HeaderName) -> impl Iterator<Item = Bytes> + 'a {
        self.get_all(name).flat_map(|line| {
            CommaSplit::new(line).filter(|part| !part.is_empty()).map(|part| line.slice_ref(part))
        })
    }

    /// Whether there is a line of this name.
    pub fn contains(&self, name: &HeaderName) -> bool {
        self.get(name).is_some()
    }

    /// Adds a line at the end.
    pub fn push(&mut self, name: HeaderName, value: impl Into<Bytes>) {
        self.push_checked(name, one_line(value.into()));
    }

    /// Adds the lines of `others` at the end.
    pub fn append(&mut self, others: Headers) {
        others.lines.into_iter().for_each(|line| self.push_checked(line.name, line.value));
    }

    /// Adds a line before the first of its name, or before all when there is none.
    pub fn push_front(&mut self, name: HeaderName, value: impl Into<Bytes>) {
        let value = one_line(value.into());
        let at = self.lines.iter().position(|line| line.name == name).unwrap_or(0);
        self.parsed.forget(&name);
        self.lines.insert(at, Line { name, value });
    }

    /// Replaces all lines of this name by one, at the place of the first or at the end.
    pub fn set(&mut self, name: HeaderName, value: impl Into<Bytes>) {
        let value = one_line(value.into());
        self.parsed.forget(&name);
        match self.lines.iter().position(|line| line.name == name) {
            None => self.lines.push(Line { name, value }),
            Some(first) => {
                self.lines[first].value = value;
                let mut index = 0;
                self.lines.retain(|line| {
                    index += 1;
                    index <= first + 1 || line.name != name
                });
            }
        }
    }

    /// Removes every line of this name; returns how many there were.
    pub fn remove(&mut self, name: &HeaderName) -> usize {
        self.parsed.forget(name);
        let before = self.lines.len();
        self.lines.retain(|line| line.name != *name);
        before - self.lines.len()
    }

    /// Keeps the lines for which `keep` says so.
    pub fn retain(&mut self, mut keep: impl FnMut(&HeaderName, &Bytes) -> bool) {
        self.lines.retain(|line| {
            let is_kept = keep(&line.name, &line.value);
            if !is_kept {
                self.parsed.forget(&line.name);
            }
            is_kept
        });
    }

    /// Replaces the values for which `change` gives another one; whether there were any.
    pub(crate) fn rewrite(
        &mut self,
        change: impl Fn(&HeaderName, &Bytes) -> Option<Bytes>,
    ) -> bool {
        let mut is_changed = false;
        for line in &mut self.lines {
            if let Some(value) = change(&line.name, &line.value).filter(|new| *new != line.value) {
                self.parsed.forget(&line.name);
                line.value = value;
                is_changed = true;
            }
        }
        is_changed
    }

    /// Removes the topmost Via value; others on its line stay.
    pub fn pop_via(&mut self) {
        self.pop_value(&HeaderName::Via);
    }

    /// Puts `value` in the place of the first value of this name; others on its line stay.
    pub(super) fn replace_first(&mut self, name: HeaderName, value: Bytes) {
        match self.lines.iter_mut().find(|line| line.name == name) {
            Some(line) if grammar::top_level_comma(&line.value).is_none() => {
                self.parsed.forget(&name);
                line.value = one_line(value);
            }
            Some(_) | None => {
                self.pop_value(&name);
                self.push_front(name, value);
            }
        }
    }

    /// Removes the topmost Route value; others on its line stay.
    pub fn pop_route(&mut self) {
        self.pop_value(&HeaderName::Route);
    }

    fn pop_value(&mut self, name: &HeaderName) {
        let Some(at) = self.lines.iter().position(|line| line.name == *name) else {
            return;
        };
        self.parsed.forget(name);
        let value = &self.lines[at].value;
        let rest = grammar::top_level_comma(value)
            .map(|comma| value.slice_ref(grammar::trim(&value[comma + 1..])))
            .filter(|rest| !rest.is_empty());
        match rest {
            Some(rest) => self.lines[at].value = rest,
            None => {
                self.lines.remove(at);
            }
        }
    }
}

/// The value as it may stand on one line.
fn one_line(value: Bytes) -> Bytes {
    let trimmed = grammar::trim(&value);
    // Most values are as they should be; a slice would cost the sharing of their bytes.
    let value = if trimmed.len() == value.len() { value } else { value.slice_ref(trimmed) };
    if memchr::memchr2(b'\r', b'\n', &value).is_none() {
        return value;
    }
    let mut out = BytesMut::from(&value[..]);
    for byte in out.iter_mut() {
        if matches!(byte, b'\r' | b'\n') {
            *byte = b' ';
        }
    }
    let out = out.freeze();
    out.slice_ref(grammar::trim(&out))
}

#[cfg(test)]
mod tests;

//! Reads the file of `holidays=@FILE`, which is a calendar or a list of dates. The object gets the
//! days themselves, so no host needs the file.

mod calendar;
mod list;

use std::collections::BTreeSet;
use std::fmt;

/// What cannot be read in a file.
#[derive(Debug)]
pub(super) struct Unclear {
    line: usize,
    /// What is wrong, and its remedy.
    why: &'static str,
}

impl fmt::Display for Unclear {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.why)
    }
}

/// The holidays as a menu or a schedule has them.
pub(super) fn read(text: &str, this_year: i16) -> Result<BTreeSet<String>, Unclear> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let is_calendar = text.lines().any(|line| line.trim().eq_ignore_ascii_case("BEGIN:VCALENDAR"));
    let days = if is_calendar { calendar::read(&text, this_year)? } else { list::read(&text)? };
    if days.is_empty() {
        let why = if is_calendar {
            "the calendar has no event, or only past and cancelled ones"
        } else {
            "the file has no date: write one in each line"
        };
        return Err(Unclear { line: 1, why });
    }
    Ok(days.into_iter().collect())
}

/// A holiday of one day, or of several in a row.
fn span(first: impl fmt::Display, last: impl fmt::Display) -> String {
    let first = first.to_string();
    if first == last.to_string() { first } else { format!("{first}..{last}") }
}

#[cfg(test)]
mod tests;

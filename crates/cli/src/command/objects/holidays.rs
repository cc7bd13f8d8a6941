//! Reads the file of `holidays=@FILE`, which is a calendar or a list of dates. The object gets the
//! days themselves, so no host needs the file.

mod calendar;
mod list;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use jiff::ToSpan as _;
use jiff::civil::{Date, Weekday};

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

/// The holidays of a file, in the notation of menus and schedules. Each has the names of its events
/// in a calendar.
#[derive(Default)]
pub(super) struct Holidays(BTreeMap<String, BTreeSet<String>>);

impl Holidays {
    /// The values for the field `holidays`.
    pub(super) fn spans(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    /// Lists the holidays of the next twelve months, counts their days, and names the last one.
    pub(super) fn describe(&self, today: Date) -> Vec<String> {
        let end = today.saturating_add(1.year());
        let mut lines = Vec::new();
        let mut listed = BTreeSet::new();
        let mut closed_days = 0;
        let mut closed_weekdays = 0;
        for day in today.series(1.day()).take_while(|day| *day < end) {
            let holidays: Vec<_> = self.0.iter().filter(|(span, _)| covers(span, day)).collect();
            if holidays.is_empty() {
                continue;
            }
            closed_days += 1;
            if !matches!(day.weekday(), Weekday::Saturday | Weekday::Sunday) {
                closed_weekdays += 1;
            }
            for (span, names) in holidays {
                if listed.insert(span) {
                    let names: Vec<_> = names.iter().map(String::as_str).collect();
                    lines.push(format!("{span} {}", names.join("; ")).trim_end().into());
                }
            }
        }
        lines.push(format!(
            "closed days in the next 12 months: {closed_days}; from Monday to Friday: \
             {closed_weekdays}"
        ));
        if let Some(last) = self.spans().filter_map(last_date).max() {
            lines.push(format!("the last holiday with a year is {last}"));
        }
        lines
    }
}

/// Refuses a file that would close no day from today on.
pub(super) fn read(text: &str, today: Date) -> Result<Holidays, Unclear> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let is_calendar = text.lines().any(|line| line.trim().eq_ignore_ascii_case("BEGIN:VCALENDAR"));
    let holidays = if is_calendar {
        calendar::read(&text, today.year())?
    } else {
        Holidays(list::read(&text)?.into_iter().map(|span| (span, BTreeSet::new())).collect())
    };
    let is_past = |span: &str| last_date(span).is_some_and(|last| last < today);
    if holidays.spans().all(is_past) {
        let why = if is_calendar {
            "the calendar has no event, or only past and cancelled ones: export a current one"
        } else if holidays.0.is_empty() {
            "the file has no date: write one in each line"
        } else {
            "all dates in the file are past: add the coming holidays"
        };
        return Err(Unclear { line: 1, why });
    }
    Ok(holidays)
}

/// The first and the last day of a holiday.
fn ends(span: &str) -> (&str, &str) {
    span.split_once("..").unwrap_or((span, span))
}

/// The last day of a holiday, or `None` if it recurs every year.
fn last_date(span: &str) -> Option<Date> {
    ends(span).1.parse().ok()
}

/// Whether a holiday includes a day. Both notations of days sort as text.
fn covers(span: &str, day: Date) -> bool {
    let (first, last) = ends(span);
    let is_yearly = first.len() == "12-25".len();
    let day = day.strftime(if is_yearly { "%m-%d" } else { "%F" }).to_string();
    let day = day.as_str();
    if first <= last {
        first <= day && day <= last
    } else {
        // A yearly range such as 12-24..01-01 goes on into the next year.
        first <= day || day <= last
    }
}

/// A holiday of one day, or of several in a row.
fn span(first: impl fmt::Display, last: impl fmt::Display) -> String {
    let first = first.to_string();
    if first == last.to_string() { first } else { format!("{first}..{last}") }
}

#[cfg(test)]
mod tests;

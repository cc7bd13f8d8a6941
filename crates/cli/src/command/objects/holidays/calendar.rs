//! Reads holidays from iCalendar (RFC 5545): events of whole days, which may recur yearly.
//!
//! Deliberately absent: times of day, other rules, and exceptions. They are refused by their line.

use std::collections::BTreeMap;

use jiff::civil::{Date, Weekday};
use jiff::{Span, ToSpan as _};

use super::{Holidays, Unclear, span};

/// A rule like "the last Monday in May" is written out for so many years ahead.
const YEARS_AHEAD: i16 = 10;
const WEEKDAYS: [&str; 7] = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];
const NO_DAYS: &str = "this event is not of whole days: make it an all-day event, or delete it";
const NO_RULE: &str = "only a plain yearly recurrence is read: enter these days one by one";
const NO_END: &str = "the calendar is cut off or damaged here: export it again";

/// A content line without its parameters (§3.1). It is in capitals, except for an event's name.
struct Property {
    line: usize,
    name: String,
    value: String,
}

impl Property {
    fn unclear(&self, why: &'static str) -> Unclear {
        Unclear { line: self.line, why }
    }

    /// Outlook writes a whole day as local midnights.
    fn date(&self) -> Result<Date, Unclear> {
        let text = self.value.trim_end_matches("T000000");
        Date::strptime("%Y%m%d", text).map_err(|_| self.unclear(NO_DAYS))
    }
}

pub(super) fn read(text: &str, this_year: i16) -> Result<Holidays, Unclear> {
    let mut holidays = Holidays::default();
    // The components that have begun, each with its properties from its BEGIN on.
    let mut open: Vec<Vec<Property>> = Vec::new();
    for property in properties(text) {
        if property.name == "BEGIN" {
            open.push(vec![property]);
        } else if property.name == "END" {
            let ended = open.pop().filter(|component| component[0].value == property.value);
            let ended = ended.ok_or(property.unclear(NO_END))?;
            if property.value == "VEVENT" {
                let summary = ended.iter().find(|property| property.name == "SUMMARY");
                for span in days_of(&ended, this_year)? {
                    let names = holidays.0.entry(span).or_default();
                    names.extend(summary.map(|summary| summary.value.clone()));
                }
            }
        } else if let Some(component) = open.last_mut() {
            component.push(property);
        }
    }
    if !open.is_empty() {
        return Err(Unclear { line: text.lines().count(), why: NO_END });
    }
    Ok(holidays)
}

fn properties(text: &str) -> Vec<Property> {
    let mut unfolded: Vec<(usize, String)> = Vec::new();
    for (line, content) in (1..).zip(text.lines()) {
        match (content.strip_prefix([' ', '\t']), unfolded.last_mut()) {
            (Some(rest), Some((_, begun))) => begun.push_str(rest),
            _ => unfolded.push((line, content.into())),
        }
    }
    let mut all = Vec::new();
    for (line, content) in unfolded {
        let name = content.split([';', ':']).next().unwrap_or_default().trim().to_ascii_uppercase();
        let value = if name == "SUMMARY" {
            // §3.3.11: a backslash escapes commas and semicolons.
            content.split_once(':').map(|(_, text)| text.replace("\\,", ",").replace("\\;", ";"))
        } else {
            // A parameter may have a colon, but none of the other values that are read has one.
            content.rsplit_once(':').map(|(_, value)| value.to_ascii_uppercase())
        };
        if let Some(value) = value {
            all.push(Property { line, name, value: value.trim().into() });
        }
    }
    all
}

fn days_of(event: &[Property], this_year: i16) -> Result<Vec<String>, Unclear> {
    let get = |name: &str| event.iter().find(|property| property.name == name);
    if let Some(exception) =
        ["EXDATE", "EXRULE", "RDATE", "RECURRENCE-ID"].into_iter().find_map(get)
    {
        return Err(exception.unclear(NO_RULE));
    }
    if get("STATUS").is_some_and(|status| status.value == "CANCELLED") {
        return Ok(Vec::new());
    }
    let start = get("DTSTART").ok_or(event[0].unclear(NO_DAYS))?;
    let first = start.date()?;
    let end = match (get("DTEND"), get("DURATION")) {
        (Some(end), _) => Some(end.date()?),
        (None, Some(duration)) => end_after(first, &duration.value),
        (None, None) => Some(first),
    };
    let end = end.filter(|end| *end >= first).ok_or(start.unclear(NO_DAYS))?;
    // §3.6.1: the end is no day of the event. But many calendars repeat the start for one day.
    let last = end.saturating_sub(1.day()).max(first);
    let Some(rule) = get("RRULE") else { return Ok(vec![span(first, last)]) };
    yearly(&rule.value, first, last, this_year).ok_or(rule.unclear(NO_RULE))
}

fn end_after(first: Date, duration: &str) -> Option<Date> {
    let end = first.at(0, 0, 0, 0).checked_add(duration.parse::<Span>().ok()?).ok()?;
    (end == end.start_of_day()).then_some(end.date())
}

/// The days of an event that recurs on its date, or on a weekday of its month (§3.3.10).
fn yearly(rule: &str, first: Date, last: Date, this_year: i16) -> Option<Vec<String>> {
    let parts = rule.split_terminator(';').map(|part| part.split_once('='));
    let parts: BTreeMap<&str, &str> = parts.collect::<Option<_>>()?;
    let mut count = usize::MAX;
    let mut until = Date::MAX;
    let mut weekday = None;
    for (&name, &value) in &parts {
        match (name, value) {
            ("FREQ", "YEARLY") | ("INTERVAL", "1") | ("WKST", _) => {}
            ("BYMONTH", _) if value.parse() == Ok(first.month()) => {}
            ("BYMONTHDAY", _) if value.parse() == Ok(first.day()) => {}
            ("BYDAY", _) if parts.contains_key("BYMONTH") => weekday = Some(nth_weekday(value)?),
            ("COUNT", _) => count = value.parse().ok()?,
            ("UNTIL", _) => until = value.get(..8)?.parse().ok()?,
            _ => return None,
        }
    }
    let is_endless = count == usize::MAX && until == Date::MAX;
    if is_endless && weekday.is_none() && first.year() <= this_year {
        return Some(vec![span(first.strftime("%m-%d"), last.strftime("%m-%d"))]);
    }
    let day_in = |year| match weekday {
        Some((nth, weekday)) => {
            Date::new(year, first.month(), 1)?.nth_weekday_of_month(nth, weekday)
        }
        None => Date::new(year, first.month(), first.day()),
    };
    let mut days = Vec::new();
    for day in (first.year()..=this_year + YEARS_AHEAD).flat_map(day_in).take(count) {
        let its_last = day.saturating_add(last - first);
        if day <= until && its_last.year() >= this_year {
            days.push(span(day, its_last));
        }
    }
    Some(days)
}

/// Reads `4TH` or `-1MO`.
fn nth_weekday(text: &str) -> Option<(i8, Weekday)> {
    let mut weekdays = WEEKDAYS.into_iter().zip(Weekday::Monday.cycle_forward());
    weekdays.find_map(|(name, weekday)| Some((text.strip_suffix(name)?.parse().ok()?, weekday)))
}

//! Opening hours and holidays, by the clock on the wall in one time zone.

use std::ops::RangeInclusive;
use std::time::SystemTime;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use jiff::tz::TimeZone;

const DAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];
const DAY_MINUTES: i32 = 24 * 60;

/// When something is open.
#[derive(Clone, Debug)]
pub struct Hours {
    /// Where the clock hangs.
    pub zone: TimeZone,
    /// Without them it is open around the clock.
    pub open: Option<Vec<Opening>>,
    /// It is closed from midnight to midnight on these days.
    pub holidays: Vec<Holiday>,
}

/// It is always open.
impl Default for Hours {
    fn default() -> Self {
        Self { zone: TimeZone::UTC, open: None, holidays: Vec::new() }
    }
}

impl Hours {
    /// Whether it is open at this moment.
    #[must_use]
    pub fn is_open(&self, now: SystemTime) -> bool {
        let now = self.zone.to_datetime(Timestamp::try_from(now).unwrap_or_default());
        !self.holidays.iter().any(|holiday| holiday.has(now.date()))
            && self.open.as_ref().is_none_or(|open| open.iter().any(|opening| opening.has(now)))
    }
}

/// The same time on some days of the week.
#[derive(Clone, Debug)]
pub struct Opening {
    /// The minutes of the week at which it begins.
    begins: Vec<i32>,
    minutes: i32,
}

impl Opening {
    /// Reads a text like `mon-wed,fri 09:00-17:00`. An end before the beginning is on the next day.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.to_lowercase().replace('–', "-");
        let (days, times) = text.split_at(text.find(|c: char| c.is_ascii_digit())?);
        let (from, until) = times.split_once('-')?;
        let is_padded = until.trim().len() == "06:00".len();
        let (from, until) = (minute(from).filter(|from| *from < DAY_MINUTES)?, minute(until)?);
        // Whoever writes `9:00-5:00` means the afternoon, and must not get the night in silence.
        if from == until || until < from && !is_padded {
            return None;
        }
        let mut begins = Vec::new();
        for days in days.split(',') {
            let (first, last) = days.split_once('-').unwrap_or((days, days));
            let (first, last) = (day(first)?, day(last)?);
            let days = first..=first + (last - first).rem_euclid(7);
            begins.extend(days.map(|day| day * DAY_MINUTES + from));
        }
        Some(Self { begins, minutes: until - from + if until < from { DAY_MINUTES } else { 0 } })
    }

    fn has(&self, now: DateTime) -> bool {
        let [day, hour, minute] =
            [now.weekday().to_monday_zero_offset(), now.hour(), now.minute()].map(i32::from);
        let now = day * DAY_MINUTES + hour * 60 + minute;
        self.begins.iter().any(|begin| (now - begin).rem_euclid(7 * DAY_MINUTES) < self.minutes)
    }
}

fn day(text: &str) -> Option<i32> {
    let text = Some(text.trim()).filter(|text| text.len() >= 2)?;
    (0..).zip(DAYS).find_map(|(number, name)| name.starts_with(text).then_some(number))
}

fn minute(text: &str) -> Option<i32> {
    let (hour, minute) = text.trim().split_once(':').filter(|(_, minute)| minute.len() == 2)?;
    let (hour, minute) = (hour.parse::<u8>().ok()?, minute.parse::<u8>().ok()?);
    Some(i32::from(hour) * 60 + i32::from(minute)).filter(|all| minute < 60 && *all <= DAY_MINUTES)
}

/// One day or several in a row.
#[derive(Clone, Debug)]
pub enum Holiday {
    /// These dates.
    Once(RangeInclusive<Date>),
    /// From one month and day to another in every year, perhaps over New Year.
    Yearly((i8, i8), (i8, i8)),
}

impl Holiday {
    /// Reads `2027-03-26`, or `12-25` for every year, or two of a kind with `..` between them.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (first, last) = text.split_once("..").unwrap_or((text, text));
        let date = |year: &str, text: &str| {
            let text = format!("{year}{}", text.trim());
            text.parse::<Date>().ok().filter(|date| date.to_string() == text)
        };
        if let Some((first, last)) = date("", first).zip(date("", last)) {
            return (first <= last).then_some(Self::Once(first..=last));
        }
        // A leap year has every day that any year has.
        let (first, last) = (date("2000-", first)?, date("2000-", last)?);
        Some(Self::Yearly((first.month(), first.day()), (last.month(), last.day())))
    }

    fn has(&self, date: Date) -> bool {
        let day = &(date.month(), date.day());
        match self {
            Self::Once(dates) => dates.contains(&date),
            Self::Yearly(first, last) if first <= last => first <= day && day <= last,
            Self::Yearly(first, last) => first <= day || day <= last,
        }
    }
}

#[cfg(test)]
mod tests;

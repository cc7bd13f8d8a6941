//! Reads holidays from a file with one date in each line, perhaps beside its name.

use connector::sheet::is_digits;
use jiff::civil::Date;

use super::{Unclear, span};

const NO_DATE: &str = "write one date in each line, like 2027-03-26, 12-25 or 12-24..01-01";
const NO_ORDER: &str = "it is not clear whether day or month comes first: write it like 2027-03-26";
/// The words between the two ends of a range.
const UNTIL: [&str; 4] = ["-", "–", "to", "bis"];

/// How a date is read that ends with its year.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    DayFirst,
    MonthFirst,
}

pub(super) fn read(text: &str) -> Result<Vec<String>, Unclear> {
    let mut dates = Vec::new();
    for (line, content) in (1..).zip(text.lines()) {
        let content = content.split('#').next().unwrap_or_default();
        let words = content.split(|it: char| it.is_whitespace() || ",;|\"'".contains(it));
        let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
        let is_caption = dates.is_empty() && !words.iter().any(|word| may_name_day(word));
        if !words.is_empty() && !is_caption {
            dates.push((line, only_date(&words).ok_or(Unclear { line, why: NO_DATE })?));
        }
    }
    // A date like 25/12/2027 shows the order of the whole file.
    let mut orders = vec![Order::DayFirst, Order::MonthFirst];
    for &(line, date) in &dates {
        orders.retain(|order| holiday(date, *order).is_some());
        if orders.is_empty() {
            return Err(Unclear { line, why: NO_DATE });
        }
    }
    let mut days = Vec::new();
    for (line, date) in dates {
        let day = holiday(date, orders[0]);
        if orders.iter().any(|order| holiday(date, *order) != day) {
            return Err(Unclear { line, why: NO_ORDER });
        }
        days.extend(day);
    }
    Ok(days)
}

/// Whether a word has other digits than those of a year.
fn may_name_day(word: &str) -> bool {
    !matches!(word.chars().filter(|it| it.is_numeric()).count(), 0 | 4) || is_like_date(word)
}

fn is_like_date(word: &str) -> bool {
    let numbers = word.split(['-', '.', '/']).filter(|part| is_digits(part)).count();
    numbers > 1 || word.len() == "20270326".len() && is_digits(word)
}

/// The date of a line. Two dates may be a list or a range, and `24. - 26.12.2027` is a range.
fn only_date<'a>(words: &[&'a str]) -> Option<&'a str> {
    let at = words.iter().position(|word| is_like_date(word))?;
    let has_second = words[at + 1..].iter().any(|word| is_like_date(word));
    let ends_range =
        matches!(words[..at], [.., day, to] if UNTIL.contains(&to) && may_name_day(day));
    let begins_range =
        matches!(words[at..], [_, to, day, ..] if UNTIL.contains(&to) && is_digits(day));
    (!has_second && !ends_range && !begins_range).then_some(words[at].trim_end_matches(':'))
}

fn holiday(text: &str, order: Order) -> Option<String> {
    let (first, last) = text.split_once("..").unwrap_or((text, text));
    // A leap year has every day that any year has.
    let is_yearly = |text: &str| format!("2000-{text}").parse::<Date>().is_ok();
    if is_yearly(first) && is_yearly(last) {
        return Some(span(first, last));
    }
    let first = date(first, order)?;
    let last = date(last, order)?;
    (first <= last).then(|| span(first, last))
}

fn date(text: &str, order: Order) -> Option<Date> {
    let parts: Vec<&str> = text.split(['-', '.', '/']).collect();
    let [year, month, day] = match parts[..] {
        [compact] => return compact.parse().ok(),
        // A line like `2027-12-2` may have been cut off.
        [year, month, day] if year.len() == 4 && day.len() < month.len() && text.contains('-') => {
            return None;
        }
        [year, month, day] if year.len() == 4 => [year, month, day],
        [day, month, year] if order == Order::DayFirst || text.contains('.') => [year, month, day],
        [month, day, year] => [year, month, day],
        _ => return None,
    };
    if year.len() != 4 {
        return None;
    }
    Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?).ok()
}

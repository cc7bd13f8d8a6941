//! Undoes what a spreadsheet has done to the text of a cell, or says that it cannot be undone.

use connector::encoding::Charset;
use connector::sheet::{AS_TEXT, is_digits, is_grouped, unwrapped, whole};
use serde_json::{Map, Value};
use telephone::{Number, Plan};

use crate::users::rows::truth;

/// A row of so many digits is no extension.
const PUBLIC_DIGITS_MIN: usize = 7;

/// The fields of a user. That of an empty cell is null.
pub(super) fn fields(
    cells: &[(&str, String)],
    plan: Plan,
    charset: Charset,
) -> Result<Map<String, Value>, String> {
    let mut fields = Map::new();
    for (key, cell) in cells {
        if *key == "password" {
            charset.check_secret(cell).map_err(|why| format!("`{key}` {why}"))?;
        }
        let value = value(key, cell, plan).map_err(|why| format!("`{key}` {why}"))?;
        match (fields.entry(*key).or_insert(Value::Null), value) {
            (Value::Array(all), Value::Array(more)) => all.extend(more),
            (_, Value::Null) => {}
            (field, value) => *field = value,
        }
    }
    Ok(fields)
}

fn value(key: &str, cell: &str, plan: Plan) -> Result<Value, String> {
    let cell = unwrapped(telephone::trim(cell))?;
    let text = cell.strip_prefix('\'').unwrap_or(cell);
    let list = || text.split([',', ';', '\n']).map(telephone::trim).filter(|it| !it.is_empty());
    Ok(match key {
        _ if cell.is_empty() => Value::Null,
        "password" if cell.contains('\n') => {
            return Err("has several lines: close its quote".into());
        }
        "password" => cell.into(),
        "numbers" | "forward" if is_grouped(text) => {
            return Err(format!(
                "{text:?} may be one number or several: put a space after each comma"
            ));
        }
        "numbers" | "forward" if whole(text) != text => vec![number(whole(text), plan)?].into(),
        "numbers" | "forward" => list().map(|it| number(it, plan)).collect::<Result<_, _>>()?,
        "dial" if text == cell && has_lost_its_plus(whole(text)) => {
            return Err(format!("{text:?} may have lost its + or its 0: write +{text} or '{text}"));
        }
        "dial" => list().collect(),
        "name" | "login" if text.chars().any(|it| it.is_numeric() && !it.is_ascii()) => {
            return Err(format!("{text:?} has digits that no phone dials: type them as 0 to 9"));
        }
        "locked" | "record" if yes_or_no(whole(text))? => true.into(),
        "locked" | "record" => Value::Null,
        "calls_max" | "calls_per_minute" | "outside_minutes_per_day" | "ring_s" => {
            whole(text).parse::<u32>().map_err(|_| format!("{text:?} is no whole number"))?.into()
        }
        "ring" | "relay" => text.to_lowercase().into(),
        _ => whole(text).into(),
    })
}

/// A spreadsheet saves `true` and `false` in the language of its user.
pub(super) fn yes_or_no(text: &str) -> Result<bool, String> {
    match text.to_lowercase().as_str() {
        "t" | "y" | "wahr" | "vrai" | "verdadero" | "verdadeiro" | "vero" | "waar" => Ok(true),
        "f" | "n" | "falsch" | "faux" | "falso" | "onwaar" => Ok(false),
        _ => truth(text).ok_or_else(|| format!("{text:?} is neither yes nor no")),
    }
}

/// A spreadsheet saves the prefixes `+44` and `0044` as the number 44.
fn has_lost_its_plus(prefix: &str) -> bool {
    is_digits(prefix) && !prefix.starts_with('0')
}

/// A public number gets its `+`. The country tells where that or the trunk prefix was lost.
fn number(text: &str, plan: Plan) -> Result<String, String> {
    match Number::typed(text, plan) {
        Ok(number) if number.keys().len() < PUBLIC_DIGITS_MIN => Ok(number.keys().into()),
        Ok(number) if number.is_public() => Ok(number.canonical().into()),
        Ok(number) if is_digits(number.keys()) && !text.starts_with('0') => {
            Err(format!("{text:?} may have lost its + or its 0: {AS_TEXT} with +"))
        }
        Ok(_) | Err(_) => Ok(text.into()),
    }
}

//! Turns the values of TOML into those of JSON, so that the file is read as the objects are.

use serde_json::{Map, Number, Value};
use toml::de::{DeTable, DeValue};

/// The placeholder for a number that JSON cannot hold. No key accepts a float, and unlike a rounded
/// number the placeholder shows no digit of a secret that lacks its quotes.
const OUT_OF_RANGE: f64 = f64::MAX;

/// The message of an error, with words in place of [`OUT_OF_RANGE`], which the user never wrote.
pub(super) fn in_words_of_toml(error: &serde_json::Error) -> String {
    let stand_in = format!("floating point `{}`", Value::from(OUT_OF_RANGE));
    error.to_string().replace(&stand_in, "a number out of range")
}

pub(super) fn of_table(table: &DeTable<'_>) -> Value {
    let mut map = Map::new();
    for (key, value) in table {
        map.insert(key.get_ref().to_string(), of_value(value.get_ref()));
    }
    Value::Object(map)
}

fn of_value(value: &DeValue<'_>) -> Value {
    match value {
        DeValue::String(text) => text.as_ref().into(),
        DeValue::Boolean(flag) => (*flag).into(),
        DeValue::Integer(written) => {
            let number = i128::from_str_radix(written.as_str(), written.radix()).ok();
            number.and_then(Number::from_i128).map_or(OUT_OF_RANGE.into(), Value::Number)
        }
        DeValue::Float(written) => {
            let number = written.as_str().parse().ok().and_then(Number::from_f64);
            number.map_or(OUT_OF_RANGE.into(), Value::Number)
        }
        // A date takes the form from which `toml::Value` reads it back.
        DeValue::Datetime(date) => serde_json::to_value(date).expect("a date is a map with a text"),
        DeValue::Array(list) => list.iter().map(|item| of_value(item.get_ref())).collect(),
        DeValue::Table(table) => of_table(table),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_is_read_as_toml_reads_it() {
        let text = "numbers = [1_000, +7, -3, 0xff, 0o17, 0b11, 1_0.5, 1e3]\n\
                    days = [2027-03-26, 07:30:00]\n[[a.b]]\n'c d' = [true, \"\\u00e9\", {}]";
        let json = of_table(DeTable::parse(text).unwrap().get_ref());
        assert_eq!(serde_json::from_value::<toml::Table>(json).unwrap(), text.parse().unwrap());
    }

    #[test]
    fn a_number_beyond_json_is_refused_in_plain_words() {
        for text in ["nan", "-inf", "18446744073709551616"] {
            let json = of_value(DeValue::parse(text).unwrap().get_ref());
            let message = in_words_of_toml(&serde_json::from_value::<u64>(json).unwrap_err());
            assert_eq!(message, "invalid type: a number out of range, expected u64");
        }
    }
}

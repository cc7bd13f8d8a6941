//! Reads CSV as spreadsheets save it: any usual separator and encoding, and captions above the
//! names of the columns. The caller says which columns there are.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

/// The remedy for a cell that a spreadsheet has taken for a number.
pub const AS_TEXT: &str = "format the column as text, and type it again";
/// The names of rows that only add the others up, in lower case.
pub const SUM_ROWS: [&str; 3] = ["total", "sum", "summe"];
/// The names of the columns are looked for in so many rows.
const CAPTIONS_MAX: usize = 10;

/// The rows of a file.
#[derive(Debug, Default)]
pub struct Sheet<'a> {
    /// The line of each, and its cells by key.
    pub rows: Vec<(u64, Vec<(&'a str, String)>)>,
    /// The rows that cannot be read, each by its line.
    pub mistakes: Vec<(u64, String)>,
    /// The titles of the columns that are not read.
    pub ignored: Vec<String>,
}

impl<'a> Sheet<'a> {
    /// `keys_of` gives the key of each title, which it gets in lower case and with underscores.
    /// Only the keys in `repeated` may have several columns. `example` is a valid first line,
    /// and each file needs the first column of that.
    pub fn read(
        bytes: &[u8],
        keys_of: impl Fn(&[String]) -> Vec<Option<&'a str>>,
        repeated: &[&str],
        example: &str,
    ) -> Result<Self, String> {
        let text = decode(bytes)?.replace("\r\n", "\n").replace('\r', "\n");
        let needed = example.split(',').next().unwrap_or_default();
        let mut headers = Vec::new();
        for separator in *b"|\t;," {
            for (at, (_, titles)) in records(&text, separator).take(CAPTIONS_MAX).enumerate() {
                let keys = keys_of(&titles.iter().map(|title| plain(title)).collect::<Vec<_>>());
                headers.push((separator, at, keys, titles));
            }
        }
        let best = headers
            .into_iter()
            .filter(|(_, _, keys, _)| keys.iter().flatten().any(|key| *key == needed))
            .max_by_key(|(_, at, keys, _)| (keys.iter().flatten().count(), CAPTIONS_MAX - at));
        let (separator, at, keys, titles) = best.ok_or_else(|| {
            format!("no column is called `{needed}`: begin the file with a line like {example}")
        })?;
        let mut sheet = Self::default();
        for (index, (key, title)) in keys.iter().zip(&titles).enumerate() {
            match key {
                Some(key) if !repeated.contains(key) && keys[..index].contains(&Some(key)) => {
                    let first = keys.iter().position(|it| *it == Some(*key)).unwrap_or(index);
                    let other = &titles[first];
                    return Err(format!(
                        "two columns give `{key}`: of {other:?} and {title:?}, keep the one that \
                         has the values"
                    ));
                }
                None if !title.trim().is_empty() => sheet.ignored.push(title.trim().into()),
                _ => {}
            }
        }
        for (line, cells) in records(&text, separator).skip(at + 1) {
            let filled = cells.iter().rposition(|it| !it.trim().is_empty()).map_or(0, |at| at + 1);
            if filled > keys.len() {
                let why = "it has more cells than there are columns: put a list in double quotes";
                sheet.mistakes.push((line, why.into()));
            } else if filled > 0 && cells != titles {
                let cells = keys.iter().zip(cells).filter_map(|(key, cell)| Some(((*key)?, cell)));
                sheet.rows.push((line, cells.collect()));
            }
        }
        Ok(sheet)
    }
}

fn plain(title: &str) -> String {
    title.trim().trim_matches('"').to_lowercase().replace([' ', '-'], "_")
}

/// The text of a file that a spreadsheet or an editor has saved.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
    let guess: &Encoding = match bytes {
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, ..] => {
            return Err("this is a workbook: save it as CSV".into());
        }
        [_, 0, ..] => UTF_16LE,
        [0, _, ..] => UTF_16BE,
        _ if str::from_utf8(bytes).is_ok() => UTF_8,
        _ => WINDOWS_1252,
    };
    match guess.decode(bytes) {
        (text, _, false) => Ok(text),
        (_, used, true) => Err(format!("this is no valid {}: save it as CSV UTF-8", used.name())),
    }
}

/// Each record with its line.
fn records(text: &str, separator: u8) -> impl Iterator<Item = (u64, Vec<String>)> {
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true);
    builder.from_reader(text.as_bytes()).into_records().map(|record| {
        let record = record.expect("text in memory has no errors where records may differ");
        let at = record.position().expect("a reader gives the position");
        // The position is that of the empty lines before the record.
        let empty = text.bytes().skip(at.byte() as usize).take_while(|byte| *byte == b'\n').count();
        (at.line() + empty as u64, record.iter().map(String::from).collect())
    })
}

/// A cell without the formula `="..."`, which keeps it a text. This fails if digits were lost.
pub fn unwrapped(cell: &str) -> Result<&str, String> {
    let cell = cell.strip_prefix("=\"").and_then(|it| it.strip_suffix('"')).unwrap_or(cell);
    if is_formula_error(cell) {
        return Err(format!("is {cell}, the error of a formula: {AS_TEXT}"));
    }
    if is_scientific(cell) {
        return Err(format!("has lost digits to a notation like 4.93E+10: {AS_TEXT}"));
    }
    Ok(cell)
}

/// Whether a text has digits, and nothing else.
#[must_use]
pub fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// A spreadsheet takes a cell that begins with `=`, `+` or `-` for a formula, and saves its error.
fn is_formula_error(text: &str) -> bool {
    const ERRORS: &str = "#NAME? #VALUE! #REF! #DIV/0! #NUM! #NULL! #N/A #ERROR! #WERT! #BEZUG! \
                          #NOM? #VALEUR!";
    ERRORS.split(' ').any(|error| error == text) || text.strip_prefix("Err:").is_some_and(is_digits)
}

fn is_scientific(text: &str) -> bool {
    let parts = text.split_once("E+").or(text.split_once("e+"));
    parts.is_some_and(|(digits, power)| digits.split(['.', ',']).all(is_digits) && is_digits(power))
}

/// Whether a text could be one number with commas between its thousands.
#[must_use]
pub fn is_grouped(text: &str) -> bool {
    text.split_once(',').is_some_and(|(first, rest)| {
        is_digits(first)
            && first.len() <= 3
            && rest.split(',').all(|it| is_digits(it) && it.len() == 3)
    })
}

/// `101` for `101.0`.
#[must_use]
pub fn whole(text: &str) -> &str {
    let parts = text
        .split_once(['.', ','])
        .filter(|(it, zeros)| is_digits(it) && ["0", "00"].contains(zeros));
    parts.map_or(text, |(digits, _)| digits)
}

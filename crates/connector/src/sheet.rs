//! Reads CSV as spreadsheets save it: any usual separator and encoding, and captions above the
//! names of the columns. The caller says which columns there are.

use std::borrow::Cow;

use crate::encoding::{self, Charset, Unmarked};

/// The remedy for a cell that a spreadsheet has taken for a number.
pub const AS_TEXT: &str = "format the column as text, and type it again";
/// The names of rows that only add the others up, in lower case.
pub const SUM_ROWS: [&str; 3] = ["total", "sum", "summe"];
/// The names of the columns are looked for in so many rows.
const CAPTIONS_MAX: usize = 10;
const OPEN_QUOTE: &str = "a quote is never closed, so the file may be cut off: fetch the whole \
                          file, or close the quote";
const SHORT_LAST_ROW: &str = "the last row lacks cells and a line break, so the file may be cut \
                              off: fetch the whole file, or end the row with a line break";

/// The rows of a file.
#[derive(Debug, Default)]
pub struct Sheet<'a> {
    /// The line of each, and its cells by key.
    pub rows: Vec<(u64, Vec<(&'a str, String)>)>,
    /// The rows that cannot be read, each by its line.
    pub mistakes: Vec<(u64, String)>,
    /// The titles of the columns that are not read.
    pub ignored: Vec<String>,
    /// The line of the last row, and the cause with its remedy, if the file is evidently cut off.
    pub cut_off: Option<(u64, &'static str)>,
    /// The encoding in which the file was read.
    pub charset: Charset,
    /// Sentences for the user that say how the file was understood.
    pub notes: Vec<String>,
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
        let (text, charset) = decode(bytes)?;
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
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
        let mut sheet = Self { charset, ..Self::default() };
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
            let filled = filled_width(&cells);
            if filled > keys.len() {
                let why = "it has more cells than there are columns: put a list in double quotes";
                sheet.mistakes.push((line, why.into()));
            } else if filled > 0 && cells != titles {
                let cells = keys.iter().zip(cells).filter_map(|(key, cell)| Some(((*key)?, cell)));
                sheet.rows.push((line, cells.collect()));
            }
        }
        let columns: Vec<_> = keys.iter().flatten().copied().collect();
        let count = sheet.rows.len();
        sheet.notes.push(format!("rows: {count}; columns: {}", columns.join(", ")));
        sheet.notes.extend(charset.note());
        sheet.check_end(&text, separator, &titles);
        Ok(sheet)
    }

    /// Looks for signs that the file was cut off within its last row.
    fn check_end(&mut self, text: &str, separator: u8, titles: &[String]) {
        let Some((line, cells)) = records(text, separator).last() else { return };
        // Only within an open quote does a further line break become a part of the last cell.
        let extended = records(&format!("{text}\n"), separator).last();
        if extended.is_some_and(|(_, extended)| extended != cells) {
            self.cut_off = Some((line, OPEN_QUOTE));
        } else if !text.ends_with('\n') && filled_width(&cells) > 0 {
            if cells.len() < filled_width(titles) {
                self.cut_off = Some((line, SHORT_LAST_ROW));
            } else {
                // Many programs write no final line break, so this alone proves nothing.
                self.notes.push(format!(
                    "line {line} ends without a line break: check that its last cell is complete"
                ));
            }
        }
    }
}

/// The number of cells up to the last one that is not blank.
fn filled_width(cells: &[String]) -> usize {
    cells.iter().rposition(|cell| !cell.trim().is_empty()).map_or(0, |at| at + 1)
}

fn plain(title: &str) -> String {
    title.trim().trim_matches('"').to_lowercase().replace([' ', '-'], "_")
}

/// The text of a file that a spreadsheet or an editor has saved.
pub fn decode(bytes: &[u8]) -> Result<(Cow<'_, str>, Charset), String> {
    if matches!(bytes, [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, ..]) {
        return Err("this is a workbook: save it as CSV".into());
    }
    encoding::decode(bytes, Unmarked::Guess)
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

#[cfg(test)]
mod tests {
    use super::*;

    fn read(rows: &str) -> Sheet<'static> {
        let key = |title: &String| ["name", "dial", "forward"].into_iter().find(|it| it == title);
        let text = format!("name,dial,forward\n{rows}");
        Sheet::read(text.as_bytes(), |titles| titles.iter().map(key).collect(), &[], "name")
            .unwrap()
    }

    #[test]
    fn a_row_that_is_cut_before_its_last_cell_or_within_a_quote_is_found() {
        let row = r#"bob,"+49, +43","+4917012345678""#;
        for length in 1..row.len() {
            let cut = &row[..length];
            // A cut behind the last separator leaves a complete row with an empty cell.
            let expected = (cut != r#"bob,"+49, +43","#).then_some(3);
            let sheet = read(&format!("ann,,\n{cut}"));
            assert_eq!(sheet.cut_off.map(|(line, _)| line), expected, "{cut}");
        }
        assert_eq!(read("ann,\"+49\nbob,,\n").cut_off, Some((2, OPEN_QUOTE)));
    }

    #[test]
    fn a_complete_file_is_accepted_and_described() {
        for rows in ["ann\nbob\n", "ann,5\" disk,\nbob,,\"a\"\"\"", "ann,,\nbob,,\n,"] {
            let sheet = read(rows);
            assert_eq!(sheet.cut_off, None, "{rows}");
            assert_eq!(sheet.notes[0], "rows: 2; columns: name, dial, forward");
        }
        assert!(read("ann,,+49170").notes[1].starts_with("line 2 ends without a line break"));
    }
}

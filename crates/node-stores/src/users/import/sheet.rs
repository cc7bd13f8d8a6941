//! Reads CSV as spreadsheets save it: any usual separator and encoding, and captions above the
//! names of the columns.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

use crate::users::rows::COLUMNS;

/// The names of the columns are looked for in so many rows.
const CAPTIONS_MAX: usize = 10;
/// What other products call the keys of a user.
const SYNONYMS: [(&str, &[&str]); 4] = [
    ("name", &["user", "username", "user_name", "extension", "ext"]),
    ("numbers", &["number", "did", "phone_number"]),
    ("password", &["secret", "sip_password"]),
    ("login", &["auth_id", "authid", "login_name"]),
];

/// The rows of a file of users.
#[derive(Debug, Default)]
pub struct Sheet {
    /// The line of each, and its cells by key.
    pub(super) rows: Vec<(u64, Vec<(&'static str, String)>)>,
    pub(super) mistakes: Vec<(u64, String)>,
    /// The titles of the columns that are not read.
    pub ignored: Vec<String>,
}

impl Sheet {
    /// Fails if the file is no table of users at all.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let text = decode(bytes)?.replace("\r\n", "\n").replace('\r', "\n");
        let headers = b"|\t;,".iter().flat_map(|separator| {
            let first = records(&text, *separator).take(CAPTIONS_MAX).enumerate();
            first.map(move |(at, (_, titles))| (*separator, at, keys(&titles), titles))
        });
        let best = headers
            .filter(|(_, _, keys, _)| keys.contains(&Some("name")))
            .max_by_key(|(_, at, keys, _)| (keys.iter().flatten().count(), CAPTIONS_MAX - at));
        let (separator, at, keys, titles) = best.ok_or(
            "no column is called `name`: begin the file with a line like name,password,numbers",
        )?;
        let mut sheet = Self::default();
        for (index, (key, title)) in keys.iter().zip(&titles).enumerate() {
            match key {
                Some(key) if *key != "numbers" && keys[..index].contains(&Some(key)) => {
                    return Err(format!("two columns give `{key}`: rename or delete {title:?}"));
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

fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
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

/// Beside an extension or a user name, a column `name` is what the person is called.
fn keys(titles: &[String]) -> Vec<Option<&'static str>> {
    let plain =
        |title: &String| title.trim().trim_matches('"').to_lowercase().replace([' ', '-'], "_");
    let titles: Vec<String> = titles.iter().map(plain).collect();
    let has_other_name = titles.iter().any(|title| SYNONYMS[0].1.contains(&title.as_str()));
    let key = |title: &str| {
        let synonym = SYNONYMS.iter().find(|(_, all)| all.contains(&title)).map(|(key, _)| *key);
        let own = COLUMNS.split(", ").chain(["password"]).find(|key| *key == title);
        synonym.or(own.filter(|key| *key != "name" || !has_other_name))
    };
    titles.iter().map(|title| key(title)).collect()
}

//! Finds the columns of users in a spreadsheet, also under the names that other products give them.

use connector::encoding::Charset;

use super::exports;
use crate::users::rows::COLUMNS;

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
    /// The settings of another product that are not taken over, each with its line.
    pub lost: Vec<(u64, &'static str)>,
    /// Sentences for the user that say how the file was understood.
    pub notes: Vec<String>,
    pub(super) charset: Charset,
}

impl Sheet {
    /// Fails if the file is no table of users at all.
    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let connector::sheet::Sheet { rows, mut mistakes, ignored, cut_off, charset, notes } =
            connector::sheet::Sheet::read(bytes, keys, &["numbers"], "name,password,numbers")?;
        mistakes.extend(cut_off.map(|(line, why)| (line, why.into())));
        let mut sheet = Self { mistakes, ignored, notes, charset, ..Self::default() };
        for (line, cells) in rows {
            match exports::translate(cells) {
                Ok(row) => {
                    sheet.rows.push((line, row.cells));
                    sheet.lost.extend(row.lost.into_iter().map(|what| (line, what)));
                }
                Err(why) => sheet.mistakes.push((line, why)),
            }
        }
        Ok(sheet)
    }
}

/// Beside an extension or a user name, a column `name` is what the person is called.
fn keys(titles: &[String]) -> Vec<Option<&'static str>> {
    let has_other_name = titles.iter().any(|title| SYNONYMS[0].1.contains(&title.as_str()));
    let key = |title: &str| {
        let synonym = SYNONYMS.iter().find(|(_, all)| all.contains(&title)).map(|(key, _)| *key);
        let own = COLUMNS.split(", ").chain(["password"]).find(|key| *key == title);
        synonym.or(own.filter(|key| *key != "name" || !has_other_name))
    };
    let mut keys: Vec<_> = titles.iter().map(|title| key(title)).collect();
    exports::correct_keys(titles, &mut keys);
    keys
}

//! The columns that FreePBX, 3CX and FusionPBX export for an extension. A product is recognised by
//! its titles, because the same title means another thing in each of them.

use connector::sheet::{is_grouped, unwrapped, whole};

use super::cells::yes_or_no;

/// What is made of a column of another product.
#[derive(Clone, Copy)]
enum Meaning {
    /// The cell is the value of this key.
    Key(&'static str),
    /// The same, but an empty cell or a 0 stands for the product's default, and changes nothing.
    KeyIfSet(&'static str),
    /// Public numbers with colons between them.
    Dids,
    /// 0 if no voicemail is mailed to the address of the user.
    Mailing,
    /// Yes or no: the extension can be used.
    Enabled,
    /// Yes or no: the extension cannot be used.
    Disabled,
    /// Yes or no: a setting that is not taken over, and whose loss must be known.
    Lost(&'static str),
    /// What FreePBX is to do with the row: `add`, `edit` or `del`.
    Action,
    /// The column is not read, although a key of a user has its title.
    Misleading,
}

use Meaning::{Action, Dids, Disabled, Enabled, Key, KeyIfSet, Lost, Mailing, Misleading};

type Columns = &'static [(&'static str, Meaning)];

/// The `password` of FreePBX is that of hot desking, and its `dial` names a channel.
const FREEPBX: Columns = &[
    ("secret", Key("password")),
    ("ringtimer", KeyIfSet("ring_s")),
    ("voicemail_email", KeyIfSet("email")),
    ("findmefollow_enabled", Lost("Follow Me is not taken over: set `forward`")),
    ("password", Misleading),
    ("user", Misleading),
    ("username", Misleading),
    ("dial", Misleading),
    ("recording", Misleading),
    // The older module Bulk Extensions has these.
    ("action", Action),
    ("devinfo_secret", Key("password")),
    ("grplist", Lost("Follow Me is not taken over: set `forward`")),
    ("noanswer_dest", Lost("the forward is not taken over: set `forward`")),
];
const THREE_CX: Columns = &[
    ("number", Key("name")),
    ("authpassword", Key("password")),
    ("did", Dids),
    ("emailaddress", KeyIfSet("email")),
    ("vmemailoptions", Mailing),
    ("disableexternalcalls", Lost("the bar on outside calls is not taken over: set `dial`")),
];
/// FusionPBX exports any choice of its columns, so these count in every sheet.
const OF_ANY_SHEET: Columns = &[
    ("enabled", Enabled),
    ("disabled", Disabled),
    ("number_alias", KeyIfSet("numbers")),
    ("call_timeout", KeyIfSet("ring_s")),
    ("forward_all_enabled", Lost("the forward of all calls is not taken over")),
    ("forward_no_answer_enabled", Lost("the forward is not taken over: set `forward`")),
];

/// Corrects the keys that the titles have in a plain sheet. A column that [`translate`] has to
/// read gets its title as its key.
pub(super) fn correct_keys(titles: &[String], keys: &mut [Option<&'static str>]) {
    let is_same = |title: &str, known: &str| title.replace('_', "") == known.replace('_', "");
    let has = |known: &str| titles.iter().any(|title| is_same(title, known));
    let has_name = keys.contains(&Some("name"));
    let is_bulk_handler = has("secret") && (has("tech") || has("devicetype"));
    let of_product = if has("extension") && (is_bulk_handler || has("devinfo_secret")) {
        FREEPBX
    } else if !has_name && has("number") && (has("authpassword") || has("firstname")) {
        THREE_CX
    } else {
        &[]
    };
    for (title, key) in titles.iter().zip(keys) {
        match of_product.iter().chain(OF_ANY_SHEET).find(|(known, _)| is_same(title, known)) {
            Some((_, Key(own))) => *key = Some(own),
            Some((_, Misleading)) => *key = None,
            Some((known, _)) => *key = Some(known),
            None => {}
        }
    }
}

/// A row with the keys of a user.
#[derive(Default)]
pub(super) struct Translated {
    pub(super) cells: Vec<(&'static str, String)>,
    /// What the row says, and Rehome will not do.
    pub(super) lost: Vec<&'static str>,
}

/// An extension that is turned off becomes a locked user, and its password is not taken over.
pub(super) fn translate(cells: Vec<(&'static str, String)>) -> Result<Translated, String> {
    let mut row = Translated::default();
    let mut is_off = false;
    let mut is_mailed = true;
    let mut is_export = false;
    for (title, cell) in cells {
        let mut columns = [FREEPBX, THREE_CX, OF_ANY_SHEET].into_iter().flatten();
        let meaning = columns.find(|(known, _)| *known == title).map(|(_, meaning)| *meaning);
        let about = |why| format!("`{title}` {why}");
        is_export |= !matches!(meaning, Some(Key(_) | Misleading) | None);
        match meaning {
            Some(Key(_) | Misleading) | None => row.cells.push((title, cell)),
            Some(KeyIfSet(key)) => {
                if !["", "0"].contains(&bare(&cell).map_err(about)?) {
                    row.cells.push((key, ungrouped(&cell)));
                }
            }
            Some(Dids) if cell.contains('*') => {
                return Err(about(format!("{cell:?} is a pattern: write the whole number")));
            }
            Some(Dids) => row.cells.push(("numbers", ungrouped(&cell).replace(':', "; "))),
            Some(Action) if !["", "add", "edit"].contains(&cell.trim().to_lowercase().as_str()) => {
                return Err(about("is neither `add` nor `edit`: delete the line".into()));
            }
            Some(Action) => {}
            Some(Mailing) => is_mailed = bare(&cell).map_err(about)? != "0",
            Some(Enabled) => is_off |= !is_yes(&cell).map_err(about)?,
            Some(Disabled) => is_off |= is_yes(&cell).map_err(about)?,
            Some(Lost(what)) => {
                if is_yes(&cell) != Ok(false) {
                    row.lost.push(what);
                }
            }
        }
    }
    if is_export && let Some((_, name)) = row.cells.iter_mut().find(|(key, _)| *key == "name") {
        *name = ungrouped(name);
    }
    if !is_mailed {
        row.cells.retain(|(key, _)| *key != "email");
    }
    if is_off {
        // Another login name would need the password.
        row.cells.retain(|(key, _)| !["password", "login", "locked"].contains(key));
        row.cells.push(("locked", "yes".into()));
    }
    Ok(row)
}

/// `6200` for `6.200`. These products have one number in a cell, so it cannot be a list or a name.
fn ungrouped(cell: &str) -> String {
    let is_separator = |it: char| it == '.' || it.is_whitespace();
    let with_commas = telephone::trim(cell).replace(is_separator, ",");
    if is_grouped(&with_commas) { with_commas.replace(',', "") } else { cell.into() }
}

/// The text of a cell without what a spreadsheet has put around it.
fn bare(cell: &str) -> Result<&str, String> {
    Ok(whole(unwrapped(telephone::trim(cell))?.trim_start_matches('\'')))
}

/// PHP writes the value false as an empty cell.
fn is_yes(cell: &str) -> Result<bool, String> {
    let text = bare(cell)?;
    if text.is_empty() { Ok(false) } else { yes_or_no(text) }
}

//! `[[route_table]]`: the trunks for each prefix, from a CSV file. It knows no prices.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use applications::b2bua::PrefixTable;
use connector::sheet::{self, AS_TEXT, SUM_ROWS, Sheet};
use serde::Deserialize;
use servlet::container::ListedTrunk;
use telephone::{Number, Plan};

use super::trunk_lists::{Flaw, flaw_of};
use crate::Resolved;
use crate::check::Findings;
use crate::source::applied::digest;

/// A larger file could not travel between the hosts of a deployment.
const FILE_BYTES_MAX: u64 = 8 << 20;
/// So many wrong rows are told.
const FLAWS_MAX: usize = 10;
/// The digits of the longest number (E.164).
const DIGITS_MAX: usize = 15;
const HEADER: &str = "prefix,trunks";

/// The tables that are in use, by their digests. Each change of the configuration reads that
/// several times, and should not parse the same rows again.
static PARSED: Mutex<BTreeMap<String, Weak<PrefixTable>>> = Mutex::new(BTreeMap::new());

/// `[[route_table]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RouteTable {
    /// What `table` of a route calls it.
    pub name: String,
    /// A CSV file of up to 8 MiB with the columns `prefix` and `trunks`, and rows such as
    /// `+49170,one two`. A prefix begins with its country code, and the longest one counts.
    pub prefixes_file: PathBuf,
    /// What the file holds.
    #[serde(skip)]
    pub(crate) prefixes: Arc<PrefixTable>,
    /// The digest of the file, by which a change is noticed and engines are compared.
    #[serde(skip)]
    pub(crate) digest: String,
}

impl Resolved {
    pub(crate) fn route_table_named(&self, name: &str) -> Option<&RouteTable> {
        self.route_table.iter().find(|table| table.name == name)
    }
}

/// Reads the files of all tables.
pub(crate) fn read(config: &mut Resolved, findings: &mut Findings<'_>) {
    if !config.role.has_engine() {
        return;
    }
    let plan = config.plan;
    let mut names = Vec::new();
    for (index, table) in config.route_table.iter_mut().enumerate() {
        let index = index.to_string();
        let path = |key| ["route_table", index.as_str(), key];
        if names.contains(&table.name) {
            let what = format!("two route tables are called `{}`", table.name);
            findings.mistake(&path("name"), what, "give each a name of its own");
        }
        names.push(table.name.clone());
        if !plan.has_country() {
            let what = "national numbers cannot be looked up without a country".into();
            let remedy = "add a line like `country = \"DE\"` at the top of the file";
            findings.mistake(&path("name"), what, remedy);
        }
        for Flaw { what, remedy } in table.read_file(plan).err().unwrap_or_default() {
            let what = format!("{}: {what}", table.prefixes_file.display());
            findings.mistake(&path("prefixes_file"), what, remedy);
        }
    }
}

impl RouteTable {
    fn read_file(&mut self, plan: Plan) -> Result<(), Vec<Flaw>> {
        let mut bytes = Vec::new();
        let file = File::open(&self.prefixes_file);
        if let Err(error) = file.and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes))
        {
            let remedy = "name a file that this user can read";
            return Err(vec![Flaw { what: error.to_string(), remedy }]);
        }
        if bytes.len() as u64 > FILE_BYTES_MAX {
            let remedy = "keep only the columns `prefix` and `trunks`";
            return Err(vec![Flaw { what: "it has more than 8 MiB".into(), remedy }]);
        }
        self.digest = digest(&String::from_utf8_lossy(&bytes));
        let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
        self.prefixes = match parsed.get(&self.digest).and_then(Weak::upgrade) {
            Some(known) => known,
            None => Arc::new(parse(&bytes, plan)?),
        };
        parsed.retain(|_, table| table.strong_count() > 0);
        parsed.insert(self.digest.clone(), Arc::downgrade(&self.prefixes));
        Ok(())
    }
}

/// The key of a column. The trunks may stand in several, such as `Trunk 1` and `Trunk 2`.
fn key_of(title: &str) -> Option<&'static str> {
    match title.trim_end_matches(|letter: char| letter.is_ascii_digit() || letter == '_') {
        "prefix" => Some("prefix"),
        "trunk" | "trunks" => Some("trunks"),
        _ => None,
    }
}

fn parse(bytes: &[u8], plan: Plan) -> Result<PrefixTable, Vec<Flaw>> {
    let remedy = "write the line `prefix,trunks`, and below it rows like `+49170,one two`";
    let keys_of = |titles: &[String]| titles.iter().map(|title| key_of(title)).collect();
    let sheet = Sheet::read(bytes, keys_of, &["trunks"], HEADER);
    let sheet = sheet.map_err(|what| vec![Flaw { what, remedy }])?;
    let unread = sheet.mistakes.into_iter();
    let mut flaws: Vec<_> = unread.map(|(line, what)| (line, Flaw { what, remedy })).collect();
    let mut rows = Rows { plan, table: PrefixTable::default(), lists: BTreeMap::new() };
    for (line, cells) in &sheet.rows {
        let text_of = |key| {
            let texts = cells.iter().filter(|(column, _)| *column == key);
            texts.map(|(_, text)| text.trim()).collect::<Vec<_>>().join(" ")
        };
        if let Err(flaw) = rows.add(&text_of("prefix"), text_of("trunks")) {
            flaws.push((*line, flaw));
        }
    }
    if !flaws.is_empty() {
        let placed =
            |(line, Flaw { what, remedy })| Flaw { what: format!("line {line}: {what}"), remedy };
        return Err(flaws.into_iter().take(FLAWS_MAX).map(placed).collect());
    }
    if rows.lists.is_empty() {
        return Err(vec![Flaw { what: "it has no rows".into(), remedy }]);
    }
    Ok(rows.table)
}

/// The rows that have been read.
struct Rows {
    plan: Plan,
    table: PrefixTable,
    /// Each list by its text, since thousands of prefixes share one.
    lists: BTreeMap<String, Arc<[ListedTrunk]>>,
}

impl Rows {
    fn add(&mut self, prefix: &str, trunks: String) -> Result<(), Flaw> {
        let is_remark = prefix.is_empty() && trunks.trim().is_empty() || prefix.starts_with('#');
        if is_remark || SUM_ROWS.iter().any(|word| prefix.eq_ignore_ascii_case(word)) {
            return Ok(());
        }
        let prefix = read_prefix(prefix, self.plan)?;
        let list = match self.lists.get(&trunks) {
            Some(known) => known.clone(),
            None => read_list(&trunks)?.into(),
        };
        self.lists.insert(trunks, list.clone());
        if self.table.insert(prefix.clone(), list.clone()).is_some_and(|earlier| earlier != list) {
            let what = format!("an earlier row has other trunks for {prefix}");
            return Err(Flaw { what, remedy: "list all trunks of a prefix in one row" });
        }
        Ok(())
    }
}

/// Rate decks leave the `+` out, and spreadsheets drop it. They would drop the 0 of a national
/// prefix too, which would then be that of another country: so none is taken.
fn read_prefix(cell: &str, plan: Plan) -> Result<String, Flaw> {
    let Ok(text) = sheet::unwrapped(cell) else {
        return Err(Flaw { what: format!("{cell:?} has lost digits"), remedy: AS_TEXT });
    };
    let text = sheet::whole(text.trim_start_matches('\''));
    let text = if sheet::is_grouped(text) { text.replace(',', "") } else { text.into() };
    let number = Number::prefix(&text, plan);
    let keys = number.as_ref().map(Number::keys).unwrap_or_default();
    let digits = keys.strip_prefix('+').or(keys.strip_prefix("00")).unwrap_or(keys);
    if !sheet::is_digits(digits) || digits.starts_with('0') || digits.len() > DIGITS_MAX {
        let what = format!("{cell:.40?} is no prefix with a country code");
        return Err(Flaw { what, remedy: "write one prefix in each row, like +49170 or 49170" });
    }
    Ok(format!("+{digits}"))
}

/// Reads `one two`, or `one:2 two:1`.
fn read_list(cell: &str) -> Result<Vec<ListedTrunk>, Flaw> {
    let is_separator = |letter: char| letter.is_whitespace() || ",;|".contains(letter);
    let is_of_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let mut list = Vec::new();
    for word in cell.split(is_separator).filter(|word| !word.is_empty()) {
        let mut parts = word.splitn(2, ':');
        let name = parts.next().filter(|name| !name.is_empty() && name.bytes().all(is_of_name));
        let weight = parts.next().map(str::parse).transpose();
        let Some((name, weight)) = name.zip(weight.ok()) else {
            let remedy = "write names like `one two`, or with weights like `one:2 two:1`";
            return Err(Flaw { what: format!("{word:.40?} is no trunk"), remedy });
        };
        list.push(ListedTrunk { name: name.into(), weight });
    }
    flaw_of(&list).map_or(Ok(list), Err)
}

#[cfg(test)]
mod tests;

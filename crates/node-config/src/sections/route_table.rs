//! `[[route_table]]`: the trunks for each prefix, from a CSV file. It knows no prices.

mod country_codes;
mod prefixes;

use std::collections::BTreeMap;
use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use applications::b2bua::PrefixTable;
use connector::encoding::Charset;
use connector::sheet::{SUM_ROWS, Sheet};
use serde::Deserialize;
use servlet::container::ListedTrunk;
use telephone::Plan;

use super::trunk_lists::{Flaw, flaw_of};
use crate::Resolved;
use crate::check::Findings;
use crate::source::applied::digest;
use country_codes::CountryCodes;

/// A larger file could not travel between the hosts of a deployment.
const FILE_BYTES_MAX: u64 = 8 << 20;
/// So many wrong rows are told.
const FLAWS_MAX: usize = 10;
const HEADER: &str = "prefix,trunks";
/// What carriers call the column of prefixes, without underscores.
const TITLES_IN_DECKS: [&str; 12] = [
    "code",
    "codes",
    "destinationcode",
    "destinationprefix",
    "destinationprefixes",
    "dialcode",
    "dialcodes",
    "dialingcode",
    "diallingcode",
    "dialprefix",
    "prefix",
    "prefixes",
];

/// The tables that are in use, by their digests and country codes. Each change of the
/// configuration reads them several times, and should not parse the same rows again.
static PARSED: Mutex<BTreeMap<String, Parsed>> = Mutex::new(BTreeMap::new());

struct Parsed {
    table: Weak<PrefixTable>,
    remarks: Remarks,
}

/// What there is to say about a file that could be read.
#[derive(Clone, Default)]
struct Remarks {
    /// How the file was understood.
    summary: String,
    warnings: Vec<String>,
    /// The reasons for which `rehome check` refuses the file. A server still starts with it.
    flaws: Vec<Flaw>,
}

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
    /// The file is the rate deck of this trunk, and names no trunks itself.
    trunk: Option<String>,
    /// What the file holds.
    #[serde(skip)]
    pub(crate) prefixes: Arc<PrefixTable>,
    /// The digest of the file, by which a change is noticed and engines are compared.
    #[serde(skip)]
    pub(crate) digest: String,
    /// How the file was understood, for `rehome check`.
    #[serde(skip)]
    pub summary: String,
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
        let outcome = table.read_file(plan);
        let file = table.prefixes_file.display();
        match outcome {
            Ok(Remarks { summary, warnings, flaws }) => {
                table.summary = summary;
                for Flaw { what, remedy } in flaws {
                    findings.flaw(&path("prefixes_file"), format!("{file}: {what}"), remedy);
                }
                for what in warnings {
                    findings.warning(&path("prefixes_file"), &format!("{file}: {what}"));
                }
            }
            Err(flaws) => {
                for Flaw { what, remedy } in flaws {
                    findings.mistake(&path("prefixes_file"), format!("{file}: {what}"), remedy);
                }
            }
        }
    }
}

impl RouteTable {
    fn read_file(&mut self, plan: Plan) -> Result<Remarks, Vec<Flaw>> {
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
        if let Some(trunk) = &self.trunk {
            self.digest = digest(&format!("{} {trunk}", self.digest));
        }
        // The country decides whether the prefixes seem to lack its code.
        let key = format!("{} {}", self.digest, plan.code());
        let mut parsed = PARSED.lock().unwrap_or_else(PoisonError::into_inner);
        parsed.retain(|_, known| known.table.strong_count() > 0);
        if let Some(known) = parsed.get(&key)
            && let Some(table) = known.table.upgrade()
        {
            self.prefixes = table;
            return Ok(known.remarks.clone());
        }
        let Rows { table, remarks, .. } = parse(&bytes, self.trunk.as_deref(), plan)?;
        self.prefixes = Arc::new(table);
        let known = Parsed { table: Arc::downgrade(&self.prefixes), remarks: remarks.clone() };
        parsed.insert(key, known);
        Ok(remarks)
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

/// The key of a column of a rate deck.
fn key_in_deck(title: &str) -> Option<&'static str> {
    match title.replace('_', "").as_str() {
        "countrycode" => Some("country"),
        title if TITLES_IN_DECKS.contains(&title) => Some("prefix"),
        _ => Some("other"),
    }
}

/// Whether a cell labels a row of sums. The sum of the prefixes would pass for a prefix itself.
fn is_sum(cell: &str) -> bool {
    SUM_ROWS.iter().any(|word| cell.trim().eq_ignore_ascii_case(word))
}

/// Reads a table, or with `trunk` a rate deck.
fn parse(bytes: &[u8], trunk: Option<&str>, plan: Plan) -> Result<Rows, Vec<Flaw>> {
    let remedy = match trunk {
        Some(_) => "call the one column that has whole prefixes, with country codes, `prefix`",
        None => {
            "write the line `prefix,trunks`, and below it rows like `+49170,one two`; for a \
                 carrier's rate deck, name its `trunk` in [[route_table]]"
        }
    };
    let key = if trunk.is_some() { key_in_deck } else { key_of };
    let keys_of = |titles: &[String]| titles.iter().map(|title| key(title)).collect();
    let header = if trunk.is_some() { "prefix,rate" } else { HEADER };
    let sheet = Sheet::read(bytes, keys_of, &["trunks", "other"], header);
    let sheet = sheet.map_err(|what| vec![Flaw { what, remedy }])?;
    let unread = sheet.mistakes.into_iter();
    let mut flaws: Vec<_> = unread.map(|(line, what)| (line, Flaw { what, remedy })).collect();
    let mut rows = Rows { plan, ..Rows::default() };
    let cut_line = match &sheet.rows[..] {
        [.., (_, before), (line, last)] if last.len() < before.len() => Some(*line),
        _ => None,
    };
    for (line, cells) in &sheet.rows {
        let text_of = |key| {
            let texts = cells.iter().filter(|(column, _)| *column == key);
            texts.map(|(_, text)| text.trim()).collect::<Vec<_>>().join(" ")
        };
        let cell = text_of("prefix");
        let trunks = text_of("trunks");
        let country = text_of("country");
        let is_remark = [&cell, &trunks, &country].iter().all(|text| text.trim().is_empty())
            || cell.starts_with('#');
        if is_remark || is_sum(&cell) || cells.first().is_some_and(|(_, text)| is_sum(text)) {
            continue;
        }
        if let Some((_, why)) = sheet.cut_off.filter(|(cut_line, _)| cut_line == line) {
            let what = format!("line {line}: {why}");
            rows.remarks.flaws.push(Flaw { what, remedy: "use a complete file" });
        }
        let added = match trunk {
            Some(_) if cut_line == Some(*line) => Err(Flaw {
                what: "the last row lacks cells, so its prefix may be cut off".into(),
                remedy: "fetch the whole file, or complete the row",
            }),
            Some(trunk) => rows.add_of_deck(*line, &cell, &country, trunk),
            None => rows.add_of_table(*line, &cell, trunks),
        };
        if let Err(flaw) = added {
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
    rows.finish(sheet.charset);
    Ok(rows)
}

/// The rows that have been read.
#[derive(Default)]
struct Rows {
    plan: Plan,
    table: PrefixTable,
    /// Each list by its text, since thousands of prefixes share one.
    lists: BTreeMap<String, Arc<[ListedTrunk]>>,
    country_codes: CountryCodes,
    remarks: Remarks,
}

impl Rows {
    /// Judges and describes the file as a whole.
    fn finish(&mut self, charset: Charset) {
        self.remarks.flaws.extend(self.country_codes.flaw(self.plan));
        self.remarks.summary = self.country_codes.summary();
        if let Some(note) = charset.note() {
            self.remarks.summary += &format!("; {note}");
        }
    }

    fn add_of_deck(
        &mut self,
        line: u64,
        cell: &str,
        country: &str,
        trunk: &str,
    ) -> Result<(), Flaw> {
        for prefix in prefixes::read_several(cell, country, self.plan)? {
            self.country_codes.count(line, cell, &prefix);
            self.add(prefix, trunk.into())?;
        }
        Ok(())
    }

    fn add_of_table(&mut self, line: u64, cell: &str, trunks: String) -> Result<(), Flaw> {
        let prefix = prefixes::read_one(cell, self.plan)?;
        // A cell such as `4930 12` may well be one prefix, so this is only a warning.
        if prefixes::may_be_several(cell) && self.remarks.warnings.len() < FLAWS_MAX {
            self.remarks.warnings.push(format!(
                "line {line}: {cell:.40?} is read as the one prefix {prefix}: write it so, or \
                 give each prefix a row"
            ));
        }
        self.country_codes.count(line, cell, &prefix);
        self.add(prefix, trunks)
    }

    fn add(&mut self, prefix: String, trunks: String) -> Result<(), Flaw> {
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

//! How a mistake in the configuration is reported: where it is, what is wrong, and what to do.

use std::fmt;
use std::ops::Range;
use std::sync::OnceLock;

use toml::de::{DeTable, DeValue};

/// One mistake.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mistake {
    /// The file.
    pub file: String,
    /// From 1; 0 when it is the whole file.
    pub line: usize,
    /// What is wrong.
    pub what: String,
    /// What to do about it.
    pub remedy: String,
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.file)?;
        if self.line > 0 {
            write!(f, ":{}", self.line)?;
        }
        write!(f, ": {}\n  remedy: {}", self.what, self.remedy)
    }
}

impl Mistake {
    pub(super) fn of_file(file: &str, what: String, remedy: &str) -> Self {
        Self { file: file.into(), line: 0, what, remedy: remedy.into() }
    }

    /// A mistake of grammar or type, as the TOML reader found it.
    #[must_use]
    pub fn of_toml(file: &str, text: &str, error: &toml::de::Error) -> Self {
        Self::at_span(file, text, error.message(), error.span())
    }

    /// The mistake that a message of TOML or serde means, at these bytes of a text.
    pub(crate) fn at_span(
        file: &str,
        text: &str,
        message: &str,
        span: Option<Range<usize>>,
    ) -> Self {
        let span = span.filter(|span| text.is_char_boundary(span.start));
        let line = span.as_ref().map_or(0, |span| line_of_offset(text, span.start));
        let written = line.checked_sub(1).and_then(|index| text.lines().nth(index));
        if let Some((name, remedy)) = written.and_then(pasted_character) {
            let what = format!("this line has {name}");
            return Self { file: file.into(), line, what, remedy: remedy.into() };
        }
        let mut what = message.trim().replace('\n', " ");
        let span = span.unwrap_or_default();
        let remedy = remedy_of(&what, key_before(&text[..span.start]));
        if what == "duplicate key"
            && let Some(key) = text.get(span.clone())
        {
            what = format!("duplicate key `{key}`");
        }
        if what.starts_with("invalid socket address") {
            what = format!("{} is not an IP address and a port", text.get(span).unwrap_or("this"));
        }
        Self { file: file.into(), line, what, remedy }
    }
}

/// The first character outside quotes and comments that web pages and word processors put in place
/// of a plain one, and what to do about it.
fn pasted_character(line: &str) -> Option<(String, &'static str)> {
    let (mut quote, mut is_escaped) = (None, false);
    for (index, character) in line.chars().enumerate() {
        let (name, remedy) = match (quote, character) {
            (Some(open), _) => {
                quote = quote.filter(|_| is_escaped || character != open);
                is_escaped = !is_escaped && open == '"' && character == '\\';
                continue;
            }
            (None, '"' | '\'') => {
                quote = Some(character);
                continue;
            }
            (None, '#') => return None,
            (None, '\u{a0}' | '\u{2007}' | '\u{202f}') => {
                ("a non-breaking space", "type a plain space in its place")
            }
            (None, '\u{feff}') if index == 0 => continue,
            (None, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}') => {
                ("an invisible character", "remove it")
            }
            (None, '\u{2018}'..='\u{201f}') => ("a typographic quote", "type \" in its place"),
            (None, other) if other.is_whitespace() && !other.is_ascii() => {
                ("a space of another width", "type a plain space in its place")
            }
            (None, _) => continue,
        };
        let (code, column) = (u32::from(character), index + 1);
        return Some((format!("{name} (U+{code:04X}) in column {column}"), remedy));
    }
    None
}

/// The key whose value follows this text.
fn key_before(text: &str) -> Option<&str> {
    let before = text.trim_end().strip_suffix('=')?.trim_end();
    let is_bare = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    before.rsplit(|letter| !is_bare(letter)).next().filter(|key| !key.is_empty())
}

/// The word that was most likely meant, by a message about an unknown field or variant.
pub(super) fn meant_word(message: &str) -> Option<&str> {
    let mut quoted = message.split('`').skip(1).step_by(2);
    nearest(&quoted.next()?.to_lowercase(), &quoted.collect::<Vec<_>>())
}

pub(crate) fn remedy_of(message: &str, key: Option<&str>) -> String {
    let mut quoted = message.split('`').skip(1).step_by(2);
    if message.starts_with("unknown field") || message.starts_with("unknown variant") {
        let known: Vec<&str> = quoted.skip(1).collect();
        return match meant_word(message) {
            Some(near) => format!("did you mean `{near}`?"),
            None if known.is_empty() => "remove it".into(),
            None => format!("use one of: {}", known.join(", ")),
        };
    }
    if message.starts_with("missing field") {
        return format!("add `{} = ...` to this table", quoted.next().unwrap_or_default());
    }
    if let Some((form, example)) = expected_form(message) {
        let key = key.map(|key| format!("{key} = ")).unwrap_or_default();
        return format!("write {form}, for example `{key}{example}`");
    }
    if message.starts_with("invalid type: map, expected a sequence") {
        return "write the name of this section in double brackets: it may occur many times".into();
    }
    if message.starts_with("duplicate key") {
        return "keep one of the two, or merge them if they are sections".into();
    }
    if message.starts_with("invalid type") || message.starts_with("invalid value") {
        return "give a value of the kind that is expected here".into();
    }
    "mend the TOML at this line; text stands in quotes, tables in brackets".into()
}

/// What serde expects by this message, in an operator's words and as an example.
fn expected_form(message: &str) -> Option<(&'static str, &'static str)> {
    if message.contains("socket address") || message.contains("an address, or a list") {
        let form = "an IP address and a port (IPv6 in brackets: \"[::1]:5060\")";
        return Some((form, "\"127.0.0.1:5060\""));
    }
    let (found, expected) = message.strip_prefix("invalid ")?.rsplit_once(", expected ")?;
    Some(match expected {
        "u8" => ("a whole number from 0 to 255 without quotes", "1"),
        "u16" => ("a whole number from 0 to 65535 without quotes", "1"),
        "u32" | "u64" | "usize" => ("a whole number from 0 up, without quotes or a unit", "500"),
        "i32" | "i64" => ("a whole number without quotes or a unit", "500"),
        "f32" | "f64" => ("a number without quotes", "0.5"),
        "a boolean" => ("true or false without quotes", "true"),
        "a string" => ("text in quotes", "\"text\""),
        "path string" => ("a path in quotes", "\"/var/lib/rehome\""),
        "a sequence" if found != "type: map" => ("a list in brackets", "[\"one\", \"two\"]"),
        _ if expected.starts_with("a nonzero") => ("a whole number from 1 up", "500"),
        _ if expected == "a map" || expected.starts_with("struct ") => {
            ("a section with its name in single brackets, or keys in braces", "{ key = 1 }")
        }
        _ => return None,
    })
}

/// The known word that is at most a third of its letters away.
pub(super) fn nearest<'a>(wrong: &str, known: &[&'a str]) -> Option<&'a str> {
    known
        .iter()
        .map(|word| (distance(wrong, word), *word))
        .filter(|(distance, word)| *distance <= word.len().div_ceil(3))
        .min()
        .map(|(_, word)| word)
}

/// Letters to insert, remove or change to make one word of the other.
fn distance(one: &str, other: &str) -> usize {
    let other: Vec<char> = other.chars().collect();
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.chars().take(64).enumerate() {
        let mut diagonal = row[0];
        row[0] = i + 1;
        for (j, b) in other.iter().enumerate() {
            let changed = diagonal + usize::from(a != *b);
            diagonal = row[j + 1];
            row[j + 1] = changed.min(row[j] + 1).min(row[j + 1] + 1);
        }
    }
    row[other.len()]
}

fn line_of_offset(text: &str, offset: usize) -> usize {
    text.as_bytes().iter().take(offset).filter(|byte| **byte == b'\n').count() + 1
}

/// Finds the line of a word in the file.
pub struct Lines<'a> {
    pub(super) file: &'a str,
    pub(super) text: &'a str,
    table: Option<toml::Spanned<DeTable<'a>>>,
    /// The offset of each line feed, so that a file with many routes is counted through once.
    line_ends: OnceLock<Vec<usize>>,
}

impl<'a> Lines<'a> {
    /// Of the text of `file`.
    #[must_use]
    pub fn new(file: &'a str, text: &'a str) -> Self {
        Self { file, text, table: DeTable::parse(text).ok(), line_ends: OnceLock::new() }
    }

    /// The same where the text has been parsed already.
    pub(super) fn of_table(
        file: &'a str,
        text: &'a str,
        table: toml::Spanned<DeTable<'a>>,
    ) -> Self {
        Self { file, text, table: Some(table), line_ends: OnceLock::new() }
    }

    /// The table at `path`, in which each key and value knows its place in the file.
    pub(super) fn table(&self, path: &[&str]) -> Option<toml::Spanned<DeTable<'a>>> {
        let top = self.table.as_ref()?;
        let (mut span, mut table) = (top.span(), top.get_ref());
        for word in path {
            let (key, value) = table.get_key_value(*word)?;
            (span, table) = (key.span(), value.get_ref().as_table()?);
        }
        Some(toml::Spanned::new(span, table.clone()))
    }

    /// The line of the word at `path`, or of the last table on the way that exists; 0 if none
    /// does.
    /// A number in the path is an index into an array.
    #[must_use]
    pub fn of(&self, path: &[&str]) -> usize {
        let Some(table) = &self.table else { return 0 };
        let mut line = 0;
        let mut table = table.get_ref();
        let mut path = path.iter();
        while let Some(word) = path.next() {
            let Some((key, value)) = table.get_key_value(*word) else { return line };
            line = self.at(key.span().start);
            let mut value = value;
            while let DeValue::Array(items) = value.get_ref() {
                let index = path.next().and_then(|index| index.parse::<usize>().ok());
                let Some(item) = index.and_then(|index| items.get(index)) else { return line };
                line = self.at(item.span().start);
                value = item;
            }
            let DeValue::Table(inner) = value.get_ref() else { return line };
            table = inner;
        }
        line
    }

    fn at(&self, offset: usize) -> usize {
        let find_ends = || self.text.match_indices('\n').map(|(at, _)| at).collect();
        self.line_ends.get_or_init(find_ends).partition_point(|end| *end < offset) + 1
    }
}

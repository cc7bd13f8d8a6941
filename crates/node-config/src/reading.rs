//! Reads the text of a configuration into its types, and finds all mistakes in one go.
//!
//! serde stops at the first mistake. So that mistake is noted and corrected in memory, and the
//! reading begins again. Where the intent is plain (a typo, a number in quotes), the intended key
//! or value is put in. Otherwise a placeholder of the right type is put in, and no further mistakes
//! are reported for that section.

mod json;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde_path_to_error::Segment;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use crate::file::File;
use crate::mistake::{self, Mistake};

/// Mistakes of grammar and type that are told of one file.
const MISTAKES_MAX: usize = 50;
/// Readings of one file. A stand-in may take one for each of [`STAND_INS`].
const READINGS_MAX: usize = 500;
/// One value of each type that keys have.
const STAND_INS: [&str; 5] = ["\"127.0.0.1:1\"", "1", "[]", "{}", "false"];
/// Sections on whose values no check of another section depends. A stand-in in any other one could
/// make a sound section look wrong.
const SELF_CONTAINED: [&str; 10] = [
    "accounting",
    "admin",
    "balancer",
    "crossing",
    "limits",
    "queue",
    "region",
    "session_timer",
    "timers",
    "witness",
];

/// A file whose values can be checked.
pub(super) struct Reading<'a> {
    pub(super) config: File,
    /// The file with its mistakes mended; each key knows its place in the text.
    pub(super) table: Spanned<DeTable<'a>>,
    pub(super) mistakes: Vec<Mistake>,
    /// The sections whose values are not those that were meant.
    pub(super) unsure: BTreeSet<String>,
}

/// One step from a table or a list to what is in it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    Key(String),
    Index(usize),
}

struct Reader<'a> {
    file: &'a str,
    text: &'a str,
    top: Spanned<DeValue<'a>>,
    mistakes: Vec<Mistake>,
    unsure: BTreeSet<String>,
    /// The places that were mended, with the number of stand-ins that were tried there.
    mended: BTreeMap<Vec<Step>, usize>,
}

/// An error has all mistakes that can be found while the values cannot be checked.
/// `process` names a part of a site file.
pub(super) fn read<'a>(
    file: &'a str,
    text: &'a str,
    process: Option<&str>,
) -> Result<Reading<'a>, Vec<Mistake>> {
    let (table, errors) = DeTable::parse_recoverable(text);
    if !errors.is_empty() {
        // After a broken line, keys may land in the wrong table: their types would mislead.
        let errors = errors.iter().take(READINGS_MAX);
        let mut mistakes: Vec<_> = errors.map(|it| Mistake::of_toml(file, text, it)).collect();
        mistakes.sort_by_key(|mistake| mistake.line);
        mistakes.dedup_by_key(|mistake| mistake.line);
        mistakes.truncate(MISTAKES_MAX);
        return Err(mistakes);
    }
    let table = crate::site_file::part(file, text, table, process)?;
    let top = Spanned::new(table.span(), DeValue::Table(table.into_inner()));
    let (mistakes, unsure, mended) = Default::default();
    let mut reader = Reader { file, text, top, mistakes, unsure, mended };
    for _ in 0..READINGS_MAX {
        let Some(table) = reader.top.get_ref().as_table() else { break };
        let is_sure = |section: &String| SELF_CONTAINED.contains(&section.as_str());
        match typed(table) {
            Ok(config) if reader.unsure.iter().all(is_sure) => {
                let table = Spanned::new(reader.top.span(), table.clone());
                let Reader { mistakes, unsure, .. } = reader;
                return Ok(Reading { config, table, mistakes, unsure });
            }
            Ok(_) => break,
            Err(error) => {
                let path = error.path().iter().map_while(|segment| match segment {
                    Segment::Map { key } => Some(Step::Key(key.clone())),
                    Segment::Seq { index } => Some(Step::Index(*index)),
                    Segment::Enum { .. } | Segment::Unknown => None,
                });
                let is_mended =
                    reader.mend(path.collect(), &json::in_words_of_toml(error.inner())).is_some();
                if !is_mended || reader.mistakes.len() >= MISTAKES_MAX {
                    break;
                }
            }
        }
    }
    reader.mistakes.sort_by_key(|mistake| mistake.line);
    Err(reader.mistakes)
}

/// The one place that reads a [`File`]. It uses the deserializer of the objects, because each other
/// kind would make the compiler write the readers of all sections again, and TOML's three times.
fn typed(table: &DeTable<'_>) -> Result<File, serde_path_to_error::Error<serde_json::Error>> {
    serde_path_to_error::deserialize(json::of_table(table))
}

impl Mistake {
    /// Like [`Self::of_toml`], and knows a line that would be right at the top of a configuration.
    #[must_use]
    pub fn of_configuration(file: &str, text: &str, error: &toml::de::Error) -> Self {
        Self::of_toml(file, text, error).with_hint_at_top(text)
    }

    fn with_hint_at_top(mut self, text: &str) -> Self {
        let line = text.lines().nth(self.line.saturating_sub(1)).unwrap_or_default();
        let key = self.what.strip_prefix("unknown field `").and_then(|it| it.split('`').next());
        // Missing keys are told last, so the line's own key and value have been accepted by then.
        if key.is_some_and(|key| line.trim_start().starts_with(key))
            && let Ok(alone) = DeTable::parse(line)
            && let Err(error) = typed(alone.get_ref())
            && error.inner().to_string() == "missing field `site`"
        {
            self.remedy = "move it above the first section".into();
        }
        self
    }
}

impl<'a> Reader<'a> {
    /// Notes a mistake, unless it comes of mending another one. `None` if it cannot be mended.
    fn mend(&mut self, mut path: Vec<Step>, message: &str) -> Option<()> {
        let span = self.span_of(&path);
        let missing = message.strip_prefix("missing field `").and_then(|it| it.strip_suffix('`'));
        path.extend(missing.map(|key| Step::Key(key.into())));
        let is_ours = (0..=path.len()).any(|end| self.mended.contains_key(&path[..end]));
        let text = self.text;
        if !is_ours
            && let Some(found) = self.at(&path)
            && let Some(variant) = variant_in(found, text, message)
        {
            *found.get_mut() = variant;
            return Some(());
        }
        if !is_ours {
            let mistake = Mistake::at_span(self.file, text, message, span);
            self.mistakes.push(match (missing, &path[..]) {
                (Some(name), [_]) => {
                    let remedy = format!("add a section [{name}]");
                    Mistake { remedy, ..mistake }
                }
                _ => mistake.with_hint_at_top(text),
            });
        }
        if message.starts_with("unknown field") {
            return self.rename(&path, mistake::meant_word(message));
        }
        if !self.mended.contains_key(&path) {
            self.mended.insert(path.clone(), 0);
            if let Some(found) = self.at(&path)
                && let Some(meant) = text.get(found.span()).and_then(|it| meant(it, message))
            {
                *found.get_mut() = meant;
                return Some(());
            }
        }
        self.stand_in(path)
    }

    /// Gives a key the name that was meant, or removes it.
    fn rename(&mut self, path: &[Step], meant: Option<&str>) -> Option<()> {
        let (Step::Key(name), above) = path.split_last()? else { return None };
        let DeValue::Table(table) = self.at(above)?.get_mut() else { return None };
        let span = table.get_key_value(name.as_str())?.0.span();
        let value = table.remove(name.as_str())?;
        // A password must not become a `password_file`, because further mistakes would quote it.
        let names_file = |key: &str| key.strip_suffix("_file") == Some(&name.to_lowercase());
        match meant.filter(|meant| !table.contains_key(*meant) && !names_file(meant)) {
            Some(meant) => drop(table.insert(Spanned::new(span, meant.to_owned().into()), value)),
            // What it was meant to say is missing now.
            None => self.doubt(path),
        }
        Some(())
    }

    /// Tries the next stand-in. When none fits, what holds the value is left out.
    fn stand_in(&mut self, path: Vec<Step>) -> Option<()> {
        self.doubt(&path);
        let tried = self.mended.entry(path.clone()).or_default();
        let next = STAND_INS.get(*tried).and_then(|text| DeValue::parse(text).ok());
        *tried += 1;
        let is_left_out = *tried > STAND_INS.len() + 1;
        let (last, above) = path.split_last()?;
        if is_left_out {
            self.mended.insert(above.to_vec(), STAND_INS.len());
            return self.stand_in(above.to_vec());
        }
        let holder = self.at(above)?;
        let span = holder.span();
        let next = next.map(|next| Spanned::new(span.clone(), next.into_inner()));
        match (holder.get_mut(), last, next) {
            (DeValue::Table(table), Step::Key(key), Some(next)) => {
                table.insert(Spanned::new(span, key.clone().into()), next);
            }
            (DeValue::Table(table), Step::Key(key), None) => drop(table.remove(key.as_str())),
            (DeValue::Array(list), Step::Index(index), Some(next)) => *list.get_mut(*index)? = next,
            (DeValue::Array(list), Step::Index(index), None) => {
                let others = list.iter().enumerate().filter(|(at, _)| at != index);
                *list = others.map(|(_, item)| item.clone()).collect();
                // The entries behind it move up, and have not been read yet.
                self.mended.retain(|place, _| !place.starts_with(&path));
            }
            _ => return None,
        }
        Some(())
    }

    fn doubt(&mut self, path: &[Step]) {
        if let Some(Step::Key(section)) = path.first() {
            self.unsure.insert(section.clone());
        }
    }

    /// Where the text has the value at a path, or else the nearest one that holds it.
    fn span_of(&mut self, path: &[Step]) -> Option<Range<usize>> {
        (0..=path.len()).rev().find_map(|end| Some(self.at(&path[..end])?.span()))
    }

    fn at(&mut self, path: &[Step]) -> Option<&mut Spanned<DeValue<'a>>> {
        path.iter().try_fold(&mut self.top, |value, step| match (value.get_mut(), step) {
            (DeValue::Table(table), Step::Key(key)) => table.get_mut(key.as_str()),
            (DeValue::Array(list), Step::Index(index)) => list.get_mut(*index),
            _ => None,
        })
    }
}

/// Turns a value that an enum has refused into a text, because only a wrong text makes serde list
/// the variants. TOML also allows `{ variant = {} }`.
fn variant_in<'a>(
    found: &Spanned<DeValue<'a>>,
    text: &'a str,
    message: &str,
) -> Option<DeValue<'a>> {
    if message.ends_with("expected unit") {
        let (name, content) = found.get_ref().as_table()?.iter().next()?;
        let is_empty = match content.get_ref() {
            DeValue::Table(table) => table.is_empty(),
            other => other.as_array()?.is_empty(),
        };
        return is_empty.then(|| DeValue::String(name.get_ref().clone()));
    }
    let is_date = found.get_ref().is_datetime() && message.starts_with("unknown variant");
    if is_date || message.ends_with("expected string or map") {
        return Some(DeValue::String(text.get(found.span())?.into()));
    }
    None
}

/// What was meant by the value `written`, which is refused with this message, where that is plain.
fn meant<'a>(written: &'a str, message: &str) -> Option<DeValue<'a>> {
    if message.starts_with("unknown variant") {
        return Some(DeValue::String(mistake::meant_word(message)?.to_owned().into()));
    }
    let unquoted = DeValue::parse(written.trim_matches(['"', '\''])).ok()?.into_inner();
    (unquoted.is_integer() || unquoted.is_bool()).then_some(unquoted)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mistakes(role: &str) -> Vec<Mistake> {
        let text = format!("role = {role}\nsite.id = 1");
        read("f", &text, None).map_or_else(|mistakes| mistakes, |reading| reading.mistakes)
    }

    #[test]
    fn an_enum_takes_each_form_of_toml_and_quotes_a_wrong_value() {
        for role in ["'witness'", "{ witness = {} }", "{ witness = [] }"] {
            assert!(mistakes(role).is_empty(), "{role}");
        }
        assert!(!mistakes("{ witness = { a = 1 } }").is_empty());
        for role in ["7", "nan", "2027-03-26"] {
            assert!(mistakes(role)[0].what.starts_with(&format!("unknown variant `{role}`")));
        }
    }
}

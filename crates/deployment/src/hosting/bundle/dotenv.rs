//! Reads `.env` as authors write it, and writes it so that systemd finds the same values.
//!
//! systemd knows no `export`, takes a comment for a part of its value, and drops backslashes. The
//! crate `dotenvy` is not used, because it would fill `$word` in a password from root's variables.

use std::collections::BTreeMap;
use std::fmt;

/// A line that programs read in different ways. It is not quoted, since it may have a secret.
#[derive(Debug)]
pub(super) struct Unclear {
    line: usize,
    remedy: Remedy,
}

type Remedy = &'static str;
type Variables<'a> = BTreeMap<&'a str, String>;

impl fmt::Display for Unclear {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} is not clear\n  remedy: {}", self.line, self.remedy)
    }
}

pub(super) fn for_systemd(file: &str) -> Result<String, Unclear> {
    let file = file.replace("\r\n", "\n").replace('\r', "\n");
    let mut variables = Variables::new();
    let mut rest = file.trim_start();
    while !rest.is_empty() {
        let before = &file[..file.len() - rest.len()];
        let unclear = |remedy| Unclear { line: before.matches('\n').count() + 1, remedy };
        rest = take_entry(rest, &mut variables).map_err(unclear)?.trim_start();
    }
    Ok(variables.iter().map(|(name, value)| format!("{name}={}\n", quoted(value))).collect())
}

/// Reads a comment or a variable, and returns the lines after it.
fn take_entry<'a>(text: &'a str, variables: &mut Variables<'a>) -> Result<&'a str, Remedy> {
    if text.starts_with(['#', ';']) {
        return Ok(split_line(text).1);
    }
    let remedy = "write NAME=value, with letters, digits and _ in the name";
    let (head, after) =
        text.split_once('=').filter(|(head, _)| !head.contains('\n')).ok_or(remedy)?;
    let name = match head.split_whitespace().collect::<Vec<_>>()[..] {
        [name] | ["export", name] if is_name(name) => name,
        _ => return Err(remedy),
    };
    let (value, rest) = match after.trim_start_matches([' ', '\t']).split_at_checked(1) {
        Some(("'", inner)) => single_quoted(inner)?,
        Some(("\"", inner)) => double_quoted(inner, variables)?,
        _ => unquoted(after, variables)?,
    };
    let (tail, rest) = split_line(rest);
    if !tail.trim().is_empty() && !tail.trim().starts_with('#') {
        return Err("put the whole value between one pair of quotes");
    }
    variables.insert(name, value);
    Ok(rest)
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

fn is_name(text: &str) -> bool {
    text.starts_with(|it: char| !it.is_ascii_digit())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || it == '_')
}

fn single_quoted(text: &str) -> Result<(String, &str), Remedy> {
    let (value, rest) = text.split_once('\'').ok_or("close its quote")?;
    Ok((value.into(), rest))
}

fn double_quoted<'a>(
    mut text: &'a str,
    known: &Variables<'_>,
) -> Result<(String, &'a str), Remedy> {
    let mut value = String::new();
    loop {
        let (plain, rest) = text.split_at(text.find(['"', '\\']).ok_or("close its quote")?);
        value += &expanded(plain, known)?;
        let (letter, length) = match rest.as_bytes() {
            [b'"', ..] => return Ok((value, &rest[1..])),
            [_, b'\n', ..] => ("", 2),
            [_, b'n', ..] => ("\n", 2),
            [_, b'"' | b'\\' | b'$' | b'`', ..] => (&rest[1..2], 2),
            _ => ("\\", 1),
        };
        value += letter;
        text = &rest[length..];
    }
}

fn unquoted<'a>(text: &'a str, known: &Variables<'_>) -> Result<(String, &'a str), Remedy> {
    let (line, _) = split_line(text);
    let comment = [" #", "\t#"].into_iter().filter_map(|mark| line.find(mark)).min();
    let (value, rest) = text.split_at(comment.unwrap_or(line.len()));
    // Shells take these for escapes, and libraries do not.
    let has_escape =
        ["\\\\", "\\ ", "\\$", "\\#", "\\\"", "\\'"].iter().any(|it| value.contains(it));
    if has_escape || value.ends_with('\\') {
        return Err("put the value between single quotes, exactly as it is meant");
    }
    Ok((expanded(value.trim(), known)?, rest))
}

/// Fills in each `${NAME}` from the lines above. A bare `$` is common in passwords, and stays.
fn expanded(mut text: &str, known: &Variables<'_>) -> Result<String, Remedy> {
    let remedy = "set the NAME of ${NAME} in a line above, or put the value between single quotes";
    let mut value = String::new();
    while let Some((plain, after)) = text.split_once("${") {
        let (name, rest) = after.split_once('}').ok_or(remedy)?;
        value += plain;
        value += known.get(name).ok_or(remedy)?;
        text = rest;
    }
    Ok(value + text)
}

/// A value in the plainest form, since the application's own library may read the file too.
fn quoted(value: &str) -> String {
    if value.chars().all(|it| it.is_ascii_alphanumeric() || "-_.:/@+,".contains(it)) {
        value.into()
    } else if value.contains('\'') {
        format!("\"{}\"", value.replace('\\', "\\\\").replace('"', "\\\""))
    } else {
        format!("'{value}'")
    }
}

#[cfg(test)]
mod tests {
    use super::for_systemd;

    #[test]
    fn systemd_gets_the_values_that_the_author_has_meant() {
        for (written, stored) in [
            ("A=abc # note", "A=abc"),
            ("A=\"abc\" # it's a note", "A=abc"),
            ("# A=1\r\n  export A = two words \r\n", "A='two words'"),
            ("A= # none\nB=", "A=\nB="),
            (r"A=p\w#$HOME", r"A='p\w#$HOME'"),
            ("A='one\n${B}'", "A='one\n${B}'"),
            (r#"A="it's\n\"\w""#, "A=\"it's\n\\\"\\\\w\""),
            ("A=1\nB=\"${A}2\"\nA=3", "A=3\nB=12"),
        ] {
            assert_eq!(for_systemd(written).unwrap(), format!("{stored}\n"));
        }
    }

    #[test]
    fn an_unclear_line_is_refused_by_its_number() {
        for wrong in ["A", "A: 1", "A-B=1", "A='x", "A=\"x\"y", "A=x\\", r"A=x\\y", "A=${HOME}"] {
            assert_eq!(for_systemd(&format!("B='\n'\n{wrong}\nC=1")).expect_err(wrong).line, 3);
        }
    }
}

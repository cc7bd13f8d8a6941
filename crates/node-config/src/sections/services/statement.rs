//! Turns each `:field` of an SQL statement into a numbered parameter.
//!
//! It knows only as much SQL as is needed to pass over quoted text, comments and casts. The
//! database judges the rest.

/// First words that would end the transaction in which a question is remembered.
const OF_TRANSACTIONS: [&str; 8] =
    ["abort", "begin", "commit", "end", "release", "rollback", "savepoint", "start"];

/// A statement as the database gets it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// With `$1`, `$2` and so on. SQLite reads these as names, and numbers names in the order in
    /// which they first appear, which comes to the same.
    pub text: String,
    /// The field of the question for each parameter.
    pub fields: Vec<String>,
}

impl Statement {
    /// The error says what is wrong with the statement.
    pub fn parse(mut rest: &str) -> Result<Self, &'static str> {
        let (mut text, mut fields) = (String::new(), Vec::<String>::new());
        let (mut has_begun, mut has_ended) = (false, false);
        while !rest.is_empty() {
            let length = token_length(rest).ok_or("a quote or a comment is not closed")?;
            let token;
            (token, rest) = rest.split_at(length);
            if token.trim().is_empty() || token.starts_with("--") || token.starts_with("/*") {
                text.push_str(token);
                continue;
            }
            if has_ended {
                return Err("one text holds several statements");
            }
            if !has_begun && OF_TRANSACTIONS.iter().any(|word| token.eq_ignore_ascii_case(word)) {
                return Err("it begins or ends a transaction, which Rehome does itself");
            }
            match token.as_bytes() {
                [b';'] => has_ended = true,
                [b'$', b'0'..=b'9', ..] => return Err("it has a numbered parameter"),
                [b':', second, ..] if *second != b':' => {
                    let known = fields.iter().position(|field| *field == token[1..]);
                    let index = known.unwrap_or_else(|| {
                        fields.push(token[1..].into());
                        fields.len() - 1
                    });
                    text.push_str(&format!("${}", index + 1));
                }
                _ => text.push_str(token),
            }
            has_begun |= !has_ended;
        }
        if has_begun { Ok(Self { text, fields }) } else { Err("it is empty") }
    }
}

/// Bytes of the token that `text` begins with; `None` if it has no end.
fn token_length(text: &str) -> Option<usize> {
    let through = |from: usize, end: &str| Some(from + text[from..].find(end)? + end.len());
    let word_end = |from: usize| {
        let after = text[from..].trim_start_matches(|c: char| c.is_alphanumeric() || c == '_');
        text.len() - after.len()
    };
    match text.as_bytes() {
        // A doubled quote reads as two texts in a row.
        [b'\'' | b'"' | b'`', ..] => through(1, &text[..1]),
        [b'e' | b'E', b'\'', ..] => escaped_length(text.as_bytes()),
        [b'-', b'-', ..] => through(2, "\n").or(Some(text.len())),
        [b'/', b'*', ..] => through(2, "*/"),
        [b':', b':', ..] => Some(2),
        [b':', b'a'..=b'z' | b'A'..=b'Z' | b'_', ..] => Some(word_end(1)),
        [b'$', ..] => match word_end(1) {
            end if text[end..].starts_with('$') => through(end + 1, &text[..=end]),
            end => Some(end),
        },
        _ => Some(word_end(0).max(text.chars().next()?.len_utf8())),
    }
}

/// Bytes of PostgreSQL's `E'...'`, in which a backslash escapes a quote.
fn escaped_length(text: &[u8]) -> Option<usize> {
    let mut at = 2;
    loop {
        match text.get(at..)? {
            [b'\\', ..] | [b'\'', b'\'', ..] => at += 2,
            [b'\'', ..] => return Some(at + 1),
            _ => at += 1,
        }
    }
}

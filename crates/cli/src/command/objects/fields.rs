//! Reads the fields of an object from the command line. A value is a text unless it says otherwise,
//! because `11` and `+4930123` are names here, and no numbers.

use std::path::Path;

use serde_json::{Map, Value};

use crate::client::ClientError;

pub(super) fn read(words: &[String]) -> Result<Map<String, Value>, ClientError> {
    let mut fields = Map::new();
    for word in words {
        let unclear = || {
            let field = word.split([':', '=']).next().unwrap_or_default();
            ClientError::Declined(format!("write `{field}` once, as {field}=TEXT or {field}:=JSON"))
        };
        let (path, text) = word.split_once('=').ok_or_else(unclear)?;
        let value = if path.ends_with(':') {
            text.parse().map_err(|_| unclear())?
        } else if let Some(list) = text.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            let texts = serde_json::from_str::<Vec<String>>(text).map(Value::from);
            texts.unwrap_or_else(|_| list.split_terminator(',').map(str::trim).collect())
        } else if let Some(file) = text.strip_prefix('@').map(Path::new) {
            let text =
                connector::text_file::read(file).map_err(|error| super::about(file, &error))?;
            text.trim_end_matches(['\r', '\n']).into()
        } else {
            text.into()
        };
        let mut names = path.trim_end_matches(':').split('.');
        let last = names.next_back().unwrap_or_default();
        let holder = names.try_fold(&mut fields, |it, name| {
            it.entry(name).or_insert(Map::new().into()).as_object_mut()
        });
        if holder.ok_or_else(unclear)?.insert(last.into(), value).is_some() {
            return Err(unclear());
        }
    }
    Ok(fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_a_text_unless_it_says_otherwise() {
        let of = |line: &str| {
            read(&line.split(' ').map(Into::into).collect::<Vec<_>>()).map(Value::from)
        };
        let wanted = serde_json::json!({
            "keys": { "1": "11", "2": null }, "tries": 2, "agents": ["11", "+49"], "hours": ["a,b"],
        });
        assert_eq!(
            of(r#"keys.1=11 keys.2:=null tries:=2 agents=[11,+49] hours=["a,b"]"#).unwrap(),
            wanted
        );
        for wrong in ["tries", "tries:=two", "a=1 a=2", "a=1 a.b=2"] {
            assert!(of(wrong).is_err(), "{wrong}");
        }
    }
}

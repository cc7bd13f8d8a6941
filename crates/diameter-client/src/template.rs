//! A request as JSON. An application writes one itself, or the configuration has one for the name
//! of its question, with `{field}` where a field of the question's body is put in.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::dictionary::Dictionary;
use crate::message::Interface;

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Command {
    /// RFC 8506 §3.1.
    #[serde(rename = "Credit-Control")]
    CreditControl,
    /// RFC 6733 §9.7.1.
    Accounting,
    /// Reads subscriber data; TS 29.329 §6.1.1.
    #[serde(rename = "User-Data")]
    UserData,
    /// Writes subscriber data; TS 29.329 §6.1.3.
    #[serde(rename = "Profile-Update")]
    ProfileUpdate,
}

impl Command {
    pub(crate) fn code(self) -> u32 {
        match self {
            Self::CreditControl => 272,
            Self::Accounting => 271,
            Self::UserData => 306,
            Self::ProfileUpdate => 307,
        }
    }

    pub(crate) fn interface(self) -> Interface {
        match self {
            Self::CreditControl => Interface::Ro,
            Self::Accounting => Interface::Rf,
            Self::UserData | Self::ProfileUpdate => Interface::Sh,
        }
    }

    /// The AVPs that the command needs and that Rehome cannot add.
    fn required(self) -> &'static [&'static str] {
        match self {
            Self::CreditControl => &["CC-Request-Type"],
            Self::Accounting => &["Accounting-Record-Type"],
            Self::UserData => &["User-Identity", "Data-Reference"],
            Self::ProfileUpdate => &["User-Identity", "Data-Reference", "User-Data"],
        }
    }
}

/// A request, and what the reply is made of.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Template {
    /// The kind of request.
    pub command: Command,
    /// Tells apart the sessions that one application has in one call.
    #[serde(default)]
    pub session: String,
    /// The AVPs by name.
    #[serde(default)]
    pub avps: Map<String, Value>,
    /// The fields of the reply, each with the path of an AVP, such as `Group.Member`. Without any,
    /// the reply has all AVPs of the answer.
    #[serde(default)]
    pub reply: BTreeMap<String, String>,
}

/// Gives the value of a field by its name.
type Fields<'a> = &'a dyn Fn(&str) -> Result<Value, String>;

impl Template {
    /// Finds the mistakes of a configured request that do not depend on a question.
    pub fn check(&self, dictionary: &Dictionary, interfaces: &[Interface]) -> Result<(), String> {
        self.check_outline(dictionary, interfaces)?;
        dictionary.encode(&self.fill(&|_| Ok(Value::Null))?.avps).map(drop)
    }

    /// Checks all but the values of the AVPs.
    pub(crate) fn check_outline(
        &self,
        dictionary: &Dictionary,
        interfaces: &[Interface],
    ) -> Result<(), String> {
        let interface = self.command.interface();
        if !interfaces.contains(&interface) {
            return Err(format!("the service's `interfaces` lack {interface:?}"));
        }
        let has = |name: &str| self.avps.get(name).is_some_and(|value| !value.is_null());
        if let Some(name) = self.command.required().iter().find(|name| !has(name)) {
            return Err(format!("the command needs the AVP `{name}`"));
        }
        if let Some(name) = ["Origin-Host", "Origin-Realm"].into_iter().find(|name| has(name)) {
            return Err(format!("`{name}` comes from the service's configuration"));
        }
        let mut names = self.reply.values().flat_map(|path| path.split('.'));
        names.try_for_each(|name| dictionary.get(name).map(drop))
    }

    /// The request with the fields of `body` put in. Their values are never searched for braces.
    pub(crate) fn filled(&self, body: &Value) -> Result<Self, String> {
        self.fill(&|name| {
            body.get(name).cloned().ok_or_else(|| format!("the body lacks the field `{name}`"))
        })
    }

    fn fill(&self, fields: Fields<'_>) -> Result<Self, String> {
        let session = match fill_text(&self.session, fields)? {
            Value::String(text) => text,
            other => other.to_string(),
        };
        let avps = fill_object(&self.avps, fields)?;
        Ok(Self { command: self.command, session, avps, reply: self.reply.clone() })
    }

    /// The reply for the AVPs of an answer. A path goes through the first of a list that has the
    /// rest of it, and gives null if the answer lacks its AVP.
    pub(crate) fn reply_of(&self, answer: Map<String, Value>) -> Value {
        let answer = Value::Object(answer);
        if self.reply.is_empty() {
            return answer;
        }
        let field = |(name, path): (&String, &String)| {
            let path: Vec<&str> = path.split('.').collect();
            (name.clone(), follow(&answer, &path).cloned().unwrap_or_default())
        };
        Value::Object(self.reply.iter().map(field).collect())
    }
}

fn follow<'a>(value: &'a Value, path: &[&str]) -> Option<&'a Value> {
    match (value, path) {
        (_, []) => Some(value),
        (Value::Array(list), _) => list.iter().find_map(|one| follow(one, path)),
        (_, [name, rest @ ..]) => follow(value.get(name)?, rest),
    }
}

fn fill_object(
    object: &Map<String, Value>,
    fields: Fields<'_>,
) -> Result<Map<String, Value>, String> {
    object.iter().map(|(name, value)| Ok((name.clone(), fill_value(value, fields)?))).collect()
}

fn fill_value(value: &Value, fields: Fields<'_>) -> Result<Value, String> {
    match value {
        Value::String(text) => fill_text(text, fields),
        Value::Array(list) => list.iter().map(|one| fill_value(one, fields)).collect(),
        Value::Object(object) => fill_object(object, fields).map(Value::Object),
        other => Ok(other.clone()),
    }
}

/// `{field}` alone keeps the type of the field. Within a text, a field that is null makes the whole
/// null, so that the AVP is left out.
fn fill_text(text: &str, fields: Fields<'_>) -> Result<Value, String> {
    let (mut out, mut rest, mut is_null) = (String::new(), text, false);
    while let Some((before, after)) = rest.split_once('{') {
        out += before;
        if let Some(after) = after.strip_prefix('{') {
            out.push('{');
            rest = after;
            continue;
        }
        let (name, after) =
            after.split_once('}').ok_or("a `{` is not closed; write `{{` for the character")?;
        match fields(name)? {
            whole if name.len() + 2 == text.len() => return Ok(whole),
            Value::String(part) => out += &part,
            Value::Number(number) => out += &number.to_string(),
            Value::Null => is_null = true,
            _ => return Err(format!("the field `{name}` is neither a text nor a number")),
        }
        rest = after;
    }
    Ok(if is_null { Value::Null } else { Value::String(out + rest) })
}

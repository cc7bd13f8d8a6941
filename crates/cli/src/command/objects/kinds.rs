//! Turns texts into the values that the fields of a kind take. The server says which kinds and
//! fields there are, so this program knows none of them.

use admin_api::{ObjectKind, ObjectKinds};
use serde_json::Value;

use crate::client::{Client, ClientError};

pub(crate) const TENANTS: &str = "tenants";

pub(super) fn all(client: &Client) -> Result<Vec<ObjectKind>, ClientError> {
    Ok(client.get::<ObjectKinds>("/v1/kinds")?.kinds)
}

/// The schema of the kind that a path names. A path of one part is about tenants.
pub(crate) fn schema_of(client: &Client, path: &str) -> Result<Value, ClientError> {
    let wanted = path.split('/').nth(1).unwrap_or(TENANTS);
    let all = all(client)?;
    if let Some(kind) = all.iter().find(|kind| kind.name == wanted) {
        return Ok(kind.schema.clone());
    }
    let names: Vec<_> = all.into_iter().map(|kind| kind.name).filter(|it| it != TENANTS).collect();
    Err(ClientError::Declined(format!("`{wanted}` is no kind: use one of {}", names.join(", "))))
}

/// The schema of a field such as `keys.1`; null if there is no such field.
pub(super) fn field<'a>(mut schema: &'a Value, path: &str) -> &'a Value {
    for name in path.split('.') {
        schema = match schema.get("properties") {
            Some(fields) => &fields[name],
            None => &schema["additionalProperties"],
        };
    }
    schema
}

/// The value that a text means in a field. `11` and `+4930123` stay texts where a text is wanted.
pub(super) fn value(field: &Value, text: &str) -> Result<Value, &'static str> {
    let list = |items: &str| {
        let items = items
            .split([',', '\n'])
            .flat_map(|it| it.split("; "))
            .map(str::trim)
            .filter(|item| !item.is_empty());
        let typed = |item: &str| match item.parse::<u64>() {
            Ok(number) if field["items"]["type"] == "integer" => Value::from(number),
            Ok(_) | Err(_) => Value::from(item),
        };
        items.map(typed).collect::<Value>()
    };
    let bracketed = text.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    match (field["type"].as_str(), bracketed) {
        (Some("string"), _) => Ok(text.into()),
        (Some("integer"), _) => text.parse::<u64>().map(Value::from).or(Err("give a whole number")),
        (Some("boolean"), _) => match text.to_lowercase().as_str() {
            "true" | "yes" | "1" => Ok(true.into()),
            "false" | "no" | "0" => Ok(false.into()),
            _ => Err("give true or false"),
        },
        (Some("object"), _) => match text.parse() {
            Ok(table @ Value::Object(_)) => Ok(table),
            Ok(_) | Err(_) => Err("name each of its keys behind a dot, or give JSON"),
        },
        (_, Some(items)) if items.contains('"') => text.parse().or(Err("give a list of JSON")),
        (_, Some(items)) => Ok(list(items)),
        (Some("array"), None) => Ok(list(text)),
        (_, None) => Ok(text.into()),
    }
}

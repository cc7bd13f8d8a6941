//! Refuses an order of which a part would be ignored: whoever misspells `password` or `force` must
//! not be told that it was done.

use axum::extract::rejection::JsonRejection;
use axum::extract::{Json, Request};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::Refusal;

/// The routes whose orders have a query, and check it themselves or pass it on.
const WITH_QUERY: [&str; 9] = [
    "/v1/adopt",
    "/v1/batch",
    "/v1/tenants/",
    "/v1/dial-plan",
    "/v1/resources/",
    "/v1/restore",
    "/v1/sites/",
    "/v1/trunks/",
    "/v1/undo",
];

/// A body of JSON, or why it is none.
pub(crate) type Given = Result<Json<Value>, JsonRejection>;

/// Reads the body of an order.
pub(crate) fn given<T: DeserializeOwned>(body: Given) -> Result<T, Refusal> {
    let Json(value) = body.map_err(|error| Refusal::bad(error.body_text()))?;
    let mut unknown = Vec::new();
    let mut note = |path: serde_ignored::Path<'_>| unknown.push(format!("`{path}`"));
    let read = serde_path_to_error::deserialize(serde_ignored::Deserializer::new(value, &mut note));
    if !unknown.is_empty() {
        return Err(ignored(&format!("field {}", unknown.join(", "))));
    }
    read.map_err(|error| Refusal::bad(format!("the body does not fit this order: {error}")))
}

/// For an order that needs no body.
pub(super) fn without_fields(body: Given) -> Result<(), Refusal> {
    if body.is_ok_and(|Json(body)| body.as_object().is_some_and(|fields| !fields.is_empty())) {
        return Err(Refusal::bad("this order has no fields, so nothing was done".into()));
    }
    Ok(())
}

pub(super) fn check_query(request: &Request) -> Result<(), Refusal> {
    let uri = request.uri();
    let is_read =
        request.method().is_safe() || WITH_QUERY.iter().any(|it| uri.path().starts_with(it));
    match uri.query() {
        Some(query) if !query.is_empty() && !is_read => Err(ignored("query parameters")),
        Some(_) | None => Ok(()),
    }
}

fn ignored(what: &str) -> Refusal {
    Refusal::bad(format!("this order has no {what}, so nothing was done: see /v1/openapi.json"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// JSON that nests 120 arrays in each layer, and quotes each layer as a raw value of the next.
    fn nested_in_strings(layers: usize) -> String {
        let mut text = "1".to_owned();
        for _ in 0..layers {
            let inner = format!("{}{text}{}", "[".repeat(120), "]".repeat(120));
            let quoted = inner.replace('\\', "\\u005c").replace('"', "\\u0022");
            text = format!(r#"{{"$serde_json::private::RawValue":"{quoted}"}}"#);
        }
        text
    }

    /// A parser that follows such nesting overflows its stack, which aborts the whole process.
    #[test]
    fn nesting_that_is_hidden_in_strings_is_not_followed() {
        let body: Given = Json::from_bytes(nested_in_strings(200).as_bytes());
        assert!(given::<Vec<Value>>(body).is_err());
    }
}

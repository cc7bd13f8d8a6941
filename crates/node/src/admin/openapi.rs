//! `/v1/kinds` and `/v1/openapi.json`. The written document has the routes of objects once, and
//! the served one has them for each kind, with the fields that `kinds.json` gives it.

use std::sync::LazyLock;

use admin_api::{ObjectKind, ObjectKinds};
use axum::http::header;
use axum::response::IntoResponse;
use serde_json::{Value, json};

use super::Refusal;

/// The tests `reference` of `node_config` generate this from the types of the sections.
const KINDS: &str = include_str!("../../kinds.json");
const LIST: &str = "/v1/tenants/{tenant}/{kind}";
const ONE: &str = "/v1/tenants/{tenant}/{kind}/{name}";

pub(super) async fn kinds() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "application/json")], KINDS)
}

pub(super) async fn document() -> Result<impl IntoResponse, Refusal> {
    static TEXT: LazyLock<String> = LazyLock::new(|| format!("{:#}\n", with_each_kind()));
    let text = tokio::task::spawn_blocking(|| TEXT.as_str()).await;
    let text = text.map_err(|error| Refusal { status: 500, error: error.to_string() })?;
    Ok(([(header::CONTENT_TYPE, "application/json")], text))
}

fn with_each_kind() -> Value {
    let mut document: Value = admin_api::OPENAPI.parse().expect("a test reads the document");
    let ObjectKinds { kinds } = serde_json::from_str(KINDS).expect("a test writes the kinds");
    for ObjectKind { name, schema, .. } in kinds {
        let title = schema["title"].as_str().unwrap_or_default();
        add_schemas(&mut document["components"]["schemas"], title, &schema);
        let paths = &mut document["paths"];
        let [list, one] =
            if name == "tenants" { ["/v1/tenants", "/v1/tenants/{tenant}"] } else { [LIST, ONE] };
        paths[list.replace("{kind}", &name)] = typed(&paths[list], title, "Page");
        paths[one.replace("{kind}", &name)] = typed(&paths[one], title, "Object");
    }
    if let Some(paths) = document["paths"].as_object_mut() {
        paths.remove(LIST);
        paths.remove(ONE);
    }
    document
}

fn reference(title: &str, form: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{title}{form}") })
}

fn add_schemas(schemas: &mut Value, title: &str, fields: &Value) {
    let mut object = schemas["OfficeObject"].clone();
    object["properties"]["fields"] = reference(title, "Fields");
    let mut page = schemas["ObjectsPage"].clone();
    page["properties"]["objects"]["items"] = reference(title, "Object");
    let mut patch = fields.clone();
    loosen(&mut patch);
    let forms = [("Fields", fields.clone()), ("Patch", patch), ("Object", object), ("Page", page)];
    for (form, mut schema) in forms {
        let name = format!("{title}{form}");
        schema["title"] = name.as_str().into();
        schemas[name] = schema;
    }
}

/// A merge patch needs no field, and takes a null for each, also within tables (RFC 7396).
fn loosen(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    schema.remove("required");
    // A generated client would send the default, and so change a field that was not meant.
    schema.remove("default");
    for (keyword, value) in schema {
        let fields = match (keyword.as_str(), value) {
            ("properties", Value::Object(fields)) => fields.values_mut().collect(),
            ("additionalProperties", any @ Value::Object(_)) => vec![any],
            _ => Vec::new(),
        };
        for field in fields {
            loosen(field);
            *field = json!({ "anyOf": [field.take(), { "type": "null" }] });
        }
    }
}

/// The operations of a route for one kind. A GET gives the form `read`.
fn typed(route: &Value, title: &str, read: &str) -> Value {
    let mut route = route.clone();
    for (method, operation) in route.as_object_mut().into_iter().flatten() {
        operation["tags"] = json!([title]);
        if let Some(parameters) = operation["parameters"].as_array_mut() {
            parameters.retain(|parameter| parameter["name"] != "kind");
        }
        let (message, form) = match method.as_str() {
            "get" => (&mut operation["responses"]["200"], read),
            "put" => (&mut operation["requestBody"], "Fields"),
            "patch" => (&mut operation["requestBody"], "Patch"),
            _ => continue,
        };
        message["content"]["application/json"]["schema"] = reference(title, form);
    }
    route
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_has_its_routes_and_every_reference_leads_somewhere() {
        let document = with_each_kind();
        for kind in &office::Kind::ALL[1..] {
            let route = &document["paths"][ONE.replace("{kind}", &kind.plural())];
            let body = route["put"]["requestBody"].to_string().to_lowercase();
            assert!(body.contains(&format!("/{}fields", kind.word())), "{body}");
        }
        for rest in document.to_string().split("\"$ref\":\"#").skip(1) {
            let (pointer, _) = rest.split_once('"').unwrap();
            assert!(document.pointer(pointer).is_some(), "{pointer}");
        }
        let schemas = &document["components"]["schemas"];
        assert_eq!(schemas["QueueFields"]["required"], json!(["agents"]));
        let key = &schemas["MenuPatch"]["properties"]["keys"]["anyOf"][0]["additionalProperties"];
        assert_eq!(key["anyOf"][1]["type"], "null");
    }
}

//! The schema as two pages of Markdown: the keys that people need, and the tuning keys.

use serde_json::Value;

use super::schema::NOTES;

/// The keys and whole sections that few people need.
pub(super) const TUNING: &[&str] = &[
    "admission.nonce_s",
    "balancer.dead_after_ms",
    "balancer.down_after_ms",
    "balancer.healthy_after_ms",
    "balancer.ping_ms",
    "connections.connect_within_ms",
    "connections.keep_alive_s",
    "connections.message_bytes_max",
    "connections.outward_max",
    "connections.read_within_ms",
    "connections.repeating_bytes_max",
    "connections.stranger_idle_s",
    "connections.strangers_max",
    "connections.unwritten_bytes_max",
    "coordination.timeout_ms",
    "crossing",
    "database.pool",
    "database.timeout_ms",
    "limits.backlog_ms",
    "limits.backlog_retry_after",
    "limits.callback_ms",
    "limits.engines_max",
    "limits.gather_ms",
    "limits.headers_max",
    "limits.link_bytes_max",
    "limits.message_bytes_max",
    "limits.notify_per_s",
    "limits.registrations_max",
    "limits.turns_max",
    "limits.waiters_per_call_max",
    "media.dead_after_ms",
    "member",
    "queue.timeout_ms",
    "sip.receive_buffer_bytes",
    "sites.heartbeat_ms",
    "sites.return_wait_s",
    "sites.silent_after_ms",
    "spill",
    "timers.t1_ms",
    "timers.t2_ms",
    "timers.t4_ms",
    "witness.interval_ms",
    "witness.timeout_ms",
];

/// A table of TOML.
pub(super) struct Table<'a> {
    path: String,
    /// As a file has it, such as `[[balancer.site]]`.
    header: String,
    about: &'a str,
    schema: &'a Value,
    pub(super) keys: Vec<Key<'a>>,
}

pub(super) struct Key<'a> {
    pub(super) path: String,
    pub(super) meaning: &'a str,
    name: &'a str,
    pub(super) default: String,
    schema: &'a Value,
}

/// All tables by name, the top of the file first. Each has its required keys first.
pub(super) fn tables(root: &Value) -> Vec<Table<'_>> {
    let mut tables = Vec::new();
    collect(root, "", false, "", &mut tables);
    tables
}

fn collect<'a>(
    schema: &'a Value,
    path: &str,
    is_list: bool,
    about: &'a str,
    tables: &mut Vec<Table<'a>>,
) {
    let Some(properties) = schema["properties"].as_object() else {
        if let Some(items) = schema.get("items") {
            collect(items, path, true, about, tables);
        } else if let Some(values) = schema.get("additionalProperties") {
            collect(values, &format!("{path}.NAME"), false, about, tables);
        }
        return;
    };
    // A tenant repeats whole sections.
    if tables.iter().any(|it| it.schema["properties"] == schema["properties"]) {
        return;
    }
    let mut keys: Vec<_> = properties.keys().map(|name| key(schema, path, name)).collect();
    let below: Vec<_> = keys.iter().map(|it| (it.schema, it.path.clone(), it.meaning)).collect();
    keys.sort_by_key(|key| key.default != "required");
    let header = if is_list { format!("`[[{path}]]`") } else { format!("`[{path}]`") };
    tables.push(Table { path: path.into(), header, about, schema, keys });
    for (schema, path, about) in below {
        collect(schema, &path, false, about, tables);
    }
}

fn key<'a>(table: &'a Value, path: &str, name: &'a str) -> Key<'a> {
    let schema = &table["properties"][name];
    let comment = schema["description"].as_str().unwrap_or_default();
    let is_required = table["required"].as_array().is_some_and(|it| it.contains(&name.into()));
    let (meaning, default) = match comment.split_once(" Default: ") {
        Some((meaning, default)) => (meaning, default.trim_end_matches('.').into()),
        None if is_required => (comment, "required".into()),
        None => (comment, schema.get("default").map(|it| format!("`{it}`")).unwrap_or_default()),
    };
    let path = format!("{path}.{name}").trim_start_matches('.').into();
    Key { path, meaning, name, default, schema }
}

fn section(path: &str) -> &str {
    path.split('.').next().unwrap_or(path)
}

fn is_tuning(path: &str) -> bool {
    TUNING.contains(&path) || TUNING.contains(&section(path))
}

fn kind(schema: &Value) -> String {
    if let Some(words) = schema["enum"].as_array() {
        let words = words.iter().filter_map(Value::as_str).map(|word| format!("`{word}`"));
        return words.collect::<Vec<_>>().join(", ");
    }
    if let Some(forms) = schema["anyOf"].as_array() {
        let mut kinds: Vec<_> = forms.iter().map(kind).collect();
        kinds.dedup();
        return kinds.join(" or ");
    }
    match schema["type"].as_str() {
        Some("array") if schema["items"]["enum"].is_array() => {
            format!("list of {}", kind(&schema["items"]))
        }
        Some("array") => "list".into(),
        Some("object") => "table".into(),
        other => other.unwrap_or("any").into(),
    }
}

fn rows(table: &Table<'_>, is_shown: impl Fn(&Key<'_>) -> bool) -> Option<String> {
    let row = |Key { name, schema, default, meaning, .. }: &Key<'_>| {
        format!("| `{name}` | {} | {default} | {} |", kind(schema), meaning.replace('|', "\\|"))
    };
    let rows: Vec<_> = table.keys.iter().filter(|key| is_shown(key)).map(row).collect();
    let head = "| key | type | default | meaning |\n|---|---|---|---|";
    (!rows.is_empty()).then(|| format!("{head}\n{}", rows.join("\n")))
}

fn notes(table: &Table<'_>) -> Option<String> {
    table.schema[NOTES].as_str().map(String::from)
}

pub(super) fn configuration(tables: &[Table<'_>]) -> String {
    let (top, tables) = tables.split_first().expect("a file has a top");
    let mut blocks = vec!["## Before the first section".to_owned()];
    blocks.extend(rows(top, |key| tables.iter().all(|it| section(&it.path) != key.name)));
    for table in tables {
        let Table { path, header, about, .. } = table;
        let is_section = path.trim_end_matches(".NAME") == section(path);
        blocks.push(match path.as_str() {
            // Other pages link to these two headings.
            "application.NAME" => format!("## `[applications]` and {header}\n\n{about}"),
            "balancer" => format!("## {header} and `[[balancer.site]]`\n\n{about}"),
            "applications" => format!("### {header}"),
            _ if is_section => format!("## {header}\n\n{about}"),
            _ if is_tuning(path) => continue,
            _ => format!("### {header}"),
        });
        blocks.extend(rows(table, |key| !is_tuning(&key.path)));
        let tuning = table.keys.iter().filter(|key| is_tuning(&key.path));
        let tuning = tuning.map(|key| format!("`{}`", key.name)).collect::<Vec<_>>().join(", ");
        if !tuning.is_empty() {
            let anchor = path.replace('.', "").to_lowercase();
            blocks.push(format!("[Tuning keys](../reference/tuning.md#{anchor}): {tuning}."));
        }
        blocks.extend(notes(table).filter(|_| !is_tuning(path)));
    }
    blocks.join("\n\n")
}

pub(super) fn tuning(tables: &[Table<'_>]) -> String {
    let mut blocks = Vec::new();
    for table in &tables[1..] {
        let Some(rows) = rows(table, |key| is_tuning(&key.path)) else { continue };
        let is_whole = is_tuning(&table.path);
        blocks.push(format!("## {}", table.header));
        blocks.extend(is_whole.then(|| table.about.to_owned()));
        blocks.push(rows);
        blocks.extend(notes(table).filter(|_| is_whole));
    }
    blocks.join("\n\n")
}

pub(super) fn objects(all: &admin_api::ObjectKinds) -> String {
    let mut blocks = Vec::new();
    for admin_api::ObjectKind { name, operator_only, schema } in &all.kinds {
        let table = &tables(schema)[0];
        blocks.push(format!("## `{name}`"));
        blocks.extend(rows(table, |_| true));
        let marked = |keyword: &str, lead: &str| {
            let keys = table.keys.iter().filter(|key| key.schema[keyword] == true);
            let names: Vec<_> = keys.map(|key| format!("`{}`", key.name)).collect();
            (!names.is_empty()).then(|| format!("{lead}: {}.", names.join(", ")))
        };
        blocks.extend(marked("writeOnly", "Written, and never shown"));
        if *operator_only {
            blocks.push("The token of a tenant neither sees nor changes these objects.".into());
        } else {
            blocks.extend(marked("x-operator-only", "The token of a tenant cannot change"));
        }
    }
    blocks.join("\n\n")
}

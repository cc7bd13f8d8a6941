//! Finds what the releases 0.3 and 0.4 cannot read in the file of a deployment.

use serde_json::Value;

/// All that release 0.3 knows of the tables of `[deployment]`.
const KNOWN: &[(&str, &str)] = &[
    ("deployment", "address drill_every_s hosts site"),
    ("deployment.hosts", "address bgp name public site"),
    ("deployment.hosts.bgp", "as router router_as"),
];

/// The keys that later releases have added to other tables, but for `edition`.
const ADDED: &[(&str, &str)] = &[
    ("", "ring_group route_table"),
    ("admin", "certificate key"),
    ("admission", "emergency_notify location"),
    ("application.*", "dial takes_emergency_calls"),
    ("", "parking"),
    ("call_queue", "login record strategy"),
    ("tenant.call_queue", "login record strategy"),
    ("tenant", "parking record"),
    ("media.speech", "voice"),
    ("", "events"),
    ("accounting", "bytes_max keep_days"),
    ("listener", "client_names"),
    ("media", "language music probe_direct_calls transcode"),
    ("", "feature_codes mail"),
    ("menu", "closed_by recorded_by"),
    ("tenant.menu", "closed_by recorded_by"),
    ("peer", "check_caller"),
    ("registrar", "second_flow"),
    ("storage", "keep_days"),
    ("tenant", "area_code country emergency_notify keep_days language location music"),
    ("tenant", "outside_minutes_per_day ring_group storage_bytes_max suspended time_zone"),
    ("trunk", "blocks calls_per_s channels drop_headers emergency headers move_on prefix"),
    ("trunk", "profile registers_as relay"),
    ("user", "locked outside_minutes_per_day"),
    ("user", "email record"),
    ("users", "allow_weak_passwords outside_minutes_per_day"),
    ("", "web"),
    ("application.*", "hosted"),
];

/// The keys that release 0.4 does not know, each behind its table.
const AFTER_0_4: &[(&str, &str)] = &[
    ("route_table", "trunk"),
    ("timers", "ringback_ms"),
    ("ring_group", "confirm"),
    ("tenant.ring_group", "confirm"),
];

const ROUTES: [&str; 4] = ["b2bua", "b2bua.routes", "tenant.b2bua", "tenant.b2bua.routes"];

/// Names the first thing in a file that release 0.3 does not know.
pub(super) fn first_in(file: &Value) -> Option<String> {
    for (path, known) in KNOWN {
        let mut keys = tables(file, path).into_iter().filter_map(Value::as_object).flatten();
        if let Some((key, _)) = keys.find(|(key, _)| known.split(' ').all(|it| it != key.as_str()))
        {
            return Some(format!("`{key}` in [deployment]"));
        }
    }
    let mut parts = tables(file, "deployment.site.*");
    parts.push(file);
    parts.into_iter().find_map(|part| added_key(part).or_else(|| list_of_trunks(part, file)))
}

/// Names the first key in a file that release 0.4 does not know.
pub(super) fn first_after_0_4(file: &Value) -> Option<String> {
    for part in tables(file, "deployment.site.*").into_iter().chain([file]) {
        for (path, key) in AFTER_0_4 {
            if tables(part, path).iter().any(|table| !table[*key].is_null()) {
                return Some(format!("`{path}.{key}`"));
            }
        }
    }
    None
}

fn added_key(part: &Value) -> Option<String> {
    // An application in Rust, which has no `url`, may have settings of these names.
    for server in tables(part, "application.*").into_iter().filter(|it| !it["url"].is_null()) {
        if let Some(key) = ["numbers", "tenant"].into_iter().find(|key| !server[*key].is_null()) {
            return Some(format!("`application.*.{key}`"));
        }
    }
    for (path, keys) in ADDED.iter().copied().chain(ROUTES.map(|path| (path, "ask table"))) {
        let found = tables(part, path);
        if let Some(key) = keys.split(' ').find(|key| found.iter().any(|it| !it[*key].is_null())) {
            return Some(format!("`{}`", [path, key].join(".").trim_start_matches('.')));
        }
    }
    None
}

/// In release 0.3, a list in `next_hop` has only addresses.
fn list_of_trunks(part: &Value, file: &Value) -> Option<String> {
    let trunks = tables(file, "trunk");
    let is_trunk = |hop: &Value| hop.is_object() || trunks.iter().any(|it| it["name"] == *hop);
    let routes = ROUTES.into_iter().flat_map(|path| tables(part, path));
    let mut hops = routes.filter_map(|route| route["next_hop"].as_array()).flatten();
    hops.any(is_trunk).then(|| "a list of trunks in `next_hop`".into())
}

/// The tables at a path with dots. An array stands for its entries, and `*` for each name.
pub(super) fn tables<'a>(root: &'a Value, path: &str) -> Vec<&'a Value> {
    let mut found = vec![root];
    for word in path.split_terminator('.') {
        let mut next = Vec::new();
        for (name, value) in found.into_iter().filter_map(Value::as_object).flatten() {
            if word != "*" && word != name.as_str() {
                continue;
            }
            match value.as_array() {
                Some(entries) => next.extend(entries),
                None => next.push(value),
            }
        }
        found = next;
    }
    found
}

#[cfg(test)]
mod tests {
    use super::first_in;

    #[test]
    fn newer_keys_are_found_in_any_table_and_older_ones_pass() {
        for (text, expected) in [
            ("b2bua.next_hop = 'a'", None),
            ("b2bua.next_hop = ['192.0.2.1:5060', '192.0.2.2:5060']", None),
            ("b2bua.next_hop = ['a', 'b']", Some("a list of trunks in `next_hop`")),
            ("application.own = { url = 'x', numbers = [] }", Some("`application.*.numbers`")),
            ("application.own.numbers = []", None),
            ("route_table = []", Some("`route_table`")),
            ("application.own.dial = []", Some("`application.*.dial`")),
            ("tenant = [{ b2bua.routes = [{ ask = 'x' }] }]", Some("`tenant.b2bua.routes.ask`")),
            ("deployment.site.2.media.music = ''", Some("`media.music`")),
        ] {
            let file = toml::from_str(&format!("trunk = [{{ name = 'a' }}]\n{text}")).unwrap();
            assert_eq!(first_in(&file).as_deref(), expected, "{text}");
        }
    }
}

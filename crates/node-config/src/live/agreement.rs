//! Which keys all engines of a deployment must agree on, so that any of them can serve any call.
//!
//! Addresses and paths may differ: each data centre can have its own way to a carrier or a service.

pub(super) enum Agreement {
    /// The value must be the same.
    Value,
    /// The list must have the same members, in any order.
    Members,
    /// Something must stand under so many of the key's first words.
    Presence(usize),
    /// It is each process's own business.
    Free,
}

/// `value` is as TOML. Users are not compared here, since they also come from files and databases.
pub(super) fn of(key: &[&str], value: &str) -> Agreement {
    match key {
        ["sites", "protection"] if value.contains("steady") => Agreement::Free,
        ["admission", "own_hosts" | "internal"] | ["admission" | "ring" | "b2bua"] => {
            Agreement::Free
        }
        ["application", _, "takes_emergency_calls" | "dial"] => Agreement::Value,
        ["application" | "service" | "next_hops", _, ..] | ["stir_shaken", _, ..] => {
            Agreement::Presence(2)
        }
        ["media", "relays" | "mixers", _, ..] => Agreement::Presence(3),
        ["trunk", _, "to" | "from" | "watch_s", ..] => Agreement::Presence(2),
        ["b2bua" | "tenant", ..] => {
            match key.iter().position(|word| ["next_hop", "host"].contains(word)) {
                Some(at) => Agreement::Presence(at + 1),
                None => Agreement::Value,
            }
        }
        ["route_table", _, "rows"] => Agreement::Value,
        // The password itself is compared, as it was read last.
        ["trunk", _, "password_file"] => Agreement::Free,
        ["admission", "emergency" | "md5_agents"]
        | ["peer", _, "address"]
        | ["users", "home_prefixes"] => Agreement::Members,
        ["voicemail" | "notifier", ..] => Agreement::Presence(1),
        ["country" | "admission" | "applications" | "conference" | "menu", ..]
        | ["call_queue" | "edition" | "parking" | "peer" | "ring" | "ring_group" | "trunk", ..]
        | ["registrar", "domains"]
        | ["media", "relay"]
        | ["sip", "advertise"]
        | ["sites", "protection"]
        | ["users", "calls_max" | "calls_per_minute"] => Agreement::Value,
        _ => Agreement::Free,
    }
}

//! Which role a request to the admin API needs.
//!
//! A route that is not listed here needs `administer`, so a new one is closed until somebody
//! decides otherwise.

use axum::http::Method;
pub(crate) use office::token::Role as Access;

/// The first segments after `/v1/` below which everything may be read. Voicemail is not among
/// them, because it is what people have said; nor is the configuration, which may hold secrets.
const READ: &[&str] = &[
    "applications",
    "backup",
    "calls",
    "cdrs",
    "conferences",
    "dial-plan",
    "events",
    "gaps",
    "history",
    "kinds",
    "openapi.json",
    "overview",
    "partitions",
    "quarantine",
    "queue-figures",
    "regions",
    "registrations",
    "resources",
    "route",
    "settings",
    "sites",
    "statistics",
    "status",
    "tenants",
    "token",
    "trunk-figures",
    "trunks",
    "users",
];

/// Orders, without `/v1/`. A `*` stands for one segment.
const ORDERS: &[(&str, &str)] = &[
    ("POST", "end"),
    ("DELETE", "calls/*"),
    ("POST", "calls/*/round-trip"),
    ("POST", "route"),
    ("POST", "backup/activate"),
    ("POST", "backup/activate/stop"),
    ("POST", "backup/delete"),
    ("POST", "replication"),
    ("POST", "replication/retarget"),
    ("POST", "replication/sweep"),
    ("POST", "evacuate"),
    ("POST", "return"),
    ("POST", "partitions/move"),
    ("POST", "partitions/move/cancel"),
    ("POST", "partitions/refound"),
    ("POST", "applications/*/*"),
    ("PUT", "resources/*/state"),
    ("DELETE", "resources/*/state"),
    ("DELETE", "quarantine"),
    ("DELETE", "quarantine/*"),
];

/// `path` is as it was written, which is also how the router reads it.
pub(super) fn needed(method: &Method, path: &str) -> Access {
    let is_read = method == Method::GET || method == Method::HEAD;
    let segments: Vec<&str> = path.split('/').collect();
    let route = match segments.as_slice() {
        ["", "metrics"] if is_read => return Access::Look,
        // What a balancer passes on to a site needs the role that it needs there.
        ["", "v1", "sites", _, _, "v1", route @ ..] | ["", "v1", route @ ..] => route,
        _ => return Access::Administer,
    };
    let fits = |pattern: &str| {
        pattern.split('/').count() == route.len()
            && pattern.split('/').zip(route).all(|(one, other)| one == "*" || one == *other)
    };
    if matches!(route, ["tenants", _, "files", ..]) {
        // Recordings, like voicemail, are what people have said.
        Access::Administer
    } else if is_read
        && (fits("quarantine/*") || fits("resources/*/state") || fits("applications/*/*"))
    {
        // A whole record and a raw message may hold the keys of SRTP, and credentials.
        // The state of a resource may be a phone's profile, with its password.
        Access::Operate
    } else if is_read && route.first().is_some_and(|first| READ.contains(first)) {
        Access::Look
    } else if method == Method::POST && (fits("cdrs/ranks") || fits("event-store/question")) {
        // These only read, but their questions do not fit into a query.
        Access::Look
    } else if ORDERS.iter().any(|(of, pattern)| *of == method.as_str() && fits(pattern)) {
        Access::Operate
    } else {
        Access::Administer
    }
}

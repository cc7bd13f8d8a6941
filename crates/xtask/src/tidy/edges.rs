//! Dependency rules, checked against `cargo metadata`: arrows point down, cores are pure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use crate::run;

/// Who may name whom. An edge missing here is a design change to discuss, not a line to add.
const MAY_DEPEND_ON: &[(&str, &[&str])] = &[
    ("vocab", &[]),
    ("wire", &["vocab"]),
    ("sip-message", &[]),
    ("telephone", &["sip-message"]),
    ("servlet", &["vocab", "sip-message"]),
    ("interface", &["sip-message"]),
    ("call", &["admission", "vocab", "wire", "sip-message", "telephone", "servlet", "interface"]),
    ("admission", &["vocab", "sip-message", "telephone", "interface"]),
    ("tier-protocol", &["vocab", "wire"]),
    ("replica", &["vocab", "tier-protocol"]),
    ("site-gate", &["vocab", "tier-protocol"]),
    (
        "engine",
        &["admission", "vocab", "sip-message", "servlet", "interface", "call", "tier-protocol"],
    ),
    ("diameter-client", &["vocab"]),
    ("edge", &["vocab", "sip-message"]),
    ("balancer", &["vocab", "wire", "sip-message", "telephone", "edge", "lease"]),
    ("office", &["directory", "interface", "sip-message", "telephone"]),
    ("applications", &["office", "servlet", "interface", "sip-message", "telephone"]),
    ("admin-api", &[]),
    (
        "host",
        &[
            "vocab",
            "call",
            "tier-protocol",
            "replica",
            "site-gate",
            "engine",
            "edge",
            "balancer",
            "lease",
            "admin-api",
        ],
    ),
    ("user-agent", &["sip-message"]),
    ("connector", &[]),
    ("directory", &[]),
    ("supervision", &["vocab"]),
    ("lease", &["vocab", "wire"]),
    ("history", &["admin-api", "sip-message", "vocab"]),
    (
        "deployment",
        &[
            "office",
            "admin-api",
            "admission",
            "cli",
            "connector",
            "directory",
            "supervision",
            "interface",
            "node-clients",
            "node-base",
            "node-config",
            "node-stores",
            "node-tls",
            "sip-message",
            "user-agent",
        ],
    ),
    ("test-support", &[]),
    ("cli", &["admin-api", "connector", "sip-message", "user-agent"]),
    // For tests, benches, `sim` and `testkit`: no process that serves calls runs it.
    (
        "joined-cores",
        &[
            "vocab",
            "sip-message",
            "servlet",
            "call",
            "tier-protocol",
            "site-gate",
            "replica",
            "engine",
            "host",
            "applications",
        ],
    ),
    (
        "sim",
        &[
            "history",
            "office",
            "deployment",
            "node-config",
            "supervision",
            "directory",
            "vocab",
            "sip-message",
            "servlet",
            "call",
            "tier-protocol",
            "replica",
            "site-gate",
            "engine",
            "balancer",
            "applications",
            "host",
            "admin-api",
            "admission",
            "edge",
            "interface",
            "joined-cores",
            "user-agent",
        ],
    ),
    ("node-base", &["vocab", "admin-api", "connector"]),
    ("node-tls", &["vocab", "connector", "node-base"]),
    (
        "node-config",
        &[
            "office",
            "vocab",
            "sip-message",
            "telephone",
            "servlet",
            "interface",
            "admission",
            "call",
            "tier-protocol",
            "replica",
            "site-gate",
            "engine",
            "edge",
            "diameter-client",
            "balancer",
            "host",
            "applications",
            "admin-api",
            "connector",
            "node-base",
            "node-tls",
        ],
    ),
    ("node-clients", &["vocab", "call", "admin-api", "connector", "node-base", "node-config"]),
    (
        "node-stores",
        &[
            "office",
            "telephone",
            "directory",
            "vocab",
            "replica",
            "sip-message",
            "servlet",
            "interface",
            "admission",
            "call",
            "tier-protocol",
            "site-gate",
            "engine",
            "host",
            "balancer",
            "applications",
            "admin-api",
            "connector",
            "node-base",
            "node-tls",
            "node-config",
            "node-clients",
        ],
    ),
    (
        "node-media",
        &[
            "interface",
            "vocab",
            "call",
            "host",
            "admin-api",
            "connector",
            "node-base",
            "node-config",
            "node-clients",
            "node-stores",
        ],
    ),
    (
        "node-services",
        &[
            "vocab",
            "sip-message",
            "telephone",
            "interface",
            "admission",
            "call",
            "diameter-client",
            "admin-api",
            "connector",
            "node-base",
            "node-tls",
            "node-config",
            "node-clients",
            "node-stores",
        ],
    ),
    (
        "node",
        &[
            "office",
            "history",
            "directory",
            "vocab",
            "sip-message",
            "telephone",
            "interface",
            "admission",
            "call",
            "tier-protocol",
            "replica",
            "site-gate",
            "engine",
            "edge",
            "balancer",
            "host",
            "applications",
            "admin-api",
            "connector",
            "node-base",
            "node-tls",
            "node-config",
            "node-clients",
            "node-stores",
            "node-media",
            "node-services",
        ],
    ),
    (
        "rehome",
        &[
            "admin-api",
            "admission",
            "office",
            "engine",
            "replica",
            "joined-cores",
            "telephone",
            "deployment",
            "node-base",
            "vocab",
            "sip-message",
            "servlet",
            "node",
            "node-config",
            "node-services",
            "node-stores",
            "connector",
            "interface",
            "cli",
            "call",
            "testkit",
        ],
    ),
    (
        "testkit",
        &[
            "vocab",
            "sip-message",
            "servlet",
            "interface",
            "call",
            "tier-protocol",
            "replica",
            "site-gate",
            "engine",
            "applications",
            "admin-api",
            "joined-cores",
            "user-agent",
        ],
    ),
    ("features", &["node", "rehome", "test-support"]),
    // Its loads and benches speak to state processes as an engine does.
    ("xtask", &["connector", "vocab", "tier-protocol"]),
    ("benches", &["vocab", "tier-protocol", "xtask"]),
];

/// Crates without sockets, clocks, threads or randomness.
pub(crate) const CORES: &[&str] = &[
    "office",
    "admission",
    "history",
    "directory",
    "supervision",
    "lease",
    "vocab",
    "wire",
    "sip-message",
    "servlet",
    "interface",
    "call",
    "tier-protocol",
    "replica",
    "site-gate",
    "engine",
    "edge",
    "diameter-client",
    "telephone",
    "balancer",
    "applications",
    "admin-api",
    "host",
    "user-agent",
];

/// Third-party crates that a core may name.
const CORES_MAY_NAME: &[&str] = &[
    "base64",
    "bytes",
    "derive_more",
    "hashbrown",
    // For its calendar. The time and the time zone are arguments.
    "jiff",
    "ipnet",
    "md-5",
    "quick-xml",
    "memchr",
    "percent-encoding",
    "prost",
    "serde",
    "serde_json",
    "sha2",
    "siphasher",
    "smallvec",
    // `office` edits the values of a configuration, and reads no file.
    "toml",
    "tracing",
    "zstd",
];

/// What must not be anywhere in a core's tree.
const NEVER_IN_CORES: &[&str] =
    &["tokio", "mio", "socket2", "rand", "getrandom", "async-io", "smol", "chrono", "time"];

struct Graph {
    /// Package name by id. Ours lack their prefix, as their folders do.
    names: BTreeMap<String, String>,
    /// Ids of the workspace's packages.
    members: BTreeSet<String>,
    /// Normal dependencies by id.
    edges: BTreeMap<String, Vec<String>>,
}

/// Findings of all dependency rules.
pub(crate) fn check(root: &Path) -> Result<Vec<String>, String> {
    let graph = graph(root)?;
    let mut findings = Vec::new();
    for id in &graph.members {
        let name = graph.names[id].as_str();
        let Some((_, allowed)) = MAY_DEPEND_ON.iter().find(|(member, _)| *member == name) else {
            findings.push(format!("crates/{name}: not in the list of crates (MAY_DEPEND_ON)"));
            continue;
        };
        for dependency in &graph.edges[id] {
            let other = graph.names[dependency].as_str();
            let is_member = graph.members.contains(dependency);
            if is_member && !allowed.contains(&other) {
                findings.push(format!("crates/{name}: may not depend on `{other}`"));
            }
            if !is_member && CORES.contains(&name) && !CORES_MAY_NAME.contains(&other) {
                findings.push(format!("crates/{name}: a core may not name the crate `{other}`"));
            }
        }
        if CORES.contains(&name) {
            findings.extend(impure(&graph, id, name));
        }
    }
    Ok(findings)
}

fn impure(graph: &Graph, id: &str, name: &str) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut todo = vec![id.to_owned()];
    while let Some(next) = todo.pop() {
        if seen.insert(next.clone()) {
            todo.extend(graph.edges.get(&next).into_iter().flatten().cloned());
        }
    }
    seen.iter()
        .map(|id| graph.names[id].as_str())
        .filter(|other| NEVER_IN_CORES.contains(other))
        .map(|other| format!("crates/{name}: `{other}` is in the tree of a core"))
        .collect()
}

fn graph(root: &Path) -> Result<Graph, String> {
    let mut command = run::cargo_command();
    command.args(["metadata", "--format-version", "1", "--locked"]).current_dir(root);
    let metadata: Value = serde_json::from_str(&run::capture(command)?)
        .map_err(|error| format!("cargo metadata: {error}"))?;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let names = list(&metadata["packages"])
        .iter()
        .map(|package| (text(&package["id"]), text(&package["name"]).replace("rehome-", "")))
        .collect();
    let members = list(&metadata["workspace_members"]).iter().map(text).collect();
    let edges = list(&metadata["resolve"]["nodes"])
        .iter()
        .map(|node| {
            let normal = list(&node["deps"])
                .into_iter()
                .filter(|dep| list(&dep["dep_kinds"]).iter().any(|kind| kind["kind"].is_null()))
                .map(|dep| text(&dep["pkg"]))
                .collect();
            (text(&node["id"]), normal)
        })
        .collect();
    Ok(Graph { names, members, edges })
}

//! `[applications]` and `[application.NAME]`: which applications a process runs, and in what order.
//!
//! The type of a section depends on the program: that of an application in Rust holds its own
//! settings (`compiled`), and any other one names a server (`remote`). So these sections are read
//! after the rest of the file, and only by a process that has an engine.

mod compiled;
pub mod hosted;
pub(crate) mod reach;
mod remote;
mod section;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use interface::host::Deployed;
use interface::{EventKind, REGISTRATIONS};
use serde::Deserialize;

use super::sites::Activation;
use crate::Resolved;
use crate::check::Findings;
use crate::mistake::nearest;
pub use compiled::Compiled;
pub use remote::Server;
pub use section::Common;
use section::Section;

/// The names of Rehome's own applications.
const RESERVED: [&str; 3] = ["b2bua", "registrar", "redirect"];
/// Every record of a call holds the names of its applications.
const NAME_BYTES_MAX: usize = 64;

/// `[applications]`.
///
/// ```toml
/// [applications]
/// order = ["screening", "prepaid"]
///
/// [application.screening]          # on a server of its own
/// url = "http://127.0.0.1:8000/"
/// events = ["begin"]
///
/// [application.prepaid]            # in Rust, built into this program
/// within_ms = 500                  # one of its own settings
/// ```
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Applications {
    /// The applications that a new request passes. Others finish the calls that they have, and take
    /// only those that the destination `application:NAME` leads to them.
    /// Default: those of the program in the order of `.with`, then the sections with `url` in the
    /// order of the file.
    pub order: Option<Vec<String>>,
    /// The applications on `servlet` that run; the first one takes the place of `[b2bua]`.
    /// Default: all of the program.
    pub servlets: Option<Vec<String>>,
}

/// The applications of a process: the chain in its order, the retired ones, and the servlets.
#[derive(Clone, Debug, Default)]
pub struct Installed(pub Vec<Entry>);

impl Installed {
    /// The names of those that take new calls, in their order.
    #[must_use]
    pub fn taking_calls(&self) -> Vec<&str> {
        self.0.iter().filter(|entry| !entry.is_retired).map(|entry| &*entry.name).collect()
    }
}

/// An application that is ready to run.
#[derive(Clone, Debug)]
pub struct Entry {
    /// Its name.
    pub name: String,
    /// Where its code is.
    pub kind: Kind,
    /// It takes no new calls, and finishes those that it has.
    pub is_retired: bool,
    /// What its section says to Rehome.
    pub common: Common,
}

impl Entry {
    /// Whether the application hears a call begin.
    pub(super) fn hears_calls(&self) -> bool {
        self.kind.deployed().is_none_or(|deployed| {
            deployed.events.contains(&EventKind::Begin)
                && deployed.methods.iter().any(|method| method == "INVITE")
        })
    }
}

/// Where the code of an application is.
#[derive(Clone)]
pub enum Kind {
    /// In this program.
    Rust(Deployed),
    /// Behind HTTP.
    Http(Deployed, Server),
    /// In this program, written on `servlet`.
    Servlet(Arc<dyn servlet::Application>),
}

impl Kind {
    /// The word that the admin API uses.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        match self {
            Self::Rust(_) => "rust",
            Self::Http(..) => "http",
            Self::Servlet(_) => "servlet",
        }
    }

    /// What the container is given; a servlet has none.
    #[must_use]
    pub fn deployed(&self) -> Option<&Deployed> {
        match self {
            Self::Rust(deployed) | Self::Http(deployed, _) => Some(deployed),
            Self::Servlet(_) => None,
        }
    }
}

impl fmt::Debug for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Resolved {
    /// The name of the application that replicas know by this number.
    pub fn application_of(&self, number: u16) -> Option<&String> {
        self.application_names.iter().find(|name| call::number_of(name) == number)
    }

    /// The servers of all applications over HTTP, retired ones included.
    #[must_use]
    pub fn servers(&self) -> Vec<Server> {
        let server = |entry: &Entry| match &entry.kind {
            Kind::Http(_, server) => Some(server.clone()),
            Kind::Rust(_) | Kind::Servlet(_) => None,
        };
        self.installed.0.iter().filter_map(server).collect()
    }
}

/// The name of each application that the program or the file has.
pub(crate) fn names(config: &Resolved, compiled: &Compiled) -> BTreeSet<String> {
    let in_file = config.applications.order.iter().flatten().chain(config.application.keys());
    compiled.names().map(str::to_owned).chain(in_file.cloned()).collect()
}

/// Makes the applications of the program and of the file.
pub(crate) fn install(
    config: &Resolved,
    compiled: &Compiled,
    findings: &mut Findings<'_>,
) -> Installed {
    if !config.role.has_engine() {
        if !config.application.is_empty() {
            let role = config.role.as_str();
            let what = format!(
                "role `{role}` runs no applications, so their sections were not checked: use \
                 `--role engine` for that"
            );
            findings.warning(&["application"], &what);
        }
        return Installed::default();
    }
    let in_rust: Vec<&str> = compiled.applications().collect();
    let servlets: Vec<&str> = compiled.servlets().collect();
    let sections = config.application.keys().map(String::as_str);
    let mut remote: Vec<&str> =
        sections.filter(|name| !in_rust.contains(name) && !servlets.contains(name)).collect();
    remote
        .sort_by_key(|name| findings.lines().table(&["application", name]).map(|t| t.span().start));
    let chainable = [in_rust, remote].concat();
    check_names(chainable.iter().chain(&servlets).copied(), findings);

    let lists = &config.applications;
    let order = listed("order", lists.order.as_deref(), &chainable, findings);
    let running = listed("servlets", lists.servlets.as_deref(), &servlets, findings);
    let retired: Vec<&str> = chainable.into_iter().filter(|name| !order.contains(name)).collect();
    let services = services(config);

    let mut entries = Vec::new();
    for name in order.iter().chain(&retired).chain(&running) {
        let is_retired = retired.contains(name);
        let Some(mut section) = Section::find(name, config, findings) else { continue };
        let mut common = section.take_common(findings);
        if !servlets.contains(name) {
            common.dial = section.take_dial(config, findings);
            reach::take(&mut section, &mut common, compiled, config, findings);
        }
        let mut services = services.clone();
        services.extend(common.may_order_backup.then(|| interface::BACKUP.to_owned()));
        let kind = match compiled.has(name) {
            true => compiled.make(&section, is_retired, findings),
            false => remote::read(&section, config, compiled, &services, findings),
        };
        if matches!(&kind, Some(Kind::Http(_, server)) if server.is_hosted) {
            common.token = common.token.or_else(|| hosted::token(config, name));
        }
        entries.extend(kind.map(|kind| Entry { name: (*name).into(), kind, is_retired, common }));
    }
    for entry in &entries {
        check_entry(config, entry, &services, findings);
    }
    for name in servlets.iter().filter(|name| !running.contains(name)) {
        let what =
            format!("`{name}` is not in `servlets`: calls that still have it get no service");
        findings.warning(&["applications", "servlets"], &what);
    }
    warn_of_timers(config, &entries, findings);
    Installed(entries)
}

/// The services that every application may ask and tell.
fn services(config: &Resolved) -> BTreeSet<String> {
    let mut services: BTreeSet<String> = config.service.keys().cloned().collect();
    services.extend(config.registrar.as_ref().map(|_| REGISTRATIONS.to_owned()));
    services.extend(config.users.as_ref().map(|_| interface::USERS.to_owned()));
    services.extend(config.storage.as_ref().map(|_| interface::STORAGE.to_owned()));
    if config.why_no_objects().is_none() {
        services.extend([interface::SWITCHES, interface::PROMPTS].map(str::to_owned));
    }
    services
}

fn check_names<'a>(names: impl Iterator<Item = &'a str>, findings: &mut Findings<'_>) {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    let mut numbers = BTreeMap::new();
    for name in names {
        let what = if RESERVED.contains(&name) {
            format!("`{name}` is the name of a built-in application")
        } else if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(is_allowed) {
            format!("`{name}` cannot be the name of an application")
        } else {
            match numbers.insert(call::number_of(name), name) {
                None => continue,
                Some(other) if other == name => {
                    format!("the program has two applications that are called `{name}`")
                }
                Some(other) => format!(
                    "the names `{other}` and `{name}` have the same hash, so that replicas could \
                     not tell them apart"
                ),
            }
        };
        let remedy = format!(
            "give the new application another name, of 1 to {NAME_BYTES_MAX} ASCII letters, \
             digits, `-` and `_`"
        );
        findings.mistake(&["application", name], what, &remedy);
    }
}

/// Those of `known` that the list `applications.KEY` names, in its order; all without a list.
fn listed<'a>(
    key: &str,
    list: Option<&[String]>,
    known: &[&'a str],
    findings: &mut Findings<'_>,
) -> Vec<&'a str> {
    let Some(list) = list else { return known.to_vec() };
    let mut chosen = Vec::new();
    for (index, name) in list.iter().enumerate() {
        let path = ["applications", key, &index.to_string()];
        match known.iter().find(|known| *known == name) {
            Some(name) if chosen.contains(name) => {
                findings.mistake(&path, format!("`{name}` is listed twice"), "keep one of the two");
            }
            Some(name) => chosen.push(*name),
            None => {
                let remedy = match nearest(name, known) {
                    _ if RESERVED.contains(&name.as_str()) => {
                        "remove it: the built-in applications always come last".into()
                    }
                    Some(near) => format!("did you mean `{near}`?"),
                    None if known.is_empty() => {
                        "remove it, or start the program that has it".into()
                    }
                    None => format!("use one of: {}", known.join(", ")),
                };
                let what = format!("there is no application `{name}` that `{key}` could name");
                findings.mistake(&path, what, &remedy);
            }
        }
    }
    chosen
}

fn check_entry(
    config: &Resolved,
    entry: &Entry,
    services: &BTreeSet<String>,
    findings: &mut Findings<'_>,
) {
    let name = entry.name.as_str();
    let path = ["application", name];
    if entry.is_retired {
        let what =
            format!("`{name}` is not in `order`: it finishes its calls and takes no new ones");
        findings.warning(&["applications", "order"], &what);
    }
    let asked = entry.kind.deployed().into_iter().flat_map(|deployed| &deployed.services);
    let asked = asked.filter(|service| match service.as_str() {
        interface::RESOURCES | interface::CALLS => false,
        interface::BACKUP => !entry.common.may_order_backup,
        _ => true,
    });
    for service in asked.filter(|service| !services.contains(*service)) {
        let what = format!("`{name}` asks the service `{service}`, which is not configured");
        let remedy = match service.as_str() {
            REGISTRATIONS => "add [registrar] with its `domains`".into(),
            interface::BACKUP => "add `may_order_backup = true` to its section".into(),
            interface::SWITCHES | interface::PROMPTS => {
                config.why_no_objects().unwrap_or_default().into()
            }
            interface::USERS => "add [users], or a [[user]]".into(),
            interface::STORAGE => "add [storage] with a `folder`".into(),
            _ => format!("add [service.{service}] with its `url`"),
        };
        match entry.is_retired {
            true => findings.warning(&path, &what),
            false => findings.mistake(&path, what, &remedy),
        }
    }
    if entry.common.token.is_some() && config.admin.is_none() {
        let what = format!("the token of `{name}` is of no use: events are told at `admin.listen`");
        findings.warning(&path, &what);
    }
}

fn warn_of_timers(config: &Resolved, entries: &[Entry], findings: &mut Findings<'_>) {
    let hears_timers = |entry: &&Entry| {
        entry.kind.deployed().is_none_or(|deployed| deployed.events.contains(&EventKind::Timer))
    };
    let names: Vec<&str> = entries.iter().filter(hears_timers).map(|entry| &*entry.name).collect();
    let Some(sites) = config.sites.as_ref().filter(|_| !names.is_empty()) else { return };
    let has_balancer = config.sip.as_ref().is_some_and(|sip| sip.edge.is_some());
    let may_wake = sites.peer.iter().all(|peer| peer.activation == Activation::OnMessage);
    let until = match has_balancer && may_wake {
        true => "its route is changed (`rehome route set`, or `balancer.auto_failover`)",
        false => "its calls are woken (`rehome backup activate`)",
    };
    let names = names.join("`, `");
    let what = format!("when a site dies, the timers of `{names}` wait until {until}");
    findings.warning(&["sites"], &what);
}

/// `[application.NAME]` is read in two parts, and is open to the settings of a Rust application.
#[cfg(test)]
pub(crate) fn schema(generator: &mut schemars::SchemaGenerator) -> schemars::Schema {
    use schemars::JsonSchema;
    let parts = [section::Common::json_schema(generator), remote::Keys::json_schema(generator)];
    let keys: serde_json::Map<_, _> = parts
        .iter()
        .filter_map(|it| it.get("properties")?.as_object().cloned())
        .flatten()
        .collect();
    schemars::json_schema!({
        "type": "object",
        "additionalProperties": { "type": "object", "properties": keys },
    })
}

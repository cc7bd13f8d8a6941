//! The section of an application that runs on a server of its own, behind HTTP.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use interface::EventKind;
use interface::host::{Deployed, KeyHeader, Remote, Runs, WhenAway};
use serde::Deserialize;

use super::section::Section;
use super::{Compiled, Kind, hosted};
use crate::Resolved;
use crate::check::Findings;
use crate::mistake::nearest;
use crate::secrets::Secret;
use crate::sections::services::{HttpUrl, Texts, roots};

/// A phone gives up on a request after 32 s (RFC 3261 §17.1.2.2, Timer F).
const WITHIN_MS_MAX: u64 = 30_000;
const PATIENCE_S_MAX: u64 = 86_400;
/// Requests with these methods belong to something that has begun already.
const NEVER_BEGIN: [&str; 5] = ["ACK", "BYE", "CANCEL", "PRACK", "UPDATE"];

/// Where the steps of an application are sent.
#[derive(Clone, PartialEq, Eq)]
pub struct Server {
    /// The name of the application.
    pub name: String,
    /// Its addresses, in the order in which they are tried.
    pub urls: Vec<String>,
    /// What requests and answers are signed with.
    pub secret: Option<String>,
    /// The file that the secret came from.
    pub secret_file: Option<PathBuf>,
    /// The events that are sent to it.
    pub events: BTreeSet<EventKind>,
    /// How long a phone waits for it.
    pub within: Duration,
    /// The certificates that are trusted instead of those of the system.
    pub ca_file: Option<PathBuf>,
    /// The hosts of the deployment run its code.
    pub is_hosted: bool,
}

#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct Keys {
    /// HTTP: one `http` or `https` address, or a list; after silence the next one is tried.
    /// Default: required for a server of its own.
    url: Option<Texts>,
    /// HTTP: in place of `url`, the hosts run the code that `rehome deploy` has given them. Its
    /// secret and its token are made for it.
    #[serde(default)]
    hosted: bool,
    /// HTTP: the CAs that an `https` server is checked against. Default: those of the system.
    ca_file: Option<PathBuf>,
    /// HTTP: signs requests and answers. Any text that is not empty, without the white space around
    /// it. Without one there is a warning, unless all addresses are loopback or `https`.
    secret: Option<Secret>,
    /// HTTP: a file that holds `secret`; read again when an address answers 401 or 403.
    secret_file: Option<PathBuf>,
    /// HTTP: the events that are sent to it. Default: all but `request`, `refused` and `replaced`.
    #[cfg_attr(test, schemars(with = "Option<BTreeSet<crate::foreign::EventKind>>"))]
    events: Option<BTreeSet<EventKind>>,
    /// HTTP: the requests that begin something with it. Default: `["INVITE"]`.
    methods: Option<Vec<String>>,
    /// HTTP: how long it is waited for while a phone waits; 1 to 30000. Default: `2000`.
    within_ms: Option<u64>,
    /// HTTP: how long it is waited for after other events; 1 to 86400. Default: `60`.
    patience_s: Option<u64>,
    /// HTTP: when it has not answered in time, `refuse` answers 503 or ends the call, and `go_on`
    /// goes on without it.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "crate::foreign::WhenAway"))]
    when_away: WhenAway,
    /// HTTP: requests other than INVITE share a state by the address in this header.
    #[cfg_attr(test, schemars(with = "Option<crate::foreign::KeyHeader>"))]
    key: Option<KeyHeader>,
}

/// Reads a section whose name the program does not know.
pub(super) fn read(
    section: &Section<'_>,
    config: &Resolved,
    compiled: &Compiled,
    services: &BTreeSet<String>,
    findings: &mut Findings<'_>,
) -> Option<Kind> {
    let name = section.name;
    if ["url", "hosted"].iter().all(|key| !section.table.get_ref().contains_key(*key)) {
        report_unknown(name, compiled, findings);
        return None;
    }
    // A known level has been taken out of the section.
    if section.table.get_ref().contains_key("protection") {
        let what = "this is no level of protection".into();
        findings.mistake(&section.path("protection"), what, "write `steady` or `acknowledged`");
        return None;
    }
    let keys: Keys = section.read(findings)?;
    let remote = patience(section, &keys, findings);
    let urls = urls(section, &keys, config, findings)?;
    let mut secret = section.secret("secret", keys.secret, keys.secret_file.clone(), findings);
    if keys.hosted && secret.is_none() {
        secret = hosted::secret(config, name);
    }
    let ca_file = keys.ca_file;
    if let Some(Err(what)) = ca_file.as_deref().map(roots) {
        let remedy = "name a readable file of certificates in PEM form";
        findings.mistake(&section.path("ca_file"), what, remedy);
    }
    check_urls(section, &urls, secret.is_some(), findings);
    let is_usual = |kind: &EventKind| !matches!(kind, EventKind::Request | EventKind::Refused);
    let usual = || EventKind::ALL.iter().copied().filter(is_usual).collect();
    let events = keys.events.unwrap_or_else(usual);
    if [EventKind::Begin, EventKind::Told, EventKind::Web].iter().all(|it| !events.contains(it)) {
        let what = format!("`{name}` hears neither `begin` nor `told`, so it starts no work");
        findings.warning(&section.path("events"), &what);
    }
    let deployed = Deployed {
        part: interface::host::Part::Ordinary,
        name: name.into(),
        version: String::new(),
        methods: methods(section, keys.methods, findings),
        events: events.clone(),
        services: services.clone(),
        runs: Runs::Remote(remote),
    };
    let secret = secret.map(|secret| secret.0);
    let server = Server {
        name: name.into(),
        urls,
        secret,
        secret_file: keys.secret_file,
        events,
        within: remote.within,
        ca_file,
        is_hosted: keys.hosted,
    };
    Some(Kind::Http(deployed, server))
}

fn urls(
    section: &Section<'_>,
    keys: &Keys,
    config: &Resolved,
    findings: &mut Findings<'_>,
) -> Option<Vec<String>> {
    let (what, remedy) = match (&keys.url, keys.hosted, hosted::gateway(config)) {
        (Some(Texts(urls)), false, _) => return Some(urls.clone()),
        (None, true, Some(gateway)) => {
            return Some(vec![format!("http://{gateway}/{}", section.name)]);
        }
        (None, true, None) => {
            ("only the hosts of `rehome init` run code", "run its server yourself, and give `url`")
        }
        (Some(_), true, _) => ("both `url` and `hosted` are given", "keep one of the two"),
        (None, false, _) => ("the application runs nowhere", "add the `url` of its server"),
    };
    findings.mistake(&section.path("hosted"), what.into(), remedy);
    None
}

fn report_unknown(name: &str, compiled: &Compiled, findings: &mut Findings<'_>) {
    let known: Vec<&str> = compiled.names().collect();
    let remedy = match nearest(name, &known) {
        Some(near) => format!("did you mean `{near}`? Its name is set in the program"),
        None if known.is_empty() => {
            "add the `url` of its server, or start the program that was built with it".into()
        }
        None => format!("add the `url` of its server, or use one of: {}", known.join(", ")),
    };
    let what = format!("this program has no application `{name}`, and the section has no `url`");
    findings.mistake(&["application", name], what, &remedy);
}

fn patience(section: &Section<'_>, keys: &Keys, findings: &mut Findings<'_>) -> Remote {
    let times = [
        ("within_ms", keys.within_ms, WITHIN_MS_MAX),
        ("patience_s", keys.patience_s, PATIENCE_S_MAX),
    ];
    for (key, time, max) in times {
        if let Some(time) = time.filter(|time| !(1..=max).contains(time)) {
            let what = format!("{key} = {time} is too short or too long");
            findings.mistake(&section.path(key), what, &format!("write 1 to {max}"));
        }
    }
    let default = Remote::default();
    Remote {
        within: keys.within_ms.map_or(default.within, Duration::from_millis),
        patience: keys.patience_s.map_or(default.patience, Duration::from_secs),
        when_away: keys.when_away,
        key: keys.key,
    }
}

fn methods(
    section: &Section<'_>,
    written: Option<Vec<String>>,
    findings: &mut Findings<'_>,
) -> Vec<String> {
    let mut methods = written.unwrap_or_else(|| vec!["INVITE".into()]);
    for method in &mut methods {
        method.make_ascii_uppercase();
        let is_word = !method.is_empty() && method.bytes().all(|byte| byte.is_ascii_alphabetic());
        if !is_word || NEVER_BEGIN.contains(&method.as_str()) {
            findings.mistake(
                &section.path("methods"),
                format!("`{method}` is not the method of a request that begins something"),
                "write for example `methods = [\"INVITE\", \"MESSAGE\"]`; requests within a call \
                 are the event `request`",
            );
        }
    }
    methods
}

fn check_urls(
    section: &Section<'_>,
    urls: &[String],
    is_signed: bool,
    findings: &mut Findings<'_>,
) {
    let path = section.path("url");
    let example = "write for example `url = \"http://127.0.0.1:8000/\"`";
    if urls.is_empty() {
        findings.mistake(&path, "the list of addresses is empty".into(), example);
    }
    for url in urls {
        match HttpUrl::parse(url) {
            Ok(url) if !url.is_protected() && !is_signed => {
                let what = format!("whoever answers at {url} steers calls: add `secret_file`");
                findings.warning(&path, &what);
            }
            Ok(_) => {}
            Err(why) => {
                findings.mistake(&path, format!("`{url}` is not an HTTP address: {why}"), example)
            }
        }
    }
}

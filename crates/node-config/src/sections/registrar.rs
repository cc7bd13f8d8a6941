//! The `[registrar]` section: whose users register here, and for how long.

use std::path::PathBuf;
use std::time::Duration;

use applications::registrar::{self, CONTACTS_MAX};
use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;
use crate::file::{File, Role};

/// RFC 3261 §10.3: what is an hour or more may not be refused as too brief.
const EXPIRES_MIN_MAX: u32 = 3_600;
/// Many NATs forget an idle UDP flow after 30 s. This leaves time for two more pings.
const KEEP_ALIVE_S: u64 = 20;
const KEEP_ALIVE_S_MAX: u64 = 3_600;

/// `[registrar]`. What is absent is the application's default.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Registrar {
    /// Hosts of the addresses of record.
    pub domains: Vec<String>,
    /// Granted to who names no expiry.
    pub expires_default_s: Option<u32>,
    /// What is shorter is refused.
    pub expires_min_s: Option<u32>,
    /// What is longer is shortened.
    pub expires_max_s: Option<u32>,
    /// Phones are told to refresh within this, while their bindings last as long as without it.
    pub refresh_s: Option<std::num::NonZeroU32>,
    /// Bindings of one user.
    pub contacts_max: Option<usize>,
    /// At `contacts_max` the oldest binding goes.
    pub evict: Option<bool>,
    /// Path is followed.
    pub path: Option<bool>,
    /// What phones behind NAT are pinged with.
    pub keep_alive: Option<Ping>,
    /// Time between two pings.
    pub keep_alive_s: Option<u64>,
    /// Phones without a sign of NAT are pinged, too.
    #[serde(default)]
    pub keep_alive_all: bool,
    /// Where a server that stands alone keeps its registrations; empty for nowhere.
    pub keep_file: Option<PathBuf>,
}

/// `registrar.keep_alive`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ping {
    /// An OPTIONS request.
    Options,
    /// An empty line.
    Crlf,
    /// Nothing.
    Never,
}

/// Fills in the defaults that hold where users log in.
pub(crate) fn complete(config: &mut File) {
    let is_alone = stands_alone(config);
    let Some(section) = config.registrar.as_mut().filter(|_| config.users.is_some()) else {
        return;
    };
    section.evict.get_or_insert(true);
    section.path.get_or_insert(true);
    section.keep_alive.get_or_insert(Ping::Options);
    if is_alone {
        section.keep_file.get_or_insert_with(|| "registrations.db".into());
    }
}

fn stands_alone(config: &File) -> bool {
    config.role == Role::All && config.sites.as_ref().is_none_or(|sites| sites.peer.is_empty())
}

impl Resolved {
    /// Whether no other process could go on with the calls of this one.
    pub fn stands_alone(&self) -> bool {
        stands_alone(self)
    }

    /// The file of registrations, if this process has one.
    #[must_use]
    pub fn keep_file(&self) -> Option<PathBuf> {
        let file = self.registrar.as_ref()?.keep_file.as_ref()?;
        let is_kept = stands_alone(self) && !file.as_os_str().is_empty();
        Some(self.site.data_dir.as_ref().filter(|_| is_kept)?.join(file))
    }
}

impl Registrar {
    /// What the application is told.
    #[must_use]
    pub fn resolved(&self) -> registrar::Config {
        let default = registrar::Config::default();
        registrar::Config {
            domains: self.domains.clone(),
            expires_default: self.expires_default_s.unwrap_or(default.expires_default),
            expires_min: self.expires_min_s.unwrap_or(default.expires_min),
            expires_max: self.expires_max_s.unwrap_or(default.expires_max),
            refresh: self.refresh_s.map_or(default.refresh, Into::into),
            contacts_max: self.contacts_max.unwrap_or(default.contacts_max),
            evicts: self.evict.unwrap_or(default.evicts),
            has_path: self.path.unwrap_or(default.has_path),
            ..default
        }
    }

    /// What the engine is told.
    pub(crate) fn phones(&self) -> call::PhoneSetting {
        let is_wanted = self.keep_alive_s.is_some() || self.keep_alive_all;
        let ping = self.keep_alive.unwrap_or(if is_wanted { Ping::Options } else { Ping::Never });
        let keep_alive = (ping != Ping::Never).then(|| call::KeepAlive {
            every: Duration::from_secs(self.keep_alive_s.unwrap_or(KEEP_ALIVE_S)),
            asks: ping == Ping::Options,
            is_for_all: self.keep_alive_all,
        });
        call::PhoneSetting { has_path: self.resolved().has_path, keep_alive }
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(section) = &config.registrar else { return };
    let registrar = section.resolved();
    check_keeping(config, section, findings);
    if registrar.domains.is_empty() {
        findings.mistake(
            &["registrar", "domains"],
            "the registrar has no domain".into(),
            "write for example `domains = [\"example.com\"]`",
        );
    }
    for domain in registrar.domains.iter().filter(|domain| !is_host(domain)) {
        findings.mistake(
            &["registrar", "domains"],
            format!("`{domain}` is no host of an address of record"),
            "write the host alone, like \"example.com\": no `sip:`, user or port",
        );
    }
    let registrar::Config { expires_default, expires_min, expires_max, contacts_max, .. } =
        registrar;
    if expires_min == 0 || expires_min > EXPIRES_MIN_MAX {
        findings.mistake(
            &["registrar", "expires_min_s"],
            format!("expires_min_s = {expires_min} is not from 1 to {EXPIRES_MIN_MAX}"),
            "60 is the default; RFC 3261 lets nobody refuse an hour",
        );
    }
    if expires_default < expires_min || expires_max < expires_default {
        findings.mistake(
            &["registrar"],
            format!(
                "the expiries {expires_min} (least), {expires_default} (default) and \
                 {expires_max} (most) are not in order"
            ),
            "60, 3600 and 7200 are the defaults of `expires_min_s`, `expires_default_s` and \
             `expires_max_s`",
        );
    }
    if !(1..=CONTACTS_MAX).contains(&contacts_max) {
        findings.mistake(
            &["registrar", "contacts_max"],
            format!("contacts_max = {contacts_max} is not from 1 to {CONTACTS_MAX}"),
            "8 is the default",
        );
    }
    if config.users.is_some() {
        return;
    }
    findings.warning(
        &["registrar"],
        "the registrar asks nobody for a password: whoever reaches it may register any user",
    );
    unreached(config, &registrar.domains, findings);
}

fn check_keeping(config: &Resolved, section: &Registrar, findings: &mut Findings<'_>) {
    if let Some(every) = section.keep_alive_s.filter(|it| !(1..=KEEP_ALIVE_S_MAX).contains(it)) {
        findings.mistake(
            &["registrar", "keep_alive_s"],
            format!("keep_alive_s = {every} is not from 1 to {KEEP_ALIVE_S_MAX}"),
            "20 is the default; `keep_alive = \"never\"` switches pings off",
        );
    }
    let names_file = section.keep_file.as_ref().is_some_and(|file| !file.as_os_str().is_empty());
    if names_file && !stands_alone(config) {
        findings.warning(
            &["registrar", "keep_file"],
            "`keep_file` is not used: it is for role `all` without other sites",
        );
    }
}

fn unreached(config: &Resolved, domains: &[String], findings: &mut Findings<'_>) {
    let routes = config.b2bua.iter().flat_map(|b2bua| &b2bua.routes);
    for (index, route) in routes.enumerate() {
        let is_taken = |ours: &String| {
            route.domain.as_ref().is_some_and(|domain| domain.eq_ignore_ascii_case(ours))
        };
        if domains.iter().any(is_taken) {
            let index = index.to_string();
            findings.warning(
                &["b2bua", "routes", index.as_str()],
                "no call takes this route: the registrar answers for its domain",
            );
        }
    }
}

pub(super) fn is_host(text: &str) -> bool {
    let uri = format!("sip:{text}").parse::<sip_message::Uri>();
    uri.is_ok_and(|uri| uri.host().is_some_and(|host| host.to_string().eq_ignore_ascii_case(text)))
}

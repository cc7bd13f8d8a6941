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
///
/// With `[users]`, phones log in with a password, and calls to a user ring them. **Without
/// `[users]`, no password is asked for**, so keep the registrar behind an edge that asks. Requests
/// to these domains are then answered 302 with the contacts, the preferred one first, or 404, and
/// do not reach `[b2bua]`.
///
/// What a user has registered is a call without legs: it is counted, replicated, woken and given
/// back as one, and `rehome calls --records` shows it. `[limits]` says how many REGISTERs are
/// accepted. Outbound (RFC 5626) over UDP, GRUUs, and Date in answers are not supported. All
/// engines of all sites need the same `domains`, because these decide which call a request belongs
/// to.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Registrar {
    /// Hosts of the users' addresses, upper or lower case; the host alone, `"example.com"`. At
    /// least one.
    pub domains: Vec<String>,
    /// The interval for phones that ask for none, between `expires_min_s` and `expires_max_s`.
    /// Default: `3600`.
    pub expires_default_s: Option<u32>,
    /// Shorter intervals are refused with 423 and Min-Expires. 1 to 3600. Default: `60`.
    pub expires_min_s: Option<u32>,
    /// Longer intervals are shortened to this. Default: `7200`.
    pub expires_max_s: Option<u32>,
    /// A 200 names at most this interval, so that a phone soon notices a dead edge. Its binding
    /// lasts as long as without the key. At least 1.
    pub refresh_s: Option<std::num::NonZeroU32>,
    /// Contacts of one user. 1 to 16. Default: `8`.
    pub contacts_max: Option<usize>,
    /// At `contacts_max` the oldest contact goes; otherwise the new one gets 403. Default: `true`
    /// with `[users]`.
    pub evict: Option<bool>,
    /// Path (RFC 3327) is followed; otherwise it is ignored. Default: `true` with `[users]`.
    pub path: Option<bool>,
    /// What phones behind NAT are pinged with. Default: `options` with `[users]`, `keep_alive_s` or
    /// `keep_alive_all`; else `never`.
    pub keep_alive: Option<Ping>,
    /// Time between two pings. 1 to 3600. Default: `20`.
    pub keep_alive_s: Option<u64>,
    /// Phones that show no sign of a NAT are pinged, too. Default: they are, but need not
    /// answer.
    pub keep_alive_all: Option<bool>,
    /// Where each edge of a deployment has its own address, Rehome opens a UDP phone's NAT for the
    /// other edge, and connects a phone that was picked up as its edge died. Both bend RFC 3261.
    /// Default: `true`.
    pub second_flow: Option<bool>,
    /// The file that keeps registrations over a restart, relative to `site.data_dir`; `""` for
    /// none. Only for role `all` without other sites. Default: `"registrations.db"` with `[users]`.
    pub keep_file: Option<PathBuf>,
}

/// `registrar.keep_alive`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
    pub(crate) fn phones(&self, config: &Resolved) -> call::PhoneSetting {
        let is_for_all = self.keep_alive_all == Some(true);
        let is_wanted = self.keep_alive_s.is_some() || is_for_all;
        let ping = self.keep_alive.unwrap_or(if is_wanted { Ping::Options } else { Ping::Never });
        let keep_alive = (ping != Ping::Never).then(|| call::KeepAlive {
            every: Duration::from_secs(self.keep_alive_s.unwrap_or(KEEP_ALIVE_S)),
            asks: ping == Ping::Options,
            is_for_all,
        });
        let second_flow = self.second_flow.unwrap_or(true);
        // A server that stands alone only appends a line for a refresh, and syncs nothing.
        let may_rest = !config.stands_alone();
        let suspects_nat = self.keep_alive_all.is_none();
        call::PhoneSetting {
            has_path: self.resolved().has_path,
            keep_alive,
            suspects_nat,
            second_flow,
            may_rest,
        }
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

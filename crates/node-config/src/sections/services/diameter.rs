//! `[service.NAME.diameter]`, and the URLs of Diameter peers (RFC 6733 §4.3.1).
//!
//! It reads the files of certificates, and connects to nothing.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use diameter_client::{Definition, Dictionary, Interface, Template};
use rustls::ClientConfig;
use rustls::pki_types::ServerName;
use serde::Deserialize;
use tokio_rustls::TlsConnector;

use super::{HttpUrl, Section, Service, URLS_MAX, roots};
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;

/// `[service.NAME.diameter]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Diameter {
    /// The Origin-Host of requests, and the beginning of each Session-Id. Change it only while no
    /// call has a session.
    pub origin_host: String,
    /// Its realm.
    pub origin_realm: String,
    /// The realm of the servers. Default: `origin_realm`.
    pub destination_realm: Option<String>,
    /// The name under which this process connects. Default: `siteID.` before `origin_host`; in role
    /// `engine`, `tier.name` before that.
    pub identity: Option<String>,
    /// What is offered in the exchange of capabilities. Default: `["Ro", "Rf", "Sh"]`.
    #[serde(default = "interfaces")]
    #[cfg_attr(test, schemars(with = "Vec<crate::foreign::Interface>"))]
    pub interfaces: Vec<Interface>,
    /// The longest wait for an answer (Tx), before the call asks again. Default: `10000`.
    pub answer_ms: Option<usize>,
    /// The silence after which a peer is asked whether it lives (Tw); at
    /// least 6000. Default: `30000`.
    pub watchdog_ms: Option<usize>,
    /// The pause before a connection is made again (Tc). Default: `5000`.
    pub reconnect_ms: Option<usize>,
    /// TLS: the certificate of `identity`, with its chain. `aaas://` needs it, `key_file` and the
    /// service's `ca_file`.
    pub cert_file: Option<PathBuf>,
    /// TLS: the key of `cert_file`.
    pub key_file: Option<PathBuf>,
    /// AVPs beside the built-in ones.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "BTreeMap<String, crate::foreign::Definition>"))]
    pub dictionary: BTreeMap<String, Definition>,
    /// The request for each name of a question.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "BTreeMap<String, crate::foreign::Template>"))]
    pub questions: BTreeMap<String, Template>,
}

fn interfaces() -> Vec<Interface> {
    Interface::ALL.into()
}

/// Where a peer listens.
#[derive(Clone, Debug)]
pub struct Url {
    /// Its host and port, in the form from which connections are made.
    pub at: HttpUrl,
    is_tls: bool,
}

impl Url {
    fn parse(text: &str) -> Result<Self, String> {
        let (is_tls, port, rest) = match text.split_once("://") {
            Some(("aaa", rest)) => (false, 3868, rest),
            Some(("aaas", rest)) => (true, 5658, rest),
            _ => return Err("it begins with neither `aaa://` nor `aaas://`".into()),
        };
        let rest = rest.trim_end_matches(";protocol=diameter").trim_end_matches(";transport=tcp");
        if rest.contains(['/', ';', '?', '#']) {
            return Err("it has more than a host and a port; the transport is always TCP".into());
        }
        let has_port = rest.rsplit(']').next().is_some_and(|end| end.contains(':'));
        let port = if has_port { String::new() } else { format!(":{port}") };
        Ok(Self { at: HttpUrl::parse(&format!("http://{rest}{port}"))?, is_tls })
    }

    /// What a connection needs if it has TLS. The files are read each time, so that renewed
    /// certificates need no restart.
    pub fn tls(
        &self,
        service: &Service,
    ) -> Result<Option<(TlsConnector, ServerName<'static>)>, String> {
        let Some(section) = service.diameter.as_ref().filter(|_| self.is_tls) else {
            return Ok(None);
        };
        let (Some(ca), Some(cert), Some(key)) =
            (&service.ca_file, &section.cert_file, &section.key_file)
        else {
            return Err("`aaas://` needs `ca_file`, `cert_file` and `key_file`".into());
        };
        let chain = node_tls::certificates("cert_file", cert).map_err(|it| it.what)?;
        let private = node_tls::private_key("key_file", key).map_err(|it| it.what)?;
        let config =
            ClientConfig::builder_with_provider(rustls::crypto::ring::default_provider().into())
                .with_safe_default_protocol_versions()
                .map_err(|error| error.to_string())?
                .with_root_certificates(roots(ca)?)
                .with_client_auth_cert(chain, private)
                .map_err(|error| format!("`cert_file` and `key_file` are no pair: {error}"))?;
        let name = ServerName::try_from(self.at.host.clone()).map_err(|error| error.to_string())?;
        Ok(Some((Arc::new(config).into(), name)))
    }
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (scheme, (host, port)) =
            (if self.is_tls { "aaas" } else { "aaa" }, self.at.host_and_port());
        match host.contains(':') {
            true => write!(f, "{scheme}://[{host}]:{port}"),
            false => write!(f, "{scheme}://{host}:{port}"),
        }
    }
}

/// Whether a service is meant to speak Diameter, even if it has mistakes.
pub(super) fn is_meant(service: &Service) -> bool {
    service.diameter.is_some() || service.url.0.iter().any(|url| url.starts_with("aaa"))
}

/// Reads the `url` of a service; the error says what is wrong with it.
pub fn peers(service: &Service) -> Result<Vec<Url>, String> {
    if !(1..=URLS_MAX).contains(&service.url.0.len()) {
        return Err(format!("the list must have 1 to {URLS_MAX} peers"));
    }
    service.url.0.iter().map(|url| Url::parse(url)).collect()
}

fn is_host(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    let is_label = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(is_plain);
    name.len() <= 240 && name.split('.').all(is_label)
}

/// Checks the services that speak Diameter, and leaves the name of this process in `identity`.
pub(super) fn check(config: &mut Resolved, findings: &mut Findings<'_>) {
    let site = format!("site{}", config.site.id);
    let engine = config.tier.as_ref().map_or("", |tier| tier.name.as_str());
    let own = if config.role == Role::All { site } else { format!("{engine}.{site}") };
    let mut connections = BTreeMap::new();
    for (name, service) in config.service.iter_mut().filter(|(_, service)| is_meant(service)) {
        let mut section = Section { name, findings };
        let urls = section.diameter_peers(service);
        let Some(diameter) = &mut service.diameter else {
            let what = format!("the service `{name}` lacks the names of Diameter");
            let remedy =
                format!("add [service.{name}.diameter] with `origin_host` and `origin_realm`");
            section.mistake("url", what, &remedy);
            continue;
        };
        section.diameter_names(diameter, &own);
        section.diameter_timers(diameter);
        section.diameter_requests(diameter);
        for url in urls.iter().map(Url::to_string) {
            if let Some(other) = connections.insert((url.clone(), diameter.identity.clone()), name)
            {
                section.mistake(
                    "url",
                    format!("`{other}` already connects to {url} under this name"),
                    "a peer takes one connection for each name: list it once, in one service, or \
                     give this service another `identity`",
                );
            }
        }
        section.diameter_security(service, &urls);
    }
}

impl Section<'_, '_> {
    fn wrong(&mut self, keys: &[&str], what: String, remedy: &str) {
        let path = [&["service", self.name, "diameter"][..], keys].concat();
        self.findings.mistake(&path, what, remedy);
    }

    fn diameter_peers(&mut self, service: &Service) -> Vec<Url> {
        for (key, is_given) in [
            ("secret", service.secret.is_some()),
            ("secret_file", service.secret_file.is_some()),
            ("password_file", service.password_file.is_some()),
            ("pool", service.pool.is_some()),
            ("keep_hours", service.keep_hours.is_some()),
            ("statements", !service.statements.is_empty()),
            ("bind_dn", service.bind_dn.is_some()),
            ("starttls", service.starttls.is_some()),
            ("searches", !service.searches.is_empty()),
            ("user", service.user.is_some()),
            ("requests", !service.requests.is_empty()),
        ] {
            if is_given {
                self.mistake(key, format!("`{key}` is not for Diameter"), "remove it");
            }
        }
        peers(service).unwrap_or_else(|why| {
            let what = format!("the URL of the service `{}` cannot be used: {why}", self.name);
            self.mistake("url", what, "write \"aaa://host:port\", \"aaas://host:port\" or a list");
            Vec::new()
        })
    }

    fn diameter_names(&mut self, diameter: &mut Diameter, own: &str) {
        let host = diameter.origin_host.strip_prefix("*.").unwrap_or(&diameter.origin_host);
        for (key, name) in [
            ("origin_host", Some(host)),
            ("origin_realm", Some(diameter.origin_realm.as_str())),
            ("destination_realm", diameter.destination_realm.as_deref()),
            ("identity", diameter.identity.as_deref()),
        ] {
            if let Some(name) = name.filter(|name| !is_host(name)) {
                let what = format!("{name:?} is no name of a host or realm");
                self.wrong(&[key], what, "use letters, digits, - and dots, as in the DNS");
            }
        }
        if diameter.identity.is_none() && !is_host(own) {
            self.wrong(
                &[],
                "this engine has no name under which it connects to Diameter peers".into(),
                "give each engine its own `identity`, or a `tier.name` of letters, digits and -",
            );
        }
        diameter.identity.get_or_insert(format!("{own}.{host}"));
    }

    fn diameter_timers(&mut self, diameter: &Diameter) {
        // RFC 3539 §3.4.1: the watchdog "MUST NOT be set lower than 6 seconds".
        for (key, value, least) in [
            ("answer_ms", diameter.answer_ms, 100),
            ("watchdog_ms", diameter.watchdog_ms, 6_000),
            ("reconnect_ms", diameter.reconnect_ms, 100),
        ] {
            if let Some(value) = value.filter(|value| !(least..=600_000).contains(value)) {
                let remedy = format!("write {least} to 600000, or remove the key");
                self.wrong(&[key], format!("{key} = {value} is too small or too large"), &remedy);
            }
        }
    }

    fn diameter_requests(&mut self, diameter: &Diameter) {
        if diameter.interfaces.is_empty() {
            self.wrong(&["interfaces"], "the list is empty".into(), "name Ro, Rf or Sh");
        }
        let (mut dictionary, mut codes) = (Dictionary::default(), BTreeMap::new());
        for (name, definition) in &diameter.dictionary {
            let twin = codes.insert((definition.vendor, definition.code), name);
            let twin = twin.map(|twin| format!("`{twin}` has the same vendor and code"));
            if let Some(why) = dictionary.define(name, definition.clone()).err().or(twin) {
                let what = format!("the AVP `{name}` cannot be added: {why}");
                self.wrong(&["dictionary", name], what, "mend it, or remove it");
            }
        }
        for (name, template) in &diameter.questions {
            if let Err(why) = template.check(&dictionary, &diameter.interfaces) {
                self.wrong(
                    &["questions", name],
                    format!("the request for `{name}` cannot be used: {why}"),
                    "mend it; an AVP that is not built in needs an entry in `dictionary`",
                );
            }
        }
    }

    fn diameter_security(&mut self, service: &Service, urls: &[Url]) {
        let has_own =
            service.diameter.iter().any(|it| it.cert_file.is_some() || it.key_file.is_some());
        if let Some(why) = urls.iter().find_map(|url| url.tls(service).err()) {
            let remedy = "name PEM files: `ca_file` beside `url`, the other two under `diameter`";
            self.mistake("url", why, remedy);
        } else if (has_own || service.ca_file.is_some()) && !urls.iter().any(|url| url.is_tls) {
            let what = "certificates are given, and no peer has TLS".into();
            self.mistake("url", what, "write `aaas://`, or remove the certificates");
        }
        if let Some(url) = urls.iter().find(|url| !url.is_tls && !url.at.is_protected()) {
            let what = format!("Diameter to {url} is not encrypted: use `aaas://`, or IPsec");
            self.findings.warning(&["service", self.name, "url"], &what);
        }
    }
}

#[cfg(test)]
mod tests;

//! `[web]`: the address at which applications serve HTTP to anybody.

use std::net::SocketAddr;
use std::path::PathBuf;

use interface::EventKind;
use node_tls::sip::Identity;
use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;

/// `[web]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Web {
    /// The TCP address, such as `"0.0.0.0:443"`. Its port is never that of the console.
    pub listen: SocketAddr,
    /// The applications that get the requests for `/NAME/`, as the event `web`.
    pub applications: Vec<String>,
    /// A certificate that browsers trust, with those up to its CA. Default: plain HTTP.
    pub certificate: Option<PathBuf>,
    /// The key of `certificate`.
    pub key: Option<PathBuf>,
}

impl Web {
    /// The certificate and its key.
    pub fn identity(&self) -> Option<Identity> {
        Some(Identity { certificate: self.certificate.clone()?, key: self.key.clone()? })
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(web) = &config.web else { return };
    let port = web.listen.port();
    // One name may lead to both addresses, so only another port makes another origin for certain.
    if config.admin.as_ref().is_some_and(|admin| admin.listen.port() == port) {
        let what = format!("at port {port}, the pages could share the origin of the console");
        findings.mistake(&["web", "listen"], what, "choose another port than `admin.listen` has");
    }
    let is_in_the_way = |other: SocketAddr| {
        let ips = [other.ip(), web.listen.ip()];
        other.port() == port && (ips[0] == ips[1] || ips.iter().any(|ip| ip.is_unspecified()))
    };
    if config.listener.iter().any(|listener| is_in_the_way(listener.listen)) {
        let what = format!("a [[listener]] has port {port} already");
        findings.mistake(&["web", "listen"], what, "choose another port");
    }
    if config.role.has_engine() {
        check_certificate(web, findings);
        check_applications(config, web, findings);
    }
}

fn check_certificate(web: &Web, findings: &mut Findings<'_>) {
    let remedy = "name a certificate and its key, both in PEM";
    if web.certificate.is_some() != web.key.is_some() {
        findings.mistake(&["web"], "`certificate` and `key` need each other".into(), remedy);
    } else if let Some(Err(unusable)) = web.identity().map(|identity| identity.read()) {
        findings.mistake(&["web", unusable.word], unusable.what, remedy);
    } else if let Some(what) = web.identity().and_then(|identity| identity.chain_fault()) {
        findings.flaw(&["web", "certificate"], what, node_tls::sip::CHAIN_REMEDY);
    } else if web.certificate.is_none() && !web.listen.ip().is_loopback() {
        let what = "pages and their sessions can be overheard: add `certificate` and `key`";
        findings.warning(&["web", "listen"], what);
    }
}

fn check_applications(config: &Resolved, web: &Web, findings: &mut Findings<'_>) {
    let path = ["web", "applications"];
    for name in &web.applications {
        if !config.application_names.contains(name) {
            let what = format!("there is no application `{name}`");
            findings.mistake(&path, what, "deploy it first, add its section, or remove the name");
        }
        let Some(entry) = config.installed.0.iter().find(|it| it.name == *name) else { continue };
        if entry.kind.deployed().is_none_or(|it| !it.events.contains(&EventKind::Web)) {
            let what = format!("`{name}` does not hear the event `web`");
            findings.mistake(&path, what, "add `web` to its events");
        }
    }
}

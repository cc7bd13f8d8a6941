//! The `[tls]` section, which secures a whole process with one certificate and one CA; the files of
//! the admin API's tokens; and the warnings about what leaves the machine without encryption.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use node_tls::own::Section;
use node_tls::{Material, examine, names, roots};
use rustls::pki_types::UnixTime;
use tokio_postgres::config::{Host, SslMode};

use super::database::DatabaseUrl;
use super::services::Location;
use super::sites::tls::told;
use crate::Resolved;
use crate::check::{Findings, split_host_port};
use crate::file::Role;
use crate::secrets::Secret;

/// A shorter token can be guessed where other machines can try it.
const TOKEN_BYTES_MIN: usize = 16;

const READABLE: &str = "name an existing file in PEM that this user may read";

impl Resolved {
    /// The CA that recommended commands name; `None` where they use `http://`.
    pub fn admin_ca_file(&self) -> Option<String> {
        // While a site changes over, plain HTTP is what all its processes take.
        let file = &self.tls.as_ref().filter(|tls| !tls.allow_plain)?.ca_file;
        Some(std::path::absolute(file).unwrap_or_else(|_| file.clone()).display().to_string())
    }
}

/// Leaves what the files of tokens hold beside their keys.
pub(crate) fn read_tokens(config: &mut Resolved, findings: &mut Findings<'_>) {
    let takes_plain_http = config.tls.as_ref().is_none_or(|tls| tls.allow_plain);
    if let Some(admin) = &mut config.admin {
        let (look, operate) = (&admin.look_token_file, &admin.operate_token_file);
        for (key, file, token) in [
            ("token_file", &admin.token_file, &mut admin.token),
            ("operate_token_file", operate, &mut admin.operate_token),
            ("look_token_file", look, &mut admin.look_token),
        ] {
            read_token(&["admin", key], file.as_deref(), token, findings);
        }
        let all = [&admin.token, &admin.operate_token, &admin.look_token];
        let is_short = all.into_iter().flatten().any(|token| token.0.len() < TOKEN_BYTES_MIN);
        if is_short && !admin.listen.ip().is_loopback() {
            let what = format!("a token of fewer than {TOKEN_BYTES_MIN} characters can be guessed");
            let remedy = "make one with `openssl rand -hex 32`";
            if takes_plain_http {
                findings.flaw(&["admin"], what, remedy);
            } else {
                findings.warning(&["admin"], &format!("{what}: {remedy}"));
            }
        }
        if (1..all.len()).any(|at| all[at].is_some() && all[..at].contains(&all[at])) {
            findings.mistake(
                &["admin"],
                "two roles have the same token".into(),
                "make each token with `openssl rand -hex 32`",
            );
        }
    }
    let is_balancer = config.role == Role::Balancer;
    let Some(balancer) = config.balancer.as_mut().filter(|_| is_balancer) else { return };
    let path = ["balancer", "peer_token_file"];
    read_token(&path, balancer.peer_token_file.as_deref(), &mut balancer.peer_token, findings);
    for (index, site) in balancer.site.iter_mut().enumerate() {
        let path = ["balancer", "site", &index.to_string(), "admin_token_file"];
        read_token(&path, site.admin_token_file.as_deref(), &mut site.admin_token, findings);
    }
}

fn read_token(
    path: &[&str],
    file: Option<&Path>,
    token: &mut Option<Secret>,
    findings: &mut Findings<'_>,
) {
    if token.as_ref().is_some_and(|token| token.0.trim().is_empty()) {
        let inline: Vec<&str> = path.iter().map(|key| key.trim_end_matches("_file")).collect();
        let remedy = "make one with `openssl rand -hex 32`";
        return findings.mistake(&inline, "the token is empty".into(), remedy);
    }
    let Some(file) = file else { return };
    if token.is_some() {
        let what = "both a token and its file are given".into();
        return findings.mistake(path, what, "keep one of the two");
    }
    let read = connector::text_file::read(file);
    let text = read.as_deref().unwrap_or_default().trim();
    let file = file.display();
    if let Err(error) = &read {
        let what = format!("cannot read {file}: {error}");
        findings.mistake(path, what, "make the file readable for this user");
    } else if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_graphic()) {
        let what = format!("{file} holds no token, which is one word of visible ASCII characters");
        findings.mistake(path, what, "make it with `openssl rand -hex 32`");
    }
    // After a mistake the key stands for the token, so that no second mistake is told of it.
    let text = if text.is_empty() { path.join(".") } else { text.to_owned() };
    *token = Some(Secret(text));
}

/// After the values themselves were checked.
pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    match &config.tls {
        Some(section) => certificate(config, section, findings),
        None => plain_requests(config, findings),
    }
    plain_servers(config, findings);
}

fn certificate(config: &Resolved, section: &Section, findings: &mut Findings<'_>) {
    if section.allow_plain {
        findings.warning(
            &["tls", "allow_plain"],
            "processes without TLS are still accepted: remove `allow_plain` when all have [tls]",
        );
    }
    if let Some(Err(unusable)) = section.servers_ca_file.as_ref().map(|file| roots("", file)) {
        findings.mistake(&["tls", "servers_ca_file"], unusable.what, READABLE);
    }
    let material = match Material::read(&section.files()) {
        Ok(material) => material,
        Err(unusable) => return findings.mistake(&["tls", unusable.word], unusable.what, READABLE),
    };
    told(&examine(&material, UnixTime::now()), &["tls"], findings);
    let lacks = |name: &str| material.chain.first().is_some_and(|leaf| !names(leaf, name));
    let (path, own) = (["tls", "cert_file"], section.name_of(config.site.id));
    let has_links = matches!(config.role, Role::State | Role::Engine)
        || config.role == Role::All && config.sites.as_ref().is_some_and(|it| it.tls.is_none());
    if has_links && lacks(&own) {
        findings.mistake(
            &path,
            format!("the certificate does not name `{own}`, so its links would be refused"),
            "make it with that name among its `subjectAltName`, or write what it names in \
             `tls.name` here, and in `sites.peer.tls_name` at other sites",
        );
    }
    let admin = config.admin.as_ref().map(|admin| admin.listen.ip());
    let admin = admin.filter(|ip| !ip.is_unspecified() && !ip.is_loopback());
    if let Some(ip) = admin.filter(|ip| lacks(&ip.to_string())) {
        let what = format!(
            "the certificate does not name {ip}, so balancers and commands refuse the admin API \
             at that address: add `IP:{ip}` to its `subjectAltName`"
        );
        findings.warning(&path, &what);
    }
}

/// One warning for the requests to admin APIs, which only `[tls]` encrypts.
fn plain_requests(config: &Resolved, findings: &mut Findings<'_>) {
    let is_far = |addresses: &[SocketAddr]| addresses.iter().any(|it| !it.ip().is_loopback());
    let mut open: Vec<(&[&str], &str)> = Vec::new();
    if config.admin.as_ref().is_some_and(|admin| is_far(&[admin.listen])) {
        open.push((&["admin", "listen"], "the requests to the admin API, with their tokens"));
    }
    if let Some(balancer) = config.balancer.as_ref().filter(|_| config.role == Role::Balancer)
        && (is_far(&balancer.peers.0) || balancer.site.iter().any(|site| is_far(&site.admin.0)))
    {
        open.push((&["balancer"], "the requests to sites and other balancers"));
    }
    let Some((path, _)) = open.first() else { return };
    let what = open.iter().map(|(_, what)| *what).collect::<Vec<_>>().join("; ");
    let what = format!(
        "these are not encrypted: {what}. Add [tls] with `cert_file`, `key_file` and `ca_file`; \
         `docs/operating/certificates.md` has the steps"
    );
    findings.warning(path, &what);
}

fn plain_servers(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(etcd) = config.coordination.as_ref().filter(|_| config.role == Role::State) {
        let plain = etcd.endpoints.iter().filter_map(|url| url.strip_prefix("http://"));
        if plain.filter_map(split_host_port).any(|(host, _)| !is_local(host)) {
            findings.warning(
                &["coordination", "endpoints"],
                "the requests to etcd are not encrypted: give it a certificate, and write \
                 `https://`",
            );
        }
    }
    let mut warn = |path: &[&str], server: &tokio_postgres::Config| {
        let is_far = |host: &Host| matches!(host, Host::Tcp(name) if !is_local(name));
        // Who writes `sslmode=disable` has decided.
        if server.get_ssl_mode() == SslMode::Prefer && server.get_hosts().iter().any(is_far) {
            findings.warning(
                path,
                "the connections to PostgreSQL are not encrypted: give it a certificate, and add \
                 `?sslmode=require` to the URL",
            );
        }
    };
    let database = config.database.as_ref().filter(|_| config.role.has_tier());
    if let Some(Ok(DatabaseUrl::Postgres(server))) = database.map(|database| database.url()) {
        warn(&["database", "url"], &server);
    }
    if !config.role.has_engine() {
        return;
    }
    let users = config.users.as_ref().and_then(|users| users.url.as_deref());
    if let Some(Ok(Location::Postgres(server))) = users.map(crate::sections::services::database) {
        warn(&["users", "url"], &server);
    }
    for (name, service) in &config.service {
        if let Ok(Location::Postgres(server)) = service.place() {
            warn(&["service", name, "url"], &server);
        }
    }
}

fn is_local(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

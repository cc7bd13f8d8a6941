//! Checks `[[listener]]` and `[connections]`, and reads their certificates and that of the console
//! as a handshake would.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;

use node_tls::Unusable;
use rustls::pki_types::{ServerName, UnixTime};
use rustls::sign::CertifiedKey;

use super::{Connections, Listener, identity};
use crate::Resolved;
use crate::check::{Findings, split_host_port};
use crate::file::Role;

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    console(config, &mut Table { path: &["admin"], findings });
    let sip = config.sip.as_ref().filter(|_| config.role.has_engine());
    let balancer = config.balancer.as_ref().filter(|_| config.role == Role::Balancer);
    let Some(udp) = balancer.map(|it| it.listen).or(sip.and_then(|sip| sip.listen)) else {
        return without_edge(config, findings);
    };
    for (index, one) in config.listener.iter().enumerate() {
        let table = &mut Table { path: &["listener", &index.to_string()], findings };
        addresses(one, udp, table);
        let of_engine = || split_host_port(&sip.filter(|_| one.advertise.is_none())?.advertise);
        let host = one.host_and_port().or_else(of_engine).map(|(host, _)| host);
        certificates(one, host, table);
        client_names(one, table);
    }
    connections(&config.connections, &mut Table { path: &["connections"], findings });
}

fn console(config: &Resolved, table: &mut Table<'_, '_>) {
    let Some(admin) = &config.admin else { return };
    table.identity(admin.certificate.as_ref(), admin.key.as_ref());
    if admin.certificate.is_some() && config.tls.is_none() {
        table.mistake("certificate", "the admin API speaks no TLS", "add [tls]");
    }
}

/// One file may serve several roles, so a state process only warns.
fn without_edge(config: &Resolved, findings: &mut Findings<'_>) {
    let unused = "this section is not used: connections end at the balancers, or at a node that \
                  has `sip.listen`";
    if !config.listener.is_empty() && config.role.has_engine() {
        findings.mistake(
            &["listener"],
            "a node without `sip.listen` takes no connections".into(),
            "move [[listener]] to the files of its balancers",
        );
    } else if !config.listener.is_empty() {
        findings.warning(&["listener"], unused);
    }
    // A deployment has one file for all its processes, and its edges use this section.
    if config.connections != Connections::default() && config.member.is_none() {
        findings.warning(&["connections"], unused);
    }
}

fn addresses(one: &Listener, udp: SocketAddr, table: &mut Table<'_, '_>) {
    if !one.transport.is_stream() {
        let remedy = "remove this listener: UDP is at `sip.listen` or `balancer.listen`";
        table.mistake("transport", "a listener takes connections, and UDP has none", remedy);
    }
    if one.listen.port() == 0 {
        table.mistake("listen", "nobody can reach port 0", "5060 is usual for TCP, 5061 for TLS");
    }
    let (own, udp) = (one.listen.ip(), udp.ip());
    let is_covered = own == udp || udp.is_unspecified() && udp.is_ipv4() == own.is_ipv4();
    match &one.advertise {
        Some(text) if one.host_and_port().is_none() => table.mistake(
            "advertise",
            &format!("`{text}` is not a host and a port"),
            "write for example \"sip.example.com:5061\"",
        ),
        None if !is_covered && !own.is_unspecified() => table.warning(
            "listen",
            &format!("add `advertise`, unless the host of `sip.advertise` leads to {own} too"),
        ),
        Some(_) | None => {}
    }
    let (host, port) = one.host_and_port().unzip();
    if host.and_then(|host| host.parse().ok()).is_some_and(|ip: IpAddr| ip.is_unspecified()) {
        table.warning("advertise", "no client can reach this address: advertise the public one");
    }
    let port = port.filter(|port| *port != 0).unwrap_or(one.listen.port());
    if one.transport.is_websocket() && matches!(port, 5060 | 5061) {
        let what = format!("browsers refuse to connect to port {port}: take 443 or 8443");
        table.warning("listen", &what);
    }
}

/// `host` is what peers are told to connect to, if this file says it.
fn certificates(one: &Listener, host: Option<&str>, table: &mut Table<'_, '_>) {
    let has_first = one.certificate.is_some() || one.key.is_some();
    if !one.transport.is_secure() {
        if has_first || one.client_ca.is_some() || !one.more_certificates.is_empty() {
            let what = format!("`{}` is not encrypted, and uses no certificates", one.transport);
            table.mistake("transport", &what, "write `tls` or `wss`, or remove the certificates");
        }
        return;
    }
    if !has_first {
        let what = format!("`{}` needs a certificate", one.transport);
        table.mistake(
            "transport",
            &what,
            "add `certificate = \"sip.pem\"` and `key = \"sip.key\"`",
        );
    }
    let mut all = vec![table.identity(one.certificate.as_ref(), one.key.as_ref())];
    for (index, more) in one.more_certificates.iter().enumerate() {
        let index = index.to_string();
        let path = [table.path, &["more_certificates", &index]].concat();
        let mut table = Table { path: &path, findings: table.findings };
        all.push(table.identity(Some(&more.certificate), Some(&more.key)));
    }
    let mut leaves = all.iter().flatten().filter_map(|one| one.cert.first());
    if let Some(host) = host.filter(|host| !leaves.any(|leaf| node_tls::names(leaf, host))) {
        let what = format!(
            "no certificate names `{host}`, which this listener advertises: a client that connects \
             to that name refuses it"
        );
        table.warning("certificate", &what);
    }
    table.ca("client_ca", one.client_ca.as_ref());
}

fn client_names(one: &Listener, table: &mut Table<'_, '_>) {
    let Some(names) = &one.client_names else { return };
    let key = "client_names";
    if one.client_ca.is_none() {
        table.mistake(key, "no client is asked for a certificate", "add `client_ca`");
    }
    if names.is_empty() {
        table.mistake(key, "no client could connect", "name one, or remove the key");
    }
    for name in names.iter().filter(|name| ServerName::try_from(name.as_str()).is_err()) {
        let remedy = "write a whole name such as \"sip.example.com\", without `*` or a port";
        table.mistake(key, &format!("`{name}` is no name of a host"), remedy);
    }
}

fn connections(section: &Connections, table: &mut Table<'_, '_>) {
    table.identity(section.certificate.as_ref(), section.key.as_ref());
    table.ca("ca", section.ca.as_ref());
    for (key, value, least, most) in [
        ("message_bytes_max", section.message_bytes_max, 1_300, edge::MESSAGE_BYTES_MAX),
        ("unwritten_bytes_max", section.unwritten_bytes_max, 65_536, 1 << 30),
        ("read_within_ms", section.read_within_ms, 100, 600_000),
        ("connect_within_ms", section.connect_within_ms, 100, 32_000),
        ("keep_alive_s", section.keep_alive_s, 1, 7_200),
    ] {
        if let Some(value) = value.filter(|it| !(least..=most).contains(&(it.get() as usize))) {
            let what = format!("{key} = {value} is not from {least} to {most}");
            table.mistake(key, &what, "write a number in that range, or leave the key out");
        }
    }
}

/// The findings of one table of the file.
struct Table<'a, 'b> {
    path: &'a [&'a str],
    findings: &'a mut Findings<'b>,
}

impl Table<'_, '_> {
    fn mistake(&mut self, key: &str, what: &str, remedy: &str) {
        self.findings.mistake(&[self.path, &[key]].concat(), what.into(), remedy);
    }

    fn warning(&mut self, key: &str, what: &str) {
        self.findings.warning(&[self.path, &[key]].concat(), what);
    }

    fn unusable(&mut self, Unusable { word, what }: Unusable) {
        let remedy = match word {
            "key" => "name the key of the certificate: PEM, no passphrase, readable for this user",
            _ => "name a file of certificates in PEM that this user may read",
        };
        self.mistake(word, &what, remedy);
    }

    fn ca(&mut self, key: &'static str, file: Option<&PathBuf>) {
        if let Some(Err(unusable)) = file.map(|file| node_tls::roots(key, file)) {
            self.unusable(unusable);
        }
    }

    /// A certificate that has ended is no mistake: it must not keep the other transports down.
    fn identity(
        &mut self,
        certificate: Option<&PathBuf>,
        key: Option<&PathBuf>,
    ) -> Option<Arc<CertifiedKey>> {
        if certificate.is_some() != key.is_some() {
            let given = if key.is_some() { "key" } else { "certificate" };
            let remedy = "name both `certificate` and `key`; they may be the same file";
            self.mistake(given, &format!("`{given}` stands alone"), remedy);
        }
        let identity = identity(certificate, key)?;
        let certified = identity.read().map_err(|it| self.unusable(it)).ok()?;
        if let Some(what) = identity.chain_fault() {
            let path = [self.path, &["certificate"]].concat();
            self.findings.flaw(&path, what, node_tls::sip::CHAIN_REMEDY);
        }
        let life_s = node_tls::x509::life_s(certified.cert.first()?);
        match node_tls::sip::ends_at(&certified).map(|at| at.checked_sub(UnixTime::now().as_secs()))
        {
            Some(None) => {
                self.warning("certificate", "the certificate has ended: clients refuse it")
            }
            Some(Some(left)) if left < node_tls::overdue_s(life_s) => {
                let what = format!("the certificate ends in {} days", left / 86_400);
                self.warning("certificate", &what);
            }
            Some(Some(_)) | None => {}
        }
        Some(certified)
    }
}

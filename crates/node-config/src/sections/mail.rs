//! `[mail]`: the SMTP server that takes voicemail for users (RFC 6409, RFC 8314).

use std::net::IpAddr;
use std::path::PathBuf;

use serde::Deserialize;

use super::users::account::is_email;
use crate::Resolved;
use crate::check::{Findings, split_host_port};

/// `[mail]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Mail {
    /// `smtp://HOST:587`, or `smtps://HOST:465` for TLS from the first byte.
    pub server: String,
    /// The sender, such as `"Voicemail <voicemail@example.com>"`.
    pub from: String,
    /// What Rehome logs in with.
    pub user: Option<String>,
    /// A file with the password of `user`.
    pub password_file: Option<PathBuf>,
    /// An `smtp://` server has to offer STARTTLS. Default: `true`, unless it is on loopback.
    starttls: Option<bool>,
    /// A PEM file of authorities that count beside the system's, or the server's self-signed
    /// certificate.
    pub ca_file: Option<PathBuf>,
}

/// Where the server is.
#[derive(Debug, PartialEq, Eq)]
pub struct Server<'a> {
    /// Its name or address.
    pub host: &'a str,
    /// Its port.
    pub port: u16,
    /// How the connection is secured.
    pub security: Security,
}

/// How the connection to the server is secured.
#[derive(Debug, PartialEq, Eq)]
pub enum Security {
    /// The connection has no TLS.
    Plain,
    /// TLS begins after the greeting, and nothing is sent without it.
    StartTls,
    /// TLS begins with the first byte.
    Tls,
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

impl Mail {
    /// `None` if `server` cannot be read.
    pub fn server(&self) -> Option<Server<'_>> {
        let (scheme, place) = self.server.split_once("://")?;
        let (host, port) = split_host_port(place.trim_end_matches('/'))?;
        let security = match scheme {
            "smtps" => Security::Tls,
            "smtp" if self.starttls.unwrap_or(!is_loopback(host)) => Security::StartTls,
            "smtp" => Security::Plain,
            _ => return None,
        };
        Some(Server { host, port, security })
    }

    /// The display name of the sender, which may be empty, and its address.
    pub fn sender(&self) -> (&str, &str) {
        let from = self.from.trim();
        match from.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')) {
            Some((name, address)) => (name.trim().trim_matches('"'), address),
            None => ("", from),
        }
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(mail) = &config.mail else { return };
    let mut wrong = |key: &str, what: &str, remedy: &str| {
        findings.mistake(&["mail", key], what.into(), remedy);
    };
    if config.storage.is_none() {
        wrong("server", "mail waits in the storage, and there is none", "add [storage]");
    }
    if !config.has_events() {
        wrong("server", "mail follows the events of calls", "remove `events.enabled = false`");
    }
    match mail.server() {
        None => wrong(
            "server",
            "this is no mail server",
            "write it like \"smtp://mail.example.com:587\"",
        ),
        Some(Server { host, security: Security::Plain, .. })
            if mail.user.is_some() && !is_loopback(host) =>
        {
            wrong("starttls", "the password would be sent without TLS", "remove this line");
        }
        Some(_) => {}
    }
    if !is_email(mail.sender().1) || mail.from.contains(char::is_control) {
        wrong("from", "this is no e-mail address", "write it like \"voicemail@example.com\"");
    }
    if mail.user.is_some() != mail.password_file.is_some() {
        wrong("user", "a login needs `user` and `password_file`", "give both, or neither");
    }
    for (key, file) in [("password_file", &mail.password_file), ("ca_file", &mail.ca_file)] {
        if let Some(file) = file
            && let Err(error) = connector::text_file::read(file)
        {
            let what = format!("cannot read {}: {error}", file.display());
            wrong(key, &what, "make the file readable for this user");
        }
    }
}

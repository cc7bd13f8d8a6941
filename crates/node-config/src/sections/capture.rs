//! `[capture]`: where an engine sends a copy of each SIP message.

use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;
use crate::secrets::Secret;

/// A password takes room in every datagram.
const PASSWORD_BYTES_MAX: usize = 255;

/// `[capture]`.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Capture {
    /// Host and port of the collector; a name is looked up again every 30 s.
    pub to: String,
    /// The number by which the collector knows this sender. Default: `site.id`.
    pub id: Option<u32>,
    /// The key that the collector wants, at most 255 bytes.
    pub password: Option<Secret>,
    /// Requests of these methods, and their responses, are left out.
    #[serde(default)]
    pub skip_methods: Vec<String>,
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(capture) = &config.capture else { return };
    if !config.role.has_engine() {
        let what = format!("role `{}` has no engine: it captures nothing", config.role.as_str());
        findings.warning(&["capture"], &what);
    }
    let is_address = capture.to.rsplit_once(':').is_some_and(|(host, port)| {
        let is_name = !host.is_empty() && !host.contains([':', '/', ' ']);
        let is_host = is_name || capture.to.parse::<std::net::SocketAddr>().is_ok();
        is_host && port.parse::<u16>().is_ok_and(|port| port > 0)
    });
    if !is_address {
        let what = format!("`{}` is not a host and a port", capture.to);
        findings.mistake(&["capture", "to"], what, "write for example \"homer.example.com:9060\"");
    }
    if capture.password.as_ref().is_some_and(|password| password.0.len() > PASSWORD_BYTES_MAX) {
        let what = format!("the password has more than {PASSWORD_BYTES_MAX} bytes");
        findings.mistake(&["capture", "password"], what, "choose a shorter one");
    }
    for method in &capture.skip_methods {
        if method.is_empty() || !method.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            let (what, remedy) =
                (format!("`{method}` is no method"), "write [\"OPTIONS\", \"NOTIFY\"]");
            findings.mistake(&["capture", "skip_methods"], what, remedy);
        }
    }
}

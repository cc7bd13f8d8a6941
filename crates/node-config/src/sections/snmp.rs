//! `[snmp]`: the SNMP daemon of the machine, through which a process is watched.

use std::net::SocketAddr;

use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;

/// A name is a part of each object's number, and those have at most 128 parts (RFC 2578 §3.5).
const NAME_BYTES_MAX: usize = 32;
const OID_PARTS_MAX: usize = 20;
/// The longest path of a Unix socket.
const PATH_BYTES_MAX: usize = 107;

/// `[snmp]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Snmp {
    /// The daemon's `agentXSocket`: the path of a socket, or an address of loopback like
    /// `"127.0.0.1:705"` for its `tcp:127.0.0.1:705`. AgentX has no authentication, so with TCP any
    /// user of the machine can act as a subagent.
    #[serde(default = "agentx")]
    pub agentx: String,
    /// What the process is called in the tables: up to 32 letters, digits, `-`, `_` or `.`. Each
    /// process at one daemon needs its own. Default: its name in a site file, or else the name of
    /// the configuration file, without `.toml`.
    pub name: Option<String>,
    /// The root of the MIB, in at most 20 numbers.
    #[serde(default = "oid")]
    pub oid: String,
}

fn agentx() -> String {
    "/var/agentx/master".into()
}

/// Below the enterprise number that RFC 5612 reserves for documentation.
fn oid() -> String {
    "1.3.6.1.4.1.32473.1".into()
}

impl Snmp {
    /// The parts of `oid`, if it is sound.
    pub fn root(&self) -> Option<Vec<u32>> {
        let parts = self.oid.strip_prefix('.').unwrap_or(&self.oid).split('.');
        let parts: Vec<u32> = parts.map(|part| part.parse().ok()).collect::<Option<_>>()?;
        let begins_well = matches!(parts[..], [0 | 1, 0..40, _, ..] | [2, _, _, ..]);
        (begins_well && parts.len() <= OID_PARTS_MAX).then_some(parts)
    }

    /// The unit `rehome@NAME` reads `NAME.toml`, so the file's name is one that operators know.
    pub fn name_in(&self, config: &Resolved) -> String {
        self.name.clone().or_else(|| config.source.process.clone()).unwrap_or_else(|| {
            let stem = config.source.own.file_stem().unwrap_or_default().to_string_lossy();
            let stem: String = stem.chars().filter(is_of_name).take(NAME_BYTES_MAX).collect();
            if stem.is_empty() { config.role.as_str().into() } else { stem }
        })
    }
}

fn is_of_name(letter: &char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.')
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(snmp) = &config.snmp else { return };
    let agentx = &snmp.agentx;
    let wrong = match agentx.parse::<SocketAddr>() {
        Ok(address) if !address.ip().is_loopback() => {
            Some(format!("{address} is not of loopback, and AgentX has no authentication"))
        }
        Ok(address) if address.port() == 0 => Some("nobody listens on port 0".into()),
        Ok(_) => None,
        Err(_) if !agentx.starts_with('/') => {
            Some(format!("`{agentx}` is neither an absolute path nor an address"))
        }
        Err(_) => (agentx.len() > PATH_BYTES_MAX)
            .then(|| format!("the path of a socket has at most {PATH_BYTES_MAX} bytes")),
    };
    if let Some(what) = wrong {
        let remedy = "name the `agentXSocket` of this machine's snmpd, like \
                      \"/var/agentx/master\" or \"127.0.0.1:705\"";
        findings.mistake(&["snmp", "agentx"], what, remedy);
    }
    let is_sound = |name: &&String| {
        (1..=NAME_BYTES_MAX).contains(&name.len()) && name.chars().all(|it| is_of_name(&it))
    };
    if let Some(name) = snmp.name.as_ref().filter(|name| !is_sound(name)) {
        let remedy = format!("write 1 to {NAME_BYTES_MAX} letters, digits, `-`, `_` or `.`");
        findings.mistake(&["snmp", "name"], format!("`{name}` cannot be a name"), &remedy);
    }
    if snmp.root().is_none() {
        let what = format!("`{}` is no object identifier of 3 to {OID_PARTS_MAX} parts", snmp.oid);
        findings.mistake(&["snmp", "oid"], what, "write it in numbers: \"1.3.6.1.4.1.32473.1\"");
    }
}

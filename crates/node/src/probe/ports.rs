//! Binds each address of a configuration for a moment.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::ErrorKind;
use std::net::{TcpListener, UdpSocket};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use super::Notes;
use crate::config::Config;
use crate::config::check::bound_addresses;

pub(super) fn try_all(config: &Config, notes: &mut Notes<'_>) {
    let [udp, tcp] = bound_addresses(config);
    let mut servers = None;
    for (transport, addresses) in [("UDP", udp), ("TCP", tcp)] {
        for (key, address) in addresses {
            let bound = match transport {
                "UDP" => UdpSocket::bind(address).map(drop),
                _ => TcpListener::bind(address).map(drop),
            };
            let Err(error) = bound else { continue };
            let port = address.port();
            let is_held = |process: &PathBuf| holds(process, transport, port);
            if servers.get_or_insert_with(|| servers_of(&config.source.path)).iter().any(is_held) {
                continue;
            }
            let (why, remedy) = match error.kind() {
                ErrorKind::AddrInUse => (
                    "another program uses it".into(),
                    format!("choose another port, or end what `ss -lntup sport = :{port}` names"),
                ),
                ErrorKind::AddrNotAvailable => (
                    "it is no address of this machine".into(),
                    "write one that `ip address` lists".into(),
                ),
                ErrorKind::PermissionDenied => (
                    "this user may not use ports below 1024".into(),
                    "run the server with CAP_NET_BIND_SERVICE, as the units of the package do"
                        .into(),
                ),
                _ => (error.to_string(), "write another address".into()),
            };
            notes.obstacle(&key, format!("{transport} {address} cannot be bound: {why}"), remedy);
        }
    }
}

/// The folders in `/proc` of the processes that were started with `serve` and this file.
fn servers_of(file: &Path) -> Vec<PathBuf> {
    let Ok(file) = file.canonicalize() else { return Vec::new() };
    let serves = |process: &PathBuf| {
        let line = fs::read(process.join("cmdline")).unwrap_or_default();
        let mut words = line.split(|byte| *byte == 0).skip_while(|word| *word != b"serve");
        words.any(|word| {
            let mut forms = [&b"--config="[..], b"-c=", b"-c"].into_iter();
            let named = forms.find_map(|form| word.strip_prefix(form)).unwrap_or(word);
            let named = process.join("cwd").join(OsStr::from_bytes(named));
            named.canonicalize().is_ok_and(|named| named == file)
        })
    };
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    processes.map(|entry| entry.path()).filter(serves).collect()
}

/// Whether a process has a socket on this port. Where its sockets may not be looked at, any socket
/// on that port is taken for its own.
fn holds(process: &Path, transport: &str, port: u16) -> bool {
    let own: Option<BTreeSet<PathBuf>> = fs::read_dir(process.join("fd"))
        .and_then(|files| files.map(|file| Ok(fs::read_link(file?.path()).ok())).collect())
        .map(|links: Vec<_>| links.into_iter().flatten().collect::<BTreeSet<_>>())
        .ok()
        .filter(|links| !links.is_empty());
    ["", "6"].into_iter().any(|family| {
        let table = process.join(format!("net/{}{family}", transport.to_lowercase()));
        // proc_net(5): the second column is `address:port` in hexadecimal, the tenth the inode.
        fs::read_to_string(table).unwrap_or_default().lines().any(|line| {
            let columns: Vec<_> = line.split_whitespace().collect();
            let [_, local, _, _, _, _, _, _, _, inode, ..] = columns[..] else { return false };
            let socket = PathBuf::from(format!("socket:[{inode}]"));
            local.ends_with(&format!(":{port:04X}"))
                && own.as_ref().is_none_or(|own| own.contains(&socket))
        })
    })
}

//! Binds each address of a configuration for a moment.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs;
use std::io::ErrorKind;
use std::net::{TcpListener, UdpSocket};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use node_config::Config;
use node_config::check::bound_addresses;

use super::Notes;
use crate::net::streams::sctp;

pub(super) fn try_all(config: &Config, notes: &mut Notes<'_>) {
    let [udp, tcp, mut of_sctp] = bound_addresses(config);
    if !super::sctp::is_there(config, notes) {
        of_sctp.clear();
    }
    let mut servers = None;
    for (transport, addresses) in [("UDP", udp), ("TCP", tcp), ("SCTP", of_sctp)] {
        let ss = if transport == "SCTP" { "-lnSp" } else { "-lntup" };
        for (key, address) in addresses {
            let bound = match transport {
                "UDP" => UdpSocket::bind(address).map(drop),
                "SCTP" => sctp::socket(address).and_then(|socket| {
                    socket.set_reuseaddr(true)?;
                    socket.bind(address)
                }),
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
                    format!("choose another port, or end what `ss {ss} sport = :{port}` names"),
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
    let is_own = |inode: &str| {
        let socket = PathBuf::from(format!("socket:[{inode}]"));
        own.as_ref().is_none_or(|own| own.contains(&socket))
    };
    if transport == "SCTP" {
        // The sixth column is the port in decimal, the eighth the inode.
        let table = fs::read_to_string(process.join("net/sctp/eps")).unwrap_or_default();
        return table.lines().any(|line| {
            let columns: Vec<_> = line.split_whitespace().collect();
            let [_, _, _, _, _, local, _, inode, ..] = columns[..] else { return false };
            local.parse() == Ok(port) && is_own(inode)
        });
    }
    ["", "6"].into_iter().any(|family| {
        let table = process.join(format!("net/{}{family}", transport.to_lowercase()));
        // proc_net(5): the second column is `address:port` in hexadecimal, the tenth the inode.
        fs::read_to_string(table).unwrap_or_default().lines().any(|line| {
            let columns: Vec<_> = line.split_whitespace().collect();
            let [_, local, _, _, _, _, _, _, _, inode, ..] = columns[..] else { return false };
            local.ends_with(&format!(":{port:04X}")) && is_own(inode)
        })
    })
}

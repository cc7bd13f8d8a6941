//! Two nodes of Kamailio, each with an rtpengine on its own host.

use std::path::{Path, PathBuf};
use std::process::Command;

use xtask::folder::write;
use xtask::process::Server;

use super::duties::Books;
use super::network::Network;
use super::provider::{CARRIER, HOST_NAMES, HOSTS, User};
use crate::call::rig::{kamcmd, wait_until};

const COLUMNS: &str =
    "key_name(string) key_type(int) value_type(int) key_value(string) expires(int)\n";
/// The port for orders in `kamailio-busy-hour.cfg`.
const RELAY_PORT: u16 = 2223;
/// The empty tables that Kamailio's package has for `db_text`.
const EMPTY_TABLES: &str = "/usr/share/kamailio/dbtext/kamailio";

/// The folder of each node.
pub(super) struct Nodes([PathBuf; 2]);

impl Nodes {
    /// Gives the processes too, once the nodes know each other.
    pub(super) fn start(
        root: &Path,
        network: &Network,
        files: &Path,
        phones: u32,
        has_keys: bool,
    ) -> Result<(Self, Vec<Server>), String> {
        let template = root.join("bench/peers/kamailio-busy-hour.cfg");
        let template = std::fs::read_to_string(&template)
            .map_err(|error| format!("{}: {error}", template.display()))?;
        let folders = [0, 1].map(|host| files.join(HOST_NAMES[host]));
        let mut servers = Vec::new();
        for (host, folder) in folders.iter().enumerate() {
            std::fs::create_dir_all(folder.join("cdrs"))
                .map_err(|error| format!("{}: {error}", folder.display()))?;
            write_tables(folder, phones)?;
            if has_keys {
                copy_pua_tables(folder)?;
            }
            servers.push(network.hosts[host].inside(|| relay(host, folder))?);
            servers.push(network.hosts[host].inside(|| node(host, folder, &template, has_keys))?);
            let answers = || kamcmd(&folder.join("control"), "core.uptime").is_ok();
            wait_until(&mut servers, "Kamailio answers", answers)?;
        }
        wait_until(&mut servers, "the nodes of Kamailio know each other", || {
            folders.iter().all(|folder| {
                let nodes = kamcmd(&folder.join("control"), "dmq.list_nodes");
                nodes.is_ok_and(|nodes| nodes.matches("status: active").count() == 2)
            })
        })?;
        Ok((Self(folders), servers))
    }

    /// `active` is the node that the phones use.
    pub(super) fn books(&self, active: usize) -> Result<Books, String> {
        let standby = self.0[1 - active].join("control");
        let number = |question: &str, label: &str| {
            let answer = kamcmd(&standby, question)?;
            let found = answer.lines().find_map(|line| line.trim().strip_prefix(label));
            let found = found.and_then(|digits| digits.parse::<u64>().ok());
            found.ok_or_else(|| format!("Kamailio's answer to {question} is: {answer}"))
        };
        let contacts = number("stats.get_statistics usrloc:", "usrloc:location_contacts = ")?;
        let dialogs = number("dlg.stats_active", "ongoing: ")?;
        let cdrs = count_lines(&self.0[active].join("cdrs"))
            .map_err(|error| format!("the CDRs of Kamailio: {error}"))?;
        Ok(Books { copies: contacts + dialogs, key_copies: None, cdrs, unprotected_puts: 0 })
    }
}

fn count_lines(folder: &Path) -> std::io::Result<u64> {
    let mut lines = 0;
    for file in std::fs::read_dir(folder)? {
        lines += std::fs::read_to_string(file?.path())?.lines().count() as u64;
    }
    Ok(lines)
}

fn write_tables(folder: &Path, phones: u32) -> Result<(), String> {
    let mut users = COLUMNS.to_owned();
    let mut numbers = COLUMNS.to_owned();
    for user in User::all(phones) {
        users += &format!("{}:0:0:{}:0\n", user.name(), user.hash());
        numbers += &format!("{}:0:0:{}:0\n", user.number(), user.name());
    }
    write(folder, "users", &users)?;
    write(folder, "numbers", &numbers)?;
    Ok(())
}

/// The module `pua` works in memory, but does not start without its tables.
fn copy_pua_tables(folder: &Path) -> Result<(), String> {
    for name in ["version", "pua"] {
        let table = Path::new(EMPTY_TABLES).join(name);
        std::fs::copy(&table, folder.join(name))
            .map_err(|error| format!("{}: {error}", table.display()))?;
    }
    Ok(())
}

/// The relay forwards in user space, as Rehome's does on a machine without the kernel module.
fn relay(host: usize, folder: &Path) -> Result<Server, String> {
    let config = format!(
        "[rtpengine]\ntable = -1\ninterface = {}\nlisten-ng = 127.0.0.1:{RELAY_PORT}\n\
         port-min = 20000\nport-max = 29997\ntos = 184\nlog-level = 4\n",
        HOSTS[host]
    );
    let mut command = Command::new("rtpengine");
    command.args(["--foreground", "--log-stderr", "--config-file"]);
    command.arg(write(folder, "rtpengine.conf", &config)?);
    let log = folder.with_extension("relay.log");
    let mut relay = Server::start_logged(HOST_NAMES[host], command, &log)?;
    // Kamailio shuns a relay for a minute if its first ping fails.
    wait_until(std::slice::from_mut(&mut relay), "rtpengine listens", || {
        let sockets = std::fs::read_to_string("/proc/thread-self/net/udp");
        sockets.is_ok_and(|sockets| sockets.contains(&format!(":{RELAY_PORT:04X} ")))
    })?;
    Ok(relay)
}

fn node(host: usize, folder: &Path, template: &str, has_keys: bool) -> Result<Server, String> {
    let config = template
        .replace("@OWN@", &HOSTS[host].to_string())
        .replace("@OTHER@", &HOSTS[1 - host].to_string())
        .replace("@CARRIER@", &CARRIER.to_string())
        .replace("@FOLDER@", &folder.to_string_lossy());
    let mut command = Command::new("kamailio");
    // Pages of its pools that it never touches are not resident.
    command.args(["-DD", "-E", "-m", "1024", "-M", "128", "-x", "tlsf", "-X", "tlsf"]);
    if has_keys {
        command.args(["-A", "WITH_KEYS"]);
    }
    command.arg("-w").arg(folder).arg("-Y").arg(folder);
    command.arg("-f").arg(write(folder, "kamailio.cfg", &config)?);
    Server::start_logged(HOST_NAMES[host], command, &folder.with_extension("log"))
}

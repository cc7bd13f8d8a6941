//! Two sites on loopback, each with one engine and one partition of two replicas, all in their own
//! processes. Calls go to site 1, and site 2 keeps their copies.
//!
//! A site of several state processes needs etcd, and NATS for its queue. Each site has its own, and
//! they are counted. There is no balancer, as Kamailio has none either.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use xtask::folder::{Folder, write};
use xtask::install;
use xtask::load::ask;
use xtask::ports;
use xtask::process::Server;

use super::rig::{Admin, Backup, Ports, Rig, serves, wait_until};
use crate::site::{Etcd, SECRET, wait_until_taken};

/// The parts of each site: etcd, NATS, the replicas, the engine.
const NAMES: [[&str; 5]; 2] = [
    ["etcd 1", "nats 1", "replica 1a", "replica 1b", "engine 1"],
    ["etcd 2", "nats 2", "replica 2a", "replica 2b", "engine 2"],
];

/// Whether a part is a process of Rehome's own program.
pub(super) fn is_own(part: &Server) -> bool {
    !NAMES.iter().any(|names| names[..2].contains(&part.name))
}

struct Sites<'a> {
    root: &'a Path,
    program: &'a Path,
    folder: &'a Folder,
    files: &'a Path,
    callee: u16,
    /// Where the replicas of each site take the links of the other.
    gates: [[SocketAddr; 2]; 2],
    parts: Vec<Server>,
}

/// Starts both sites, and waits until they are whole and hear each other.
pub(super) fn start(
    root: &Path,
    program: &Path,
    (folder, files): (&Folder, &Path),
    Ports { server, callee }: Ports,
) -> Result<Rig, String> {
    let gates = [[ports::address()?, ports::address()?], [ports::address()?, ports::address()?]];
    let mut sites = Sites { root, program, folder, files, callee, gates, parts: Vec::new() };
    let admins = [sites.start(1, server)?, sites.start(2, ports::port()?)?];
    let mut parts = sites.parts;
    for ((replicas, engine), other) in admins.iter().zip(["2", "1"]) {
        let is_whole = |admin: &SocketAddr| {
            ask(*admin, "/v1/status").is_ok_and(|status| {
                status["view"]["members"] == 2
                    && status["peers"][other]["state"] == "serving"
                    && status["queue"]["away"] == false
            })
        };
        wait_until(&mut parts, "both sites are whole and linked", || {
            replicas.iter().any(is_whole) && serves(*engine)
        })?;
    }
    // A process ends sooner while what it depends on is still there.
    parts.reverse();
    let [_, (backup, _)] = admins;
    let backup = Backup::Site(backup.into_iter().map(Admin::Plain).collect());
    Ok(Rig { parts, backup: Some(backup), ..Rig::default() })
}

impl Sites<'_> {
    /// Starts site 1 or 2. Returns the admin addresses of its replicas, and that of its engine.
    fn start(&mut self, id: usize, sip: u16) -> Result<(Vec<SocketAddr>, SocketAddr), String> {
        let [etcd_name, nats_name, first, second, engine] = NAMES[id - 1];
        let (mut etcd, endpoint) = Etcd::start_in(&self.folder.below(etcd_name)?)?.into_parts();
        etcd.name = etcd_name;
        self.parts.push(etcd);
        let nats = self.nats(nats_name)?;
        let (other, [gate_a, gate_b]) = (3 - id, self.gates[2 - id]);
        let sites = |listen: SocketAddr| {
            format!(
                "[sites]\nlisten = '{listen}'\nbackup_to = {other}\nprotection = 'steady'\n\
                 [[sites.peer]]\nid = {other}\naddress = ['{gate_a}', '{gate_b}']\n"
            )
        };
        let (mut admins, mut tiers) = (Vec::new(), Vec::new());
        for (nth, name) in [first, second].into_iter().enumerate() {
            let (admin, tier, data) =
                (ports::address()?, ports::address()?, self.folder.below(name)?);
            let config = format!(
                "role = 'state'\n[site]\nid = {id}\ndata_dir = {data:?}\nsecret = '{SECRET}'\n\
                 [admin]\nlisten = '{admin}'\n\
                 [tier]\nlisten = '{tier}'\nname = 's{nth}'\nreplicas = 2\n\
                 [coordination]\nendpoints = ['{endpoint}']\n[queue]\nurl = 'nats://{nats}'\n{}",
                sites(self.gates[id - 1][nth])
            );
            self.parts.push(serve(self.program, name, self.files, &config)?);
            admins.push(admin);
            tiers.push(tier.to_string());
        }
        let admin = ports::address()?;
        let config = format!(
            "role = 'engine'\n[site]\nid = {id}\nsecret = '{SECRET}'\n[admin]\nlisten = '{admin}'\n\
             [sip]\nlisten = '127.0.0.1:{sip}'\nadvertise = '127.0.0.1:{sip}'\n\
             [admission]\npeers_only = false\n\
             [b2bua]\nnext_hop = '127.0.0.1:{}'\n[tier]\nname = 'e1'\nconnect = {tiers:?}\n{}",
            self.callee,
            sites(admin)
        );
        self.parts.push(serve(self.program, engine, self.files, &config)?);
        Ok((admins, admin))
    }

    /// It syncs each batch to the disk, as docs/operating/queue.md demands.
    fn nats(&mut self, name: &'static str) -> Result<SocketAddr, String> {
        let (listen, data) = (ports::address()?, self.folder.below(name)?);
        let config = format!(
            "listen: \"{listen}\"\n\
             jetstream {{ store_dir: {data:?}, sync_interval: always, max_file_store: 4GB }}\n"
        );
        let file = write(self.files, &format!("{name}.conf"), &config)?;
        let mut command = Command::new(install::nats(self.root));
        command.arg("-c").arg(&file);
        let mut server = Server::start_logged(name, command, &file.with_extension("log"))?;
        wait_until_taken(&mut server, listen)?;
        self.parts.push(server);
        Ok(listen)
    }
}

/// Starts one process of Rehome.
pub(super) fn serve(
    program: &Path,
    name: &'static str,
    files: &Path,
    config: &str,
) -> Result<Server, String> {
    let file = write(files, &format!("{name}.toml"), config)?;
    let mut command = Command::new(program);
    command.args(["serve", "--config"]).arg(&file);
    Server::start_logged(name, command, &file.with_extension("log"))
}

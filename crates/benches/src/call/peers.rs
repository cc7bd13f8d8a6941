//! The servers of the bench, and how each is started.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use clap::ValueEnum;
use xtask::folder::{Folder, write};
use xtask::load::ask;
use xtask::ports;
use xtask::process::Server;

use super::rig::{Admin, Backup, Ports, Rig, is_bound, kamcmd, serves, wait_until};
use super::{deployment, protected};
use crate::site::SECRET;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Peer {
    /// A proxy with tm and dialog.
    Kamailio,
    /// Engine and state tier in one process.
    Rehome,
    /// The same proxy on two nodes, which copy their dialogs with DMQ.
    KamailioDmq,
    /// Two sites of one process each, at the level `steady`.
    RehomeSteady,
    /// The same at the level `acknowledged`.
    RehomeAcknowledged,
    /// Two sites, each with an engine, two replicas, etcd and NATS.
    RehomeProtected,
    /// The two hosts and the witness of `rehome init`, with edges, login and accounting.
    RehomeDeployment,
}

impl Peer {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Kamailio => "kamailio",
            Self::Rehome => "rehome",
            Self::KamailioDmq => "kamailio-dmq",
            Self::RehomeSteady => "rehome-steady",
            Self::RehomeAcknowledged => "rehome-acknowledged",
            Self::RehomeProtected => "rehome-protected",
            Self::RehomeDeployment => "rehome-deployment",
        }
    }

    pub(super) fn is_rehome(self) -> bool {
        !matches!(self, Self::Kamailio | Self::KamailioDmq)
    }

    /// A call may take the CPU time of this many of Kamailio's.
    pub(super) fn goal(self) -> Option<f64> {
        match self {
            Self::Kamailio | Self::KamailioDmq | Self::Rehome => Some(1.0),
            Self::RehomeSteady => Some(0.8),
            Self::RehomeAcknowledged => Some(1.3),
            Self::RehomeProtected => Some(1.5),
            // It does much that its peer does not.
            Self::RehomeDeployment => None,
        }
    }

    /// Starts its processes, and waits until they serve. They log into `files`.
    pub(super) fn start(
        self,
        (root, program): (&Path, &Path),
        (folder, files): (&Folder, &Path),
        ports: Ports,
        rate: u32,
    ) -> Result<Rig, String> {
        match self {
            Self::Kamailio => {
                let config = template(root, "kamailio.cfg", ports)?;
                Ok(Rig { parts: vec![kamailio("node", files, ports, &config)?], ..Rig::default() })
            }
            Self::Rehome => {
                Ok(Rig { parts: vec![combined(program, files, 1, ports, "")?.0], ..Rig::default() })
            }
            Self::RehomeSteady => two_sites(program, files, ports, "steady"),
            Self::RehomeAcknowledged => two_sites(program, files, ports, "acknowledged"),
            Self::KamailioDmq => two_nodes(root, files, ports),
            Self::RehomeProtected => protected::start(root, program, (folder, files), ports),
            Self::RehomeDeployment => deployment::start(program, files, ports.callee, rate),
        }
    }
}

/// Starts site 1 or 2 as one process, and gives its admin address.
fn combined(
    program: &Path,
    files: &Path,
    id: usize,
    Ports { server, callee }: Ports,
    more: &str,
) -> Result<(Server, SocketAddr), String> {
    let (data, admin) = (files.join(format!("data{id}")), ports::address()?);
    let config = format!(
        "role = \"all\"\n[site]\nid = {id}\ndata_dir = {data:?}\nsecret = \"{SECRET}\"\n\
         [sip]\nlisten = \"127.0.0.1:{server}\"\nadvertise = \"127.0.0.1:{server}\"\n\
         [admission]\npeers_only = false\n\
         [b2bua]\nnext_hop = \"127.0.0.1:{callee}\"\n[admin]\nlisten = \"{admin}\"\n{more}"
    );
    let mut site = protected::serve(program, ["site 1", "site 2"][id - 1], files, &config)?;
    // One of two sites waits for the other before it serves.
    let is_up = || is_bound(server) && (!more.is_empty() || serves(admin));
    wait_until(std::slice::from_mut(&mut site), "Rehome serves", is_up)?;
    Ok((site, admin))
}

fn two_sites(program: &Path, files: &Path, first: Ports, level: &str) -> Result<Rig, String> {
    let gates = [ports::address()?, ports::address()?];
    let site = |id: usize, ports| {
        let (other, listen, address) = (3 - id, gates[id - 1], gates[2 - id]);
        let sites = format!(
            "[sites]\nlisten = '{listen}'\nbackup_to = {other}\nprotection = '{level}'\n\
             [[sites.peer]]\nid = {other}\naddress = '{address}'\n"
        );
        combined(program, files, id, ports, &sites)
    };
    let (one, home) = site(1, first)?;
    let (two, backup) = site(2, Ports { server: ports::port()?, ..first })?;
    let mut parts = vec![one, two];
    wait_until(&mut parts, "both sites are linked", || {
        serves(home)
            && ask(home, "/v1/status").is_ok_and(|it| it["peers"]["2"]["state"] == "serving")
    })?;
    let waiting = (level == "acknowledged").then_some(Admin::Plain(home));
    Ok(Rig { parts, backup: Some(Backup::Site(vec![Admin::Plain(backup)])), waiting, edge: None })
}

fn two_nodes(root: &Path, files: &Path, first: Ports) -> Result<Rig, String> {
    let second = Ports { server: ports::port()?, ..first };
    let controls = ["node-1.ctl", "node-2.ctl"].map(|name| files.join(name));
    let mut parts = Vec::new();
    for (name, ports, other, control) in
        [("node 1", first, second, &controls[0]), ("node 2", second, first, &controls[1])]
    {
        let config = template(root, "kamailio-dmq.cfg", ports)?
            .replace("@OTHER@", &format!("127.0.0.1:{}", other.server))
            .replace("@CONTROL@", &control.to_string_lossy());
        parts.push(kamailio(name, files, ports, &config)?);
    }
    wait_until(&mut parts, "the first node of Kamailio knows the second", || {
        let nodes = kamcmd(&controls[0], "dmq.list_nodes");
        nodes.is_ok_and(|nodes| nodes.matches("status: active").count() == 2)
    })?;
    let [_, control] = controls;
    Ok(Rig { parts, backup: Some(Backup::Node(control)), ..Rig::default() })
}

fn template(root: &Path, name: &str, ports: Ports) -> Result<String, String> {
    let file = root.join("bench/peers").join(name);
    Ok(std::fs::read_to_string(&file)
        .map_err(|error| format!("{}: {error}", file.display()))?
        .replace("@LISTEN@", &format!("127.0.0.1:{}", ports.server))
        .replace("@TARGET@", &format!("127.0.0.1:{}", ports.callee)))
}

fn kamailio(
    name: &'static str,
    files: &Path,
    ports: Ports,
    config: &str,
) -> Result<Server, String> {
    let file = write(files, &format!("{name}.cfg"), config)?;
    let mut command = Command::new("kamailio");
    command.args(["-DD", "-E", "-m", "256", "-M", "32", "-x", "tlsf", "-X", "tlsf"]);
    command.arg("-w").arg(files).arg("-Y").arg(files).arg("-f").arg(&file);
    let mut server = Server::start_logged(name, command, &file.with_extension("log"))?;
    wait_until(std::slice::from_mut(&mut server), "Kamailio listens", || is_bound(ports.server))?;
    Ok(server)
}

//! The deployment of `rehome init` on loopback: two hosts and a witness, with login and accounting.
//!
//! Each host is counted with all that its service runs. Its relay is among that, but carries no
//! call, as Kamailio has none.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::Value;
use xtask::folder::write;
use xtask::process::Server;

use super::host::Host;
use super::login;
use super::rig::{Admin, Backup, Rig, wait_until};

/// The name of each host, and that of its part in the table.
const NAMES: [(&str, &str); 3] = [("a", "host 1"), ("b", "host 2"), ("w", "witness")];
const SIP_PORT: u16 = 5060;
pub(crate) const SERVICE_PORT: u16 = 7400;
/// Each question starts a program, and a site that has joined late is healthy only after 30 s.
const ASK_EVERY: Duration = Duration::from_millis(500);

/// Three hosts that serve.
pub(crate) struct Deployed {
    pub(crate) parts: Vec<Server>,
    pub(crate) active: Host,
    pub(crate) standby: Host,
}

pub(super) fn start(program: &Path, files: &Path, callee: u16, rate: u32) -> Result<Rig, String> {
    let deployed = Deployed::start(program, files, callee, &login::sections(rate))?;
    Ok(Rig {
        edge: Some(deployed.sip()),
        parts: deployed.parts,
        waiting: Some(Admin::Host(deployed.active)),
        backup: Some(Backup::Site(vec![Admin::Host(deployed.standby)])),
    })
}

impl Deployed {
    /// Sets the hosts up as an operator does, and waits until calls are protected. `more` ends
    /// their file.
    pub(crate) fn start(
        program: &Path,
        files: &Path,
        callee: u16,
        more: &str,
    ) -> Result<Self, String> {
        let ips = free_addresses()?;
        let hosts = [0, 1, 2].map(|nth| Host {
            program: program.to_owned(),
            home: files.join(NAMES[nth].0),
            ip: ips[nth],
        });
        let mut init = hosts[0].command();
        init.args(["init", "--no-start", "--host", "a"]).arg(file(files, ips, callee, more)?);
        let begun = Host::answer(init)?;
        let mut parts = Vec::new();
        for (host, (name, part)) in hosts.iter().zip(NAMES) {
            if let Some(line) = begun["join"][name].as_str() {
                let mut join = host.command();
                join.args(line.split(' ').skip(1)).arg("--no-start");
                Host::answer(join)?;
            }
            let mut serve = host.command();
            serve.arg("serve");
            parts.push(Server::start_logged(part, serve, &host.home.with_extension("log"))?);
            let listens = || TcpStream::connect((host.ip, SERVICE_PORT)).is_ok();
            wait_until(&mut parts, "the service of a host listens", listens)?;
        }
        let [one, two, _] = hosts;
        for host in [&one, &two] {
            wait_until(&mut parts, "both hosts serve and protect their calls", || {
                std::thread::sleep(ASK_EVERY);
                host.site().is_ok_and(|it| protects(&it)) && host.edge().is_ok_and(|it| routes(&it))
            })?;
        }
        Ok(Self { parts, active: one, standby: two })
    }

    /// Where the edge of the first host takes SIP.
    pub(crate) fn sip(&self) -> SocketAddr {
        (self.active.ip, SIP_PORT).into()
    }
}

/// The ports of a host are fixed, so a second deployment on the machine needs other addresses.
fn free_addresses() -> Result<[Ipv4Addr; 3], String> {
    let three = |first: u8| [0, 1, 2].map(|nth| Ipv4Addr::new(127, 0, 0, first + nth));
    let is_free = |ip: &Ipv4Addr| TcpListener::bind((*ip, SERVICE_PORT)).is_ok();
    let free = (101..250).step_by(3).map(three).find(|ips| ips.iter().all(is_free));
    free.ok_or_else(|| format!("port {SERVICE_PORT} is taken on loopback"))
}

fn file(
    files: &Path,
    [a, b, w]: [Ipv4Addr; 3],
    callee: u16,
    more: &str,
) -> Result<PathBuf, String> {
    let text = format!(
        "[deployment]\nhosts = [{{ name = 'a', site = 1, address = '{a}' }}, \
         {{ name = 'b', site = 2, address = '{b}' }}, {{ name = 'w', address = '{w}' }}]\n\
         [registrar]\ndomains = ['{a}']\n[b2bua]\nnext_hop = '127.0.0.1:{callee}'\n\
         [accounting]\nfile = 'calls.jsonl'\n[media]\nrelay = 'never'\n{more}"
    );
    write(files, "deployment.toml", &text)
}

pub(crate) fn protects(site: &Value) -> bool {
    let link = &site["protection"]["link"];
    site["state"] == "serving" && link.is_object() && link["unprotected"].is_null()
}

pub(crate) fn routes(edge: &Value) -> bool {
    let sites = ["1", "2"].map(|site| &edge["balancer"]["health"][site]);
    sites.iter().all(|site| site["state"] == "healthy" && site["fenced"] == false)
}

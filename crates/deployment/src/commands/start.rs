//! The last steps of `init` and `join`: writes the host's files, and starts its service.

use std::io;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::fs::{MetadataExt as _, lchown};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use node_config::sections::applications::Compiled;
use node_stores::directory::Store;

use super::Start;
use crate::home::{self, Home};
use crate::install::{self, Installed};
use crate::layout::port;
use crate::nat::is_local;
use crate::proposal::Proposal;
use crate::{About as _, Outcome, within};

const UNIT: &str = "rehome-host.service";
const STARTS_WITHIN_S: u64 = 30;

pub(super) fn must_be_new(home: &Home) -> Outcome {
    let Ok(name) = home.name() else { return Ok(()) };
    Err(format!(
        "this machine is host {name} already\n  remedy: `rehome apply` changes the deployment; to \
         begin anew, stop the service and delete {}",
        home.0.display()
    ))
}

/// Returns what the operator is told.
pub(super) fn begin(
    home: &Home,
    store: Store,
    name: &str,
    how: &Start,
    compiled: &Compiled,
) -> Outcome<String> {
    let Proposal { name: file, settings, contents, .. } = Proposal::in_force(&store)?;
    install::trust(home, &store)?;
    install::find_interfaces(home, name, &settings)?;
    let installed = install::settings(home, (name, &file), (&settings, &contents), compiled)?;
    if !how.no_start {
        check_machine(&installed).map_err(|why| format!("{why}, and run this command again"))?;
    }
    if installed.layout.has_further_relay(&installed.host) {
        let ports = super::next_steps::ports_of_relay(&installed.host);
        eprintln!("note: open {ports} to everybody, and have the carrier allow RTP from here");
    }
    home.write(home::NAME, name)?;
    drop(store);
    let is_default = home.is_default();
    if is_default && let Ok(parent) = home.path("..").metadata() {
        hand_over(&home.0, parent.uid(), parent.gid()).about(home.0.display())?;
    }
    if how.no_start {
        return Ok(format!("This is host {name}. `rehome serve` runs its service."));
    }
    let systemctl = |words: &[&str]| {
        Command::new("systemctl").args(words).arg(UNIT).output().is_ok_and(|it| it.status.success())
    };
    let log = if is_default && Path::new("/run/systemd/system").exists() && systemctl(&["cat"]) {
        systemctl(&["enable", "--now"]);
        format!("`journalctl -u {UNIT}`")
    } else {
        eprintln!("note: no unit of systemd runs this host, so start `rehome serve` at each boot");
        detach(home).about("the service cannot be started")?
    };
    let Installed { layout, host, .. } = &installed;
    let admin = layout.processes_of(host)[0].admin;
    let started = within(STARTS_WITHIN_S, || TcpStream::connect(admin).about(admin));
    started
        .map_err(|why| format!("this is host {name}, but it does not start ({why}): see {log}"))?;
    Ok(format!("Host {name} runs. Its log: {log}"))
}

/// Finds what would keep the service from working, while the command can still be repeated.
fn check_machine(installed: &Installed) -> Outcome {
    let Installed { layout, host, rtpengine, bird, .. } = installed;
    if let Some(why) = installed.missing_mover() {
        return Err(why);
    }
    for (text, program, package) in
        [(rtpengine, "rtpengine", "rtpengine-daemon"), (bird, "bird", "bird2")]
    {
        if text.is_some() && Command::new(program).arg("--version").output().is_err() {
            return Err(format!(
                "there is no `{program}`\n  remedy: install the package {package}"
            ));
        }
    }
    let public = layout.ip_here(host.public());
    if let Some(ip) = [public].into_iter().chain(host.floating).find(|ip| !is_local(*ip)) {
        return Err(format!("this machine lacks {ip}\n  remedy: give it that address"));
    }
    if public != layout.ip(host.public()) {
        eprintln!("note: {} is taken to reach this machine by NAT, at {public}", host.public());
    }
    let [known, own] = layout.both_ips(host);
    if known != own && host.works_on_calls() && layout.of_site(host.site).count() > 1 {
        let remedy = "give all hosts an `address` in a private network or a VPN";
        return Err(format!("a site of several hosts cannot meet through NAT\n  remedy: {remedy}"));
    }
    let tcp = layout
        .processes_of(host)
        .into_iter()
        .map(|it| it.admin)
        .chain([layout.at(host, port::SERVICE)]);
    let udp = layout.has_edge(host).then(|| layout.sip_here(host));
    let udp = udp.into_iter().chain(rtpengine.as_ref().map(|_| layout.own_relay(host).control));
    let tried = tcp.map(|at| (at, TcpListener::bind(at).err()));
    let mut tried = tried.chain(udp.map(|at| (at, UdpSocket::bind(at).err())));
    match tried
        .find(|(_, error)| error.as_ref().is_some_and(|it| it.kind() == io::ErrorKind::AddrInUse))
    {
        Some((at, _)) => Err(format!("{at} is in use\n  remedy: stop the server that has it")),
        None => Ok(()),
    }
}

/// The unit runs as the owner of the folder above the home.
fn hand_over(path: &Path, user: u32, group: u32) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        path.read_dir()?.try_for_each(|entry| hand_over(&entry?.path(), user, group))?;
    }
    lchown(path, Some(user), Some(group))
}

/// Starts the service in the background, and returns where it logs.
fn detach(home: &Home) -> io::Result<String> {
    let path = home.path("service.log");
    let log = node_base::files::private::options().create(true).append(true).open(&path)?;
    let mut command = Command::new(std::env::current_exe()?);
    command.arg("serve").env("REHOME_HOME", &home.0).process_group(0);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn()?;
    Ok(path.display().to_string())
}

//! Asks a program of this host how it does, each in its own protocol. A probe reads no disk.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, ErrorKind, Write as _};
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, PoisonError};

use admin_api::{Announce, BgpOrder, BgpReply, BgpSession};
use cli::ClientError;
use serde_json::json;
use supervision::{Answer, Bgp, PROBE_WITHIN, Program, Progress, Route, Stopping};

use crate::home::Home;
use crate::install::Installed;
use crate::nat::is_local;
use crate::{Outcome, ng};

/// These are two commands for rtpengine, and a part of its reply to the second, in bencode.
const PING: &str = "d7:command4:pinge";
const LIST_ONE: &str = "d7:command4:list5:limiti1ee";
const EMPTY_LIST: &str = "5:callsle";

/// BIRD cannot start without making this socket, so the unit names a folder that is on no disk.
/// The default is relative to the working directory, because the path of a socket is short.
pub(super) fn bird_socket() -> PathBuf {
    let folder = std::env::var_os("REHOME_RUN").unwrap_or_else(|| "..".into());
    Path::new(&folder).join("bird.ctl")
}

#[derive(Clone)]
pub(super) enum Probe {
    Edge { admin: Admin, moving: Option<IpAddr> },
    Process(Admin),
    Relay { control: SocketAddr, edge: Option<Admin> },
    Bird,
}

/// The admin server of a process, which answers from the loop that carries SIP.
#[derive(Clone)]
pub(super) struct Admin {
    address: SocketAddr,
    clients: Clients,
}

/// The newest client of each admin server, since the host's token may change while a process runs.
pub(super) type Clients = Arc<Mutex<BTreeMap<SocketAddr, cli::Client>>>;

impl Probe {
    /// The programs that a host is to run, each with its probe.
    pub(super) fn all(
        home: &Home,
        installed: &Installed,
        clients: &Clients,
    ) -> Outcome<Vec<(Program, Self)>> {
        let Installed { layout, host, .. } = installed;
        let mut all = Vec::new();
        let mut edge = None;
        for process in layout.processes_of(host) {
            let program = Program::named(process.name).expect("each process is a program");
            let client = home.client(process.admin)?.waiting(PROBE_WITHIN);
            clients.lock().unwrap_or_else(PoisonError::into_inner).insert(process.admin, client);
            let admin = Admin { address: process.admin, clients: clients.clone() };
            // At a further host, the tap takes the order to drain in place of an edge.
            if matches!(program, Program::Edge | Program::Tap) {
                edge = Some(admin.clone());
            }
            let probe = match program {
                Program::Edge => Self::Edge { admin, moving: layout.moving_address(host) },
                _ => Self::Process(admin),
            };
            all.push((program, probe));
        }
        if installed.rtpengine.is_some() {
            let control = layout.own_relay(host).control;
            all.push((Program::Relay, Self::Relay { control, edge }));
        }
        if installed.bird.is_some() {
            all.push((Program::Bird, Self::Bird));
        }
        Ok(all)
    }

    /// Gives the host the moving address. Both edges always have it, so either can send from it.
    pub(super) fn prepare(&self) {
        if let Self::Edge { moving: Some(ip), .. } = self
            && lacks(*ip)
        {
            // The supervisor tells the operator if the address is still missing.
            drop(Command::new("ip").args(words_to_add(*ip).split(' ')).output());
        }
    }

    pub(super) fn ask(&self, pid: u32, bgp: Option<Bgp>, route: Route) -> Answer {
        self.prepare();
        let asked = match self {
            Self::Edge { moving: Some(ip), .. } if lacks(*ip) => {
                Ok(Answer::Unready(format!("the host lacks {ip}")))
            }
            // The address of a VPN goes with its link, and the process behind it is not to blame.
            Self::Edge { admin, .. } | Self::Process(admin) if !is_local(admin.address.ip()) => {
                Ok(Answer::Unknown(format!("{} cannot be used", admin.address.ip())))
            }
            Self::Edge { admin, .. } => admin.ask_edge(bgp).or_else(failure),
            Self::Process(admin) => admin.ask("/v1/health").or_else(failure),
            Self::Relay { control, .. } => ng::ask(*control, PING).map(|_| Answer::Ready),
            Self::Bird => ask_bird(route),
        };
        match asked {
            Ok(answer) => answer,
            Err(error) if !is_silence(&error) => Answer::Unknown(error.to_string()),
            Err(_) if free_descriptors(pid) == Some(0) => Answer::Exhausted,
            Err(_) if self.is_busy(pid) => Answer::Busy,
            Err(_) => Answer::Silent,
        }
    }

    /// Has the calls leave the relay that this probe asks.
    pub(super) fn drain(&self) -> Progress {
        if let Self::Relay { control, edge: Some(edge) } = self
            && edge.order(&BgpOrder { drain: true, ..BgpOrder::default() }).can_drain
            && ng::ask(*control, LIST_ONE).is_ok_and(|reply| !reply.contains(EMPTY_LIST))
        {
            return Progress::CallsLeave;
        }
        Progress::NothingToWaitFor
    }

    /// Has the edge that this probe asks give the work of its host to the other one.
    pub(super) fn hand_over(&self, stopping: Stopping) -> Progress {
        let Stopping { edge: edge_stops, site: site_stops } = stopping;
        let order = BgpOrder { edge_stops, site_stops, ..BgpOrder::default() };
        match self {
            Self::Edge { admin, .. } if admin.order(&order).hands_over => Progress::CallsLeave,
            _ => Progress::NothingToWaitFor,
        }
    }

    /// rtpengine answers on any of its threads, and the other programs on their first.
    fn is_busy(&self, pid: u32) -> bool {
        let process = Path::new("/proc").join(pid.to_string());
        let Self::Relay { .. } = self else { return works(&process) };
        let mut threads = process.join("task").read_dir().into_iter().flatten().flatten();
        threads.any(|thread| works(&thread.path()))
    }
}

impl Admin {
    fn client(&self) -> cli::Client {
        self.clients.lock().unwrap_or_else(PoisonError::into_inner)[&self.address].clone()
    }

    fn ask(&self, path: &str) -> Result<Answer, ClientError> {
        self.client().text("GET", path, "").map(|_| Answer::Ready)
    }

    /// Prepares an edge for a stop. One that does not answer gives no reason to wait.
    fn order(&self, order: &BgpOrder) -> BgpReply {
        let reply = self.client().text("PUT", "/v1/bgp", &json!(order).to_string());
        reply.ok().and_then(|reply| serde_json::from_str(&reply).ok()).unwrap_or_default()
    }

    fn ask_edge(&self, bgp: Option<Bgp>) -> Result<Answer, ClientError> {
        let session = match bgp {
            Some(Bgp::Up) => BgpSession::Up,
            Some(Bgp::Down) => BgpSession::Down,
            None => BgpSession::Unknown,
        };
        let order = json!(BgpOrder { session, ..BgpOrder::default() }).to_string();
        let reply = match self.client().text("PUT", "/v1/bgp", &order) {
            // An edge that refuses this host's token still says whether it is ready.
            Err(ClientError::Refused { .. }) => return self.ask("/v1/ready"),
            reply => serde_json::from_str::<BgpReply>(&reply?).unwrap_or_default(),
        };
        Ok(match reply.announce {
            Announce::Usual if reply.outbids => Answer::Outbids,
            Announce::Usual => Answer::Ready,
            Announce::Last => Answer::Yields,
            Announce::Nothing => Answer::Unready("no engine serves".into()),
        })
    }
}

/// A refusal is an answer too.
fn failure(error: ClientError) -> io::Result<Answer> {
    match error {
        ClientError::Refused { error, .. } => Ok(Answer::Unready(error)),
        ClientError::Unreachable { error, .. } => Err(error),
        other => Ok(Answer::Unknown(other.to_string())),
    }
}

fn ask_bird(route: Route) -> io::Result<Answer> {
    let bird = connect_to_bird()?;
    bird.set_read_timeout(Some(PROBE_WITHIN))?;
    let mut bird = BufReader::new(bird);
    let _greeting = reply_of_bird(&mut bird)?;
    let orders = match route {
        Route::First => ["enable outbidding\n", "enable usual\n"],
        Route::Usual => ["enable usual\n", "disable outbidding\n"],
        Route::Last => ["disable usual\n", "disable outbidding\n"],
    };
    for order in orders {
        bird.get_mut().write_all(order.as_bytes())?;
        reply_of_bird(&mut bird)?;
    }
    bird.get_mut().write_all(b"show protocols\n")?;
    if reply_of_bird(&mut bird)?.contains("Established") {
        return Ok(Answer::Ready);
    }
    Ok(Answer::Unready("it has no session".into()))
}

/// A reply ends with a line that begins with four digits and a blank.
fn reply_of_bird(bird: &mut BufReader<UnixStream>) -> io::Result<String> {
    let mut reply = String::new();
    for line in bird.lines() {
        let line = line?;
        reply += &line;
        if line.split_once(' ').is_some_and(|(code, _)| code.parse::<u16>().is_ok()) {
            return Ok(reply);
        }
    }
    Err(ErrorKind::UnexpectedEof.into())
}

/// A plain `connect` would wait for ever once the short backlog of a hung BIRD is full.
fn connect_to_bird() -> io::Result<UnixStream> {
    use nix::sys::socket::{AddressFamily, SockFlag, SockType, UnixAddr, connect, socket};
    use std::os::fd::AsRawFd as _;
    let socket = socket(AddressFamily::Unix, SockType::Stream, SockFlag::SOCK_CLOEXEC, None)?;
    let stream = UnixStream::from(socket);
    stream.set_write_timeout(Some(PROBE_WITHIN))?;
    connect(stream.as_raw_fd(), &UnixAddr::new(&bird_socket())?)?;
    Ok(stream)
}

fn is_silence(error: &io::Error) -> bool {
    use ErrorKind::{ConnectionRefused, TimedOut, WouldBlock};
    matches!(error.kind(), TimedOut | WouldBlock | ConnectionRefused)
}

/// Whether the thread with this folder in `/proc` runs, or waits for a processor or a disk.
fn works(thread: &Path) -> bool {
    let stat = std::fs::read_to_string(thread.join("stat")).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'D']))
}

fn free_descriptors(pid: u32) -> Option<usize> {
    let limits = std::fs::read_to_string(format!("/proc/{pid}/limits")).ok()?;
    let (_, figures) = limits.split_once("Max open files")?;
    let limit: usize = figures.split_whitespace().next()?.parse().ok()?;
    let open = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count();
    Some(limit.saturating_sub(open))
}

/// Other errors, such as a lack of descriptors, say nothing about the address.
fn lacks(ip: IpAddr) -> bool {
    UdpSocket::bind((ip, 0)).is_err_and(|error| error.kind() == ErrorKind::AddrNotAvailable)
}

fn words_to_add(ip: IpAddr) -> String {
    format!("address replace {ip} dev lo")
}

/// What the operator is told if the service may not give the host the moving address.
pub(super) fn missing_address(installed: &Installed) -> Option<String> {
    let ip = installed.layout.moving_address(&installed.host)?;
    lacks(ip).then(|| format!("it lacks the moving address: run `sudo ip {}`", words_to_add(ip)))
}

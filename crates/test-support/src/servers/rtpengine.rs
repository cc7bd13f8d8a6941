//! A real rtpengine, which relays in user space.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::path::Path;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::{Duration, SystemTime};

use super::{Process, START, User, free_port, wait_for};

/// The ranges of RTP ports lie above the ports that Linux gives away.
const FIRST_PORT: u16 = 61_000;
const RANGE_PORTS: u16 = 500;
const RANGES: u16 = 9;

/// Ranges are taken in turn, so that a new relay gets no sound that was meant for a dead one.
static NEXT_RANGE: AtomicU16 = AtomicU16::new(0);

/// It is killed when this is dropped.
#[derive(Debug)]
pub struct Rtpengine {
    pub name: String,
    /// Takes commands by UDP, and by HTTP.
    pub control: SocketAddr,
    arguments: Vec<String>,
    process: Process,
    _claim: Option<TcpListener>,
}

impl Rtpengine {
    /// Starts one on loopback, with its log in `folder`, and waits until it answers.
    pub fn start(folder: &Path, name: &str) -> Self {
        Self::start_at(folder, name, Ipv4Addr::LOCALHOST.into(), &[])
    }

    /// The same at an address of this host, with more arguments.
    pub fn start_at(folder: &Path, name: &str, ip: IpAddr, more: &[&str]) -> Self {
        let control = SocketAddr::new(ip, free_port());
        let (first, claim) = claim_range(ip);
        let arguments = format!(
            "--config-file=none --table=-1 --foreground --log-stderr --log-level=5 --num-threads=2 \
             --interface={ip} --listen-ng={control} --listen-http={control} --port-min={first} \
             --port-max={}",
            first + RANGE_PORTS - 1
        );
        let arguments = arguments.split(' ').chain(more.iter().copied());
        let arguments: Vec<String> = arguments.map(str::to_owned).collect();
        let process = run(&arguments, control, &folder.join(format!("rtpengine-{name}.log")));
        Self { name: name.into(), control, arguments, process, _claim: claim }
    }

    /// Its `[[media.relays]]`, to which `site` and `tap` may be added.
    pub fn section(&self) -> String {
        let Self { name, control: at, .. } = self;
        format!("\n[[media.relays]]\nname = \"{name}\"\ncontrol = \"{at}\"\nhttp = \"{at}\"\n")
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// With `-STOP` it is as silent as a host without power; `-CONT` ends that.
    pub fn signal(&self, signal: &str) {
        self.process.signal(signal);
    }

    /// Starts it anew, without sessions.
    pub fn start_again(&mut self) {
        self.kill();
        self.process = run(&self.arguments, self.control, &self.process.log);
    }

    /// The names of its sessions.
    pub fn sessions(&self) -> Vec<String> {
        let mut reply = None;
        wait_for("the sessions of rtpengine", START, || {
            reply = ask(self.control, "d7:command4:list5:limiti500ee");
            reply.is_some()
        });
        let reply = reply.unwrap_or_default();
        let (_, mut rest) = reply.split_once("5:callsl").expect("a list of calls");
        let next = || {
            let (length, after) = rest.split_once(':')?;
            let (name, after) = after.split_at(length.parse().ok()?);
            rest = after;
            Some(name.to_owned())
        };
        std::iter::from_fn(next).collect()
    }

    /// Waits until it has just so many sessions.
    pub fn wait_sessions(&self, count: usize) {
        let what = format!("{count} sessions at relay {}", self.name);
        wait_for(&what, START, || self.sessions().len() == count);
    }
}

/// The first port of a range, and a TCP socket on it that keeps other relays out of that range.
///
/// rtpengine also binds ports that another rtpengine has, and then takes that one's sound. A range
/// is shared only if all are claimed, because tests that each wait for a second one would hang.
fn claim_range(ip: IpAddr) -> (u16, Option<TcpListener>) {
    let next = || FIRST_PORT + NEXT_RANGE.fetch_add(1, Ordering::Relaxed) % RANGES * RANGE_PORTS;
    for _ in 0..RANGES {
        let first = next();
        if let Ok(claim) = TcpListener::bind((ip, first)) {
            return (first, Some(claim));
        }
    }
    (next(), None)
}

fn run(arguments: &[String], control: SocketAddr, log: &Path) -> Process {
    let mut process = Process::start(Path::new("rtpengine"), arguments, User::Ours, log);
    let is_up = process.wait_until_up("rtpengine", || ask(control, "d7:command4:pinge").is_some());
    assert!(is_up, "rtpengine (Debian's rtpengine-daemon) ended:\n{}", process.last_output());
    process
}

fn ask(control: SocketAddr, command: &str) -> Option<String> {
    let socket = UdpSocket::bind((control.ip(), 0)).ok()?;
    socket.connect(control).ok()?;
    socket.set_read_timeout(Some(Duration::from_secs(1))).ok()?;
    let cookie = SystemTime::UNIX_EPOCH.elapsed().ok()?.as_nanos();
    socket.send(format!("{cookie} {command}").as_bytes()).ok()?;
    let mut reply = vec![0; 65_536];
    let length = socket.recv(&mut reply).ok()?;
    Some(String::from_utf8_lossy(&reply[..length]).into_owned())
}

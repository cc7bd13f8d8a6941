//! Carries orders to the relay and the tap of another host within TLS.
//!
//! rtpengine asks for no password, and is told the keys of SRTP. So it listens on loopback, and
//! each other host has the same ports on its own loopback, which lead there.
//!
//! The near end runs in the engine's process, so that a fault of this host's service does not cost
//! the engine the relays of the other hosts. The far end runs in the service beside the relay.

mod sockets;

use std::io::{self, Read as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::ops::DerefMut;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::Path;
use std::sync::mpsc::{self, Sender};
use std::time::{Duration, Instant};

use nix::poll::{PollFd, PollFlags, poll};
use node_base::log::limiter::LogLimiter;
use node_stores::directory::Store;
use rustls::{ConnectionCommon, SideData, StreamOwned};

use crate::home::Home;
use crate::layout::{Layout, Relay, SITES, relays};
use crate::link::{Link, Request};
use crate::{About as _, Outcome};
use sockets::{Route, Sockets};

/// Engines probe ten times a second. A new connection is quicker than the back-off of TCP.
const SILENCE_MAX: Duration = Duration::from_secs(2);
const HTTP_SILENCE_MAX: Duration = Duration::from_secs(60);
const RETRY_AFTER: Duration = Duration::from_millis(300);
/// An engine starts at most so much later, because its first probe would find a closed port.
const FIRST_TRY_WITHIN: Duration = Duration::from_millis(500);
/// How often either end looks whether the other still belongs to the deployment.
const RECHECK_EVERY: Duration = Duration::from_secs(1);
/// So many datagrams that wait already are taken from one source before the others have their turn.
const TURN_MAX: usize = 16;

/// Either end of a TLS connection.
pub(super) trait Stream: io::Read + io::Write {
    /// Waits briefly. Says whether the stream has bytes, and then the same of each other socket.
    fn ready(&self, others: &[BorrowedFd<'_>]) -> io::Result<Vec<bool>>;

    /// Whether bytes have been read from the connection, and not yet taken.
    fn has_decrypted(&self) -> bool;
}

impl<C: DerefMut<Target = ConnectionCommon<S>>, S: SideData> Stream for StreamOwned<C, TcpStream> {
    fn ready(&self, others: &[BorrowedFd<'_>]) -> io::Result<Vec<bool>> {
        let all = [self.sock.as_fd()].into_iter().chain(others.iter().copied());
        let mut all: Vec<_> = all.map(|it| PollFd::new(it, PollFlags::POLLIN)).collect();
        let is_decrypted = self.has_decrypted();
        poll(&mut all, if is_decrypted { 0_u16 } else { 500 })?;
        let mut ready: Vec<_> = all.iter().map(|it| it.any() == Some(true)).collect();
        ready[0] |= is_decrypted;
        Ok(ready)
    }

    fn has_decrypted(&self) -> bool {
        !self.conn.wants_read()
    }
}

fn add_frame(frames: &mut Vec<u8>, route: Route, datagram: &[u8]) -> io::Result<()> {
    crate::link::send(frames, &(route, datagram.len()))?;
    frames.extend_from_slice(datagram);
    Ok(())
}

/// The frames of a turn leave in one write. None waits for a later one.
fn send(stream: &mut dyn Stream, frames: &[u8]) -> io::Result<()> {
    if frames.is_empty() {
        return Ok(());
    }
    stream.write_all(frames)?;
    stream.flush()
}

fn receive(stream: &mut dyn Stream) -> io::Result<(Route, Vec<u8>)> {
    let (route, length): (Route, u16) = crate::link::receive(stream, 100)?;
    let mut datagram = vec![0; length.into()];
    stream.read_exact(&mut datagram).map(|()| (route, datagram))
}

/// Ends a loop when the other end is silent, or has ceased to count.
struct Watch<'a> {
    heard_at: Instant,
    checked_at: Instant,
    counts: &'a dyn Fn() -> bool,
}

impl<'a> Watch<'a> {
    fn new(counts: &'a dyn Fn() -> bool) -> Self {
        Self { heard_at: Instant::now(), checked_at: Instant::now(), counts }
    }

    fn goes_on(&mut self, silence_max: Duration) -> bool {
        let is_due = self.checked_at.elapsed() > RECHECK_EVERY;
        self.checked_at = if is_due { Instant::now() } else { self.checked_at };
        self.heard_at.elapsed() < silence_max && (!is_due || (self.counts)())
    }
}

/// Keeps a tunnel to each relay of another host, for as long as this process runs.
pub fn start_tunnels(home: &Path) {
    let home = Home(home.into());
    let (first_try, first_tries) = mpsc::channel();
    std::thread::spawn(move || {
        let mut first_try = Some(first_try);
        let mut kept = Vec::new();
        loop {
            for slot in SITES.into_iter().chain(relays::slots(&home).into_values()) {
                if !kept.contains(&slot) {
                    kept.push(slot);
                    let home = home.clone();
                    let first_try = first_try.clone();
                    std::thread::spawn(move || keep(&home, slot, first_try));
                }
            }
            first_try = None;
            std::thread::sleep(SILENCE_MAX);
        }
    });
    let _all_dropped_or_late = first_tries.recv_timeout(FIRST_TRY_WITHIN);
}

/// A value that is dropped when the first connection of a tunnel stands, or has failed.
type FirstTry = Option<Sender<()>>;

fn keep(home: &Home, slot: u16, mut first_try: FirstTry) {
    loop {
        // The engine reports a relay that it cannot reach.
        let pause = match home.store().and_then(|it| connect(home, &it, slot, first_try.take())) {
            Ok(false) => SILENCE_MAX,
            Ok(true) | Err(_) => RETRY_AFTER,
        };
        std::thread::sleep(pause);
    }
}

/// The other host whose relay has this slot, and the ports that stand for it here.
fn far_relay(home: &Home, store: &Store, slot: u16) -> Outcome<Option<(String, Relay)>> {
    let layout = Layout::here(home, &store.settings()?)?;
    let own = layout.host(&home.name()?)?;
    let far = layout.relays().find(|it| it.name != own.name && layout.slot(own, it) == Some(slot));
    Ok(far.map(|it| (it.name.clone(), layout.relay(own, slot))))
}

/// Carries datagrams until the connection fails. Says whether a tunnel is needed at all.
fn connect(home: &Home, store: &Store, slot: u16, first_try: FirstTry) -> Outcome<bool> {
    let Some((name, relay)) = far_relay(home, store, slot)? else { return Ok(false) };
    let open = || -> Outcome<Link> {
        let mut link = Link::to(home, store, &name)?;
        link.ask::<()>(&Request::Tunnel { is_http: false })?;
        Ok(link)
    };
    let mut link = open()?;
    drop(first_try);
    let pin = link.pin.clone();
    let open_http = |local: TcpStream| {
        let (home, name) = (home.clone(), name.clone());
        std::thread::spawn(move || {
            let mut link = Link::to(&home, &home.store()?, &name)?;
            link.ask::<()>(&Request::Tunnel { is_http: true })?;
            splice(&mut link.stream, local, &|| true).about(name)
        });
    };
    let counts = || crate::link::is_pinned(store, &name, &pin);
    let ports = NearPorts::bind(relay).about(&name)?;
    loop {
        let ended = near_end(&mut link.stream, &ports, &open_http, &counts);
        if home.read(crate::home::TOKEN)? == link.token {
            return ended.about(&name).map(|()| true);
        }
        // This host has a new token. The ports stay open, or the engine would give the relay up.
        link = open()?;
    }
}

/// The ports that stand for a far relay at this host.
struct NearPorts {
    sockets: [UdpSocket; 2],
    http: TcpListener,
}

impl NearPorts {
    fn bind(relay: Relay) -> io::Result<Self> {
        let sockets = [UdpSocket::bind(relay.control)?, UdpSocket::bind(relay.tap)?];
        for socket in &sockets {
            socket.set_nonblocking(true)?;
        }
        Ok(Self { sockets, http: TcpListener::bind(relay.http)? })
    }
}

fn near_end(
    stream: &mut dyn Stream,
    NearPorts { sockets, http }: &NearPorts,
    open_http: &dyn Fn(TcpStream),
    counts: &dyn Fn() -> bool,
) -> io::Result<()> {
    let mut area = vec![0; 65_535];
    let mut watch = Watch::new(counts);
    while watch.goes_on(SILENCE_MAX) {
        let ready = stream.ready(&[sockets[0].as_fd(), sockets[1].as_fd(), http.as_fd()])?;
        if ready[0] {
            for _ in 0..TURN_MAX {
                let ((is_tap, engine), datagram) = receive(stream)?;
                drop(sockets[usize::from(is_tap)].send_to(&datagram, engine));
                if !stream.has_decrypted() {
                    break;
                }
            }
            watch.heard_at = Instant::now();
        }
        let mut frames = Vec::new();
        for (index, socket) in sockets.iter().enumerate().filter(|(index, _)| ready[1 + index]) {
            for _ in 0..TURN_MAX {
                let (length, engine) = match socket.recv_from(&mut area) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => break,
                    received => received?,
                };
                add_frame(&mut frames, (index == 1, engine), &area[..length])?;
            }
        }
        send(stream, &frames)?;
        if ready[3] {
            open_http(http.accept()?.0);
        }
    }
    Ok(())
}

/// Serves a tunnel at the host of the relay.
pub(super) fn far_end(
    stream: &mut dyn Stream,
    relay: Relay,
    is_http: bool,
    counts: &dyn Fn() -> bool,
) -> io::Result<()> {
    if is_http {
        return splice(stream, TcpStream::connect(relay.http)?, counts);
    }
    let mut sockets = Sockets::new(relay);
    let log = LogLimiter::default();
    let (mut area, mut watch) = (vec![0; 65_535], Watch::new(counts));
    while watch.goes_on(SILENCE_MAX) {
        let ready = stream.ready(&sockets.waiting())?;
        let mut frames = Vec::new();
        for (route, socket) in sockets.take_answered(&ready[1..]) {
            if let Ok(length) = socket.recv(&mut area) {
                add_frame(&mut frames, route, &area[..length])?;
                sockets.keep(route, socket);
            }
        }
        send(stream, &frames)?;
        sockets.close_older_than(SILENCE_MAX);
        if !ready[0] {
            continue;
        }
        for _ in 0..TURN_MAX {
            let (route, datagram) = receive(stream)?;
            if sockets.has_room_for(route) {
                sockets.ask(route, &datagram)?;
            } else if let Some(left_out) = log.admit() {
                tracing::warn!(left_out, "too many orders of another host wait for the relay");
            }
            if !stream.has_decrypted() {
                break;
            }
        }
        watch.heard_at = Instant::now();
    }
    Ok(())
}

/// Copies both ways. HTTP takes turns, so a write that waits holds up nothing else.
fn splice(
    stream: &mut dyn Stream,
    mut local: TcpStream,
    counts: &dyn Fn() -> bool,
) -> io::Result<()> {
    let (mut area, mut watch) = (vec![0; 65_535], Watch::new(counts));
    local.set_nodelay(true)?;
    local.set_write_timeout(Some(HTTP_SILENCE_MAX))?;
    while watch.goes_on(HTTP_SILENCE_MAX) {
        let (length, to): (_, &mut dyn io::Write) = match stream.ready(&[local.as_fd()])?[..] {
            [true, _] => (stream.read(&mut area)?, &mut local),
            [_, true] => (local.read(&mut area)?, &mut *stream),
            _ => continue,
        };
        if length == 0 {
            break;
        }
        to.write_all(&area[..length]).and_then(|()| to.flush())?;
        watch.heard_at = Instant::now();
    }
    Ok(())
}

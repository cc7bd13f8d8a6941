//! A network of the test's own: Rehome and the carrier in its middle, each phone on a host of its
//! own around it, some of them behind a NAT.
//!
//! A phone tells its own address in Contact and SDP. Phones that shared a host would send from
//! addresses that the kernel chose among all of them. Nothing here has a way out: a message that is
//! sent to a private address fails, as on the Internet, and reaches no stranger.

use std::fs::{self, File};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::os::fd::AsRawFd;
use std::process::{Command, Stdio};
use std::{io::Write as _, thread};

use nix::sched::{CloneFlags, unshare};

use crate::harness::netns::{self, Host};

/// Where phones send SIP (RFC 5737: addresses for documentation).
pub(crate) const EDGE: SocketAddr = sip_at(1);
/// The carrier.
pub(crate) const CARRIER: SocketAddr = sip_at(2);
/// Rehome, where it stands between a PBX and the carrier.
pub(crate) const TRUNK: SocketAddr = sip_at(3);
/// What a phone behind a NAT believes to be its address; each has a network of its own.
const PRIVATE: Ipv4Addr = Ipv4Addr::new(192, 168, 1, 2);

/// The SIP port of the host with this number.
pub(crate) const fn sip_at(host: u8) -> SocketAddr {
    SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 51, 100, host)), 5060)
}

/// How a host is connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Line {
    /// Its address is its own everywhere.
    Open,
    /// Others see the address of its router, and a port that the router chose.
    BehindNat,
    /// The same with another port for each server.
    BehindSymmetricNat,
}

/// A phone's host; its network is gone when this and all that runs there is.
pub(crate) struct PhoneHost {
    pub(crate) host: Host,
    _netns: File,
}

/// Moves this thread, and the threads and processes that it starts from now on, to a network where
/// there is nobody else.
pub(crate) fn enter() {
    unshare(CloneFlags::CLONE_NEWNET).expect("the tests run as root");
    let ours =
        [EDGE, CARRIER, TRUNK].map(|address| format!("addr add {}/32 dev lo\n", address.ip()));
    ip(&format!("link set lo up\n{}", ours.concat()));
    fs::write("/proc/sys/net/ipv4/ip_forward", "1").expect("the tests run as root");
}

/// Gives the middle of the network one more address, at which all phones reach a server.
pub(crate) fn server(number: u8) -> IpAddr {
    let address = sip_at(number).ip();
    ip(&format!("addr replace {address}/32 dev lo\n"));
    address
}

/// Connects one more host to the network of this thread.
pub(crate) fn connect(number: u8, line: Line) -> PhoneHost {
    let netns = thread::scope(|scope| scope.spawn(new_namespace).join());
    let netns = netns.expect("the tests run as root");
    let path = format!("/proc/{}/fd/{}", std::process::id(), netns.as_raw_fd());
    let (outside, edge) = (sip_at(number).ip(), EDGE.ip());
    ip(&format!(
        "link add v{number} type veth peer name eth0 netns {path}\nlink set v{number} up\n\
         route add {outside}/32 dev v{number}\n"
    ));
    let inside = match line {
        Line::Open => outside,
        Line::BehindNat | Line::BehindSymmetricNat => PRIVATE.into(),
    };
    let host = Host::new(path, inside);
    netns::on(Some(&host), || {
        ip(&format!(
            "link set lo up\naddr add {inside}/32 dev eth0\nlink set eth0 up\n\
             route add {edge}/32 dev eth0\nroute add default via {edge} dev eth0 src {inside}\n"
        ));
        if line != Line::Open {
            let choice = if line == Line::BehindNat { "" } else { " fully-random" };
            ip(&format!("addr add {outside}/32 dev eth0\n"));
            let rule = "type nat hook postrouting priority 100";
            feed(
                Command::new("nft").args(["-f", "-"]),
                &format!(
                    "table ip nat {{\nchain out {{\n{rule};\n\
                     ip saddr {inside} ip protocol udp snat to {outside}:40000-41000{choice}\n\
                     ip saddr {inside} ip protocol tcp snat to {outside}:40000-41000\n}}\n}}\n"
                ),
            );
        }
    });
    PhoneHost { host, _netns: netns }
}

pub(crate) fn new_namespace() -> File {
    unshare(CloneFlags::CLONE_NEWNET).expect("the tests run as root");
    File::open("/proc/thread-self/ns/net").expect("a thread has a namespace")
}

/// Runs commands of iproute2, a line each.
pub(crate) fn ip(commands: &str) {
    feed(Command::new("ip").args(["-batch", "-"]), commands);
}

pub(crate) fn feed(command: &mut Command, text: &str) {
    let mut child = command.stdin(Stdio::piped()).spawn().expect("`xtask test` installs it");
    let written = child.stdin.take().expect("it is piped").write_all(text.as_bytes());
    let status = child.wait().expect("it is our child");
    assert!(written.is_ok() && status.success(), "{command:?} refused\n{text}");
}

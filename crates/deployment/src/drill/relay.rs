//! Tries a relay that the test calls may not meet: its host opens a session, and the host that is
//! most like a phone sends RTP through it.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::time::Duration;

use admin_api::Grade;
use node_stores::directory::Store;

use super::fitness;
use crate::home::Home;
use crate::layout::{Host, Layout, port};
use crate::link::{Link, Request};
use crate::{About as _, Outcome, identity, ng};

/// The relay ends the session by itself after this time.
const SESSION_LASTS_S: u32 = 4;
/// Each end sends at most so many packets, and waits so long after each.
const PACKETS: u8 = 40;
const PAUSE: Duration = Duration::from_millis(20);

/// The further hosts, which calls meet only by chance, and the edges' hosts whose line has failed.
/// Closed RTP ports look like such a line, and calls then avoid them.
pub(super) fn hosts_to_try<'a>(home: &Home, layout: &'a Layout) -> Vec<&'a Host> {
    let mut hosts: Vec<&Host> = layout.further_relays().collect();
    if !layout.runs_relays {
        return hosts;
    }
    for host in layout.edges() {
        let has_failed =
            |edge| fitness(home, layout, edge, host).is_ok_and(|it| it.line == Grade::Unfit);
        if layout.edges().any(has_failed) {
            hosts.push(host);
        }
    }
    hosts
}

pub(super) fn check(home: &Home, layout: &Layout, host: &Host) -> Outcome<String> {
    let far_edge = layout.edges().filter(|edge| edge.site != host.site);
    let caller = &layout.of_site(0).chain(far_edge).next().unwrap_or(host).name;
    let link = Link::to(home, &home.store()?, caller);
    let mut link = link.about(format!("host {caller} is not reached"))?;
    let seen = link.ask(&Request::DrillRelay(host.name.clone()))?;
    for edge in layout.edges() {
        let row = fitness(home, layout, edge, host)?;
        if !matches!(row.line, Grade::Fit | Grade::Suspect) {
            return Err(format!(
                "it gets no calls until edge {} has proven its line: open UDP {} at all hosts",
                edge.name,
                port::PUBLIC_BEACONS
            ));
        }
        if row.tap != Grade::Fit {
            return Err("its tap does not answer".into());
        }
    }
    Ok(seen)
}

/// Opens a session at this host's relay, and returns where the SDP tells its two ends to send.
pub(crate) fn open(home: &Home, store: &Store) -> Outcome<[SocketAddr; 2]> {
    let layout = Layout::of(&store.settings()?)?;
    let own = layout.host(&home.name()?)?;
    let session = format!("{}-{}", super::NAME, identity::random()?);
    let ask = |command: &str, more: &str| {
        let [command, session] = [command, &session].map(ng::string);
        let command = format!("d7:command{command}7:call-id{session}8:from-tag1:a{more}e");
        ng::ask(layout.own_relay(own).control, &command).about("its rtpengine does not answer")
    };
    // The relay finds both ends by their packets, as it finds phones behind NAT.
    let nowhere = if layout.ip(own.public()).is_ipv4() { "IP4 127.0.0.1" } else { "IP6 ::1" };
    let sdp = ng::string(&format!(
        "v=0\r\no=- 1 1 IN {nowhere}\r\ns=-\r\nc=IN {nowhere}\r\nt=0 0\r\nm=audio 9 RTP/AVP 0\r\n"
    ));
    let offer = ask("offer", &format!("3:sdp{sdp}"))?;
    let answer = ask("answer", &format!("3:sdp{sdp}6:to-tag1:b"))?;
    ask("delete", &format!("12:delete-delayi{SESSION_LASTS_S}e"))?;
    let both = destination(&offer).zip(destination(&answer));
    both.map(Into::into).ok_or_else(|| "its rtpengine makes no session, and may be full".into())
}

fn destination(reply: &str) -> Option<SocketAddr> {
    let word = |key: &str, nth| reply.lines().find(|it| it.starts_with(key))?.split(' ').nth(nth);
    Some(SocketAddr::new(word("c=", 2)?.parse().ok()?, word("m=", 1)?.parse().ok()?))
}

/// Sends RTP from this host through the relay of the host `name`.
pub(crate) fn send_through(home: &Home, store: &Store, name: &str) -> Outcome<String> {
    let mut link = Link::to(home, store, name).about(super::UNREACHED)?;
    let ends: [SocketAddr; 2] = link.ask(&Request::DrillSession)?;
    let own = home.name()?;
    let [one, other] = ends;
    if !passes(ends).about(one)? {
        let port = other.port();
        return Err(format!("no RTP from {own} passes {one} and {port}: open its RTP ports"));
    }
    Ok(format!("RTP from {own} passes {} both ways", one.ip()))
}

fn passes(ends: [SocketAddr; 2]) -> io::Result<bool> {
    let mut sockets = Vec::new();
    for end in ends {
        let any = if end.is_ipv4() { IpAddr::from([0_u8; 4]) } else { IpAddr::from([0_u8; 16]) };
        let socket = UdpSocket::bind((any, 0))?;
        socket.connect(end)?;
        socket.set_read_timeout(Some(PAUSE))?;
        sockets.push(socket);
    }
    let mut has_heard = [false; 2];
    for sequence in 0..PACKETS {
        for ((socket, has_heard), ssrc) in sockets.iter().zip(&mut has_heard).zip([1, 2]) {
            let header = [0x80, 0, 0, sequence, 0, 0, sequence, 0, 0, 0, 0, ssrc];
            socket.send(&[&header[..], &[0xff; 160]].concat())?;
            *has_heard |= socket.recv(&mut [0; 256]).is_ok();
        }
        if has_heard == [true; 2] {
            return Ok(true);
        }
    }
    Ok(false)
}

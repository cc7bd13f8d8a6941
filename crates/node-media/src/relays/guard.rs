//! Decides where a phone's SDP may make a relay send (RFC 7362 §5), and mends what rtpengine could
//! not read.
//!
//! Each line that names a destination is written anew from the values that were judged, so the
//! relay cannot read it differently. A destination that is not allowed becomes the discard port of
//! the relay's own host. The SDP is not refused for that: a phone behind NAT names a wrong address
//! in good faith, and the relay finds it by its first packet. No host name is looked up.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};

use call::sdp::{Line, MediaLine, Sdp};
use node_config::Config;

/// RFC 863.
pub(super) const DISCARD: u16 = 9;

/// The ports that believe whatever a relay sends to them.
#[derive(Default)]
pub(super) struct Guard {
    controls: Vec<u16>,
    taps: Vec<SocketAddr>,
    /// Destinations that were one of these ports.
    barred: AtomicU64,
    /// Destinations at a host that their sender may not name, as each phone behind NAT does.
    diverted: AtomicU64,
}

/// Whose SDP it is.
#[derive(Clone, Copy, Default)]
pub(super) struct Sender {
    /// Where its SIP came from.
    pub(super) from: Option<IpAddr>,
    /// It may name no other host.
    pub(super) is_confined: bool,
}

impl Guard {
    pub(super) fn of(config: &Config) -> Self {
        let relays = config.media.iter().flat_map(|media| &media.relays);
        let all = relays.map(|it| (it.control, it.tap));
        let all = all.chain(config.tap.iter().map(|it| (it.relay, Some(it.listen))));
        Self {
            controls: all.clone().map(|(control, _)| control.port()).collect(),
            taps: all.filter_map(|(_, tap)| tap).collect(),
            ..Self::default()
        }
    }

    pub(super) fn counters(&self) -> [(String, u64); 2] {
        [("media_barred", &self.barred), ("media_diverted", &self.diverted)]
            .map(|(name, count)| (name.into(), count.load(Ordering::Relaxed)))
    }

    /// The SDP as the relay may have it, or what is wrong with it.
    pub(super) fn vetted(&self, sdp: &str, sender: Sender) -> Result<String, &'static str> {
        let (sdp, mut out) = (Sdp::of(sdp), String::from("v=0\r\n"));
        let (head, has_ice) = (sdp.with_streams(0), sdp.has("ice-ufrag"));
        let usual = head.lines().find_map(Line::direction);
        let named = sender.host_in(head);
        let common = named.map(|ip| if sender.may_name(ip) { ip } else { nowhere(ip.is_ipv6()) });
        let mut unwritten = common;
        for line in head.lines() {
            if let Some(ip) = unwritten.take_if(|_| line.is(b'c')) {
                out += &format!("c={}\r\n", connection(ip));
            }
            copy(line, b"osiuepbtrzka", &mut out);
        }
        for stream in sdp.streams() {
            let media = stream.media().ok_or("an `m=` line lacks its port or its protocol")?;
            let host = sender.host_in(stream).or(named).or(sender.from);
            let wanted = SocketAddr::new(host.ok_or("a stream has no address")?, media.port);
            // A hold by the address 0.0.0.0 becomes one by direction (RFC 3264 §8.4), which
            // rtpengine 26 does not do. With ICE, that address is a placeholder (RFC 8840 §4.1.1).
            let is_held = wanted.ip().is_unspecified() && !has_ice;
            let mut to = self.destination(wanted, sender);
            if is_held {
                to.set_ip(nowhere(to.is_ipv6()));
            }
            out += &media_line(MediaLine { port: to.port(), ..media })?;
            stream.lines().for_each(|line| copy(line, b"i", &mut out));
            if Some(to.ip()) != common {
                out += &format!("c={}\r\n", connection(to.ip()));
            }
            for line in stream.lines().filter(|line| !is_held || line.direction().is_none()) {
                copy(line, b"bka", &mut out);
                out.extend(self.candidate(line, sender));
            }
            if is_held {
                out += match stream.lines().find_map(Line::direction).or(usual) {
                    Some("recvonly" | "inactive") => "a=inactive\r\n",
                    _ => "a=sendonly\r\n",
                };
            }
            out.extend(self.rtcp(stream, (wanted, to), sender));
        }
        Ok(out)
    }

    /// A relay's machine has addresses that no configuration names, so the number of a control
    /// port is barred at every host. A tap binds one address, so a phone may use its number.
    fn destination(&self, wanted: SocketAddr, sender: Sender) -> SocketAddr {
        let (ip, port) = (wanted.ip(), wanted.port());
        let is_own = Some(ip) == sender.from && !ip.is_loopback();
        let is_tap =
            |tap: &SocketAddr| tap.port() == port && (!is_own || tap.ip().to_canonical() == ip);
        let is_barred = self.controls.contains(&port) || self.taps.iter().any(is_tap);
        let discard = if port == 0 { 0 } else { DISCARD };
        if ip.is_unspecified() {
            // Linux delivers what is sent to this address to the sender's host.
            SocketAddr::new(ip, discard)
        } else if is_barred || !sender.may_name(ip) {
            let counter = if is_barred { &self.barred } else { &self.diverted };
            counter.fetch_add((port != 0).into(), Ordering::Relaxed);
            SocketAddr::new(nowhere(ip.is_ipv6()), discard)
        } else {
            wanted
        }
    }

    /// Without an `a=rtcp`, the relay sends RTCP to the port after that of RTP (RFC 3550 §11).
    fn rtcp(
        &self,
        stream: Sdp<'_>,
        rtp: (SocketAddr, SocketAddr),
        sender: Sender,
    ) -> Option<String> {
        let ((named, rtp), stated) = (rtp, stream.lines().find_map(Line::rtcp));
        if named != rtp || rtp.port() == 0 || rtp.ip().is_unspecified() {
            let is_muxed = rtp.port() != 0 && stated?.0 == named.port();
            return is_muxed.then(|| format!("a=rtcp:{DISCARD}\r\n"));
        }
        let (port, ip) = stated.unwrap_or((rtp.port().wrapping_add(1), None));
        let wanted =
            SocketAddr::new(ip.filter(|ip| !ip.is_unspecified()).unwrap_or(rtp.ip()), port);
        let to = self.destination(wanted, sender);
        (stated.is_some() || to != wanted)
            .then(|| format!("a=rtcp:{} {}\r\n", to.port(), connection(to.ip())))
    }

    /// RFC 8839 §5.1. A candidate with a host name is left out, as rtpengine would ignore it.
    fn candidate(&self, line: Line<'_>, sender: Sender) -> Option<String> {
        let value = line.attribute("candidate").filter(|_| is_clean(line))?;
        let words: Vec<&str> = value.split_ascii_whitespace().collect();
        let (before, [ip, port, after @ ..]) = words.split_at_checked(4)? else { return None };
        let wanted = SocketAddr::new(ip.parse::<IpAddr>().ok()?.to_canonical(), port.parse().ok()?);
        let (to, before, after) =
            (self.destination(wanted, sender), before.join(" "), after.join(" "));
        Some(format!("a=candidate:{before} {} {} {after}\r\n", to.ip(), to.port()))
    }
}

impl Sender {
    /// The host of a section's `c=` line. A name is taken to be the sender's own.
    fn host_in(self, section: Sdp<'_>) -> Option<IpAddr> {
        section.lines().find(|line| line.is(b'c'))?.address().or(self.from)
    }

    fn may_name(self, ip: IpAddr) -> bool {
        let is_link_local = match ip {
            IpAddr::V4(ip) => ip.is_link_local() || ip.is_broadcast(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        };
        let is_inside = is_link_local
            || ip.is_multicast()
            || ip.is_loopback() && self.from.is_some_and(|from| !from.is_loopback());
        ip.is_unspecified() || Some(ip) == self.from || !(self.is_confined || is_inside)
    }
}

/// The host whose discard port takes what must go to nobody.
pub(super) fn nowhere(is_ipv6: bool) -> IpAddr {
    if is_ipv6 { Ipv6Addr::LOCALHOST.into() } else { Ipv4Addr::LOCALHOST.into() }
}

/// The address type of RFC 8866 §5.7.
pub(super) fn family(is_ipv6: bool) -> &'static str {
    if is_ipv6 { "IP6" } else { "IP4" }
}

/// The value of a `c=` line.
pub(super) fn connection(ip: IpAddr) -> String {
    format!("IN {} {ip}", family(ip.is_ipv6()))
}

/// Another parser might end a line at a control character, and find a second one behind it.
fn is_clean(line: Line<'_>) -> bool {
    !line.0.iter().any(|byte| byte.is_ascii_control() && *byte != b'\t')
}

/// Copies a line of one of these kinds, unless it names a destination.
fn copy(line: Line<'_>, kinds: &[u8], out: &mut String) {
    let is_destination =
        ["rtcp", "candidate", "altc"].iter().any(|it| line.attribute(it).is_some());
    if kinds.iter().any(|kind| line.is(*kind)) && is_clean(line) && !is_destination {
        *out += &String::from_utf8_lossy(line.0);
        *out += "\r\n";
    }
}

/// The line has one port, and for RTP no format but payload types.
fn media_line(media: MediaLine<'_>) -> Result<String, &'static str> {
    let MediaLine { kind, port, protocol, formats } = media;
    let is_format = |it: &&str| !protocol.contains("RTP/") || matches!(it.parse(), Ok(0..128_u8));
    let mut formats: Vec<&str> = formats.split_ascii_whitespace().filter(is_format).collect();
    if formats.is_empty() && port == 0 {
        formats.push("0");
    }
    let line = format!("m={kind} {port} {protocol} {}", formats.join(" "));
    let is_whole = !formats.is_empty() && is_clean(Line(line.as_bytes()));
    is_whole.then(|| line + "\r\n").ok_or("an `m=` line has no format, or a control character")
}

#[cfg(test)]
mod tests;

//! The datagrams between a balancer and the engines behind it: a fixed header, then a SIP message.
//!
//! ```text
//! 0     4    5     6    8      9    11        27    35
//! "RHE1"|kind|flags|site|family|port|address   |MAC  |payload untouched
//! ```
//! The MAC covers the header and the length of the payload. It also covers the whole payload of a
//! ping, a pong or a report, which is short. It proves that a process of this deployment wrote the
//! header. It does not protect the SIP message: for that, the crate `node` encrypts whole frames.
//!
//! Deliberately absent: repetition, and sequence numbers except in reports. A lost frame is a lost
//! SIP message, which SIP repeats.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use bytes::{BufMut, Bytes};
use edge::Remote;
use vocab::{EngineId, SiteId, TokenSecret};

use crate::stream_frame::StreamFrame;
use crate::verdict::{SiteReport, SitesSeen, Verdict};

/// Bytes before the payload. The buffers of the inner sockets need this much more than a message.
pub const HEADER_BYTES: usize = COVERED + 8;

/// Bytes of the longest message that fits a frame: what a UDP datagram over IPv4 holds, less the
/// header.
pub const MESSAGE_BYTES_MAX: usize = 65_507 - HEADER_BYTES;

const MAGIC: &[u8; 4] = b"RHE1";
/// Bytes of the header that the MAC covers: all but the MAC.
const COVERED: usize = 27;

const INBOUND: u8 = 1;
const OUTBOUND: u8 = 2;
const PING: u8 = 3;
const PONG: u8 = 4;
const BOUNCE: u8 = 5;
const REPORT: u8 = 6;
/// The site field holds the length of the fields of a [`StreamFrame`].
const STREAM: u8 = 7;

/// Bytes of a witness's name.
pub const WITNESS_NAME_MAX: usize = 32;
/// Sites that a ping, a pong or a report tells of; further ones are left out.
const SITES_MAX: usize = 256;
/// Bytes of a pong before its sites.
const PONG_BYTES: usize = 16;

/// Of an inbound frame: the site field says who gets the message when this site does not know it.
const FLAG_OFFERED: u8 = 1;
/// Of a pong: the engine takes traffic.
const FLAG_SERVING: u8 = 2;
/// Of a pong: always set, because release 0.5 sends a [`StreamFrame`] only to such an engine.
const FLAG_FLOWS: u8 = 4;
/// Of a frame with a message from outside: the same message came before.
const FLAG_REPEATED: u8 = 8;
/// Of a ping or pong: always set, because release 0.5 sends a [`SiteReport`] or [`SitesSeen`] only
/// to such a peer. Either ends the payload, and the site field holds its length.
const FLAG_VERDICTS: u8 = 16;
/// Of a ping: [`Verdict::is_missed`].
const FLAG_MISSED: u8 = 32;
// The flag 64 is retired. Release 0.5 sets it in the plain pings that offer encryption.
/// Of a repeated frame that is not offered: the place of the offering site holds a delay in ms.
const FLAG_DELAYED: u8 = 128;

/// What the layer that encrypts frames must know of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameClass {
    /// A ping.
    Ping,
    /// A pong.
    Pong,
    /// The report of a witness.
    Report,
    /// Anything else.
    Other,
}

/// One datagram between a balancer and an engine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum EdgeFrame {
    /// Balancer to engine: this came from outside.
    Inbound {
        /// Where the datagram came from.
        source: SocketAddr,
        /// When set, the message is offered here first: an engine that knows no such call gives it
        /// back with [`EdgeFrame::Bounce`] to this site, and begins nothing.
        offered_by: Option<SiteId>,
        /// The datagram.
        bytes: Bytes,
    },
    /// Engine to balancer: send this outside.
    Outbound {
        /// Its destination.
        to: SocketAddr,
        /// The datagram.
        bytes: Bytes,
    },
    /// Balancer to engine: are you there?
    Ping {
        /// Comes back in the pong.
        nonce: u64,
        /// Other sites that the balancer has lost, and whose calls it sends to the engine's site.
        routed: Vec<SiteId>,
        /// What the balancer says of this engine and of the sites.
        verdict: Verdict,
    },
    /// Engine to balancer.
    Pong {
        /// Of the ping.
        nonce: u64,
        /// Who answers: a restarted engine has another id.
        engine: EngineId,
        /// Whether this engine takes traffic.
        serving: bool,
        /// Other sites, and whether their messages arrive at this site. Sites of which the engine
        /// knows nothing are left out.
        peers: Vec<(SiteId, bool)>,
        /// `None` until the engine has heard from its gate.
        report: Option<SiteReport>,
    },
    /// Engine to balancer: an offered message of no call that this site knows.
    Bounce {
        /// Where the datagram came from in the first place.
        source: SocketAddr,
        /// The site to deliver it to: the `offered_by` of the inbound frame.
        to: SiteId,
        /// The datagram, as it came.
        bytes: Bytes,
    },
    /// Witness to balancer: what its probes came to.
    Report(Report),
    /// Either way: about a connection.
    Stream(StreamFrame),
}

/// What a witness says of the sites.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    /// Its name, [`WITNESS_NAME_MAX`] bytes at most.
    pub witness: String,
    /// Grows with each start of the witness.
    pub life: u64,
    /// Grows with each report of one life: an old one that comes again is refused.
    pub number: u64,
    /// How long it is worth anything.
    pub valid_for: Duration,
    /// Whether each site answered the last probe.
    pub sites: Vec<(SiteId, bool)>,
}

/// Why a datagram on the inner socket is not a frame of ours. It is dropped and counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameError {
    /// Shorter than its fixed part, or without the magic: not a frame at all.
    NotAFrame,
    /// The MAC does not fit: another deployment's, or forged.
    NotOurs,
    /// A peer of this deployment wrote something this version does not know.
    Unknown,
}

impl std::fmt::Display for FrameError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::NotAFrame => "not an edge frame",
            Self::NotOurs => "edge frame of another deployment (does `secret` agree?)",
            Self::Unknown => "edge frame of an unknown kind",
        })
    }
}

impl std::error::Error for FrameError {}

impl EdgeFrame {
    /// Appends the frame to `out`.
    pub fn encode_into(&self, secret: &TokenSecret, out: &mut impl BufMut) {
        let mut fields = Vec::new();
        let (header, payload): ([u8; COVERED], &[u8]) = match self {
            Self::Inbound { source, offered_by, bytes } => {
                let flags = if offered_by.is_some() { FLAG_OFFERED } else { 0 };
                let site = offered_by.unwrap_or(SiteId(0));
                (header(INBOUND, flags, site, Some(*source)), bytes)
            }
            Self::Outbound { to, bytes } => (header(OUTBOUND, 0, SiteId(0), Some(*to)), bytes),
            Self::Ping { nonce, routed, verdict } => {
                fields.put_u64(*nonce);
                routed.iter().take(SITES_MAX).for_each(|home| fields.put_u16(home.0));
                let length = put_tail(verdict.sites.as_ref(), SitesSeen::put, &mut fields);
                let flags = FLAG_VERDICTS | (u8::from(verdict.is_missed) * FLAG_MISSED);
                (header(PING, flags, length, None), &fields)
            }
            Self::Pong { nonce, engine, serving, peers, report } => {
                fields.put_u64(*nonce);
                fields.put_u64(engine.0);
                put_sites(peers, &mut fields);
                let length = put_tail(report.as_ref(), SiteReport::put, &mut fields);
                let flags = (u8::from(*serving) * FLAG_SERVING) | FLAG_FLOWS | FLAG_VERDICTS;
                (header(PONG, flags, length, None), &fields)
            }
            Self::Bounce { source, to, bytes } => (header(BOUNCE, 0, *to, Some(*source)), bytes),
            Self::Stream(frame) => {
                let (addr, message) = frame.put(&mut fields);
                let length = u16::try_from(fields.len()).expect("two short texts and a fixed part");
                fields.extend_from_slice(message);
                (header(STREAM, 0, SiteId(length), Some(addr)), &fields)
            }
            Self::Report(report) => {
                report.put(&mut fields);
                (header(REPORT, 0, SiteId(0), None), &fields)
            }
        };
        out.put_slice(&header);
        out.put_u64(mac(secret, &header, payload));
        out.put_slice(payload);
    }

    /// The frame as one datagram.
    #[must_use]
    pub fn encode(&self, secret: &TokenSecret) -> Bytes {
        let payload = match self {
            Self::Inbound { bytes, .. }
            | Self::Outbound { bytes, .. }
            | Self::Bounce { bytes, .. } => bytes.len(),
            Self::Ping { .. } | Self::Pong { .. } | Self::Report(_) | Self::Stream(_) => 64,
        };
        let mut out = Vec::with_capacity(HEADER_BYTES + payload);
        self.encode_into(secret, &mut out);
        Bytes::from(out)
    }

    /// The same for a message from outside that came before, and may have gone to another engine.
    #[must_use]
    pub fn encode_repeated(&self, secret: &TokenSecret) -> Bytes {
        flagged(self.encode(secret).into(), FLAG_REPEATED, secret)
    }

    /// The frame for a message from outside, by whatever transport it came.
    pub(crate) fn inbound(source: Remote, offered_by: Option<SiteId>, bytes: Bytes) -> Self {
        match source.transport.is_stream() {
            true => Self::Stream(StreamFrame::Inbound(source, offered_by, bytes)),
            false => Self::Inbound { source: source.addr, offered_by, bytes },
        }
    }

    /// The datagram for a message from outside that first came `delay` ago.
    pub(crate) fn encode_delayed(
        source: Remote,
        bytes: Bytes,
        delay: Duration,
        secret: &TokenSecret,
    ) -> Bytes {
        let mut frame: Vec<u8> = Self::inbound(source, None, bytes).encode(secret).into();
        let (at, ms) = (delay_at(frame[4]), u16::try_from(delay.as_millis()).unwrap_or(u16::MAX));
        frame[at..at + 2].copy_from_slice(&ms.to_be_bytes());
        flagged(frame, FLAG_REPEATED | FLAG_DELAYED, secret)
    }

    /// How long ago the BYE of a call first came, if a frame that [`Self::decode`] has read says
    /// so.
    #[must_use]
    pub fn delay(bytes: &[u8]) -> Option<Duration> {
        bytes.get(5).filter(|flags| *flags & FLAG_DELAYED != 0)?;
        let ms = u16::from_be_bytes(*bytes.get(delay_at(bytes[4])..)?.first_chunk()?);
        Some(Duration::from_millis(ms.into()))
    }

    /// What a datagram says that it is. Only [`Self::decode`] proves it.
    #[must_use]
    pub fn class(bytes: &[u8]) -> FrameClass {
        match bytes.strip_prefix(MAGIC).filter(|_| bytes.len() >= HEADER_BYTES) {
            Some([PING, ..]) => FrameClass::Ping,
            Some([PONG, ..]) => FrameClass::Pong,
            Some([REPORT, ..]) => FrameClass::Report,
            Some(_) | None => FrameClass::Other,
        }
    }

    /// Whether a frame holds a datagram that no ringing and no sound waits for: an ACK without a
    /// body, a 100, the answer to a BYE, or that to an OPTIONS of ours.
    #[must_use]
    pub fn can_wait(frame: &[u8]) -> bool {
        let Some((header, message)) = frame.split_at_checked(HEADER_BYTES) else { return false };
        if !matches!(header[4], INBOUND | OUTBOUND) || !message.ends_with(b"\r\n\r\n") {
            return false;
        }
        if message.starts_with(b"SIP/2.0 200 ") {
            let mut cseqs = edge::scan::lines_called(message, b"cseq", b"cseq");
            let Some(cseq) = cseqs.next() else { return false };
            return cseq.ends_with(b"BYE") || header[4] == INBOUND && cseq.ends_with(b"OPTIONS");
        }
        if message.starts_with(b"ACK ") {
            return edge::scan::head_of(message).len() + 4 == message.len();
        }
        message.starts_with(b"SIP/2.0 100 ")
    }

    /// Whether a datagram that [`Self::decode`] has read was made by [`Self::encode_repeated`].
    #[must_use]
    pub fn is_repeated(bytes: &[u8]) -> bool {
        bytes.get(5).is_some_and(|flags| flags & FLAG_REPEATED != 0)
    }

    /// Reads a datagram of the inner socket; the payload is a slice of `bytes`.
    pub fn decode(bytes: &Bytes, secret: &TokenSecret) -> Result<Self, FrameError> {
        let Some((header, rest)) = bytes.split_first_chunk::<COVERED>() else {
            return Err(FrameError::NotAFrame);
        };
        let Some((sent_mac, payload)) = rest.split_first_chunk::<8>() else {
            return Err(FrameError::NotAFrame);
        };
        if !header.starts_with(MAGIC) {
            return Err(FrameError::NotAFrame);
        }
        if !covered(header, payload, |parts| secret.verifies(parts, u64::from_be_bytes(*sent_mac)))
        {
            return Err(FrameError::NotOurs);
        }
        let message = || bytes.slice(HEADER_BYTES..);
        let peer = || peer_of(header).ok_or(FrameError::Unknown);
        let flags = header[5];
        let site = SiteId(u16::from_be_bytes([header[6], header[7]]));
        match header[4] {
            INBOUND => {
                let offered_by = (flags & FLAG_OFFERED != 0).then_some(site);
                Ok(Self::Inbound { source: peer()?, offered_by, bytes: message() })
            }
            OUTBOUND => Ok(Self::Outbound { to: peer()?, bytes: message() }),
            BOUNCE => Ok(Self::Bounce { source: peer()?, to: site, bytes: message() }),
            PING => ping(flags, site, payload).ok_or(FrameError::Unknown),
            PONG => pong(flags, site, payload).ok_or(FrameError::Unknown),
            STREAM => {
                let mut bytes = message();
                let fields = bytes.split_to(usize::from(site.0).min(payload.len()));
                StreamFrame::read(peer()?, fields, bytes)
                    .map(Self::Stream)
                    .ok_or(FrameError::Unknown)
            }
            REPORT => Report::read(payload).map(Self::Report).ok_or(FrameError::Unknown),
            _ => Err(FrameError::Unknown),
        }
    }
}

/// Where an inbound frame of this kind has the two bytes of an offering site, or of a delay.
fn delay_at(kind: u8) -> usize {
    if kind == STREAM { HEADER_BYTES + StreamFrame::SITE_AT } else { 6 }
}

fn ping(flags: u8, length: SiteId, payload: &[u8]) -> Option<EdgeFrame> {
    let (payload, sites) = split_tail(payload, length, SitesSeen::read)?;
    let nonce = u64_at(payload, 0)?;
    let homes = payload[8..].as_chunks::<2>().0.iter().take(SITES_MAX);
    let routed = homes.map(|home| SiteId(u16::from_be_bytes(*home))).collect();
    let verdict = Verdict { is_missed: flags & FLAG_MISSED != 0, sites };
    Some(EdgeFrame::Ping { nonce, routed, verdict })
}

fn pong(flags: u8, length: SiteId, payload: &[u8]) -> Option<EdgeFrame> {
    let (payload, report) = split_tail(payload, length, SiteReport::read)?;
    Some(EdgeFrame::Pong {
        nonce: u64_at(payload, 0)?,
        engine: EngineId(u64_at(payload, 8)?),
        serving: flags & FLAG_SERVING != 0,
        peers: sites_in(payload.get(PONG_BYTES..)?),
        report,
    })
}

/// Appends what ends a ping or a pong, and returns its length for the site field.
fn put_tail<T>(tail: Option<&T>, put: fn(&T, &mut Vec<u8>), out: &mut Vec<u8>) -> SiteId {
    let before = out.len();
    tail.into_iter().for_each(|tail| put(tail, out));
    SiteId(u16::try_from(out.len() - before).expect("its lists are bounded"))
}

fn split_tail<T>(
    payload: &[u8],
    length: SiteId,
    read: fn(&[u8]) -> Option<T>,
) -> Option<(&[u8], Option<T>)> {
    let (head, tail) = payload.split_at(payload.len().checked_sub(length.0.into())?);
    Some((head, if tail.is_empty() { None } else { Some(read(tail)?) }))
}

fn header(kind: u8, flags: u8, site: SiteId, peer: Option<SocketAddr>) -> [u8; COVERED] {
    let mut header = [0; COVERED];
    header[..4].copy_from_slice(MAGIC);
    header[4] = kind;
    header[5] = flags;
    header[6..8].copy_from_slice(&site.0.to_be_bytes());
    if let Some(peer) = peer {
        header[9..11].copy_from_slice(&peer.port().to_be_bytes());
        // A dual-stack socket reports IPv4 peers as mapped addresses; one peer has one form here.
        match peer.ip().to_canonical() {
            IpAddr::V4(ip) => {
                header[8] = 4;
                header[11..15].copy_from_slice(&ip.octets());
            }
            IpAddr::V6(ip) => {
                header[8] = 6;
                header[11..27].copy_from_slice(&ip.octets());
            }
        }
    }
    header
}

fn peer_of(header: &[u8; COVERED]) -> Option<SocketAddr> {
    let port = u16::from_be_bytes([header[9], header[10]]);
    let mut octets = [0; 16];
    octets.copy_from_slice(&header[11..27]);
    match header[8] {
        4 => {
            let ip = Ipv4Addr::new(octets[0], octets[1], octets[2], octets[3]);
            Some(SocketAddr::from((ip, port)))
        }
        6 => Some(SocketAddr::from((Ipv6Addr::from(octets), port))),
        _ => None,
    }
}

impl Report {
    /// ```text
    /// 0    8      16             20       21
    /// life|number|valid_for (ms)|name long|name|sites
    /// ```
    fn put(&self, out: &mut Vec<u8>) {
        out.put_u64(self.life);
        out.put_u64(self.number);
        out.put_u32(u32::try_from(self.valid_for.as_millis()).unwrap_or(u32::MAX));
        let name = self.witness.as_bytes();
        let name = &name[..name.len().min(WITNESS_NAME_MAX)];
        out.put_u8(u8::try_from(name.len()).unwrap_or_default());
        out.put_slice(name);
        put_sites(&self.sites, out);
    }

    fn read(payload: &[u8]) -> Option<Self> {
        let (life, number) = (u64_at(payload, 0)?, u64_at(payload, 8)?);
        let valid_for = u32::from_be_bytes(*payload.get(16..)?.first_chunk::<4>()?);
        let name_ends = 21 + usize::from(*payload.get(20)?);
        let name = payload.get(21..name_ends).filter(|name| name.len() <= WITNESS_NAME_MAX)?;
        Some(Self {
            witness: String::from_utf8(name.to_vec()).ok()?,
            life,
            number,
            valid_for: Duration::from_millis(valid_for.into()),
            sites: sites_in(payload.get(name_ends..)?),
        })
    }
}

/// Each site takes three bytes: its number, and whether it answers.
fn put_sites(sites: &[(SiteId, bool)], out: &mut Vec<u8>) {
    for (site, answers) in sites.iter().take(SITES_MAX) {
        out.put_u16(site.0);
        out.put_u8(u8::from(*answers));
    }
}

fn sites_in(bytes: &[u8]) -> Vec<(SiteId, bool)> {
    let of = |three: &[u8; 3]| (SiteId(u16::from_be_bytes([three[0], three[1]])), three[2] != 0);
    bytes.as_chunks::<3>().0.iter().take(SITES_MAX).map(of).collect()
}

fn u64_at(payload: &[u8], at: usize) -> Option<u64> {
    let bytes = payload.get(at..)?.first_chunk::<8>()?;
    Some(u64::from_be_bytes(*bytes))
}

fn mac(secret: &TokenSecret, header: &[u8; COVERED], payload: &[u8]) -> u64 {
    covered(header, payload, |parts| secret.sign(parts))
}

fn flagged(mut frame: Vec<u8>, flag: u8, secret: &TokenSecret) -> Bytes {
    let (header, rest) = frame.split_first_chunk_mut::<COVERED>().expect("it is a whole frame");
    let (sent_mac, payload) = rest.split_at_mut(8);
    header[5] |= flag;
    sent_mac.copy_from_slice(&mac(secret, header, payload).to_be_bytes());
    Bytes::from(frame)
}

/// Calls `with` on the parts of a frame that its MAC covers.
fn covered<T>(header: &[u8; COVERED], payload: &[u8], with: impl FnOnce(&[&[u8]]) -> T) -> T {
    let length = (payload.len() as u64).to_be_bytes();
    let control: &[u8] = match header[4] {
        PING | PONG | REPORT => payload,
        STREAM => {
            let fields = usize::from(u16::from_be_bytes([header[6], header[7]]));
            payload.get(..fields).unwrap_or(payload)
        }
        _ => &[],
    };
    with(&[header, &length, control])
}

#[cfg(test)]
mod tests;

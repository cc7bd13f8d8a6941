//! HEP version 3, the Homer Encapsulation Protocol: `HEP3`, the length of the whole, and chunks of
//! vendor, type, length and value. Numbers have their highest byte first.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use vocab::Peer;

/// What a datagram over IPv4 can carry.
const DATAGRAM_BYTES_MAX: usize = 65_507;
/// Of the whole, and of each chunk.
const HEADER_BYTES: usize = 6;

// The types of chunks.
const FAMILY: u16 = 0x01;
const IP_PROTOCOL: u16 = 0x02;
const SOURCE_V4: u16 = 0x03;
const DESTINATION_V4: u16 = 0x04;
const SOURCE_V6: u16 = 0x05;
const DESTINATION_V6: u16 = 0x06;
const SOURCE_PORT: u16 = 0x07;
const DESTINATION_PORT: u16 = 0x08;
const SECONDS: u16 = 0x09;
const MICROSECONDS: u16 = 0x0a;
const PAYLOAD_TYPE: u16 = 0x0b;
const SENDER: u16 = 0x0c;
const PASSWORD: u16 = 0x0e;
const PAYLOAD: u16 = 0x0f;
const CORRELATION: u16 = 0x11;

// Their values.
const IPV4: u8 = 2;
const IPV6: u8 = 10;
const TCP: u8 = 6;
const UDP: u8 = 17;
const SIP: u8 = 1;

/// One SIP message.
#[derive(Debug)]
pub(super) struct Captured {
    pub(super) at: SystemTime,
    pub(super) peer: Peer,
    pub(super) is_inbound: bool,
    pub(super) bytes: Bytes,
}

/// What all datagrams of an engine have in common.
pub(super) struct Sender {
    /// Rehome's end of each message.
    pub(super) ours: SocketAddr,
    pub(super) id: u32,
    pub(super) password: Option<String>,
}

impl Sender {
    /// Replaces `out` with the datagram. `false` when it is too long to be sent.
    pub(super) fn encode(
        &self,
        captured: &Captured,
        conversation: Option<&str>,
        out: &mut Vec<u8>,
    ) -> bool {
        out.clear();
        out.extend_from_slice(b"HEP3\0\0");
        let mut chunk = |kind: u16, value: &[u8]| {
            // A length that is cut off here makes the whole too long.
            let length = (HEADER_BYTES + value.len()) as u16;
            out.extend([0, kind, length].into_iter().flat_map(u16::to_be_bytes));
            out.extend_from_slice(value);
        };
        let theirs = captured.peer.addr;
        // Both ends have to be of one family.
        let ours = match (theirs.ip(), self.ours.ip()) {
            (IpAddr::V4(_), IpAddr::V6(_)) => (Ipv4Addr::UNSPECIFIED, self.ours.port()).into(),
            (IpAddr::V6(_), IpAddr::V4(_)) => (Ipv6Addr::UNSPECIFIED, self.ours.port()).into(),
            _ => self.ours,
        };
        let (from, to) = if captured.is_inbound { (theirs, ours) } else { (ours, theirs) };
        chunk(FAMILY, &[if theirs.is_ipv4() { IPV4 } else { IPV6 }]);
        chunk(IP_PROTOCOL, &[if captured.peer.transport.is_stream() { TCP } else { UDP }]);
        for (end, v4, v6) in [(from, SOURCE_V4, SOURCE_V6), (to, DESTINATION_V4, DESTINATION_V6)] {
            match end.ip() {
                IpAddr::V4(ip) => chunk(v4, &ip.octets()),
                IpAddr::V6(ip) => chunk(v6, &ip.octets()),
            }
        }
        chunk(SOURCE_PORT, &from.port().to_be_bytes());
        chunk(DESTINATION_PORT, &to.port().to_be_bytes());
        let at = captured.at.duration_since(UNIX_EPOCH).unwrap_or_default();
        chunk(SECONDS, &(at.as_secs() as u32).to_be_bytes());
        chunk(MICROSECONDS, &at.subsec_micros().to_be_bytes());
        chunk(PAYLOAD_TYPE, &[SIP]);
        chunk(SENDER, &self.id.to_be_bytes());
        self.password.iter().for_each(|password| chunk(PASSWORD, password.as_bytes()));
        if let Some(id) = conversation {
            chunk(CORRELATION, id.as_bytes());
        }
        // HEP is not encrypted, even for a message that came over TLS.
        chunk(PAYLOAD, &history::without_credentials(&captured.bytes));
        let length = out.len();
        out[4..HEADER_BYTES].copy_from_slice(&(length as u16).to_be_bytes());
        length <= DATAGRAM_BYTES_MAX
    }
}

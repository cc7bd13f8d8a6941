//! Writes SIP messages as a pcap file of raw IP. Each is one UDP datagram, whatever its transport.

use std::net::{IpAddr, SocketAddr};

use admin_api::SipLine;

const LINKTYPE_RAW: u32 = 101;
const UDP: u8 = 17;
const TTL: u8 = 64;
const PAYLOAD_MAX: usize = 65_487;

/// Magic, version 2.4, two unused words, the snap length and the link type.
pub(crate) fn file_header() -> Vec<u8> {
    [0xa1b2_c3d4, 0x0002_0004, 0, 0, 65_535, LINKTYPE_RAW].map(u32::to_be_bytes).concat()
}

/// RFC 1071.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let words =
        bytes.chunks(2).map(|it| u32::from(it[0]) << 8 | u32::from(*it.get(1).unwrap_or(&0)));
    (!((words.sum::<u32>() % 0xffff) as u16)).to_be_bytes()
}

pub(crate) fn record(line: &SipLine) -> Option<Vec<u8>> {
    let [ours, other]: [SocketAddr; 2] = [line.ours.parse().ok()?, line.address.parse().ok()?];
    let ends = if line.is_inbound { [other, ours] } else { [ours, other] };
    let text = line.text.as_ref()?.as_bytes();
    let payload = &text[..text.len().min(PAYLOAD_MAX)];
    let length = payload.len() as u16 + 8;
    let mut udp = [ends[0].port(), ends[1].port(), length, 0].map(u16::to_be_bytes).concat();
    udp.extend(payload);
    let ip = match ends.map(|end| end.ip().to_canonical()) {
        [IpAddr::V4(from), IpAddr::V4(to)] => {
            let [high, low] = (length + 20).to_be_bytes();
            let mut ip =
                [[0x45, 0, high, low], [0; 4], [TTL, UDP, 0, 0], from.octets(), to.octets()]
                    .concat();
            ip.splice(10..12, checksum(&ip));
            ip
        }
        both => {
            let both = both.map(|ip| match ip {
                IpAddr::V4(ip) => ip.to_ipv6_mapped().octets(),
                IpAddr::V6(ip) => ip.octets(),
            });
            let [high, low] = length.to_be_bytes();
            udp.splice(6..8, checksum(&[both.as_flattened(), &[high, low, 0, UDP], &udp].concat()));
            [&[0x60, 0, 0, 0, high, low, UDP, TTL], both.as_flattened()].concat()
        }
    };
    let bytes = (ip.len() + udp.len()) as u64;
    let head = [line.at_us / 1_000_000, line.at_us % 1_000_000, bytes, bytes];
    Some([head.map(|it| (it as u32).to_be_bytes()).concat(), ip, udp].concat())
}

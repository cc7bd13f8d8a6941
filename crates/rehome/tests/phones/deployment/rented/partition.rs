//! Cuts one host off from the two others, on both networks, while phones and carrier reach all.

use std::process::Command;

use super::cloud::Cloud;
use super::{A, B};
use crate::network;

/// The private and the public address of each host.
const ADDRESSES: [&str; 3] =
    ["10.1.0.1, 192.0.2.1", "10.2.0.1, 203.0.113.1", "10.3.0.1, 198.18.3.1"];

pub(super) fn begin(host: usize) {
    let mut others = ADDRESSES.to_vec();
    let own = others.remove(host);
    let others = others.join(", ");
    nft(&format!(
        "table ip partition {{\nchain c {{\ntype filter hook forward priority 0\n\
         ip saddr {{ {own} }} ip daddr {{ {others} }} drop\n\
         ip saddr {{ {others} }} ip daddr {{ {own} }} drop\n}}\n}}\n"
    ));
}

/// Checks that each edge has heard the other one through the phones, and mends the cut.
pub(super) fn end(cloud: &Cloud<'_>) {
    for host in [A, B] {
        let status = cloud.json(host, "status");
        let peer = &status["balancer"]["fitness"][1 - host];
        assert_eq!(peer["heard"], true, "{peer}");
        assert_ne!(peer["link"], "fit", "{peer}");
        assert!(status["counters"]["beacons_reflected"].as_u64() > Some(0), "{status}");
    }
    assert_eq!(cloud.zone.records("_sip._udp", "SRV").len(), 2, "no edge has left the DNS");
    nft("delete table ip partition\n");
}

fn nft(rules: &str) {
    network::feed(Command::new("nft").args(["-f", "-"]), rules);
}

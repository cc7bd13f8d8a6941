//! Cuts one host off from the two others, on both networks, while phones and carrier reach all.

use std::process::Command;
use std::time::{Duration, Instant};

use super::WITNESS;
use super::cloud::Cloud;
use super::guide::are_sites_healthy;
use crate::deployment::SOON;
use crate::harness::{let_pass, wait_until};
use crate::network;

const LASTS: Duration = Duration::from_mins(1);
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

/// Checks that the isolated host has stayed out of the DNS, mends the cut when it has lasted for a
/// minute, and waits until the hosts have merged their calls.
pub(super) fn end(cloud: &Cloud<'_>, began_at: Instant) {
    let_pass(LASTS.saturating_sub(began_at.elapsed()));
    assert_eq!(cloud.zone.records("_sip._udp", "SRV").len(), 1, "one edge has left the DNS");
    nft("delete table ip partition\n");
    wait_until("both sites to be healthy", 3 * SOON, || {
        let_pass(Duration::from_secs(1));
        are_sites_healthy(&cloud.json(WITNESS, "watch --once"))
    });
}

fn nft(rules: &str) {
    network::feed(Command::new("nft").args(["-f", "-"]), rules);
}

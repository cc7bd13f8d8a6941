//! What the file may hand on to a host's rtpengine and BIRD.
//!
//! The file and its attachments come from the other hosts, and root has allowed neither. So no
//! option may name a library to load, a file to write, or a further port that takes orders.

use std::ops::RangeInclusive;

use super::{Host, port};

/// The ports of a relay whose host names none. The next pair would take the port of the beacons.
pub(crate) const RTP_PORTS: RangeInclusive<u16> = 20_000..=29_997;

/// The list names what is allowed, because each release of rtpengine brings further options.
const OF_RELAY: [&str; 27] = [
    "control-tos",
    "delete-delay",
    "dtls-ciphers",
    "dtls-mtu",
    "dtls-passive",
    "endpoint-learning",
    "final-timeout",
    "homer",
    "homer-id",
    "homer-protocol",
    "interface",
    "jitter-buffer",
    "log-level",
    "max-bandwidth",
    "max-cpu",
    "max-load",
    "max-sessions",
    "media-num-threads",
    "no-fallback",
    "num-threads",
    "offer-timeout",
    "port-max",
    "port-min",
    "silent-timeout",
    "table",
    "timeout",
    "tos",
];

/// The ports of a host's relay. `None` if they are no range.
pub(crate) fn rtp_ports(host: &Host) -> Option<RangeInclusive<u16>> {
    let end = |key, usual: &u16| host.rtpengine.get(key).map_or(Some(*usual), |it| it.parse().ok());
    let first = end("port-min", RTP_PORTS.start())?;
    let last = end("port-max", RTP_PORTS.end())?;
    (first < last).then_some(first..=last)
}

/// Tells `wrong` each mistake with its remedy.
pub(super) fn check(host: &Host, mut wrong: impl FnMut(String, &str)) {
    for (key, value) in &host.rtpengine {
        if !OF_RELAY.contains(&key.as_str()) || value.contains(char::is_control) {
            let remedy = format!("give one line to any of {}", OF_RELAY.join(", "));
            wrong(format!("rtpengine's option {key:?} cannot be set so"), &remedy);
        }
    }
    let beacons = port::PUBLIC_BEACONS;
    // A stream also takes the port after its own, for RTCP.
    let is_clear = |ports: RangeInclusive<u16>| {
        *ports.start() > port::WITNESS && (*ports.end() < beacons - 1 || *ports.start() > beacons)
    };
    if !rtp_ports(host).is_some_and(is_clear) {
        let remedy = format!(
            "write a range above {} that ends below {} or begins above {beacons}",
            port::WITNESS,
            beacons - 1
        );
        wrong(format!("{} cannot have this `port-min` and `port-max`", host.name), &remedy);
    }
    // Outside its `protocol`, or in a file that it includes, a line could have BIRD write any file.
    let may_leave = |line: &&String| line.contains(['{', '}']) || line.contains("include");
    for line in host.bgp.iter().flat_map(|bgp| &bgp.lines).filter(may_leave) {
        let remedy = "write options of `protocol bgp`, without braces and `include`";
        wrong(format!("BIRD cannot be given the line {line:?}"), remedy);
    }
}

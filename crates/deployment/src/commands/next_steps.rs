//! What is left to do after `rehome init`: in firewalls, the DNS, phones and at the carrier.

use std::net::SocketAddr;

use serde_json::Value;

use crate::layout::options::{RTP_PORTS, rtp_ports};
use crate::layout::{Host, Layout, SITES, port};
use crate::records::{self, Service};

pub(super) fn of(layout: &Layout, file: &Value) -> String {
    let mut parts = vec![ports(layout, file)];
    let records = records::wanted(layout, file);
    if !records.is_empty() {
        let head = match &layout.mover {
            Some(program) => format!("`{program}` keeps these DNS records:"),
            None => {
                "Make these DNS records. With `move` in [deployment], they follow a failure:".into()
            }
        };
        parts.push(records.iter().fold(head, |text, record| format!("{text}\n  {record}")));
    }
    let edges: Vec<_> = layout.edges().map(|edge| edge.public()).collect();
    let both = edges.join(" and ");
    let domain = file["registrar"]["domains"][0].as_str();
    let server = match (&layout.address, domain) {
        (Some(address), _) => format!("the server {address}"),
        (None, Some(domain)) if !records.is_empty() => {
            // Phones dial through their first server, so that should be the name that follows.
            let first = if layout.mover.is_some() { domain } else { edges[0] };
            format!(
                "no other server and no port.\n\
                 Choose UDP there, or have it register at {first} and {} at once",
                edges[1]
            )
        }
        (None, _) => format!("two servers at once: {both}"),
    };
    if let Some(domain) = domain {
        parts.push(format!(
            "`rehome users add NAME --generate` makes an account.\n\
             In a phone, enter the domain {domain}, and {server}."
        ));
    }
    let mut sip: Vec<_> = layout.edges().map(|edge| layout.sip(edge).to_string()).collect();
    sip.dedup();
    let senders: Vec<_> = layout.edges().chain(layout.further_relays()).map(Host::public).collect();
    let senders = senders.join(" and ");
    parts.push(format!(
        "At the carrier, enter and allow {}.\nFor TLS, take the port of the listener instead. \
         Relayed RTP comes from {senders}.",
        sip.join(", and as the next address ")
    ));
    if layout.address.is_some() {
        let edges: Vec<_> = layout.edges().map(Host::public).collect();
        parts.push(format!(
            "Have the carrier also answer OPTIONS from {}, so that a lost route is noticed.",
            edges.join(" and ")
        ));
    }
    if file["trunk"].is_null() && file["b2bua"].is_null() {
        parts.push(
            "`rehome trunks add NAME domain=HOST` adds the carrier, and\n\
             `rehome routes add default next_hop=NAME` sends outside calls to it."
                .into(),
        );
    }
    parts.extend(private_edges(layout));
    parts.push("Then `rehome drill` tries all this from outside.".into());
    parts.iter().map(|part| format!("\n{part}")).collect::<Vec<_>>().join("\n")
}

fn ports(layout: &Layout, file: &Value) -> String {
    let mut public: Vec<_> = Service::all(file)
        .into_iter()
        .map(|it| match it.transport.as_str() {
            "udp" | "sctp" => format!("{} {}", it.transport.to_uppercase(), it.port),
            _ => format!("TCP {}", it.port),
        })
        .collect();
    let web = file["web"]["listen"].as_str().and_then(|it| it.parse::<SocketAddr>().ok());
    public.extend(web.map(|address| format!("TCP {}", address.port())));
    public.extend(layout.edges().map(ports_of_relay));
    public.dedup();
    let names: Vec<_> = layout.edges().map(|edge| edge.name.as_str()).collect();
    let is_large = SITES.iter().any(|site| layout.of_site(*site).count() > 1);
    let of_tier = if is_large { "8080-8082, 9000" } else { "8080-8081" };
    let further: String = layout.further_relays().map(line_of_relay).collect();
    format!(
        "Open these ports:\n  to everybody, at {}:  {}\n{further}  \
         between the hosts:  UDP 6060-6062, 29999; TCP 7400, {of_tier}, 9100, 9300",
        names.join(" and "),
        public.join(", ")
    )
}

/// The ports to open for a changed file.
pub(super) fn new_relays(old: &Layout, new: &Layout) -> String {
    let known: Vec<_> = old.relays().map(line_of_relay).collect();
    let lines: String = new.relays().map(line_of_relay).filter(|it| !known.contains(it)).collect();
    if lines.is_empty() { lines } else { format!("These ports must be open:\n{lines}") }
}

fn line_of_relay(host: &Host) -> String {
    format!("  to everybody, at {}:  {}\n", host.name, ports_of_relay(host))
}

pub(super) fn ports_of_relay(host: &Host) -> String {
    match rtp_ports(host).filter(|ports| *ports != RTP_PORTS) {
        Some(ports) => format!("UDP {}-{}", ports.start(), ports.end()),
        None => format!("UDP {}-{}", RTP_PORTS.start(), port::PUBLIC_BEACONS),
    }
}

/// No test call shows this, because both edges live during a drill.
pub(super) fn nothing_follows(layout: &Layout) -> Option<String> {
    let text = "A phone with one server cannot dial while its edge is away: give phones both\n\
                servers, or have the DNS follow with `move` in [deployment].";
    (layout.address.is_none() && layout.mover.is_none()).then(|| text.into())
}

/// No host can tell that phones will come through a NAT of which the file says nothing.
pub(super) fn private_edges(layout: &Layout) -> Option<String> {
    let edge = layout.private_edge()?;
    Some(format!(
        "Host {} has only the private address {}. Phones outside that network get no sound\n\
         until each host has its `public` in the file.",
        edge.name,
        layout.ip(edge.public())
    ))
}

#[cfg(test)]
mod tests {
    use node_stores::directory::Settings;

    use super::*;

    fn layout(top: &str, at_b: &str) -> Layout {
        let text = format!(
            "[deployment]\n{top}\nhosts = [{{ name = 'a', site = 1, address = '192.0.2.1' }},\n\
             {{ name = 'b', site = 2, address = '192.0.2.2', rtpengine = {{ {at_b} }} }}]"
        );
        Layout::resolve("d.toml", &text, &Settings::default()).unwrap()
    }

    #[test]
    fn the_ports_to_open_are_those_that_the_relays_have() {
        let usual = ports(&layout("", ""), &Value::Null);
        assert!(usual.contains("UDP 5060, UDP 20000-29999\n"), "{usual}");
        let wide = ports(&layout("", "port-min = '30000', port-max = '60000'"), &Value::Null);
        assert!(wide.contains("UDP 20000-29999, UDP 30000-60000\n"), "{wide}");
    }

    #[test]
    fn the_ports_of_a_further_relay_are_named() {
        let further = "} }, { name = 'c', site = 2, address = '192.0.2.3', carries = 'media', \
                       rtpengine = {";
        let grown = layout("", further);
        let line = "\n  to everybody, at c:  UDP 20000-29999\n";
        assert!(ports(&grown, &Value::Null).contains(line));
        assert_eq!(new_relays(&layout("", ""), &grown), format!("These ports must be open:{line}"));
    }

    #[test]
    fn the_port_of_web_pages_is_named() {
        let file = serde_json::json!({ "web": { "listen": "0.0.0.0:443" } });
        assert!(ports(&layout("", ""), &file).contains("UDP 5060, TCP 443, "));
    }

    #[test]
    fn edges_that_neither_an_address_nor_the_dns_follows_are_told_of() {
        assert!(nothing_follows(&layout("", "")).is_some());
        for top in ["move = 'nsupdate'", "address = '192.0.2.9'"] {
            assert_eq!(nothing_follows(&layout(top, "")), None);
        }
    }
}

//! The metrics of services and of the servers of applications.

use admin_api::PortStatus;

use super::{Page, seconds};

pub(super) fn print(page: &mut Page, ports: &[PortStatus]) {
    if ports.is_empty() {
        return;
    }
    let labels = |port: &PortStatus, more: &str| {
        format!(r#"{{kind="{}",name="{}"{more}}}"#, port.kind, port.name)
    };
    let help = "Questions: `replied`, `rejected`, `silent`, or dropped as `repeated` or because \
        the port is `full`.";
    page.family("port_questions", "counter", help);
    for port in ports {
        for (outcome, count) in &port.questions {
            let labels = labels(port, &format!(r#",outcome="{outcome}""#));
            page.sample("port_questions_total", &labels, *count);
        }
    }
    page.family("port_in_flight", "gauge", "Questions that wait for their replies.");
    for port in ports {
        page.sample("port_in_flight", &labels(port, ""), port.in_flight);
    }
    page.family("port_waited_seconds", "counter", "Time that replies and rejections took.");
    for port in ports {
        page.sample("port_waited_seconds_total", &labels(port, ""), seconds(port.waited_ms));
    }
    page.family("port_slowest_seconds", "gauge", "The slowest reply or rejection so far.");
    for port in ports {
        page.sample("port_slowest_seconds", &labels(port, ""), seconds(port.slowest_ms));
    }
    page.family("port_silent", "gauge", "Whether the last question to an address got no reply.");
    for port in ports {
        for (index, address) in port.addresses.iter().enumerate() {
            // Two URLs may differ only in their queries, which are not shown.
            let labels = labels(port, &format!(r#",index="{index}",url={:?}"#, address.url));
            page.sample("port_silent", &labels, u64::from(address.trouble.is_some()));
        }
    }
}

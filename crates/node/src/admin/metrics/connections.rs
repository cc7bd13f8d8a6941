//! The metrics of an edge's listeners and connections.

use admin_api::{ConnectionsStatus, ListenerStatus};

use super::Page;

pub(super) fn print(page: &mut Page, status: Option<&ConnectionsStatus>) {
    let Some(status) = status else { return };
    page.family("connections", "gauge", "Connections in both directions, by transport.");
    for (transport, count) in &status.open {
        page.sample("connections", &format!(r#"{{transport="{transport}"}}"#), count);
    }
    page.gauge("connections_strangers", "Connections before login.", status.strangers);
    page.gauge("connections_outward", "Connections that this edge opened.", status.outward);
    let help = "The bound on accepted connections, within the limit of open files.";
    page.gauge("connections_max", help, status.connections_max);
    page.gauge("edge_repeating", "Messages that wait for an engine.", status.repeating);
    let help = "Connections that ended. `peer`: the other end closed it, or it broke. `handshake`: \
        TLS or WebSocket failed. `unreachable`: Rehome could not open it. `framing`: no \
        usable Content-Length, or a wrong frame. `leaving`: the edge ends. The other \
        reasons are limits.";
    page.family("connections_closed", "counter", help);
    for (reason, count) in &status.closed {
        page.sample("connections_closed_total", &format!(r#"{{reason="{reason}"}}"#), count);
    }
    let labels = |ListenerStatus { transport, listen, .. }: &ListenerStatus| {
        format!(r#"{{transport="{transport}",listen="{listen}"}}"#)
    };
    page.family("listener_accepted", "counter", "Connections that a listener accepted.");
    for one in &status.listeners {
        page.sample("listener_accepted_total", &labels(one), one.accepted);
    }
    page.family("listener_errors", "counter", "Failures to accept, as for lack of open files.");
    for one in &status.listeners {
        page.sample("listener_errors_total", &labels(one), one.accept_errors);
    }
    let name = "listener_certificate_ends_in_seconds";
    page.family(name, "gauge", "Time until the first certificate of a listener ends.");
    for one in &status.listeners {
        if let Some(left) = one.certificate_ends_in_s {
            page.sample(name, &labels(one), left);
        }
    }
    let name = "listener_certificate_life_seconds";
    page.family(name, "gauge", "Time for which that certificate was issued.");
    for one in &status.listeners {
        if let Some(life) = one.certificate_life_s {
            page.sample(name, &labels(one), life);
        }
    }
}

//! Looks up the host names of next hops in the background. The engine keeps what was found.
//!
//! Only addresses that the socket can send to are used.

mod dns;

use std::net::SocketAddr;

use engine::next_hops::Query;
use node_config::cores::Family;
use tokio::sync::mpsc;

use crate::event::Event;
use dns::{Dns, Found};

/// Addresses of one name that are used. A trunk is admitted from all of them.
const ADDRESSES_MAX: usize = 256;

pub(crate) struct Names {
    dns: Dns,
    events: mpsc::Sender<Event>,
    family: Family,
}

impl Names {
    pub(crate) fn new(events: mpsc::Sender<Event>, family: Family, servers: &[SocketAddr]) -> Self {
        Self { dns: Dns::new(servers.to_vec()), events, family }
    }

    /// Sets whether NAPTR and SRV records may lead to SCTP.
    pub(crate) fn with_sctp(mut self, may_choose: bool) -> Self {
        self.dns.may_choose_sctp = may_choose;
        self
    }

    /// How often a name had more records or addresses than are used.
    pub(crate) fn truncated(&self) -> u64 {
        self.dns.truncated()
    }

    /// Begins to look `name` up. An [`Event::Resolved`] follows.
    pub(crate) fn look_up(&self, name: Query, had_srv: bool) {
        let (events, dns, family) = (self.events.clone(), self.dns.clone(), self.family);
        tokio::spawn(async move {
            let Found { all, is_partial } = dns.locate(&name, had_srv).await;
            let (was_found, mut found) = (!all.is_empty(), family.of(all));
            dns.truncate(&mut found, ADDRESSES_MAX);
            if was_found && found.is_empty() {
                tracing::debug!(%name, "only addresses of another IP version are found");
                let host = String::from_utf8_lossy(&name.name);
                let name = node_base::log::redaction::host(&host);
                tracing::warn!(
                    %name, "a host has no address of the IP version that SIP is sent by"
                );
            }
            // The owner is gone only when the process ends.
            drop(events.send(Event::Resolved { name, found, is_partial }).await);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const V4: Family = Family::Only { v4: true };

    fn query(host: &str) -> Query {
        Query::read(&format!("{host}:5060")).unwrap()
    }

    #[tokio::test(flavor = "current_thread")]
    async fn a_name_is_found_with_the_addresses_that_the_socket_can_send_to() {
        let (events, mut inbox) = crate::event::channel();
        Names::new(events, V4, &[]).look_up(query("localhost"), false);
        let Some(Event::Resolved { name, found, .. }) = inbox.recv().await else {
            panic!("no answer")
        };
        assert_eq!(found, [name.at([127, 0, 0, 1].into())]);
    }

    #[test]
    fn only_addresses_that_the_socket_can_send_to_are_used() {
        let server = |ip: &str| query("any").at(ip.parse().unwrap());
        let all @ [v6, one, two] = ["2001:db8::1", "192.0.2.1", "192.0.2.2"].map(server);
        for (family, expect) in [
            (V4, vec![one, two]),
            (Family::Only { v4: false }, vec![v6]),
            (Family::First { v4: true }, vec![one, two, v6]),
            (Family::First { v4: false }, vec![v6, one, two]),
            (Family::Both, vec![v6, one, two]),
        ] {
            assert_eq!(family.of(all.to_vec()), expect, "{family:?}");
        }
    }
}

//! The addresses that a user's phone can enter as its outbound proxy.

use admin_api::PhoneServer;
use serde::Deserialize;
use vocab::Transport;

use crate::Config;
use crate::sections::listeners::{Listener, host_and_port, in_uri};

const SIP_PORT: u16 = 5060;

#[derive(Default, Deserialize)]
struct Listeners {
    #[serde(default)]
    listener: Vec<Listener>,
}

/// UDP and each listener for phones, at each public address.
pub fn of(config: &Config) -> Vec<PhoneServer> {
    let edges = config.member.iter().flat_map(|member| &member.edges);
    let mut names: Vec<_> = edges.map(|edge| &edge.advertise).collect();
    let has_one_address = names.is_empty();
    if has_one_address {
        names.extend(config.sip.as_ref().map(|sip| &sip.advertise));
    }
    let listeners = listeners(config);
    let mut servers = Vec::new();
    for (host, port) in names.into_iter().filter_map(|name| host_and_port(name)) {
        servers.push(server("udp", (host, port), SIP_PORT));
        for listener in &listeners {
            let advertised = match listener.host_and_port() {
                Some(own) if has_one_address => own,
                Some(_) | None => (host, 0),
            };
            let server = server(listener.transport.name(), advertised, listener.listen.port());
            if !servers.contains(&server) {
                servers.push(server);
            }
        }
    }
    servers
}

/// A name that is advertised alone has the port 0.
fn server(transport: &str, (host, port): (&str, u16), usual_port: u16) -> PhoneServer {
    let port = if port == 0 { usual_port } else { port };
    PhoneServer { transport: transport.into(), address: format!("{}:{port}", in_uri(host)) }
}

fn listeners(config: &Config) -> Vec<Listener> {
    let mut all = config.listener.clone();
    // In a deployment only the edge is given the listeners, but each process has the whole text.
    if config.member.is_some() {
        all = toml::from_str::<Listeners>(config.source.whole()).unwrap_or_default().listener;
    }
    all.retain(|listener| listener.client_ca.is_none() && listener.transport != Transport::Sctp);
    all
}

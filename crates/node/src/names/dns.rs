//! Finds the SIP servers of a name by NAPTR, SRV and address records (RFC 3263 §4).
//!
//! The RFC has a client choose one transport. Here the servers of all offered transports are kept,
//! the preferred ones first, so that a request can fail over from one transport to the next.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use call::Place;
use engine::next_hops::{Query, Server};
use futures_util::future::join_all;
use hickory_resolver::TokioResolver;
use hickory_resolver::config::{LookupIpStrategy, NameServerConfig, ResolverConfig};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::rr::{RData, RecordType};
use vocab::Transport;

/// The transports with their NAPTR service and their SRV prefix, in the order in which they are
/// tried for a name without NAPTR records.
const SERVICES: [(Transport, &str, &str); 4] = [
    (Transport::Udp, "SIP+D2U", "_sip._udp"),
    (Transport::Tcp, "SIP+D2T", "_sip._tcp"),
    (Transport::Tls, "SIPS+D2T", "_sips._tcp"),
    (Transport::Sctp, "SIP+D2S", "_sip._sctp"),
];
/// Records of one answer that are followed.
const RECORDS_MAX: usize = 8;
/// A caller waits while a name is looked up for the first time.
const ANSWER_WITHIN: Duration = Duration::from_secs(1);

#[derive(Clone, Default)]
pub(crate) struct Dns {
    /// Empty: those of the system.
    servers: Vec<SocketAddr>,
    /// Whether SCTP is used for a name that leaves its transport open. Many kernels lack it, and an
    /// engine cannot see those of its balancers.
    pub(super) may_choose_sctp: bool,
    /// Made at its first use, since most deployments name addresses only.
    resolver: Arc<OnceLock<Result<TokioResolver, String>>>,
}

impl Dns {
    pub(crate) fn new(servers: Vec<SocketAddr>) -> Self {
        Self { servers, may_choose_sctp: false, resolver: Arc::default() }
    }

    /// The servers of a name. When DNS fails for a name that `had_srv`, none are found, so that
    /// the known ones stay: the address of the bare domain is usually that of a web server.
    pub(super) async fn locate(&self, query: &Query, had_srv: bool) -> Vec<Server> {
        let name = String::from_utf8_lossy(&query.name);
        // Browsers name themselves so (RFC 7118 §5.2), and no such name exists (RFC 6761 §6.4).
        if name.ends_with(".invalid") {
            return Vec::new();
        }
        if query.choice.by_srv && name.contains('.') {
            match self.by_srv(name.trim_end_matches('.'), query.choice.transport).await {
                Ok(Some(servers)) => return servers,
                Ok(None) => {}
                Err(error) => {
                    warn(&name, &error, "NAPTR and SRV records cannot be looked up");
                    if had_srv {
                        return Vec::new();
                    }
                }
            }
        }
        self.addresses(&name).await.into_iter().map(|ip| query.at(ip)).collect()
    }

    /// `None` for a name without SRV records.
    async fn by_srv(
        &self,
        name: &str,
        only: Option<Transport>,
    ) -> Result<Option<Vec<Server>>, String> {
        let mut found = None;
        for (order, (transport, service)) in (1..).zip(self.services(name, only).await?) {
            let records = self.records(&service, RecordType::SRV).await?.into_iter();
            let mut records: Vec<_> = records
                .filter_map(|data| if let RData::SRV(srv) = data { Some(srv) } else { None })
                .collect();
            if records.is_empty() {
                continue;
            }
            let servers: &mut Vec<_> = found.get_or_insert_default();
            // The target "." says that the service is not offered (RFC 2782).
            records.retain(|srv| !srv.target.is_root() && srv.port != 0);
            // DNS shuffles its answers, and all engines have to agree on one order.
            records.sort_by_key(|srv| (srv.priority, srv.target.clone(), srv.port));
            records.truncate(RECORDS_MAX);
            let hosts: Vec<String> = records.iter().map(|srv| srv.target.to_ascii()).collect();
            let addresses = join_all(hosts.iter().map(|host| self.addresses(host))).await;
            for (srv, ips) in records.iter().zip(addresses) {
                servers.extend(ips.into_iter().map(|ip| Server {
                    place: Place { transport, addr: SocketAddr::new(ip, srv.port) },
                    rank: (order, srv.priority),
                    weight: Some(srv.weight.into()),
                }));
            }
        }
        Ok(found)
    }

    /// The names of the SRV records to ask for, the preferred one first.
    async fn services(
        &self,
        name: &str,
        only: Option<Transport>,
    ) -> Result<Vec<(Transport, String)>, String> {
        let is_usable = |one: Transport| match only {
            Some(only) => only == one,
            None => one != Transport::Sctp || self.may_choose_sctp,
        };
        let usable = || SERVICES.iter().filter(|(one, ..)| is_usable(*one));
        let mut named = Vec::new();
        // A transport in the URI skips NAPTR (§4.1), but TLS also stands for `sips:`.
        if only.is_none_or(Transport::is_secure) {
            for data in self.records(&format!("{name}."), RecordType::NAPTR).await? {
                if let RData::NAPTR(naptr) = data
                    && naptr.flags.eq_ignore_ascii_case(b"s")
                    && let Some((transport, ..)) =
                        usable().find(|one| naptr.services.eq_ignore_ascii_case(one.1.as_bytes()))
                {
                    named.push((naptr.order, naptr.preference, *transport, naptr.replacement));
                }
            }
        }
        if named.is_empty() {
            return Ok(usable()
                .map(|(one, _, prefix)| (*one, format!("{prefix}.{name}.")))
                .collect());
        }
        named.sort();
        named.truncate(RECORDS_MAX);
        Ok(named.into_iter().map(|(.., transport, name)| (transport, name.to_ascii())).collect())
    }

    async fn records(&self, name: &str, kind: RecordType) -> Result<Vec<RData>, String> {
        match self.resolver()?.lookup(name, kind).await {
            Ok(found) => Ok(found.answers().iter().map(|record| record.data.clone()).collect()),
            Err(error) if error.is_no_records_found() => Ok(Vec::new()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn addresses(&self, name: &str) -> Vec<IpAddr> {
        let found = async {
            // The C library also knows the other sources of names that a machine has.
            if self.servers.is_empty() {
                let found = tokio::net::lookup_host((name, 0)).await.map_err(|e| e.to_string())?;
                return Ok(found.map(|address| address.ip()).collect());
            }
            let found = self.resolver()?.lookup_ip(name).await.map_err(|e| e.to_string())?;
            Ok(found.iter().collect())
        };
        found.await.unwrap_or_else(|error: String| {
            warn(name, &error, "a host name is not found");
            Vec::new()
        })
    }

    fn resolver(&self) -> Result<&TokioResolver, String> {
        let server = |address: &SocketAddr| {
            let mut server = NameServerConfig::udp_and_tcp(address.ip());
            server.connections.iter_mut().for_each(|connection| connection.port = address.port());
            server
        };
        let make = || {
            let mut builder = match self.servers.is_empty() {
                true => TokioResolver::builder_tokio()?,
                false => TokioResolver::builder_with_config(
                    ResolverConfig::from_name_servers(self.servers.iter().map(server).collect()),
                    TokioRuntimeProvider::default(),
                ),
            };
            let options = builder.options_mut();
            (options.timeout, options.attempts) = (ANSWER_WITHIN, 1);
            options.ip_strategy = LookupIpStrategy::Ipv4AndIpv6;
            builder.build()
        };
        let made = self.resolver.get_or_init(|| make().map_err(|error| error.to_string()));
        made.as_ref().map_err(String::clone)
    }
}

/// A name that the configuration lacks may be that of a phone, and the error may repeat it.
fn warn(name: &str, error: &str, what: &str) {
    if crate::discreet::host(name) == name {
        tracing::warn!(name, error, "{what}");
    } else {
        tracing::debug!(name, error, "{what}");
        tracing::warn!("{what}; the log has the name at `debug`");
    }
}

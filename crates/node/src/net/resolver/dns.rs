//! Finds the SIP servers of a name by NAPTR, SRV and address records (RFC 3263 §4).
//!
//! The RFC has a client choose one transport. Here the servers of all offered transports are kept,
//! the preferred ones first, so that a request can fail over from one transport to the next.
//!
//! A question that fails says nothing about its records. The other questions are asked all the
//! same, and the result is marked as partial.

use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use call::TransportAddress;
use connector::staggered::first_success;
use engine::next_hops::{Query, Server};
use futures_util::future::join_all;
use hickory_resolver::config::{NameServerConfig, ResolverConfig, ResolverOpts};
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::op;
use hickory_resolver::proto::rr::{Name, RData, RecordType};
use hickory_resolver::system_conf::read_system_conf;
use hickory_resolver::{Hosts, TokioResolver};
use tokio::time::timeout;
use vocab::Transport;

/// The transports with their NAPTR service and their SRV prefix, in the order in which they are
/// tried for a name without NAPTR records.
const SERVICES: [(Transport, &str, &str); 4] = [
    (Transport::Udp, "SIP+D2U", "_sip._udp"),
    (Transport::Tcp, "SIP+D2T", "_sip._tcp"),
    (Transport::Tls, "SIPS+D2T", "_sips._tcp"),
    (Transport::Sctp, "SIP+D2S", "_sip._sctp"),
];
/// NAPTR records of one name that are followed.
const SERVICES_MAX: usize = 8;
/// SRV records of one service that are followed.
const TARGETS_MAX: usize = 32;
/// The C library takes a thread for each host, so only this many are looked up together.
const TARGETS_AT_ONCE: usize = 8;
/// A cold resolver may need seconds, and a caller waits while a name is first looked up.
const ANSWER_WITHIN: Duration = Duration::from_millis(2_500);
/// The name servers have just been asked by the C library, so they answer from their caches.
const CONFIRMED_WITHIN: Duration = Duration::from_millis(500);

/// The result of some questions.
pub(super) struct Found<T> {
    pub(super) all: Vec<T>,
    /// A question has failed, so there may be more.
    pub(super) is_partial: bool,
}

impl<T> Found<T> {
    fn none(is_partial: bool) -> Self {
        Self { all: Vec::new(), is_partial }
    }
}

#[derive(Clone, Default)]
pub(crate) struct Dns {
    /// Empty: those of the system.
    servers: Vec<SocketAddr>,
    /// Whether SCTP is used for a name that leaves its transport open. Many kernels lack it, and an
    /// engine cannot see those of its balancers.
    pub(super) may_choose_sctp: bool,
    /// Made at its first use, since most deployments name addresses only.
    resolvers: Arc<OnceLock<Result<Vec<TokioResolver>, String>>>,
    /// Lists of records or addresses that were longer than their bound.
    truncated: Arc<AtomicU64>,
}

impl Dns {
    pub(crate) fn new(servers: Vec<SocketAddr>) -> Self {
        Self { servers, may_choose_sctp: false, ..Self::default() }
    }

    pub(super) fn truncate<T>(&self, list: &mut Vec<T>, most: usize) {
        self.truncated.fetch_add((list.len() > most).into(), Ordering::Relaxed);
        list.truncate(most);
    }

    pub(super) fn truncated(&self) -> u64 {
        self.truncated.load(Ordering::Relaxed)
    }

    /// The servers of a name. The address of a bare domain is usually that of a web server, so it
    /// is used only if the name is known to have no SRV records (RFC 3263 §4.2).
    pub(super) async fn locate(&self, query: &Query, had_srv: bool) -> Found<Server> {
        let name = String::from_utf8_lossy(&query.name);
        // Browsers name themselves so (RFC 7118 §5.2), and no such name exists (RFC 6761 §6.4).
        if name.ends_with(".invalid") {
            return Found::none(false);
        }
        if query.choice.by_srv
            && name.contains('.')
            && let Some(found) =
                self.by_srv(name.trim_end_matches('.'), query.choice.transport, had_srv).await
        {
            return found;
        }
        let Found { all, is_partial } = self.addresses(&name).await;
        Found { all: all.into_iter().map(|ip| query.at(ip)).collect(), is_partial }
    }

    /// `None` for a name without SRV records.
    async fn by_srv(
        &self,
        name: &str,
        only: Option<Transport>,
        had_srv: bool,
    ) -> Option<Found<Server>> {
        let services = self.services(name, only).await;
        let asked = services.all.iter().map(|(_, service)| self.records(service, RecordType::SRV));
        let answers = join_all(asked).await;
        let failure = answers.iter().find_map(|answer| answer.as_ref().err()).cloned();
        let mut found = Found::none(services.is_partial || failure.is_some());
        let mut has_srv = had_srv && found.is_partial;
        for ((order, (transport, _)), answer) in (1..).zip(services.all).zip(answers) {
            let records = answer.unwrap_or_default().into_iter();
            let mut records: Vec<_> = records
                .filter_map(|data| if let RData::SRV(srv) = data { Some(srv) } else { None })
                .collect();
            has_srv |= !records.is_empty();
            // The target "." says that the service is not offered (RFC 2782).
            records.retain(|srv| !srv.target.is_root() && srv.port != 0);
            // DNS shuffles its answers, and all engines have to agree on one order.
            records.sort_by_key(|srv| (srv.priority, srv.target.clone(), srv.port));
            self.truncate(&mut records, TARGETS_MAX);
            for records in records.chunks(TARGETS_AT_ONCE) {
                let hosts: Vec<String> = records.iter().map(|srv| srv.target.to_ascii()).collect();
                let addresses = join_all(hosts.iter().map(|host| self.addresses(host))).await;
                for (srv, ips) in records.iter().zip(addresses) {
                    found.is_partial |= ips.is_partial;
                    found.all.extend(ips.all.into_iter().map(|ip| Server {
                        place: TransportAddress { transport, addr: SocketAddr::new(ip, srv.port) },
                        rank: (order, srv.priority),
                        weight: Some(srv.weight.into()),
                    }));
                }
            }
        }
        // Some routers fail on every NAPTR question. That alone hides no servers, because a domain
        // has to keep SRV records under its own name too (RFC 3263 §4.1).
        let Some(error) = failure else { return has_srv.then_some(found) };
        warn(
            name,
            &error,
            "SRV records cannot be looked up: mend the DNS, or give the host a port",
        );
        (has_srv || !is_local(name).await).then_some(found)
    }

    /// The names of the SRV records to ask for, the preferred one first.
    async fn services(&self, name: &str, only: Option<Transport>) -> Found<(Transport, String)> {
        let is_usable = |one: Transport| match only {
            Some(only) => only == one,
            None => one != Transport::Sctp || self.may_choose_sctp,
        };
        let usable = || SERVICES.iter().filter(|(one, ..)| is_usable(*one));
        let (mut named, mut is_partial) = (Vec::new(), false);
        // A transport in the URI skips NAPTR (§4.1), but TLS also stands for `sips:`.
        if only.is_none_or(Transport::is_secure) {
            let answer = self.records(&format!("{name}."), RecordType::NAPTR).await;
            if let Err(error) = &answer {
                warn(name, error, "NAPTR records cannot be looked up");
                is_partial = true;
            }
            for data in answer.unwrap_or_default() {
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
            let all = usable().map(|(one, _, prefix)| (*one, format!("{prefix}.{name}.")));
            return Found { all: all.collect(), is_partial };
        }
        named.sort();
        self.truncate(&mut named, SERVICES_MAX);
        let all = named.into_iter().map(|(.., transport, name)| (transport, name.to_ascii()));
        Found { all: all.collect(), is_partial }
    }

    /// The records that the first name server with an answer gives.
    async fn records(&self, name: &str, kind: RecordType) -> Result<Vec<RData>, String> {
        let attempts = self.resolvers()?.iter().map(|it| records_at(it, name, kind)).collect();
        first_success(attempts, "there is no name server".into()).await
    }

    async fn addresses(&self, name: &str) -> Found<IpAddr> {
        const NOT_FOUND: &str = "a host name is not found";
        let by_dns = join_all([RecordType::A, RecordType::AAAA].map(|it| self.records(name, it)));
        // The C library also knows the other sources of names that a machine has.
        if self.servers.is_empty() {
            match tokio::net::lookup_host((name, 0)).await {
                Ok(all) => {
                    return Found { all: all.map(|it| it.ip()).collect(), is_partial: false };
                }
                Err(error) => warn(name, &error.to_string(), NOT_FOUND),
            }
            // The error of the C library does not tell a withdrawn name from an outage.
            let answers = timeout(CONFIRMED_WITHIN, by_dns).await;
            let is_denied = answers.is_ok_and(|it| it == [Ok(Vec::new()), Ok(Vec::new())]);
            return Found::none(!is_denied);
        }
        let answers = by_dns.await;
        let all: Vec<_> = answers.iter().flatten().flatten().filter_map(RData::ip_addr).collect();
        let failure = answers.into_iter().find_map(Result::err);
        if all.is_empty() {
            warn(name, failure.as_deref().unwrap_or("it has no address"), NOT_FOUND);
        }
        Found { all, is_partial: failure.is_some() }
    }

    /// One resolver for each name server. A resolver of several gives up at the first REFUSED, and
    /// never reaches a third server behind two silent ones.
    fn resolvers(&self) -> Result<&[TokioResolver], String> {
        let server = |address: &SocketAddr| {
            let mut server = NameServerConfig::udp_and_tcp(address.ip());
            server.connections.iter_mut().for_each(|connection| connection.port = address.port());
            server
        };
        let make = || {
            let (config, mut options) = if self.servers.is_empty() {
                read_system_conf().map_err(|error| error.to_string())?
            } else {
                let servers = self.servers.iter().map(server).collect();
                (ResolverConfig::from_name_servers(servers), ResolverOpts::default())
            };
            // A datagram is repeated within one attempt.
            (options.timeout, options.attempts) = (ANSWER_WITHIN, 0);
            let resolver = |server: &NameServerConfig| {
                let mut config = config.clone();
                config.name_servers = vec![server.clone()];
                let runtime = TokioRuntimeProvider::default();
                let builder = TokioResolver::builder_with_config(config, runtime);
                builder.with_options(options.clone()).build().map_err(|error| error.to_string())
            };
            config.name_servers.iter().map(resolver).collect()
        };
        self.resolvers.get_or_init(make).as_deref().map_err(String::clone)
    }
}

async fn records_at(
    resolver: &TokioResolver,
    name: &str,
    kind: RecordType,
) -> Result<Vec<RData>, String> {
    match resolver.lookup(name, kind).await {
        Ok(found) => Ok(found.answers().iter().map(|record| record.data.clone()).collect()),
        Err(error) if error.is_no_records_found() => Ok(Vec::new()),
        Err(error) => Err(error.to_string()),
    }
}

/// Whether the machine knows a name without a name server: from `/etc/hosts`, or by multicast.
async fn is_local(name: &str) -> bool {
    let Ok(host) = Name::from_ascii(format!("{name}.")) else { return false };
    let is_listed = move || {
        let hosts = Hosts::from_system().unwrap_or_default();
        let has = |kind| hosts.lookup_static_host(&op::Query::query(host.clone(), kind)).is_some();
        has(RecordType::A) || has(RecordType::AAAA)
    };
    name.split_once('.').is_some_and(|(_, domain)| domain == "local")
        || tokio::task::spawn_blocking(is_listed).await.unwrap_or(false)
}

/// A name that the configuration lacks may be that of a phone, and the error may repeat it.
fn warn(name: &str, error: &str, what: &str) {
    if node_base::log::redaction::host(name) == name {
        tracing::warn!(name, error, "{what}");
    } else {
        tracing::debug!(name, error, "{what}");
        tracing::warn!("{what}; the log has the name at `debug`");
    }
}

#[cfg(test)]
mod tests;

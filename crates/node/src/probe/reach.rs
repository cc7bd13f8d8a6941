//! Connects to the servers that a configuration names, all at the same time.
//!
//! It logs in to PostgreSQL, LDAP and NATS, and exchanges certificates with other processes and
//! with HTTPS servers. It begins no link to a site, which would take the place of a running
//! server's link, so `site.secret` is not tried. Nothing is sent by SIP.

use std::fmt::Display;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{LocalBoxFuture, join_all};
use node_config::sections::applications::Kind;
use node_config::sections::database::DatabaseUrl;
use node_config::sections::services::ldap::{LdapUrl, Login};
use node_config::sections::services::{self, HttpUrl, Location};
use node_config::{Config, Role};
use node_stores::database::postgres::secure::{self, Verified};
use node_tls::{Tls, own};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::timeout;
use vocab::SiteId;

use super::Notes;

/// A server that has not answered within this is not reached.
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// In TLS 1.3 a refusal of our certificate comes after the handshake; it is awaited for so long.
const REFUSAL_MAX: Duration = Duration::from_secs(1);

/// How a server answered, or why it did not.
type Outcome = Result<&'static str, String>;

/// The key that names a server, what to call it, and the try.
#[derive(Default)]
struct Tries<'a>(Vec<(String, String, LocalBoxFuture<'a, Outcome>)>);

impl<'a> Tries<'a> {
    fn add(&mut self, key: &str, name: String, attempt: impl Future<Output = Outcome> + 'a) {
        self.0.push((key.into(), name, attempt.boxed_local()));
    }

    fn tcp(&mut self, key: &str, name: &str, addresses: impl IntoIterator<Item = &'a SocketAddr>) {
        for address in addresses {
            self.add(key, format!("{name} at {address}"), site(*address, None));
        }
    }

    fn http(&mut self, key: &str, name: &str, url: &str, ca_file: Option<&'a Path>) {
        if let Ok(url) = HttpUrl::parse(url) {
            self.add(key, format!("{name} at {url}"), http(url, ca_file));
        }
    }

    fn ldap(&mut self, key: &str, name: &str, urls: &[String], login: &Login) {
        for url in LdapUrl::list(urls).unwrap_or_default() {
            let name = format!("{name} at {url}");
            let server = node_clients::ldap::Server::new(url, login);
            self.add(key, name, async move { server?.open().await.map(|_| "lets us log in") });
        }
    }
}

pub(super) fn try_all(config: &Config, notes: &mut Notes<'_>) {
    let mut tries = Tries::default();
    if config.role.has_tier() {
        of_tier(config, &mut tries);
    }
    if config.role.has_engine() {
        of_engine(config, &mut tries);
    }
    let sites = config.balancer.iter().filter(|_| config.role == Role::Balancer);
    for (index, site) in sites.flat_map(|balancer| &balancer.site).enumerate() {
        let name = format!("the admin API of site {}", site.id);
        for address in &site.admin.0 {
            let key = format!("balancer.site.{index}.admin");
            tries.add(&key, format!("{name} at {address}"), admin(*address));
        }
    }
    if let Some(storage) = &config.storage {
        tries.tcp("storage.mirror", "the mirror of the storage", &storage.mirror);
        tries.tcp("storage.servers", "the storage", &storage.servers);
        for s3 in storage.s3.iter() {
            tries.http("storage.s3.url", "the bucket", &s3.url, s3.ca_file.as_deref());
        }
    }
    of_media(config, &mut tries);
    if let Some(snmp) = &config.snmp {
        let attempt = crate::admin::snmp::connect(&snmp.agentx);
        let attempt = attempt.map(|it| it.map(|_| "accepts connections").map_err(told));
        tries.add("snmp.agentx", format!("snmpd at {}", snmp.agentx), attempt);
    }
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            return notes.obstacle(
                "",
                format!("no server can be tried: {error}"),
                "try again".into(),
            );
        }
    };
    let all = tries.0.into_iter().map(|(key, name, attempt)| async move {
        let silent = |_| Err(format!("no answer within {} s", ANSWER_MAX.as_secs()));
        (key, name, timeout(ANSWER_MAX, attempt).await.unwrap_or_else(silent))
    });
    for (key, name, outcome) in runtime.block_on(join_all(all)) {
        match outcome {
            Ok(how) => notes.probed.reached.push(format!("{name} {how}")),
            Err(why) => notes.obstacle(
                &key,
                format!("{name} is not reached: {why}"),
                "see that it runs, that this line and its own settings agree, and that no firewall \
                 is in the way"
                    .into(),
            ),
        }
    }
    // A name that is still being looked up must not keep the command from ending.
    runtime.shutdown_background();
}

fn of_media<'a>(config: &'a Config, tries: &mut Tries<'a>) {
    let media = config.media.iter().filter(|_| config.role.has_engine());
    for (index, relay) in media.flat_map(|media| &media.relays).enumerate() {
        let name = format!("the relay `{}` at {}", relay.name, relay.control);
        tries.add(
            &format!("media.relays.{index}.control"),
            name,
            node_media::relays::trial::session(relay),
        );
    }
    let has_mixers = config.role.has_engine() || config.tap.is_some();
    for (index, mixer) in config.mixers().iter().enumerate().filter(|_| has_mixers) {
        let seat = async move {
            node_media::tap::Mixers::of(config)?.try_seat(index).await.map(|()| "seats a caller")
        };
        tries.add(
            &format!("media.mixers.{index}.url"),
            format!("the mixer `{}`", mixer.name),
            seat,
        );
    }
}

fn of_tier<'a>(config: &'a Config, tries: &mut Tries<'a>) {
    // The check of the file has read these certificates already.
    let tls = config.tls_of_sites().ok().flatten();
    for (index, peer) in config.sites.iter().flat_map(|sites| &sites.peer).enumerate() {
        let key = format!("sites.peer.{index}.address");
        for address in &peer.address.0 {
            let tls = tls.clone().map(|tls| (tls, SiteId(peer.id)));
            tries.add(&key, format!("site {} at {address}", peer.id), site(*address, tls));
        }
    }
    for endpoint in config.coordination.iter().flat_map(|it| &it.endpoints) {
        if let Ok(url) = HttpUrl::parse(endpoint) {
            tries.add("coordination.endpoints", format!("etcd at {url}"), etcd(url));
        }
    }
    if let Some(database) = &config.database
        && let Ok(DatabaseUrl::Postgres(server)) = database.url()
    {
        let login = postgres(server, database.password_file.as_deref());
        tries.add("database.url", "the database".into(), login);
    }
    if let Some(section) = &config.queue {
        for url in &section.url.0 {
            let login = node_stores::queue::log_in(section, url)
                .map(|done| done.map(|()| "lets us log in"));
            tries.add("queue.url", format!("the queue at {url}"), login);
        }
    }
}

fn of_engine<'a>(config: &'a Config, tries: &mut Tries<'a>) {
    for tier in config.tier.iter().filter(|_| config.role == Role::Engine) {
        let tls = config.tls_of_tier().ok().flatten().map(|tls| (tls, SiteId(config.site.id)));
        for address in &tier.connect.0 {
            let name = format!("the state process at {address}");
            tries.add("tier.connect", name, site(*address, tls.clone()));
        }
    }
    if let Some(users) = &config.users
        && let Some(Ok(Location::Postgres(server))) = users.url.as_deref().map(services::database)
    {
        let login = postgres(server, users.password_file.as_deref());
        tries.add("users.url", "the database of the users".into(), login);
    }
    if let Some(ldap) = config.users.as_ref().and_then(|users| users.ldap.as_ref()) {
        tries.ldap("users.ldap.url", "the directory of the users", &ldap.url.0, &ldap.login());
    }
    for (name, service) in &config.service {
        let (key, name) = (format!("service.{name}.url"), format!("the service `{name}`"));
        tries.ldap(&key, &name, &service.url.0, &service.login());
        if let Ok(Location::Postgres(server)) = service.place() {
            tries.add(&key, name, postgres(server, service.password_file.as_deref()));
        } else {
            for url in &service.url.0 {
                tries.http(&key, &name, url, service.ca_file.as_deref());
            }
        }
    }
    for (name, service) in &config.service {
        for url in services::diameter::peers(service).into_iter().flatten() {
            let shown = format!("the service `{name}` at {url}");
            tries.add(&format!("service.{name}.url"), shown, diameter(url, service));
        }
    }
    for entry in &config.installed.0 {
        let Kind::Http(_, server) = &entry.kind else { continue };
        let key = format!("application.{}.url", entry.name);
        let name = format!("the application `{}`", entry.name);
        server.urls.iter().for_each(|url| tries.http(&key, &name, url, server.ca_file.as_deref()));
    }
}

fn told(error: impl Display) -> String {
    error.to_string()
}

/// Any process of Rehome; with `tls`, one of that site.
async fn site(address: SocketAddr, tls: Option<(Arc<Tls>, SiteId)>) -> Outcome {
    let stream = TcpStream::connect(address).await.map_err(told)?;
    let Some((tls, id)) = tls else { return Ok("accepts connections") };
    let name = tls.name_of(id).ok_or("it has no name")?;
    let shaken = tls.connector().connect(name, stream).await;
    accepted(shaken.map_err(|error| format!("TLS fails: {error}"))?).await
}

async fn admin(address: SocketAddr) -> Outcome {
    let stream = own::connect_admin(address).await.map_err(told)?;
    match own::get() {
        Some(own) if !own.section.allow_plain => accepted(stream).await,
        Some(_) | None => Ok("accepts connections"),
    }
}

async fn etcd(url: HttpUrl) -> Outcome {
    let stream = connector::tcp::connect(url.host_and_port()).await.map_err(told)?;
    if !url.is_https {
        return Ok("accepts connections");
    }
    accepted(own::secure(&url.host, stream).await.map_err(told)?).await
}

/// Whether the other end goes on after the handshake.
async fn accepted(mut stream: impl own::Io) -> Outcome {
    match timeout(REFUSAL_MAX, stream.read_u8()).await {
        Ok(Err(error)) => Err(format!("it does not accept our certificate: {error}")),
        Ok(Ok(_)) | Err(_) => Ok("has a good certificate, and accepts ours"),
    }
}

async fn http(url: HttpUrl, ca_file: Option<&Path>) -> Outcome {
    let stream = connector::tcp::connect(url.host_and_port()).await.map_err(told)?;
    if !url.is_https {
        return Ok("accepts connections");
    }
    let (connector, name) = node_clients::http::tls(&url, ca_file)?;
    connector.connect(name, stream).await.map_err(|error| format!("TLS fails: {error}"))?;
    Ok("has a good certificate")
}

/// No capabilities are exchanged, because the peer may have a connection of this name already.
async fn diameter(url: services::diameter::Url, service: &services::Service) -> Outcome {
    let stream = connector::tcp::connect(url.at.host_and_port()).await.map_err(told)?;
    let Some((connector, name)) = url.tls(service)? else { return Ok("accepts connections") };
    connector.connect(name, stream).await.map_err(|error| format!("TLS fails: {error}"))?;
    Ok("has a good certificate")
}

async fn postgres(mut server: Box<tokio_postgres::Config>, password: Option<&Path>) -> Outcome {
    if let Some(file) = password {
        let text = connector::text_file::read(file).map_err(told)?;
        server.password(text.trim_end_matches(['\r', '\n']));
    }
    let mode = secure::mode(&server);
    match server.ssl_mode(mode).connect(Verified(None)).await {
        Ok(_) => Ok("lets us log in"),
        Err(error) => Err(std::error::Error::source(&error).map_or_else(|| told(&error), told)),
    }
}

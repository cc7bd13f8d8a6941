//! SNMP, as a subagent (AgentX, RFC 2741) of the machine's SNMP daemon.
//!
//! The daemon speaks v2c and v3, decides who may read, and sends notifications on. The process
//! listens on no port, and nothing can be set. Its tables are made from what the admin API tells,
//! so a new metric or finding appears in them by itself.

mod alarms;
mod mib;
mod requests;
mod rows;
mod session;

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use node_config::Config;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::{sleep, timeout};

use crate::admin::Inside;
use alarms::Watched;
use mib::Mib;
use session::Session;

/// The pause between two looks for alarms.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The pause before the daemon is tried again.
const CONNECT_EVERY: Duration = Duration::from_secs(1);
/// The same after it has refused the process, since it logs each refusal.
const REFUSED_FOR: Duration = Duration::from_secs(10);
const CONNECT_WITHIN: Duration = Duration::from_secs(5);

/// A connection to the daemon.
pub(crate) trait Master: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Master for T {}

/// Does nothing without `[snmp]`. A daemon that is away keeps no process from starting.
pub(crate) fn start(config: &Config, inside: Inside) {
    let Some(snmp) = &config.snmp else { return };
    let root = snmp.root().expect("a checked section has a sound `oid`");
    let mib = Mib { root, process: snmp.name_in(config) };
    let watched = Arc::new(Watched::default());
    tokio::spawn(watch(inside.clone(), watched.clone()));
    tokio::spawn(serve(snmp.agentx.clone(), mib, inside, watched));
}

/// A task of its own, since a balancer waits long for a site that is silent.
async fn watch(inside: Inside, watched: Arc<Watched>) {
    loop {
        if let Some(overview) = inside.overview().await {
            watched.take(overview);
        }
        sleep(LOOK_EVERY).await;
    }
}

async fn serve(agentx: String, mib: Mib, inside: Inside, watched: Arc<Watched>) {
    let mut told = None;
    loop {
        let (error, pause) = match connect(&agentx).await {
            Ok(master) => {
                let mut session = Session::new(&mib, &inside, &watched);
                let Err(error) = session.run(master).await;
                told = told.filter(|_| !session.has_served());
                (error.to_string(), if session.has_served() { CONNECT_EVERY } else { REFUSED_FOR })
            }
            Err(error) => (error.to_string(), CONNECT_EVERY),
        };
        if told.as_ref() != Some(&error) {
            tracing::warn!(agentx, error, "snmpd cannot be used; it is tried again");
        }
        told = Some(error);
        sleep(pause).await;
    }
}

/// `agentx` is an address, or else the path of a socket.
pub(crate) async fn connect(agentx: &str) -> io::Result<Box<dyn Master>> {
    let connecting = async {
        let master: Box<dyn Master> = match agentx.parse::<SocketAddr>() {
            Ok(address) => {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                Box::new(stream)
            }
            Err(_) => Box::new(UnixStream::connect(agentx).await?),
        };
        io::Result::Ok(master)
    };
    timeout(CONNECT_WITHIN, connecting).await?.map_err(|error| {
        let remedy = match error.kind() {
            io::ErrorKind::PermissionDenied => "let this user in with `agentXPerms` in snmpd.conf",
            _ => "start snmpd with `master agentx`, and compare its `agentXSocket`",
        };
        io::Error::new(error.kind(), format!("{error}: {remedy}"))
    })
}

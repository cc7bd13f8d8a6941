//! The handshakes of TLS and WebSocket, which turn a TCP socket into a connection that carries SIP.
//!
//! Handshakes of TLS run on a thread of their own. Each takes up to a millisecond, and when another
//! edge dies, thousands come at once: the messages of calls must not wait behind them.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};

use node_tls::sip::Renewed;
use rustls::pki_types::ServerName;
use rustls::{ClientConfig, ServerConfig, ServerConnection};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Handle};
use tokio::task::JoinSet;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::fault::Fault;
use super::websocket;
use super::wire::{Io, Plain, Wire};

/// Names of a client's certificate that are kept.
const NAMES_MAX: usize = 16;

/// A connection, and the host names in the certificate of its client.
pub(super) type Opened = (Box<dyn Wire>, Vec<String>);
/// To drop it closes the socket.
pub(super) type Opening = Pin<Box<dyn Future<Output = Result<Opened, Fault>>>>;

pub(super) async fn as_server(
    socket: TcpStream,
    tls: Option<Arc<Renewed<ServerConfig>>>,
    web: Option<websocket::Bounds>,
) -> io::Result<Opened> {
    let (io, names): (Box<dyn Io>, _) = match tls {
        Some(tls) => {
            let accept =
                async move { TlsAcceptor::from(tls.current()?).accept(socket).await.map(Box::new) };
            let stream = aside(Box::pin(accept)).await?;
            let names = names(stream.get_ref().1).unwrap_or_default();
            (stream, names)
        }
        None => (Box::new(socket), Vec::new()),
    };
    match web {
        Some(bounds) => Ok((Box::new(Box::pin(websocket::accept(io, bounds)).await?), names)),
        None => Ok((Box::new(Plain(io)), names)),
    }
}

/// `name` is what the certificate of the server must have.
pub(super) async fn as_client(
    socket: TcpStream,
    tls: Option<Arc<Renewed<ClientConfig>>>,
    name: &str,
) -> io::Result<Opened> {
    let io: Box<dyn Io> = match tls {
        Some(tls) => {
            let name = name.trim_matches(['[', ']', '.']).to_owned();
            let name = ServerName::try_from(name).map_err(io::Error::other)?;
            let connect = async move {
                TlsConnector::from(tls.current()?).connect(name, socket).await.map(Box::new)
            };
            aside(Box::pin(connect)).await?
        }
        None => Box::new(socket),
    };
    Ok((Box::new(Plain(io)), Vec::new()))
}

fn names(connection: &ServerConnection) -> Option<Vec<String>> {
    let leaf = webpki::EndEntityCert::try_from(connection.peer_certificates()?.first()?).ok()?;
    Some(leaf.valid_dns_names().take(NAMES_MAX).map(str::to_owned).collect())
}

/// Does `work` on the thread of handshakes, which starts when it is first needed.
async fn aside<T: Send + 'static>(
    work: impl Future<Output = io::Result<T>> + Send + 'static,
) -> io::Result<T> {
    static THREAD: OnceLock<Handle> = OnceLock::new();
    let thread = THREAD.get_or_init(|| {
        start_thread().unwrap_or_else(|error| {
            tracing::warn!(target: super::LOG, %error, "handshakes get no thread of their own");
            Handle::current()
        })
    });
    // A set ends its task when it is dropped.
    let mut task = JoinSet::new();
    task.spawn_on(work, thread);
    task.join_next().await.expect("the set has a task")?
}

fn start_thread() -> io::Result<Handle> {
    let (sender, receiver) = std::sync::mpsc::channel();
    std::thread::Builder::new().name("handshakes".into()).spawn(move || {
        // It needs no driver: the sockets stay with the runtime that made them.
        if let Ok(runtime) = Builder::new_current_thread().build()
            && sender.send(runtime.handle().clone()).is_ok()
        {
            runtime.block_on(std::future::pending::<()>());
        }
    })?;
    receiver.recv().map_err(io::Error::other)
}

//! A connection to the service of a host: requests and replies as JSON within TLS 1.3.
//!
//! The service first sends the certificate of its CA in the clear. The client compares it with a
//! digest, from the directory or from an invitation, and trusts only that CA. It proves itself by
//! the token in each request.

use std::io::{self, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use directory::Message;
use node_config::source::applied::digest;
use node_stores::directory::{MESSAGE_BYTES_MAX, Store};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::entries::{Kind as _, Member};
use crate::home::{Home, TOKEN};
use crate::inbox::Inbox;
use crate::layout::{Layout, port};
use crate::{About as _, Outcome, identity};

/// Bytes of a message of somebody who has proven nothing yet.
pub(crate) const STRANGER_BYTES_MAX: u32 = 8 << 10;
/// The refusal that a replaced host gets.
pub(crate) const RETIRED: &str = "this host was replaced or removed";
/// The refusal of a token that is no host's.
pub(crate) const UNKNOWN: &str = "it has not heard yet that this host has joined";
const CONNECT_WITHIN: Duration = Duration::from_secs(2);
const SILENCE_MAX: Duration = Duration::from_secs(5);
/// The kernel queues at most so many unsent bytes (`TCP_NOTSENT_LOWAT`). The timeout for the answer
/// begins when a write returns, and on a slow link it would pass while a longer queue drains.
const UNSENT_BYTES_MAX: u32 = 32 << 10;

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    /// Its token is an invitation. The reply is the name and the address that it is for.
    Greet,
    /// With the same token. The reply is the address from which the connection comes.
    Source,
    /// With the same token: becomes that host.
    Join(Member),
    /// The reply is the next [`Message`].
    Sync(Message),
    /// The reply is how the call went.
    Drill(DrillCall),
    /// The reply is how RTP from here has passed the relay of this further host.
    DrillRelay(String),
    /// The reply is the two public ports of a brief session at the relay of the host.
    DrillSession,
    /// After the reply, the connection leads to the relay of the host.
    Tunnel { is_http: bool },
    /// A question about hosted applications, which their gateway reads and answers.
    Hosting(serde_json::Value),
}

/// The test call that a host is to make.
#[derive(Serialize, Deserialize)]
pub(crate) struct DrillCall {
    pub(crate) edge: SocketAddr,
    pub(crate) site: u16,
    pub(crate) users: [String; 2],
    pub(crate) domain: String,
    pub(crate) password: String,
    /// The listener at `edge`; `None` for UDP.
    pub(crate) listener: Option<DrillListener>,
}

/// What a test phone has to know of a listener.
#[derive(Serialize, Deserialize)]
pub(crate) struct DrillListener {
    pub(crate) transport: String,
    /// The file of its certificate, as the deployment's file names it.
    pub(crate) certificate: Option<String>,
    /// No test phone could log in there, so only the port is tried.
    pub(crate) is_only_dialled: bool,
}

pub(crate) fn send(stream: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    let bytes = serde_json::to_vec(value)?;
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], &bytes].concat())?;
    stream.flush()
}

pub(crate) fn receive<T: DeserializeOwned>(stream: &mut dyn Read, bytes_max: u32) -> io::Result<T> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).map_err(|error| match error.kind() {
        io::ErrorKind::WouldBlock => io::Error::other("no answer in time"),
        io::ErrorKind::UnexpectedEof => io::Error::other("it has closed the connection"),
        _ => error,
    })?;
    let length = Some(u32::from_be_bytes(length)).filter(|length| *length <= bytes_max);
    let mut bytes = vec![0; length.ok_or(io::ErrorKind::InvalidData)? as usize];
    stream.read_exact(&mut bytes)?;
    Ok(serde_json::from_slice(&bytes)?)
}

pub(crate) fn dial(from: Option<IpAddr>, to: SocketAddr) -> io::Result<TcpStream> {
    let socket =
        socket2::Socket::new(socket2::Domain::for_address(to), socket2::Type::STREAM, None)?;
    if let Some(from) = from {
        socket.bind(&SocketAddr::new(from, 0).into())?;
    }
    socket.connect_timeout(&to.into(), CONNECT_WITHIN)?;
    Ok(socket.into())
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    socket2::SockRef::from(stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX)?;
    stream.set_read_timeout(Some(SILENCE_MAX))?;
    stream.set_write_timeout(Some(SILENCE_MAX))
}

/// The service's end of a connection.
pub(crate) fn accept(
    home: &Home,
    mut stream: TcpStream,
) -> Result<StreamOwned<ServerConnection, TcpStream>, Box<dyn std::error::Error>> {
    prepare(&stream)?;
    send(&mut stream, &home.read(identity::CA)?)?;
    let pem = home.read(identity::CERTIFICATE)?.into_bytes();
    let config = ServerConfig::builder_with_protocol_versions(&[&rustls::version::TLS13])
        .with_no_client_auth()
        .with_single_cert(
            vec![CertificateDer::from_pem_slice(&pem)?],
            PrivateKeyDer::from_pem_slice(&pem)?,
        )?;
    Ok(StreamOwned::new(ServerConnection::new(Arc::new(config))?, stream))
}

/// What an invitation has of a CA: 128 bits of its digest.
pub(crate) fn pin(ca: &str) -> String {
    format!("{:.32}", digest(ca))
}

/// Whether the host of this name still has this CA.
pub(crate) fn is_pinned(store: &Store, name: &str, pinned: &str) -> bool {
    matches!(Member::get(store, name), Ok(Some(member)) if pin(&member.ca) == pinned)
}

/// Why there is no link to a host that is only in the file.
pub(crate) fn not_joined(name: &str) -> String {
    format!("it has not joined: `rehome invite {name}` gives the command")
}

/// Fetches the changes of the other hosts, which this one lacks if its service is stopped. Returns
/// a sentence for each host that does not answer.
pub(crate) fn catch_up(home: &Home, store: &Store) -> Outcome<Vec<String>> {
    let own = home.name()?;
    let mut doubts = Vec::new();
    for name in Member::all(store)?.keys().filter(|name| **name != own) {
        if let Err(why) = Link::to(home, store, name).and_then(|mut link| link.sync(home, store)) {
            doubts.push(format!("the latest changes of host {name} may be missing here: {why}"));
        }
    }
    Ok(doubts)
}

/// The client's end.
pub(crate) struct Link {
    pub(crate) stream: StreamOwned<ClientConnection, TcpStream>,
    address: SocketAddr,
    pub(crate) pin: String,
    pub(crate) token: String,
    heard: Option<Message>,
    inbox: Inbox,
}

impl Link {
    /// With `from`, the connection comes from that address of this machine.
    pub(crate) fn open(
        from: Option<IpAddr>,
        address: SocketAddr,
        pin: &str,
        token: String,
    ) -> Outcome<Self> {
        let connect = || -> Result<_, Box<dyn std::error::Error>> {
            let mut stream = dial(from, address)?;
            prepare(&stream)?;
            let ca: String = receive(&mut stream, STRANGER_BYTES_MAX)?;
            if self::pin(&ca) != pin {
                return Err("another host answers there than the one that is expected".into());
            }
            let mut roots = RootCertStore::empty();
            roots.add(CertificateDer::from_pem_slice(ca.as_bytes())?)?;
            let config =
                ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
            Ok(StreamOwned::new(
                ClientConnection::new(config.into(), identity::NAME.try_into()?)?,
                stream,
            ))
        };
        Ok(Self {
            stream: connect().about(address)?,
            address,
            pin: pin.into(),
            token,
            heard: None,
            inbox: Inbox::default(),
        })
    }

    /// Connects to a host of the deployment.
    pub(crate) fn to(home: &Home, store: &Store, name: &str) -> Outcome<Self> {
        let layout = Layout::here(home, &store.settings()?)?;
        let member = Member::get(store, name)?.ok_or_else(|| not_joined(name))?;
        Self::open(
            None,
            layout.at(layout.host(name)?, port::SERVICE),
            &pin(&member.ca),
            home.read(TOKEN)?,
        )
    }

    pub(crate) fn ask<T: DeserializeOwned>(&mut self, request: &Request) -> Outcome<T> {
        let is_long = matches!(request, Request::Drill(_) | Request::Hosting(_));
        let patience = if is_long { 12 * SILENCE_MAX } else { SILENCE_MAX };
        self.stream.sock.set_read_timeout(Some(patience)).about(self.address)?;
        send(&mut self.stream, &(&self.token, request)).about(self.address)?;
        receive(&mut self.stream, MESSAGE_BYTES_MAX).about(self.address)?
    }

    /// Exchanges a page each way. Once both have all, it returns the end of the own log.
    pub(crate) fn exchange(&mut self, home: &Home, store: &Store) -> Outcome<Option<u64>> {
        let offer = store.offer(self.heard.as_ref())?;
        let end = offer.end;
        let page: Message = self.ask(&Request::Sync(offer))?;
        crate::gate::admit(&page)?;
        let heard = self.heard.insert(self.inbox.take(home, &page, |whole| store.merge(whole))?);
        Ok((heard.is_last() && heard.has_read(end)).then_some(end))
    }

    /// Exchanges pages until both hosts have all.
    pub(crate) fn sync(&mut self, home: &Home, store: &Store) -> Outcome {
        while self.exchange(home, store)?.is_none() {}
        Ok(())
    }
}

//! The way of a station to the moving address: UDP, or a TLS connection that is opened again
//! whenever it ends.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::thread::{self, JoinHandle};
use std::time::Duration;

use bytes::Bytes;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use rustls::{ClientConfig, RootCertStore};
use socket2::{Domain, Socket, Type};

use crate::harness::let_pass;
use crate::harness::stream::Stream;
use crate::network::sip_at;

/// The moving address.
pub(super) const EDGE: SocketAddr = sip_at(10);
const CONNECT_AFTER: Duration = Duration::from_millis(500);
const CONNECT_WITHIN: Duration = Duration::from_secs(4);

pub(super) enum Wire {
    Udp(UdpSocket),
    Tls(Box<Connection>),
}

pub(super) struct Connection {
    ip: IpAddr,
    config: ClientConfig,
    stream: Option<Stream>,
    /// Another thread connects, so that the other phones go on talking.
    attempt: Option<JoinHandle<io::Result<Stream>>>,
}

impl Wire {
    pub(super) fn udp(local: SocketAddr) -> Self {
        let socket = UdpSocket::bind(local).expect("the address is ours");
        socket.set_nonblocking(true).expect("a socket can be made non-blocking");
        Self::Udp(socket)
    }

    pub(super) fn tls(ip: IpAddr, ca: &Path) -> Self {
        let mut roots = RootCertStore::empty();
        let ca = CertificateDer::from_pem_file(ca).expect("the test wrote it");
        roots.add(ca).expect("it is an authority");
        let config = ClientConfig::builder().with_root_certificates(roots).with_no_client_auth();
        Self::Tls(Box::new(Connection { ip, config, stream: None, attempt: None }))
    }

    /// Keeps a connection open. Says whether a new one has just been made.
    pub(super) fn reconnect(&mut self) -> bool {
        let Self::Tls(connection) = self else { return false };
        connection.stream.take_if(|stream| stream.is_closed());
        if let Some(attempt) = connection.attempt.take_if(|attempt| attempt.is_finished()) {
            connection.stream = attempt.join().expect("connecting does not panic").ok();
            return connection.stream.is_some();
        }
        if connection.stream.is_none() && connection.attempt.is_none() {
            let ip = connection.ip;
            let config = connection.config.clone();
            connection.attempt = Some(thread::spawn(move || connect(ip, config)));
        }
        false
    }

    pub(super) fn disconnect(&mut self) {
        if let Self::Tls(connection) = self {
            connection.stream = None;
        }
    }

    /// A message that cannot be sent is lost, as one can be on its way.
    pub(super) fn send(&mut self, to: SocketAddr, message: &[u8]) {
        match self {
            Self::Udp(socket) => drop(socket.send_to(message, to)),
            Self::Tls(connection) => {
                if let Some(stream) = &mut connection.stream {
                    stream.send(message);
                }
            }
        }
    }

    pub(super) fn receive(&mut self) -> Option<Bytes> {
        match self {
            Self::Udp(socket) => {
                let mut area = [0; 8_192];
                let length = socket.recv(&mut area).ok()?;
                Some(Bytes::copy_from_slice(&area[..length]))
            }
            Self::Tls(connection) => connection.stream.as_mut()?.poll(),
        }
    }
}

fn connect(ip: IpAddr, config: ClientConfig) -> io::Result<Stream> {
    let_pass(CONNECT_AFTER);
    let socket = Socket::new(Domain::IPV4, Type::STREAM, None)?;
    socket.bind(&SocketAddr::new(ip, 0).into())?;
    socket.connect_timeout(&SocketAddr::new(EDGE.ip(), 5061).into(), CONNECT_WITHIN)?;
    Stream::secure("tls", socket.into(), config, "sip.example.net")
}

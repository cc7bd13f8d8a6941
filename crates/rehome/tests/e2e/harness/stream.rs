//! One end of a connection that carries SIP: TCP, TLS, or a WebSocket over either. It frames
//! messages by itself, so that it shares no mistake with the edge.

use std::io::{self, ErrorKind, Read, Write};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use socket2::{Domain, Socket, Type};
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, Message, WebSocket};

use super::certificates::CertificateFiles;

/// What [`Stream::open`] expects the certificate of a listener to name.
pub(crate) const NAME: &str = "sip.rehome.test";
/// What does not come within this time never will.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

/// A `[[listener]]`; further keys may follow. Only `tls` and `wss` use the files.
pub(crate) fn listener(transport: &str, listen: SocketAddr, files: &CertificateFiles) -> String {
    let mut text = format!("\n[[listener]]\ntransport = \"{transport}\"\nlisten = \"{listen}\"\n");
    if matches!(transport, "tls" | "wss") {
        text += &format!("certificate = {:?}\nkey = {:?}\n", files.cert_file, files.key_file);
    }
    text
}

/// The authority, the certificate and the key in these files.
pub(crate) fn read(
    files: &CertificateFiles,
) -> (RootCertStore, Vec<CertificateDer<'static>>, PrivateKeyDer<'static>) {
    let certificate = |path| CertificateDer::from_pem_file(path).expect("the test wrote it");
    let mut roots = RootCertStore::empty();
    roots.add(certificate(&files.ca_file)).expect("an authority");
    let key = PrivateKeyDer::from_pem_file(&files.key_file).expect("the test wrote it");
    (roots, vec![certificate(&files.cert_file)], key)
}

pub(crate) trait Io: Read + Write + Send {}
impl<T: Read + Write + Send> Io for T {}

enum Wire {
    Plain(Box<dyn Io>),
    Web(Box<WebSocket<Box<dyn Io>>>),
}

/// It is closed when it is dropped.
pub(crate) struct Stream {
    /// `tcp`, `tls`, `ws` or `wss`.
    pub(crate) transport: &'static str,
    pub(crate) local: SocketAddr,
    pub(crate) remote: SocketAddr,
    /// Answers to keep-alives that have come.
    pub(crate) pongs: usize,
    /// What the closing frame of a WebSocket said.
    pub(crate) close_code: Option<u16>,
    /// The socket below TLS and WebSocket.
    pub(crate) socket: TcpStream,
    wire: Wire,
    unread: BytesMut,
    has_ended: bool,
}

impl Stream {
    pub(crate) fn tcp(to: SocketAddr) -> Self {
        Self::plain(TcpStream::connect(to).expect("somebody listens"))
    }

    /// Plain TCP over a socket that is connected.
    pub(crate) fn plain(socket: TcpStream) -> Self {
        Self::over("tcp", socket, |socket| Ok(Box::new(socket))).expect("it has no handshake")
    }

    /// Connects by any transport, trusting the authority of `files`.
    pub(crate) fn open(transport: &'static str, to: SocketAddr, files: &CertificateFiles) -> Self {
        Self::open_from(to.ip(), transport, to, files).expect("the listener takes it")
    }

    /// The same from an address of this host.
    pub(crate) fn open_from(
        from: IpAddr,
        transport: &'static str,
        to: SocketAddr,
        files: &CertificateFiles,
    ) -> io::Result<Self> {
        let socket = Socket::new(Domain::for_address(to), Type::STREAM, None)?;
        if from != to.ip() {
            socket.bind(&SocketAddr::new(from, 0).into())?;
        }
        socket.connect(&to.into())?;
        if matches!(transport, "tcp" | "ws") {
            return Self::over(transport, socket.into(), |socket| Ok(Box::new(socket)));
        }
        let config = ClientConfig::builder().with_root_certificates(read(files).0);
        Self::secure(transport, socket.into(), config.with_no_client_auth(), NAME)
    }

    /// TLS with a server that must be `name`.
    pub(crate) fn secure(
        transport: &'static str,
        socket: TcpStream,
        config: ClientConfig,
        name: &'static str,
    ) -> io::Result<Self> {
        Self::over(transport, socket, |mut socket| {
            let tls = ClientConnection::new(Arc::new(config), name.try_into().expect("a name"));
            let mut tls = tls.map_err(io::Error::other)?;
            tls.complete_io(&mut socket)?;
            Ok(Box::new(StreamOwned::new(tls, socket)))
        })
    }

    /// With any handshake, after which that of a WebSocket follows if the transport is one.
    pub(crate) fn over(
        transport: &'static str,
        socket: TcpStream,
        handshake: impl FnOnce(TcpStream) -> io::Result<Box<dyn Io>>,
    ) -> io::Result<Self> {
        socket.set_nodelay(true)?;
        socket.set_read_timeout(Some(PATIENCE))?;
        socket.set_write_timeout(Some(PATIENCE))?;
        let (local, remote) = (socket.local_addr()?, socket.peer_addr()?);
        let io = handshake(socket.try_clone()?)?;
        let wire = if transport.starts_with("ws") {
            let url = format!("{transport}://{NAME}/").parse().expect("a URL");
            let request = ClientRequestBuilder::new(url).with_sub_protocol("sip");
            let opened = tungstenite::client(request, io);
            Wire::Web(Box::new(opened.map_err(|error| io::Error::other(error.to_string()))?.0))
        } else {
            Wire::Plain(io)
        };
        let (unread, pongs, close_code, has_ended) = (BytesMut::new(), 0, None, false);
        Ok(Self { transport, local, remote, pongs, close_code, socket, wire, unread, has_ended })
    }

    /// Says whether the connection took it.
    pub(crate) fn send(&mut self, bytes: impl AsRef<[u8]>) -> bool {
        let bytes = bytes.as_ref();
        match &mut self.wire {
            Wire::Plain(io) => io.write_all(bytes).and_then(|()| io.flush()).is_ok(),
            Wire::Web(web) => {
                let text = str::from_utf8(bytes).map(Message::text);
                web.send(text.unwrap_or_else(|_| Message::binary(bytes.to_vec()))).is_ok()
            }
        }
    }

    /// The next whole message, if it has come.
    pub(crate) fn poll(&mut self) -> Option<Bytes> {
        self.read_all();
        self.framed()
    }

    /// Waits for the next message; `None` if the connection ends first.
    pub(crate) fn try_next(&mut self) -> Option<Bytes> {
        let began = Instant::now();
        loop {
            let message = self.framed();
            if message.is_some() || self.has_ended {
                return message;
            }
            assert!(began.elapsed() < PATIENCE, "nothing came over {}", self.transport);
            self.read();
        }
    }

    /// Waits for the next message.
    pub(crate) fn next(&mut self) -> Bytes {
        self.try_next().unwrap_or_else(|| panic!("the {} connection ended", self.transport))
    }

    /// Sends a keep-alive and waits for its answer; says whether that came.
    pub(crate) fn ping(&mut self) -> bool {
        let before = self.pongs;
        self.send("\r\n\r\n");
        let mut messages = BytesMut::new();
        while self.pongs == before && self.read() {
            messages.extend(std::iter::from_fn(|| self.framed()));
        }
        messages.extend_from_slice(&self.unread);
        self.unread = messages;
        self.pongs > before
    }

    /// Whether the other end has closed it. What came before can still be taken.
    pub(crate) fn is_closed(&mut self) -> bool {
        self.read_all();
        self.has_ended
    }

    fn read_all(&mut self) {
        self.socket.set_nonblocking(true).expect("a socket can be made non-blocking");
        while self.read() {}
        self.socket.set_nonblocking(false).expect("and blocking again");
    }

    /// Says whether anything came.
    fn read(&mut self) -> bool {
        let mut area = [0; 8_192];
        let read = match &mut self.wire {
            Wire::Plain(io) => io.read(&mut area).map(|n| Bytes::copy_from_slice(&area[..n])),
            Wire::Web(web) => match web.read() {
                Ok(Message::Close(frame)) => {
                    self.close_code = frame.map(|frame| frame.code.into());
                    Ok(Bytes::new())
                }
                Ok(message) => Ok(message.into_data()),
                Err(tungstenite::Error::Io(error)) => Err(error),
                Err(other) => Err(io::Error::other(other)),
            },
        };
        match read.map_err(|error| error.kind()) {
            Err(ErrorKind::WouldBlock) => return false,
            Err(ErrorKind::Interrupted) => {}
            Ok(bytes) if !bytes.is_empty() => self.unread.extend_from_slice(&bytes),
            Ok(_) | Err(_) => self.has_ended = true,
        }
        !self.has_ended
    }

    fn framed(&mut self) -> Option<Bytes> {
        while self.unread.starts_with(b"\r\n") {
            drop(self.unread.split_to(2));
            self.pongs += 1;
        }
        let end = self.unread.windows(4).position(|four| four == b"\r\n\r\n")? + 4;
        let head = String::from_utf8_lossy(&self.unread[..end]);
        let length = head.lines().find_map(|line| line.strip_prefix("Content-Length: "));
        let length = length.and_then(|length| length.parse::<usize>().ok());
        let end = end + length.unwrap_or_else(|| panic!("no Content-Length in {head}"));
        (end <= self.unread.len()).then(|| self.unread.split_to(end).freeze())
    }
}

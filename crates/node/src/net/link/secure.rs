//! A link inside TLS: the handshake, the reasons why it failed, and the task that encrypts.
//!
//! The owner's messages wait in a [`Pipe`], in clear text, until the task has written them. The
//! limit of bytes that may wait is the same as for a plain link.

use std::collections::VecDeque;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use node_tls::{Tls, Why};
use rustls::PeerIncompatible::NoCertificateRequestSignatureSchemesInCommon;
use rustls::{AlertDescription, CertificateError, Error, InvalidMessage};
use tier_protocol::frame::Decoder;
use tokio::io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio_rustls::TlsStream;
use vocab::SiteId;

use super::{
    Broken, Carried, Closed, FRAME_BYTES_MAX, Failed, Lease, LinkId, LinkMessage, Links, Next,
    Outbox, Proven, READ_BYTES, To, within,
};

/// The first byte of a TLS record that holds a handshake.
const HANDSHAKE_RECORD: u8 = 0x16;

/// Time for the last messages of a link that its owner gave up.
const LINGER: Duration = Duration::from_secs(1);

/// With `tls.allow_plain`, a peer that is silent for so long waits for a plain hello.
const SPEAKS_WITHIN: Duration = Duration::from_millis(200);

/// A proven link.
pub(super) struct Secured {
    pub(super) stream: TlsStream<TcpStream>,
    /// The same socket: it can be asked how it is while the stream is read and written.
    socket: OwnedFd,
    /// The sites that the peer may be, if it has shown a certificate.
    pub(super) named: Option<Vec<SiteId>>,
}

impl Secured {
    pub(super) fn prove(
        stream: TlsStream<TcpStream>,
        named: Option<Vec<SiteId>>,
    ) -> Result<Proven, Failed> {
        let socket = stream.get_ref().0.as_fd().try_clone_to_owned();
        let socket = socket.map_err(|error| failed(&error))?;
        Ok(Proven::Secure(Box::new(Self { stream, socket, named })))
    }
}

/// Messages on their way to the task that encrypts them.
#[derive(Debug, Default)]
pub(super) struct Pipe {
    waiting: Mutex<Waiting>,
    changed: Notify,
    written: Notify,
    /// The owner gave the link up.
    gone: Notify,
}

#[derive(Debug, Default)]
struct Waiting {
    chunks: VecDeque<BytesMut>,
    /// Of the chunks, and of the one that is being written.
    bytes: usize,
    is_closed: bool,
}

impl Pipe {
    fn waiting(&self) -> std::sync::MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn push(&self, buffer: &mut BytesMut, bytes_max: usize) -> Result<(), Broken> {
        let mut waiting = self.waiting();
        if waiting.is_closed {
            return Err(Broken);
        }
        if !buffer.is_empty() {
            waiting.bytes += buffer.len();
            waiting.chunks.push_back(buffer.split());
            self.changed.notify_one();
        }
        if waiting.bytes > bytes_max { Err(Broken) } else { Ok(()) }
    }

    pub(super) fn close(&self) {
        self.waiting().is_closed = true;
        self.gone.notify_one();
    }

    async fn next(&self) -> BytesMut {
        loop {
            let next = self.waiting().chunks.pop_front();
            match next {
                Some(chunk) => return chunk,
                None => self.changed.notified().await,
            }
        }
    }

    fn note_written(&self, bytes: usize) {
        self.waiting().bytes -= bytes;
        self.written.notify_one();
    }

    pub(super) async fn drained(&self) {
        while self.waiting().bytes > 0 {
            self.written.notified().await;
        }
    }
}

/// Whether bytes are the beginning of a TLS handshake.
pub(super) fn is_tls(bytes: &[u8]) -> bool {
    matches!(bytes, [HANDSHAKE_RECORD, 3, ..])
}

/// Whether the end that has dialled begins, as only one with TLS does. If it is merely slow, its
/// handshake fails and it dials again.
pub(super) async fn speaks_first(stream: &TcpStream) -> bool {
    tokio::time::timeout(SPEAKS_WITHIN, stream.peek(&mut [0])).await.is_ok()
}

/// What an error of a link's beginning says of its reason.
pub(super) fn failed(error: &io::Error) -> Failed {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<Error>());
    let why = match inner {
        None if error.kind() == io::ErrorKind::TimedOut => Why::Slow,
        None => Why::Broken,
        Some(inner) => why(inner),
    };
    Failed::of(why, error.to_string())
}

fn why(error: &Error) -> Why {
    match error {
        Error::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => Why::Name,
        Error::InvalidCertificate(_)
        | Error::NoCertificatesPresented
        | Error::UnsupportedNameType
        | Error::AlertReceived(
            AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnknownCA
            | AlertDescription::CertificateRequired
            | AlertDescription::AccessDenied,
        )
        | Error::PeerIncompatible(NoCertificateRequestSignatureSchemesInCommon) => Why::Certificate,
        // What is no record at all: the other end is plain. Its first bytes are random, and one
        // time in fifty they begin with the type of a record.
        Error::InvalidMessage(
            InvalidMessage::InvalidContentType | InvalidMessage::UnknownProtocolVersion,
        ) => Why::Plain,
        _ => Why::Broken,
    }
}

impl Links {
    pub(super) async fn dial_secure(
        &self,
        tls: &Tls,
        stream: TcpStream,
        link: LinkId,
        lease: &Lease,
    ) -> Result<Proven, Failed> {
        let name =
            super::dialled_site(link).or(tls.first_peer()).and_then(|site| tls.name_of(site));
        let Some(name) = name else {
            return Err(Failed::of(Why::Name, "no name of the other end is configured"));
        };
        let connecting = async { tls.connector().connect(name, stream).await };
        let mut stream = within("the TLS handshake", connecting).await.map_err(|error| {
            let Failed { why, what } = failed(&error);
            match why {
                Why::Plain => {
                    Failed::of(why, "it speaks no TLS: it has no `[tls]`, or it is no Rehome")
                }
                _ => Failed { why, what },
            }
        })?;
        self.prove(&mut stream, link, lease, Next::Frames).await?;
        let named = super::dialled_site(link).into_iter().collect();
        Secured::prove(stream.into(), Some(named))
    }

    pub(super) async fn admit_secure(
        &self,
        tls: &Tls,
        stream: TcpStream,
        link: LinkId,
        lease: &Lease,
    ) -> Result<Proven, Failed> {
        // A peer without TLS waits for our first message, so it says nothing.
        let (mut first, began) = ([0], tokio::time::Instant::now());
        let spoke = within("the first byte", stream.peek(&mut first)).await;
        let silent = || Failed::of(Why::Plain, "it says nothing: it may have no TLS");
        match spoke {
            Ok(1..) if first[0] == HANDSHAKE_RECORD => {}
            Ok(1..) => return Err(Failed::of(Why::Plain, "it speaks no TLS")),
            // Its time runs out together with ours, and either may be first.
            Ok(0) if began.elapsed() > super::PROVE_WITHIN / 2 => return Err(silent()),
            Ok(0) => return Err(Failed::of(Why::Broken, "it came and went")),
            Err(error) if error.kind() == io::ErrorKind::TimedOut => return Err(silent()),
            Err(error) => return Err(failed(&error)),
        }
        let accepting = async { tls.acceptor().accept(stream).await };
        let stream = within("the TLS handshake", accepting).await;
        let mut stream = stream.map_err(|error| failed(&error))?;
        let shown = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let named = shown.map(|certificate| tls.named_by(certificate)).unwrap_or_default();
        self.challenge(&mut stream, link, lease, Next::Frames).await?;
        Secured::prove(stream.into(), Some(named))
    }

    pub(super) async fn run_secure<F: Carried>(
        &self,
        secured: Secured,
        link: LinkId,
        lease: &Lease,
    ) -> Closed {
        let Secured { stream, socket, named } = secured;
        let pipe = Arc::new(Pipe::default());
        let to = To::Secure { pipe: pipe.clone(), named };
        let outbox = Outbox { to, buffer: BytesMut::new(), bytes_max: self.bytes_max };
        if !self.tell(link, LinkMessage::<F>::Up(outbox)).await {
            return Closed::ByOwner;
        }
        let (from, into) = tokio::io::split(stream);
        let writing = write_secure(into, &pipe);
        tokio::pin!(writing);
        let closed = tokio::select! {
            closed = self.read_secure::<F>(from, link) => closed,
            () = &mut writing => Closed::ByPeer,
            () = lease.lapses(&self.secret) => Closed::ByPeer,
            closed = self.watch_peer(socket, link) => closed,
            () = pipe.gone.notified() => {
                // What was said before that goes out, as the kernel sees to it elsewhere.
                let rest = async {
                    tokio::select! { () = writing => {}, () = pipe.drained() => {} }
                };
                drop(tokio::time::timeout(LINGER, rest).await);
                Closed::ByPeer
            }
        };
        // The outbox learns of it when it is written to.
        pipe.close();
        if self.tell(link, LinkMessage::<F>::Down).await { closed } else { Closed::ByOwner }
    }

    async fn read_secure<F: Carried>(
        &self,
        mut from: ReadHalf<TlsStream<TcpStream>>,
        link: LinkId,
    ) -> Closed {
        let mut decoder = Decoder::<F>::new(FRAME_BYTES_MAX);
        let mut area = vec![0; READ_BYTES];
        loop {
            let read = match from.read(&mut area).await {
                Ok(0) | Err(_) => return Closed::ByPeer,
                Ok(read) => read,
            };
            if let Err(closed) = self.tell_frames(&mut decoder, &area[..read], link).await {
                return closed;
            }
        }
    }
}

/// Until the link breaks.
async fn write_secure(mut into: WriteHalf<TlsStream<TcpStream>>, pipe: &Pipe) {
    loop {
        let chunk = pipe.next().await;
        if into.write_all(&chunk).await.is_err() || into.flush().await.is_err() {
            return;
        }
        pipe.note_written(chunk.len());
    }
}

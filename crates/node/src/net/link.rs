//! Links: messages in frames over TCP, between engines and the state tier, and between sites.
//!
//! **Authentication.** Both ends prove that they know the secret of the deployment before the first
//! message, with a challenge each way. If TLS is configured, this happens inside of it (`secure`).
//! Otherwise TLS begins after the proofs, with keys that come from the secret (`derived_keys`).
//!
//! **Sending and reading.** The owner gathers the messages of one turn and writes them at once. A
//! task for each link reads, cuts the stream into frames, and sends events to the owner. A link
//! breaks when too many bytes wait on it, or when the kernel hears nothing from the other end. Then
//! the owner gets `Down`, and nothing else ever comes from that link.
//!
//! **Strangers.** Whoever connects may be anybody until the proof. So there may be few such
//! connections, and when another one comes, the oldest is closed. A crowd of silent strangers keeps
//! no peer out.
//!
//! **Between sites, the sender connects.** Each site connects to every other one, and sends on the
//! link that it made. So there is never a question of which of two links counts.

mod derived_keys;
mod half_open;
mod lease;
mod room;
mod secure;
mod silence;
mod users;

use std::io;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BytesMut};
pub(crate) use host::LinkId;
use node_base::keyring::Keyring;
use node_tls::{Direction, LinkFailures, Tls, Why};
use socket2::{SockRef, TcpKeepalive};
use tier_protocol::frame::{Decoder, Frame};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, Interest};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, Semaphore, mpsc};
use vocab::{SigningKey, SiteId};

use crate::event::Event;
use derived_keys::Next;
use half_open::HalfOpen;
pub(crate) use lease::lapsed;
use lease::{Grant, Lease, Leases};
use secure::{Pipe, Secured};

/// Longest frame: a batch of a single large record, or a page of a keyset.
pub(crate) const FRAME_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Bytes that may wait for a slow link, unless configured.
pub(crate) const LINK_BYTES_MAX: usize = 64 * 1024 * 1024;
/// Time for the peer to prove itself; as much again before it for the handshake of TLS.
const PROVE_WITHIN: Duration = Duration::from_secs(2);
const BACK_OFF_MIN: Duration = Duration::from_millis(50);
const BACK_OFF_MAX: Duration = Duration::from_secs(1);
const READ_BYTES: usize = 64 * 1024;
const NONCE: usize = 16;
const PROOF: usize = 8;

/// Both ends name the sort of link in their proofs: a link to the wrong port proves nothing.
fn sort(link: LinkId) -> &'static [u8] {
    match link {
        LinkId::Engine(_) | LinkId::State(_) | LinkId::Peer(_) => b"tier link",
        LinkId::ToSite(..) | LinkId::FromSite(_) => b"site link",
    }
}

fn proof_of(key: &SigningKey, link: LinkId, side: &[u8], nonce: &[u8; NONCE]) -> [u8; PROOF] {
    key.sign(&[b"rehome", sort(link), side, nonce]).to_be_bytes()
}

/// The site that is dialled.
fn dialled_site(link: LinkId) -> Option<SiteId> {
    match link {
        LinkId::ToSite(site, _) => Some(site),
        LinkId::Engine(_) | LinkId::State(_) | LinkId::Peer(_) | LinkId::FromSite(_) => None,
    }
}

/// What a link's task tells the owner.
pub(crate) enum LinkMessage<F> {
    /// It stands; messages go out by this.
    Up(Outbox),
    /// A message came.
    Frame(F),
    /// It takes bytes again.
    Writable,
    /// It broke. The last message of a link.
    Down,
    /// Nobody listens at the address that was dialled.
    Refused,
}

/// A link that is dialled for as long as this is held.
#[derive(Debug)]
pub(crate) struct Dialling(tokio::task::AbortHandle);

impl Drop for Dialling {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// Frames that know in which event they reach the owner.
pub(crate) trait Carried: Frame + Send + 'static {
    fn event(link: LinkId, message: LinkMessage<Self>) -> Event;
}

/// The sending end of a link.
#[derive(Debug)]
pub(crate) struct Outbox {
    to: To,
    buffer: BytesMut,
    bytes_max: usize,
}

/// Where an outbox writes.
#[derive(Debug)]
enum To {
    /// Straight to the socket, for a peer of release 0.5 without `[tls]`.
    Plain { stream: Arc<TcpStream>, stuck: Arc<Notify>, is_stuck: bool },
    /// To the link's task, which encrypts. `named`: the sites that the peer's certificate names.
    Secure { pipe: Arc<Pipe>, named: Option<Vec<SiteId>> },
}

/// The peer does not take its messages: the link is to be given up.
#[derive(Debug)]
pub(crate) struct Broken;

impl Outbox {
    /// Where frames are appended; [`Self::flush`] sends them.
    pub(crate) fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    pub(crate) fn is_encrypted(&self) -> bool {
        matches!(self.to, To::Secure { .. })
    }

    /// The sites that the peer's certificate names; `None` without `[tls]`.
    pub(crate) fn named(&self) -> Option<Vec<SiteId>> {
        match &self.to {
            To::Plain { .. } => None,
            To::Secure { named, .. } => named.clone(),
        }
    }

    /// The link takes bytes again.
    pub(crate) fn note_writable(&mut self) {
        match &mut self.to {
            To::Plain { is_stuck, .. } => *is_stuck = false,
            To::Secure { .. } => {}
        }
    }

    /// Writes what the kernel takes without waiting.
    pub(crate) fn flush(&mut self) -> Result<(), Broken> {
        match &mut self.to {
            To::Plain { stream, stuck, is_stuck } => {
                while !self.buffer.is_empty() && !*is_stuck {
                    match stream.try_write(&self.buffer) {
                        Ok(0) => return Err(Broken),
                        Ok(written) => self.buffer.advance(written),
                        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                            *is_stuck = true;
                            stuck.notify_one();
                        }
                        Err(_) => return Err(Broken),
                    }
                }
                if self.buffer.len() > self.bytes_max {
                    return Err(Broken);
                }
            }
            To::Secure { pipe, .. } => pipe.push(&mut self.buffer, self.bytes_max)?,
        }
        room::trim(&mut self.buffer);
        Ok(())
    }
}

impl Drop for Outbox {
    /// The owner gave the link up: its task sees the end of the stream and ends too.
    fn drop(&mut self) {
        match &self.to {
            // A socket that is closed already cannot be closed again; that is all that can fail.
            To::Plain { stream, .. } => {
                drop(SockRef::from(&**stream).shutdown(std::net::Shutdown::Both));
            }
            To::Secure { pipe, .. } => pipe.close(),
        }
    }
}

/// A link whose peer has proven itself.
enum Proven {
    Plain(TcpStream),
    Secure(Box<Secured>),
}

/// What every link of a process shares.
#[derive(Clone)]
pub(crate) struct Links {
    pub(crate) events: mpsc::Sender<Event>,
    pub(crate) secret: Keyring,
    pub(crate) leases: Arc<Leases>,
    pub(crate) bytes_max: usize,
    /// `None` for links without certificates.
    pub(crate) tls: Option<Arc<Tls>>,
    pub(crate) failures: Arc<LinkFailures>,
    /// The changes of users, where this site shares them with others.
    pub(crate) journal: Option<users::Shared>,
}

impl Links {
    /// Dials `address` until the handle is dropped. Between two tries it waits 50 ms, doubling up
    /// to 1 s.
    pub(crate) fn dial<F: Carried>(&self, address: SocketAddr, link: LinkId) -> Dialling {
        let links = self.clone();
        let task = tokio::spawn(async move {
            let mut back_off = BACK_OFF_MIN;
            loop {
                let began_at = tokio::time::Instant::now();
                // A link that lived was a good one; one that is refused at its first message is
                // not.
                let lived = match links.dial_once::<F>(address, link).await {
                    Ok(Closed::ByOwner) => return,
                    Ok(Closed::ByPeer) => began_at.elapsed() > BACK_OFF_MAX,
                    Err(error) => {
                        tracing::debug!(%address, ?link, %error, "a link cannot be dialled");
                        let is_refused = error.kind() == io::ErrorKind::ConnectionRefused;
                        if is_refused && !links.tell(link, LinkMessage::<F>::Refused).await {
                            return;
                        }
                        false
                    }
                };
                back_off = if lived { BACK_OFF_MIN } else { (back_off * 2).min(BACK_OFF_MAX) };
                tokio::time::sleep(back_off).await;
            }
        });
        Dialling(task.abort_handle())
    }

    async fn dial_once<F: Carried>(&self, address: SocketAddr, link: LinkId) -> io::Result<Closed> {
        let lease = Lease::default();
        let proven = self.connect(address, link, &lease).await?;
        let renewals = async {
            loop {
                lease.is_due(&self.secret).await;
                if Box::pin(self.connect(address, link, &lease)).await.is_err() {
                    tokio::time::sleep(BACK_OFF_MAX).await;
                }
            }
        };
        tokio::select! {
            closed = self.run::<F>(proven, link, &lease) => Ok(closed),
            never = renewals => never,
        }
    }

    /// Makes the connection that begins `lease`, or one that renews it.
    async fn connect(
        &self,
        address: SocketAddr,
        link: LinkId,
        lease: &Lease,
    ) -> io::Result<Proven> {
        let stream = within("the connection", TcpStream::connect(address)).await?;
        prepare(&stream)?;
        let dialled = match &self.tls {
            None => self.dial_plain(stream, link, lease).await,
            Some(tls) => match self.dial_secure(tls, stream, link, lease).await {
                Err(Failed { why: Why::Plain, .. }) if tls.allows_plain => {
                    let stream = within("the connection", TcpStream::connect(address)).await?;
                    prepare(&stream)?;
                    self.dial_plain(stream, link, lease).await
                }
                dialled => dialled,
            },
        };
        match dialled {
            Ok(proven) => Ok(proven),
            Err(Failed { why, what }) => {
                // The site's main link to the same address already reports why it cannot connect.
                if !lease.is_for_users() {
                    self.failures.note(Direction::Dialled, address, why, &what);
                }
                let is_refused = !matches!(why, Why::Slow);
                let kind = if is_refused { io::ErrorKind::Other } else { io::ErrorKind::TimedOut };
                Err(io::Error::new(kind, what))
            }
        }
    }

    async fn dial_plain(
        &self,
        mut stream: TcpStream,
        link: LinkId,
        lease: &Lease,
    ) -> Result<Proven, Failed> {
        match self.prove(&mut stream, link, lease, Next::Handshake).await? {
            Next::Handshake => self.connect_derived(stream).await,
            Next::Frames => Ok(Proven::Plain(stream)),
        }
    }

    /// The hello of the end that dials. Returns what both ends do next.
    async fn prove<S>(
        &self,
        stream: &mut S,
        link: LinkId,
        lease: &Lease,
        wanted: Next,
    ) -> Result<Next, Failed>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let (key, renewed) = (*self.secret.get().current(), lease.get());
        let first = if lease.is_for_users() { b"users" } else { b"dials" };
        let side = renewed.map_or_else(|| first.to_vec(), |grant| grant.renewal());
        let said = within("the hello", async {
            let mut theirs = [0; NONCE];
            stream.read_exact(&mut theirs).await?;
            let next = wanted.agreed_with(&theirs);
            let ours = next.nonce();
            let mut hello = ours.to_vec();
            hello.extend(proof_of(&key, link, &next.bound_to(&side), &theirs));
            stream.write_all(&hello).await?;
            stream.flush().await?;
            let mut proof = [0; PROOF];
            stream.read_exact(&mut proof).await?;
            Ok((proof == proof_of(&key, link, b"listens", &ours)).then_some(theirs))
        });
        let name = said.await.map_err(|error| secure::failed(&error))?.ok_or_else(stranger)?;
        lease.set(Grant { name: renewed.map_or(name, |grant| grant.name), key });
        Ok(wanted.agreed_with(&name))
    }

    /// Takes links from `listener` for ever, at most `links_max` at a time.
    pub(crate) fn listen<F: Carried>(
        &self,
        listener: TcpListener,
        links_max: usize,
        link: fn(u64) -> LinkId,
    ) {
        let links = self.clone();
        let room = Arc::new(Semaphore::new(links_max));
        tokio::spawn(async move {
            let mut number = 0;
            let mut half_open = HalfOpen::default();
            loop {
                let (stream, address) = match listener.accept().await {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        // Out of descriptors, most likely: what is open goes on.
                        tracing::warn!(%error, "a link cannot be taken");
                        tokio::time::sleep(BACK_OFF_MAX).await;
                        continue;
                    }
                };
                number += 1;
                let (links, link, room) = (links.clone(), link(number), room.clone());
                let crowded = half_open.admit();
                tokio::spawn(async move {
                    let lease = Arc::new(Lease::default());
                    let proven = tokio::select! {
                        proven = links.admit(stream, link, &lease) => proven,
                        () = crowded => Err(Failed::of(Why::Crowded, "others came meanwhile")),
                    };
                    if proven.is_ok() && lease.get().is_none() {
                        // The connection has only renewed another link.
                        return;
                    }
                    let full = || Failed::of(Why::Full, "all links are taken");
                    let proven = proven
                        .and_then(|one| Ok((room.try_acquire_owned().map_err(|_| full())?, one)));
                    match proven {
                        Ok((_held, proven)) if lease.is_for_users() => {
                            // The end that has dialled tries again.
                            drop(links.answer_for_users(proven).await);
                        }
                        Ok((_held, proven)) => {
                            links.leases.add(&lease);
                            links.run::<F>(proven, link, &lease).await;
                        }
                        Err(Failed { why, what }) => {
                            links.failures.note(Direction::Taken, address, why, &what);
                        }
                    }
                });
            }
        });
    }

    async fn admit(
        &self,
        mut stream: TcpStream,
        link: LinkId,
        lease: &Lease,
    ) -> Result<Proven, Failed> {
        prepare(&stream).map_err(|error| secure::failed(&error))?;
        if let Some(tls) = &self.tls
            && (!tls.allows_plain || secure::speaks_first(&stream).await)
        {
            return self.admit_secure(tls, stream, link, lease).await;
        }
        match self.challenge(&mut stream, link, lease, Next::Handshake).await? {
            Next::Handshake => self.accept_derived(stream).await,
            Next::Frames => Ok(Proven::Plain(stream)),
        }
    }

    /// The hello of the end that was dialled. Returns what both ends do next.
    async fn challenge<S>(
        &self,
        stream: &mut S,
        link: LinkId,
        lease: &Lease,
        wanted: Next,
    ) -> Result<Next, Failed>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let ours = wanted.nonce();
        let said = within("the hello", async {
            stream.write_all(&ours).await?;
            stream.flush().await?;
            let (mut theirs, mut proof) = ([0; NONCE], [0; PROOF]);
            stream.read_exact(&mut theirs).await?;
            stream.read_exact(&mut proof).await?;
            Ok((theirs, proof))
        });
        let (theirs, proof) = said.await.map_err(|error| secure::failed(&error))?;
        let next = wanted.agreed_with(&theirs);
        let key = self.secret.get().accepted().copied().find(|key| {
            let is_proven = |side: &[u8]| proof == proof_of(key, link, &next.bound_to(side), &ours);
            if is_proven(b"users") {
                lease.dedicate_to_users();
            }
            if lease.is_for_users() || is_proven(b"dials") {
                lease.set(Grant { name: ours, key: *key });
                return true;
            }
            self.leases.renew(*key, is_proven)
        });
        let Some(key) = key else {
            return Err(if secure::is_tls(&theirs) {
                Failed::of(Why::Tls, "it speaks TLS, and none is configured here")
            } else {
                stranger()
            });
        };
        let answered = within("the hello", async {
            stream.write_all(&proof_of(&key, link, b"listens", &theirs)).await?;
            stream.flush().await
        });
        answered.await.map_err(|error| secure::failed(&error))?;
        Ok(next)
    }

    async fn run<F: Carried>(&self, proven: Proven, link: LinkId, lease: &Lease) -> Closed {
        let stream = match proven {
            Proven::Plain(stream) => stream,
            Proven::Secure(secured) => return self.run_secure::<F>(*secured, link, lease).await,
        };
        let (stream, stuck) = (Arc::new(stream), Arc::new(Notify::new()));
        let to = To::Plain { stream: stream.clone(), stuck: stuck.clone(), is_stuck: false };
        let outbox = Outbox { to, buffer: BytesMut::new(), bytes_max: self.bytes_max };
        if !self.tell(link, LinkMessage::<F>::Up(outbox)).await {
            return Closed::ByOwner;
        }
        let closed = tokio::select! {
            closed = self.read::<F>(&stream, link) => closed,
            closed = self.watch_stuck::<F>(&stream, &stuck, link) => closed,
            () = lease.lapses(&self.secret) => Closed::ByPeer,
            closed = self.watch_peer(&*stream, link) => closed,
        };
        if self.tell(link, LinkMessage::<F>::Down).await { closed } else { Closed::ByOwner }
    }

    async fn read<F: Carried>(&self, stream: &TcpStream, link: LinkId) -> Closed {
        let mut decoder = Decoder::<F>::new(FRAME_BYTES_MAX);
        let mut area = vec![0; READ_BYTES];
        loop {
            let read = match stream.readable().await.and_then(|()| read_once(stream, &mut area)) {
                Ok(0) => return Closed::ByPeer,
                Ok(read) => read,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => continue,
                Err(_) => return Closed::ByPeer,
            };
            if let Err(closed) = self.tell_frames(&mut decoder, &area[..read], link).await {
                return closed;
            }
        }
    }

    /// The frames that `read` completes.
    async fn tell_frames<F: Carried>(
        &self,
        decoder: &mut Decoder<F>,
        read: &[u8],
        link: LinkId,
    ) -> Result<(), Closed> {
        decoder.push(read);
        loop {
            match decoder.poll() {
                Ok(Some(frame)) => {
                    if !self.tell(link, LinkMessage::Frame(frame)).await {
                        return Err(Closed::ByOwner);
                    }
                }
                Ok(None) => return Ok(()),
                Err(error) => {
                    tracing::warn!(?link, %error, "a link is closed");
                    return Err(Closed::ByPeer);
                }
            }
        }
    }

    async fn watch_stuck<F: Carried>(
        &self,
        stream: &TcpStream,
        stuck: &Notify,
        link: LinkId,
    ) -> Closed {
        loop {
            stuck.notified().await;
            if stream.writable().await.is_err() {
                return Closed::ByPeer;
            }
            if !self.tell(link, LinkMessage::<F>::Writable).await {
                return Closed::ByOwner;
            }
        }
    }

    /// Until the peer's machine answers nothing any more.
    async fn watch_peer(&self, stream: impl AsFd, link: LinkId) -> Closed {
        silence::is_gone(stream).await;
        tracing::warn!(?link, "the machine at the other end of a link answers nothing");
        Closed::ByPeer
    }

    async fn tell<F: Carried>(&self, link: LinkId, message: LinkMessage<F>) -> bool {
        self.events.send(F::event(link, message)).await.is_ok()
    }
}

/// As [`TcpStream::try_read`]. A read that does not fill `area` has emptied the socket, and the
/// runtime is told so: that saves the second read, which would find nothing.
fn read_once(stream: &TcpStream, area: &mut [u8]) -> io::Result<usize> {
    let mut short = None;
    let read = stream.try_io(Interest::READABLE, || {
        let read = io::Read::read(&mut &*SockRef::from(stream), area)?;
        short = Some(read).filter(|read| (1..area.len()).contains(read));
        short.map_or(Ok(read), |_| Err(io::ErrorKind::WouldBlock.into()))
    });
    short.map_or(read, Ok)
}

/// Why a link ended.
enum Closed {
    /// The process ends.
    ByOwner,
    /// The other end, or the way to it.
    ByPeer,
}

/// Why a link did not come to stand.
struct Failed {
    why: Why,
    what: String,
}

impl Failed {
    fn of(why: Why, what: impl Into<String>) -> Self {
        Self { why, what: what.into() }
    }
}

fn stranger() -> Failed {
    Failed::of(Why::Secret, "the other end has another secret, or speaks something else")
}

/// One step of the beginning of a link, which has its time.
async fn within<T>(step: &str, future: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    match tokio::time::timeout(PROVE_WITHIN, future).await {
        Ok(done) => done,
        Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, format!("{step} took too long"))),
    }
}

/// Small messages leave at once, and a peer whose machine died is noticed within three seconds:
/// here while the link is idle, by [`silence`] while it is not.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let second = Duration::from_secs(1);
    SockRef::from(stream).set_tcp_keepalive(
        &TcpKeepalive::new().with_time(second).with_interval(second).with_retries(2),
    )
}

/// Unpredictable, from the seed that the standard library draws for its hash maps.
fn nonce() -> [u8; NONCE] {
    use std::hash::{BuildHasher, RandomState};
    let mut nonce = [0; NONCE];
    let moment = node_base::clock::wall_time().0;
    for half in nonce.chunks_mut(8) {
        half.copy_from_slice(&RandomState::new().hash_one(moment).to_be_bytes());
    }
    nonce
}

#[cfg(test)]
pub(crate) mod tests;

//! Replicates the journal of users between sites that keep their own files.
//!
//! A connection goes to the port of the site links, and begins like one of them. Inside, it always
//! has the TLS of the storage, because a digest hash is enough to log in. A site connects when it
//! starts, and when it has a change that the other one lacks.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use directory::Message;
use node_config::Config;
use node_stores::directory::{LOOK_EVERY, MESSAGE_BYTES_MAX};
use node_stores::objects::tls;
use node_stores::users::Journal;
use node_tls::own::Io;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::sync::mpsc;
use tokio::time::{sleep, timeout};
use vocab::SiteId;

use super::{BACK_OFF_MAX, Lease, LinkId, Links, Proven};

/// A start waits so long for the changes that it has missed; later ones still arrive.
const START_WAIT: Duration = Duration::from_secs(1);
const EXCHANGE_WITHIN: Duration = Duration::from_secs(30);
/// The longest pause after a refusal, as by a site that keeps no users of its own.
const REFUSED_PAUSE_MAX: Duration = Duration::from_secs(600);

#[derive(Clone)]
pub(crate) struct Shared(Arc<Mutex<Journal>>);

impl Shared {
    async fn with<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Journal) -> Result<T, String> + Send + 'static,
    ) -> io::Result<T> {
        let journal = self.0.clone();
        let run = move || work(&journal.lock().unwrap_or_else(PoisonError::into_inner));
        tokio::task::spawn_blocking(run).await?.map_err(|why| {
            let told = node_base::log::redaction::text(&why);
            tracing::warn!(why = ?told, "changes of users cannot be exchanged with other sites");
            io::Error::other(why)
        })
    }

    /// Takes the next message. Returns it without its entries, and the answer to it.
    async fn receive(&self, stream: &mut dyn Io) -> io::Result<(Message, Message)> {
        let mut bytes = vec![0; stream.read_u32().await?.min(MESSAGE_BYTES_MAX) as usize];
        stream.read_exact(&mut bytes).await?;
        let work = move |journal: &Journal| {
            let heard: Message = serde_json::from_slice(&bytes).map_err(|it| it.to_string())?;
            journal.merge(&heard)?;
            let answer = journal.offer(Some(&heard))?;
            Ok((Message { entries: Vec::new(), ..heard }, answer))
        };
        self.with(work).await
    }
}

async fn send(stream: &mut dyn Io, message: &Message) -> io::Result<()> {
    let bytes = serde_json::to_vec(message)?;
    stream.write_u32(bytes.len().try_into().map_err(io::Error::other)?).await?;
    stream.write_all(&bytes).await?;
    stream.flush().await
}

fn stream_of(proven: Proven) -> io::Result<Box<dyn Io>> {
    match proven {
        Proven::Plain(stream) => Ok(Box::new(stream)),
        Proven::Secure(it) if it.named.as_ref().is_some_and(Vec::is_empty) => {
            Err(io::ErrorKind::PermissionDenied.into())
        }
        Proven::Secure(it) => Ok(Box::new(it.stream)),
    }
}

impl Links {
    /// Opens the journal, if this site has one, and fetches what the others have changed.
    pub(crate) async fn share_users(&mut self, config: &Config) -> Result<(), String> {
        let Some(journal) = Journal::open(config)? else { return Ok(()) };
        let journal = self.journal.insert(Shared(Arc::new(Mutex::new(journal)))).clone();
        let (trying, mut tried) = mpsc::channel::<()>(1);
        for peer in config.sites.iter().flat_map(|sites| &sites.peer) {
            // A site with several addresses has no process that keeps both users and links.
            let [address] = peer.address.0[..] else { continue };
            let to = (address, LinkId::ToSite(SiteId(peer.id), 0));
            tokio::spawn(self.clone().keep_told(journal.clone(), to, trying.clone()));
        }
        drop(trying);
        drop(timeout(START_WAIT, tried.recv()).await);
        Ok(())
    }

    /// `trying` is dropped after the first attempt.
    async fn keep_told(self, journal: Shared, to: (SocketAddr, LinkId), trying: mpsc::Sender<()>) {
        let (mut trying, mut pause) = (Some(trying), BACK_OFF_MAX);
        loop {
            let done = timeout(EXCHANGE_WITHIN, self.exchange(&journal, to)).await;
            drop(trying.take());
            match done.unwrap_or_else(|late| Err(late.into())) {
                Ok(told) => {
                    pause = BACK_OFF_MAX;
                    while journal.with(Journal::end).await.is_ok_and(|end| end == told) {
                        sleep(2 * LOOK_EVERY).await;
                    }
                }
                Err(error) => {
                    tracing::debug!(address = %to.0, %error, "no changes of users are exchanged");
                    sleep(pause).await;
                    let is_refused =
                        matches!(error.kind(), io::ErrorKind::Other | io::ErrorKind::UnexpectedEof);
                    pause =
                        if is_refused { REFUSED_PAUSE_MAX.min(2 * pause) } else { BACK_OFF_MAX };
                }
            }
        }
    }

    /// Returns the position up to which the other site has this journal.
    async fn exchange(
        &self,
        journal: &Shared,
        (address, link): (SocketAddr, LinkId),
    ) -> io::Result<u64> {
        let lease = Lease::default();
        lease.dedicate_to_users();
        let stream = stream_of(self.connect(address, link, &lease).await?)?;
        // A site that keeps no users of its own closes the connection, which counts as a refusal.
        let connected = tls::connect(stream, &self.secret.get()).await;
        let mut stream = connected.map_err(io::Error::other)?;
        let mut next = journal.with(|journal| journal.offer(None)).await?;
        loop {
            send(&mut stream, &next).await?;
            let (heard, answer) = journal.receive(&mut stream).await?;
            if heard.is_last() && heard.has_read(answer.end) {
                return Ok(answer.end);
            }
            next = answer;
        }
    }

    pub(super) async fn answer_for_users(&self, proven: Proven) -> io::Result<()> {
        let Some(journal) = &self.journal else { return Ok(()) };
        let answers = async {
            let mut stream = tls::accept(stream_of(proven)?, &self.secret.get()).await?;
            loop {
                let (_, answer) = journal.receive(&mut stream).await?;
                send(&mut stream, &answer).await?;
            }
        };
        timeout(EXCHANGE_WITHIN, answers).await?
    }
}

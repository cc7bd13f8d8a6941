//! `storage.listen`: where a volume answers its mirror, and processes that have no folder.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use node_base::keyring::Keyring;
use node_clients::failure::Failure;
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tokio::task::{AbortHandle, JoinSet};

use super::channel::{Answer, Channel, PIECE_BYTES};
use super::source::{PART_BYTES, Source};
use super::stand_in;
use super::volume::Volume;

/// Connections that have yet to prove the secret. The oldest one gives way to a new one.
const UNPROVEN_MAX: usize = 128;
/// Requests that are served at a time. The connection of a further one is closed.
const REQUESTS_MAX: usize = 256;
/// After an accept that failed, most likely for lack of descriptors.
const PAUSE: Duration = Duration::from_secs(1);

pub(super) fn start(address: SocketAddr, volume: &Arc<Volume>, secret: Keyring) -> io::Result<()> {
    let listener = std::net::TcpListener::bind(address)?;
    node_base::mtu::clamp(&listener, address);
    listener.set_nonblocking(true)?;
    let listener = TcpListener::from_std(listener)?;
    volume.state().tasks.spawn(listen(listener, Arc::downgrade(volume), secret));
    Ok(())
}

async fn listen(listener: TcpListener, volume: Weak<Volume>, secret: Keyring) {
    let (mut greetings, mut requests) = (JoinSet::new(), JoinSet::new());
    let mut unproven: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        tokio::select! {
            biased;
            Some(_) = requests.join_next() => {}
            Some(greeted) = greetings.join_next() => {
                let Some(volume) = volume.upgrade() else { return };
                match greeted {
                    Ok(Ok(channel)) if requests.len() < REQUESTS_MAX => {
                        requests.spawn(serve(channel, volume));
                    }
                    Ok(_) | Err(_) => volume.state().turned_away += 1,
                }
            }
            accepted = listener.accept() => {
                let Ok((stream, _)) = accepted else {
                    tokio::time::sleep(PAUSE).await;
                    continue;
                };
                unproven.retain(|greeting| !greeting.is_finished());
                if unproven.len() >= UNPROVEN_MAX && let Some(oldest) = unproven.pop_front() {
                    oldest.abort();
                }
                let greeting = Channel::accept(stream, secret.clone());
                unproven.push_back(greetings.spawn(greeting));
            }
        }
    }
}

async fn serve(mut channel: Channel, volume: Arc<Volume>) -> io::Result<()> {
    let (request, length) = channel.receive_head().await?;
    let answered = if length <= PART_BYTES {
        let content = Bytes::from(channel.read(length).await?);
        stand_in::answer(&volume, &request, &content).await
    } else {
        let arriving = Arriving { length, rest: Mutex::new(Rest { channel: &mut channel, at: 0 }) };
        let answered = stand_in::answer(&volume, &request, &arriving).await;
        arriving.skip_rest().await?;
        match answered {
            // The disk has filled up with a part of the content. The mirror gets the next attempt.
            Err(Failure::Rejected(why)) if volume.has_bad_disk() && volume.has_good_mirror() => {
                Err(Failure::Silent(why))
            }
            answered => answered,
        }
    };
    let (answer, content) = answered.unwrap_or_else(|failure| match failure {
        Failure::Rejected(why) => (Answer::Rejected(why), Bytes::new()),
        Failure::Silent(why) => (Answer::Failed(why), Bytes::new()),
    });
    channel.send(&answer, &content).await
}

/// Large content that is still on its connection, and so can be read only once.
struct Arriving<'a> {
    length: usize,
    rest: Mutex<Rest<'a>>,
}

struct Rest<'a> {
    channel: &'a mut Channel,
    /// The offset of the next piece.
    at: usize,
}

impl Rest<'_> {
    async fn next(&mut self, length: usize) -> io::Result<Bytes> {
        let count = PIECE_BYTES.min(length - self.at);
        // The offset moves first, so that nobody goes on from a read that was dropped halfway.
        self.at += count;
        Ok(self.channel.read(count).await?.into())
    }
}

impl Arriving<'_> {
    /// A client reads its answer only when it has sent all.
    async fn skip_rest(self) -> io::Result<()> {
        let mut rest = self.rest.into_inner();
        while rest.at < self.length {
            rest.next(self.length).await?;
        }
        Ok(())
    }
}

impl Source for Arriving<'_> {
    fn length(&self) -> usize {
        self.length
    }

    fn read_at(&self, offset: usize) -> BoxFuture<'_, Result<Bytes, Failure>> {
        Box::pin(async move {
            let mut rest = self.rest.lock().await;
            if rest.at != offset {
                return Err(Failure::Silent("the object has to be sent once more".into()));
            }
            rest.next(self.length).await.map_err(|error| Failure::Silent(error.to_string()))
        })
    }
}

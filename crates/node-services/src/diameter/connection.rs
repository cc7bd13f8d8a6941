//! One connection to a Diameter peer, over TCP or TLS. It moves bytes and knows no messages.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use diameter_client::{Input, Link};
use node_clients::http::Connections;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::AbortHandle;

use super::Common;

/// Bytes that may wait for a peer which does not read, beyond those in the socket.
const UNWRITTEN_BYTES_MAX: usize = 16 << 20;
const READ_BYTES: usize = 16 << 10;

/// A message, and its share of the bytes that may wait.
type Unwritten = (Bytes, OwnedSemaphorePermit);

/// It is closed when this is dropped.
pub(super) struct Connection {
    queue: mpsc::UnboundedSender<Unwritten>,
    room: Arc<Semaphore>,
    task: AbortHandle,
}

impl Connection {
    /// Begins to connect. What comes of it is told as `news`.
    pub(super) fn open(link: Link, common: Arc<Common>, news: mpsc::Sender<Input>) -> Self {
        let (queue, queued) = mpsc::unbounded_channel();
        let task = tokio::spawn(async move {
            let why = serve(link, common, &news, queued).await.err();
            let why = why.unwrap_or_else(|| "it has closed the connection".into());
            // It fails only when the port is gone.
            drop(news.send(Input::Closed(link, why)).await);
        });
        let room = Arc::new(Semaphore::new(UNWRITTEN_BYTES_MAX));
        Self { queue, room, task: task.abort_handle() }
    }

    /// Queues a message, and says whether there was room for it.
    pub(super) fn write(&self, bytes: Bytes) -> bool {
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        let Ok(share) = self.room.clone().try_acquire_many_owned(length) else { return false };
        // If the task has ended, the news of that is on its way.
        drop(self.queue.send((bytes, share)));
        true
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(
    link: Link,
    common: Arc<Common>,
    news: &mpsc::Sender<Input>,
    queued: mpsc::UnboundedReceiver<Unwritten>,
) -> Result<(), String> {
    let unreached = |error| format!("no connection ({error}): start the server, or mend `url`");
    let at = common.peers[link.peer].url.at.clone();
    let stream = Connections::new(at, None)?.reach().await.map_err(unreached)?;
    let connected = Input::Connected(link, stream.local_addr().map_err(unreached)?.ip());
    let tls = tokio::task::spawn_blocking(move || common.peers[link.peer].url.tls(&common.service));
    let Some((connector, name)) = tls.await.map_err(|error| error.to_string())?? else {
        return carry(stream, (link, connected), news, queued).await;
    };
    let stream = connector.connect(name, stream).await.map_err(|error| {
        format!("TLS failed ({error}): it needs a certificate for this host that `ca_file` trusts")
    })?;
    carry(stream, (link, connected), news, queued).await
}

async fn carry(
    stream: impl AsyncRead + AsyncWrite,
    (link, connected): (Link, Input),
    news: &mpsc::Sender<Input>,
    mut queued: mpsc::UnboundedReceiver<Unwritten>,
) -> Result<(), String> {
    let (mut reader, mut writer) = tokio::io::split(stream);
    let reading = async {
        let (mut input, mut buffer) = (connected, BytesMut::new());
        while news.send(input).await.is_ok() {
            buffer.reserve(READ_BYTES);
            if reader.read_buf(&mut buffer).await? == 0 {
                break;
            }
            input = Input::Received(link, buffer.split().freeze());
        }
        Ok::<(), std::io::Error>(())
    };
    let writing = async {
        while let Some((bytes, _share)) = queued.recv().await {
            writer.write_all(&bytes).await?;
            writer.flush().await?;
        }
        Ok::<(), std::io::Error>(())
    };
    let ended = tokio::select! {
        ended = reading => ended,
        ended = writing => ended,
    };
    ended.map_err(|error| format!("the connection broke ({error})"))
}

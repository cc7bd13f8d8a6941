//! One request to the volume of another process and its answer, on a TCP connection of their own.
//!
//! The connection has TLS. A message is a head in JSON and a content, each after its length.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use node_base::keyring::Keyring;
use node_clients::failure::Failure;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::TlsStream;

use super::folder::Version;
use super::object::{OBJECT_BYTES_MAX, Page};
use super::source::{Reader, Source};
use super::tls;

/// Bytes that are sealed at a time. Calls get their turn between two pieces.
pub(super) const PIECE_BYTES: usize = 64 << 10;
/// For a connection and the proof of the secret.
const GREET_WITHIN: Duration = Duration::from_secs(3);
/// For each piece, and so also for the disks before an answer.
const PIECE_WITHIN: Duration = Duration::from_secs(15);

/// What a volume is asked. `Offer` and `Copy` come from its mirror, and so does a request that
/// `is_passed_on` because the disk there is bad.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Put {
        key: String,
        #[serde(default)]
        is_passed_on: bool,
    },
    Get {
        key: String,
        #[serde(default)]
        is_passed_on: bool,
    },
    List {
        prefix: String,
        after: String,
        #[serde(default)]
        is_passed_on: bool,
    },
    Delete {
        key: String,
        #[serde(default)]
        is_passed_on: bool,
    },
    Offer {
        versions: Vec<(String, Version)>,
    },
    Copy {
        key: String,
        version: Version,
    },
}

impl Request {
    /// The same request for the mirror, unless it has come from there.
    pub(super) fn passed_on(&self) -> Option<Self> {
        let mut request = self.clone();
        let is_of_mirror = match &mut request {
            Self::Put { is_passed_on, .. }
            | Self::Get { is_passed_on, .. }
            | Self::List { is_passed_on, .. }
            | Self::Delete { is_passed_on, .. } => std::mem::replace(is_passed_on, true),
            Self::Offer { .. } | Self::Copy { .. } => true,
        };
        (!is_of_mirror).then_some(request)
    }
}

/// What it answers.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Answer {
    Done,
    Absent,
    Page(Page),
    /// Whether it wants each version of an offer. `life` is another one after each start.
    Wanted {
        wanted: Vec<bool>,
        life: [u8; 16],
    },
    Rejected(String),
    Failed(String),
}

/// Asks the volume at `address`.
pub(super) async fn ask(
    address: SocketAddr,
    keyring: &Keyring,
    request: &Request,
    content: &dyn Source,
) -> Result<(Answer, Bytes), Failure> {
    let address = node_base::moved::current(address);
    let exchange = async {
        let mut channel = Box::pin(Channel::dial(address, keyring)).await?;
        channel.send(request, content).await?;
        channel.receive().await
    };
    match exchange.await {
        Ok((Answer::Rejected(why), _)) => Err(Failure::Rejected(why)),
        Ok((Answer::Failed(why), _)) => Err(Failure::Silent(format!("{address}: {why}"))),
        Ok(answered) => Ok(answered),
        Err(error) => Err(Failure::Silent(format!("{address}: {error}"))),
    }
}

/// A connection whose other end knows the secret.
pub(super) struct Channel(Box<TlsStream<TcpStream>>);

impl Channel {
    pub(super) async fn dial(address: SocketAddr, keyring: &Keyring) -> io::Result<Self> {
        let stream = timeout(GREET_WITHIN, TcpStream::connect(address)).await??;
        stream.set_nodelay(true)?;
        let stream = timeout(GREET_WITHIN, tls::connect(stream, &keyring.get())).await??;
        Ok(Self(Box::new(stream)))
    }

    pub(super) async fn accept(stream: TcpStream, keyring: Keyring) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        let stream = timeout(GREET_WITHIN, tls::accept(stream, &keyring.get())).await??;
        Ok(Self(Box::new(stream)))
    }

    pub(super) async fn send(
        &mut self,
        head: &impl Serialize,
        content: &dyn Source,
    ) -> io::Result<()> {
        self.write_part(&Bytes::from(serde_json::to_vec(head)?)).await?;
        self.write_part(content).await
    }

    async fn write_part(&mut self, part: &dyn Source) -> io::Result<()> {
        self.write(&u32::try_from(part.length()).map_err(io::Error::other)?.to_be_bytes()).await?;
        let mut reader = Reader::new(part);
        let unread = |failure: Failure| io::Error::other(failure.to_string());
        while let Some(piece) = reader.next(PIECE_BYTES).await.map_err(unread)? {
            self.write(&piece).await?;
        }
        Ok(())
    }

    pub(super) async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<(T, Bytes)> {
        let (head, length) = self.receive_head().await?;
        Ok((head, self.read(length).await?.into()))
    }

    /// The head of a message, and the length of its content, which is to be read next.
    pub(super) async fn receive_head<T: DeserializeOwned>(&mut self) -> io::Result<(T, usize)> {
        let length = self.read_length().await?;
        let head = serde_json::from_slice(&self.read(length).await?)?;
        Ok((head, self.read_length().await?))
    }

    async fn read_length(&mut self) -> io::Result<usize> {
        let length = self.read(4).await?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
        if length > OBJECT_BYTES_MAX {
            return Err(io::Error::other(format!("a message has {length} bytes")));
        }
        Ok(length)
    }

    async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        timeout(PIECE_WITHIN, self.0.write_all(piece)).await??;
        timeout(PIECE_WITHIN, self.0.flush()).await??;
        tokio::task::yield_now().await;
        Ok(())
    }

    pub(super) async fn read(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        for piece in bytes.chunks_mut(PIECE_BYTES) {
            timeout(PIECE_WITHIN, self.0.read_exact(piece)).await??;
            tokio::task::yield_now().await;
        }
        Ok(bytes)
    }
}

//! One request to the volume of another process and its answer, on a TCP connection of their own.
//!
//! Each end first sends 32 random bytes. The key of each direction is the HMAC-SHA256 of both under
//! the secret of the sites, and all that follows is sealed with ChaCha20-Poly1305 (RFC 8439) under
//! counted nonces. So without the secret nothing can be read, changed or played again.
//!
//! A message is a head in JSON and a content, each after its length and sealed in pieces.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::folder::Version;
use super::object::{OBJECT_BYTES_MAX, Page};
use crate::failure::Failure;

/// Bytes that are sealed at a time. Calls get their turn between two pieces.
const PIECE_BYTES: usize = 64 << 10;
/// For a connection and the proof of the secret.
const GREET_WITHIN: Duration = Duration::from_secs(3);
/// For each piece, and so also for the disks before an answer.
const PIECE_WITHIN: Duration = Duration::from_secs(15);
const PROTOCOL: &[u8] = b"rehome storage 1";

/// What a volume is asked. `Offer` and `Copy` come from its mirror.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Request {
    Put { key: String },
    Get { key: String },
    List { prefix: String, after: String },
    Delete { key: String },
    Offer { versions: Vec<(String, Version)> },
    Copy { key: String, version: Version },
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
    secret: &[u8; 32],
    request: &Request,
    content: &[u8],
) -> Result<(Answer, Bytes), Failure> {
    let exchange = async {
        let stream = timeout(GREET_WITHIN, TcpStream::connect(address)).await??;
        let mut channel = Channel::greet(stream, secret, true).await?;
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

pub(super) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("no random numbers"))?;
    Ok(bytes)
}

/// A connection whose other end knows the secret.
pub(super) struct Channel {
    stream: TcpStream,
    sending: Direction,
    receiving: Direction,
}

struct Direction {
    key: Box<LessSafeKey>,
    pieces: u64,
}

impl Direction {
    fn new(secret: &[u8; 32], is_from_client: bool, sender: &[u8], receiver: &[u8]) -> Self {
        let context = [PROTOCOL, &[u8::from(is_from_client)], sender, receiver].concat();
        let key = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, secret), &context);
        let key = UnboundKey::new(&CHACHA20_POLY1305, key.as_ref()).expect("both have 32 bytes");
        Self { key: Box::new(LessSafeKey::new(key)), pieces: 0 }
    }

    fn next_nonce(&mut self) -> Nonce {
        self.pieces += 1;
        let mut nonce = [0; NONCE_LEN];
        nonce[..8].copy_from_slice(&self.pieces.to_be_bytes());
        Nonce::assume_unique_for_key(nonce)
    }
}

impl Channel {
    pub(super) async fn greet(
        mut stream: TcpStream,
        secret: &[u8; 32],
        is_client: bool,
    ) -> io::Result<Self> {
        let greeting = async {
            let (ours, mut theirs) = (random::<32>()?, [0; 32]);
            stream.set_nodelay(true)?;
            stream.write_all(&ours).await?;
            stream.read_exact(&mut theirs).await?;
            let sending = Direction::new(secret, is_client, &ours, &theirs);
            let receiving = Direction::new(secret, !is_client, &theirs, &ours);
            let mut channel = Self { stream, sending, receiving };
            channel.write(PROTOCOL).await?;
            channel.read(PROTOCOL.len()).await?;
            Ok(channel)
        };
        timeout(GREET_WITHIN, greeting).await?
    }

    pub(super) async fn send(&mut self, head: &impl Serialize, content: &[u8]) -> io::Result<()> {
        for part in [&serde_json::to_vec(head)?, content] {
            self.write(&u32::try_from(part.len()).map_err(io::Error::other)?.to_be_bytes()).await?;
            self.write(part).await?;
        }
        Ok(())
    }

    pub(super) async fn receive<T: DeserializeOwned>(&mut self) -> io::Result<(T, Bytes)> {
        let (head, content) = (self.read_part().await?, self.read_part().await?);
        Ok((serde_json::from_slice(&head)?, content.into()))
    }

    async fn read_part(&mut self) -> io::Result<Vec<u8>> {
        let length = self.read(4).await?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte));
        if length > OBJECT_BYTES_MAX {
            return Err(io::Error::other(format!("a message has {length} bytes")));
        }
        self.read(length).await
    }

    async fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        for piece in bytes.chunks(PIECE_BYTES) {
            let (mut piece, nonce) = (piece.to_vec(), self.sending.next_nonce());
            let sealed = self.sending.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut piece);
            sealed.expect("a piece is far shorter than the cipher allows");
            timeout(PIECE_WITHIN, self.stream.write_all(&piece)).await??;
            tokio::task::yield_now().await;
        }
        Ok(())
    }

    async fn read(&mut self, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            let sealed = PIECE_BYTES.min(length - bytes.len()) + CHACHA20_POLY1305.tag_len();
            let (mut piece, nonce) = (vec![0; sealed], self.receiving.next_nonce());
            timeout(PIECE_WITHIN, self.stream.read_exact(&mut piece)).await??;
            let opened = self.receiving.key.open_in_place(nonce, Aad::empty(), &mut piece);
            bytes.extend_from_slice(opened.map_err(|_| {
                io::Error::other("the other end is no storage with the same `site.secret`")
            })?);
            tokio::task::yield_now().await;
        }
        Ok(bytes)
    }
}

//! The encryption of the storage channel in releases without TLS there. It is spoken only with
//! them, so that a site can be upgraded process by process.
//!
//! Each end first sends 32 random bytes. The key of each direction is the HMAC-SHA256 of both under
//! the secret of the sites, and each piece is sealed with ChaCha20-Poly1305 under a counted nonce.

use std::io;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::tls::STRANGER;

const PROTOCOL: &[u8] = b"rehome storage 1";

pub(super) fn random<const N: usize>() -> io::Result<[u8; N]> {
    let mut bytes = [0; N];
    SystemRandom::new().fill(&mut bytes).map_err(|_| io::Error::other("no random numbers"))?;
    Ok(bytes)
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

pub(super) struct Legacy {
    stream: TcpStream,
    sending: Direction,
    receiving: Direction,
}

impl Legacy {
    pub(super) async fn greet(
        mut stream: TcpStream,
        secret: &[u8; 32],
        is_client: bool,
    ) -> io::Result<Self> {
        let (ours, mut theirs) = (random::<32>()?, [0; 32]);
        stream.write_all(&ours).await?;
        stream.read_exact(&mut theirs).await?;
        let sending = Direction::new(secret, is_client, &ours, &theirs);
        let receiving = Direction::new(secret, !is_client, &theirs, &ours);
        let mut channel = Self { stream, sending, receiving };
        channel.write(PROTOCOL).await?;
        channel.read(&mut [0; PROTOCOL.len()]).await?;
        Ok(channel)
    }

    pub(super) async fn write(&mut self, piece: &[u8]) -> io::Result<()> {
        let (mut piece, nonce) = (piece.to_vec(), self.sending.next_nonce());
        let sealed = self.sending.key.seal_in_place_append_tag(nonce, Aad::empty(), &mut piece);
        sealed.expect("a piece is far shorter than the cipher allows");
        self.stream.write_all(&piece).await
    }

    pub(super) async fn read(&mut self, piece: &mut [u8]) -> io::Result<()> {
        let mut sealed = vec![0; piece.len() + CHACHA20_POLY1305.tag_len()];
        self.stream.read_exact(&mut sealed).await?;
        let nonce = self.receiving.next_nonce();
        let opened = self.receiving.key.open_in_place(nonce, Aad::empty(), &mut sealed);
        piece.copy_from_slice(opened.map_err(|_| io::Error::other(STRANGER))?);
        Ok(())
    }
}

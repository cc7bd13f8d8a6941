//! The encryption of a link between processes that have no `[tls]`.
//!
//! After the hello, both ends begin TLS with keys that are derived from the secret. Release 0.5
//! cannot do that, so the ends agree on it by a mark in their nonces, which 0.5 takes for random
//! bytes. The dialler's proof covers the listener's nonce and the agreement. Somebody on the path
//! can therefore break the hello, but cannot make the link plain.

use node_stores::objects::tls;
use tokio::net::TcpStream;

use super::secure::{Secured, failed};
use super::{Failed, Links, NONCE, Proven, within};

/// The end of a nonce that offers or accepts TLS. The other 12 bytes are random.
const MARK: &[u8] = b"TLS1";

/// What follows the hello.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Frames follow at once, because the hello was inside TLS or the peer runs release 0.5.
    Frames,
    /// A TLS handshake with derived keys follows.
    Handshake,
}

impl Next {
    /// What both ends do, if this end wants `self` and the other end has sent `nonce`.
    pub(super) fn agreed_with(self, nonce: &[u8; NONCE]) -> Self {
        if nonce.ends_with(MARK) { self } else { Self::Frames }
    }

    /// A new nonce that says what this end wants.
    pub(super) fn nonce(self) -> [u8; NONCE] {
        let mut nonce = super::nonce();
        if self == Self::Handshake {
            nonce[NONCE - MARK.len()..].copy_from_slice(MARK);
        }
        nonce
    }

    /// The dialler's part in its proof, together with this agreement.
    pub(super) fn bound_to(self, side: &[u8]) -> Vec<u8> {
        match self {
            Self::Frames => side.to_vec(),
            Self::Handshake => [side, MARK].concat(),
        }
    }
}

impl Links {
    pub(super) async fn connect_derived(&self, stream: TcpStream) -> Result<Proven, Failed> {
        let secret = self.secret.get();
        let stream = within("the TLS handshake", Box::pin(tls::connect(stream, &secret))).await;
        Secured::prove(stream.map_err(|error| failed(&error))?, None)
    }

    pub(super) async fn accept_derived(&self, stream: TcpStream) -> Result<Proven, Failed> {
        let secret = self.secret.get();
        let stream = within("the TLS handshake", Box::pin(tls::accept(stream, &secret))).await;
        Secured::prove(stream.map_err(|error| failed(&error))?, None)
    }
}

//! One session of the Noise protocol, by the crate `snow`, and its datagrams.
//!
//! Both ends prove a key that is derived from the site's secret, and agree on fresh keys by X25519.
//! So a secret that is stolen later opens no recorded session. Each datagram carries its nonce, as
//! Noise allows for transports that lose and reorder.

use std::sync::Mutex;

use bytes::Bytes;
use ring::agreement::{self, EphemeralPrivateKey, UnparsedPublicKey};
use ring::rand::SystemRandom;
use snow::params::{CipherChoice, DHChoice, HashChoice};
use snow::resolvers::{CryptoResolver, RingResolver};
use snow::types::{Cipher, Dh, Hash, Random};
use snow::{Builder, Error, HandshakeState, StatelessTransportState};
use vocab::SigningKey;

use super::pieces::Joiner;

const PROTOCOL: &str = "Noise_NNpsk0_25519_ChaChaPoly_SHA256";
const PURPOSE: &[u8] = b"rehome frames 1";

/// The first byte of each kind of datagram. That of a plain frame is a letter.
pub(super) const HELLO: u8 = 1;
pub(super) const WELCOME: u8 = 2;
pub(super) const DATA: u8 = 3;
pub(super) const LOST: u8 = 4;

const ID: usize = 8;
const TAG: usize = 16;
/// An ephemeral public key and a tag.
const HANDSHAKE: usize = 32 + TAG;
const DATA_HEADER: usize = 1 + ID + 8;
/// What a UDP datagram over IPv4 holds.
const DATAGRAM_MAX: usize = 65_507;
/// The longest frame.
pub(super) const FRAME_MAX: usize = DATAGRAM_MAX - DATA_HEADER - TAG;
/// The longest content of a datagram that passes any link.
pub(super) const PIECE_MAX: usize = node_base::mtu::DATAGRAM_BYTES - DATA_HEADER - TAG;
/// Nonces count from here, because release 0.5 cuts long frames into pieces only for a peer whose
/// nonces are that high.
const FIRST_NONCE: u64 = 1 << 62;
/// A datagram is read unless at least so many later ones have overtaken it.
pub(super) const WINDOW: usize = 1024;

/// The name of a session: the beginning of the balancer's ephemeral key.
pub(super) type Id = [u8; ID];

pub(super) fn id_of(datagram: &[u8]) -> Option<Id> {
    datagram.get(1..)?.first_chunk().copied()
}

fn handshake(key: &SigningKey, is_initiator: bool) -> Result<HandshakeState, Error> {
    let psk = node_base::keyring::derive(key, PURPOSE);
    let builder = Builder::with_resolver(PROTOCOL.parse()?, Box::new(Ring));
    let builder = builder.prologue(PURPOSE)?.psk(0, &psk)?;
    if is_initiator { builder.build_initiator() } else { builder.build_responder() }
}

/// A handshake of which only the hello is written or read.
pub(super) struct Half {
    state: Box<HandshakeState>,
    pub(super) key: SigningKey,
    pub(super) hello: Bytes,
}

impl Half {
    pub(super) fn begin(key: SigningKey) -> Option<Self> {
        let (mut state, mut hello) = (handshake(&key, true).ok()?, vec![HELLO; 1 + HANDSHAKE]);
        state.write_message(&[], &mut hello[1..]).ok()?;
        Some(Self { state: Box::new(state), key, hello: hello.into() })
    }

    /// `None` unless the hello was made with `key`. Finding that out costs only hashes.
    pub(super) fn hear(key: SigningKey, hello: &Bytes) -> Option<Self> {
        let message = hello.get(1..).filter(|message| message.len() == HANDSHAKE)?;
        let mut state = handshake(&key, false).ok()?;
        state.read_message(message, &mut []).ok()?;
        Some(Self { state: Box::new(state), key, hello: hello.clone() })
    }

    /// The engine's session, and the welcome.
    pub(super) fn answer(mut self) -> Option<(Session, Bytes)> {
        let mut message = [0; HANDSHAKE];
        self.state.write_message(&[], &mut message).ok()?;
        let session = self.into_session()?;
        let welcome = [[WELCOME].as_slice(), &session.id, &message].concat();
        Some((session, welcome.into()))
    }

    /// The balancer's session.
    pub(super) fn finish(mut self, welcome: &[u8]) -> Option<Session> {
        let message = welcome.get(1 + ID..).filter(|message| message.len() == HANDSHAKE)?;
        self.state.read_message(message, &mut []).ok()?;
        self.into_session()
    }

    fn into_session(self) -> Option<Session> {
        let (id, state) = (id_of(&self.hello)?, self.state.into_stateless_transport_mode().ok()?);
        Some(Session {
            id,
            key: self.key,
            state,
            joiner: Joiner::default(),
            sent: FIRST_NONCE,
            seen: vec![0; WINDOW].into(),
        })
    }
}

pub(super) struct Session {
    pub(super) id: Id,
    pub(super) key: SigningKey,
    state: StatelessTransportState,
    /// The nonce of the last datagram.
    sent: u64,
    pub(super) joiner: Joiner,
    /// For each remainder by [`WINDOW`], the highest nonce that was read.
    seen: Box<[u64]>,
}

/// Why a datagram gives no frame.
pub(super) enum Unread {
    Replayed,
    Foreign,
}

impl Session {
    /// `None` if the frame is too long.
    pub(super) fn seal(&mut self, frame: &[u8]) -> Option<Bytes> {
        let length = Some(DATA_HEADER + frame.len() + TAG).filter(|it| *it <= DATAGRAM_MAX)?;
        self.sent += 1;
        let mut datagram = vec![DATA; length];
        datagram[1..=ID].copy_from_slice(&self.id);
        datagram[1 + ID..DATA_HEADER].copy_from_slice(&self.sent.to_be_bytes());
        self.state.write_message(self.sent, frame, &mut datagram[DATA_HEADER..]).ok()?;
        Some(datagram.into())
    }

    /// Returns the nonce and the content.
    pub(super) fn open(&mut self, datagram: &[u8]) -> Result<(u64, Bytes), Unread> {
        let parts = datagram.get(1 + ID..).and_then(<[u8]>::split_first_chunk);
        let (nonce, sealed) = parts.ok_or(Unread::Foreign)?;
        let (nonce, mut frame) = (u64::from_be_bytes(*nonce), vec![0; sealed.len()]);
        let length = self.state.read_message(nonce, sealed, &mut frame);
        frame.truncate(length.map_err(|_| Unread::Foreign)?);
        let seen = &mut self.seen[(nonce % WINDOW as u64) as usize];
        if nonce <= *seen {
            return Err(Unread::Replayed);
        }
        *seen = nonce;
        Ok((nonce, frame.into()))
    }
}

/// The primitives of `ring`. `snow` leaves out its X25519, whose keys serve for one exchange only;
/// the pattern NN needs no more.
struct Ring;

impl CryptoResolver for Ring {
    fn resolve_rng(&self) -> Option<Box<dyn Random>> {
        RingResolver.resolve_rng()
    }

    fn resolve_dh(&self, _: &DHChoice) -> Option<Box<dyn Dh>> {
        Some(Box::new(Ephemeral::default()))
    }

    fn resolve_hash(&self, choice: &HashChoice) -> Option<Box<dyn Hash>> {
        RingResolver.resolve_hash(choice)
    }

    fn resolve_cipher(&self, choice: &CipherChoice) -> Option<Box<dyn Cipher>> {
        RingResolver.resolve_cipher(choice)
    }
}

#[derive(Default)]
struct Ephemeral {
    private: Mutex<Option<EphemeralPrivateKey>>,
    public: [u8; 32],
}

impl Dh for Ephemeral {
    fn name(&self) -> &'static str {
        "25519"
    }

    fn pub_len(&self) -> usize {
        32
    }

    fn priv_len(&self) -> usize {
        32
    }

    /// Only static keys are set. One that is stays empty, so its exchange fails.
    fn set(&mut self, _: &[u8]) {}

    fn generate(&mut self, _: &mut dyn Random) -> Result<(), Error> {
        let private = EphemeralPrivateKey::generate(&agreement::X25519, &SystemRandom::new());
        let private = private.map_err(|_| Error::Rng)?;
        self.public.copy_from_slice(private.compute_public_key().map_err(|_| Error::Dh)?.as_ref());
        self.private = Mutex::new(Some(private));
        Ok(())
    }

    fn pubkey(&self) -> &[u8] {
        &self.public
    }

    fn privkey(&self) -> &[u8] {
        &[]
    }

    fn dh(&self, theirs: &[u8], out: &mut [u8]) -> Result<(), Error> {
        let private = self.private.lock().ok().and_then(|mut it| it.take()).ok_or(Error::Dh)?;
        let theirs = UnparsedPublicKey::new(&agreement::X25519, theirs.get(..32).ok_or(Error::Dh)?);
        let keep = |shared: &[u8]| out[..shared.len()].copy_from_slice(shared);
        agreement::agree_ephemeral(private, &theirs, keep).map_err(|_| Error::Dh)
    }
}

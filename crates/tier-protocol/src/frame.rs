//! Frames: how messages travel on a link, and how a stream is cut into them again.
//!
//! Layout: the version (1 byte), the kind (1), the length of the body (4, big-endian), the body.
//! The version comes first, so that a later one may change all that follows. Kinds of the two
//! sorts of link differ, so that a link to the wrong port is refused at its first message.
//!
//! A frame's body is copied once on its way out (into the send buffer) and once on its way in
//! (into an allocation of its own, so that a stored record pins nothing but itself).

use std::collections::VecDeque;
use std::fmt;
use std::marker::PhantomData;

use bytes::{BufMut, Bytes, BytesMut};
use vocab::{EngineId, PartitionId, ReplicaId, SiteId, ViewNumber};
use wire::{
    DecodeError, Form, List, Message, Needed, Numbers, Parts, Plain, Reader, Value, Variants,
    Writer, message,
};

use crate::census::Load;
use crate::command::Command;
use crate::partition::{GateBound, SiteInput};
use crate::peer::PeerMessage;
use crate::reply::Reply;
use crate::site::{EngineMessage, GateMessage, SiteMessage};
use crate::view::{PartitionView, Seat};

/// The first byte of every frame.
pub const FRAME_VERSION: u8 = 1;
/// Characters of the name in `TierFrame::Hello`, in bytes.
pub const NAME_BYTES_MAX: usize = 255;

const HEADER: usize = 6;
/// A body up to this length is allocated in one piece; a longer one as its bytes arrive.
const AT_ONCE_MAX: usize = 64 * 1024;

message! {
    /// A message on a link of a site's state tier: between an engine and a state process, either
    /// way, or from one replica to another.
    #[derive(Clone, Debug, PartialEq, Eq)]
    pub enum TierFrame {
        /// First message of a link, from the engine.
        Hello = 1 {
            /// Who speaks.
            role: EngineId = 1,
            /// Its name, for people; at most [`NAME_BYTES_MAX`] long.
            name: String = 2 as Name,
            /// The protocol version that it speaks.
            version: u32 = 3,
            /// The newest dictionary of batches that it reads, and each one before it; 0 for none.
            dictionary: u16 = 5,
            /// The newest schema of records that it reads. Only release 0.5 looks at it.
            schema: u32 = 6,
        },
        /// To a replica.
        Command = 2 {
            /// The partition it is for. Format 1 has this field, but replicas go by the call's key.
            partition: PartitionId = 1,
            /// What is asked.
            command: Command = 2,
            /// The sender's clock in microseconds; 0 if it does not say.
            sent_us: u64 = 9,
        },
        /// From a replica.
        Reply = 3 {
            /// The partition it is from. Format 1 has this field, but engines go by the call's key.
            partition: PartitionId = 1,
            /// What is answered.
            reply: Reply = 3,
            /// The view in which it was said.
            view: ViewNumber = 4,
            /// The sender's clock in microseconds; 0 if it does not say.
            sent_us: u64 = 9,
        },
        /// To the gate.
        Engine(message: EngineMessage = 1 as Parts) = 4,
        /// From the gate.
        Gate(message: GateMessage = 1 as Parts) = 5,
        /// From the state node: who serves a partition.
        View(view: Box<PartitionView> = 1 as Parts) = 6,
        /// First message of a replica: the state node's to an engine, or the dialling one's to
        /// another replica.
        Replica = 7 {
            /// Who speaks.
            replica: ReplicaId = 1,
            /// Its name, for people; at most [`NAME_BYTES_MAX`] long.
            name: String = 2 as Name,
            /// The protocol version that it speaks.
            version: u32 = 3,
            /// The partition that it serves, or waits to serve.
            partition: PartitionId = 4 as Needed,
        },
        /// From the state node: where the site's replicas are reached.
        Seats(seats: Vec<Seat> = 1) = 8,
        /// From one replica to another.
        Peer(message: PeerMessage = 1 as Parts) = 9,
        /// From an engine: a balancer has just said that it routes the calls of these homes to this
        /// site.
        Routed = 10 with 1 {
            /// Other sites.
            homes: Vec<SiteId> = 2 as Numbers,
        },
        /// From an engine: what balancers have just said of the sites, and whether deadlines must
        /// wait.
        Verdict = 10 with 5 {
            /// Sites that a balancer hears, and this site does not.
            heard: Vec<SiteId> = 6 as Numbers,
            /// The sites that are fenced.
            fences: Vec<crate::Fenced> = 7 as List,
            /// This site is fenced or merges: no deadline may fire for a moment.
            holds: bool = 8,
        },
        /// From an engine: what its process carries.
        Load = 10 with 3 {
            /// The numbers.
            load: Load = 4,
        },
        /// Are you there? Answered by `Pong`, by the process and not by the replica in it.
        Ping = 10 {
            /// The sender's clock in microseconds; 0 if it does not say.
            sent_us: u64 = 9,
        },
        /// I am.
        Pong = 11 {
            /// The sender's clock in microseconds; 0 if it does not say.
            sent_us: u64 = 9,
        },
        /// From the gate to a replica of another process.
        ToPartition(message: SiteInput = 1 as Parts) = 12,
        /// From a replica to the gate of another process.
        ToGate = 13 {
            /// The partition that speaks.
            partition: PartitionId = 1,
            /// What it says.
            message: GateBound = 2,
        },
    }
}

/// A message on a link between two sites' gates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SiteFrame(pub SiteMessage);

/// The kind of a [`SiteFrame`], which no [`TierFrame`] has.
const SITE: u8 = 65;

/// A name for people: its end is cut off on its way out, and a longer one refused on its way in.
struct Name;

impl Form<String> for Name {
    fn write(value: &String, number: u32, out: &mut Writer<'_>) {
        let mut end = value.len().min(NAME_BYTES_MAX);
        while !value.is_char_boundary(end) {
            end -= 1;
        }
        if end > 0 {
            out.bytes(number, &value.as_bytes()[..end]);
        }
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<String, DecodeError> {
        let name: String = Plain::read(value, from)?;
        if name.len() > NAME_BYTES_MAX {
            let value = name.len() as u64;
            return Err(DecodeError::OutOfRange { what: "length of a name", value });
        }
        Ok(name)
    }

    fn absent() -> Result<String, DecodeError> {
        Ok(String::new())
    }
}

/// Why a stream cannot be cut into frames any further. The link is to be closed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FrameError {
    /// The peer speaks another version, or another protocol altogether.
    UnknownVersion {
        /// The first byte of the frame.
        version: u8,
    },
    /// Not a message of this sort of link.
    UnknownKind {
        /// The second byte of the frame.
        kind: u8,
    },
    /// The frame claims to be longer than the bound. Nothing was allocated for it.
    TooLong {
        /// What it claims.
        bytes: u64,
        /// The bound.
        bytes_max: usize,
    },
    /// The stream ended inside a frame.
    Truncated,
    /// The body cannot be read.
    Body(DecodeError),
}

impl fmt::Display for FrameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownVersion { version } => {
                write!(f, "the peer speaks frame version {version}, not {FRAME_VERSION}")
            }
            Self::UnknownKind { kind } => {
                write!(f, "the peer sent a frame of kind {kind}, which this link does not know")
            }
            Self::TooLong { bytes, bytes_max } => {
                write!(f, "the peer announced a frame of {bytes} bytes, the bound is {bytes_max}")
            }
            Self::Truncated => f.write_str("the peer closed the link inside a frame"),
            Self::Body(why) => why.fmt(f),
        }
    }
}

impl std::error::Error for FrameError {}

impl From<DecodeError> for FrameError {
    fn from(error: DecodeError) -> Self {
        Self::Body(error)
    }
}

impl TierFrame {
    /// Appends the frame to `out`.
    pub fn encode_into(&self, out: &mut BytesMut) {
        write(self.kind() as u8, out, |out| self.write_variant(0, out));
    }
}

impl SiteFrame {
    /// Appends the frame to `out`.
    pub fn encode_into(&self, out: &mut BytesMut) {
        write(SITE, out, |out| self.0.write(out));
    }
}

fn write(kind: u8, out: &mut BytesMut, body: impl FnOnce(&mut Writer<'_>)) {
    out.put_slice(&[FRAME_VERSION, kind, 0, 0, 0, 0]);
    let start = out.len();
    body(&mut Writer::new(out));
    // No bound of ours lets a body grow to 4 GiB; if one did, every receiver would refuse it.
    let length = u32::try_from(out.len() - start).unwrap_or(u32::MAX);
    out[start - 4..start].copy_from_slice(&length.to_be_bytes());
}

/// What a [`Decoder`] can cut out of a stream: [`TierFrame`] or [`SiteFrame`].
pub trait Frame: Sized + sealed::Sealed {
    /// Reads the body of a frame of `kind`. The sections of a record share its memory.
    ///
    /// # Errors
    /// When the kind is not one of this sort of link, or the body makes no sense.
    fn decode(kind: u8, body: Bytes) -> Result<Self, FrameError>;

    /// Whether `kind` is one of this sort of link.
    fn knows(kind: u8) -> bool;
}

mod sealed {
    #[expect(unnameable_types, reason = "keeps other crates from adding frames")]
    pub trait Sealed {}
    impl Sealed for super::TierFrame {}
    impl Sealed for super::SiteFrame {}
}

impl Frame for TierFrame {
    fn decode(kind: u8, body: Bytes) -> Result<Self, FrameError> {
        if !Self::knows(kind) {
            return Err(FrameError::UnknownKind { kind });
        }
        Ok(Self::read_variant(kind.into(), &Reader::new(&body.into()))?)
    }

    fn knows(kind: u8) -> bool {
        Self::KINDS.contains(&kind.into())
    }
}

impl Frame for SiteFrame {
    fn decode(kind: u8, body: Bytes) -> Result<Self, FrameError> {
        if !Self::knows(kind) {
            return Err(FrameError::UnknownKind { kind });
        }
        Ok(Self(SiteMessage::read_fields(&Reader::new(&body.into()))?))
    }

    fn knows(kind: u8) -> bool {
        kind == SITE
    }
}

/// Cuts a stream into frames. After an error it says that error for ever and keeps nothing.
#[derive(Debug)]
pub struct Decoder<F> {
    frame_bytes_max: usize,
    /// The part of a frame's header that has come; complete once a body is being gathered.
    header: [u8; HEADER],
    header_len: usize,
    body: BytesMut,
    /// Whole frames that nobody has asked for yet: no more than one `push` brings, and the rest
    /// of one.
    whole: VecDeque<(u8, Bytes)>,
    failed: Option<FrameError>,
    frames: PhantomData<fn() -> F>,
}

impl<F: Frame> Decoder<F> {
    /// A decoder that refuses bodies longer than `frame_bytes_max`.
    #[must_use]
    pub fn new(frame_bytes_max: usize) -> Self {
        Self {
            frame_bytes_max,
            header: [0; HEADER],
            header_len: 0,
            body: BytesMut::new(),
            whole: VecDeque::new(),
            failed: None,
            frames: PhantomData,
        }
    }

    /// Takes what came from the link. Poll until `None` before the next push.
    pub fn push(&mut self, mut bytes: &[u8]) {
        while self.failed.is_none() && (!bytes.is_empty() || self.body_is_whole()) {
            bytes = self.take_some(bytes);
        }
    }

    /// The next frame, `None` when more bytes are needed.
    ///
    /// # Errors
    /// When the peer does not speak our protocol. Frames that were whole before are given first.
    pub fn poll(&mut self) -> Result<Option<F>, FrameError> {
        if let Some((kind, body)) = self.whole.pop_front() {
            return match F::decode(kind, body) {
                Ok(frame) => Ok(Some(frame)),
                Err(error) => {
                    self.fail(error.clone());
                    self.whole.clear();
                    Err(error)
                }
            };
        }
        self.failed.clone().map_or(Ok(None), Err)
    }

    /// Says whether the stream may end here.
    ///
    /// # Errors
    /// `Truncated` when it ends inside a frame.
    pub fn finish(&self) -> Result<(), FrameError> {
        match &self.failed {
            Some(error) => Err(error.clone()),
            None if self.header_len > 0 => Err(FrameError::Truncated),
            None => Ok(()),
        }
    }

    /// Memory that the decoder holds for frames that have not been polled.
    #[must_use]
    pub fn held_bytes(&self) -> usize {
        self.body.capacity() + self.whole.iter().map(|(_, body)| body.len()).sum::<usize>()
    }

    fn take_some<'a>(&mut self, bytes: &'a [u8]) -> &'a [u8] {
        if self.header_len < HEADER {
            let (taken, rest) = bytes.split_at(bytes.len().min(HEADER - self.header_len));
            self.header[self.header_len..][..taken.len()].copy_from_slice(taken);
            self.header_len += taken.len();
            self.check_header();
            return rest;
        }
        let missing = self.body_length() - self.body.len();
        let (taken, rest) = bytes.split_at(bytes.len().min(missing));
        if self.body.is_empty() {
            self.body.reserve(missing.min(AT_ONCE_MAX));
        }
        self.body.extend_from_slice(taken);
        if self.body_is_whole() {
            let body = std::mem::take(&mut self.body).freeze();
            self.whole.push_back((self.header[1], body));
            self.header_len = 0;
        }
        rest
    }

    /// Refuses a header as soon as a byte of it is wrong: a peer that waits for us to speak first
    /// would keep a link open for ever with one.
    fn check_header(&mut self) {
        let [version, kind, ..] = self.header;
        if self.header_len >= 1 && version != FRAME_VERSION {
            self.fail(FrameError::UnknownVersion { version });
        } else if self.header_len >= 2 && !F::knows(kind) {
            self.fail(FrameError::UnknownKind { kind });
        } else if self.header_len == HEADER && self.body_length() > self.frame_bytes_max {
            let (bytes, bytes_max) = (self.body_length() as u64, self.frame_bytes_max);
            self.fail(FrameError::TooLong { bytes, bytes_max });
        }
    }

    fn fail(&mut self, error: FrameError) {
        self.failed = Some(error);
        self.body = BytesMut::new();
    }

    fn body_length(&self) -> usize {
        let [_, _, a, b, c, d] = self.header;
        usize::try_from(u32::from_be_bytes([a, b, c, d])).unwrap_or(usize::MAX)
    }

    fn body_is_whole(&self) -> bool {
        self.header_len == HEADER && self.body.len() == self.body_length()
    }
}

#[cfg(test)]
mod tests;

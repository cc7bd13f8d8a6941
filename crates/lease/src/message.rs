//! The request that a site sends to the other two voters, and their reply.

use std::ops::{Index, IndexMut};

use vocab::Instant;
use wire::{DecodeError, Form, Number, Plain, Reader, Value, Writer, choice, message};

/// One of the two sites that back each other up.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Site {
    /// The site with the lower number.
    First,
    /// The site with the higher number.
    Second,
}

impl Site {
    /// Both sites, in the order of the arrays that have an element for each.
    pub const BOTH: [Self; 2] = [Self::First, Self::Second];

    /// The site that is not this one.
    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

impl<T> Index<Site> for [T; 2] {
    type Output = T;

    fn index(&self, site: Site) -> &T {
        &self[site as usize]
    }
}

impl<T> IndexMut<Site> for [T; 2] {
    fn index_mut(&mut self, site: Site) -> &mut T {
        &mut self[site as usize]
    }
}

/// One of the two voters that a site asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Voter {
    /// The other site.
    Peer,
    /// The witness.
    Witness,
}

/// How often the calls of a home site have changed their owner.
///
/// The home owns them in even epochs, and the other site in odd ones. Two sites can therefore never
/// claim the same epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The site that owns the calls of `home` in this epoch.
    #[must_use]
    pub fn owner(self, home: Site) -> Site {
        if self.0.is_multiple_of(2) { home } else { home.other() }
    }

    pub(crate) fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

/// A time on the clock of one process. Only that process compares it with the present time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Tells the process from the earlier ones of the same voter.
    pub incarnation: u64,
    /// The reading of the process's monotonic clock.
    pub at: Instant,
}

/// What a site tells the witness about the other site.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PeerState {
    /// Nothing is to be recorded.
    Present,
    /// The other site is silent, and the witness is asked to record that.
    Silent,
    /// The absence is recorded, and the sender acts without a lease.
    Absent,
    /// The other site has caught up, and the witness is asked to clear the record.
    Returned,
}

/// A site asks a voter for its votes. The arrays have an element for each home site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Request {
    /// The site that asks.
    pub from: Site,
    /// When the request was sent. A lease counts from this time.
    pub sent: Stamp,
    /// The stamp of the voter's newest reply. It proves that the site still hears that voter.
    pub echo: Option<Stamp>,
    /// The newest epochs that the site knows.
    pub epochs: [Epoch; 2],
    /// The epochs for which the site wants a lease.
    pub claims: [Option<Epoch>; 2],
    /// What the witness is to record about the other site.
    pub peer: PeerState,
}

/// A voter's answer to one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The stamp of the request.
    pub request: Stamp,
    /// When the reply was sent.
    pub sent: Stamp,
    /// The newest epochs that the voter knows.
    pub epochs: [Epoch; 2],
    /// The claims that the voter has granted.
    pub grants: [Option<Epoch>; 2],
    /// The witness has the other site on record as absent.
    pub is_peer_absent: bool,
    /// The witness hears the other site.
    pub is_peer_heard: bool,
    /// The site that answers has not heard the witness for the time of a takeover.
    pub misses_witness: bool,
}

/// What one voter sends to another one. It may be lost, late or repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Message {
    /// A site asks a voter.
    Request {
        /// Who is asked.
        voter: Voter,
        /// The site's claims and epochs.
        request: Request,
    },
    /// A voter answers.
    Reply {
        /// The site that has asked.
        to: Site,
        /// Who answers.
        voter: Voter,
        /// The answer.
        reply: Reply,
    },
}

impl Message {
    /// The site to which the message goes; `None` for the witness.
    #[must_use]
    pub fn receiver(&self) -> Option<Site> {
        match *self {
            Self::Request { voter: Voter::Witness, .. } => None,
            Self::Request { voter: Voter::Peer, request } => Some(request.from.other()),
            Self::Reply { to, .. } => Some(to),
        }
    }

    /// Whether this message belongs to the same exchange as `other`, and is no older. Only the
    /// newest message of an exchange is worth sending.
    #[must_use]
    pub fn replaces(&self, other: &Self) -> bool {
        let exchange = |message: &Self| match *message {
            Self::Request { voter, request } => (true, voter, request.sent),
            Self::Reply { voter, reply, .. } => (false, voter, reply.request),
        };
        let (is_request, voter, asked) = exchange(self);
        let (other_is_request, other_voter, other_asked) = exchange(other);
        (is_request, voter, asked.incarnation)
            == (other_is_request, other_voter, other_asked.incarnation)
            && asked.at >= other_asked.at
    }
}

choice! { impl Site { First = 0, Second = 1 } }
choice! { impl Voter { Peer = 0, Witness = 1 } }
choice! { impl PeerState { Present = 0, Silent = 1, Absent = 2, Returned = 3 } }

message! {
    impl struct Stamp {
        incarnation: u64 = 1,
        at: Instant = 2 as Reading,
    }
}

message! {
    impl struct Request {
        from: Site = 1,
        sent: Stamp = 2,
        echo: Option<Stamp> = 3,
        epochs: [Epoch; 2] = 4 as BySite,
        claims: [Option<Epoch>; 2] = 5 as BySite,
        peer: PeerState = 6,
    }
}

message! {
    impl struct Reply {
        request: Stamp = 1,
        sent: Stamp = 2,
        epochs: [Epoch; 2] = 3 as BySite,
        grants: [Option<Epoch>; 2] = 4 as BySite,
        is_peer_absent: bool = 5,
        is_peer_heard: bool = 6,
        misses_witness: bool = 7,
    }
}

message! {
    impl enum Message {
        Request = 1 { voter: Voter = 2, request: Request = 3 },
        Reply = 2 { to: Site = 2, voter: Voter = 3, reply: Reply = 4 }
    }
}

impl Number for Epoch {
    fn number(&self) -> u64 {
        self.0
    }

    fn of(number: u64) -> Result<Self, DecodeError> {
        Ok(Self(number))
    }
}

/// A time is sent as its clock read it, because only that clock's process compares it.
struct Reading;

impl Form<Instant> for Reading {
    fn write(value: &Instant, number: u32, out: &mut Writer<'_>) {
        out.number(number, value.0);
    }

    fn read(value: Value<'_>, _from: &Reader<'_>) -> Result<Instant, DecodeError> {
        value.number().map(Instant)
    }

    fn absent() -> Result<Instant, DecodeError> {
        Ok(Instant(0))
    }
}

/// An array with an element for each site is sent as a pair.
struct BySite;

impl<T: Copy + Default> Form<[T; 2]> for BySite
where
    Plain: Form<T>,
{
    fn write(value: &[T; 2], number: u32, out: &mut Writer<'_>) {
        out.message(number, |out| wire::Message::write(&<(T, T)>::from(*value), out));
    }

    fn read(value: Value<'_>, from: &Reader<'_>) -> Result<[T; 2], DecodeError> {
        <(T, T) as wire::Message>::read_fields(&from.within(value)?).map(Into::into)
    }

    fn absent() -> Result<[T; 2], DecodeError> {
        Ok(Default::default())
    }
}

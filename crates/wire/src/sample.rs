//! Arbitrary values of messages, for property tests. [`message!`](crate::message!) implements this
//! for each message, in test builds only.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::time::Duration;

use bytes::Bytes;
use vocab::{
    CallKey, EngineId, Epoch, Label, LockToken, PartitionId, ReplicaId, SLOTS, SiteId, Slot, Stamp,
    Version, ViewNumber,
};

/// What samples are made of: bytes, and zeroes behind them. Fewer bytes give a simpler sample.
#[derive(Debug)]
pub struct Source(std::vec::IntoIter<u8>);

impl Source {
    /// Samples of these bytes.
    #[must_use]
    pub fn new(bytes: Vec<u8>) -> Self {
        Self(bytes.into_iter())
    }

    /// A number below `end`, which is small.
    pub fn below(&mut self, end: usize) -> usize {
        usize::from(u16::from_be_bytes(self.bytes())) % end
    }

    fn bytes<const N: usize>(&mut self) -> [u8; N] {
        std::array::from_fn(|_| self.0.next().unwrap_or_default())
    }
}

/// What can be sampled.
pub trait Sample: Sized {
    /// The value that the next bytes make.
    fn sample(from: &mut Source) -> Self;
}

macro_rules! samples {
    ($($type:ty: |$from:ident| $sample:expr;)*) => {
        $(impl Sample for $type {
            fn sample($from: &mut Source) -> Self {
                $sample
            }
        })*
    };
}

samples! {
    bool: |from| from.below(2) == 1;
    u8: |from| from.bytes::<1>()[0];
    u16: |from| Self::from_be_bytes(from.bytes());
    u32: |from| Self::from_be_bytes(from.bytes());
    u64: |from| Self::from_be_bytes(from.bytes());
    CallKey: |from| Self(from.bytes());
    SiteId: |from| Self(u16::sample(from));
    PartitionId: |from| Self(u16::sample(from));
    EngineId: |from| Self(u64::sample(from));
    ReplicaId: |from| Self(u64::sample(from));
    ViewNumber: |from| Self(u64::sample(from));
    vocab::Transport: |from| Self::ALL[from.below(Self::ALL.len())];
    Label: |from| Self(u64::sample(from));
    Box<[Label]>: |from| few::<Label, _>(from);
    Version: |from| Self(u64::sample(from));
    Slot: |from| Self(u16::sample(from) % SLOTS);
    Epoch: |from| Self { n: u64::sample(from), site: SiteId::sample(from) };
    LockToken: |from| Self { view: ViewNumber::sample(from), counter: u64::sample(from) };
    Stamp: |from| Self {
        epoch: Epoch::sample(from),
        token: LockToken::sample(from),
        version: Version::sample(from),
    };
    Duration: |from| Self::from_nanos(u64::sample(from));
    Bytes: |from| (0..from.below(200)).map(|_| u8::sample(from)).collect();
    String: |from| (0..from.below(20)).map(|_| char::from(b' ' + u8::sample(from) % 95)).collect();
    SocketAddr: |from| {
        let port = u16::sample(from);
        if bool::sample(from) {
            return Self::from((Ipv4Addr::from(from.bytes::<4>()), port));
        }
        let ip = Ipv6Addr::from(from.bytes::<16>());
        Self::V6(SocketAddrV6::new(ip, port, u32::sample(from), u32::sample(from)))
    };
}

impl<A: Sample, B: Sample> Sample for (A, B) {
    fn sample(from: &mut Source) -> Self {
        (A::sample(from), B::sample(from))
    }
}

impl<T: Sample> Sample for Box<T> {
    fn sample(from: &mut Source) -> Self {
        Self::new(T::sample(from))
    }
}

impl<T: Sample> Sample for Option<T> {
    fn sample(from: &mut Source) -> Self {
        bool::sample(from).then(|| T::sample(from))
    }
}

/// As many as a test needs to see several.
fn few<T: Sample, C: FromIterator<T>>(from: &mut Source) -> C {
    (0..from.below(5)).map(|_| T::sample(from)).collect()
}

impl<T: Sample> Sample for Vec<T> {
    fn sample(from: &mut Source) -> Self {
        few(from)
    }
}

impl<T: Sample + Ord> Sample for BTreeSet<T> {
    fn sample(from: &mut Source) -> Self {
        few(from)
    }
}

impl<K: Sample + Ord, V: Sample> Sample for BTreeMap<K, V> {
    fn sample(from: &mut Source) -> Self {
        few(from)
    }
}

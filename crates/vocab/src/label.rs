//! Labels: what calls have in common, so that replicas can count and find them without decoding.

use siphasher::sip::SipHasher24;

/// The bits of a label below its kind.
const HASH_BITS: u32 = 60;

/// What a label names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum LabelKind {
    /// The trunk that a leg leaves by. Its beginnings count for a second, not for a minute.
    Trunk = 0,
    /// The user who made the call.
    User = 1,
    /// The trusted peer that it came from.
    Peer = 2,
    /// The address that it came from.
    Source = 3,
    /// The emergency calls of strangers.
    Emergency = 4,
    /// The tenant whose call it is.
    Tenant = 5,
    /// A user or a tenant who pays for an outside leg, or who has no minutes left.
    Payer = 6,
    /// The user who has subscribed.
    Subscriber = 7,
    /// A relay that carries its sound.
    Relay = 8,
    /// A mixer that has its conference.
    Mixer = 9,
    /// An edge whose own address its peers send to.
    Edge = 10,
    /// The only label of this kind is [`Label::MOVES_FIRST`].
    Precedence = 11,
}

/// A kind in the highest four bits, and the hash of a name. Stored records fix both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Label(pub u64);

impl Label {
    /// Marks an emergency call, which leaves a lost site, edge or relay before all other records.
    pub const MOVES_FIRST: Self = Self((LabelKind::Precedence as u64) << HASH_BITS);

    /// The label of a name: the same in every process of every site.
    #[must_use]
    pub fn new(kind: LabelKind, name: &str) -> Self {
        let hash = SipHasher24::new().hash(name.as_bytes());
        Self((kind as u64) << HASH_BITS | hash >> (u64::BITS - HASH_BITS))
    }

    /// Whether it is of this kind.
    #[must_use]
    pub fn is(self, kind: LabelKind) -> bool {
        self.0 >> HASH_BITS == kind as u64
    }

    /// Whether its calls are counted for a bound. The calls of every other label can be nudged.
    #[must_use]
    pub fn is_counted(self) -> bool {
        self.0 >> HASH_BITS < LabelKind::Relay as u64
    }
}

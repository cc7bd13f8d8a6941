//! Recognises a repeated datagram, so that it goes to another engine than the copy before it.
//!
//! SIP over UDP repeats what was not answered, byte for byte. An engine that answers pings may
//! still be unable to serve one call: its link to the replicas of that call may be broken, or its
//! socket may be full. So the next engine gets the next copy.
//!
//! The table has a fixed size, and a newer datagram takes the place of an older one. A copy that
//! the table has forgotten counts as new and goes where the first one went, which is harmless.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;

/// Datagrams that are remembered at most: those of some seconds, at 20,000 a second. 2 MiB.
const SLOTS_LOG2: u32 = 18;
/// The bits of a slot that count copies; the others are of the datagram's hash.
const COUNT: u64 = 0xff;

/// How often datagrams came.
pub(crate) struct Copies(Box<[u64]>);

impl Copies {
    pub(crate) fn new() -> Self {
        Self(vec![0; 1 << SLOTS_LOG2].into())
    }

    /// Counts a datagram that has just come; the number of its copies that came before.
    pub(crate) fn note(&mut self, datagram: &[u8]) -> usize {
        let (slot, mark) = self.slot(datagram);
        let before = count(*slot, mark);
        *slot = mark | (before + 1).min(COUNT);
        usize::try_from(before).unwrap_or_default()
    }

    /// The same of a datagram that [`Self::note`] has counted, without counting it again.
    pub(crate) fn before(&mut self, datagram: &[u8]) -> usize {
        let (slot, mark) = self.slot(datagram);
        usize::try_from(count(*slot, mark).saturating_sub(1)).unwrap_or_default()
    }

    fn slot(&mut self, datagram: &[u8]) -> (&mut u64, u64) {
        // Constant keys: who finds two datagrams of one hash sends his own to another engine.
        let mut hasher = SipHasher13::new_with_keys(0x7265_686f_6d65_0003, 0x6564_6765_0000_0004);
        // The body is left out, because baresip changes its SDP version with each retransmission.
        hasher.write(edge::scan::head_of(datagram));
        let hash = hasher.finish();
        let index = usize::try_from(hash >> (u64::BITS - SLOTS_LOG2)).unwrap_or_default();
        (&mut self.0[index], hash & !COUNT)
    }
}

impl std::fmt::Debug for Copies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Copies(..)")
    }
}

/// The copies that `slot` counts of the datagram with this mark.
fn count(slot: u64, mark: u64) -> u64 {
    if slot & !COUNT == mark { slot & COUNT } else { 0 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_are_counted_apart() {
        let mut copies = Copies::new();
        assert_eq!([b"one", b"two", b"one", b"one"].map(|it| copies.note(it)), [0, 0, 1, 2]);
        assert_eq!([b"one", b"two", b"six"].map(|it| copies.before(it)), [2, 0, 0]);
        assert_eq!(copies.note(b"one"), 3, "to look is not to count");
    }

    #[test]
    fn a_count_has_an_end() {
        let mut copies = Copies::new();
        let last = (0..1_000).map(|_| copies.note(b"again")).last();
        assert_eq!(last, Some(255));
    }

    #[test]
    fn of_many_datagrams_the_newest_are_remembered() {
        let mut copies = Copies::new();
        let name = |number: u32| number.to_be_bytes();
        assert!((0..1 << 20).filter(|number| copies.note(&name(*number)) > 0).count() < 3);
        let newest = (1 << 20) - 10_000..1 << 20;
        let remembered = newest.filter(|number| copies.note(&name(*number)) > 0).count();
        assert!(remembered > 9_500, "{remembered} of 10000");
    }
}

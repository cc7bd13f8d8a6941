//! The share of new calls that an engine asks its edges to drop, as it cannot even refuse them.

use std::collections::BTreeSet;

use bytes::{Buf, BufMut};

/// The kernel's filter looks at so many digits of a number.
const PREFIX_CHARS: usize = 3;
/// A pong has room for so many beginnings of emergency numbers.
const SPARED_MAX: usize = 128;

/// What the kernel is to drop of the initial INVITEs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shedding {
    per_mille: u16,
    spared: Vec<String>,
}

impl Shedding {
    /// `None` if nothing is to be dropped, or if not all emergency numbers could be spared.
    #[must_use]
    pub fn new(share: f64, emergency: &[String]) -> Option<Self> {
        let per_mille = (share * 1e3).round() as u16;
        let prefix = |number: &String| number.chars().take(PREFIX_CHARS).collect();
        let spared: BTreeSet<String> = emergency.iter().map(prefix).collect();
        if per_mille == 0 || spared.len() > SPARED_MAX {
            return None;
        }
        Some(Self { per_mille, spared: spared.into_iter().collect() })
    }

    /// The share to drop, from 0 to 1.
    #[must_use]
    pub fn share(&self) -> f64 {
        f64::from(self.per_mille) / 1e3
    }

    /// No call is dropped whose number begins with one of these.
    #[must_use]
    pub fn spared(&self) -> &[String] {
        &self.spared
    }

    /// What two engines both want dropped.
    pub(crate) fn common(&self, other: &Self) -> Option<Self> {
        Self::new(self.share().min(other.share()), &[self.spared(), other.spared()].concat())
    }

    /// ```text
    /// per mille (2)|count|length and text of each prefix
    /// ```
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u16(self.per_mille);
        out.put_u8(u8::try_from(self.spared.len()).expect("the prefixes are bounded"));
        for prefix in &self.spared {
            out.put_u8(u8::try_from(prefix.len()).expect("a prefix is short"));
            out.put_slice(prefix.as_bytes());
        }
    }

    pub(crate) fn read(from: &mut &[u8]) -> Option<Self> {
        let per_mille = from.try_get_u16().ok()?;
        let mut spared = Vec::new();
        for _ in 0..from.try_get_u8().ok()? {
            let length = usize::from(from.try_get_u8().ok()?);
            spared.push(str::from_utf8(from.get(..length)?).ok()?.to_owned());
            from.advance(length);
        }
        Self::new(f64::from(per_mille) / 1e3, &spared)
    }
}

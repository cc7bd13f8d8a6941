//! The contacts of one user, as a call keeps them: an attribute for each, and a timer of the same
//! name that ends it. What else is known of a contact is in the [`servlet::Phone`] of that timer,
//! which a stored contact may lack.

use std::cmp::Reverse;
use std::sync::LazyLock;
use std::time::Duration;

use servlet::Cx;
use sip_message::{Bytes, NameAddr, Uri};

use super::CONTACTS_MAX;

/// The slot of a new binding, until there is room for it.
pub(super) const NO_SLOT: usize = usize::MAX;

/// Where a user is reached, for a while.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Binding {
    /// Its name among the user's bindings.
    pub(super) slot: usize,
    pub(super) uri: Uri,
    /// Preference in thousandths, if one was given.
    pub(super) q: Option<u16>,
    /// Call-ID and CSeq of the REGISTER that made it, or changed it last.
    pub(super) call_id: Bytes,
    pub(super) cseq: u32,
    pub(super) left: Duration,
    /// Empty if the phone names none.
    pub(super) instance: Bytes,
    /// 0 if the present REGISTER names it; the longer ago one did, the higher.
    pub(super) age: usize,
    pub(super) is_silent: bool,
}

impl Binding {
    /// Whether a REGISTER with these may change it: another client's, or a later one of the same.
    pub(super) fn yields_to(&self, call_id: &Bytes, cseq: u32) -> bool {
        self.call_id != *call_id || self.cseq < cseq
    }

    /// Its address, with its preference if it has one.
    pub(super) fn contact(&self) -> NameAddr {
        let mut contact = NameAddr::new(self.uri.clone());
        if let Some(q) = self.q {
            let text = format!("{}.{:03}", q / 1000, q % 1000);
            let text = text.trim_end_matches('0').trim_end_matches('.');
            contact.params.set("q", Some(text));
        }
        contact
    }

    /// Whole seconds; the last one counts until it is over.
    pub(super) fn seconds_left(&self) -> u64 {
        self.left.as_secs() + u64::from(self.left.subsec_nanos() > 0)
    }

    /// The higher it is, the less likely the phone is still there.
    pub(super) fn staleness(&self) -> impl Ord + use<> {
        let unknown_age = (self.age == usize::MAX).then_some(Reverse(self.left));
        (self.is_silent, self.age, unknown_age)
    }

    fn rank(&self) -> u16 {
        // RFC 3261 §20.10 gives none to a Contact without `q`; the highest is what clients expect.
        self.q.unwrap_or(1000)
    }

    /// Preference, CSeq, Call-ID and URI, a line each: none of them can hold a line's end.
    fn written(&self) -> Bytes {
        let q = self.q.map(|q| q.to_string()).unwrap_or_default();
        let cseq = self.cseq.to_string();
        [q.as_bytes(), cseq.as_bytes(), &self.call_id, self.uri.as_bytes()].join(&b'\n').into()
    }

    fn read(slot: usize, value: &Bytes, left: Duration) -> Option<Self> {
        let mut lines = value.splitn(4, |byte| *byte == b'\n');
        let mut number = || std::str::from_utf8(lines.next()?).ok();
        let q = number()?.parse().ok();
        let cseq = number()?.parse().ok()?;
        let call_id = value.slice_ref(lines.next()?);
        let uri = Uri::parse(&value.slice_ref(lines.next()?)).ok()?;
        let (instance, age) = (Bytes::new(), usize::MAX);
        Some(Self { slot, uri, q, call_id, cseq, left, instance, age, is_silent: false })
    }
}

/// The name of a slot's attribute and timer.
pub(super) fn name(slot: usize) -> &'static str {
    static NAMES: LazyLock<[String; CONTACTS_MAX]> =
        LazyLock::new(|| std::array::from_fn(|slot| format!("binding-{slot}")));
    &NAMES[slot]
}

/// The bindings of the call, in the order of [`sort`].
pub(super) fn all(cx: &Cx<'_>) -> Vec<Binding> {
    let slots = (0..CONTACTS_MAX).filter_map(|slot| {
        let name = name(slot);
        let left = cx.timer(name).filter(|left| !left.is_zero())?;
        let mut binding = Binding::read(slot, cx.attribute(name)?, left)?;
        // In a stored record, the slot may since have gone to another contact.
        let mut phones = (1..).zip(cx.phones());
        let its = phones.find(|(_, it)| it.timer == name && it.contact == binding.uri.as_bytes());
        if let Some((age, phone)) = its {
            binding.instance = phone.instance.clone();
            (binding.age, binding.is_silent) = (age, phone.is_silent);
        }
        Some(binding)
    });
    let mut bindings: Vec<Binding> = slots.collect();
    sort(&mut bindings);
    bindings
}

/// The preferred ones first, and among equals the one that registered last.
pub(super) fn sort(bindings: &mut [Binding]) {
    bindings.sort_by_key(|binding| (Reverse(binding.rank()), binding.staleness()));
}

/// Gives each new binding the lowest free slot; `false` when there are too few.
pub(super) fn give_slots(bindings: &mut [Binding]) -> bool {
    while let Some(new) = bindings.iter().position(|binding| binding.slot == NO_SLOT) {
        let free = (0..CONTACTS_MAX).find(|slot| bindings.iter().all(|it| it.slot != *slot));
        let Some(free) = free else { return false };
        bindings[new].slot = free;
    }
    true
}

/// Puts `after` in the place of `before`; `false` and nothing changed when the call has no room.
pub(super) fn keep(cx: &mut Cx<'_>, before: &[Binding], after: &[Binding]) -> bool {
    let put = |cx: &mut Cx<'_>, old: &[Binding], new: &[Binding]| {
        let gone = old.iter().filter(|binding| !new.contains(binding));
        for binding in gone {
            cx.remove_attribute(name(binding.slot));
            cx.cancel_timer(name(binding.slot));
        }
        // An untouched one keeps its timer: it is not set anew.
        new.iter().filter(|binding| !old.contains(binding)).all(|binding| {
            let name = name(binding.slot);
            cx.set_attribute(name, binding.written()) && cx.set_timer(name, binding.left)
        })
    };
    let fits = put(cx, before, after);
    if !fits {
        // What was there before has room once the rest is gone.
        put(cx, after, before);
    }
    fits
}

/// `qvalue` of RFC 3261 §25.1 in thousandths: `0` to `1`, three decimals at most.
pub(super) fn thousandths(value: &Bytes) -> Option<u16> {
    let text = std::str::from_utf8(value).ok()?;
    let (whole, decimals) = text.split_once('.').unwrap_or((text, ""));
    let is_digits = decimals.len() <= 3 && decimals.bytes().all(|byte| byte.is_ascii_digit());
    let whole: u16 = whole.parse().ok().filter(|whole| *whole <= 1 && is_digits)?;
    let decimals: u16 = format!("{decimals:0<3}").parse().ok()?;
    Some(whole * 1000 + decimals).filter(|q| *q <= 1000)
}

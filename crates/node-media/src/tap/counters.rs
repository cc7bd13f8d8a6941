//! What the tap counts. A process has at most one tap, and shows these beside its other counters.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};

static IS_SHOWN: AtomicBool = AtomicBool::new(false);

pub(super) struct Counter(AtomicU64);

impl Counter {
    pub(super) fn count(&self) {
        self.0.fetch_add(1, Relaxed);
    }
}

macro_rules! counters {
    ($($name:ident),*) => {
        $(pub(super) static $name: Counter = Counter(AtomicU64::new(0));)*
        static ALL: &[(&str, &Counter)] = &[$((stringify!($name), &$name)),*];
    };
}

counters! {
    STRANGERS, ORDERS_DROPPED, KEYS, KEYS_DROPPED, PARTIES_BEGUN, PARTIES_ENDED, PARTIES_REFUSED,
    SOUND_DROPPED, RECORDINGS_STORED, RECORDINGS_REFUSED, RECORDINGS_CUT, RECORDINGS_ABANDONED,
    COPIES_BROKEN, COPIES_GIVEN_UP, SPEECH_DROPPED, MESSAGES_UNREAD, MIXERS_LOST,
    SEATS_TAKEN, SEATS_LOST,
    PROMPTS_PLAYED, PROMPTS_LOADED, PIECES_DELAYED
}

pub(super) fn show() {
    IS_SHOWN.store(true, Relaxed);
}

/// All counters by their names; none in a process without a tap.
pub fn all() -> BTreeMap<String, u64> {
    ALL.iter()
        .filter(|_| IS_SHOWN.load(Relaxed))
        .map(|(name, counter)| (format!("tap_{}", name.to_lowercase()), counter.0.load(Relaxed)))
        .collect()
}

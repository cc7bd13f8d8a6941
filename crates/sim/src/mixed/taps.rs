//! The tap of each relay, which dies with it, and the storage in which taps keep the pieces of
//! recordings. [`host::pieces`] makes the decisions.
//!
//! Deliberately absent: samples, pauses, and faults of the storage. A frame is the time at which it
//! was spoken.

use std::collections::BTreeMap;
use std::time::Duration;

use call::media::order::{Done, Order};
use host::pieces::{self, BYTES_PER_MS, HEADER_BYTES, MS_MAX, PIECE_MS, Plan, Sizes};

pub(super) const FRAME_MS: usize = 100;
const FRAME_BYTES: usize = FRAME_MS * BYTES_PER_MS;

type Frames = Vec<Duration>;
/// A relay, and which of its lives.
pub(super) type Tap = (usize, usize);

#[derive(Debug)]
struct Take {
    number: u16,
    name: String,
    instance: u64,
    /// The seat whose phone the tap hears.
    seat: String,
    frames: Frames,
    stored_at: Duration,
}

impl Take {
    fn store(&mut self, now: Duration, stored: &mut BTreeMap<String, Frames>) {
        self.stored_at = now;
        for (number, piece) in self.frames.chunks(PIECE_MS / FRAME_MS).enumerate() {
            stored.insert(pieces::name_of_piece(&self.name, number), piece.to_vec());
        }
    }
}

/// Each map is by the key of a recording.
#[derive(Debug, Default)]
pub(super) struct Taps {
    takes: BTreeMap<(String, Tap), Take>,
    instances: u64,
    pub(super) pieces: BTreeMap<String, BTreeMap<String, Frames>>,
    pub(super) files: BTreeMap<String, Frames>,
}

impl Taps {
    /// Begins a take, or lets one go on at another seat.
    pub(super) fn record(
        &mut self,
        now: Duration,
        tap: Tap,
        order: &Order,
        key: &str,
        seat: String,
    ) -> Done {
        let number = order.verb.as_ref().map_or(0, |verb| verb.takes);
        let known = self.takes.remove(&(key.into(), tap));
        let take = match known.filter(|take| pieces::goes_on(take.number, number)) {
            Some(take) => Take { seat, ..take },
            None => {
                self.instances += 1;
                let name = pieces::name_of_take(number, now.as_millis() as u64);
                Take {
                    number,
                    name,
                    instance: self.instances,
                    seat,
                    frames: Vec::new(),
                    stored_at: now,
                }
            }
        };
        let done = Done { instance: take.instance, ..Done::default() };
        self.takes.insert((key.into(), tap), take);
        done
    }

    /// Whether a tap records at this seat.
    pub(super) fn records(&self, seat: &str) -> bool {
        self.takes.values().any(|take| take.seat == seat)
    }

    /// A frame arrives at a seat of a living relay.
    #[cfg_attr(not(test), expect(dead_code, reason = "only the phones of tests speak"))]
    pub(super) fn hear(&mut self, now: Duration, seat: &str) {
        for ((key, _), take) in self.takes.iter_mut().filter(|(_, take)| take.seat == seat) {
            take.frames.push(now);
            if now - take.stored_at >= pieces::STORE_EVERY {
                take.store(now, self.pieces.entry(key.clone()).or_default());
            }
        }
    }

    /// Joins the pieces, at a tap or else at an engine.
    pub(super) fn keep(&mut self, now: Duration, tap: Option<Tap>, key: &str) -> Done {
        let mut stored = self.pieces.remove(key).unwrap_or_default();
        let mut done = Done { has_ended: true, ..Done::default() };
        if let Some(mut take) = tap.and_then(|tap| self.takes.remove(&(key.into(), tap))) {
            take.store(now, &mut stored);
            done = Done { instance: take.instance, ..Done::default() };
        }
        let size_of = |piece: &Frames| HEADER_BYTES + piece.len() * FRAME_BYTES;
        let sizes: Sizes = stored.iter().map(|(name, it)| (name.clone(), size_of(it))).collect();
        if !pieces::lacks_beginning(&sizes) || !self.files.contains_key(key) {
            let mut file = Frames::new();
            for stretch in Plan::new(sizes, 1, MS_MAX).stretches {
                file.extend(&stored[&stretch.name][..stretch.audible / FRAME_BYTES]);
            }
            self.files.insert(key.into(), file);
        }
        Done { ms: (self.files[key].len() * FRAME_MS) as u64, ..done }
    }
}

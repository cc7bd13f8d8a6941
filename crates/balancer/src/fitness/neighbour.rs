//! What has arrived from one other member: its newest report, and the loss on each path.

use std::net::SocketAddr;
use std::time::Duration;

use vocab::Instant;

use super::beacon::{Hearing, Reception, Report, Stamp};
use super::line::LOSSY_PERCENT;
use super::{Member, Path};

/// A gap on a path that was clean is an outage, and counts as no more than so many lost beacons.
const FIRST_GAP_MAX: u64 = 5;
/// A gap that follows other losses within this many beacons counts for up to half as many.
const RELAPSE_WITHIN: u32 = 20;
/// So many separate gaps among the last 32 beacons are a heavy loss, which needs no longer proof.
const HEAVY_GAPS_MIN: u32 = 5;
/// The clocks of two hosts drift apart by less than this share of the time.
const DRIFT_DIVISOR: u32 = 1_000;

#[derive(Debug)]
pub(super) struct Neighbour {
    pub(super) report: Option<Report>,
    pub(super) echo: Option<Stamp>,
    /// Where public beacons go. A witness may be behind NAT, and is answered where it sends from.
    pub(super) public_address: SocketAddr,
    /// The newest stamp that is proven to be fresh, and when it came.
    clock: Option<(Stamp, Instant)>,
    is_witness: bool,
    public: Arrivals,
    private: Arrivals,
}

/// The beacons that came on one path.
#[derive(Debug, Default)]
pub(super) struct Arrivals {
    at: Option<Instant>,
    incarnation: u64,
    number: u64,
    /// A bit for each of the last beacons, the newest lowest. It is set for one that is missing.
    lost: u128,
}

impl Neighbour {
    pub(super) fn new(member: &Member) -> Self {
        Self {
            report: None,
            echo: None,
            clock: None,
            public_address: member.public,
            is_witness: member.edge.is_none(),
            public: Arrivals::default(),
            private: Arrivals::default(),
        }
    }

    pub(super) fn note_stamp(&mut self, stamp: Stamp) {
        if self
            .echo
            .is_none_or(|echo| echo.incarnation != stamp.incarnation || echo.nanos < stamp.nanos)
        {
            self.echo = Some(stamp);
        }
    }

    pub(super) fn note_clock(&mut self, now: Instant, fresh: Stamp) {
        self.clock = Some((fresh, now));
    }

    /// Whether a stamp keeps pace with the member's clock. A member that hears nobody has nothing
    /// to echo, so this is the only proof that its beacon is no replay.
    pub(super) fn is_recent(&self, now: Instant, stamp: Stamp, delay_max: Duration) -> bool {
        let Some((known, at)) = self.clock else { return false };
        let passed = Instant(stamp.nanos).since(Instant(known.nanos));
        known.incarnation == stamp.incarnation
            && now.since(at) < passed + passed / DRIFT_DIVISOR + delay_max
    }

    /// Takes a report that came from its author.
    pub(super) fn note_beacon(
        &mut self,
        now: Instant,
        path: Path,
        from: SocketAddr,
        report: Report,
    ) {
        let is_new = match path {
            Path::Public => self.public.note(now, report.incarnation, report.number),
            Path::Private => self.private.note(now, report.incarnation, report.number),
        };
        if is_new && path == Path::Public && self.is_witness {
            self.public_address = from;
        }
        self.note_report(report);
    }

    /// Keeps the newer report. Incarnations have no order, as a clock may have been set back.
    pub(super) fn note_report(&mut self, report: Report) {
        let is_newer = match &self.report {
            Some(known) if known.incarnation == report.incarnation => known.number < report.number,
            Some(known) => known.at < report.at,
            None => true,
        };
        if is_newer {
            self.report = Some(report);
        }
    }

    pub(super) fn hearing(&self) -> Hearing {
        Hearing { public: self.public.reception(), private: self.private.reception() }
    }
}

impl Arrivals {
    /// Returns whether the beacon is newer than all before it.
    pub(super) fn note(&mut self, now: Instant, incarnation: u64, number: u64) -> bool {
        if self.at.is_some() && self.incarnation == incarnation {
            let Some(missing) = number.checked_sub(self.number + 1) else { return false };
            let is_relapse = self.lost.trailing_zeros() < RELAPSE_WITHIN;
            let most = if is_relapse { u64::from(RELAPSE_WITHIN / 2) } else { FIRST_GAP_MAX };
            let counted = missing.min(most);
            self.lost = (self.lost << counted) | ((1 << counted) - 1);
            self.lost <<= 1;
        }
        self.at = Some(now);
        self.incarnation = incarnation;
        self.number = number;
        true
    }

    pub(super) fn reception(&self) -> Reception {
        let mut percent = self.lost.count_ones() * 100 / u128::BITS;
        let recent = self.lost as u32;
        let gap_ends = recent & !(recent << 1);
        if gap_ends.count_ones() >= HEAVY_GAPS_MIN {
            percent = percent.max(LOSSY_PERCENT.into());
        }
        Reception { at: self.at, loss_percent: percent as u8 }
    }
}

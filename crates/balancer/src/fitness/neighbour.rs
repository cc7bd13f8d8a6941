//! What has arrived from one other member: its newest report, and the loss on each path.

use std::net::SocketAddr;

use vocab::Instant;

use super::beacon::{Hearing, Reception, Report, Stamp};
use super::{Member, Path};

/// More beacons missing in a row are an outage, and do not count as packet loss.
const BURST_MAX: u64 = 4;

#[derive(Debug)]
pub(super) struct Neighbour {
    pub(super) report: Option<Report>,
    pub(super) echo: Option<Stamp>,
    /// Where public beacons go. A witness may be behind NAT, and is answered where it sends from.
    pub(super) public_address: SocketAddr,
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
            if missing <= BURST_MAX {
                self.lost = (self.lost << missing) | ((1 << missing) - 1);
            }
            self.lost <<= 1;
        }
        self.at = Some(now);
        self.incarnation = incarnation;
        self.number = number;
        true
    }

    pub(super) fn reception(&self) -> Reception {
        Reception { at: self.at, loss_percent: (self.lost.count_ones() * 100 / u128::BITS) as u8 }
    }
}

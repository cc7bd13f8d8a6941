//! A site's file of lasting records. A write that is under way when its process dies is lost.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::time::Duration;

use replica::disk::Holder;
use replica::{DiskAsk, DiskMessage, Saved};
use vocab::CallKey;

use super::layout::Place;
use super::net::{Mail, Net};

pub(super) const TAKES: Duration = Duration::from_millis(15);
pub(super) const RECORDS_SAVED: &str = "lasting records that were saved";
/// Pages are short, so that a few records are read in several steps.
const PAGE: usize = 3;

#[derive(Clone, Default)]
pub(super) struct Disk {
    rows: BTreeMap<CallKey, (Duration, Saved)>,
    holders: Vec<Holder>,
    writing: Option<(Duration, DiskAsk)>,
}

impl Disk {
    pub(super) fn ask(&mut self, net: &mut Net, site: usize, request: DiskAsk) {
        if let DiskAsk::Write { rows, .. } = &request {
            rows.iter().for_each(|_| net.report.count(RECORDS_SAVED));
        }
        let answer = self.answer(net.now, request);
        net.give(TAKES, Place::Site(site), Mail::Host(Box::new(host::Input::Disk(answer))));
    }

    /// Begins to carry a request out. The answer is due after [`TAKES`].
    pub(super) fn answer(&mut self, now: Duration, request: DiskAsk) -> DiskMessage {
        self.end_write(now);
        match request {
            DiskAsk::Read { ask, after, rows_max } => {
                let from = after.map_or(Bound::Unbounded, Bound::Excluded);
                let page = self.rows.range((from, Bound::Unbounded)).take(rows_max.min(PAGE));
                let rows = page.map(|(_, (at, row))| aged(row.clone(), now - *at)).collect();
                DiskMessage::Page { ask, holders: self.holders.clone(), rows }
            }
            DiskAsk::Write { ask, .. } => {
                self.writing = Some((now, request));
                DiskMessage::Written { ask }
            }
        }
    }

    /// Keeps the last write if it has had its time, and loses it otherwise.
    pub(super) fn end_write(&mut self, now: Duration) {
        let done = self.writing.take().filter(|(at, _)| *at + TAKES <= now);
        let Some((at, DiskAsk::Write { begins_anew, holders, ends_for, rows, .. })) = done else {
            return;
        };
        self.rows.retain(|_, (written, row)| match row {
            Saved::End(_) => at <= *written + ends_for,
            _ => !begins_anew,
        });
        self.holders = holders;
        for row in rows {
            match row {
                Saved::Nothing(key) => self.rows.remove(&key),
                row => self.rows.insert(row.key(), (at, row)),
            };
        }
    }
}

fn aged(mut row: Saved, by: Duration) -> Saved {
    if let Saved::Record(record) = &mut row {
        record.header.age += by;
    }
    row
}

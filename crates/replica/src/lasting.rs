//! Lasting records outlive the loss of all memory: each replica saves them on its own disk, copies
//! of other sites too, and the replica that founds a partition reads them back.
//!
//! ```text
//!                      its holders live on
//!   Opening ──► Waiting ──────────────────────────────────────────────► Saving
//!                  │ one has restarted, or the site serves without it      ▲
//!                  └──────────────────────────────────────────► Reading ───┘
//! ```
//! A file may be weeks old. So it is not read while its `holders` have something better, the ends
//! in it are sent to the other sites (`ends`), and a record of this site wakes only after those
//! were asked for a newer one (`checks`). No turn waits for a write.

mod backfill;
mod billed;
mod checks;
mod ends;
mod holders;
pub(crate) mod lost;

use std::time::Duration;

use tier_protocol::Tombstone;
use vocab::{CallKey, Instant};

use crate::calls::Calls;
use crate::config::{Config, Saves};
use crate::context::Context;
use crate::disk::{DiskAsk, DiskMessage, Saved};
use crate::homes::Homes;
use crate::input_output::Output;
use crate::outbound::Outbound;
use crate::planted::Planted;

use backfill::Backfill;
use billed::Billed;
use checks::Checks;
use ends::Ends;
use holders::Holders;
use lost::Lost;

/// Rows of one read, which the replica takes in within a few milliseconds.
const PAGE: usize = 512;
/// Rows of one write.
const WRITE_MAX: usize = 4_096;
/// Turns wait no longer than this for the next page. Then the rest is read behind them.
const PAGE_WAIT: Duration = Duration::from_secs(5);
/// How often unfinished work is looked at.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// How long ends stay on disk while the other sites are up to date, and while they are not.
const ENDS_FOR: Duration = Duration::from_secs(3_600);
const UNTOLD_ENDS_FOR: Duration = Duration::from_secs(30 * 86_400);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    /// The file is left alone: there is none, or the replica is in no view yet.
    Off,
    Opening,
    Waiting,
    /// The keys up to this one are read.
    Reading(Option<CallKey>),
    Saving,
}

/// The request that the disk has not answered, with the rows of a write.
#[derive(Debug)]
struct Open {
    at: Instant,
    write: Option<(bool, Vec<Saved>)>,
}

/// A replica's dealings with its disk.
#[derive(Debug)]
pub(crate) struct Lasting {
    stage: Stage,
    /// Only changes are left to write, so an input that makes none costs nothing here.
    is_quiet: bool,
    look_at: Instant,
    /// Until then turns wait for the keys that are not read.
    awaited_until: Instant,
    ask: u64,
    open: Option<Open>,
    not_before: Instant,
    /// When the changes that wait for others are written.
    gathers_until: Instant,
    begins_anew: bool,
    holders: Holders,
    checks: Checks,
    ends: Ends,
    backfill: Backfill,
    billed: Billed,
    lost: Lost,
}

impl Lasting {
    pub(crate) fn new(now: Instant, config: &Config) -> Self {
        let mut lasting = Self {
            stage: Stage::Off,
            is_quiet: true,
            look_at: now,
            awaited_until: now,
            // The disk may still answer this replica's predecessor in the process.
            ask: now.0,
            open: None,
            not_before: now,
            gathers_until: Instant::NEVER,
            begins_anew: false,
            holders: Holders::default(),
            checks: Checks::default(),
            ends: Ends::default(),
            backfill: Backfill::default(),
            billed: Billed::default(),
            lost: Lost::default(),
        };
        if config.shared.is_none() && config.view.members.contains(&config.replica) {
            lasting.found(now, config);
        }
        lasting
    }

    /// The partition begins without records, so those of the file may be the only ones.
    pub(crate) fn found(&mut self, now: Instant, config: &Config) {
        if config.saves != Saves::Nothing {
            self.go_to(now, Stage::Opening);
        }
    }

    /// A joiner has copied the partition, which replaces the records of the file.
    pub(crate) fn joined(&mut self, cx: &Context) {
        if cx.config.saves != Saves::Nothing {
            self.begins_anew = true;
            self.backfill.begin();
            self.go_to(cx.now, Stage::Saving);
        }
    }

    fn go_to(&mut self, now: Instant, stage: Stage) {
        (self.stage, self.awaited_until) = (stage, now + PAGE_WAIT);
        self.stir();
    }

    /// Something has happened that may be work for [`Self::run`].
    pub(crate) fn stir(&mut self) {
        self.is_quiet = self.stage == Stage::Off;
    }

    pub(crate) fn is_off(&self) -> bool {
        self.stage == Stage::Off
    }

    /// Has a record saved of which this replica has only heard that it is in the database.
    pub(crate) fn save_later(&mut self, cx: &Context, key: CallKey) {
        if !self.is_off() {
            self.backfill.add(cx.now, key);
            self.stir();
        }
    }

    pub(crate) fn is_quiet(&self) -> bool {
        self.is_quiet
    }

    /// Whether records are yet to come from the disk, and are worth waiting for.
    pub(crate) fn is_reading(&self, now: Instant) -> bool {
        match self.stage {
            Stage::Off | Stage::Saving => false,
            Stage::Waiting => true,
            Stage::Opening | Stage::Reading(_) => now < self.awaited_until,
        }
    }

    /// Whether the disk may yet bring a record of this key.
    pub(crate) fn is_unread(&self, now: Instant, key: CallKey) -> bool {
        self.is_reading(now) && !matches!(self.stage, Stage::Reading(Some(last)) if key <= last)
    }

    /// Whether a record of this site must not wake by itself yet.
    pub(crate) fn keeps_asleep(&self, now: Instant, key: CallKey) -> bool {
        self.is_unread(now, key) || self.checks.keeps_asleep(now, key)
    }

    pub(crate) fn checks(&mut self) -> &mut Checks {
        &mut self.checks
    }

    pub(crate) fn lost(&mut self) -> &mut Lost {
        &mut self.lost
    }

    /// When billed calls next need work, even while all else is quiet.
    #[inline]
    pub(crate) fn due_at(&self) -> Instant {
        self.billed.due_at().min(self.lost.due_at()).min(self.gathers_until)
    }

    pub(crate) fn ends(&mut self) -> &mut Ends {
        &mut self.ends
    }

    pub(crate) fn backfill(&mut self) -> &mut Backfill {
        &mut self.backfill
    }

    /// Changes that are not durable yet. A backfill counts as one.
    pub(crate) fn unsaved_len(&self, cx: &Context) -> usize {
        let write = self.open.as_ref().and_then(|open| open.write.as_ref());
        let writing = write.map_or(0, |(_, rows)| rows.len());
        cx.unsaved.len() + writing + usize::from(!self.backfill.is_done())
    }

    /// Takes an answer of the disk. Returns a page that is to be restored; the last one is empty.
    pub(crate) fn hear(&mut self, cx: &mut Context, message: DiskMessage) -> Option<Vec<Saved>> {
        let (DiskMessage::Page { ask, .. }
        | DiskMessage::Written { ask }
        | DiskMessage::Failed { ask }
        | DiskMessage::Emptied { ask }) = message;
        let Open { at, write } = self.open.take_if(|_| ask == self.ask)?;
        self.stir();
        match message {
            DiskMessage::Page { ask: _, holders, rows } if self.stage == Stage::Opening => {
                self.holders.take_saved(holders);
                self.go_to(cx.now, if rows.is_empty() { Stage::Saving } else { Stage::Waiting });
            }
            DiskMessage::Page { ask: _, holders: _, rows } => {
                self.stage = rows.last().map_or(Stage::Saving, |it| Stage::Reading(Some(it.key())));
                if cx.now < self.awaited_until {
                    self.awaited_until = cx.now + PAGE_WAIT;
                }
                return Some(rows);
            }
            DiskMessage::Written { .. } => {
                cx.counts.disk_saved += write.map_or(0, |(_, rows)| rows.len() as u64);
            }
            DiskMessage::Failed { .. } | DiskMessage::Emptied { .. } => {
                cx.counts.disk_failed += 1;
                self.not_before = cx.now + cx.config.pace.retry_after;
                if let Some((begins_anew, rows)) = write {
                    self.begins_anew |= begins_anew;
                    self.holders.write_again();
                    cx.unsaved.put_back(at, rows);
                }
                if matches!(message, DiskMessage::Emptied { .. }) {
                    self.joined(cx);
                }
            }
        }
        None
    }

    /// Does the work that has become due.
    pub(crate) fn run(
        &mut self,
        cx: &mut Context,
        calls: &mut Calls,
        outbound: &mut Outbound,
        homes: &Homes,
    ) {
        if self.stage == Stage::Off {
            return;
        }
        if self.stage == Stage::Waiting {
            self.decide(cx, homes);
        }
        self.checks.run(cx, homes);
        self.billed.run(cx, calls);
        if self.stage == Stage::Saving {
            self.ends.run(cx, calls, outbound);
            self.holders.run(cx, calls, outbound, homes);
            self.backfill.run(cx, calls);
        }
        self.gathers_until = Instant::NEVER;
        if self.open.is_none() && self.not_before <= cx.now {
            self.ask_disk(cx, calls);
        }
        if self.look_at <= cx.now {
            self.look_at = cx.now + LOOK_EVERY;
        }
        self.is_quiet = self.stage == Stage::Saving
            && self.not_before <= cx.now
            && self.holders.is_settled()
            && self.checks.is_done()
            && !self.lost.holds_turns(cx.now)
            && self.ends.are_told()
            && self.backfill.is_done();
    }

    fn decide(&mut self, cx: &Context, homes: &Homes) {
        match self.holders.live_on(cx) {
            Some(true) => {
                self.begins_anew = true;
                self.go_to(cx.now, Stage::Saving);
            }
            None if !homes.is_site_serving() => {}
            Some(false) | None => {
                self.holders.withdraw();
                self.go_to(cx.now, Stage::Reading(None));
            }
        }
    }

    fn ask_disk(&mut self, cx: &mut Context, calls: &Calls) {
        let (after, rows_max) = match self.stage {
            Stage::Off | Stage::Waiting => return,
            Stage::Opening => (None, 1),
            Stage::Reading(after) => (after, room(cx, calls)),
            Stage::Saving => (None, 0),
        };
        if rows_max == 0 {
            // The rest of a file that memory cannot hold comes as records leave for the database.
            self.awaited_until = cx.now;
        }
        // A write could replace a row that is not read yet by an older copy from the queue.
        let may_write = self.stage != Stage::Opening && !self.is_reading(cx.now);
        let has_changes =
            cx.unsaved.due_at() <= cx.now || self.begins_anew || self.holders.have_changed();
        let is_turn_of_read = rows_max > 0 && self.ask.is_multiple_of(2);
        if may_write && has_changes && !is_turn_of_read {
            self.write(cx, calls);
        } else if rows_max > 0 {
            self.ask += 1;
            self.open = Some(Open { at: cx.now, write: None });
            cx.out.push_back(Output::Disk(DiskAsk::Read { ask: self.ask, after, rows_max }));
        } else if may_write {
            self.gathers_until = cx.unsaved.due_at();
        }
    }

    fn write(&mut self, cx: &mut Context, calls: &Calls) {
        let mut rows = cx.unsaved.take(cx.now, WRITE_MAX);
        let mut after_bills = cx.unsaved.take_withheld(cx.now);
        // A removal leaves the record's end, if it has one. A billed call needs none while the
        // backup site is up to date, because that site removes its own row.
        if !cx.unsaved.is_protected() {
            rows.append(&mut after_bills);
        }
        for row in &mut rows {
            if let Saved::Nothing(key) = *row
                && let Some(stamp) = calls.removals().tombstone(key)
            {
                *row = Saved::End(Tombstone { key, stamp });
            }
        }
        rows.append(&mut after_bills);
        for row in &mut rows {
            self.billed.note_written(cx.now, row);
            if cx.has(Planted::EndsNotSaved) && matches!(row, Saved::End(_)) {
                *row = Saved::Nothing(row.key());
            }
        }
        let begins_anew = std::mem::take(&mut self.begins_anew);
        let holders = self.holders.for_write(cx);
        let are_told = !holders.is_empty() || cx.config.saves == Saves::AllButRegistrations;
        let ends_for = if are_told { ENDS_FOR } else { UNTOLD_ENDS_FOR };
        self.ask += 1;
        self.open = Some(Open { at: cx.now, write: Some((begins_anew, rows.clone())) });
        let write = DiskAsk::Write { ask: self.ask, begins_anew, holders, ends_for, rows };
        cx.out.push_back(Output::Disk(write));
    }

    pub(crate) fn wake_at(&self) -> Option<Instant> {
        let at = if self.is_quiet { self.due_at() } else { self.look_at };
        (at != Instant::NEVER).then_some(at)
    }
}

/// How many rows may be read now. With a database, a tenth of the memory is left to calls.
fn room(cx: &Context, calls: &Calls) -> usize {
    let limits = &cx.config.limits;
    if cx.config.spill.is_none() {
        return PAGE;
    }
    let share = |max: usize| max - max / 10;
    match calls.bytes() < share(limits.bytes_max) {
        true => share(limits.calls_max).saturating_sub(calls.len()).min(PAGE),
        false => 0,
    }
}

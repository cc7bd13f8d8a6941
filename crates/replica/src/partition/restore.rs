//! Takes records from the disk into the partition, and lets turns wait that need one of them.
//!
//! A restored record is stored like a copy from another site, so the same rules say whether it or
//! something else of its key wins. It wakes like a call that has come home.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::{Command, DormantOutcome, Hint, Record, RecordHeader, Reply, SiteInput};
use vocab::{CallKey, EngineId, Epoch, Instant, LockToken, SiteId, Stamp, Version};

use crate::calls::call::Call;
use crate::calls::saved::may_save;
use crate::disk::{DiskMessage, Saved};
use crate::lasting::lost::Verdict;
use crate::partition::Partition;

/// Turns that may wait for the disk; more are answered `Busy`.
const WAITING_MAX: usize = 4_096;
/// Up to this many of them are looked at after each input, and more at intervals.
const FEW: usize = 8;
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What waits for records from the disk.
#[derive(Debug, Default)]
pub(super) struct Postponed {
    turns: Vec<(EngineId, Command)>,
    look_at: Instant,
    /// The newest request of each site for its keyset.
    keysets: BTreeMap<SiteId, SiteInput>,
    /// The sites that have given a sign of life since the restored records could wake.
    heard: BTreeSet<SiteId>,
}

impl Partition {
    /// The disk answers.
    pub(crate) fn hear_disk(&mut self, message: DiskMessage) {
        let Some(rows) = self.lasting.hear(&mut self.cx, message) else { return };
        if rows.is_empty() {
            self.homes.take_up_orders(&self.cx, &self.calls);
        }
        let keys: Vec<_> = rows.iter().map(Saved::key).collect();
        rows.into_iter().for_each(|row| restore(self, row));
        // Until then no joiner has begun its copy.
        if !self.lasting.is_reading(self.cx.now) {
            self.share(&keys);
        }
    }

    /// The request for a keyset that may be answered now.
    pub(crate) fn postponed_keyset(&mut self) -> Option<SiteInput> {
        if self.postponed.keysets.is_empty() || withholds_keysets(self) {
            return None;
        }
        self.postponed.keysets.pop_first().map(|(_, ask)| ask)
    }
}

fn restore(partition: &mut Partition, row: Saved) {
    let key = row.key();
    let Partition { cx, calls, .. } = partition;
    // A turn that could not wait for a slow disk has begun the key anew.
    let is_in_use = calls.brief(key).is_some_and(|call| !call.is_dormant)
        || calls.get(key).is_some_and(Call::is_locked);
    match row {
        _ if is_in_use => {}
        Saved::Record(record) if record.header.is_billed() => {
            if cx.owns(key) && !record.header.has_hint_of(RecordHeader::ONLY_LINGERS) {
                return partition.lasting.lost().add(cx, record);
            }
        }
        Saved::Record(record) if cx.owns(key) && may_save(cx, &record.header) => {
            return restore_record(partition, record);
        }
        Saved::End(tombstone) if cx.owns(key) => {
            partition.store_tombstone(tombstone);
            return partition.lasting.ends().add(key);
        }
        Saved::Record(_) | Saved::End(_) | Saved::Nothing(_) => {}
    }
    replace_row(partition, key);
}

fn restore_record(partition: &mut Partition, mut record: Record) {
    let (key, is_ours) = (record.header.key, record.header.home() == partition.cx.config.here);
    if !record.header.is_restored() {
        let mark = if is_ours { RecordHeader::RESTORED } else { RecordHeader::RESTORED_COPY };
        record.header.hints.push((mark, Hint::Steady));
    }
    let outcome = partition.store_copy(record);
    let Partition { cx, calls, lasting, .. } = partition;
    if outcome != DormantOutcome::Stored {
        cx.counts.disk_dropped += u64::from(outcome == DormantOutcome::Full);
        return replace_row(partition, key);
    }
    cx.counts.disk_restored += 1;
    cx.unsaved.forget(key);
    calls.note_saved(key);
    if is_ours {
        lasting.checks().add(key);
    }
}

/// Replaces a row that was not restored by what memory has of its key, if anything.
fn replace_row(Partition { cx, calls, .. }: &mut Partition, key: CallKey) {
    if !calls.is_spilled(key) {
        cx.save(Saved::Nothing(key));
        calls.save(cx, key);
    }
}

/// Whether the command has to wait for its record. It is then carried out later, or refused.
#[cold]
pub(super) fn postpones(partition: &mut Partition, engine: EngineId, command: &Command) -> bool {
    let (Command::LockAndGet { key, turn, .. } | Command::Get { key, turn, .. }) = *command else {
        return false;
    };
    let Partition { cx, lasting, postponed, .. } = partition;
    if !lasting.is_unread(cx.now, key)
        && !lasting.checks().hurry(cx.now, key)
        && !lasting.lost().holds_turn(cx, key)
    {
        return false;
    }
    if postponed.turns.len() < WAITING_MAX {
        postponed.turns.push((engine, command.clone()));
    } else {
        cx.counts.busy += 1;
        cx.reply(engine, Reply::Busy { key, turn });
    }
    true
}

/// At the first sign of a home, its registrations that woke here from the disk become copies again,
/// unless a phone has changed them. They get the lowest stamp, so whatever the home has wins. That
/// is safe only while no site has heard of their higher epochs, so the home must be the backup.
fn put_back_to_sleep(partition: &mut Partition, home: SiteId) {
    let Partition { cx, calls, postponed, .. } = partition;
    if cx.counts.disk_restored == 0
        || cx.config.backup_to != Some(home)
        || calls.moved_len(home) == 0
        || !postponed.heard.insert(home)
    {
        return;
    }
    let is_unchanged = |it: &RecordHeader| {
        it.has_hint_of(RecordHeader::RESTORED_COPY) && it.has_hint_of(RecordHeader::REGISTRAR)
    };
    let woken = calls.moved_after(home, None).filter_map(|key| calls.get(key));
    let woken = woken.filter(|call| !call.has_ended() && call.header().is_some_and(is_unchanged));
    let copies: Vec<_> = woken.filter_map(|call| Some(call.aged(cx.now)?.trimmed())).collect();
    let keys: Vec<_> = copies.iter().map(|copy| copy.header.key).collect();
    let (epoch, token) = (Epoch::of_start(home, 1), LockToken::default());
    if !copies.is_empty() {
        // The home may ask before it counts as alive, and they must not wake again meanwhile.
        cx.hold(cx.now + cx.config.pace.retry_after);
    }
    for mut copy in copies {
        copy.header.stamp = Stamp { epoch, token, version: Version(1) };
        partition.replace(copy, false);
    }
    partition.share(&keys);
}

fn withholds_keysets(Partition { cx, lasting, .. }: &mut Partition) -> bool {
    lasting.is_reading(cx.now) || !lasting.ends().are_told()
}

/// Looks at a message of the gate. Returns whether it has to wait for the disk.
pub(super) fn postpones_gate(partition: &mut Partition, input: &SiteInput) -> bool {
    if let SiteInput::KeysetAsk { site, .. }
    | SiteInput::MovedAsk { site, .. }
    | SiteInput::Pull { site, .. } = input
    {
        put_back_to_sleep(partition, *site);
    }
    if let SiteInput::Status { alive, waiting, .. } = input {
        let heard = alive.iter().map(|status| &status.site).chain(waiting);
        heard.for_each(|site| put_back_to_sleep(partition, *site));
        partition.lasting.stir();
    } else if let SiteInput::Pull { key, .. } = input {
        partition.lasting.lost().note_asked(*key);
    } else if let SiteInput::Pulled { from, key, answer } = input {
        partition.lasting.lost().hear(&partition.cx, *key, *from, answer);
        partition.lasting.checks().hear(partition.cx.now, *key, answer);
    } else if let SiteInput::KeysetAsk { site, .. } = input
        && withholds_keysets(partition)
    {
        partition.postponed.keysets.insert(*site, input.clone());
        return true;
    }
    false
}

/// Does the work with the disk that has become due.
#[inline(never)]
pub(super) fn run(partition: &mut Partition) {
    settle_lost_calls(partition);
    let Partition { cx, calls, outbound, homes, lasting, postponed, .. } = partition;
    lasting.run(cx, calls, outbound, homes);
    if lasting.is_quiet() || postponed.turns.len() <= FEW || postponed.look_at <= cx.now {
        postponed.look_at = cx.now + LOOK_EVERY;
        for (engine, command) in std::mem::take(&mut postponed.turns) {
            if partition.calls.has_engine(engine) {
                partition.command(engine, command);
            }
        }
    }
}

fn settle_lost_calls(partition: &mut Partition) {
    let Partition { cx, calls, homes, lasting, .. } = partition;
    for verdict in lasting.lost().run(cx, calls, homes.is_site_serving()) {
        match verdict {
            Verdict::Forget(key) => {
                if !partition.calls.is_spilled(key)
                    && !partition.calls.get(key).is_some_and(Call::is_saved)
                {
                    partition.cx.save(Saved::Nothing(key));
                }
            }
            Verdict::HangUp(record) => {
                let key = record.header.key;
                partition.cx.save(Saved::Nothing(key));
                partition.store_copy(record);
                partition.share(&[key]);
            }
        }
    }
}

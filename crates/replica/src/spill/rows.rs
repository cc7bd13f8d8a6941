//! Removes the rows that are not needed any more: those of ended calls, and those of a partition's
//! earlier life.
//!
//! A row is removed when every replica of the view has confirmed that it does not need the row. The
//! primary may know before the others that a call is over. If it removed the row at once and then
//! died, the next primary would look for the row in vain. While a call lives its row stays, however
//! old it is: the next store replaces it.
//!
//! A row that is left behind, as after a crash, does no harm, because rows are fetched by stamp. It
//! is removed when the partition is founded anew, before the first row of the new life is written.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tier_protocol::PeerMessage;
use vocab::{CallKey, Instant, ReplicaId, Stamp, ViewNumber};

use crate::calls::Calls;
use crate::calls::call::Row;
use crate::config::Config;
use crate::context::Context;
use crate::database::DatabaseAsk;
use crate::spill::Spilling;

/// Rows that the replicas are asked about at a time.
const ROUND_MAX: usize = 256;
/// A round begins again if a replica has not answered for this long.
const ROUND_WAIT: Duration = Duration::from_secs(2);

/// Whether rows of an earlier life may be there.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Clear {
    #[default]
    Done,
    /// They are to be removed, as of the view in which the partition began.
    Wanted(ViewNumber),
    Asked(ViewNumber, Instant),
}

/// Rows that everybody is asked about.
#[derive(Debug)]
struct Round {
    calls: BTreeMap<CallKey, Stamp>,
    waiting: BTreeSet<ReplicaId>,
    view: ViewNumber,
    ends_at: Instant,
}

/// Rows that are to go.
#[derive(Debug, Default)]
pub(super) struct Rows {
    gone: BTreeMap<CallKey, Stamp>,
    round: Option<Round>,
    next_at: Instant,
    clear: Clear,
}

impl Rows {
    pub(super) fn new(config: &Config) -> Self {
        // A replica in a fixed view has no calls at its start; others learn when they found one.
        let founds = config.shared.is_none() && config.view.primary() == Some(config.replica);
        let clear = if founds { Clear::Wanted(config.view.number) } else { Clear::Done };
        Self { clear, ..Self::default() }
    }

    /// Whether no row of an earlier life can be mistaken for one of this.
    pub(super) fn is_clear(&self) -> bool {
        self.clear == Clear::Done
    }

    /// Whether a row of the key is to be removed. Nothing is stored in its place before that.
    pub(super) fn is_going(&self, key: CallKey) -> bool {
        let is_asked = self.round.as_ref().is_some_and(|round| round.calls.contains_key(&key));
        is_asked || self.gone.contains_key(&key)
    }

    pub(super) fn len(&self) -> usize {
        self.gone.len() + self.round.as_ref().map_or(0, |round| round.calls.len())
    }

    /// The rows from before the view are gone. An ask of an earlier life may be answered late.
    pub(super) fn cleared(&mut self, view: ViewNumber) {
        if matches!(self.clear, Clear::Wanted(of) | Clear::Asked(of, _) if of == view) {
            self.clear = Clear::Done;
        }
    }

    pub(super) fn not_cleared(&mut self) {
        if let Clear::Asked(view, _) = self.clear {
            self.clear = Clear::Wanted(view);
        }
    }

    fn give_up_round(&mut self, next_at: Instant) {
        if let Some(round) = self.round.take() {
            self.gone.extend(round.calls);
            self.next_at = next_at;
        }
    }
}

impl Spilling {
    /// Notes that the partition begins in this view without calls, so that all its existing rows
    /// are obsolete.
    pub(crate) fn found(&mut self, cx: &Context) {
        self.rows.clear = Clear::Wanted(cx.view_number());
    }

    /// The rows from before the view are gone.
    pub(crate) fn cleared(&mut self, view: ViewNumber) {
        self.rows.cleared(view);
    }

    /// A record goes, and the database may have a row of it.
    pub(crate) fn note_row_gone(&mut self, cx: &mut Context, key: CallKey, stamp: Stamp) {
        if !cx.leads() || !cx.owns(key) || !self.is_on {
            return;
        }
        let rows = &mut self.rows;
        if rows.len() >= self.settings.removes_max && !rows.gone.contains_key(&key) {
            cx.counts.removes_lost += 1;
            return;
        }
        let gone = rows.gone.entry(key).or_insert(stamp);
        *gone = stamp.max(*gone);
    }

    /// Whether this replica would miss a row of the call up to the stamp.
    fn needs_row(&self, calls: &Calls, key: CallKey, stamp: Stamp) -> bool {
        let call = calls.get(key).filter(|call| call.row() == Row::Holds);
        let is_held = call.and_then(|call| call.stamp()).is_some_and(|held| held <= stamp);
        let is_spilled = calls.spilled(key).is_some_and(|spilled| spilled.stamp() <= stamp);
        is_held || is_spilled || self.storing.contains(key)
    }

    pub(crate) fn run_rows(&mut self, cx: &mut Context, calls: &Calls) {
        if !cx.leads() || !self.may_ask() || self.not_before > cx.now {
            return;
        }
        match self.rows.clear {
            Clear::Done => {}
            Clear::Wanted(of) => {
                self.rows.clear = Clear::Asked(of, cx.now);
                return cx.ask_database(DatabaseAsk::Clear { slots: cx.view().slots, view: of });
            }
            Clear::Asked(of, at) if at + self.settings.answer_wait <= cx.now => {
                self.rows.clear = Clear::Wanted(of);
                return;
            }
            Clear::Asked(..) => return,
        }
        let (view, rows) = (cx.view_number(), &mut self.rows);
        if rows.round.as_ref().is_some_and(|round| round.view != view || round.ends_at <= cx.now) {
            rows.give_up_round(cx.now + cx.config.pace.retry_after);
        }
        if rows.round.is_none() && !rows.gone.is_empty() && rows.next_at <= cx.now {
            self.begin_round(cx, calls);
        }
        self.end_round(cx, calls);
    }

    fn begin_round(&mut self, cx: &mut Context, calls: &Calls) {
        let (view, mut round) = (cx.view_number(), BTreeMap::new());
        while round.len() < ROUND_MAX
            && let Some((key, stamp)) = self.rows.gone.pop_first()
        {
            // Those who took a slot over may not have heard of the end.
            if cx.owns(key) && !self.needs_row(calls, key, stamp) {
                round.insert(key, stamp);
            }
        }
        let asked = round.iter().map(|(key, stamp)| (*key, *stamp)).collect();
        cx.tell_others(&PeerMessage::RowsAsk { view, calls: asked });
        let (waiting, ends_at) = (cx.others_in_view(), cx.now + ROUND_WAIT);
        self.rows.round = Some(Round { calls: round, waiting, view, ends_at });
    }

    /// Removes what nobody needs, when everybody has said so.
    fn end_round(&mut self, cx: &mut Context, calls: &Calls) {
        let Some(round) = self.rows.round.take_if(|round| round.waiting.is_empty()) else {
            return;
        };
        let rows = round.calls.into_iter();
        let rows: Vec<_> =
            rows.filter(|(key, stamp)| !self.needs_row(calls, *key, *stamp)).collect();
        if !rows.is_empty() {
            cx.counts.rows_removed += rows.len() as u64;
            cx.ask_database(DatabaseAsk::Remove { view: cx.view_number(), rows });
        }
    }

    /// The primary asks what is needed of these.
    pub(crate) fn rows_asked(
        &self,
        cx: &mut Context,
        calls: &Calls,
        from: ReplicaId,
        mut asked: Vec<(CallKey, Stamp)>,
    ) {
        asked.retain(|(key, stamp)| !self.needs_row(calls, *key, *stamp));
        cx.tell_peer(from, PeerMessage::RowsFree { view: cx.view_number(), calls: asked });
    }

    /// A member does not need these.
    pub(crate) fn rows_free(&mut self, cx: &Context, from: ReplicaId, calls: &[(CallKey, Stamp)]) {
        let rows = &mut self.rows;
        let Some(round) = &mut rows.round else {
            return;
        };
        if !round.waiting.remove(&from) {
            return;
        }
        let free: BTreeMap<CallKey, Stamp> = calls.iter().copied().collect();
        let needed: Vec<_> =
            round.calls.extract_if(.., |key, stamp| free.get(key) != Some(stamp)).collect();
        if !needed.is_empty() {
            // Its message of the end is still on its way.
            rows.next_at = cx.now + cx.config.pace.retry_after;
            rows.gone.extend(needed);
        }
    }

    /// When rows are to be removed, or asked about again.
    pub(super) fn rows_at(&self, cx: &Context) -> Option<Instant> {
        let rows = &self.rows;
        if !cx.leads() || !self.may_ask() {
            return None;
        }
        let at = match (rows.clear, &rows.round) {
            (Clear::Wanted(_), _) => Some(Instant(0)),
            (Clear::Asked(_, at), _) => Some(at + self.settings.answer_wait),
            (Clear::Done, Some(round)) => Some(round.ends_at),
            (Clear::Done, None) => (!rows.gone.is_empty()).then_some(rows.next_at),
        };
        at.map(|at| at.max(self.not_before))
    }
}

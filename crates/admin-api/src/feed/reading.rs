//! Makes one page of the feed from the answers of the stores that can be reached.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::{Cursor, Run, site_of};

/// The answer of `GET /v1/events`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page<E> {
    /// The events, in the order in which they were stored.
    pub events: Vec<E>,
    /// Where to go on. Every page has one.
    pub cursor: Cursor,
    /// Whether further events can be fetched at once.
    pub more: bool,
    /// The sites whose newest events may be missing. They come on a later page.
    pub out_of_reach: Vec<OutOfReach>,
}

/// A site that has not answered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutOfReach {
    /// The site.
    pub site: u16,
    /// Its logs, as far as they are known.
    pub logs: Vec<String>,
    /// What went wrong.
    pub why: String,
}

/// Events after the cursor have been deleted. It is the body of a 410, beside `error`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TooLate {
    /// Events that were stored up to this time may be missed, in ms since 1970.
    pub missed_until_ms: u64,
    /// The cursor that skips them, and nothing else.
    pub resume: Cursor,
}

/// A page in the making.
#[derive(Debug)]
pub struct Reading<E> {
    /// `None` for a new reader, who begins with whatever is oldest.
    given: Option<Cursor>,
    cursor: Cursor,
    limit: usize,
    events: Vec<(u64, E)>,
    more: bool,
    /// The earliest beginning of each log that a store no longer holds from the cursor on.
    gaps: BTreeMap<String, u64>,
    silent: BTreeMap<u16, String>,
    /// The logs of the cursor that no store has spoken of.
    unknown: BTreeSet<String>,
    /// The time, once all stores have been asked.
    all_asked_ms: Option<u64>,
}

impl<E> Reading<E> {
    /// Begins a page of at most `limit` events.
    #[must_use]
    pub fn new(given: Option<Cursor>, limit: usize) -> Self {
        Self {
            cursor: given.clone().unwrap_or_default(),
            unknown: given.iter().flat_map(Cursor::logs).map(str::to_owned).collect(),
            all_asked_ms: None,
            given,
            limit,
            events: Vec::new(),
            more: false,
            gaps: BTreeMap::new(),
            silent: BTreeMap::new(),
        }
    }

    /// The cursor and the limit with which to [`read`](super::read) the next store.
    #[must_use]
    pub fn question(&self) -> (&Cursor, usize) {
        (&self.cursor, self.limit.saturating_sub(self.events.len()))
    }

    /// Takes the answer of a store.
    pub fn take(&mut self, runs: Vec<Run<E>>) {
        for Run { span, events, more } in runs {
            self.more |= more;
            self.unknown.remove(&span.log);
            let position = self.cursor.position(&span.log);
            let may_skip = self.given.is_none() && position == 0;
            if span.after > position && !may_skip {
                let gap = self.gaps.entry(span.log).or_insert(span.after);
                *gap = span.after.min(*gap);
                continue;
            }
            if more || span.through > position {
                // This store serves the log from the cursor on, whatever the others have deleted.
                self.gaps.insert(span.log.clone(), 0);
            }
            self.cursor.advance(&span.log, span.through);
            self.events.extend(events);
        }
    }

    /// Notes that a store of this site has not answered.
    pub fn miss(&mut self, site: u16, why: String) {
        self.silent.entry(site).or_insert(why);
    }

    /// Notes that no further store exists. If all have answered, a log that none of them knows has
    /// been lost, with whatever followed the cursor in it.
    pub fn note_all_asked(&mut self, now_ms: u64) {
        self.all_asked_ms = Some(now_ms);
    }

    fn too_late(&self) -> Option<TooLate> {
        let mut resume = self.given.clone()?;
        let mut missed_until_ms = None;
        for (log, after) in self.gaps.iter().filter(|(_, after)| **after > 0) {
            resume.advance(log, *after);
            missed_until_ms = missed_until_ms.max(Some(after / 1_000));
        }
        if self.all_asked_ms.is_some() && self.silent.is_empty() {
            for log in &self.unknown {
                resume.forget(log);
                missed_until_ms = self.all_asked_ms;
            }
        }
        Some(TooLate { missed_until_ms: missed_until_ms?, resume })
    }

    /// The page, unless no store holds what follows the cursor.
    pub fn finish(mut self) -> Result<Page<E>, TooLate> {
        if let Some(late) = self.too_late() {
            return Err(late);
        }
        for site in self.unknown.iter().filter_map(|log| site_of(log)) {
            self.silent.entry(site).or_insert_with(|| "no store in reach has its log".into());
        }
        let mut out_of_reach = Vec::new();
        for (site, why) in self.silent {
            let logs = self.cursor.logs().filter(|log| site_of(log) == Some(site));
            out_of_reach.push(OutOfReach { site, logs: logs.map(str::to_owned).collect(), why });
        }
        self.events.sort_by_key(|(position, _)| *position);
        let events = self.events.into_iter().map(|(_, event)| event).collect();
        Ok(Page { events, cursor: self.cursor, more: self.more, out_of_reach })
    }
}

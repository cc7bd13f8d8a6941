//! A store without a disk or an index, for the simulator and for tests.

use std::collections::{BTreeMap, VecDeque};
use std::convert::Infallible;

use super::{ADOPTED_AFTER_MS, Cursor, Logs, Run, Span, read};

/// The logs of one process.
#[derive(Clone, Debug)]
pub struct MemoryLogs<E> {
    own: String,
    /// The log that the process begins if it has to append before `own` is confirmed.
    next: Option<String>,
    logs: BTreeMap<String, (Span, Vec<(u64, E)>)>,
    /// The copies that wait for the log of their origin, and when each came.
    copies: VecDeque<(u64, E)>,
}

impl<E: Clone + PartialEq> MemoryLogs<E> {
    /// An empty store. Each disk that a site has ever had needs its own number.
    #[must_use]
    pub fn new(site: u16, disk: u64) -> Self {
        let own = format!("{site}-{disk:x}");
        Self { own, next: None, logs: BTreeMap::new(), copies: VecDeque::new() }
    }

    /// Notes a start of the process. Each start needs a number that no disk of the site has.
    pub fn reopen(&mut self, site: u16, number: u64) {
        self.next = Some(format!("{site}-{number:x}"));
    }

    /// Takes what all other stores hold.
    pub fn confirm(&mut self, others: &[Cursor]) {
        let unwritten = Span { log: self.own.clone(), ..Span::default() };
        let span = self.logs.get(&self.own).map_or(&unwritten, |(span, _)| span);
        if span.is_confirmed_by(others) {
            self.next = None;
        }
    }

    /// Appends an event of this process.
    pub fn append(&mut self, now_ms: u64, event: E) {
        if let Some(next) = self.next.take() {
            self.own = next;
        }
        let (span, events) = self.log(&self.own.clone());
        events.push((span.append(now_ms), event));
    }

    /// Keeps an event that has crossed from another site with its call.
    pub fn keep_copy(&mut self, now_ms: u64, event: E) {
        self.copies.push_back((now_ms, event));
    }

    /// Appends the copies that no log has brought in time.
    pub fn adopt(&mut self, now_ms: u64) {
        // The clock may have been set back since.
        let is_due = |(came_ms, _): &mut (u64, E)| came_ms.abs_diff(now_ms) >= ADOPTED_AFTER_MS;
        while let Some((_, copy)) = self.copies.pop_front_if(is_due) {
            let mut held = self.logs.values().flat_map(|(_, events)| events.iter().rev());
            if !held.any(|(_, event)| *event == copy) {
                self.append(now_ms, copy);
            }
        }
    }

    /// The cursor with which to read from another store what this one lacks.
    #[must_use]
    pub fn held(&self) -> Cursor {
        let Ok(spans) = self.spans();
        Cursor::through(&spans)
    }

    /// Answers a cursor.
    #[must_use]
    pub fn read(&self, cursor: &Cursor, limit: usize) -> Vec<Run<E>> {
        let Ok(runs) = read(self, cursor, limit);
        runs
    }

    /// Takes what another store has answered to [`Self::held`].
    pub fn extend(&mut self, runs: Vec<Run<E>>) {
        for run in runs {
            let (span, events) = self.log(&run.span.log);
            events.extend(span.extend(run));
        }
    }

    /// Deletes what was stored before that time.
    pub fn delete_before(&mut self, ms: u64) {
        for (span, events) in self.logs.values_mut() {
            for (position, _) in events.extract_if(.., |(position, _)| *position < ms * 1_000) {
                span.after = span.after.max(position);
            }
        }
    }

    fn log(&mut self, log: &str) -> &mut (Span, Vec<(u64, E)>) {
        let span = Span { log: log.to_owned(), ..Span::default() };
        self.logs.entry(log.to_owned()).or_insert((span, Vec::new()))
    }
}

impl<E: Clone> Logs for MemoryLogs<E> {
    type Event = E;
    type Error = Infallible;

    fn spans(&self) -> Result<Vec<Span>, Infallible> {
        Ok(self.logs.values().map(|(span, _)| span.clone()).collect())
    }

    fn events(&self, span: &Span, limit: usize) -> Result<Vec<(u64, E)>, Infallible> {
        let Some((_, events)) = self.logs.get(&span.log) else { return Ok(Vec::new()) };
        let first = events.partition_point(|(position, _)| *position <= span.after);
        Ok(events[first..].iter().take(limit).cloned().collect())
    }
}

//! Which events a reader gets, and what it sees of them.

use std::collections::BTreeMap;

use admin_api::call_event::{CallEvent, Happened};
use admin_api::feed::{Logs, Span, show_to_tenant};
use serde::{Deserialize, Serialize};

use super::database::{Database, log_of, position_of, row_of};
use super::terms::Term;
use super::{DAY_MS, StoreError};

/// A call may outlast its tenant by so long.
pub(super) const OUTLASTS_MS: u64 = DAY_MS;

/// For whom events are read.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Viewer {
    /// The operator, who wants all events.
    #[default]
    Operator,
    /// The operator, who wants those of one domain.
    OperatorOn(String),
    /// A tenant.
    Tenant {
        /// Its domain.
        domain: String,
        /// Conversations that began before this time are of the domain's earlier tenants.
        since_ms: u64,
    },
}

/// Which events of the feed are wanted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Filter {
    /// For whom.
    pub viewer: Viewer,
    /// Only these types; all if it is empty.
    pub types: Vec<String>,
    /// Only events that happened then or later.
    pub from_ms: Option<u64>,
    /// Only events that happened before then.
    pub to_ms: Option<u64>,
    /// Leaves out the trunk legs that are known to be outranked or repeated.
    pub once: bool,
}

impl Viewer {
    /// The domain whose events are read.
    #[must_use]
    pub fn domain(&self) -> Option<&str> {
        match self {
            Self::Operator => None,
            Self::OperatorOn(domain) | Self::Tenant { domain, .. } => Some(domain),
        }
    }

    /// Nothing from before this time is shown.
    #[must_use]
    pub fn since_ms(&self) -> u64 {
        match self {
            Self::Operator | Self::OperatorOn(_) => 0,
            Self::Tenant { since_ms, .. } => *since_ms,
        }
    }
}

/// Finds out which conversations began before a time.
pub(super) struct Beginnings<'a> {
    database: &'a Database,
    before_ms: u64,
    known: BTreeMap<String, bool>,
}

impl<'a> Beginnings<'a> {
    pub(super) fn new(database: &'a Database, before_ms: u64) -> Self {
        Self { database, before_ms, known: BTreeMap::new() }
    }

    pub(super) fn is_earlier(&mut self, event: &CallEvent) -> Result<bool, StoreError> {
        let begun_ms = match &event.what {
            Happened::TrunkLeg(leg) => leg.begun_ms,
            _ => event.at_ms,
        };
        if begun_ms < self.before_ms {
            return Ok(true);
        }
        if self.before_ms == 0 || event.at_ms >= self.before_ms.saturating_add(OUTLASTS_MS) {
            return Ok(false);
        }
        if let Some(is_earlier) = self.known.get(&event.conversation) {
            return Ok(*is_earlier);
        }
        let all = super::search::events_of(self.database, &event.conversation)?;
        let is_earlier = all.iter().any(|other| other.at_ms < self.before_ms);
        self.known.insert(event.conversation.clone(), is_earlier);
        Ok(is_earlier)
    }
}

/// The store as one viewer sees it.
pub(super) struct View<'a> {
    viewer: &'a Viewer,
    beginnings: Beginnings<'a>,
}

impl<'a> View<'a> {
    pub(super) fn new(database: &'a Database, viewer: &'a Viewer) -> Self {
        Self { viewer, beginnings: Beginnings::new(database, viewer.since_ms()) }
    }

    /// What the viewer sees of an event.
    pub(super) fn show(&mut self, mut event: CallEvent) -> Result<Option<CallEvent>, StoreError> {
        let is_remnant = event.id.is_empty();
        let is_foreign = self.viewer.domain().is_some_and(|it| event.tenant.as_deref() != Some(it));
        if is_remnant || is_foreign || self.beginnings.is_earlier(&event)? {
            return Ok(None);
        }
        if matches!(self.viewer, Viewer::Tenant { .. }) {
            show_to_tenant(&mut event);
        }
        Ok(Some(event))
    }
}

/// The logs with only the events that pass a filter.
pub(super) struct Filtered<'a> {
    pub(super) database: &'a Database,
    pub(super) filter: &'a Filter,
}

impl Filtered<'_> {
    fn earliest_ms(&self) -> u64 {
        self.filter.from_ms.unwrap_or(0).max(self.filter.viewer.since_ms())
    }
}

impl Logs for Filtered<'_> {
    type Event = CallEvent;
    type Error = StoreError;

    fn spans(&self) -> Result<Vec<Span>, StoreError> {
        let wants_only_legs = self.filter.types == ["trunk_leg"];
        let thinned = if wants_only_legs { Vec::new() } else { self.database.thinned()? };
        let mut spans = Vec::new();
        for (number, mut span) in self.database.logs()? {
            if let Some(row) = thinned.iter().find(|row| log_of(**row) == number) {
                span.after = span.after.max(position_of(*row));
            }
            // A reader does not miss the deleted events that it would not have got.
            if span.after / 1_000 < self.earliest_ms() {
                span.after = 0;
            }
            spans.push(span);
        }
        Ok(spans)
    }

    fn events(&self, span: &Span, limit: usize) -> Result<Vec<(u64, CallEvent)>, StoreError> {
        let Self { database, filter } = self;
        let mut scan = database.scan_of(span)?;
        scan.time_ms = self.earliest_ms()..filter.to_ms.unwrap_or(u64::MAX);
        scan.terms.extend(filter.viewer.domain().map(|domain| vec![Term::tenant(domain)]));
        if !filter.types.is_empty() {
            scan.terms.push(filter.types.iter().map(|name| Term::of_type(name)).collect());
        }
        let mut outranked = database.sql.prepare_cached("SELECT 1 FROM outranked WHERE id = ?")?;
        let mut view = View::new(database, &filter.viewer);
        let mut events = Vec::new();
        while let Some(row) = database.next(&mut scan)? {
            for (first, item) in database.chunk(row)?.items {
                let is_read = first + item.count() <= span.after.saturating_add(1);
                if is_read || !item.may_be_of_tenant(filter.viewer.domain()) {
                    continue;
                }
                for (place, event) in item.events(&filter.types) {
                    let position = first + place;
                    if position > span.after
                        && scan.time_ms.contains(&event.at_ms)
                        && !(filter.once && outranked.exists([row_of(position, log_of(row))])?)
                        && let Some(event) = view.show(event)?
                    {
                        events.push((position, event));
                    }
                    if events.len() >= limit {
                        return Ok(events);
                    }
                }
            }
        }
        Ok(events)
    }
}

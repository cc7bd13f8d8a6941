//! Finds conversations by number and time.
//!
//! Only what the viewer sees can match, so a tenant cannot find a withheld number by guessing it.

use std::collections::BTreeSet;

use admin_api::call_event::{CallEvent, Happened};
use admin_api::feed::Search;

use super::StoreError;
use super::database::{Database, Scan};
use super::terms::{self, Term};
use super::view::{View, Viewer};

/// Conversations in an answer, and events of one of them.
const FOUND_MAX: usize = 1_000;
const EVENTS_MAX: usize = 2_000;
/// An answer takes no further conversation when it has so many events.
const ALL_EVENTS_MAX: usize = 50_000;
/// A conversation that began so long before the wanted time may have lasted into it.
const LASTS_MS: u64 = 4 * 3_600_000;
/// So many of these are looked at.
const EARLIER_MAX: usize = 200;
/// The events among which a part of a number is looked for, as no index has parts.
const UNINDEXED_MAX: usize = 20_000;
/// The events that a search by the index looks at.
const INDEXED_MAX: usize = 200_000;

/// The events of the newest conversations that match.
pub(super) fn search(
    database: &Database,
    viewer: &Viewer,
    wanted: &Search,
) -> Result<Vec<CallEvent>, StoreError> {
    if let Some(id) = &wanted.conversation {
        return conversations(database, viewer, std::slice::from_ref(id));
    }
    let finder = Finder { database, viewer, wanted };
    let text = telephone::trim(wanted.text.as_deref().unwrap_or_default());
    let text = text.trim_start_matches("sip:").trim_start_matches("tel:");
    let beginnings = || ["admitted", "attempt"].map(Term::of_type).to_vec();
    if text.is_empty() {
        return finder.find(beginnings(), INDEXED_MAX, &|event| {
            !event.drill && matches!(event.what, Happened::Admitted(_) | Happened::Attempt(_))
        });
    }
    let any = vec![Term::name(text), Term::conversation(text)];
    let found = finder.find(any, INDEXED_MAX, &|event| {
        event.conversation == text || terms::names(event).iter().any(|it| terms::is_same(it, text))
    })?;
    if !found.is_empty() {
        return Ok(found);
    }
    finder.find(beginnings(), UNINDEXED_MAX, &|event| !event.drill && terms::is_part(event, text))
}

/// What the viewer sees of these conversations. The operator also sees other tenants' parts.
pub(super) fn conversations(
    database: &Database,
    viewer: &Viewer,
    ids: &[String],
) -> Result<Vec<CallEvent>, StoreError> {
    let operator = Viewer::Operator;
    let is_tenant = matches!(viewer, Viewer::Tenant { .. });
    let mut view = View::new(database, if is_tenant { viewer } else { &operator });
    let mut events = Vec::new();
    for id in ids.iter().take(FOUND_MAX) {
        if events.len() >= ALL_EVENTS_MAX {
            break;
        }
        for event in events_of(database, id)? {
            events.extend(view.show(event)?);
        }
    }
    Ok(events)
}

/// All that is stored of a conversation.
pub(super) fn events_of(database: &Database, id: &str) -> Result<Vec<CallEvent>, StoreError> {
    let mut scan = Scan::of([Term::conversation(id)]);
    let mut events = Vec::new();
    while events.len() < EVENTS_MAX
        && let Some(row) = database.next(&mut scan)?
    {
        let near = database.chunk(row)?.events(|item| item.may_be_of_conversation(id));
        let near = near.into_iter().map(|(_, event)| event);
        events.extend(near.filter(|event| event.conversation == id));
    }
    Ok(events)
}

struct Finder<'a> {
    database: &'a Database,
    viewer: &'a Viewer,
    wanted: &'a Search,
}

impl Finder<'_> {
    /// Looks at up to `budget` events of the chunks that have any of the terms, the newest first.
    fn find(
        &self,
        any: Vec<Term>,
        mut budget: usize,
        matches: &dyn Fn(&CallEvent) -> bool,
    ) -> Result<Vec<CallEvent>, StoreError> {
        let Self { database, viewer, wanted } = *self;
        let from_ms = wanted.from_ms.unwrap_or(0);
        let earliest_ms = from_ms.saturating_sub(LASTS_MS).max(viewer.since_ms());
        let mut scan = Scan::of(viewer.domain().map(Term::tenant));
        scan.terms.push(any);
        scan.time_ms = earliest_ms..wanted.to_ms.unwrap_or(u64::MAX);
        scan.newest_first = true;
        let mut view = View::new(database, viewer);
        let mut seen = BTreeSet::new();
        let mut count = 0;
        let mut found = Vec::new();
        while budget > 0
            && let Some(row) = database.next(&mut scan)?
        {
            let events = database.chunk(row)?.events(|item| item.may_be_of_tenant(viewer.domain()));
            budget = budget.saturating_sub(events.len().max(1));
            for (_, event) in events.into_iter().rev() {
                let Some(event) = view.show(event)? else { continue };
                let is_wanted = scan.time_ms.contains(&event.at_ms) && matches(&event);
                if !is_wanted || !seen.insert(event.conversation.clone()) {
                    continue;
                }
                let all = conversations(database, viewer, &[event.conversation])?;
                if all.iter().any(|it| it.at_ms >= from_ms) || goes_on(&all) {
                    count += 1;
                    found.extend(all);
                }
                let is_full = count >= wanted.limit.min(FOUND_MAX) || found.len() >= ALL_EVENTS_MAX;
                if is_full || seen.len() - count >= EARLIER_MAX {
                    return Ok(found);
                }
            }
        }
        Ok(found)
    }
}

/// Whether a leg was answered and has not ended.
fn goes_on(events: &[CallEvent]) -> bool {
    let mut answered = BTreeSet::new();
    let mut ended = BTreeSet::new();
    for event in events {
        match &event.what {
            Happened::Answered(answer) => answered.insert((&event.key, answer.leg)),
            Happened::Ended(end) => ended.insert((&event.key, end.leg)),
            _ => continue,
        };
    }
    !answered.is_subset(&ended)
}

//! Gives the changes of `/v1/users` and `rehome users` to the directory: as an order for the users
//! who are kept there, and as history for all others.

use directory::Log as _;
use office::history::{self, Author};
use office::{Address, Base, Cause, Claims, Edit, Fields, Order, Proposal, Refusal, Step, notes};

use super::aftermath::Aftermath;
use super::change::{Change, Verb};
use super::leaving::Leaving;
use crate::directory::Store;

/// The [`Manager`](super::Manager) has judged the users already, by the same rules for every
/// source. Those let all pass that earlier releases took, which the rules of objects do not.
struct Judged;

impl office::Judge for Judged {
    fn inherited(&self, _: &Address) -> Result<Option<Fields>, Refusal> {
        Ok(None)
    }

    fn complete(&self, _: &Address, _: Option<&Fields>, _: &mut Fields) -> Result<(), Refusal> {
        Ok(())
    }

    fn check(&mut self, _: &Proposal) -> Result<(), Refusal> {
        Ok(())
    }
}

fn author(by: &str) -> Author {
    Author { by: by.into(), at_ms: node_base::clock::wall_time().0 }
}

fn edit(change: &Change) -> Edit {
    let (verb, base) = match change.verb {
        Verb::Add => (office::Verb::Put(change.fields.clone()), Base::Absent),
        Verb::Update => (office::Verb::Patch(change.fields.clone()), Base::Present),
        Verb::Remove => (office::Verb::Delete, Base::Present),
    };
    Edit { address: change.object(), verb, base }
}

/// Changes users of the directory.
pub(super) fn to_directory(
    store: &Store,
    changes: &[Change],
    aftermath: &Aftermath,
    by: &str,
) -> Result<(), String> {
    let order =
        Order { edits: changes.iter().map(edit).collect(), author: author(by), ..Order::default() };
    let refusal = store.change(|log| {
        // No user makes a claim.
        let prepared = match office::prepare(log, &Claims::default(), &mut Judged, &order)? {
            Ok(prepared) => prepared,
            Err(refusal) => return Ok(Some(refusal)),
        };
        aftermath.write(log, &order.author)?;
        prepared.write(log, &order.author)?;
        Ok(None)
    })?;
    let Some(Refusal { cause, mistakes }) = refusal else { return Ok(()) };
    match changes.iter().find(|change| change.object() == mistakes[0].object) {
        Some(change) if cause == Cause::Outdated => Err(change.refusal()),
        Some(_) | None => Err(mistakes[0].to_string()),
    }
}

/// Rewrites plain destinations such as `11` as `user:11`. Its own author makes this a separate
/// batch in the history, so that an undo of the user's removal does not make them plain again.
pub(super) fn type_destinations(store: &Store, leaving: &Leaving, by: &str) -> Result<(), String> {
    let author = author(&format!("{by}, before a change of users"));
    store.change(|log| leaving.write(log, &author))
}

/// Notes changes of users who are kept in a file or a database.
pub(super) fn note_outside(
    store: &Store,
    steps: &[Step],
    aftermath: &Aftermath,
    by: &str,
) -> Result<(), String> {
    let author = author(by);
    store.change(|log| {
        aftermath.write(log, &author)?;
        for Step { address, before, after } in steps {
            let before = before.as_ref().map(|user| &user.fields);
            let after = after.as_ref().map(|user| &user.fields);
            notes::store_label(log, author.at_ms, address, after)?;
            let mut noted = history::Change::between(&author, address, before, after);
            noted.version = log.end()?.to_string();
            history::note_outside(log, &noted)?;
        }
        Ok(())
    })
}

//! The answer to a change: what its entries were, and what they are now.

use admin_api::{ObjectSource, ObjectsChanged};
use node_stores::offices::{shown, told};
use office::history::Change;
use office::{Entry, Fields, Order, Source, Step};

use crate::admin::scope::Scope;

pub(super) fn of(order: &Order, steps: &[Step], source: Source, scope: &Scope) -> ObjectsChanged {
    let mut reply = ObjectsChanged { dry_run: order.is_dry_run, ..ObjectsChanged::default() };
    for Step { address, before, after } in steps {
        match after {
            Some(object) => reply.objects.push(shown(address, Entry { source, ..object.entry() })),
            None => reply.removed.push(address.to_string()),
        }
        let old = before.as_ref().map(|object| &object.fields);
        let new = after.as_ref().map(|object| &object.fields);
        if old == new {
            continue;
        }
        let mut change = told(Change::between(&order.author, address, old, new));
        if source == Source::Directory {
            change.source = ObjectSource::Directory;
            change.etag = after.as_ref().map(|object| object.version.clone()).unwrap_or_default();
        }
        hide_routes(scope, change.before.iter_mut().chain(&mut change.after));
        reply.changes.push(change);
    }
    hide_routes(scope, reply.objects.iter_mut().map(|object| &mut object.fields));
    reply
}

/// A tenant does not learn the names of the operator's carriers from its own settings.
pub(super) fn hide_routes<'a>(scope: &Scope, shown: impl IntoIterator<Item = &'a mut Fields>) {
    if scope.tenant().is_some() {
        for fields in shown {
            fields.remove(office::dial_plan::TABLE);
        }
    }
}

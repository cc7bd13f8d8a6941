//! `/v1/undo`: takes changes of the history back by an ordinary change (decision 76).

use admin_api::{UndoOrder, UndoPermit, UndoReply};
use axum::extract::{Extension, Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use node_stores::offices::Offices;
use office::history::Author;
use office::undo::{Permits, Plan, Point};
use office::{Address, Order};

use super::{Asked, Objects, Refused, address, changing, in_place, within_office};
use crate::admin::scope::Scope;
use crate::admin::{Given, Refusal, given, large_json};

pub(super) async fn undo(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    how: Asked<in_place::How>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refused> {
    let Query(in_place::How { dry_run }) = how?;
    let mut asked: UndoOrder = given(body)?;
    let shown = asked.plan.take();
    let office = address(asked.path.split('/').next().unwrap_or_default(), &scope)?;
    let tenant = office.tenant.clone();
    let planned = objects.within(&tenant, &scope, move |offices| plan(offices, office, asked));
    let (mut plan, sounds) = planned.await??;
    for (prompt, key) in sounds {
        if let Some(storage) = &objects.storage
            && storage.size_of(&key).await.map_err(Refusal::from)?.is_none()
        {
            plan.spare_prompt(&prompt, &key);
        }
    }
    let id = plan.id();
    if shown.is_some_and(|shown| shown != id) {
        let error = "something has changed since this undo was shown: look at it again".into();
        return Err(Refusal { status: 412, error }.into());
    }
    let order = Order {
        edits: plan.edits,
        author: Author { by: format!("{}, as an undo", scope.author(&headers)), at_ms: 0 },
        scope: scope.tenant().map(Into::into),
        is_dry_run: dry_run,
    };
    let changed =
        objects.give(order, changing::How { dry_run, ..Default::default() }, &scope).await?;
    let reply = UndoReply {
        changes: changed.changes,
        left: plan.left.iter().map(ToString::to_string).collect(),
        warnings: changed.warnings,
        plan: id,
        dry_run,
        replicated: changed.replicated,
    };
    Ok(large_json(reply).await?)
}

/// A prompt that comes back, and the key of its sound.
type Sound = (Address, String);

fn plan(
    offices: &Offices,
    office: Address,
    asked: UndoOrder,
) -> Result<(Plan, Vec<Sound>), Refused> {
    let point = match (asked.change, asked.since_ms) {
        (None, None) => Point::Last,
        (Some(version), None) => Point::Change(version),
        (None, Some(since_ms)) => Point::Since(since_ms),
        (Some(_), Some(_)) => {
            return Err(Refusal::bad("give `change` or `since_ms`, but not both".into()).into());
        }
    };
    within_office(offices, office)?;
    let Some(part) = offices.part(&asked.path) else {
        let error = "write DOMAIN, DOMAIN/KIND or DOMAIN/KIND/NAME, such as acme.example/menus";
        return Err(Refusal { status: 404, error: error.into() }.into());
    };
    let permits = Permits { locks: asked.also.contains(&UndoPermit::Locks), ..Permits::default() };
    let plan = offices.plan_undo(part, &point, permits)?;
    let sounds = offices.sounds_of(&plan);
    Ok((plan, sounds))
}

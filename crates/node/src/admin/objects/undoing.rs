//! `/v1/undo` and `/v1/restore`: go back to the history or to a backup by an ordinary change
//! (decision 76).

use admin_api::{RestoreOrder, UndoOrder, UndoPermit, UndoReply};
use axum::extract::{Extension, Query, State};
use axum::http::HeaderMap;
use axum::response::Response;
use node_stores::offices::{Offices, SavedOffice};
use office::history::Author;
use office::undo::{Part, Permits, Plan, Point};
use office::{Address, Order};

use super::{Asked, Objects, Refused, address, changing, in_place, within_office};
use crate::admin::scope::Scope;
use crate::admin::{Given, Refusal, given, large_json};

/// What an undo and a restore have in common.
struct Request {
    path: String,
    also: Vec<UndoPermit>,
    /// The plan that the client was shown.
    shown: Option<String>,
    author: String,
    is_dry_run: bool,
}

pub(super) async fn undo(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    how: Asked<in_place::How>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refused> {
    let Query(in_place::How { dry_run }) = how?;
    let UndoOrder { path, change, since_ms, also, plan } = given(body)?;
    let point = match (change, since_ms) {
        (None, None) => Point::Last,
        (Some(version), None) => Point::Change(version),
        (None, Some(since_ms)) => Point::Since(since_ms),
        (Some(_), Some(_)) => {
            return Err(Refusal::bad("give `change` or `since_ms`, but not both".into()).into());
        }
    };
    let author = format!("{}, as an undo", scope.author(&headers));
    let request = Request { path, also, shown: plan, author, is_dry_run: dry_run };
    let planner =
        move |offices: &Offices, part, permits| Ok(offices.plan_undo(part, &point, permits)?);
    go_back(&objects, &scope, request, planner).await
}

pub(super) async fn restore(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    how: Asked<in_place::How>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refused> {
    let Query(in_place::How { dry_run }) = how?;
    if body.as_ref().is_err_and(|rejection| rejection.status() == 413) {
        let error = "this office is too large for the console: use `rehome restore --only`";
        return Err(Refusal::bad(error.into()).into());
    }
    let RestoreOrder { path, saved, also, plan } = given(body)?;
    let author = format!("{}, from a backup", scope.author(&headers));
    let request = Request { path, also, shown: plan, author, is_dry_run: dry_run };
    let planner = move |offices: &Offices, part, permits| {
        let saved: SavedOffice = serde_json::from_value(saved)
            .map_err(|error| Refusal::bad(format!("`saved` is no office of a backup: {error}")))?;
        Ok(offices.plan_saved_office(&saved, part, permits).map_err(Refusal::conflict)?)
    };
    go_back(&objects, &scope, request, planner).await
}

async fn go_back(
    objects: &Objects,
    scope: &Scope,
    request: Request,
    planner: impl FnOnce(&Offices, Part, Permits) -> Result<Plan, Refused> + Send + 'static,
) -> Result<Response, Refused> {
    let Request { path, also, shown, author, is_dry_run } = request;
    let office = address(path.split('/').next().unwrap_or_default(), scope)?;
    let tenant = office.tenant.clone();
    let permits = Permits { locks: also.contains(&UndoPermit::Locks), ..Permits::default() };
    let planned = objects.within(&tenant, scope, move |offices| -> Result<_, Refused> {
        let plan = planner(offices, part(offices, office, &path)?, permits)?;
        let sounds = offices.sounds_of(&plan);
        Ok((plan, sounds))
    });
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
        let error = "something has changed since this was shown: look at it again".into();
        return Err(Refusal { status: 412, error }.into());
    }
    let order = Order {
        edits: plan.edits,
        author: Author { by: author, at_ms: 0 },
        scope: scope.tenant().map(Into::into),
        is_dry_run,
    };
    let how = changing::How { dry_run: is_dry_run, ..Default::default() };
    let changed = objects.give(order, how, scope).await?;
    let reply = UndoReply {
        changes: changed.changes,
        left: plan.left.iter().map(ToString::to_string).collect(),
        warnings: changed.warnings,
        plan: id,
        dry_run: is_dry_run,
        replicated: changed.replicated,
    };
    Ok(large_json(reply).await?)
}

fn part(offices: &Offices, office: Address, path: &str) -> Result<Part, Refusal> {
    within_office(offices, office)?;
    offices.part(path).ok_or_else(|| {
        let error = "write DOMAIN, DOMAIN/KIND or DOMAIN/KIND/NAME, such as acme.example/menus";
        Refusal { status: 404, error: error.into() }
    })
}

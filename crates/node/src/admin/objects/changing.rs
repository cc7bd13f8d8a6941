//! Turns requests into orders. The answer comes when the change is in force at this host and stored
//! at the other site, or says that it is not stored there yet.

use std::collections::BTreeMap;

use admin_api::{ObjectBatch, ObjectEdit, ObjectVerb, ObjectsChanged};
use axum::extract::{Extension, Json, Path, Query, State};
use axum::http::{HeaderMap, Method};
use axum::response::Response;
use node_config::source::applied::digest;
use node_stores::offices::Offices;
use node_stores::users::random_password;
use office::history::Author;
use office::{Address, Base, EDITS_MAX, Edit, Kind, Order, Source, Verb};
use serde::Deserialize;

use super::{
    Asked, Objects, Refused, address, if_absent, if_match, in_place, reply, unreadable, with_etag,
};
use crate::admin::scope::{self, Scope};
use crate::admin::{Given, Refusal, given, large_json};
use crate::offices::NOT_REPLICATED;

/// A mistyped `dry_run` must not make the change.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct How {
    pub(super) dry_run: bool,
    pub(super) adopt: bool,
    /// Each entry is changed where it is kept. A tenant's token changes only objects.
    pub(super) in_place: bool,
    /// A new tenant gets the bounds that it lacks.
    pub(super) propose: bool,
    /// Each edited token gets a new secret.
    pub(super) generate: bool,
}

/// The edit of a request with the conditions of RFC 9110 §13.1.
pub(super) fn conditional(edit: ObjectEdit, headers: &HeaderMap) -> Result<ObjectEdit, Refusal> {
    Ok(ObjectEdit { if_match: if_match(headers), if_absent: if_absent(headers)?, ..edit })
}

pub(super) async fn one(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(parts): Path<Vec<String>>,
    how: Asked<How>,
    method: Method,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refused> {
    let Query(how) = how?;
    let (verb, fields) = match method {
        Method::PUT => (ObjectVerb::Put, Some(given(body)?)),
        Method::PATCH => (ObjectVerb::Patch, Some(given(body)?)),
        _ => crate::admin::strict::without_fields(body).map(|()| (ObjectVerb::Delete, None))?,
    };
    let edit = conditional(
        ObjectEdit { verb, path: parts.join("/"), fields, ..ObjectEdit::default() },
        &headers,
    )?;
    let changed = objects.change(vec![edit], how, &scope, &headers).await?;
    Ok(with_etag(changed.objects.first().and_then(|it| it.etag.clone()), changed))
}

pub(super) async fn batch(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    how: Asked<How>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refused> {
    let Query(how) = how?;
    if body.as_ref().is_err_and(|rejection| rejection.status() == 413) {
        return Err(Refusal::bad("a batch has at most 512 KiB: make several".into()).into());
    }
    let ObjectBatch { edits } = given(body)?;
    if edits.len() > EDITS_MAX {
        return Err(
            Refusal::bad(format!("a batch has at most {EDITS_MAX} edits: make several")).into()
        );
    }
    let changed = objects.change(edits, how, &scope, &headers).await?;
    Ok(large_json(changed).await?)
}

/// The query of an order that has no dry run, so that nobody believes to have made one.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NoQuery {}

pub(super) async fn erase_former(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(tenant): Path<String>,
    query: Asked<NoQuery>,
    headers: HeaderMap,
) -> Result<Json<ObjectsChanged>, Refused> {
    let Query(NoQuery {}) = query?;
    if scope.tenant().is_some() {
        return Err(scope::refusal("erases nothing").into());
    }
    let domain = address(&tenant, &scope)?.tenant;
    let reply = ObjectsChanged { removed: vec![format!("{domain}/former")], ..Default::default() };
    let author = Author { by: scope.author(&headers), at_ms: node_base::clock::wall_time().0 };
    let erased = objects.keeper.with(move |offices| offices.erase_former(&domain, &author));
    let position = erased.await??.position;
    objects.keeper.changed.notify_one();
    Ok(Json(objects.once_replicated(reply, position).await))
}

fn read(edit: ObjectEdit, scope: &Scope) -> Result<Edit, Refusal> {
    let about =
        |Refusal { status, error }| Refusal { status, error: format!("{}: {error}", edit.path) };
    let address = address(&edit.path, scope).map_err(about)?;
    let verb = match (edit.verb, edit.fields) {
        (ObjectVerb::Put, Some(fields)) => Verb::Put(fields),
        (ObjectVerb::Patch, Some(fields)) => Verb::Patch(fields),
        (ObjectVerb::Delete, None) => Verb::Delete,
        _ => {
            return Err(about(Refusal::bad(
                "put and patch need `fields`, and delete takes none".into(),
            )));
        }
    };
    let base = match (edit.if_match, edit.if_absent) {
        (None, false) => Base::Any,
        (None, true) => Base::Absent,
        (Some(any), false) if any == "*" => Base::Present,
        (Some(version), false) => Base::Version(version),
        (Some(_), true) => {
            return Err(about(Refusal::bad("it cannot both match and be absent".into())));
        }
    };
    Ok(Edit { address, verb, base })
}

fn keep_to_users_max(offices: &Offices, order: &Order, scope: &Scope) -> Result<(), Refusal> {
    let Scope::Tenant { domain, users_max, .. } = scope else { return Ok(()) };
    let mut new = 0;
    for edit in order.edits.iter().filter(|edit| edit.address.kind == Kind::User) {
        let is_put = matches!(edit.verb, Verb::Put(_));
        new += usize::from(is_put && offices.get(&edit.address).map_err(unreadable)?.is_none());
    }
    let all = Address::new(domain, Kind::User, "");
    if new > 0
        && new + offices.list(&all, *users_max).map_err(unreadable)?.objects.len() > *users_max
    {
        return Err(scope::refusal(&format!("adds no user beyond {users_max}")));
    }
    Ok(())
}

/// Writes the hash of a new secret into each edit of a token, and returns the secrets.
fn generate_tokens(order: &mut Order) -> Result<BTreeMap<String, String>, Refusal> {
    let random = || random_password().map_err(|error| Refusal { status: 500, error });
    let mut secrets = BTreeMap::new();
    for Edit { address, verb, .. } in &mut order.edits {
        if address.kind == Kind::Token
            && let Verb::Put(fields) | Verb::Patch(fields) = verb
        {
            let secret = random()? + &random()?;
            fields.insert("sha256".into(), digest(&secret).into());
            if !order.is_dry_run {
                secrets.insert(address.to_string(), secret);
            }
        }
    }
    Ok(secrets)
}

/// What has become of an order.
enum Outcome {
    /// Objects have changed, up to this position of the directory.
    Done(ObjectsChanged, u64),
    /// The order is about entries of the file.
    ForFile(Order),
}

fn carry_out(
    offices: &mut Offices,
    mut order: Order,
    how: How,
    scope: &Scope,
) -> Result<Outcome, Refused> {
    order.author.at_ms = node_base::clock::wall_time().0;
    let mut warnings = Vec::new();
    for Edit { address, verb, .. } in &mut order.edits {
        *address = offices.canonical(address.clone());
        if how.propose
            && address.kind == Kind::Tenant
            && let Verb::Put(fields) = verb
        {
            warnings.extend(offices.propose_tenant(&address.tenant, fields));
        }
    }
    let tokens = if how.generate { generate_tokens(&mut order)? } else { BTreeMap::new() };
    keep_to_users_max(offices, &order, scope)?;
    let mut of_rows = Vec::new();
    if how.in_place && order.scope.is_none() {
        let placed = in_place::placed(&offices.catalog, offices.catalog.entries_of_file(), &order)?;
        if !placed.of_file.is_empty() {
            return Ok(Outcome::ForFile(order));
        }
        warnings.extend(placed.warnings());
        order.edits = placed.of_objects;
        of_rows = placed.steps;
    }
    let mut changed = offices.change(&order, how.adopt)?;
    // A route within a tenant is shown as a route, and not as the change of that tenant.
    changed.steps.retain(|step| {
        step.address.kind != Kind::Tenant
            || of_rows.iter().all(|row| row.address.tenant != step.address.tenant)
    });
    changed.steps.append(&mut of_rows);
    let mut reply = reply::of(&order, &changed.steps, Source::Directory, scope);
    reply.warnings.extend(changed.warnings.iter().map(ToString::to_string));
    reply.warnings.append(&mut warnings);
    reply.tokens = tokens;
    if !order.is_dry_run {
        let edits = order.edits.len();
        tracing::info!(by = order.author.by, edits, "objects were changed through the admin API");
    }
    Ok(Outcome::Done(reply, changed.position))
}

impl Objects {
    pub(super) async fn change(
        &self,
        edits: Vec<ObjectEdit>,
        how: How,
        scope: &Scope,
        headers: &HeaderMap,
    ) -> Result<ObjectsChanged, Refused> {
        let order = Order {
            edits: edits.into_iter().map(|edit| read(edit, scope)).collect::<Result<_, _>>()?,
            author: Author { by: scope.author(headers), at_ms: 0 },
            scope: scope.tenant().map(Into::into),
            is_dry_run: how.dry_run,
        };
        self.give(order, how, scope).await
    }

    /// Has an order checked and stored.
    pub(super) async fn give(
        &self,
        order: Order,
        how: How,
        scope: &Scope,
    ) -> Result<ObjectsChanged, Refused> {
        let only_office = order.only_office().map(String::from);
        let holder = scope.clone();
        let config = self.config.clone();
        let job = move |offices: &mut Offices| {
            holder.confirm(&config)?;
            carry_out(offices, order, how, &holder)
        };
        let outcome = match only_office {
            Some(tenant) => self.within(&tenant, scope, job).await??,
            None => self.keeper.with(job).await??,
        };
        match outcome {
            Outcome::Done(reply, position) => Ok(self.once_replicated(reply, position).await),
            Outcome::ForFile(order) => self.change_file(order).await,
        }
    }

    pub(super) async fn once_replicated(
        &self,
        mut reply: ObjectsChanged,
        position: u64,
    ) -> ObjectsChanged {
        if self.has_other_hosts && !reply.dry_run {
            let is_replicated = self.keeper.await_second_host(position).await;
            reply.replicated = Some(is_replicated);
            if !is_replicated {
                reply.warnings.push(NOT_REPLICATED.into());
            }
        }
        reply
    }
}

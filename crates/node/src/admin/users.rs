//! `/v1/users`: lists and changes users in the same files and database as `rehome users`.

mod condition;
mod phones;

use std::sync::Arc;

use admin_api::{UserLine, UserOrder, UserReferences, UserSettings, UsersReply};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Json, Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use node_config::{Config, Role};
use node_stores::directory::LOOK_EVERY;
use node_stores::users::{Manager, Password, Written};
use office::destination::{Destination, texts};
use office::{Fields, Kind, OPERATOR};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::objects::with_etag;
use super::scope::{self, Scope};
use super::{ANSWER_WITHIN, Given, Owner, PAGE, PAGE_MAX, Refusal, given};
use crate::offices::{Keeper, REPLICATED_WITHIN};
use condition::{Condition, etag};

const PASSWORD_BYTES_MAX: usize = 256;

/// Where the users of this process are kept.
pub(super) struct Users {
    config: Arc<Config>,
    /// The operator's requests read one at a time, as those of each tenant do.
    reading: Arc<Mutex<()>>,
    owner: Owner,
    /// The users are in the directory of a deployment.
    are_replicated: bool,
    /// The offices that users are checked against.
    keeper: Keeper,
}

impl Users {
    pub(super) fn of(config: &Config, keeper: Option<Keeper>, owner: &Owner) -> Option<Self> {
        let keeper = keeper?;
        let is_of_site = config.role.has_engine() || config.role == Role::State;
        (is_of_site && config.users.is_some()).then(|| Self {
            config: Arc::new(config.clone()),
            reading: Arc::default(),
            owner: owner.clone(),
            are_replicated: config.member.is_some()
                && config.users.as_ref().is_some_and(|users| users.url.is_none()),
            keeper,
        })
    }

    /// Answers a change when it is in force here and stored at the other site. The answer has never
    /// had a body, so a header says whether that site was reached.
    async fn once_in_force(&self) -> Response {
        let keeper = &self.keeper;
        let caught_up = keeper.with(|offices| offices.position());
        if !self.are_replicated {
            // If the offices are busy for longer, the follower of the users has looked by itself.
            drop(timeout(2 * LOOK_EVERY, caught_up).await);
            return StatusCode::NO_CONTENT.into_response();
        }
        let stored = timeout(REPLICATED_WITHIN, async {
            let Ok(position) = caught_up.await else { return false };
            keeper.await_second_host(position).await
        });
        let is_replicated = stored.await.unwrap_or(false);
        (StatusCode::NO_CONTENT, [("rehome-replicated", is_replicated.to_string())]).into_response()
    }

    /// Runs a job that only reads. It takes no office's turn, because a database may be slow.
    async fn read<T: Send + 'static>(
        &self,
        scope: Scope,
        job: impl FnOnce(&mut Manager, &Config, Scope) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        match scope.tenant().map(String::from) {
            Some(tenant) => self.run(tenant, scope, async {}, job).await,
            None => self.run(OPERATOR.into(), scope, self.reading.clone().lock_owned(), job).await,
        }
    }

    /// Runs a job in the turn of a user's office, so that no object takes a number meanwhile.
    async fn change<T: Send + 'static>(
        &self,
        user: &str,
        scope: Scope,
        job: impl FnOnce(&mut Manager, &Config, Scope) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let domain = user.split_once('@').unwrap_or_default().1.trim().to_ascii_lowercase();
        let is_own = self.config.with_current(|config| {
            let mut own = config.registrar.iter().flat_map(|registrar| &registrar.domains);
            domain.is_empty() || own.any(|own| own.eq_ignore_ascii_case(&domain))
        });
        let office = if is_own { OPERATOR } else { &domain };
        self.run(office.into(), scope, self.keeper.turns.of_office(office), job).await
    }

    /// Runs `job` on a thread of its own, and outside the lock of the offices, since disks and
    /// databases block. A tenant's token pays for it with its share of the time.
    async fn run<T: Send + 'static>(
        &self,
        office: String,
        scope: Scope,
        turn: impl Future<Output: Send + 'static>,
        job: impl FnOnce(&mut Manager, &Config, Scope) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let share = match scope.tenant() {
            Some(tenant) => Some(self.keeper.turns.share_of(tenant).await?),
            None => None,
        };
        let keeper = self.keeper.clone();
        let config = self.config.clone();
        let work = move || {
            let catalog = Arc::new(keeper.lock().run(|offices| offices.catalog.excerpt(&office)));
            scope.confirm(&config)?;
            let mut manager =
                Manager::within(catalog.file(), scope.tenant()).map_err(Refusal::conflict)?;
            manager.offices = Some(catalog.clone());
            job(&mut manager, catalog.file(), scope)
        };
        let done = timeout(ANSWER_WITHIN, async {
            let turn = turn.await;
            let charged = move || {
                let _turn = turn;
                match share {
                    Some(mut share) => share.pay_for(work),
                    None => work(),
                }
            };
            tokio::task::spawn_blocking(charged).await
        });
        let error = "the file or database of the users is slow; a change may still be made";
        let done = done.await.map_err(|_| Refusal { status: 503, error: error.into() })?;
        done.map_err(|error| Refusal { status: 500, error: error.to_string() })?
    }
}

type Shared = State<Option<Arc<Users>>>;

pub(super) fn routes<S>(users: Option<Users>) -> Router<S> {
    Router::new()
        .route("/v1/users", get(list))
        .route("/v1/users/{user}", get(one).put(set).delete(remove))
        .route("/v1/users/{user}/references", get(references))
        .route("/v1/tenants/{tenant}/phones", get(phones::list))
        .with_state(users.map(Arc::new))
}

fn available(State(users): Shared) -> Result<Arc<Users>, Refusal> {
    let users = users.filter(|users| users.config.role.has_engine());
    users.ok_or_else(|| Refusal::wrong_role("only an engine with [users] knows users"))
}

#[derive(Deserialize)]
struct Search {
    #[serde(default)]
    search: String,
    limit: Option<usize>,
}

async fn list(
    Extension(scope): Extension<Scope>,
    users: Shared,
    query: Result<Query<Search>, QueryRejection>,
) -> Result<Json<UsersReply>, Refusal> {
    let Query(Search { search, limit }) = query.map_err(|it| Refusal::bad(it.body_text()))?;
    let (users, search) = (available(users)?, search.to_lowercase());
    let limit = limit.unwrap_or(PAGE).clamp(1, PAGE_MAX);
    let listed = users.read(scope, move |manager, _, scope| {
        let listing = match scope.tenant() {
            Some(domain) => manager.list_of(domain),
            None => manager.list(),
        };
        let listing = listing.map_err(|why| scope.unreadable(why))?;
        let mut reply = UsersReply::default();
        for user in listing
            .users_of(scope.tenant())
            .map(|it| line(it, &scope))
            .filter(|it| it.user.to_lowercase().contains(&search))
        {
            reply.total += 1;
            if reply.users.len() < limit {
                reply.users.push(with_notes(user, manager, &scope)?);
            }
        }
        if scope.tenant().is_none() {
            reply.mistakes = listing.mistakes;
        }
        Ok(reply)
    });
    listed.await.map(Json)
}

async fn one(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
) -> Result<Response, Refusal> {
    let (users, user) = (available(users)?, scope.user(&user)?);
    let found = users.read(scope, move |manager, _, scope| {
        let found = shown(manager, &user, &scope)?;
        found.ok_or_else(|| Refusal { status: 404, error: format!("there is no user `{user}`") })
    });
    let found = found.await?;
    Ok(with_etag(Some(etag(&found.settings)), found))
}

async fn references(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
) -> Result<Json<UserReferences>, Refusal> {
    let users = available(users)?;
    let user = scope.user(&user)?;
    let found = users.read(scope, move |manager, _, scope| {
        if manager.find(&user).map_err(|why| scope.unreadable(why))?.is_none() {
            return Err(Refusal { status: 404, error: format!("there is no user `{user}`") });
        }
        manager.references(&user).map_err(|why| scope.unreadable(why))
    });
    Ok(Json(UserReferences { references: found.await? }))
}

/// Reads a user as `GET /v1/users/{user}` returns it. A PUT compares its ETag with this reading.
fn shown(manager: &mut Manager, user: &str, scope: &Scope) -> Result<Option<UserLine>, Refusal> {
    let Some(found) = manager.find(user).map_err(|why| scope.unreadable(why))? else {
        return Ok(None);
    };
    with_notes(line(found, scope), manager, scope).map(Some)
}

fn line(user: Value, scope: &Scope) -> UserLine {
    let text = |key: &str| user[key].as_str().unwrap_or_default().to_owned();
    UserLine {
        user: text("user"),
        source: scope.tenant().map_or_else(|| text("source"), Into::into),
        has_password: user["algorithms"].as_array().is_some_and(|all| !all.is_empty()),
        forward_all: None,
        settings: UserSettings::deserialize(&user).unwrap_or_default(),
    }
}

/// Adds the forward of all calls and the label, which are read only for the users that are shown.
fn with_notes(mut line: UserLine, manager: &Manager, scope: &Scope) -> Result<UserLine, Refusal> {
    let forward = manager.forward_of_all(&line.user).map_err(|why| scope.unreadable(why))?;
    line.forward_all = forward.map(|forward| forward.to);
    line.settings.display_name = manager.label(&line.user).map_err(|why| scope.unreadable(why))?;
    Ok(line)
}

/// The fields of an entry. A default is a null, which takes its key out of the entry.
fn fields(settings: &UserSettings) -> Map<String, Value> {
    let mut fields = json!(settings).as_object().cloned().unwrap_or_default();
    for (key, value) in &mut fields {
        if value.as_array().is_some_and(Vec::is_empty)
            || *value == ""
            || value.as_bool() == Some(false)
            || (key == "ring" && *value == "all")
        {
            *value = Value::Null;
        }
    }
    fields
}

/// The fields of a user whom [`Manager::find`] has found.
fn fields_of(user: Option<&Value>) -> Fields {
    fields(&user.and_then(|user| UserSettings::deserialize(user).ok()).unwrap_or_default())
}

/// The part of a patch that a scope may make. A tenant's token may repeat the operator's fields,
/// but they are not written, or that could undo a lock that has just come from another host.
fn within_rights(scope: &Scope, old: &Fields, mut patch: Fields) -> Result<Fields, Refusal> {
    if scope.tenant().is_none() {
        return Ok(patch);
    }
    for (field, new) in &patch {
        let before = old.get(field).unwrap_or(&Value::Null);
        if new != before && !Kind::User.lets_tenant_change(field) {
            return Err(scope::refusal(&format!("cannot change or remove a user's `{field}`")));
        }
    }
    let known = texts(&old["forward"]);
    for text in texts(&patch["forward"]).into_iter().filter(|text| !known.contains(text)) {
        if Destination::parse(telephone::trim(text)).is_some_and(Destination::is_operators_choice) {
            return Err(scope::refusal("cannot forward to a trunk or an application"));
        }
    }
    patch.retain(|field, _| Kind::User.lets_tenant_change(field));
    Ok(patch)
}

fn with_warning(mut response: Response, warning: Option<String>) -> Response {
    if let Some(Ok(warning)) = warning.map(TryInto::try_into) {
        response.headers_mut().insert("rehome-warning", warning);
    }
    response
}

async fn set(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refusal> {
    let (users, UserOrder { settings, password }) = (available(users)?, given(body)?);
    if password.as_ref().is_some_and(|it| !(1..=PASSWORD_BYTES_MAX).contains(&it.len())) {
        return Err(Refusal::bad(format!("give a password of 1 to {PASSWORD_BYTES_MAX} bytes")));
    }
    let user = scope.user(&user)?;
    let condition = Condition::of(&headers)?;
    let by = scope.author(&headers);
    let author = by.clone();
    let named = user.clone();
    let written = users.change(&named, scope, move |manager, _, scope| {
        manager.by = author;
        let mut put = || {
            let old = shown(manager, &user, &scope)?;
            if let Some(condition) = &condition {
                condition.check(&user, old.as_ref())?;
            }
            let exists = old.is_some();
            let before = fields(&old.as_ref().map(|it| it.settings.clone()).unwrap_or_default());
            let mut patch = within_rights(&scope, &before, fields(&settings))?;
            // A command with `--config`, or another engine, can write the user after the ETag was
            // checked. Only the fields that differ are written here, so that its change stays.
            if condition.is_some()
                && let Some(UserLine { source, .. }) = old
            {
                patch.retain(|field, new| new != before.get(field).unwrap_or(&Value::Null));
                if patch.is_empty() && password.is_none() {
                    return Ok(Written { source, ..Written::default() });
                }
            }
            if !exists && let Scope::Tenant { domain, users_max, .. } = &scope {
                let all = manager.list_of(domain).map_err(|why| scope.unreadable(why))?;
                if all.users_of(Some(domain)).count() >= *users_max {
                    return Err(scope::refusal(&format!("adds no user beyond {users_max}")));
                }
                let objection = manager.objection_to_name(&user);
                if let Some(mistake) = objection.map_err(|why| scope.unreadable(why))? {
                    scope::count_refused_name();
                    return Err(Refusal::conflict(mistake.to_string()));
                }
            }
            let password = || Ok(password.clone().map_or(Password::Keep, Password::Set));
            manager.put(&user, exists, patch, password).map_err(Refusal::bad)
        };
        // The console asks all sites, so the same user may arrive from another one in between.
        match put() {
            Err(Refusal { status: 400, .. }) => put(),
            done => done,
        }
    });
    let written = written.await?;
    let source = written.source;
    tracing::info!(source, by, "a user was added or changed through the admin API");
    Ok(with_warning(users.once_in_force().await, written.warning))
}

/// A user who is not there counts as removed: several engines may share one database.
async fn remove(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let (users, user) = (available(users)?, scope.user(&user)?);
    let named = user.clone();
    let removed = users.change(&named, scope, move |manager, _, scope| {
        manager.by = scope.author(&headers);
        let Some(old) = manager.find(&user).map_err(|why| scope.unreadable(why))? else {
            return Ok(None);
        };
        // A tenant cannot shed a user's bounds by a removal.
        let old = fields_of(Some(&old));
        within_rights(&scope, &old, old.keys().map(|key| (key.clone(), Value::Null)).collect())?;
        let written = manager.remove(&user).map_err(|why| scope.unreadable(why))?;
        let source = written.source;
        tracing::info!(source, by = manager.by, "a user was removed through the admin API");
        Ok(written.warning)
    });
    let warning = removed.await?;
    Ok(with_warning(users.once_in_force().await, warning))
}

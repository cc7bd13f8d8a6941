//! `/v1/users`: lists and changes users in the same files and database as `rehome users`.
//!
//! Changes need `admin.token`. Without one, every account on the machine may use the admin API, and
//! could make itself a user who calls at the operator's cost.

use std::sync::Arc;

use admin_api::{UserLine, UserOrder, UserSettings, UsersReply};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{Extension, Json, Path, Query, State};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse as _, Response};
use axum::routing::get;
use node_config::Config;
use node_stores::directory::LOOK_EVERY;
use node_stores::users::{Manager, Password, objection};
use office::destination::Destination;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use tokio::sync::{Mutex, OwnedRwLockWriteGuard};
use tokio::time::timeout;

use super::scope::{self, Scope};
use super::{ANSWER_WITHIN, Given, PAGE, PAGE_MAX, Refusal, given};
use crate::offices::{Keeper, REPLICATED_WITHIN};

const PASSWORD_BYTES_MAX: usize = 256;
const READ_ONLY: &str = "users are changed here only when this process has `admin.token`; \
    `rehome users add` works without";

/// Where the users of this process are kept.
pub(super) struct Users {
    /// Its lock lets one request at a time read or write them.
    config: Arc<Mutex<Config>>,
    may_change: bool,
    /// The users are in the directory of a deployment.
    are_replicated: bool,
    /// The offices that users are checked against.
    keeper: Option<Keeper>,
}

impl Users {
    pub(super) fn of(config: &Config, keeper: Option<Keeper>) -> Option<Self> {
        let may_change = config.admin.as_ref().is_some_and(|admin| admin.token.is_some());
        (config.role.has_engine() && config.users.is_some()).then(|| Self {
            config: Arc::new(Mutex::new(config.clone())),
            may_change,
            are_replicated: config.member.is_some()
                && config.users.as_ref().is_some_and(|users| users.url.is_none()),
            keeper,
        })
    }

    /// Holds changes of objects up, so that none takes a number between its check and its write.
    async fn take_turn(&self) -> Result<Option<OwnedRwLockWriteGuard<()>>, Refusal> {
        let Some(keeper) = &self.keeper else { return Ok(None) };
        let Ok(turn) = timeout(ANSWER_WITHIN, keeper.turns.of_file()).await else {
            let error = "other changes are being made, and this one was not; ask again";
            return Err(Refusal { status: 503, error: error.into() });
        };
        Ok(Some(turn))
    }

    /// Answers a change when it is in force here and stored at the other site. The answer has never
    /// had a body, so a header says whether that site was reached.
    async fn once_in_force(&self) -> Response {
        let Some(keeper) = &self.keeper else { return StatusCode::NO_CONTENT.into_response() };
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

    /// Runs `job` on a thread of its own, since disks and databases block.
    async fn with<T: Send + 'static>(
        &self,
        scope: Scope,
        job: impl FnOnce(&mut Manager, Scope) -> Result<T, Refusal> + Send + 'static,
    ) -> Result<T, Refusal> {
        let done = timeout(ANSWER_WITHIN, async {
            let config = self.config.clone().lock_owned().await;
            let run = move || {
                scope.confirm(&config)?;
                job(&mut Manager::of(&config.current()).map_err(Refusal::conflict)?, scope)
            };
            tokio::task::spawn_blocking(run).await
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
        .with_state(users.map(Arc::new))
}

fn readable(State(users): Shared) -> Result<Arc<Users>, Refusal> {
    users.ok_or_else(|| Refusal::wrong_role("only an engine with [users] knows users"))
}

fn writable(users: Shared) -> Result<Arc<Users>, Refusal> {
    let users = Some(readable(users)?).filter(|users| users.may_change);
    users.ok_or_else(|| Refusal { status: 403, error: READ_ONLY.into() })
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
    let (users, search) = (readable(users)?, search.to_lowercase());
    let limit = limit.unwrap_or(PAGE).clamp(1, PAGE_MAX);
    let read_only = (!users.may_change).then(|| READ_ONLY.to_owned());
    let listed = users.with(scope, move |manager, scope| {
        let listing = match scope.tenant() {
            Some(domain) => manager.list_of(domain),
            None => manager.list(),
        };
        let listing = listing.map_err(|why| scope.unreadable(why))?;
        let mut reply = UsersReply { read_only, ..UsersReply::default() };
        for user in listing
            .users_of(scope.tenant())
            .map(|it| line(it, &scope))
            .filter(|it| it.user.to_lowercase().contains(&search))
        {
            reply.total += 1;
            if reply.users.len() < limit {
                reply.users.push(with_forward(user, manager, &scope)?);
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
) -> Result<Json<UserLine>, Refusal> {
    let (users, user) = (readable(users)?, scope.user(&user)?);
    let found = users.with(scope, move |manager, scope| {
        let found =
            manager.find(&user).map_err(|why| scope.unreadable(why))?.map(|it| line(it, &scope));
        let Some(found) = found else {
            return Err(Refusal { status: 404, error: format!("there is no user `{user}`") });
        };
        with_forward(found, manager, &scope)
    });
    found.await.map(Json)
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

/// Adds the forward of all calls, which is read only for the users that an answer shows.
fn with_forward(mut line: UserLine, manager: &Manager, scope: &Scope) -> Result<UserLine, Refusal> {
    let forward = manager.forward_of_all(&line.user).map_err(|why| scope.unreadable(why))?;
    line.forward_all = forward.map(|forward| forward.to);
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

/// A user's destinations and bounds are the operator's. A tenant cannot shed them by a removal.
fn keep_rights(scope: &Scope, old: Option<Value>, new: &UserSettings) -> Result<(), Refusal> {
    let rights = |it: &UserSettings| (it.dial.clone(), it.calls_max, it.calls_per_minute);
    let old = old.map(|it| line(it, scope).settings).unwrap_or_default();
    let minutes = old.outside_minutes_per_day.flatten();
    let are_kept = rights(&old) == rights(new)
        && new.outside_minutes_per_day.is_none_or(|wanted| wanted == minutes)
        && new.locked.is_none_or(|wanted| wanted == old.locked.unwrap_or(false));
    if scope.tenant().is_some() && !are_kept {
        return Err(scope::refusal("cannot change or remove a user's `dial`, bounds and lock"));
    }
    let mut added = new.forward.iter().filter(|text| !old.forward.contains(text));
    let is_operators = |text: &String| {
        Destination::parse(telephone::trim(text)).is_some_and(Destination::is_operators_choice)
    };
    if scope.tenant().is_some() && added.any(is_operators) {
        return Err(scope::refusal("cannot forward to a trunk or an application"));
    }
    Ok(())
}

async fn set(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
    headers: HeaderMap,
    body: Given,
) -> Result<Response, Refusal> {
    let (users, UserOrder { settings, password }) = (writable(users)?, given(body)?);
    if password.as_ref().is_some_and(|it| !(1..=PASSWORD_BYTES_MAX).contains(&it.len())) {
        return Err(Refusal::bad(format!("give a password of 1 to {PASSWORD_BYTES_MAX} bytes")));
    }
    let user = scope.user(&user)?;
    let by = scope.author(&headers);
    let author = by.clone();
    let keeper = users.keeper.clone();
    let turn = users.take_turn().await?;
    let written = users.with(scope, move |manager, scope| {
        let _turn = turn;
        manager.by = author;
        manager.objection = Box::new(move |user, old, new| {
            objection(&keeper.as_ref()?.lock().offices.catalog, user, old, new)
        });
        let mut put = || {
            let old = manager.find(&user).map_err(|why| scope.unreadable(why))?;
            let exists = old.is_some();
            keep_rights(&scope, old, &settings)?;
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
            manager.put(&user, exists, fields(&settings), password).map_err(Refusal::bad)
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
    let mut response = users.once_in_force().await;
    if let Some(Ok(warning)) = written.warning.map(TryInto::try_into) {
        response.headers_mut().insert("rehome-warning", warning);
    }
    Ok(response)
}

/// A user who is not there counts as removed: several engines may share one database.
async fn remove(
    Extension(scope): Extension<Scope>,
    users: Shared,
    Path(user): Path<String>,
    headers: HeaderMap,
) -> Result<Response, Refusal> {
    let (users, user) = (writable(users)?, scope.user(&user)?);
    let removed = users.with(scope, move |manager, scope| {
        manager.by = scope.author(&headers);
        if let Some(old) = manager.find(&user).map_err(|why| scope.unreadable(why))? {
            let removed = UserSettings {
                outside_minutes_per_day: Some(None),
                locked: Some(false),
                ..UserSettings::default()
            };
            keep_rights(&scope, Some(old), &removed)?;
            let source = manager.remove(&user).map_err(|why| scope.unreadable(why))?.source;
            tracing::info!(source, by = manager.by, "a user was removed through the admin API");
        }
        Ok(())
    });
    removed.await?;
    Ok(users.once_in_force().await)
}

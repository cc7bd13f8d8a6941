//! `/v1/tenants`, `/v1/batch` and `/v1/undo`: one API for the objects of all kinds (decision 58).

mod changing;
mod files;
mod in_place;
mod prompts;
mod reply;
pub(crate) mod services;
mod sweeping;
mod switches;
mod undoing;

use std::sync::Arc;

use admin_api::{ObjectMistake, ObjectsPage, ObjectsRefused};
use axum::Router;
use axum::extract::rejection::QueryRejection;
use axum::extract::{DefaultBodyLimit, Extension, Json, Path, Query, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use node_config::Config;
use node_stores::expiry::ExpiryClock;
use node_stores::objects::Storage;
use node_stores::offices::{ChangeError, Offices};
use office::history::Change;
use office::{Address, Cause, Kind};
use serde::Deserialize;

use super::scope::{self, Scope};
use super::{FILE_BODY_BYTES_MAX, Owner, PAGE, PAGE_MAX, Refusal, large_json};
use crate::admin::reload::FileWriter;
use crate::offices::Keeper;

/// A batch with its history has to fit into what another host takes as a whole.
const BATCH_BYTES_MAX: usize = 512 << 10;
/// So many mistakes of one change are told.
const MISTAKES_MAX: usize = 20;

#[derive(Clone)]
struct Objects {
    keeper: Keeper,
    file: FileWriter,
    /// The configuration knows the tokens of the tenants.
    config: Arc<Config>,
    storage: Option<Storage>,
    has_other_hosts: bool,
}

/// Starts to sweep the storage, and gives the routes. Only an engine has either.
pub(crate) fn start<S>(
    config: &Config,
    keeper: Keeper,
    file: FileWriter,
    owner: &Owner,
) -> Result<Router<S>, String>
where
    S: Clone + Send + Sync + 'static,
{
    if !config.role.has_engine() {
        return Ok(Router::new());
    }
    let storage = Storage::of(config)?;
    if let Some(storage) = storage.clone() {
        let expiry = ExpiryClock::open(config.site.data_dir.as_deref(), "sounds");
        tokio::spawn(sweeping::run(
            keeper.clone(),
            (storage, expiry),
            super::Boxes::of(config)?,
            owner.clone(),
        ));
    }
    let object = get(one).put(changing::one).patch(changing::one).delete(changing::one);
    let sound = get(prompts::download).put(prompts::upload);
    let restore = post(undoing::restore).layer(DefaultBodyLimit::max(FILE_BODY_BYTES_MAX));
    let routes = Router::new()
        .route("/v1/tenants", get(tenants))
        .route("/v1/tenants/{tenant}", object.clone())
        .route("/v1/tenants/{tenant}/changes", get(changes))
        .route("/v1/tenants/{tenant}/former", delete(changing::erase_former))
        .route("/v1/tenants/{tenant}/files", get(files::list))
        .route("/v1/tenants/{tenant}/files/{*name}", get(files::fetch).delete(files::delete))
        .route("/v1/tenants/{tenant}/{kind}", get(list))
        .route("/v1/tenants/{tenant}/{kind}/{name}", object)
        .route("/v1/tenants/{tenant}/{kind}/{name}/sound", sound)
        .route("/v1/adopt", post(in_place::adopt))
        .route("/v1/undo", post(undoing::undo))
        .route("/v1/restore", restore)
        .route("/v1/batch", post(changing::batch).layer(DefaultBodyLimit::max(BATCH_BYTES_MAX)));
    let has_other_hosts = config.member.is_some();
    Ok(routes.with_state(Objects {
        keeper,
        file,
        config: Arc::new(config.clone()),
        storage,
        has_other_hosts,
    }))
}

impl Objects {
    /// Runs a job that concerns one office.
    async fn within<T: Send + 'static>(
        &self,
        tenant: &str,
        scope: &Scope,
        job: impl FnOnce(&mut Offices) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        match scope.tenant() {
            Some(own) => self.keeper.within_share(own, job).await,
            None => self.keeper.within(tenant, job).await,
        }
    }
}

/// A refusal that can name fields.
struct Refused(Refusal, Vec<ObjectMistake>);

impl From<Refusal> for Refused {
    fn from(refusal: Refusal) -> Self {
        Self(refusal, Vec::new())
    }
}

impl From<QueryRejection> for Refused {
    fn from(rejection: QueryRejection) -> Self {
        Refusal::bad(rejection.body_text()).into()
    }
}

impl From<ChangeError> for Refused {
    fn from(error: ChangeError) -> Self {
        let office::Refusal { cause, mut mistakes } = match error {
            ChangeError::Refused(refusal) => refusal,
            ChangeError::Closed(why) => return Refusal::conflict(why).into(),
            ChangeError::Store(why) => return unreadable(why).into(),
        };
        let status = match cause {
            Cause::Invalid => 400,
            Cause::Forbidden => 403,
            Cause::Missing => 404,
            Cause::Conflict => 409,
            Cause::Outdated => 412,
            Cause::NamesUsedUp => {
                scope::count_refused_name();
                409
            }
        };
        mistakes.truncate(MISTAKES_MAX);
        let lines: Vec<_> = mistakes.iter().map(ToString::to_string).collect();
        let told = |office::Mistake { object, field, what, remedy }| ObjectMistake {
            path: object.to_string(),
            field,
            what,
            remedy,
        };
        Self(Refusal { status, error: lines.join("\n") }, mistakes.into_iter().map(told).collect())
    }
}

impl From<office::Refusal> for Refused {
    fn from(refusal: office::Refusal) -> Self {
        ChangeError::Refused(refusal).into()
    }
}

impl IntoResponse for Refused {
    fn into_response(self) -> Response {
        let Self(Refusal { status, error }, mistakes) = self;
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
        (status, Json(ObjectsRefused { error, mistakes })).into_response()
    }
}

fn unreadable(why: String) -> Refusal {
    Refusal { status: 503, error: format!("the directory of this host fails: {why}") }
}

/// The value of `If-Match`, without its quotes.
pub(crate) fn if_match(headers: &HeaderMap) -> Option<String> {
    Some(
        String::from_utf8_lossy(headers.get(header::IF_MATCH)?.as_bytes()).trim_matches('"').into(),
    )
}

/// Whether a change has `If-None-Match: *`.
pub(super) fn if_absent(headers: &HeaderMap) -> Result<bool, Refusal> {
    match headers.get(header::IF_NONE_MATCH) {
        Some(value) if value != "*" => {
            Err(Refusal::bad("a change takes `If-None-Match` only with `*`".into()))
        }
        value => Ok(value.is_some()),
    }
}

pub(super) fn with_etag(etag: Option<String>, body: impl serde::Serialize) -> Response {
    (etag.map(|etag| [(header::ETAG, format!("\"{etag}\""))]), Json(body)).into_response()
}

/// Reads the path of an object that the token may see.
fn address(path: &str, scope: &Scope) -> Result<Address, Refusal> {
    let address = Address::parse(path).ok_or_else(|| {
        let kinds: Vec<_> = Kind::ALL[1..].iter().map(|kind| kind.plural()).collect();
        let error = format!(
            "write DOMAIN or DOMAIN/KIND/NAME. The kinds are {}; a name has up to 64 letters, \
             digits and + - _ . * #",
            kinds.join(", ")
        );
        Refusal { status: 404, error }
    })?;
    match scope.tenant() {
        Some(own) if own != address.tenant => {
            Err(scope::refusal(&format!("is good for {own} alone")))
        }
        Some(_) if !address.kind.is_shown_to_tenant() => {
            Err(scope::refusal("opens neither routes nor trunks nor tokens"))
        }
        Some(_) | None => Ok(address),
    }
}

/// The address under which an object of an existing office is kept.
fn within_office(offices: &Offices, address: Address) -> Result<Address, Refusal> {
    if !offices.has(&address.tenant) {
        return Err(Refusal {
            status: 404,
            error: format!("there is no tenant {}", address.tenant),
        });
    }
    Ok(offices.canonical(address))
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Page {
    limit: Option<usize>,
    cursor: Option<String>,
    /// Of the history, only the changes that have lost.
    #[serde(default)]
    overruled: bool,
    /// Of the history, only the changes of this object.
    path: Option<String>,
}

impl Page {
    fn limit(&self) -> usize {
        self.limit.unwrap_or(PAGE).clamp(1, PAGE_MAX)
    }
}

type Asked<T> = Result<Query<T>, QueryRejection>;

async fn tenants(
    State(objects): State<Objects>,
    page: Asked<Page>,
) -> Result<Json<ObjectsPage>, Refused> {
    let Query(page) = page?;
    let listed = objects.keeper.with(move |offices| {
        offices.tenants(page.cursor.as_deref().unwrap_or_default(), page.limit())
    });
    Ok(Json(listed.await?))
}

async fn list(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path((tenant, kind)): Path<(String, String)>,
    page: Asked<Page>,
) -> Result<Response, Refused> {
    let Query(page) = page?;
    let any = address(&format!("{tenant}/{kind}/any"), &scope)?;
    let after = Address { name: page.cursor.clone().unwrap_or_default(), ..any };
    let listed = objects.within(&tenant, &scope, move |offices| {
        offices.list(&within_office(offices, after)?, page.limit()).map_err(unreadable)
    });
    Ok(large_json(listed.await??).await?)
}

async fn one(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(parts): Path<Vec<String>>,
) -> Result<Response, Refused> {
    let address = address(&parts.join("/"), &scope)?;
    let found = objects.within(&parts[0], &scope, move |offices| {
        let address = within_office(offices, address)?;
        let found = offices.get(&address).map_err(unreadable)?;
        let error = match address.kind {
            Kind::Tenant => "your own office is no tenant, and has its settings in the file".into(),
            _ => format!("there is no object {address}"),
        };
        found.ok_or(Refusal { status: 404, error })
    });
    let mut object = found.await??;
    reply::hide_routes(&scope, Some(&mut object.fields));
    Ok(with_etag(object.etag.clone(), object))
}

async fn changes(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(tenant): Path<String>,
    page: Asked<Page>,
) -> Result<Response, Refused> {
    let Query(page) = page?;
    let address = address(&tenant, &scope)?;
    let only = page.path.as_ref().map(|path| self::address(path, &scope)).transpose()?;
    let is_operator = scope.tenant().is_none();
    let listed = objects.within(&tenant, &scope, move |offices| {
        let only = only.map(|object| offices.canonical(object));
        let is_wanted = |change: &Change| {
            let may_see = is_operator || change.object.kind.is_shown_to_tenant();
            let is_meant = only.as_ref().is_none_or(|object| *object == change.object);
            may_see && is_meant && (change.is_overruled || !page.overruled)
        };
        // The history also tells who took a tenant out of the file.
        let has_left =
            !offices.has(&address.tenant) && offices.catalog.stored().contains_key(&address.tenant);
        let tenant =
            if has_left { address.tenant } else { within_office(offices, address)?.tenant };
        offices
            .changes(&tenant, is_wanted, page.cursor.as_deref(), page.limit())
            .map_err(unreadable)
    });
    let mut history = listed.await??;
    for change in &mut history.changes {
        reply::hide_routes(&scope, change.before.iter_mut().chain(&mut change.after));
    }
    Ok(large_json(history).await?)
}

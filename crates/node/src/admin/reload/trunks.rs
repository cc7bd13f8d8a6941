//! `/v1/trunks`: lists all trunks, and changes one of the file.

use admin_api::{KeyChange, TrunkChange, TrunkEntry, TrunkOrder, TrunksReply};
use axum::Router;
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Extension, Json, Path, Query, State};
use axum::http::HeaderMap;
use axum::routing::{get, put};
use office::file::Edit;
use office::{Address, Fields, Kind, OPERATOR};
use serde::Deserialize;
use serde_json::Value;

use super::file::{ConfigFile, PASSWORD_FILE, shown};
use super::{FileWriter, with};
use crate::admin::Refusal;
use crate::admin::scope::Scope;

pub(super) fn routes<S>(writer: &FileWriter) -> Router<S> {
    Router::new()
        .route("/v1/trunks", get(list))
        .route("/v1/trunks/{name}", put(set).delete(remove))
        .with_state(writer.clone())
}

/// A mistyped `preview` must not make the change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct How {
    #[serde(default)]
    preview: bool,
}

type Asked = Result<Query<How>, QueryRejection>;

async fn list(State(writer): State<FileWriter>) -> Result<Json<TrunksReply>, Refusal> {
    let in_force = writer.keeper.with(|offices| offices.trunks()).await?;
    let listed = with(writer.changer, |changer| {
        let file = changer.open()?;
        let closed = changer.may_change().err().map(|refusal| refusal.error);
        let read_only = closed.or(file.read_only(Kind::Trunk).map(Into::into));
        Ok(Json(TrunksReply { trunks: listed(&file), read_only, in_force }))
    });
    listed.await?
}

async fn set(
    State(writer): State<FileWriter>,
    Extension(scope): Extension<Scope>,
    Path(name): Path<String>,
    how: Asked,
    headers: HeaderMap,
    body: Result<Json<TrunkOrder>, JsonRejection>,
) -> Result<Json<TrunkChange>, Refusal> {
    let Json(order) = body.map_err(|error| Refusal::bad(error.body_text()))?;
    change(writer, name, Some(order), how, scope.author(&headers)).await
}

async fn remove(
    State(writer): State<FileWriter>,
    Extension(scope): Extension<Scope>,
    Path(name): Path<String>,
    how: Asked,
    headers: HeaderMap,
) -> Result<Json<TrunkChange>, Refusal> {
    change(writer, name, None, how, scope.author(&headers)).await
}

async fn change(
    writer: FileWriter,
    name: String,
    order: Option<TrunkOrder>,
    how: Asked,
    by: String,
) -> Result<Json<TrunkChange>, Refusal> {
    let Query(How { preview }) = how.map_err(|error| Refusal::bad(error.body_text()))?;
    let changed = writer.in_turn(move |changer| {
        if let Some(object) = changer.keeper.lock().offices.catalog.trunk_object(&name) {
            let error = format!("`{name}` is the object {object}: change it under /v1/tenants");
            return Err(Refusal::conflict(error));
        }
        let mut keys = Vec::new();
        let mut change = changer.write(&by, preview, |file| {
            keys = changes(file, &name, order.as_ref());
            edit(file, &name, order.as_ref()).map(|edit| vec![edit])
        })?;
        if order.is_some() && !changer.keeper.lock().offices.catalog.routes_to(&name) {
            let what = "no route sends calls through this trunk: add one with `rehome routes add`";
            change.warnings.insert(0, what.into());
        }
        Ok(TrunkChange { changes: keys, ..change })
    });
    writer.once_stored(changed.await??).await.map(Json)
}

/// The trunks of a file with all their keys, in its order.
fn written(file: &ConfigFile) -> Vec<Fields> {
    let trunks = file.source.values().and_then(|mut values| values.remove("trunk"));
    trunks.and_then(|trunks| trunks.try_into().ok()).unwrap_or_default()
}

pub(super) fn listed(file: &ConfigFile) -> Vec<TrunkEntry> {
    let entry = |keys: Fields| TrunkEntry {
        name: keys.get("name").and_then(Value::as_str).unwrap_or_default().into(),
        has_password: keys.contains_key(PASSWORD_FILE),
        settings: keys.into_iter().filter(|(key, _)| key != "name" && is_shown(key)).collect(),
    };
    written(file).into_iter().map(entry).collect()
}

/// The edit that adds or changes a trunk, or removes it if there is no `order`.
pub(super) fn edit(
    file: &ConfigFile,
    name: &str,
    order: Option<&TrunkOrder>,
) -> Result<Edit, Refusal> {
    let found = file.entries.keys().find(|it| it.kind == Kind::Trunk && it.name == name);
    let address = found.cloned().unwrap_or(Address::new(OPERATOR, Kind::Trunk, name));
    let Some(order) = order else { return Ok(Edit { address, keys: None }) };
    check_order(order)?;
    let mut keys = order.settings.clone();
    if let Some(password) = &order.password {
        keys.insert("password".into(), password.as_str().into());
    }
    Ok(Edit { address, keys: Some(keys) })
}

/// A password that somebody has written into the trunk by mistake is not shown either.
fn is_shown(key: &str) -> bool {
    !key.ends_with("_file") && !key.to_lowercase().contains("password")
}

fn check_order(order: &TrunkOrder) -> Result<(), Refusal> {
    if let Some(key) = order.settings.keys().find(|key| *key == "name" || !is_shown(key)) {
        return Err(Refusal::bad(format!(
            "`{key}` cannot be set here: the name is in the path, `password` stands beside \
             `settings`, and files are named only in the configuration"
        )));
    }
    Ok(())
}

pub(super) fn changes(file: &ConfigFile, name: &str, order: Option<&TrunkOrder>) -> Vec<KeyChange> {
    let before = written(file).into_iter().find(|it| it.get("name") == Some(&name.into()));
    let old = before.unwrap_or_default();
    let mut new = match order {
        Some(order) => order.settings.clone(),
        None => old.keys().map(|key| (key.clone(), Value::Null)).collect(),
    };
    if order.is_some() {
        new.insert("name".into(), name.into());
    }
    let all = new.iter().filter(|(key, _)| is_shown(key)).map(|(key, value)| KeyChange {
        key: key.clone(),
        before: shown(old.get(key)),
        after: shown(Some(value)),
    });
    let had = old.contains_key(PASSWORD_FILE).then(|| "the present one".to_owned());
    let has = order.and_then(|it| it.password.as_ref().map(|_| "a new one".into()).or(had.clone()));
    let all = all.chain([KeyChange { key: "password".into(), before: had, after: has }]);
    let mut all: Vec<_> = all.filter(|change| change.before != change.after).collect();
    all.sort_by_key(|change| change.key != "name");
    all
}

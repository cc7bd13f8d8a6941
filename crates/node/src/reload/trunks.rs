//! `/v1/trunks`: lists the trunks of the configuration, and changes one. The change is written to
//! the file, which is then read again as at SIGHUP.
//!
//! Changes need `admin.token`. Without one, every account on the machine could admit itself as a
//! carrier, or have the calls of a trunk sent to itself.

mod file;
mod text;

use admin_api::{TrunkChange, TrunkOrder, TrunksReply};
use axum::Router;
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Json, Path, Query, State};
use axum::routing::{get, put};
use serde::Deserialize;

use super::{Changer, RESERVED_FOR, Shared, with};
use crate::admin::Refusal;
use file::TrunkFile;

const READ_ONLY: &str = "trunks are changed here only when this process has `admin.token`";

pub(super) fn routes<S>(changer: &Shared) -> Router<S> {
    Router::new()
        .route("/v1/trunks", get(list))
        .route("/v1/trunks/{name}", put(set).delete(remove))
        .with_state(changer.clone())
}

/// A mistyped `preview` must not make the change.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct How {
    #[serde(default)]
    preview: bool,
}

type Asked = Result<Query<How>, QueryRejection>;

async fn list(State(changer): State<Shared>) -> Result<Json<TrunksReply>, Refusal> {
    let listed = with(changer, |changer| {
        let file = open(changer)?;
        let read_only = (!is_guarded(changer)).then_some(READ_ONLY).or(file.read_only());
        Ok(Json(TrunksReply { trunks: file.list(), read_only: read_only.map(Into::into) }))
    });
    listed.await?
}

async fn set(
    State(changer): State<Shared>,
    Path(name): Path<String>,
    how: Asked,
    body: Result<Json<TrunkOrder>, JsonRejection>,
) -> Result<Json<TrunkChange>, Refusal> {
    let Json(order) = body.map_err(|error| Refusal::bad(error.body_text()))?;
    with(changer, move |changer| change(changer, &name, Some(&order), how)).await?.map(Json)
}

async fn remove(
    State(changer): State<Shared>,
    Path(name): Path<String>,
    how: Asked,
) -> Result<Json<TrunkChange>, Refusal> {
    with(changer, move |changer| change(changer, &name, None, how)).await?.map(Json)
}

fn is_guarded(changer: &Changer) -> bool {
    changer.running.admin.as_ref().is_some_and(|admin| admin.token.is_some())
}

fn open(changer: &Changer) -> Result<TrunkFile, Refusal> {
    match changer.running.role.has_engine() {
        true => TrunkFile::open(&changer.running.source),
        false => Err(Refusal::wrong_role("only an engine has trunks")),
    }
}

fn change(
    changer: &mut Changer,
    name: &str,
    order: Option<&TrunkOrder>,
    how: Asked,
) -> Result<TrunkChange, Refusal> {
    let Query(How { preview }) = how.map_err(|error| Refusal::bad(error.body_text()))?;
    let file = open(changer)?;
    if !is_guarded(changer) {
        return Err(Refusal { status: 403, error: READ_ONLY.into() });
    }
    if changer.prepared.as_ref().is_some_and(|other| other.at.elapsed() < RESERVED_FOR) {
        return Err(Refusal::conflict("`rehome apply` is changing this process: try again".into()));
    }
    let mut plan = file.plan(name, order)?;
    changer.is_the_same_process(&plan.config).map_err(Refusal::conflict)?;
    let (differences, _) = changer.compare(&plan.config);
    let prefix = format!("trunk.{name}.");
    let (own, others): (Vec<_>, Vec<_>) =
        differences.iter().partition(|it| it.key == "trunk" || it.key.starts_with(&prefix));
    if own.iter().any(|it| it.needs_restart) {
        let what = "the file has a change that needs a restart, and the trunk waits for that";
        plan.change.warnings.push(what.into());
    }
    if let Some(other) = others.iter().find(|it| !it.needs_restart && !it.key.starts_with("user")) {
        plan.change.warnings.push(format!(
            "the file has other changes, such as `{}`, which take effect with this one",
            other.key
        ));
    }
    if let Some(member) = &changer.running.member {
        if !preview {
            TrunkFile::publish(&member.home, name, order)?;
        }
        return Ok(TrunkChange { file: "the directory".into(), written: !preview, ..plan.change });
    }
    if preview {
        return Ok(plan.change);
    }
    let change = file.write(plan)?;
    tracing::info!(trunk = name, file = change.file, "a trunk was changed through the admin API");
    changer.read_again();
    Ok(change)
}

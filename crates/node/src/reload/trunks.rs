//! `/v1/trunks`: lists the trunks of the configuration, and changes one. The change is written to
//! the file, which is then read again as at SIGHUP.
//!
//! Changes need `admin.token`. Without one, every account on the machine could admit itself as a
//! carrier, or have the calls of a trunk sent to itself.

pub(super) mod file;
pub(super) mod text;

use admin_api::{TrunkChange, TrunkOrder, TrunksReply};
use axum::Router;
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Json, Path, Query, State};
use axum::routing::{get, put};
use serde::Deserialize;

use super::{Changer, RESERVED_FOR, Shared, with};
use crate::admin::Refusal;
use file::{Plan, TrunkFile};

const READ_ONLY: &str =
    "trunks and routes are changed here only when this process has `admin.token`";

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

pub(super) fn open(changer: &Changer) -> Result<TrunkFile, Refusal> {
    match changer.running.role.has_engine() {
        true => TrunkFile::open(&changer.running.source),
        false => Err(Refusal::wrong_role("only an engine has trunks and routes")),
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
    may_change(changer)?;
    let (plan, key) = (file.plan(name, order)?, format!("trunk.{name}."));
    carry_out(changer, (file, plan), &key, preview, |home| TrunkFile::publish(home, name, order))
}

pub(super) fn may_change(changer: &Changer) -> Result<(), Refusal> {
    if !is_guarded(changer) {
        return Err(Refusal { status: 403, error: READ_ONLY.into() });
    }
    if changer.prepared.as_ref().is_some_and(|other| other.at.elapsed() < RESERVED_FOR) {
        return Err(Refusal::conflict("`rehome apply` is changing this process: try again".into()));
    }
    Ok(())
}

/// Makes a change of the keys that begin with `prefix`. In a deployment, `publish` does that.
pub(super) fn carry_out(
    changer: &mut Changer,
    (file, mut plan): (TrunkFile, Plan),
    prefix: &str,
    preview: bool,
    publish: impl FnOnce(&std::path::Path) -> Result<(), Refusal>,
) -> Result<TrunkChange, Refusal> {
    changer.is_the_same_process(&plan.config).map_err(Refusal::conflict)?;
    let (differences, _) = changer.compare(&plan.config);
    let (own, others): (Vec<_>, Vec<_>) =
        differences.iter().partition(|it| it.key == "trunk" || it.key.starts_with(prefix));
    if own.iter().any(|it| it.needs_restart) {
        let what = "the file has a change that needs a restart, and this one waits for that";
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
            publish(&member.home)?;
        }
        return Ok(TrunkChange { file: "the directory".into(), written: !preview, ..plan.change });
    }
    if preview {
        return Ok(plan.change);
    }
    let change = file.write(plan)?;
    tracing::info!(keys = prefix, file = change.file, "the file was changed through the admin API");
    changer.read_again();
    Ok(change)
}

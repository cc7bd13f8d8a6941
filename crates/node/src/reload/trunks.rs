//! `/v1/trunks`: lists the trunks of the configuration, and changes one. The change is written to
//! the file, which is then read again as at SIGHUP.
//!
//! Changes need `admin.token`. Without one, every account on the machine could admit itself as a
//! carrier, or have the calls of a trunk sent to itself.

pub(super) mod file;

use admin_api::{TrunkChange, TrunkOrder, TrunksReply};
use axum::Router;
use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Json, Path, Query, State};
use axum::http::HeaderMap;
use axum::routing::{get, put};
use node_stores::directory::{Contents, PublishError, Settings};
use serde::Deserialize;

use super::stored::Stored;
use super::{Changer, RESERVED_FOR, Shared, with};
use crate::admin::Refusal;
use crate::admin::scope::operator_as_author;
use crate::offices::NOT_REPLICATED;
use file::{Plan, TrunkFile};

const READ_ONLY: &str =
    "trunks and routes are changed here only when this process has `admin.token`";
const NOT_IN_FORCE: &str =
    "the change is stored, but not in force at this host yet: `rehome hosts` shows when it is";
/// How often a change is checked while others come between. Then it gets 409.
const ATTEMPTS_MAX: usize = 3;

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
    headers: HeaderMap,
    body: Result<Json<TrunkOrder>, JsonRejection>,
) -> Result<Json<TrunkChange>, Refusal> {
    let Json(order) = body.map_err(|error| Refusal::bad(error.body_text()))?;
    in_turn(changer, move |changer| change(changer, &name, Some(&order), how, &headers)).await
}

async fn remove(
    State(changer): State<Shared>,
    Path(name): Path<String>,
    how: Asked,
    headers: HeaderMap,
) -> Result<Json<TrunkChange>, Refusal> {
    in_turn(changer, move |changer| change(changer, &name, None, how, &headers)).await
}

/// Runs a change of the file as one of objects runs. No object changes at this process between its
/// check and the moment at which it is in force, and its answer waits for a second host.
pub(super) async fn in_turn(
    changer: Shared,
    job: impl FnOnce(&mut Changer) -> Result<TrunkChange, Refusal> + Send + 'static,
) -> Result<Json<TrunkChange>, Refusal> {
    let (keeper, has_other_hosts) =
        with(changer.clone(), |it| (it.keeper.clone(), it.running.member.is_some())).await?;
    let turn = keeper.take_turn().await;
    let changed = with(changer, move |changer| {
        let _turn = turn;
        job(changer)
    });
    let mut change = changed.await??;
    if change.written && has_other_hosts {
        let position = keeper.with(|offices| offices.position()).await?;
        if !keeper.await_second_host(position).await {
            change.warnings.push(NOT_REPLICATED.into());
        }
    }
    Ok(Json(change))
}

fn is_guarded(changer: &Changer) -> bool {
    changer.running.admin.as_ref().is_some_and(|admin| admin.token.is_some())
}

/// The newest file, to be shown.
pub(super) fn open(changer: &Changer) -> Result<TrunkFile, Refusal> {
    must_be_engine(changer)?;
    let stored = changer.running.member.as_ref().map(|it| Stored::read(&it.home)).transpose()?;
    TrunkFile::open(&changer.running.source, stored.as_ref())
}

fn must_be_engine(changer: &Changer) -> Result<(), Refusal> {
    if !changer.running.role.has_engine() {
        return Err(Refusal::wrong_role("only an engine has trunks and routes"));
    }
    Ok(())
}

fn change(
    changer: &mut Changer,
    name: &str,
    order: Option<&TrunkOrder>,
    how: Asked,
    headers: &HeaderMap,
) -> Result<TrunkChange, Refusal> {
    let Query(How { preview }) = how.map_err(|error| Refusal::bad(error.body_text()))?;
    must_be_no_object(changer, name)?;
    let edit = Edit {
        prefix: format!("trunk.{name}."),
        preview,
        by: operator_as_author(headers),
        plan: &|file| file.plan(name, order),
        in_settings: &|settings, contents| {
            TrunkFile::edit_settings(settings, contents, name, order)
        },
    };
    carry_out(changer, &edit)
}

/// The file must hold without the objects, so it names no trunk that is one.
pub(super) fn must_be_no_object(changer: &Changer, trunk: &str) -> Result<(), Refusal> {
    let object = changer.keeper.lock().offices.catalog.trunk_object(trunk);
    let Some(object) = object else { return Ok(()) };
    Err(Refusal::conflict(format!(
        "`{trunk}` is the object {object}, which the file cannot name: change it, and make the \
         routes to it, under /v1/tenants"
    )))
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

/// A change of the file, which can be made again on a newer text.
pub(super) struct Edit<'a> {
    /// The keys that it changes begin with this.
    pub(super) prefix: String,
    pub(super) preview: bool,
    /// Whom the history names.
    pub(super) by: String,
    /// Checks it against the whole file.
    pub(super) plan: &'a dyn Fn(&TrunkFile) -> Result<Plan, Refusal>,
    /// Makes it in the settings of a deployment.
    pub(super) in_settings: &'a dyn Fn(&mut Settings, &mut Contents) -> Result<(), Refusal>,
}

/// Checks a change, writes it onto the very text that was checked, and puts it in force.
pub(super) fn carry_out(changer: &mut Changer, edit: &Edit<'_>) -> Result<TrunkChange, Refusal> {
    must_be_engine(changer)?;
    may_change(changer)?;
    if let Some(home) = changer.running.member.as_ref().map(|member| member.home.clone()) {
        return carry_out_in_directory(changer, &home, edit);
    }
    let file = TrunkFile::open(&changer.running.source, None)?;
    let plan = checked(changer, &file, edit)?;
    if edit.preview {
        return Ok(plan.change);
    }
    let change = file.write(plan)?;
    let keys = &edit.prefix;
    tracing::info!(keys, file = change.file, "the file was changed through the admin API");
    changer.keeper.lock().offices.file_author = Some(edit.by.clone());
    changer.read_again();
    Ok(change)
}

/// The check can take seconds, so it holds no lock of the directory. It is repeated if
/// `rehome apply` or another host has changed the settings meanwhile.
fn carry_out_in_directory(
    changer: &mut Changer,
    home: &std::path::Path,
    edit: &Edit<'_>,
) -> Result<TrunkChange, Refusal> {
    for _ in 0..ATTEMPTS_MAX {
        let stored = Stored::read(home)?.changed_by(&edit.by);
        // The check reads the files that the text names. But settings that the service refuses
        // are never installed, and this change may be their repair.
        stored.await_files(&stored.base);
        let file = TrunkFile::open(&changer.running.source, Some(&stored))?;
        let mut change = checked(changer, &file, edit)?.change;
        drop(file);
        change.file = "the directory".into();
        if edit.preview {
            return Ok(change);
        }
        let mut settings = stored.base.clone();
        let mut contents = Contents::new();
        (edit.in_settings)(&mut settings, &mut contents)?;
        match stored.publish(&settings, &contents) {
            Ok(()) => change.written = true,
            Err(PublishError::Outdated) => continue,
            Err(PublishError::Refused(why) | PublishError::Store(why)) => {
                return Err(Refusal::conflict(why));
            }
        }
        if stored.await_files(&settings) {
            changer.read_again();
        } else {
            change.warnings.push(NOT_IN_FORCE.into());
        }
        return Ok(change);
    }
    Err(Refusal::conflict(PublishError::Outdated.to_string()))
}

/// Plans a change, and warns of what else in the file differs from the running process.
fn checked(changer: &Changer, file: &TrunkFile, edit: &Edit<'_>) -> Result<Plan, Refusal> {
    let mut plan = (edit.plan)(file)?;
    changer.is_the_same_process(&plan.config).map_err(Refusal::conflict)?;
    if let Some(harm) = changer.harm_to_objects(&plan.config) {
        return Err(Refusal::conflict(format!("{}; {}", harm.what, harm.remedy)));
    }
    let (differences, _) = changer.compare(&plan.config);
    let (own, others): (Vec<_>, Vec<_>) =
        differences.iter().partition(|it| it.key == "trunk" || it.key.starts_with(&edit.prefix));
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
    Ok(plan)
}

//! The orders that may change the file: a batch with `in_place`, and `/v1/adopt`.

use admin_api::ObjectsChanged;
use axum::extract::{Extension, Json, Query, State};
use axum::http::HeaderMap;
use node_config::offices::Catalog;
use office::history::Author;
use office::placing::{Placed, place};
use office::{Model, Order, Source, file};
use serde::Deserialize;

use super::{Asked, Objects, Refused, reply};
use crate::admin::Refusal;
use crate::admin::scope::Scope;

/// Places an order among these entries of the file. Where there are no objects, all is in the file.
pub(super) fn placed(
    catalog: &Catalog,
    filed: &file::Entries,
    order: &Order,
) -> Result<Placed, office::Refusal> {
    let has_objects = catalog.file().why_no_objects().is_none();
    let of_new_entries = if has_objects { Source::Directory } else { Source::File };
    place(&order.edits, |tenant| Model { filed, ..catalog.model(tenant) }, of_new_entries)
}

impl Objects {
    /// Carries out an order whose entries are in the file.
    pub(super) async fn change_file(&self, order: Order) -> Result<ObjectsChanged, Refused> {
        let keeper = self.keeper.clone();
        let changed = self.file.in_turn(move |writer| -> Result<_, Refused> {
            let mut steps = Vec::new();
            let mut warnings = Vec::new();
            let change = writer.write(&order.author.by, order.is_dry_run, |file| {
                // The file may be newer than the one by which the order was sent here.
                let placed = placed(&keeper.lock().offices.catalog, &file.entries, &order)?;
                if !placed.of_objects.is_empty() {
                    let error = "the file has changed meanwhile: try again";
                    return Err(Refused::from(Refusal::conflict(error.into())));
                }
                warnings = placed.warnings();
                steps = placed.steps;
                Ok(placed.of_file)
            })?;
            let reply = reply::of(&order, &steps, Source::File, &Scope::All);
            warnings.extend(change.warnings);
            Ok(ObjectsChanged { warnings, ..reply })
        });
        self.once_stored(changed.await??).await
    }

    async fn once_stored(&self, reply: ObjectsChanged) -> Result<ObjectsChanged, Refused> {
        let position = self.keeper.with(|offices| offices.position()).await?;
        Ok(self.once_replicated(reply, position).await)
    }
}

/// A mistyped `dry_run` must not make the change.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct How {
    pub(super) dry_run: bool,
}

pub(super) async fn adopt(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    how: Asked<How>,
    headers: HeaderMap,
    body: crate::admin::Given,
) -> Result<Json<ObjectsChanged>, Refused> {
    let Query(How { dry_run }) = how?;
    crate::admin::strict::without_fields(body)?;
    if let Some(why) = objects.config.why_no_objects() {
        return Err(Refusal::conflict(why.into()).into());
    }
    let author = Author { by: scope.author(&headers), at_ms: node_base::clock::wall_time().0 };
    let keeper = objects.keeper.clone();
    let adopted = objects.file.in_turn(move |writer| -> Result<_, Refused> {
        let adoption = keeper.lock().run(|offices| offices.catalog.adoption());
        let next = writer.running_with(&adoption.removals)?;
        let order = Order { edits: adoption.objects, author, scope: None, is_dry_run: dry_run };
        let changed = keeper.lock().offices.adopt(&order, &next)?;
        let mut reply = reply::of(&order, &changed.steps, Source::Directory, &scope);
        reply.warnings = adoption.notes;
        reply.warnings.extend(changed.warnings.iter().map(ToString::to_string));
        if !dry_run && !adoption.removals.is_empty() {
            let removals = |_: &_| Ok::<_, Refusal>(adoption.removals.clone());
            reply.warnings.extend(writer.write(&order.author.by, false, removals)?.warnings);
        }
        Ok(reply)
    });
    objects.once_stored(adopted.await??).await.map(Json)
}

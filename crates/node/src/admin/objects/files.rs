//! `/v1/tenants/DOMAIN/files`: the recordings and the voicemail of a tenant.

use admin_api::TenantFiles;
use axum::extract::{Extension, Json, Path, Query, State};
use axum::http::{StatusCode, header};
use axum::response::IntoResponse;
use node_stores::objects::RECORDINGS;
use node_stores::objects::Storage;
use node_stores::offices::holdings::Holdings;
use office::life::Life;
use serde::Deserialize;

use super::changing::NoQuery;
use super::{Asked, Objects, Page, Refused, address, within_office};
use crate::admin::Refusal;
use crate::admin::scope::{self, Scope};

/// A part of a file. A long recording is more than a process passes on in one answer.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Part {
    #[serde(default)]
    offset: usize,
    length: Option<usize>,
}

fn missing() -> Refusal {
    Refusal { status: 404, error: "the tenant has no such file".into() }
}

impl Objects {
    async fn holdings(&self, tenant: &str, scope: &Scope) -> Result<Holdings, Refusal> {
        let address = address(tenant, scope)?;
        let domain = address.tenant.clone();
        let life = self.keeper.with(move |offices| -> Result<Life, Refusal> {
            Ok(offices.catalog.office(&within_office(offices, address)?.tenant).life)
        });
        Ok(Holdings::of(&domain, life.await??))
    }

    /// The storage, and the key of a file there.
    async fn file(
        &self,
        tenant: &str,
        name: &str,
        scope: &Scope,
    ) -> Result<(&Storage, String), Refusal> {
        let storage = self.storage.as_ref().ok_or_else(missing)?;
        let key = self.holdings(tenant, scope).await?.find(storage, name).await?;
        Ok((storage, key.ok_or_else(missing)?))
    }
}

pub(super) async fn list(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(tenant): Path<String>,
    page: Asked<Page>,
) -> Result<Json<TenantFiles>, Refused> {
    let Query(page) = page?;
    let holdings = objects.holdings(&tenant, &scope).await?;
    let Some(storage) = &objects.storage else { return Ok(Json(TenantFiles::default())) };
    let cursor = page.cursor.as_deref().unwrap_or_default();
    Ok(Json(holdings.list(storage, cursor, page.limit()).await.map_err(Refusal::from)?))
}

pub(super) async fn fetch(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path((tenant, name)): Path<(String, String)>,
    part: Asked<Part>,
) -> Result<impl IntoResponse, Refused> {
    let Query(Part { offset, length }) = part?;
    let (storage, key) = objects.file(&tenant, &name, &scope).await?;
    let whole = storage.get(&key).await.map_err(Refusal::from)?.ok_or_else(missing)?;
    let mut part = whole.slice(offset.min(whole.len())..);
    part.truncate(length.unwrap_or(usize::MAX));
    let kind = (header::CONTENT_TYPE, "application/octet-stream");
    Ok(([kind, (header::CACHE_CONTROL, "no-store")], part))
}

pub(super) async fn delete(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path((tenant, name)): Path<(String, String)>,
    query: Asked<NoQuery>,
) -> Result<StatusCode, Refused> {
    let Query(NoQuery {}) = query?;
    // The operator's applications make the recordings, and the operator may have to keep them.
    if scope.tenant().is_some() {
        return Err(scope::refusal("deletes no recording").into());
    }
    if !name.starts_with(RECORDINGS) {
        return Err(
            Refusal::bad("delete a message by /v1/voicemail, which sets the lamp".into()).into()
        );
    }
    let (storage, key) = objects.file(&tenant, &name, &scope).await?;
    storage.delete(&key).await.map_err(Refusal::from)?;
    Ok(StatusCode::NO_CONTENT)
}

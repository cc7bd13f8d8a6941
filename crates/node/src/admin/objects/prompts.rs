//! The sound of a prompt. It is kept in the storage under its digest, and the object names that, so
//! a caller hears the old sound or the new one, and never a part.

use std::sync::LazyLock;

use admin_api::ObjectEdit;
use axum::body::Body;
use axum::extract::{Extension, Path, Query, State};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use node_config::offices::Prompt;
use node_stores::objects::Storage;
use office::{Address, Kind};
use tokio::sync::Semaphore;

use super::changing::{How, conditional};
use super::{Asked, Objects, Refused, address, unreadable, with_etag, within_office};
use crate::admin::scope::Scope;
use crate::admin::shares::Queue;
use crate::admin::{Refusal, uploads};
use crate::offices::{Keeper, Turns};

/// Bytes and number of the sounds of one office, with those that were replaced within a day. The
/// few that are kept for an undo do not count.
const OFFICE_BYTES_MAX: u64 = 256 << 20;
const OFFICE_SOUNDS_MAX: usize = 500;

/// Two decoders bound what uploads take from the calls. An office uses one of them at a time, so
/// its long sounds keep no other office waiting.
static DECODERS: Semaphore = Semaphore::const_new(2);
static DECODING: LazyLock<Turns> = LazyLock::new(Turns::default);

impl Objects {
    fn prompt(&self, parts: &[String], scope: &Scope) -> Result<(Address, &Storage), Refusal> {
        let address = address(&parts.join("/"), scope)?;
        if address.kind != Kind::Prompt {
            return Err(Refusal { status: 404, error: "only a prompt has a sound".into() });
        }
        let storage = self.storage.as_ref();
        Ok((address, storage.ok_or_else(|| Refusal::conflict("prompts need [storage]".into()))?))
    }
}

/// Decodes the sound, which takes too long for the thread that carries SIP.
fn convert(given: Bytes) -> Result<(Prompt, Bytes), Refusal> {
    let sound = node_base::audio_file::for_storage(given)
        .map_err(|why| Refusal::bad(format!("it cannot be played: {why}")))?;
    let digest = ring::digest::digest(&ring::digest::SHA256, &sound);
    let sha256 = digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    Ok((Prompt { sha256, bytes: sound.len() as u64 }, sound))
}

/// A sound that is ready to be stored.
pub(super) struct Placed {
    pub(super) key: String,
    pub(super) prompt: Prompt,
    pub(super) sound: Bytes,
}

/// Prepares a sound, if it can be played and its office has room for it.
pub(super) async fn place(
    keeper: &Keeper,
    storage: &Storage,
    address: Address,
    given: Bytes,
) -> Result<Placed, Refusal> {
    let turn = DECODING.of_office(&address.tenant).await;
    let decoder = DECODERS.acquire().await;
    let converted = tokio::task::spawn_blocking(move || {
        let _turn = turn;
        let _decoder = decoder;
        convert(given)
    });
    let (prompt, sound) =
        converted.await.map_err(|error| Refusal { status: 500, error: error.to_string() })??;
    let placed = keeper.with(move |offices| {
        let tenant = within_office(offices, address)?.tenant;
        if offices.catalog.is_full(&tenant) {
            let error = "the tenant has used up its `storage_bytes_max`: delete voicemail".into();
            return Err(Refusal { status: 507, error });
        }
        let for_undo = offices.sounds_for_undo(&tenant, 0).map_err(unreadable)?;
        Ok((prompt.key(&offices.catalog.office(&tenant)), prompt, for_undo))
    });
    let (key, prompt, for_undo) = placed.await??;
    let mut others = storage.list_all(key.trim_end_matches(&prompt.sha256)).await?;
    others.retain(|object| !for_undo.contains(&object.key));
    let bytes: u64 = others.iter().map(|object| object.bytes).sum();
    if bytes + prompt.bytes > OFFICE_BYTES_MAX || others.len() >= OFFICE_SOUNDS_MAX {
        let error = "an office has at most 500 prompts and 256 MiB of them: remove some, whose \
                     room is free a day after their upload";
        return Err(Refusal { status: 507, error: error.into() });
    }
    Ok(Placed { key, prompt, sound })
}

pub(super) async fn upload(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(parts): Path<Vec<String>>,
    how: Asked<How>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Refused> {
    let Query(how) = how?;
    let sound = uploads::receive(body).await?;
    let (address, storage) = objects.prompt(&parts, &scope)?;
    let path = address.to_string();
    let placing = {
        let keeper = objects.keeper.clone();
        let storage = storage.clone();
        async move { place(&keeper, &storage, address, sound).await }
    };
    let Placed { key, prompt, sound } = Queue::Decoding.in_turn(&scope, placing).await??;
    let fields = serde_json::json!(prompt).as_object().cloned();
    let edit = conditional(ObjectEdit { path, fields, ..ObjectEdit::default() }, &headers)?;
    // Nothing is stored for a change that would be refused.
    let mut changed =
        objects.change(vec![edit.clone()], How { dry_run: true, ..how }, &scope, &headers).await?;
    if !how.dry_run {
        storage.put(&key, sound).await.map_err(Refusal::from)?;
        changed = objects.change(vec![edit], how, &scope, &headers).await?;
    }
    Ok(with_etag(changed.objects.first().and_then(|it| it.etag.clone()), changed))
}

pub(super) async fn download(
    State(objects): State<Objects>,
    Extension(scope): Extension<Scope>,
    Path(parts): Path<Vec<String>>,
) -> Result<impl IntoResponse, Refusal> {
    let (address, storage) = objects.prompt(&parts, &scope)?;
    let missing = || Refusal { status: 404, error: "there is no such sound: upload one".into() };
    let key = objects.keeper.with(move |offices| {
        let Address { tenant, name, .. } = offices.canonical(address);
        let office = offices.catalog.office(&tenant);
        Some(Prompt::of(&office, &name)?.key(&office))
    });
    let sound = storage.get(&key.await?.ok_or_else(missing)?).await?.ok_or_else(missing)?;
    let kind = if sound.starts_with(b"RIFF") { "audio/wav" } else { "audio/mpeg" };
    Ok(([(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "no-store")], sound))
}

//! `/v1/voicemail/USER`: lists, fetches, marks and deletes the messages of a box.
//!
//! These routes work on the storage, and update the message-waiting indicator. A user's box lacks
//! what former users have left. While a name has no user, all of that can be read and deleted.

use std::collections::BTreeMap;
use std::sync::Arc;

use admin_api::{VoicemailMessage, VoicemailReply};
use applications::ring::Address;
use applications::voicemail::Voicemail;
use applications::voicemail::mailbox::{self, Contents};
use axum::Router;
use axum::extract::{Json, Path, State};
use axum::http::{Method, StatusCode, header};
use axum::response::IntoResponse;
use axum::routing::{get, put};
use bytes::Bytes;
use node_clients::failure::Failure;
use node_config::Config;
use node_config::sections::users::domains::Domains;
use node_stores::objects::{Object, Storage};
use node_stores::users::{Manager, mailbox_since_ms};
use office::life::Life;

use super::{Owner, Refusal, resources};

/// The boxes of all users.
pub(crate) struct Boxes {
    pub(super) storage: Storage,
    config: Arc<Config>,
}

impl Boxes {
    /// `None` if this process can have no voicemail before a restart.
    pub(crate) fn of(config: &Config) -> Result<Option<Self>, String> {
        if !config.role.has_engine() && config.voicemail.is_none() {
            return Ok(None);
        }
        Ok(Storage::of(config)?.map(|storage| Self { storage, config: Arc::new(config.clone()) }))
    }

    /// The settings in force; `None` without `[voicemail]`.
    fn voicemail(&self) -> Option<Voicemail> {
        self.config.with_current(|it| node_config::sections::voicemail::application(&it.office()))
    }

    fn prefix(&self, voicemail: &Voicemail, user: &Address) -> Option<String> {
        let is_own = voicemail.domains.contains(&user.domain);
        let life = if is_own { Life::default() } else { self.config.roster.life(&user.domain) };
        mailbox::prefix(user, life)
    }

    /// Runs a job that reads the users, and gives it `name@domain`.
    async fn about<T: Send + 'static>(
        &self,
        user: &Address,
        job: fn(&Config, &str) -> Result<T, String>,
    ) -> Result<T, Refusal> {
        let config = self.config.clone();
        let user = format!("{}@{}", user.name, user.domain);
        match tokio::task::spawn_blocking(move || job(&config, &user)).await {
            Ok(Ok(found)) => Ok(found),
            Ok(Err(_)) | Err(_) => {
                Err(Refusal { status: 503, error: "the directory of this host fails".into() })
            }
        }
    }

    /// Sets the lamp of a box by what is in it.
    pub(super) async fn show(&self, user: &Address, owner: &Owner) -> Result<(), Refusal> {
        let Some(voicemail) = self.voicemail().filter(|it| it.has_lamps) else { return Ok(()) };
        let Some(prefix) = self.prefix(&voicemail, user) else { return Ok(()) };
        let objects = self.storage.list_all(&prefix).await?;
        let since_ms = self.about(user, mailbox_since_ms).await?;
        let names = objects.iter().filter_map(|it| it.key.strip_prefix(&prefix));
        let contents = Contents::of(names.filter(|name| !mailbox::is_detached(name, since_ms)));
        let (resource, part, body) = voicemail.lamp(user, &contents);
        resources::set_part(owner, &resource, part, Some(body)).await.map(drop)
    }
}

type Shared = (State<Option<Arc<(Boxes, Owner)>>>, axum::Extension<super::scope::Scope>);
/// A user, and the id of a message.
type Named = Path<(String, String)>;

pub(super) fn routes<S>(boxes: Option<Boxes>, owner: &Owner) -> Router<S> {
    Router::new()
        .route("/v1/voicemail/{user}", get(list).delete(empty))
        .route("/v1/voicemail/{user}/{id}", get(fetch).delete(delete))
        .route("/v1/voicemail/{user}/{id}/heard", put(mark).delete(mark))
        .with_state(boxes.map(|boxes| Arc::new((boxes, owner.clone()))))
}

impl From<Failure> for Refusal {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Rejected(why) => Self::conflict(why),
            Failure::Silent(error) => Self { status: 503, error },
        }
    }
}

/// One box, with its objects by their names.
struct Opened {
    shared: Arc<(Boxes, Owner)>,
    user: Address,
    storage: Storage,
    prefix: String,
    objects: BTreeMap<String, Object>,
}

impl Opened {
    /// `user` is `NAME@DOMAIN`, or a name of the first domain.
    async fn of((State(boxes), scope): Shared, user: &str) -> Result<Self, Refusal> {
        let user = &scope.user(user)?;
        let no_voicemail = || Refusal::wrong_role("this process has no [voicemail]");
        let shared = boxes.ok_or_else(no_voicemail)?;
        let boxes = &shared.0;
        let voicemail = boxes.voicemail().ok_or_else(no_voicemail)?;
        let first = voicemail.domains.first().map_or("", String::as_str);
        let (name, domain) = user.rsplit_once('@').unwrap_or((user, first));
        let owner = Address { name: name.into(), domain: domain.to_ascii_lowercase() };
        let Some(prefix) = boxes
            .prefix(&voicemail, &owner)
            .filter(|_| boxes.config.with_current(|it| Domains::of(it).has(&owner.domain)))
        else {
            let error = format!("`{user}` has no box: write NAME, or NAME@{first}");
            return Err(Refusal { status: 404, error });
        };
        let all = boxes.storage.list_all(&prefix).await?;
        let named = |object: Object| Some((object.key.strip_prefix(&prefix)?.to_owned(), object));
        let mut objects: BTreeMap<_, _> = all.into_iter().filter_map(named).collect();
        if !objects.is_empty() {
            let since_ms = boxes.about(&owner, shown_since_ms).await?;
            objects.retain(|name, _| !mailbox::is_detached(name, since_ms));
        }
        Ok(Self { storage: boxes.storage.clone(), prefix, objects, shared, user: owner })
    }

    /// Moves the lamp. The change holds even if that fails, and the next one mends the lamp.
    async fn changed(&self) -> Result<StatusCode, Refusal> {
        let (boxes, owner) = &*self.shared;
        if let Err(Refusal { error, .. }) = boxes.show(&self.user, owner).await {
            tracing::debug!(user = self.user.resource(), error, "the MWI of this box is stale");
            tracing::warn!(
                error = node_base::log::redaction::text(&error),
                "the MWI of a voicemail box was not set"
            );
        }
        Ok(StatusCode::NO_CONTENT)
    }

    /// The keys of the recording of a message, and of its mark.
    fn keys(&self, id: &str) -> Result<[String; 2], Refusal> {
        let sound = self.objects.get(&mailbox::sound_of(id)).ok_or_else(|| no_message(id))?;
        Ok([sound.key.clone(), format!("{}{}", self.prefix, mailbox::mark_of(id))])
    }
}

/// The time from which these routes show the box of a name.
fn shown_since_ms(config: &Config, user: &str) -> Result<u64, String> {
    let since_ms = mailbox_since_ms(config, user)?;
    if since_ms > 0 && Manager::of(&config.current())?.find(user) == Ok(None) {
        return Ok(0);
    }
    Ok(since_ms)
}

fn no_message(id: &str) -> Refusal {
    Refusal { status: 404, error: format!("the box has no message `{id}`") }
}

async fn list(boxes: Shared, Path(user): Path<String>) -> Result<Json<VoicemailReply>, Refusal> {
    let objects = Opened::of(boxes, &user).await?.objects;
    let Contents { messages, greeting, .. } = Contents::of(objects.keys().map(String::as_str));
    let messages = messages.into_iter().map(|mailbox::Message { id, left_ms, from, is_heard }| {
        let Object { bytes, at_risk, .. } = objects[&mailbox::sound_of(&id)];
        VoicemailMessage { id, from, left_ms, bytes, heard: is_heard, at_risk }
    });
    Ok(Json(VoicemailReply { has_greeting: greeting.is_some(), messages: messages.collect() }))
}

async fn empty(boxes: Shared, Path(user): Path<String>) -> Result<StatusCode, Refusal> {
    let opened = Opened::of(boxes, &user).await?;
    for object in opened.objects.values() {
        opened.storage.delete(&object.key).await?;
    }
    opened.changed().await
}

async fn fetch(boxes: Shared, Path((user, id)): Named) -> Result<impl IntoResponse, Refusal> {
    let opened = Opened::of(boxes, &user).await?;
    let [sound, _] = opened.keys(&id)?;
    let file = opened.storage.get(&sound).await?.ok_or_else(|| no_message(&id))?;
    Ok(([(header::CONTENT_TYPE, "audio/wav"), (header::CACHE_CONTROL, "no-store")], file))
}

async fn delete(boxes: Shared, Path((user, id)): Named) -> Result<StatusCode, Refusal> {
    let opened = Opened::of(boxes, &user).await?;
    for key in opened.keys(&id)? {
        opened.storage.delete(&key).await?;
    }
    opened.changed().await
}

async fn mark(
    boxes: Shared,
    method: Method,
    Path((user, id)): Named,
) -> Result<StatusCode, Refusal> {
    let opened = Opened::of(boxes, &user).await?;
    let [_, mark] = opened.keys(&id)?;
    match method {
        Method::PUT => opened.storage.put(&mark, Bytes::new()).await?,
        _ => opened.storage.delete(&mark).await?,
    }
    opened.changed().await
}

//! Finds the file that a sound names: in the folder, at a URL, in the storage, a tone or speech.
//!
//! The relay gets the bytes, so it needs neither the folder nor a way to the web. Only speech is
//! cached, and no redirection is followed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::header::HOST;
use hyper::http::request::Builder;
use node_base::audio_file::{BYTES_MAX, Playable, file, playable, tone, too_long};
use node_clients::failure::Failure;
use node_clients::http::Connections;
use node_config::sections::media::Media;
use node_config::sections::services::HttpUrl;
use node_config::sections::speech::Speech;
use node_stores::objects::Storage;
use tokio::sync::Mutex;

use super::speech;

/// A call waits 15 s for a sound.
const SPEECH_MAX: Duration = Duration::from_secs(12);
const DOWNLOAD_MAX: Duration = Duration::from_secs(4);
/// Web servers to which connections are kept.
const SERVERS_MAX: usize = 16;

/// Whether it is `https`, host and port.
type Origin = (bool, String, u16);

pub(super) struct Sounds {
    folder: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    speech: Option<Speech>,
    spoken: speech::Cache,
    pub(super) storage: Option<Storage>,
    servers: Mutex<BTreeMap<Origin, Arc<Connections>>>,
}

impl Sounds {
    pub(super) fn new(section: &Media, storage: Option<Storage>) -> Self {
        let (folder, ca_file) = (section.sounds.clone(), section.ca_file.clone());
        Self {
            folder,
            ca_file,
            storage,
            speech: section.speech.clone(),
            spoken: speech::Cache::default(),
            servers: Mutex::default(),
        }
    }

    pub(super) async fn fetch(&self, sound: &str) -> Result<Playable, Failure> {
        let found = match sound.split_once(':') {
            Some(("tone", which)) => {
                let which = which.to_owned();
                aside(move || tone(&which)).await
            }
            Some(("say", text)) => {
                let late = |_| Err(format!("it takes over {SPEECH_MAX:?}"));
                let said = tokio::time::timeout(SPEECH_MAX, Box::pin(self.say(text))).await;
                // The text may be personal, so no error quotes it.
                let failed = |why| Failure::Rejected(format!("[media.speech]: {why}"));
                Ok(said.unwrap_or_else(late).map_err(failed)?)
            }
            Some(("http" | "https", _)) => {
                let download = tokio::time::timeout(
                    DOWNLOAD_MAX,
                    Box::pin(self.download(sound, Builder::new(), Bytes::new())),
                );
                download.await.unwrap_or_else(|_| Err(format!("it takes over {DOWNLOAD_MAX:?}")))
            }
            Some(("stored", key)) => match &self.storage {
                Some(storage) => storage.get(key).await?.ok_or("the storage lacks it".into()),
                None => Err("there is no [storage]".into()),
            },
            Some(_) | None => {
                let (folder, name) = (self.folder.clone(), PathBuf::from(sound));
                aside(move || file(&folder.ok_or("[media] names no `sounds`")?, &name)).await
            }
        };
        // The query of a URL may hold a key.
        let shown: String = sound.chars().take_while(|letter| *letter != '?').take(100).collect();
        aside(|| playable(found?))
            .await
            .map_err(|why| Failure::Rejected(format!("`{shown}`: {why}")))
    }

    async fn say(&self, text: &str) -> Result<Bytes, String> {
        let section = self.speech.as_ref().ok_or("add this section with a `url`, for `say:`")?;
        let speak = || async {
            let (url, head, body) = speech::request(section, text)?;
            let file = self.download(&url, head, body).await?;
            aside(|| playable(file.clone()).map(move |_| file)).await
        };
        self.spoken.entry(text).get_or_try_init(speak).await.cloned()
    }

    async fn download(&self, url: &str, head: Builder, body: Bytes) -> Result<Bytes, String> {
        let url = HttpUrl::parse(url)?;
        let request = head.uri(url.target.clone()).header(HOST, &url.host_header);
        let request = request.body(body.into()).map_err(|error| error.to_string())?;
        let response = self.server(url).await?.exchange(request).await?;
        if !response.status().is_success() {
            return Err(format!("its server answers {}", response.status()));
        }
        response.into_body().ok_or_else(too_long)
    }

    async fn server(&self, url: HttpUrl) -> Result<Arc<Connections>, String> {
        let key = (url.is_https, url.host.clone(), url.port);
        let mut servers = self.servers.lock().await;
        if let Some(known) = servers.get(&key) {
            return Ok(known.clone());
        }
        let ca_file = self.ca_file.clone();
        let new = aside(move || Connections::new(url, ca_file.as_deref())).await?;
        if servers.len() >= SERVERS_MAX {
            servers.pop_first();
        }
        Ok(servers.entry(key).or_insert(Arc::new(new.reading(BYTES_MAX))).clone())
    }
}

/// Does on another thread what would hold up the calls on this one.
async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())?
}

//! Finds the file that a sound names: in the folder, at a URL, in the storage, a tone, speech or
//! a word of the built-in applications.
//!
//! The relay gets the bytes, so it needs neither the folder nor a way to the web. Only speech and
//! uploaded prompts are cached, and no redirection is followed.

mod speech;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use hyper::header::HOST;
use hyper::http::request::Builder;
use interface::Voice;
use node_base::audio_file::{BYTES_MAX, Playable, file, playable, tone, too_long};
use node_base::log::limiter::LogLimiter;
use node_base::words::Word;
use node_clients::failure::Failure;
use node_clients::http::Connections;
use node_config::sections::media::Media;
use node_config::sections::services::HttpUrl;
use node_config::sections::speech::Speech;
use node_stores::objects::Storage;
use tokio::sync::Mutex;

pub(crate) use speech::Cache;

/// A call waits 15 s for a sound.
const SPEECH_MAX: Duration = Duration::from_secs(12);
const DOWNLOAD_MAX: Duration = Duration::from_secs(4);
/// Web servers to which connections are kept.
const SERVERS_MAX: usize = 16;

/// Whether it is `https`, host and port.
type Origin = (bool, String, u16);

pub(crate) struct Sounds {
    folder: Option<PathBuf>,
    ca_file: Option<PathBuf>,
    speech: Option<Speech>,
    /// The language of `say:`.
    language: String,
    spoken: Cache,
    /// The texts that were played, without their audio.
    played: Cache,
    /// One espeak-ng runs at a time, so that speech takes at most one core from the calls.
    espeak_turn: Arc<Mutex<()>>,
    uploaded: Cache,
    unspoken_log: LogLimiter,
    pub(crate) storage: Option<Storage>,
    servers: Mutex<BTreeMap<Origin, Arc<Connections>>>,
}

impl Sounds {
    pub(crate) fn new(section: Option<&Media>, storage: Option<Storage>) -> Self {
        let language = section.and_then(|it| it.language.clone()).filter(|it| !it.is_empty());
        Self {
            folder: section.and_then(|it| it.sounds.clone()),
            ca_file: section.and_then(|it| it.ca_file.clone()),
            storage,
            speech: section.and_then(|it| it.speech.clone()),
            language: language.unwrap_or_else(|| "en".into()),
            spoken: Cache::default(),
            played: Cache::default(),
            espeak_turn: Arc::default(),
            uploaded: Cache::default(),
            unspoken_log: LogLimiter::default(),
            servers: Mutex::default(),
        }
    }

    /// Notes that a sound is played. Says whether it is a text that was not played before, and so
    /// may never be again.
    pub(crate) fn is_new_speech(&self, sound: &str) -> bool {
        sound
            .strip_prefix("say:")
            .is_some_and(|text| self.played.entry(text).set(Bytes::new()).is_ok())
    }

    /// The file of a text.
    pub(crate) async fn speak(&self, text: &str, voice: Option<&Voice>) -> Result<Bytes, Failure> {
        let language = voice.and_then(|it| it.language.as_ref()).unwrap_or(&self.language);
        let name = voice.and_then(|it| it.name.as_deref());
        let said = tokio::time::timeout(SPEECH_MAX, Box::pin(self.say(language, name, text))).await;
        let said = said.unwrap_or_else(|_| Err(format!("it takes over {SPEECH_MAX:?}")));
        // The text may be personal, so no error quotes it.
        said.map_err(|why| Failure::Rejected(format!("[media.speech]: {why}")))
    }

    /// The file of a sound, if neither a web server nor a speech server has to be asked for it.
    pub(crate) async fn fetch_nearby(&self, sound: &str) -> Option<Bytes> {
        match sound.split_once(':') {
            Some(("say" | "http" | "https", _)) => None,
            Some(("word", which)) => self.recorded(Word::parse(which)?).await,
            Some(_) | None => self.fetch(sound).await.ok(),
        }
    }

    pub(crate) async fn fetch(&self, sound: &str) -> Result<Bytes, Failure> {
        let found = match sound.split_once(':') {
            Some(("tone", which)) => {
                let which = which.to_owned();
                aside(move || tone(&which)).await
            }
            Some(("say", text)) => Ok(self.speak(text, None).await?),
            Some(("http" | "https", _)) => {
                let download = tokio::time::timeout(
                    DOWNLOAD_MAX,
                    Box::pin(self.download(sound, Builder::new(), Bytes::new())),
                );
                download.await.unwrap_or_else(|_| Err(format!("it takes over {DOWNLOAD_MAX:?}")))
            }
            Some(("word", which)) => Box::pin(self.word(which)).await,
            Some(("stored", key)) if is_uploaded_prompt(key) => {
                let kept = self.uploaded.entry(key);
                Ok(kept.get_or_try_init(|| self.stored(key)).await?.clone())
            }
            Some(("stored", key)) => Ok(self.stored(key).await?),
            Some(_) | None => {
                let (folder, name) = (self.folder.clone(), PathBuf::from(sound));
                aside(move || file(&folder.ok_or("[media] names no `sounds`")?, &name)).await
            }
        };
        found.map_err(|why| rejected(sound, &why))
    }

    async fn stored(&self, key: &str) -> Result<Bytes, Failure> {
        let failure = |why| rejected(&format!("stored:{key}"), why);
        let storage = self.storage.as_ref().ok_or_else(|| failure("there is no [storage]"))?;
        Box::pin(storage.get(key)).await?.ok_or_else(|| failure("the storage lacks it"))
    }

    async fn recorded(&self, word: Word) -> Option<Bytes> {
        let folder = self.folder.clone();
        aside(move || Ok(word.recorded(folder.as_deref()))).await.ok()?
    }

    /// A word that nothing speaks is a tone, so that a caller still reaches the beep.
    async fn word(&self, which: &str) -> Result<Bytes, String> {
        let word = Word::parse(which).ok_or("write a word like `word:en/hold`")?;
        let language = &word.language;
        if let Some(file) = self.recorded(word.clone()).await {
            return Ok(file);
        }
        if self.speech.is_some()
            && let Some(text) = word.text()
            && let Ok(Ok(file)) =
                tokio::time::timeout(DOWNLOAD_MAX, self.say(language, None, text)).await
        {
            return Ok(file);
        }
        if let Some(left_out) = self.unspoken_log.admit() {
            let remedy = "install the language's asterisk-core-sounds, or check [media.speech]";
            tracing::warn!(language, left_out, "a tone stands for a word: {remedy}");
        }
        tone(word.tone())
    }

    async fn say(&self, language: &str, voice: Option<&str>, text: &str) -> Result<Bytes, String> {
        let speak = || async {
            let file = match &self.speech {
                Some(section) => {
                    let (url, head, body) = speech::request(section, language, voice, text)?;
                    self.download(&url, head, body).await?
                }
                None => self.say_here(language.into(), text.into()).await?,
            };
            aside(|| playable(file.clone()).map(move |_| file)).await
        };
        let kept = self.spoken.entry(&format!("{language} {} {text}", voice.unwrap_or_default()));
        kept.get_or_try_init(speak).await.cloned()
    }

    async fn say_here(&self, language: String, text: String) -> Result<Bytes, String> {
        let turn = self.espeak_turn.clone().lock_owned().await;
        aside(move || {
            let file = node_base::espeak::speak(&text, &language);
            drop(turn);
            file.map(Bytes::from).map_err(|error| {
                format!("add this section with a `url`, or install espeak-ng ({error})")
            })
        })
        .await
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

/// The key of such a prompt ends in the digest of its sound, so a copy in memory is never outdated.
fn is_uploaded_prompt(key: &str) -> bool {
    key.starts_with("tenants/") && key.split_once("/prompts/").is_some_and(|(_, it)| it.len() == 64)
}

fn rejected(sound: &str, why: &str) -> Failure {
    // The query of a URL may hold a key.
    let shown: String = sound.chars().take_while(|letter| *letter != '?').take(100).collect();
    Failure::Rejected(format!("`{shown}`: {why}"))
}

/// The file of a sound in a form that relays play.
pub(crate) async fn decoded(sound: &str, file: Bytes) -> Result<Playable, Failure> {
    aside(|| playable(file)).await.map_err(|why| rejected(sound, &why))
}

/// What a tap knows a file by.
pub(crate) async fn digest(file: Bytes) -> Option<String> {
    let digest =
        aside(move || Ok(ring::digest::digest(&ring::digest::SHA256, &file))).await.ok()?;
    Some(crate::pieces::hex(digest.as_ref()))
}

/// Does on another thread what would hold up the calls on this one.
async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(work).await.map_err(|error| error.to_string())?
}

#[cfg(test)]
mod tests;

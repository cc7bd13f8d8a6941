//! Keeps recordings and other objects by key: in a bucket of S3, or in a folder at each site.
//!
//! ```text
//! Storage ─┬─ s3 ───────────────────────────► a bucket
//!          ├─ volume ─┬─ folder               this process has the folder
//!          │          └─ channel ─► server ─► the volume of the other site, its mirror
//!          └─ remote ─── channel ─► server ─► the first volume that answers
//! ```
//!
//! Doing anything twice has the effect of doing it once.

mod body;
mod channel;
mod folder;
mod forgotten;
mod object;
mod remote;
mod s3;
mod server;
pub mod service;
mod source;
mod stand_in;
pub mod tls;
mod volume;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use admin_api::StorageStatus;
use bytes::Bytes;
use node_base::keyring::Keyring;
use node_clients::failure::Failure;
use node_config::Config;
use node_config::sections::storage::Section;

use channel::{Answer, Request};
pub use object::{
    OBJECT_BYTES_MAX, Object, PIECES, Page, RECORDINGS, RECORDINGS_PERCENT_MAX, is_piece,
    is_zeroed_sound,
};
use remote::Remote;
use s3::S3;
pub use source::Source;
use volume::Volume;

/// Pages that are joined to one list.
const PAGES_MAX: usize = 100;

/// The folders that this process has open. All parts of it must share the one index of each.
static VOLUMES: Mutex<BTreeMap<PathBuf, Weak<Volume>>> = Mutex::new(BTreeMap::new());

/// The storage of `[storage]`. After [`Failure::Silent`] it is worth trying again.
#[derive(Clone)]
pub struct Storage(Backend);

#[derive(Clone)]
enum Backend {
    Folder(Keeper),
    S3(Arc<S3>),
}

/// Who has the folder.
#[derive(Clone)]
enum Keeper {
    Here(Arc<Volume>),
    Remote(Arc<Remote>),
}

impl Keeper {
    async fn ask(
        &self,
        request: &Request,
        content: &dyn Source,
    ) -> Result<(Answer, Bytes), Failure> {
        match self {
            Self::Here(volume) => stand_in::answer(volume, request, content).await,
            Self::Remote(remote) => remote.ask(request, content).await,
        }
    }
}

/// How the folder of this process does, if it has one.
pub fn status(config: &Config) -> Option<StorageStatus> {
    let volumes = VOLUMES.lock().unwrap_or_else(PoisonError::into_inner);
    Some(volumes.get(config.storage.as_ref()?.folder.as_ref()?)?.upgrade()?.status())
}

impl Storage {
    /// The storage, if one is configured. A folder is served for as long as anybody holds it.
    pub fn of(config: &Config) -> Result<Option<Self>, String> {
        let Some(section) = &config.storage else { return Ok(None) };
        config.site_secret().ok_or("the site has no secret")?;
        Self::open(section, config.keyring()).map(Some)
    }

    /// The storage of the processes that listen at these addresses, for a command.
    pub fn at(config: &Config, servers: Vec<SocketAddr>) -> Result<Self, String> {
        Self::open(&Section { servers, ..Section::default() }, config.keyring())
    }

    fn open(section: &Section, secret: Keyring) -> Result<Self, String> {
        if let Some(bucket) = &section.s3 {
            return Ok(Self(Backend::S3(Arc::new(S3::new(bucket)?))));
        }
        let Some(path) = &section.folder else {
            let remote = Arc::new(Remote::new(&section.servers, secret));
            return Ok(Self(Backend::Folder(Keeper::Remote(remote))));
        };
        let mut volumes = VOLUMES.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(volume) = volumes.get(path).and_then(Weak::upgrade) {
            return Ok(Self(Backend::Folder(Keeper::Here(volume))));
        }
        let volume = Volume::start(path, section, secret.clone())
            .map_err(|error| format!("`storage.folder` {}: {error}", path.display()))?;
        if let Some(address) = section.listen {
            server::start(address, &volume, secret).map_err(|error| {
                format!("`storage.listen`: TCP {address} cannot be bound: {error}")
            })?;
        }
        volumes.insert(path.clone(), Arc::downgrade(&volume));
        Ok(Self(Backend::Folder(Keeper::Here(volume))))
    }

    /// Returns when the object is on the disks of both sites, or of one while the other fails.
    pub async fn put(&self, key: &str, content: Bytes) -> Result<(), Failure> {
        self.put_from(key, &content).await
    }

    /// Like [`Self::put`], for content that is too large to be held in memory.
    pub async fn put_from(&self, key: &str, content: &dyn Source) -> Result<(), Failure> {
        object::check_key(key)?;
        if content.length() > OBJECT_BYTES_MAX {
            let why = format!("an object has at most {OBJECT_BYTES_MAX} bytes");
            return Err(Failure::Rejected(why));
        }
        match &self.0 {
            Backend::Folder(keeper) => {
                let request = Request::Put { key: key.into(), is_passed_on: false };
                keeper.ask(&request, content).await.map(drop)
            }
            Backend::S3(bucket) => Box::pin(bucket.put(key, content)).await,
        }
    }

    /// `None` if there is no such object.
    pub async fn get(&self, key: &str) -> Result<Option<Bytes>, Failure> {
        object::check_key(key)?;
        match &self.0 {
            Backend::Folder(keeper) => {
                let request = Request::Get { key: key.into(), is_passed_on: false };
                let (answer, content) = keeper.ask(&request, &Bytes::new()).await?;
                Ok(matches!(answer, Answer::Done).then_some(content))
            }
            Backend::S3(bucket) => bucket.get(key).await,
        }
    }

    /// Whether an object is certainly gone, and not merely at a site that has yet to copy it. A
    /// process that uses the folder of another one cannot tell.
    pub async fn is_gone(&self, key: &str) -> bool {
        match &self.0 {
            Backend::Folder(Keeper::Here(volume)) => volume.is_gone(key).await,
            Backend::Folder(Keeper::Remote(_)) => false,
            Backend::S3(_) => matches!(self.get(key).await, Ok(None)),
        }
    }

    /// The first objects whose keys begin with `prefix` and are greater than `after`.
    pub(crate) async fn list(&self, prefix: &str, after: &str) -> Result<Page, Failure> {
        match &self.0 {
            Backend::Folder(keeper) => {
                let request = Request::List {
                    prefix: prefix.into(),
                    after: after.into(),
                    is_passed_on: false,
                };
                match keeper.ask(&request, &Bytes::new()).await?.0 {
                    Answer::Page(page) => Ok(page),
                    other => Err(Failure::Silent(format!("a list was answered with {other:?}"))),
                }
            }
            Backend::S3(bucket) => bucket.list(prefix, after).await,
        }
    }

    /// The size of an object; `None` if there is no such object.
    pub async fn size_of(&self, key: &str) -> Result<Option<u64>, Failure> {
        let page = self.list(key, "").await?;
        Ok(page.objects.iter().find(|object| object.key == key).map(|object| object.bytes))
    }

    /// All objects whose keys begin with `prefix`.
    pub async fn list_all(&self, prefix: &str) -> Result<Vec<Object>, Failure> {
        let mut all: Vec<Object> = Vec::new();
        for _ in 0..PAGES_MAX {
            let page = self.list(prefix, all.last().map_or("", |last| &last.key)).await?;
            all.extend(page.objects);
            if !page.has_more {
                return Ok(all);
            }
        }
        Err(Failure::Rejected(format!("there are more than {} objects", all.len())))
    }

    /// It is no failure if there is no such object.
    pub async fn delete(&self, key: &str) -> Result<(), Failure> {
        object::check_key(key)?;
        match &self.0 {
            Backend::Folder(keeper) => {
                let request = Request::Delete { key: key.into(), is_passed_on: false };
                keeper.ask(&request, &Bytes::new()).await.map(drop)
            }
            Backend::S3(bucket) => bucket.delete(key).await,
        }
    }
}

#[cfg(test)]
mod tests;

//! The recordings and the voicemail of one tenant, under names that no other tenant's files have.
//!
//! ```text
//! recordings/NAME      for the key recordings/DOMAIN/NAME
//! voicemail/USER/NAME  for the key voicemail/USER@ID/NAME
//! ```

use admin_api::{TenantFile, TenantFiles};
use applications::ring::Address;
use applications::voicemail::mailbox;
use node_clients::failure::Failure;
use office::life::Life;

use crate::objects::{Object, RECORDINGS, Storage};

const VOICEMAIL: &str = "voicemail/";

/// What one tenant has in the storage, without its prompts.
pub struct Holdings {
    /// The keys of its recordings begin with this.
    recordings: String,
    /// What follows the user in the keys of its boxes; `None` if its domain is too long for one.
    boxes: Option<String>,
    since_ms: u64,
}

impl Holdings {
    /// The holdings of one tenant. `life` tells it from earlier customers with the same domain.
    pub fn of(domain: &str, life: Life) -> Self {
        let nameless =
            mailbox::prefix(&Address { name: String::new(), domain: domain.into() }, life);
        Self {
            recordings: format!("{RECORDINGS}{domain}/"),
            boxes: nameless.map(|prefix| prefix[VOICEMAIL.len()..].into()),
            since_ms: life.since_ms,
        }
    }

    fn key(&self, name: &str) -> Option<String> {
        if let Some(rest) = name.strip_prefix(RECORDINGS) {
            return Some(format!("{}{rest}", self.recordings));
        }
        let (user, rest) = name.strip_prefix(VOICEMAIL)?.split_once('/')?;
        Some(format!("{VOICEMAIL}{user}{}{rest}", self.boxes.as_ref()?))
    }

    /// `None` if the object is not this tenant's.
    fn name(&self, object: &Object) -> Option<String> {
        if let Some(rest) = object.key.strip_prefix(&self.recordings) {
            let is_of_this_life = object.stored_ms.unwrap_or(0) >= self.since_ms;
            return is_of_this_life.then(|| format!("{RECORDINGS}{rest}"));
        }
        let key = object.key.strip_prefix(VOICEMAIL)?;
        let (user, rest) = key.split_at(key.find('@')?);
        Some(format!("{VOICEMAIL}{user}/{}", rest.strip_prefix(self.boxes.as_ref()?)?))
    }

    /// The key of the file with this name, if there is one.
    pub async fn find(&self, storage: &Storage, name: &str) -> Result<Option<String>, Failure> {
        let Some(key) = self.key(name) else { return Ok(None) };
        let page = storage.list(&key, "").await?;
        let is_there = page.objects.first().and_then(|it| self.name(it)).as_deref() == Some(name);
        Ok(is_there.then_some(key))
    }

    /// The files behind the one named `cursor`.
    pub async fn list(
        &self,
        storage: &Storage,
        cursor: &str,
        limit: usize,
    ) -> Result<TenantFiles, Failure> {
        let mut files: Vec<TenantFile> = Vec::new();
        let mut after = self.key(cursor).unwrap_or_default();
        // The keys of boxes begin with the user, so those of all tenants have to be passed.
        for prefix in [&self.recordings, VOICEMAIL] {
            let mut has_more = true;
            while has_more {
                let page = storage.list(prefix, &after).await?;
                has_more = page.has_more && !page.objects.is_empty();
                for object in page.objects {
                    if let Some(name) = self.name(&object) {
                        if files.len() == limit {
                            let next = files.last().map(|last| last.name.clone());
                            return Ok(TenantFiles { files, next });
                        }
                        files.push(TenantFile {
                            name,
                            bytes: object.bytes,
                            stored_ms: object.stored_ms,
                        });
                    }
                    after = object.key;
                }
                // This may run on the thread that carries SIP.
                tokio::task::yield_now().await;
            }
        }
        Ok(TenantFiles { files, next: None })
    }
}

//! The entries that hold a deployment's file, and the files that it names.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use node_config::source::applied::digest;
use serde::{Deserialize, Serialize};

use super::Store;

const SETTINGS: &str = "settings";
/// The key of a file's content is this and its digest.
const CONTENT: &str = "content/";
const HISTORY_MAX: usize = 100;

/// One entry has all of it, so that no host combines the parts of two changes.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The deployment's file.
    pub text: String,
    /// The digest of each file that the text names by a relative path.
    pub files: BTreeMap<String, String>,
    /// What each host name stood for when the file was applied, so that a start needs no DNS.
    pub addresses: BTreeMap<String, std::net::IpAddr>,
    /// The editions that this one was made after, the newest first.
    pub after: Vec<String>,
}

/// The contents of files in Base64, by their digests.
pub type Contents = BTreeMap<String, String>;

impl Settings {
    /// Names a file, and adds its content to `contents`.
    pub fn attach(&mut self, path: &str, bytes: &[u8], contents: &mut Contents) {
        let content = BASE64_STANDARD.encode(bytes);
        self.files.insert(path.into(), digest(&content));
        contents.insert(digest(&content), content);
    }

    /// Whether the writer of these had not seen `other`, whose change is lost then.
    #[must_use]
    pub fn overrules(&self, other: &Self) -> bool {
        let lost = other.edition();
        // A host that was away for longer than the history cannot tell.
        let is_related = other.after.iter().any(|edition| self.after.contains(edition));
        is_related && self.edition() != lost && !self.after.contains(&lost)
    }

    /// A digest of all but its history.
    #[must_use]
    pub fn edition(&self) -> String {
        digest(&serde_json::json!((&self.text, &self.files, &self.addresses)).to_string())
    }
}

impl Store {
    /// The newest settings.
    pub fn settings(&self) -> Result<Settings, String> {
        let entry = self.get(SETTINGS)?.ok_or("the directory has no settings")?;
        serde_json::from_str(&entry).map_err(|it| format!("the settings cannot be read: {it}"))
    }

    /// The contents that `settings` name.
    pub fn contents(&self, settings: &Settings) -> Result<Contents, String> {
        let all = settings.files.iter().map(|(path, digest)| {
            let content = self.get(&format!("{CONTENT}{digest}"))?;
            Ok((digest.clone(), content.ok_or_else(|| format!("{path} has not arrived yet"))?))
        });
        all.collect()
    }

    /// Whether a file has ever had the content with this digest.
    pub fn has_had(&self, digest: &str) -> Result<bool, String> {
        Ok(self.get(&format!("{CONTENT}{digest}"))?.is_some())
    }

    /// Replaces the settings. Earlier contents stay: a change behind a cut may still name them.
    pub fn publish(&self, settings: &Settings, contents: &Contents) -> Result<(), String> {
        let mut changes = Vec::new();
        for (digest, content) in contents {
            let key = format!("{CONTENT}{digest}");
            changes.extend(self.get(&key)?.is_none().then(|| (key, Some(content.clone()))));
        }
        let earlier =
            self.settings().into_iter().flat_map(|it| [it.edition()].into_iter().chain(it.after));
        let settings = Settings { after: earlier.take(HISTORY_MAX).collect(), ..settings.clone() };
        changes.push((SETTINGS.into(), Some(serde_json::json!(settings).to_string())));
        self.write(changes)
    }
}

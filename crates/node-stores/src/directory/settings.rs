//! The entries that hold a deployment's file, and the files that it names.

use std::collections::BTreeMap;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use node_config::source::applied::digest;
use serde::{Deserialize, Serialize};

use super::Store;

const SETTINGS: &str = "settings";
/// The key of a file's content is this and its digest.
const CONTENT: &str = "content/";

/// One entry has all of it, so that no host combines the parts of two changes.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The deployment's file.
    pub text: String,
    /// The digest of each file that the text names by a relative path.
    pub files: BTreeMap<String, String>,
    /// What each host name stood for when the file was applied, so that a start needs no DNS.
    pub addresses: BTreeMap<String, std::net::IpAddr>,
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

    /// A digest of all of it.
    #[must_use]
    pub fn edition(&self) -> String {
        digest(&serde_json::json!(self).to_string())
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

    /// Replaces the settings. Earlier contents stay: a change behind a cut may still name them.
    pub fn publish(&self, settings: &Settings, contents: &Contents) -> Result<(), String> {
        let mut changes = Vec::new();
        for (digest, content) in contents {
            let key = format!("{CONTENT}{digest}");
            changes.extend(self.get(&key)?.is_none().then(|| (key, Some(content.clone()))));
        }
        changes.push((SETTINGS.into(), Some(serde_json::json!(settings).to_string())));
        self.write(changes)
    }
}

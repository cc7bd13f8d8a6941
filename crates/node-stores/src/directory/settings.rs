//! The entries that hold a deployment's file, and the files that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use directory::{Log as _, Weight};
use node_config::source::applied::digest;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::filed::Filed;
use super::{Store, Tables, revisions};

pub(super) const SETTINGS: &str = "settings";
/// The key of a file's content is this and its digest.
pub(super) const CONTENT: &str = "content/";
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
    /// The [revisions](super::Revision) that it has dealt with. Release 0.3 writes none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub includes: Vec<String>,
    /// Those of them that could not be merged.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub overruled: Vec<String>,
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

    /// Whether a change of `other` has lost against a concurrent one of these.
    #[must_use]
    pub fn overrules(&self, other: &Self) -> bool {
        if !self.includes.is_empty() && !other.includes.is_empty() {
            let was_in_force = |id| other.includes.contains(id) && !other.overruled.contains(id);
            return self.overruled.iter().any(was_in_force);
        }
        let lost = other.edition();
        // A host that was away for longer than the history cannot tell.
        let is_related = other.after.iter().any(|edition| self.after.contains(edition));
        is_related && self.edition() != lost && !self.after.contains(&lost)
    }

    /// The same without its history.
    pub(super) fn bare(&self) -> Self {
        Self { after: Vec::new(), includes: Vec::new(), overruled: Vec::new(), ..self.clone() }
    }

    /// `next`, with the history of these settings behind it.
    pub(super) fn followed_by(&self, next: &Self) -> Self {
        let after = [self.edition()].into_iter().chain(self.after.clone());
        Self {
            after: after.take(HISTORY_MAX).collect(),
            includes: self.includes.clone(),
            overruled: self.overruled.clone(),
            ..next.clone()
        }
    }

    /// The tenants whose domains `next` does not serve any more.
    #[must_use]
    pub fn tenants_missing_in(&self, next: &Self) -> Vec<String> {
        let [Ok(old), Ok(new)] = [self, next].map(|it| toml::from_str::<Value>(&it.text)) else {
            return Vec::new();
        };
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default().into_iter();
        let lower = |domain: &Value| domain.as_str().map(str::to_ascii_lowercase);
        let tenants = |file: &Value| list(&file["tenant"]).filter_map(|it| lower(&it["domain"]));
        let own = list(&new["registrar"]["domains"]).filter_map(|it| lower(&it));
        let served: BTreeSet<_> = tenants(&new).chain(own).collect();
        tenants(&old).filter(|tenant| !served.contains(tenant)).collect()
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
        self.read(|log| Ok(log.get(&format!("{CONTENT}{digest}"))?.is_some()))
    }

    /// Replaces the settings, if they are still `base`, from which the writer made the new ones.
    pub fn publish(
        &self,
        base: &Settings,
        settings: &Settings,
        contents: &Contents,
    ) -> Result<(), PublishError> {
        self.publish_if(base, settings, contents, || Ok(()))
    }

    /// The same, if `check` passes. Nobody can write between that check and the new settings. It
    /// runs within the transaction of this store, so it has to read through another one.
    pub fn publish_if(
        &self,
        base: &Settings,
        settings: &Settings,
        contents: &Contents,
        check: impl FnOnce() -> Result<(), String>,
    ) -> Result<(), PublishError> {
        let before = Filed::of_settings(base);
        let after = Filed::of_settings(settings);
        let published = self.change(|log| {
            let present = read(log)?;
            if let Some(edition) = present.as_ref().map(Settings::edition)
                && edition != base.edition()
                && edition != settings.edition()
            {
                return Ok(Err(PublishError::Outdated));
            }
            if let Err(why) = check() {
                return Ok(Err(PublishError::Refused(why)));
            }
            for (digest, content) in contents {
                let key = format!("{CONTENT}{digest}");
                if log.get(&key)?.is_none_or(|entry| entry.value.is_none()) {
                    log.write(&key, Some(content.clone()), Weight::Plain)?;
                }
            }
            let Some(present) = present else { return write(log, &settings.bare()).map(Ok) };
            let mut next = present.followed_by(settings);
            let revision = revisions::add(log, &present, &mut next)?;
            if present.edition() != next.edition() {
                before.note_step(log, &after, &self.by, &revision)?;
            }
            write(log, &next).map(Ok)
        });
        published.map_err(PublishError::Store)?
    }
}

impl Tables<'_> {
    /// The text of the deployment's file.
    pub(crate) fn text_of_file(&self) -> rusqlite::Result<Option<String>> {
        Ok(read(self)?.map(|settings| settings.text))
    }

    /// Whether the deployment's file has a tenant with this domain.
    pub(crate) fn is_tenant_of_file(&self, domain: &str) -> rusqlite::Result<bool> {
        let tenants = read(self)?.unwrap_or_default().tenants_missing_in(&Settings::default());
        Ok(tenants.iter().any(|tenant| tenant == domain))
    }
}

pub(super) fn read(log: &Tables<'_>) -> rusqlite::Result<Option<Settings>> {
    let entry = log.get(SETTINGS)?.and_then(|entry| entry.value);
    Ok(entry.and_then(|json| serde_json::from_str(&json).ok()))
}

pub(super) fn write(log: &mut Tables<'_>, settings: &Settings) -> rusqlite::Result<()> {
    log.write(SETTINGS, Some(serde_json::json!(settings).to_string()), Weight::Plain)
}

/// Why new settings were not stored.
#[derive(Debug, PartialEq, Eq)]
pub enum PublishError {
    /// Another change was stored after the writer had read the settings.
    Outdated,
    /// The check of the writer has failed.
    Refused(String),
    /// The directory cannot be read or written.
    Store(String),
}

impl fmt::Display for PublishError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Outdated => f.write_str(
                "another change was stored while this one was checked, so this one is not made\n  \
                 remedy: look at the deployment's file as it is now, and make your change again",
            ),
            Self::Refused(why) | Self::Store(why) => f.write_str(why),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_writes_between_the_check_of_settings_and_their_storing() {
        let folder = test_support::scratch::Scratch::new("checked-settings");
        let [store, other] = [(); 2].map(|()| Store::open(folder.path()).unwrap());
        other.connection.busy_timeout(std::time::Duration::ZERO).unwrap();
        let settings = Settings::default();
        let write = || other.write(vec![("user/11@a.test".into(), Some("{}".into()))]);

        let published = store.publish_if(&settings, &settings, &Contents::new(), write);
        assert!(matches!(published, Err(PublishError::Refused(why)) if why.contains("locked")));
        assert_eq!(store.end(), Ok(0));
    }

    #[test]
    fn of_two_changes_with_one_base_the_second_is_refused_whole() {
        let folder = test_support::scratch::Scratch::new("one-base");
        let store = Store::open(folder.path()).unwrap();
        let [base, first, mut second] = ["base", "first", "second"]
            .map(|text| Settings { text: text.into(), ..Settings::default() });
        let mut contents = Contents::new();
        store.publish(&Settings::default(), &base, &contents).unwrap();
        store.publish(&base, &first, &contents).unwrap();
        second.attach("password", b"secret", &mut contents);

        assert_eq!(store.publish(&base, &second, &contents), Err(PublishError::Outdated));
        assert_eq!(store.settings().unwrap().text, "first");
        assert!(!store.has_had(&second.files["password"]).unwrap());

        store.publish(&first, &second, &contents).unwrap();
        assert_eq!(store.settings().unwrap().after, [first.edition(), base.edition()]);
        assert_eq!(store.contents(&second).unwrap(), contents);
    }
}

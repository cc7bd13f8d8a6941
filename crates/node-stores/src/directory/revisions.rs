//! Keeps each change of the deployment's file until all hosts have it, and then forgets it.
//!
//! The file is one entry, so one of two concurrent changes replaces the other. But each is also a
//! *revision* under a key of its own, and the settings list those that they include. The service
//! merges the missing ones into the file.

use std::collections::BTreeSet;

use directory::{Entry, Log as _, Message, Weight};
use node_base::clock::wall_time;
use office::Ledger as _;
use serde::{Deserialize, Serialize};

use super::filed::Filed;
use super::settings::{self, CONTENT};
use super::{Settings, Store, Tables};

pub(super) const REVISION: &str = "revision/";
/// While a host is away, only so many revisions are kept.
const KEPT_MAX: usize = 200;

/// One change of the deployment's configuration file.
#[derive(Serialize, Deserialize)]
pub struct Revision {
    /// Ids sort by time.
    pub id: String,
    /// What its writer had read.
    pub before: Settings,
    /// What its writer made of that.
    pub after: Settings,
}

/// The rest of each key that begins with `prefix` and has a value, which may be large.
fn names(log: &Tables<'_>, prefix: &str) -> rusqlite::Result<Vec<String>> {
    let sql = "SELECT substr(key, length(?1) + 1) FROM entries
        WHERE key >= ?1 AND key < ?1 || char(1114111) AND value IS NOT NULL ORDER BY key";
    log.0.prepare_cached(sql)?.query_map([prefix], |row| row.get(0))?.collect()
}

/// Stores the change from `present` to `next`, lists it in `next`, and returns its id.
pub(super) fn add(
    log: &mut Tables<'_>,
    present: &Settings,
    next: &mut Settings,
) -> rusqlite::Result<String> {
    let kept = names(log, REVISION)?;
    // A host of release 0.3 has dropped the list. What it has undone must not be done again.
    if present.includes.is_empty() {
        next.includes.clone_from(&kept);
    }
    next.includes.retain(|id| kept.contains(id));
    next.overruled.retain(|id| kept.contains(id));
    for oldest in kept.iter().rev().skip(KEPT_MAX - 1) {
        log.write(&format!("{REVISION}{oldest}"), None, Weight::Plain)?;
    }
    // A revision follows those that it builds on, whatever the clocks of their hosts said.
    let last_ms = kept.last().and_then(|id| id.split('-').next()?.parse::<u64>().ok());
    let id = format!("{:013}-{:x}", wall_time().0.max(last_ms.unwrap_or(0) + 1), log.id());
    let revision = Revision { id: id.clone(), before: present.bare(), after: next.bare() };
    log.write(
        &format!("{REVISION}{id}"),
        Some(serde_json::json!(revision).to_string()),
        Weight::Plain,
    )?;
    next.includes.push(id.clone());
    Ok(id)
}

/// Shows in the history that the changes of a revision have lost.
fn note_overruled(log: &mut Tables<'_>, id: &str) -> rusqlite::Result<()> {
    let value = log.get(&format!("{REVISION}{id}"))?.and_then(|entry| entry.value);
    let Ok(Revision { before, after, .. }) = serde_json::from_str(&value.unwrap_or_default())
    else {
        return Ok(());
    };
    for address in Filed::of_settings(&before).differences(&Filed::of_settings(&after)) {
        office::history::overrule(log, address, id)?;
    }
    Ok(())
}

impl Store {
    /// The settings, and the oldest revision that a concurrent change has pushed out of them.
    pub fn settings_and_missing(&self) -> Result<(Settings, Option<Revision>), String> {
        let found = self.read(|log| {
            let Some(settings) = settings::read(log)? else { return Ok(None) };
            let is_missing =
                |id: &String| !settings.includes.is_empty() && !settings.includes.contains(id);
            let mut entry = None;
            if let Some(id) = names(log, REVISION)?.into_iter().find(is_missing) {
                entry = log.get(&format!("{REVISION}{id}"))?;
            }
            Ok(Some((settings, entry.and_then(|it| serde_json::from_str(&it.value?).ok()))))
        })?;
        found.ok_or_else(|| "the directory has no settings that can be read".into())
    }

    /// Stores `merged` as the settings that include a revision, or without it that the revision is
    /// overruled. Nothing happens if the settings are no longer `base`.
    pub fn include(
        &self,
        base: &Settings,
        id: &str,
        merged: Option<&Settings>,
    ) -> Result<(), String> {
        self.change(|log| {
            if settings::read(log)?.as_ref() != Some(base) {
                return Ok(());
            }
            let mut next = base.followed_by(merged.unwrap_or(base));
            next.includes.push(id.into());
            if merged.is_none() {
                next.overruled.push(id.into());
                note_overruled(log, id)?;
            }
            settings::write(log, &next)
        })
    }

    /// Removes the revisions, and the contents that no file has any more, such as old passwords.
    /// All hosts must run with this edition.
    pub fn forget_before(&self, edition: &str) -> Result<(), String> {
        // The service asks twice a second, and mostly there is nothing to write.
        if self.read(|log| needless(log, edition))?.is_empty() {
            return Ok(());
        }
        self.change(|log| {
            needless(log, edition)?.iter().try_for_each(|key| log.write(key, None, Weight::Plain))
        })
    }
}

/// A content becomes needless only by a change, which leaves a revision.
fn needless(log: &Tables<'_>, edition: &str) -> rusqlite::Result<Vec<String>> {
    let revisions = names(log, REVISION)?;
    if revisions.is_empty() {
        return Ok(Vec::new());
    }
    let settings = settings::read(log)?.unwrap_or_default();
    if settings.edition() != edition || !revisions.iter().all(|id| settings.includes.contains(id)) {
        return Ok(Vec::new());
    }
    let named: BTreeSet<_> = settings.files.values().collect();
    let contents = names(log, CONTENT)?.into_iter().filter(|digest| !named.contains(digest));
    let contents = contents.map(|digest| format!("{CONTENT}{digest}"));
    Ok(revisions.iter().map(|id| format!("{REVISION}{id}")).chain(contents).collect())
}

/// The contents that this host has, and that a message removes.
pub(super) fn contents_removed_by(
    log: &Tables<'_>,
    message: &Message,
) -> rusqlite::Result<Vec<Entry>> {
    let mut own = Vec::new();
    for removal in
        message.entries.iter().filter(|it| it.value.is_none() && it.key.starts_with(CONTENT))
    {
        own.extend(log.get(&removal.key)?.filter(|entry| entry.value.is_some() && entry < removal));
    }
    Ok(own)
}

/// A change behind a cut may name a content again while another host forgets it.
pub(super) fn restore_if_named(log: &mut Tables<'_>, contents: Vec<Entry>) -> rusqlite::Result<()> {
    if contents.is_empty() {
        return Ok(());
    }
    let revisions = log.under(REVISION)?.into_iter();
    let revisions = revisions.filter_map(|it| serde_json::from_str::<Revision>(&it.value?).ok());
    let all = revisions.map(|revision| revision.after).chain(settings::read(log)?);
    let named: BTreeSet<_> = all.flat_map(|settings| settings.files.into_values()).collect();
    for Entry { key, value, .. } in contents {
        if named.contains(&key[CONTENT.len()..]) {
            log.write(&key, value, Weight::Plain)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;
    use crate::directory::Contents;

    fn set_password(store: &Store, password: &str) -> Settings {
        let base = store.settings().unwrap_or_default();
        let mut next = base.clone();
        let mut contents = Contents::new();
        next.attach("password", password.as_bytes(), &mut contents);
        store.publish(&base, &next, &contents).unwrap();
        next
    }

    #[test]
    fn the_history_shows_each_entry_of_a_revision_and_that_it_has_lost() {
        let folder = Scratch::new("revisions-history");
        let mut store = Store::open(folder.path()).unwrap();
        store.by = "Ann".into();
        let text = "admin.token = 'secret1'\nb2bua.next_hop = 'hop1'
            trunk = [{ name = 'carrier', password_file = 'password' }, { name = 'same' }]";
        let first = Settings { text: text.into(), ..Settings::default() };
        let mut second = Settings { text: text.replace('1', "2"), ..Settings::default() };
        let mut contents = Contents::new();
        second.attach("password", b"secret", &mut contents);
        store.publish(&Settings::default(), &first, &contents).unwrap();
        store.publish(&first, &second, &contents).unwrap();
        let history = || store.read(|log| office::history::of_tenant(log, "-")).unwrap();

        let [own, trunk] = &history()[..] else { panic!("{:?}", history()) };
        assert_eq!(own.before.as_ref().unwrap()["b2bua"]["next_hop"], "hop1");
        assert_eq!(own.secrets, ["admin"]);
        assert!(!format!("{own:?}").contains("secret2"));
        assert_eq!(trunk.secrets, ["password"]);
        assert_eq!(trunk.author.by, "Ann");
        assert!(!trunk.is_overruled);

        store.include(&store.settings().unwrap(), &trunk.version, None).unwrap();
        assert_eq!(history().iter().filter(|change| change.is_overruled).count(), 2);
    }

    #[test]
    fn an_old_content_leaves_unless_a_change_behind_a_cut_names_it_again() {
        let folders = ["revisions-a", "revisions-b"].map(Scratch::new);
        let [a, b] = &folders.each_ref().map(|it| Store::open(it.path()).unwrap());
        let [first, second, third] = ["one", "two", "three"].map(|it| set_password(a, it));
        a.meet(b);
        a.forget_before(&third.edition()).unwrap();
        set_password(b, "two");
        a.meet(b);
        for host in [a, b] {
            assert!(host.contents(&second).is_ok());
            assert!(host.contents(&first).is_err());
            assert!(host.has_had(&first.files["password"]).unwrap());
        }
    }
}

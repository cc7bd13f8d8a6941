//! Notes in the directory while this site has events that no other one has.
//!
//! The witness keeps that note. If this host's disk is lost meanwhile, its successor makes a gap of
//! it, so that the bills say what they lack.

use std::path::PathBuf;

use admin_api::feed::Cursor;
use node_base::clock::wall_time;
use node_stores::directory::Store;
use node_stores::events::Held;

use super::Feed;

/// An event may be so much older than the look that finds it unshared.
const LEAD_MS: u64 = 5_000;

pub(super) struct Unshared {
    folder: PathBuf,
    site: u16,
    /// What another store held when one last answered.
    shared: Cursor,
    /// Whether the directory has the note; `None` while that is unknown.
    is_noted: Option<bool>,
}

impl Unshared {
    /// `None` unless this process has the only store of its site in a deployment.
    pub(super) fn of(feed: &Feed) -> Option<Self> {
        let member = feed.0.config.member.as_ref()?;
        if feed.0.engines.get(&member.site) != Some(&1) || feed.0.sources.len() < 2 {
            return None;
        }
        let folder = member.home.clone();
        Some(Self { folder, site: member.site, shared: Cursor::default(), is_noted: None })
    }

    /// Compares the own store with the last looks at the others.
    pub(super) async fn review(&mut self, feed: &Feed, own: &Held) {
        let mut others = feed.0.sources.iter().filter(|source| !source.is_own());
        let other = others.find_map(|source| source.held().filter(|held| !held.is_failing));
        let is_alone = other.is_none();
        if let Some(other) = other {
            self.shared = other.cursor;
        }
        // A store that answers lags a little all the time, so it only has to be near.
        let near_ms = if is_alone { 0 } else { LEAD_MS };
        let is_shared = self.shared.is_within(&own.cursor, near_ms);
        if self.is_noted == Some(!is_shared) || !is_shared && !is_alone {
            return;
        }
        let since_ms = (!is_shared).then(|| wall_time().0.saturating_sub(LEAD_MS));
        let folder = self.folder.clone();
        let site = self.site;
        let written = super::apart(move || Store::open(&folder)?.note_unshared(site, since_ms));
        // After a failure the next look tries again.
        self.is_noted = written.await.is_ok().then_some(!is_shared);
    }
}

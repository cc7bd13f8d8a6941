//! Reads the state of a resource for a watcher that a primary has handed to this engine, and
//! forwards the primaries' announcements of new versions of resources.
//!
//! The turn reads the resource while it holds the watcher's lock, so the watcher gets the newest
//! state and skips the versions in between. The state that was read is reused for all watchers that
//! are handed for the same version.
//!
//! Deliberately absent: a list of the watchers that still need a NOTIFY. If the resource cannot be
//! read, the watcher stays as it is, and its primary hands it to an engine again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use call::{Call, News};
use tier_protocol::resource::{Edition, Role, Topic, resource_id};
use tier_protocol::{Command, Telling};
use vocab::{CallKey, Instant, SiteId};

use crate::reader::Scope;
use crate::tellers::to_site;
use crate::tier::Tier;

/// States that are kept; beyond it all are read anew.
const KEPT_MAX: usize = 256;
const KEPT_FOR: Duration = Duration::from_secs(1);

/// What a turn has found out about the resource of its watcher.
#[derive(Debug)]
pub(crate) struct Inquiry {
    /// The key of the resource.
    of: CallKey,
    /// The version that the watcher was handed for.
    handed: u64,
    /// That version, or the watcher's own if it is newer.
    least: u64,
    /// Where the resource is yet to be read.
    scope: Option<Scope>,
    found: Option<Arc<News>>,
}

impl Inquiry {
    /// What is yet to be read.
    pub(crate) fn open(&self) -> Option<(CallKey, Scope)> {
        self.scope.map(|scope| (self.of, scope))
    }

    pub(crate) fn news(&self) -> Option<&News> {
        self.found.as_deref()
    }
}

/// The states that were read lately.
#[derive(Default)]
pub(crate) struct Newsstand(BTreeMap<CallKey, (Instant, Arc<News>)>);

impl Newsstand {
    /// Begins the inquiry for a watcher that has the version `has`.
    pub(crate) fn inquire(&self, now: Instant, of: CallKey, handed: u64, has: u64) -> Inquiry {
        let least = handed.max(has);
        // A primary that knows of no version cannot vouch for what is kept here.
        let kept = self.0.get(&of).filter(|(until, _)| handed > 0 && now < *until);
        let found = kept.map(|(_, news)| news.clone()).filter(|news| news.version >= least);
        Inquiry { of, handed, least, scope: found.is_none().then_some(Scope::Anywhere), found }
    }

    /// Takes what was read; `None` if the reading failed. Returns the version that the watcher was
    /// handed for, if it turns out that no site has it.
    pub(crate) fn hear(
        &mut self,
        now: Instant,
        inquiry: &mut Inquiry,
        read: Option<News>,
        has_other_sites: bool,
    ) -> Option<Edition> {
        let (scope, before) = (inquiry.scope.take(), inquiry.found.take());
        let read = Arc::new(read?);
        let best = before.filter(|before| before.version > read.version).unwrap_or(read);
        let version = best.version;
        inquiry.found = Some(best.clone());
        if version >= inquiry.least {
            if self.0.len() >= KEPT_MAX {
                self.0.clear();
            }
            self.0.insert(inquiry.of, (now + KEPT_FOR, best));
        } else if version > 0 && scope == Some(Scope::Anywhere) && has_other_sites {
            // The copy at this site is behind.
            inquiry.scope = Some(Scope::Elsewhere);
            return None;
        }
        let handed = Edition { resource: resource_id(inquiry.of), version: inquiry.handed };
        (version < handed.version).then_some(handed)
    }
}

/// What the header of the call's record says of a resource.
pub(crate) fn topic(call: &Call) -> Option<Topic> {
    if let Some((name, version)) = call.resource().filter(|(_, version)| *version > 0) {
        let resource = resource_id(call.key());
        return Some(Topic { role: Role::Holds, resource, version, name: name.into() });
    }
    let watching = call.watching()?;
    Some(Topic {
        role: if watching.wants { Role::Wants } else { Role::Watches },
        resource: resource_id(watching.resource),
        version: watching.version,
        name: watching.name.into(),
    })
}

/// Passes an announcement on to these sites, and to all partitions but that of the key `from`.
pub(crate) fn pass_on(tier: &mut Tier, from: Option<CallKey>, all: &[Edition], sites: &[SiteId]) {
    for key in tier.map.a_key_of_each().into_iter().filter(|key| Some(*key) != from) {
        tier.tell_everybody(key, |view| Command::Announce { view, key, editions: all.to_vec() });
    }
    for (site, key) in sites.iter().flat_map(|site| Some(*site).zip(from)) {
        tier.push(to_site(site, key, Telling::Announce { editions: all.to_vec() }));
    }
}

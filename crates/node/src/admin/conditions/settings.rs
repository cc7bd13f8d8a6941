//! Finds the users and settings in which two engines differ.
//!
//! An engine's status has one digest of them all. Where two differ, the balancer asks both engines
//! for the digests of their buckets, and then for the entries of a few buckets. So naming one user
//! among 100,000 takes some 400 entries.

mod digests;
mod own;

use std::collections::{BTreeMap, BTreeSet};

use admin_api::{Finding, SettingsReply, SiteOverview, StatusReply};
use futures_util::future::join_all;

use super::{Condition, Found, have_other_secrets};
pub(crate) use own::{Own, Readings};

/// Buckets that are compared entry by entry, and differences that are named.
const NAMED_MAX: usize = 8;

/// A process, by its site and its place among the admin addresses of that site.
pub(crate) type Place = (u16, usize);

/// Compares each engine with the first one. `ask` gets a path from a process.
pub(crate) async fn compare<F>(
    sites: &[SiteOverview],
    ask: impl Fn(Place, String) -> F,
) -> Vec<Finding>
where
    F: Future<Output = Result<SettingsReply, String>>,
{
    let (mut engines, mut kinds) = (Vec::new(), BTreeSet::new());
    let mut keyed_like: Option<&StatusReply> = None;
    for site in sites {
        for (place, process) in site.processes.iter().enumerate() {
            let status = process.status.as_ref().filter(|it| it.settings.is_some());
            // Under another secret all digests differ, and that has its own condition.
            let status = status.filter(|it| !have_other_secrets(it, keyed_like.get_or_insert(*it)));
            let digest = status.and_then(|it| it.settings.as_ref());
            if let Some(digest) = digest.filter(|it| kinds.insert((site.site, *it))) {
                engines.push(((site.site, place), process.address.as_str(), digest));
            }
        }
    }
    let Some(&(first, first_address, usual)) = engines.first() else { return Vec::new() };
    engines.retain(|(_, _, digest)| *digest != usual);
    let mut asked = Vec::new();
    for &(other, address, _) in &engines {
        asked.push(differences([(first, first_address), (other, address)], &ask));
    }
    let (answers, mut all) = (join_all(asked).await, Found::of_site(0));
    for (((site, _), ..), answer) in engines.into_iter().zip(answers) {
        let unnamed = |why| Some(format!("They cannot be named: {why}."));
        // A status may be some seconds old, and the engines may agree by now.
        let Some(detail) = answer.unwrap_or_else(unnamed) else { continue };
        let what = match site == first.0 {
            true => "has engines with different users or settings".into(),
            false => format!("has other users or settings than site {}", first.0),
        };
        all = Found { all: all.all, ..Found::of_site(site) };
        all.alarm(Condition::SettingsDiffer, &what, detail);
    }
    all.all
}

async fn differences<F>(
    [(one, one_address), (other, other_address)]: [(Place, &str); 2],
    ask: &impl Fn(Place, String) -> F,
) -> Result<Option<String>, String>
where
    F: Future<Output = Result<SettingsReply, String>>,
{
    let both =
        |path: String| futures_util::future::try_join(ask(one, path.clone()), ask(other, path));
    let (ours, theirs) = both("/v1/settings".into()).await?;
    let buckets = unequal(&ours.digests, &theirs.digests);
    if buckets.is_empty() {
        return Ok(None);
    }
    let chosen = buckets[..NAMED_MAX.min(buckets.len())].join(",");
    let (ours, theirs) = both(format!("/v1/settings?buckets={chosen}")).await?;
    let names = unequal(&ours.digests, &theirs.digests);
    let sentence = |name: &&str| match (ours.digests.get(*name), theirs.digests.get(*name)) {
        (None, _) => format!("{one_address} lacks `{name}`."),
        (_, None) => format!("{other_address} lacks `{name}`."),
        _ => format!("`{name}` differs between {one_address} and {other_address}."),
    };
    let mut told: Vec<String> = names.iter().take(NAMED_MAX).map(sentence).collect();
    if names.len().max(buckets.len()) > NAMED_MAX {
        told.push("There is more.".into());
    }
    Ok((!told.is_empty()).then(|| told.join(" ")))
}

fn unequal<'a>(
    one: &'a BTreeMap<String, String>,
    other: &'a BTreeMap<String, String>,
) -> Vec<&'a str> {
    let names: BTreeSet<&str> = one.keys().chain(other.keys()).map(String::as_str).collect();
    names.into_iter().filter(|name| one.get(*name) != other.get(*name)).collect()
}

#[cfg(test)]
mod tests;

//! The entries of the directory that hold releases, their code, and what hosts have found.
//!
//! No entry is ever edited by two hosts with different meanings, so a merge loses nothing.

use std::collections::BTreeMap;

use node_stores::directory::Store;
use serde::{Deserialize, Serialize};
use supervision::hosted::{Release, Standing};

use super::seal::{Manifest, Sealed};
use crate::entries::Kind;
use crate::{Outcome, now_s};

/// The code of a release is in pieces, so that each fits a message between hosts.
const CODE: &str = "code/";
const PIECE_BYTES: usize = 512 << 10;
/// A new release leaves so many earlier ones, and the newest two that were not rolled back.
const KEPT: usize = 4;
const MARKED: [Standing; 3] = [Standing::Rejected, Standing::Proven, Standing::Started];

/// By `APPLICATION/RELEASE`.
impl Kind for Sealed {
    const PREFIX: &str = "release/";
}

/// A standing that a release has reached, by `APPLICATION/RELEASE/STANDING`.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Mark {
    /// The host that has found it; `None` for an order of the operator.
    pub(crate) host: Option<String>,
    pub(crate) why: String,
    pub(crate) at_s: u64,
}

impl Kind for Mark {
    const PREFIX: &str = "standing/";
}

impl Mark {
    pub(crate) fn now(host: Option<String>, why: String) -> Self {
        Self { host, why, at_s: now_s() }
    }

    pub(crate) fn name(application: &str, release: Release, standing: Standing) -> String {
        format!("{application}/{release}/{}", word(standing))
    }
}

pub(crate) fn word(standing: Standing) -> &'static str {
    match standing {
        Standing::Fresh => "fresh",
        Standing::Started => "started",
        Standing::Proven => "proven",
        Standing::Rejected => "rolled_back",
    }
}

/// What a host runs, by its name. Only that host writes it.
#[derive(Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AtHost {
    pub(crate) is_allowed: bool,
    pub(crate) applications: BTreeMap<String, Running>,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Running {
    /// The number of the release that takes steps.
    pub(crate) version: Option<u32>,
    pub(crate) problem: Option<String>,
}

impl Kind for AtHost {
    const PREFIX: &str = "hosting/";
}

/// A release as the directory has it. Its seal is not checked.
pub(crate) struct Stored {
    pub(crate) release: Release,
    pub(crate) sealed: Sealed,
    pub(crate) manifest: Manifest,
    pub(crate) standing: Standing,
    pub(crate) mark: Mark,
}

impl Stored {
    pub(crate) fn is_rejected(&self) -> bool {
        self.standing == Standing::Rejected
    }
}

/// The releases of an application, the newest first.
pub(crate) fn of(store: &Store, application: &str) -> Outcome<Vec<Stored>> {
    let mut all = Vec::new();
    for (_, value) in store.list(&format!("{}{application}/", Sealed::PREFIX))? {
        let Ok(sealed) = serde_json::from_str::<Sealed>(&value) else { continue };
        let Ok((release, manifest)) = sealed.claim() else { continue };
        if manifest.application == application {
            let (standing, mark) = standing_of(store, application, release)?;
            all.push(Stored { release, sealed, manifest, standing, mark });
        }
    }
    all.sort_by_key(|stored| std::cmp::Reverse(stored.release));
    Ok(all)
}

fn standing_of(store: &Store, application: &str, release: Release) -> Outcome<(Standing, Mark)> {
    for standing in MARKED {
        if let Some(mark) = Mark::get(store, &Mark::name(application, release, standing))? {
            return Ok((standing, mark));
        }
    }
    Ok((Standing::Fresh, Mark::default()))
}

pub(crate) fn code(store: &Store, application: &str, release: Release) -> Outcome<String> {
    let pieces = store.list(&format!("{CODE}{application}/{release}/"))?;
    Ok(pieces.into_iter().map(|(_, piece)| piece).collect())
}

/// Stores a release with its code, and removes those that are too old.
pub(crate) fn add(store: &Store, sealed: &Sealed, mut code: &str) -> Outcome<Release> {
    let (release, Manifest { application, .. }) = sealed.claim()?;
    let mut changes = Vec::new();
    while !code.is_empty() {
        let (piece, rest) = code.split_at(code.floor_char_boundary(PIECE_BYTES));
        let key = format!("{CODE}{application}/{release}/{:04}", changes.len());
        changes.push((key, Some(piece.to_owned())));
        code = rest;
    }
    changes.push(sealed.entry(&format!("{application}/{release}")));
    let earlier = of(store, &application)?;
    let good = earlier.iter().filter(|stored| !stored.is_rejected());
    let good: Vec<_> = good.map(|stored| stored.release).take(2).collect();
    for old in earlier.iter().skip(KEPT).filter(|old| !good.contains(&old.release)) {
        changes.extend(removals(store, &format!("{application}/{}", old.release))?);
    }
    store.write(changes).map(|()| release)
}

pub(crate) fn remove_all(store: &Store, application: &str) -> Outcome {
    store.write(removals(store, &format!("{application}/"))?)
}

fn removals(store: &Store, beginning: &str) -> Outcome<Vec<(String, Option<String>)>> {
    let mut all = Vec::new();
    for kind in [Sealed::PREFIX, Mark::PREFIX, CODE] {
        let prefix = format!("{kind}{beginning}");
        all.extend(store.list(&prefix)?.iter().map(|(rest, _)| (format!("{prefix}{rest}"), None)));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::super::seal::Key;
    use super::*;

    #[test]
    fn many_failed_releases_push_no_good_one_out() {
        let folder = test_support::scratch::Scratch::new("releases");
        let store = Store::open(folder.path()).unwrap();
        let deploy = |number, code: &str| {
            let manifest = Manifest { application: "a".into(), number, ..Manifest::default() };
            add(&store, &Key("key".into()).seal(&manifest), code).unwrap()
        };
        let large = "€".repeat(PIECE_BYTES / 2);
        let good = deploy(1, &large);
        for number in 2..12 {
            let name = Mark::name("a", deploy(number, "broken"), Standing::Rejected);
            Mark::default().put(&store, &name).unwrap();
        }
        let numbers = Vec::from_iter(of(&store, "a").unwrap().iter().map(|it| it.release.number));
        assert_eq!(numbers, [11, 10, 9, 8, 7, 1]);
        assert!(code(&store, "a", good).unwrap() == large);
        assert_eq!(store.list(CODE).unwrap().len(), 7);
        remove_all(&store, "a").unwrap();
        assert_eq!(store.list("").unwrap(), []);
    }
}

//! What a state process says of its protection.

use admin_api::{ProtectedLink, Unprotected};

use super::*;
use crate::roles::site::protection::{Change, Watch};

/// A site whose `[sites]` has these further keys.
fn site_with(scratch: &Scratch, keys: &str) -> Site {
    let sites = format!(
        "[sites]\nlisten = '127.0.0.1:9100'\n{keys}\n\
         [[sites.peer]]\nid = 2\naddress = '127.0.0.1:9200'\n"
    );
    started(state_config(1, scratch.path(), &sites), None)
}

fn reason(site: &Site) -> Option<String> {
    let link = site.protection(site.clock.now()).unwrap().link.unwrap();
    link.unprotected.map(|it| it.reason)
}

#[tokio::test(flavor = "current_thread")]
async fn the_level_holds_once_the_backup_answers() {
    let scratch = Scratch::new("protection-holds");
    let mut site = site_with(&scratch, "backup_to = 2");
    assert_eq!(reason(&site).as_deref(), Some("away"));
    greet(&mut site);
    assert_eq!(reason(&site), None);
}

#[tokio::test(flavor = "current_thread")]
async fn a_site_without_a_backup_is_unprotected_and_a_steady_one_never_is() {
    let scratch = Scratch::new("protection-alone");
    assert_eq!(reason(&site_with(&scratch, "")).as_deref(), Some("no_backup"));
    let scratch = Scratch::new("protection-steady");
    let site = site_with(&scratch, "backup_to = 2\nprotection = 'steady'");
    let status = site.protection(site.clock.now()).unwrap();
    assert_eq!((status.level.as_str(), status.link), ("steady", None));
}

#[test]
fn each_change_is_logged_once() {
    let [slow, away] =
        ["slow", "away"].map(|it| Unprotected { reason: it.into(), ..Default::default() });
    let mut watch = Watch::default();
    for (unprotected, lapses, change) in [
        (None, 0, None),
        (Some(&slow), 1, Some(Change::Unprotected(&slow))),
        (Some(&slow), 1, None),
        (Some(&away), 1, Some(Change::Unprotected(&away))),
        (None, 1, Some(Change::Protected)),
        (None, 3, Some(Change::Lapsed(2))),
        (None, 3, None),
    ] {
        let link =
            ProtectedLink { unprotected: unprotected.cloned(), lapses, ..Default::default() };
        assert_eq!(watch.look(&link), change);
    }
}

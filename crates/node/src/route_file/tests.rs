//! A policy outlives a restart, but neither a new configuration nor damage.

use super::*;
use crate::scratch::Scratch;

#[test]
fn the_kept_policy_counts_until_the_configured_one_changes() {
    let scratch = Scratch::new("route_file");
    let (folder, listen) = (scratch.path().join("new"), "[::1]:5060".parse().unwrap());
    let configured = Policy::own_calls([SiteId(1), SiteId(2)]);
    let file = RouteFile::new(&folder, listen, &configured);
    assert_eq!(file.read(), None);
    let away = Policy { version: 7, serves: [(SiteId(1), SiteId(2))].into(), ..configured.clone() };
    file.keep(&away);
    assert_eq!(file.read().as_ref(), Some(&away));

    fs::write(&file.path, "{\"configured\":").unwrap();
    assert_eq!(file.read(), None, "it is damaged");
    file.keep(&away);
    assert_eq!(RouteFile::new(&folder, listen, &Policy::own_calls([SiteId(1)])).read(), None);
    assert_eq!(file.read(), None, "it was replaced for good");
}

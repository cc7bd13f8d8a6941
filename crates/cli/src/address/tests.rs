//! Hints name the node that they are meant for.

use super::*;

#[test]
fn a_hint_for_the_node_that_was_asked_can_be_pasted() {
    let told = completed("2: see `rehome quarantine list`", "http://10.0.0.5:8080", None);
    assert_eq!(told, "2: see `rehome quarantine list --admin http://10.0.0.5:8080`");
    let told = completed("when `rehome sites` says so", "http://[::1]:80", None);
    assert_eq!(told, "when `rehome sites --admin 'http://[::1]:80'` says so");
    let told = completed("see `rehome sites`.", "https://a:1", Some(Path::new("/it's/ca.pem")));
    assert_eq!(told, r"see `rehome sites --admin https://a:1 --ca '/it'\''s/ca.pem'`.");
    for other in ["`rehome sites` at another node", "rehome sites", "a `word` and `rehome sites"] {
        assert_eq!(completed(other, "http://10.0.0.5:8080", None), other);
    }
}

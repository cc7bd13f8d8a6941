//! Hints name the node that they are meant for.

use super::*;

#[test]
fn a_hint_for_the_node_that_was_asked_can_be_pasted() {
    let told = completed("2: see `rehome quarantine list`", "10.0.0.5:8080");
    assert_eq!(told, "2: see `rehome quarantine list --admin http://10.0.0.5:8080`");
    let told = completed("when `rehome sites` says so", "[::1]:80");
    assert_eq!(told, "when `rehome sites --admin 'http://[::1]:80'` says so");
    for other in ["`rehome sites` at another node", "rehome sites", "a `word` and `rehome sites"] {
        assert_eq!(completed(other, "10.0.0.5:8080"), other);
    }
}

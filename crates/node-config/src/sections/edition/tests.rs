//! A file means what it did until it names the edition, and its own keys win.

use std::path::Path;

use super::NEWEST;
use crate::cores;
use crate::fixtures::{node_config, node_text};
use crate::secrets::Secret;
use crate::source::Source;
use crate::tests::assert_mistake;

const OFFICE: &str = "country = 'DE'
registrar.domains = ['d.test']
user = [{ name = '100' }]
b2bua.next_hop = '127.0.8.1:5060'
application.own.url = 'http://127.0.0.1:1/'
";
const EDITION: &str = "edition = 2027\n";
const AS_BEFORE: &str = "application.own.takes_emergency_calls = true
application.own.dial = ['*']
timers.call_max_s = 0
registrar.keep_alive_all = false
admission.emergency_strangers_per_minute = 2
";

/// The lines of which `rehome check` says that the edition would change them.
fn changed_lines(text: &str) -> Vec<usize> {
    let source = Source { text: Secret(node_text(text)), ..Source::default() };
    let (_, warnings) = crate::examine_source(source).unwrap();
    let changes = warnings.iter().filter(|it| it.what.starts_with("with `edition = 2027`"));
    changes.map(|it| it.line).collect()
}

#[test]
fn the_edition_changes_defaults_and_no_written_key() {
    for (text, is_skipped, strangers) in [
        (OFFICE.to_owned(), false, 2),
        ([OFFICE, EDITION].concat(), true, 0),
        ([OFFICE, EDITION, AS_BEFORE].concat(), false, 2),
        ([OFFICE, "application.own.takes_emergency_calls = false"].concat(), true, 2),
    ] {
        let config = node_config(&(text.clone() + "\n[[tenant]]\ndomain = 't.test'"));
        let view = cores::view(&config, 1);
        let engine = cores::engine(&config, vocab::EngineId(1), 1, view, Default::default());
        for setting in [&engine.setting, &engine.setting.tenants["t.test"]] {
            assert_eq!(setting.skipped_in_emergency.contains("own"), is_skipped, "{text}");
        }
        let rules = engine.admission.unwrap();
        for rules in [&rules, &rules.tenants["t.test"]] {
            assert_eq!(rules.emergency_strangers_per_minute, strangers, "{text}");
        }
    }
}

#[test]
fn check_lists_only_what_would_change_in_this_file() {
    assert_eq!(changed_lines(OFFICE), [0, 7, 7, 0, 4]);
    assert_eq!(changed_lines(&[&OFFICE.replace("100", "110"), AS_BEFORE].concat()), [5]);
    assert!(changed_lines(&[OFFICE, AS_BEFORE].concat()).is_empty());
    assert!(changed_lines(&[OFFICE, EDITION].concat()).is_empty());
    assert!(changed_lines("b2bua.next_hop = '127.0.8.1:5060'").is_empty());
}

#[test]
fn an_unknown_edition_is_a_mistake() {
    for year in [2026, NEWEST + 1] {
        assert_mistake(&node_text(&format!("edition = {year}")), 3, "knows no edition");
    }
}

#[test]
fn every_shipped_file_has_the_newest_edition() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for folder in [
        "crates/rehome/examples/chain/routing",
        "deploy/debian",
        "deploy/kubernetes",
        "docs/operating/examples",
        "sdk/python/examples",
    ] {
        for entry in root.join(folder).read_dir().unwrap() {
            let path = entry.unwrap().path();
            if path.extension().is_some_and(|it| it == "toml" || it == "yaml") {
                let text = std::fs::read_to_string(&path).unwrap();
                assert!(text.contains(&format!("edition = {NEWEST}")), "{path:?}");
                assert!(!text.contains("takes_emergency_calls"), "{path:?}");
            }
        }
    }
}

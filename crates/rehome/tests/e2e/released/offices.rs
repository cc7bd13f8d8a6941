//! The offices of release 0.4 open whole: objects of each kind, an adopted tenant and history.

use std::fs;

use serde_json::Value;

use super::host::{Host, Service};
use super::{SOON, facts};
use crate::harness::program::{self, assert_has};
use crate::harness::wait_until;

const RECORDING: &str = "7f95643-offices";

/// Whether `new` says all that `old` does. A later release may add fields, but no items.
fn covers(new: &Value, old: &Value, ignored: &[&str]) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => old
            .iter()
            .all(|(key, old)| ignored.contains(&key.as_str()) || covers(&new[key], old, ignored)),
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len()
                && new.iter().zip(old).all(|(new, old)| covers(new, old, ignored))
        }
        _ => new == old,
    }
}

/// Starts the host, and repeats the recorded commands that begin with one of these texts.
pub(super) fn assert_answers_as_the_release(
    host: &Host,
    beginnings: &[&str],
    ignored_fields: &[&str],
) {
    // rtpengine spins under a clock that is turned back, and the host renews its own certificate.
    host.clock.set(0.0);
    let _service = Service::start(host.command(&["serve"]), &host.stage.path("a.log"));
    let run = |words: &str| program::run(host.command(&[]).args(words.split(' ')).arg("--json"));
    wait_until("the host lists its tenants", SOON, || {
        run("objects list").out.contains("acme.test")
    });
    let mut differences = Vec::new();
    for (words, old) in facts(&host.stage)["answers"].as_object().expect("they are recorded") {
        if !beginnings.iter().any(|beginning| words.starts_with(beginning)) {
            continue;
        }
        let ran = run(words);
        let new: Value = serde_json::from_str(&ran.out).expect(&ran.err);
        if !covers(&new, old, ignored_fields) {
            differences.push(format!("{words}\n{old}\n{new}"));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
    host.assert_exports_what_the_release_did();
}

#[test]
fn they_are_listed_and_explained_alike_and_keep_their_history() {
    let host = Host::new(RECORDING, "released_offices");
    assert_answers_as_the_release(&host, &["objects list", "objects changes", "explain"], &[]);
}

#[test]
fn their_export_gives_a_new_machine_the_same_offices() {
    let host = Host::new(RECORDING, "released_offices_export");
    fs::remove_dir_all(host.stage.path("a")).expect("it is recorded");
    let restore = ["restore", "export.json", "--host", "a", "--no-start"];
    program::run(&mut host.command(&restore)).succeeded();
    // An export has no history, and a restore writes each object anew.
    assert_answers_as_the_release(&host, &["objects list", "explain --from carrier"], &["etag"]);
}

#[test]
fn their_export_is_an_ordinary_change_of_the_running_host() {
    let host = Host::new(RECORDING, "released_offices_restored");
    host.clock.set(0.0);
    let _service = Service::start(host.command(&["serve"]), &host.stage.path("a.log"));
    let run = |words: &str| program::run(host.command(&[]).args(words.split(' ')));
    wait_until("the host lists its tenants", SOON, || {
        run("objects list").out.contains("acme.test")
    });
    run("objects delete acme.test/groups/sales").succeeded();
    run("objects patch acme.test/queues/700 agents=[12]").succeeded();
    run("objects patch acme.test suspended=true").succeeded();
    run("users remove al").succeeded();

    let only = "restore export.json --only acme.test/groups";
    let shown = run(only);
    assert_eq!(shown.status.code(), Some(1));
    assert_has(&shown.printed(), &["group sales of acme.test would be added", "Add --yes"]);
    assert_has(&run(&format!("{only} --yes")).succeeded(), &["sales of acme.test was added"]);
    // The commands of a host ask its edge, which passes the order on.
    assert_has(&run("undo acme.example/groups --dry-run").err, &["there is no tenant"]);
    assert_has(&run("undo acme.test/groups --dry-run").succeeded(), &["would be removed"]);
    let rest = ["queue 700 of acme.test", "user al of home.test", "it stays suspended"];
    assert_has(&run("restore export.json --dry-run").succeeded(), &rest);
    // The other hosts of the recording do not run.
    let restored = run("restore export.json");
    assert_eq!(restored.status.code(), Some(3), "{}", restored.printed());
    assert_has(&restored.out, &rest);
    assert_has(&run("objects changes acme.test/queues/700").succeeded(), &["from a backup"]);
    run("restore export.json --only acme.test --also locks --yes").succeeded();
    host.assert_exports_what_the_release_did();

    let file = host.stage.read("a/deployment.toml");
    host.stage.write("new.toml", &format!("{file}suspended = true\n"));
    assert_eq!(run("apply new.toml").status.code(), Some(3));
    assert_has(&run("restore export.json").err, &["suspension of adopted.test", "--also locks"]);
    let without = file.split("[[tenant]]").next().expect("a split has a first part");
    host.stage.write("new.toml", without);
    assert_eq!(run("apply new.toml").status.code(), Some(3));
    assert_has(&run("restore export.json").err, &["suspension of adopted.test"]);
}

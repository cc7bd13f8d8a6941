//! What a deployment of release 0.3 has left: an export, and the folder of host a, whose directory
//! has the entries of three hosts.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{RELEASE_0_3, SOON, clock_offset_s, recorded};
use crate::harness::child::Owned;
use crate::harness::process::PROGRAM;
use crate::harness::stage::Stage;
use crate::harness::wall_clock::WallClock;
use crate::harness::{program, try_wait_for, wait_until};

/// Host a on the day of the recording, when its certificates were valid.
pub(super) struct Host {
    pub(super) clock: WallClock,
    pub(super) stage: Stage,
}

impl Host {
    pub(super) fn new(release: &str, name: &'static str) -> Self {
        let stage = recorded(release, name);
        let folder = format!("{}/", stage.folder().display());
        for file in ["a/processes.toml", "a/cli.json"] {
            stage.write(file, &stage.read(file).replace("./", &folder));
        }
        let clock = stage.clock("a").expect("each process of a recording has a clock");
        clock.set(clock_offset_s(&stage));
        Self { clock, stage }
    }

    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(PROGRAM);
        command.args(arguments).current_dir(self.stage.folder());
        command.env("REHOME_HOME", self.stage.path("a"));
        self.clock.give(&mut command);
        command
    }

    pub(super) fn assert_exports_what_the_release_did(&self) {
        program::run(&mut self.command(&["export", "again.json"])).succeeded();
        let [old, new] = ["export.json", "again.json"]
            .map(|file| serde_json::from_str::<Value>(&self.stage.read(file)).expect(file));
        for part in ["/settings/text", "/settings/files", "/contents", "/users"] {
            assert_eq!(new.pointer(part), Some(old.pointer(part).expect(part)), "{part}");
        }
        assert_eq!(new["objects"], old["objects"]);
    }
}

/// A host's service. It gets time to end its programs, since the next test needs their addresses.
pub(crate) struct Service(Owned);

impl Service {
    pub(crate) fn start(mut serve: Command, log: &Path) -> Self {
        let log = File::create(log).expect("the test's folder is writable");
        Self(Owned(serve.stderr(log).spawn().expect("cargo built the program")))
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.0.signal("-TERM");
        let _ended = try_wait_for(SOON, || self.0.try_wait().ok().flatten());
    }
}

#[test]
fn its_host_starts_with_the_same_settings_files_and_users() {
    let host = Host::new(RELEASE_0_3, "released_host");
    let _service = Service::start(host.command(&["serve"]), &host.stage.path("a.log"));
    wait_until("the site knows al", SOON, || {
        let words = ["status", "--json", "--admin", "https://127.0.93.1:8081"];
        let told = program::run(&mut host.command(&words));
        let status = serde_json::from_str::<admin_api::StatusReply>(&told.out);
        status.is_ok_and(|it| it.start > 1 && it.directory.iter().any(|source| source.users > 0))
    });
    // This command reads what each host has written about itself. The other two are away.
    let told = program::run(&mut host.command(&["hosts", "--json"]));
    let listed: Value = serde_json::from_str(&told.out).expect(&told.err);
    for other in [1, 2] {
        let other = &listed["hosts"][other];
        assert_eq!(other["crashes"], json!([]), "{listed}");
        program::assert_has(&other["problem"].to_string(), &["Connection refused"]);
    }
    host.assert_exports_what_the_release_did();
}

#[test]
fn its_export_is_restored_on_a_new_machine() {
    let host = Host::new(RELEASE_0_3, "released_export");
    fs::remove_dir_all(host.stage.path("a")).expect("it is recorded");
    let restore = ["restore", "export.json", "--host", "a", "--no-start"];
    program::run(&mut host.command(&restore)).succeeded();
    host.assert_exports_what_the_release_did();
}

#[test]
fn a_new_machine_keeps_and_names_the_users_that_a_merge_has_left_invalid() {
    let host = Host::new(RELEASE_0_3, "released_odd_export");
    fs::remove_dir_all(host.stage.path("a")).expect("it is recorded");
    let mut export: Value = serde_json::from_str(&host.stage.read("export.json")).expect("JSON");
    let text = export["settings"]["text"].as_str().expect("it has the file");
    export["settings"]["text"] = format!("edition = 2027\ncountry = 'DE'\n{text}").into();
    let users = export["users"].as_array_mut().expect("it has users");
    users.push(json!({ "name": "bo", "domain": "gone.test", "locked": true }));
    users.push(json!({ "name": "cy", "domain": "home.test", "numbers": ["110"] }));
    host.stage.write("export.json", &export.to_string());

    let restore = ["restore", "export.json", "--host", "a", "--no-start"];
    let told = program::run(&mut host.command(&restore));
    program::assert_has(&told.err, &["warning: bo@gone.test cannot log in", "cy@home.test"]);
    told.succeeded();
    host.assert_exports_what_the_release_did();
}

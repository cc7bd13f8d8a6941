//! `rehome test-application` against real servers in Python: correct servers, and a server that
//! keeps state in a global variable and so loses it at a restart.

use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;

use crate::harness::child::Owned;
use crate::harness::process::PROGRAM;
use crate::harness::program::{self, assert_has as has};
use crate::harness::stage::Stage;
use crate::harness::{sized, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);
const PREPAID: &str = "--run=python3 sdk/python/examples/prepaid.py";
const FORGETFUL: &str = "crates/rehome/tests/e2e/test_application/forgetful.py";

fn in_repository(stage: &Stage, program: &str) -> Command {
    let mut command = Command::new(program);
    command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    command.env("PYTHONPATH", "sdk/python/src:sdk/python/examples");
    command.env("PYTHONPYCACHEPREFIX", stage.path("python"));
    command
}

fn command(stage: &Stage, at: SocketAddr, options: &[&str]) -> Command {
    let mut command = in_repository(stage, PROGRAM);
    command.args(["test-application", &format!("http://{at}/")]).args(options);
    command
}

/// What it printed, after it has ended with this status.
#[track_caller]
fn ends_with(status: i32, command: &mut Command) -> String {
    let ran = program::run(command);
    assert_eq!(ran.status.code(), Some(status), "{}", ran.printed());
    ran.printed()
}

/// Starts a server, and returns when it listens.
fn listening_at(at: SocketAddr, command: &mut Command) -> Owned {
    let running = Owned(command.stdout(Stdio::null()).spawn().expect("the program is there"));
    wait_for("a server", PATIENCE, || TcpStream::connect(at).ok());
    running
}

#[test]
fn good_applications_keep_all_guarantees() {
    let stage = Stage::new("test_application_good");
    let at = stage.address();
    let options = [PREPAID, r#"--service=billing.reserve={"seconds": 60}"#, "--json"];
    let mut prepaid = command(&stage, at, &options);
    prepaid.args(sized(Some("--only=long"), None)).env("REHOME_APPLICATION_SECRET", "sesame");
    has(&ends_with(2, &mut prepaid), &["no valid answer", "--secret-file"]);
    prepaid.arg("--secret-file").arg(stage.write("secret", "\u{feff}sesame\r\n"));
    let report: Value = serde_json::from_str(&ends_with(0, &mut prepaid)).expect("it is JSON");
    let scenarios = report["scenarios"].as_array().expect("a list");
    assert_eq!(scenarios[0]["story"], "alice talks with bob");
    let [server, engine, site] = ["server_kills", "engine_kills", "site_kills"]
        .map(|kills| scenarios.iter().filter_map(|it| it[kills].as_u64()).sum::<u64>());
    stage.say(&format!(
        "prepaid.py: {server} kills of the server, {engine} of the engine, {site} of the site"
    ));
    assert!(server >= 4 && engine >= 30 && site >= 20, "{report}");
    assert!(TcpStream::connect(at).is_err(), "the server was left running");

    let mut python = in_repository(&stage, "python3");
    python.args(["-c", &format!("from click_to_dial import app; app.serve({})", at.port())]);
    let _server = listening_at(at, &mut python);
    has(&ends_with(2, &mut command(&stage, at, &["--events=told"])), &["heard no event", "--tell"]);
    // It has no handler for `begin`, and still hears the end of a caller's call.
    let called = ["--service=page=null", "--only=answered", "--kills-max=5", "--verbose"];
    has(&ends_with(0, &mut command(&stage, at, &called)), &["alice talks with bob", "use --tell"]);
    let mut click = command(&stage, at, &[sized("--kills-max=5", "--kills-max=500")]);
    click.arg(r#"--tell={"a": "sip:ann@192.0.2.1", "b": "sip:ben@192.0.2.2"}"#);
    has(&ends_with(1, &mut click), &["MISSED: no action is refused", "page"]);
    click.args(["--service=page=null", r#"--tell-in-call={"hang_up": true}"#, "--verbose"]);
    has(&ends_with(0, &mut click), &["ann talks with ben", "=> end", "All guarantees are kept"]);
}

#[test]
fn keys_are_pressed_and_the_relay_is_lost() {
    let stage = Stage::new("test_application_sound");
    let run = "--run=python3 crates/rehome/tests/e2e/test_application/door.py";
    let mut test = command(&stage, stage.address(), &[run, "--press=08,15#", "--lose-relay", "-v"]);
    test.args(sized(&["--only=answered", "--kills-max=10"][..], &[]));
    let said = ["alice is in the room board", "the relay was killed", "All guarantees are kept"];
    has(&ends_with(0, &mut test), &said);
    has(&ends_with(2, test.arg("--press=x")), &["a phone has 0 to 9"]);
}

#[test]
fn a_global_variable_is_found_with_and_without_a_kill() {
    let stage = Stage::new("test_application_forgetful");
    let at = stage.address();
    let test = || command(&stage, at, &["--service=billing={}", "--only=answered"]);
    let missed = "MISSED: nothing is kept outside the state";
    let text = ends_with(1, test().arg(format!("--run=python3 {FORGETFUL}")));
    has(&text, &[missed, "after its server was started again", "never told `charge`", "-> BYE"]);

    let mut python = in_repository(&stage, "python3");
    let _server = listening_at(at, python.arg(FORGETFUL).env("PORT", at.port().to_string()));
    has(&ends_with(1, &mut test()), &[missed, "if it has seen the earlier steps"]);
}

#[test]
fn what_cannot_be_tested_is_told_and_no_server_is_left_behind() {
    let stage = Stage::new("test_application_mistakes");
    let at = stage.address();
    let fails =
        |options: &[&str], why| has(&ends_with(2, &mut command(&stage, at, options)), &[why]);
    fails(&[], "nothing listens");
    fails(&["--run=exit 3"], "ended before it listened");
    fails(&["--callee=b o b"], "neither a user nor a URI");
    fails(&["--service=billing"], "write it as");
    let taken = TcpListener::bind(at).expect("the port is free");
    fails(&[PREPAID], "another server listens");
    drop(taken);

    // This server never answers, so the command still waits for it when it is killed.
    let listen = format!("s = socket.create_server(('127.0.0.1', {}), backlog=4096)", at.port());
    let mute = format!("--run=python3 -c \"import socket, time; {listen}; time.sleep(120)\"");
    drop(listening_at(at, &mut command(&stage, at, &[&mute])));
    wait_for("the end of the server", PATIENCE, || TcpListener::bind(at).ok());
}

//! An operator adds, changes and removes users with the commands while a server runs, and SIPp
//! logs in as them.

use std::fs::File;
use std::net::SocketAddr;
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::harness::config;
use crate::harness::process::Node;
use crate::harness::stage::Stage;
use crate::harness::{let_pass, sized, wait_for};

const PATIENCE: Duration = Duration::from_secs(60);

/// Runs `rehome users`; says whether it succeeded, and what it printed.
pub(crate) fn users(stage: &Stage, words: &str, input: &str) -> (bool, Value) {
    let mut command = Command::new(stage.program("office"));
    command.arg("users").args(words.split(' ')).args(["--json", "--config"]);
    command.stdin(File::open(stage.write("input", input)).expect("it was just written"));
    let output = command.arg(stage.path("office.toml")).output().expect("cargo built the program");
    let said = serde_json::from_slice(&output.stdout);
    (output.status.success(), said.unwrap_or_else(|_| panic!("{output:?}")))
}

pub(crate) fn logs_in(stage: &Stage, server: SocketAddr, user: &str, password: &str) -> bool {
    let line =
        format!("{user};office.example;[authentication username={user} password={password}]");
    let port = stage.address().port();
    let words = format!(
        "{server} -i 127.0.0.1 -p {port} -m 1 -nostdin -auth_uri office.example -timeout 40 \
         -timeout_error -default_behaviors abortunexp -sf"
    );
    let mut sipp = Command::new("sipp");
    sipp.args(words.split(' ')).current_dir(stage.folder()).env("TERM", "dumb");
    sipp.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../../interop/sipp/uac_log_in.xml"));
    sipp.arg("-inf").arg(stage.write("fields", &format!("SEQUENTIAL\n{line}\n")));
    sipp.output().expect("SIPp is installed").status.success()
}

/// Waits until a password that worked is refused. Waiting for a new one to work would count as
/// guessing.
fn time_until_refused(stage: &Stage, server: SocketAddr, user: &str, password: &str) -> Duration {
    let began = Instant::now();
    wait_for("the password to be refused", PATIENCE, || {
        let_pass(Duration::from_millis(300));
        (!logs_in(stage, server, user, password)).then(|| began.elapsed())
    })
}

/// A command that warns has given up waiting for a busy server. Any other one has waited itself.
fn wait_if_warned(node: &mut Node, said: &Value) {
    if said["warnings"][0].is_null() {
        return;
    }
    let began = Instant::now();
    wait_for("the server to read the change", PATIENCE, || {
        let waited_ms = began.elapsed().as_millis();
        let sources = node.try_status()?.directory;
        sources.iter().all(|source| u128::from(source.age_ms) < waited_ms).then_some(())
    });
}

#[test]
fn users_are_added_changed_and_removed_while_the_server_runs() {
    let stage = Stage::new("users");
    let [sip, admin, trunk] = stage.addresses();
    let text = config::lone(&stage.path("data"), admin, sip, trunk)
        + "[registrar]\ndomains = ['office.example']\n"
        + &format!("[users]\nfile = {:?}\n", stage.path("users.toml"));
    let mut node = Node::start(&stage, "office", &text, admin).serving();

    assert!(!users(&stage, "add ann", "first\n").0, "there is no terminal");
    assert!(!users(&stage, "add ann --password-stdin", "\n").0, "the password is empty");
    assert!(
        users(
            &stage,
            "add ann --password-stdin --dial +44,001 --ring-s 9 --no-wait",
            "first-of-all\r\n"
        )
        .0
    );
    let (_, bob) = users(&stage, "add bob --generate", "");
    wait_if_warned(&mut node, &bob);
    let bobs = bob["password"].as_str().expect("the password is told");
    assert!(logs_in(&stage, sip, "bob", bobs), "the command returns when the user counts: {bob}");
    assert!(logs_in(&stage, sip, "ann", "first-of-all"));

    let (is_changed, said) =
        users(&stage, "add ann --change --password-stdin --unset ring_s", "second-of-all");
    assert!(is_changed, "{said}");
    wait_if_warned(&mut node, &said);
    assert!(
        !logs_in(&stage, sip, "ann", "first-of-all"),
        "the engine has forgotten the old password"
    );
    assert!(users(&stage, "check ann --password-stdin", "second-of-all").0);
    assert!(!users(&stage, "check ann --password-stdin", "first-of-all").0);
    assert!(users(&stage, "remove bob --no-wait", "").0);
    let removed = time_until_refused(&stage, sip, "bob", bobs);
    wait_for("their registrations to end", PATIENCE, || {
        let left: admin_api::RegistrationsReply = node.admin().get("/v1/registrations").ok()?;
        left.phones.is_empty().then_some(())
    });
    let ann = users(&stage, "list", "").1["users"][0].take();
    assert_eq!(
        json!([ann["dial"], ann["ring_s"], ann["md5"]]),
        json!([["+44", "001"], null, null])
    );

    let (is_good, said) = users(&stage, "add ann --change --forward bob --no-wait", "");
    assert!(!is_good && said.to_string().contains("no user has that name"), "{said}");
    let by_hand =
        stage.read("users.toml").replace("name = \"ann\"", "name = 'ann'\nforward = ['bob']");
    std::fs::rename(stage.write("edited", &by_hand), stage.path("users.toml")).expect("a file");
    let (is_good, said) = users(&stage, "check", "");
    assert!(is_good && said["warnings"][0].to_string().contains("forwarded to `bob`"), "{said}");

    std::fs::rename(stage.write("broken", "[[user]\n"), stage.path("users.toml")).expect("a file");
    node.wait_until("sees the mistake", PATIENCE, |status| status.directory[1].trouble.is_some());
    assert!(logs_in(&stage, sip, "ann", "second-of-all"));
    assert!(users(&stage, "check", "").1["error"].to_string().contains("users.toml:1:"));
    let down = format!("rehome_directory_up{{source={:?}}} 0", stage.path("users.toml"));
    assert!(node.admin().metrics().expect("it serves").contains(&down));
    stage.say(&format!("a removal counted after {removed:.1?}"));
    assert!(removed < Duration::from_secs(sized(20, 5)));
}

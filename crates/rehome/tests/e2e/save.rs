//! `rehome save` and `rehome restore` at a single server.

use std::fs;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::process::{Node, PROGRAM};
use crate::harness::program::{self, Ran, assert_has};
use crate::harness::stage::Stage;
use crate::harness::wait_until;

const SOON: Duration = Duration::from_secs(60);
const TOKEN: &str = "the-token-of-the-operator";
const MESSAGE: &str = "sounds/voicemail/ann@x.test/1800000000000-1-bob.wav";
const CDR: &str = r#"{"id":"the-call","epoch":{"n":1,"site":1},"why":"bye","ended_ms":1800000000000}
"#;
/// Prints the most memory that a command has had, in KiB.
const PEAK: &str = "import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True, stdout=subprocess.DEVNULL)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss)";

fn start(stage: &Stage) -> Node {
    let [sip, admin] = stage.addresses();
    let folder = stage.folder().display();
    stage.write("admin.token", TOKEN);
    let text = format!(
        "country = 'DE'
        site = {{ id = 1, data_dir = '{folder}/data' }}
        sip = {{ listen = '{sip}', advertise = '{sip}' }}
        admin = {{ listen = '{admin}', token_file = '{folder}/admin.token' }}
        registrar = {{ domains = ['x.test'] }}
        users = {{ url = 'sqlite:{folder}/users.sqlite' }}
        storage = {{ folder = '{folder}/sounds' }}
        accounting = {{ file = '{folder}/calls.jsonl' }}\n"
    );
    let node = Node::start(stage, "server", &text, admin);
    wait_until("the server", SOON, || ask(stage, &node, "objects put c.test").status.success());
    node
}

fn rehome(stage: &Stage, line: &str) -> Ran {
    let mut command = Command::new(PROGRAM);
    command.args(line.split(' ')).current_dir(stage.folder());
    program::run(command.env("REHOME_HOME", stage.path("no-host")).env("REHOME_TOKEN", TOKEN))
}

fn ask(stage: &Stage, node: &Node, line: &str) -> Ran {
    rehome(stage, &format!("{line} --admin http://{}", node.admin))
}

fn write(stage: &Stage, name: &str, content: &[u8]) {
    let path = stage.path(name);
    fs::create_dir_all(path.with_file_name("")).expect("the test's folder is writable");
    fs::write(path, content).expect("the test's folder is writable");
}

#[test]
fn a_single_server_comes_back_with_its_files_users_objects_and_messages() {
    let stage = Stage::new("save_server");
    write(&stage, MESSAGE, b"a message");
    write(&stage, "calls.jsonl.1800000000000", b"{}\n");
    write(&stage, "calls.jsonl", CDR.as_bytes());
    let mut node = start(&stage);
    rehome(&stage, "users add ann --generate --config server.toml").succeeded();
    let added = ask(&stage, &node, "tokens add grafana role=look --json").succeeded();
    let added: Value = serde_json::from_str(&added).expect("it is JSON");
    let named_token = added["tokens"]["-/tokens/grafana"].as_str().expect("it is printed");
    let with_named_token = format!("status --token {named_token}");
    ask(&stage, &node, &with_named_token).succeeded();
    let changes = ask(&stage, &node, "objects changes c.test --json").succeeded();
    let config = stage.read("server.toml");
    assert_has(&rehome(&stage, "save server.toml --config server.toml").err, &["is no backup"]);
    let folder = format!("{}/", stage.folder().display());
    stage.write("moved.toml", &config.replace(&format!("sqlite:{folder}"), "sqlite:elsewhere/"));
    assert_has(&rehome(&stage, "save rehome.tar --config moved.toml").err, &["in which it runs"]);
    rehome(&stage, "save rehome.tar --config server.toml").succeeded();
    wait_until("the age of the backup", SOON, || {
        let seen = ask(&stage, &node, "watch --once --json").out;
        serde_json::from_str::<Value>(&seen).is_ok_and(|it| it["backed_up_at_s"].is_u64())
    });
    assert_has(&rehome(&stage, "restore rehome.tar").err, &["a server has run here"]);

    node.kill();
    for name in ["data", "sounds"] {
        fs::remove_dir_all(stage.path(name)).expect(name);
    }
    for file in stage.folder().read_dir().expect("it exists").flatten() {
        if file.file_name() != "rehome.tar" {
            fs::remove_file(file.path()).expect("only files are left");
        }
    }
    stage.write("server.toml", "# of the package");
    stage.write("calls.jsonl", "");
    stage.write("users.sqlite", "those of a first try");
    assert_has(&rehome(&stage, "restore rehome.tar --dry-run").succeeded(), &["admin.token"]);
    assert!(!stage.path("admin.token").exists());
    write(&stage, "sounds/.restored-from", b"1");
    assert_has(&rehome(&stage, "restore rehome.tar").err, &["another backup", "sounds away"]);
    fs::remove_dir_all(stage.path("sounds")).expect("it was just made");
    assert!(!rehome(&stage, "restore rehome.tar --also tokens").succeeded().contains("revokes"));
    let restored = rehome(&stage, "restore rehome.tar").succeeded();
    assert_has(&restored, &["revokes the named tokens -/tokens/grafana"]);
    assert_eq!(stage.read("server.toml"), config);
    assert_eq!(stage.read(MESSAGE), "a message");
    assert_eq!(stage.read("calls.jsonl.1800000000000"), "{}\n");
    node.start_again();
    wait_until("the history", SOON, || {
        ask(&stage, &node, "objects changes c.test --json").out == changes
    });
    assert_has(&ask(&stage, &node, &with_named_token).err, &["is wrong"]);
    assert_has(&ask(&stage, &node, "cdrs --json").succeeded(), &["the-call"]);
    for list in ["cdrs", "legs"] {
        let with_gap = ask(&stage, &node, &format!("{list} --from 1h"));
        assert_eq!(with_gap.status.code(), Some(3));
        assert_has(&with_gap.err, &["restored from a backup"]);
    }
    for status in [3, 0] {
        assert_eq!(ask(&stage, &node, "legs --cursor-file cursor").status.code(), Some(status));
    }
    assert_has(&rehome(&stage, "users list --config server.toml").succeeded(), &["ann"]);

    node.kill();
    assert_damage_is_reported(&stage);
}

fn assert_damage_is_reported(stage: &Stage) {
    write(stage, MESSAGE, &[0; 100]);
    write(stage, "data/office/events.mark", &1_u64.to_be_bytes());
    let incomplete = rehome(stage, "save rehome.tar --config server.toml");
    assert_eq!(incomplete.status.code(), Some(3));
    assert_has(&incomplete.out, &["the newest calls are missing", "1 sounds have only zeros"]);
    write(stage, "data/office/directory.sqlite", b"");
    assert_has(&rehome(stage, "save rehome.tar --config server.toml").err, &["is empty"]);
}

/// Adds a tenant with 100 objects.
fn add_tenant(client: &cli::Client, domain: &str) {
    let mut edits = vec![json!({ "verb": "put", "path": domain, "fields": {} })];
    for number in 0..100 {
        let path = format!("{domain}/switches/{number:060}");
        edits.push(json!({ "verb": "put", "path": path, "fields": {} }));
    }
    client.post::<Value>("/v1/batch", &json!({ "edits": edits })).expect("the batch is valid");
}

#[test]
fn ten_times_the_data_takes_no_more_memory_to_save() {
    let stage = Stage::new("save_memory");
    let node = start(&stage);
    let client = cli::Client::new(&node.admin.to_string(), Some(TOKEN.into()));
    let client = client.expect("it is an address").waiting(SOON);
    let peak_kib_with = |files: usize| {
        for number in 0..files {
            write(&stage, &format!("sounds/recordings/c.test/{number:0100}.wav"), &[7; 100]);
        }
        write(&stage, MESSAGE, &vec![7; files * 2_000]);
        write(&stage, "calls.jsonl.1800000000000", CDR.repeat(files * 10).as_bytes());
        for tenant in 0..files / 200 {
            add_tenant(&client, &format!("t{files}-{tenant}.test"));
        }
        let mut python = Command::new("python3");
        python.args(["-c", PEAK, PROGRAM, "save", "rehome.tar", "--config", "server.toml"]);
        let printed = program::run(python.current_dir(stage.folder())).succeeded();
        printed.trim().parse::<u64>().expect("it prints a number")
    };
    let few = peak_kib_with(2_000);
    let many = peak_kib_with(20_000);
    stage.say(&format!("to save 2,000 files takes {few} KiB, and 20,000 take {many} KiB"));
    assert!(many < few + few / 10);
}

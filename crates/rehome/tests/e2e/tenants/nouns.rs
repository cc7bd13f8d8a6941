//! The commands `tenants`, `users`, `numbers`, `trunks`, `routes` and `tokens` at a single server.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::os::unix::fs::MetadataExt as _;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use admin_api::ObjectsChanged;
use node_base::files::lock::FileLock;
use serde_json::{Value, json};

use super::objects::with_sound_on;
use super::provider::{Provider, header};
use crate::harness::page;
use crate::harness::process::PROGRAM;
use crate::harness::program::{self, Ran, assert_has};
use crate::harness::stage::Stage;
use crate::harness::waiting::wait_until;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

pub(super) fn run(all: &Provider, line: &str) -> Ran {
    let mut command = Command::new(PROGRAM);
    command.env("REHOME_ADMIN", all.admin().to_string()).env("REHOME_TOKEN", "operator");
    command.env("REHOME_HOME", all.stage.path("no-host")).current_dir(all.stage.folder());
    program::run(command.args(line.split_whitespace()))
}

/// Runs a command that must succeed and print these parts. The widths of columns do not count.
#[track_caller]
pub(super) fn prints(all: &Provider, line: &str, parts: &[&str]) {
    let out = run(all, line).succeeded();
    assert_has(&out.split_whitespace().collect::<Vec<_>>().join(" "), parts);
}

#[track_caller]
pub(super) fn refuses(all: &Provider, line: &str, why: &str) {
    let ran = run(all, line);
    assert_eq!(ran.status.code(), Some(1), "{}", ran.printed());
    assert_has(&ran.err, &[why]);
}

#[track_caller]
pub(super) fn answer(all: &Provider, line: &str) -> Value {
    run(all, &format!("{line} --json")).succeeded().parse().expect("it prints JSON")
}

#[test]
fn trunks_and_routes_are_changed_where_they_are_kept() {
    let all = Provider::start("nouns_routes", true);
    let add = "trunks add spare domain=127.0.44.20 shared=true watch_s=0";
    prints(&all, &format!("{add} --dry-run"), &["would be added", "Nothing was changed."]);
    prints(&all, add, &["trunk spare was added domain: 127.0.44.20"]);
    refuses(&all, add, "`rehome trunks set`");
    refuses(&all, "trunks set a format=+e164", "--tenant");
    prints(&all, "trunks set shared format=+e164", &["in the file format: e164 -> +e164"]);
    prints(&all, "trunks list", &["spare - 127.0.44.20", "a a.test"]);
    assert_eq!(answer(&all, "trunks spare")["trunks"], json!([]), "these are the figures");

    prints(&all, "routes add default next_hop=shared,spare", &["route default was added"]);
    refuses(&all, "routes add mobile next_hop=spare", "which calls");
    prints(
        &all,
        "routes add +44 next_hop=spare",
        &["user_prefix: +44", "Tenants that keep their own routes: 2."],
    );
    all.make("put -/routes/mob user_prefix=+4917 next_hop=spare");
    refuses(&all, "routes add +4917 next_hop=shared", "exists already");
    prints(&all, "routes set +4917 next_hop=shared", &["route mob", "spare -> shared"]);
    let order = "+4917 shared mob +44 spare - default shared,spare";
    prints(&all, "routes list --tenant -", &[order]);
    all.make("put a.test/routes/munich user_prefix=+4989 next_hop=spare");
    refuses(&all, "routes remove +4989 --tenant a.test", "name:munich or name:+4989");
    prints(&all, "routes remove name:+4989 --tenant a.test", &["shared -> (removed)"]);

    prints(&all, "adopt", &["trunk shared was added"]);
    assert!(!run(&all, "trunks list").succeeded().contains("in_file"));
}

#[test]
fn tenants_follow_a_change_of_carrier_and_one_command_replaces_their_copies() {
    let all = Provider::start("nouns_following", true);
    let goes_by = |tenant: &str, trunk: &str| {
        let explain = format!("explain -c site.toml --from 11@{tenant} 0405551234");
        prints(&all, &explain, &[&format!("route leads to {trunk}.")]);
    };
    prints(&all, "routes add default next_hop=shared", &["was added"]);
    for tenant in ["c.test numbers=+49711333", "d.test numbers=+49711444"] {
        prints(&all, &format!("tenants add {tenant}"), &["follows_routes: yes"]);
    }
    for user in ["11@c.test", "11@d.test"] {
        prints(&all, &format!("users add {user} --generate"), &[user]);
    }
    prints(&all, "trunks add spare domain=127.0.44.20 shared=true watch_s=0", &["was added"]);
    let own = "routes set default relay=never --tenant d.test";
    assert_has(&run(&all, own).printed(), &["d.test has routes of its own from now on"]);

    prints(&all, "routes set default next_hop=spare", &["keep their own routes: 3."]);
    prints(&all, "routes list --tenant c.test", &["followed default c.test spare yes"]);
    goes_by("c.test", "spare");
    goes_by("d.test", "shared");

    // The tenants A and B have carriers of their own, which `--all` leaves to them.
    refuses(&all, "routes follow --all", "--yes");
    let followed = answer(&all, "routes follow --all --yes");
    assert_eq!(followed["changes"].as_array().map(Vec::len), Some(1), "{followed}");
    goes_by("d.test", "spare");
    prints(&all, "routes follow --tenant b.test --yes", &["tenant b.test was changed in the file"]);
    prints(&all, "routes list --tenant b.test", &["default b.test spare yes"]);
}

#[test]
fn a_new_tenant_has_routes_bounds_and_a_login_that_can_be_revoked() {
    let all = Provider::start("nouns_tenants", true);
    let added = answer(&all, "tenants add c.test numbers=+49711333 number=+497113330");
    let token = added["tokens"]["c.test/tokens/login"].as_str().expect("it has a login");
    prints(&all, "routes list", &["default c.test shared"]);
    prints(&all, "tokens list", &["login c.test administer"]);
    for roleless in ["tokens add ann", "tokens add ann role:=null --tenant c.test"] {
        refuses(&all, roleless, "a token needs a role");
    }
    prints(&all, "tokens add ann role=look", &["token ann was added", "role: look"]);
    prints(&all, "users add 11 --tenant c.test numbers=+497113331 --generate", &["11@c.test"]);
    prints(&all, &format!("numbers add +497113330 to=user:11 --token {token}"), &["of c.test"]);
    let own = format!("numbers list --token {token}");
    prints(&all, &own, &["to +497113330 c.test user:11 +497113331 c.test user:11"]);
    prints(&all, "numbers list", &["+493011111 a.test user:100"]);
    all.make("put c.test/groups/desk members=11 number=[600,+497113332]");
    all.make("put c.test/groups/night members=11 number=601");
    let of_objects =
        ["+497113332 c.test group:desk", "600 c.test group:desk", "601 c.test group:night"];
    prints(&all, &own, &of_objects);
    refuses(&all, "calls --tenant c.tset", "c.tset");
    prints(&all, "tokens remove login --tenant c.test", &["was removed"]);
    refuses(&all, &own, "is wrong");

    prints(&all, "tenants set c.test suspended=true", &["changed suspended: (none) -> yes"]);
    let put = "objects put c.test numbers=+49711333 number=+497113330 --dry-run";
    prints(&all, put, &["suspended: yes -> (removed)", "follows_routes: yes -> (removed)"]);
    let unconfirmed = run(&all, "tenants remove c.test");
    assert_eq!(unconfirmed.status.code(), Some(1));
    assert_has(&unconfirmed.err, &["No answered trunk leg of c.test is stored", "Add --yes"]);
    prints(&all, "tenants remove c.test --yes", &["tenant c.test was removed"]);
}

#[test]
fn users_are_changed_alike_through_the_server_and_through_its_file() {
    let all = Provider::start("nouns_users", true);
    prints(&all, "numbers add 39 to=user:ann", &["was added"]);
    for way in ["", "--config site.toml"] {
        let users = |line: &str| format!("users {line} {way}");
        let add = users("add ann display_name=Ann numbers=21,22 --ring-s 9 --generate");
        prints(&all, &add, &["display_name: Ann numbers: 21,22 ring_s: 9 password, shown"]);
        refuses(&all, &add, "`rehome users set`");
        refuses(&all, &users("set bob ring_s=5"), "there is no user bob");
        refuses(&all, &users("set ann ring_z=5"), "ring_s");
        prints(&all, "users set ann ring_s=5 --dry-run -c site.toml", &["ring_s: 9 -> 5"]);
        prints(&all, &users("remove ann --dry-run"), &["would be removed"]);
        let set = answer(&all, &users("set ann numbers:=null display_name:=null dial=+44"));
        assert_eq!(set["after"], json!({ "dial": ["+44"], "ring_s": 9 }));
        prints(&all, &users("lock ann"), &["locked: (none) -> yes"]);
        prints(&all, &users("unlock ann"), &["locked: yes -> (removed)"]);
        assert_eq!(answer(&all, &users("list --tenant b.test"))["users"][0]["user"], "100@b.test");
        let removed = run(&all, &users("remove ann"));
        assert_has(&removed.err, &["`user:ann` leads to no user"]);
        assert_has(&removed.succeeded(), &["dial: +44 -> (removed)"]);
    }
}

/// Runs commands at the same time, and counts those that succeed.
fn successes_at_once(all: &Provider, lines: &[&str]) -> usize {
    let admin = all.admin().to_string();
    let mut children = Vec::new();
    for line in lines {
        let mut command = Command::new(PROGRAM);
        command.args(line.split(' ')).args(["--admin", &admin, "--token", "operator", "--no-wait"]);
        children.push(command.stdout(Stdio::null()).spawn().expect("the program starts"));
    }
    let ends = children.iter_mut().map(|child| child.wait().expect("it has started"));
    ends.filter(ExitStatus::success).count()
}

#[test]
fn commands_at_the_same_time_lose_no_change_of_a_user_and_bring_no_user_back() {
    let all = Provider::start("nouns_users_at_once", true);
    let sets = [
        "users set ann ring_s=17",
        "users set ann calls_max=3",
        "users set ann calls_per_minute=5",
        "users set ann dial=+44",
    ];
    for _ in 0..3 {
        assert_eq!(successes_at_once(&all, &["users add ann --generate"; 4]), 1);
        assert_eq!(successes_at_once(&all, &sets), 4);
        let kept = json!({ "ring_s": 17, "calls_max": 3, "calls_per_minute": 5, "dial": ["+44"] });
        assert_eq!(answer(&all, "users remove ann --dry-run")["before"], kept);
        successes_at_once(&all, &[sets[0], sets[1], "users remove ann", sets[2], sets[3]]);
        refuses(&all, sets[0], "there is no user ann");
    }
}

#[test]
fn a_server_keeps_what_is_written_into_the_file_between_its_check_and_its_change() {
    let all = Provider::start("nouns_users_between", true);
    prints(&all, "users add ann --generate", &["ann"]);
    let folder = File::open(all.stage.folder()).expect("the test has made it");
    let inode = format!(":{} ", folder.metadata().expect("it is open").ino());
    let lock = FileLock::wait_for(folder).expect("a folder can be locked");
    std::thread::scope(|scope| {
        let set = scope.spawn(|| answer(&all, "users set ann ring_s=5"));
        wait_until("the server at the lock", Duration::from_secs(60), || {
            let locks = std::fs::read_to_string("/proc/locks").expect("this is Linux");
            locks.lines().any(|line| line.contains("->") && line.contains(&inode))
        });
        // This is what a command with `--config` does while it has the lock. Ann's entry is last.
        let users = all.stage.path("users.toml");
        let text = std::fs::read_to_string(&users).expect("it has ann") + "calls_max = 2\n";
        node_base::files::atomic::write(&users, text).expect("the folder is writable");
        drop(lock);
        let after = &set.join().expect("the command succeeds")["after"];
        assert_eq!(*after, json!({ "calls_max": 2, "ring_s": 5 }));
    });
    assert_eq!(answer(&all, "users set ann ring_s=5")["after"]["ring_s"], 5, "it may be repeated");
}

/// Runs `tenants add` at a mock that gives these answers to its batches. Returns those batches too.
fn add_at_mock(answers: &[(u16, Value)]) -> (Ran, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("it is loopback");
    let admin = listener.local_addr().expect("it is bound").to_string();
    let kinds = json!({ "kinds": [{ "name": "tenants", "operator_only": false, "schema": {} }] });
    let answers = [&[(404, json!({})), (200, kinds)], answers].concat();
    let (sender, bodies) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        for (status, answer) in answers {
            let mut stream = BufReader::new(listener.accept().expect("the command asks").0);
            let lines = stream.by_ref().lines().map_while(Result::ok);
            let head: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
            let length = header(&head.join("\n"), "Content-Length").parse().unwrap_or(0);
            let body = std::io::read_to_string(stream.by_ref().take(length)).expect("it is text");
            sender.send(body).expect("the test waits");
            write!(stream.get_mut(), "HTTP/1.0 {status} X\r\n\r\n{answer}").expect("it listens");
        }
    });
    let ran = program::rehome(&["tenants", "add", "c.test", "--admin", &admin]);
    (ran, bodies.try_iter().skip(2).collect())
}

#[test]
fn a_tenant_is_added_without_a_login_where_named_tokens_are_refused() {
    let done = json!(ObjectsChanged::default());
    let refusal = json!({ "error": "no named tokens here" });
    let (ran, batches) = add_at_mock(&[(409, refusal), (200, done)]);
    assert_has(&ran.succeeded(), &["gets no login: no named tokens here"]);
    assert!(batches[0].contains("tokens") && !batches[1].contains("tokens"), "{batches:?}");
}

/// Runs the commands below a heading of the guide that add or set something. Each trunk gets an
/// address on loopback, so that no carrier is asked.
fn follow(all: &Provider, page: &str, heading: &str, options: &str) {
    let text = std::fs::read_to_string(format!("{ROOT}/docs/guide/{page}.md")).expect("a page");
    for (step, host) in page::steps(&text, heading).iter().zip(30..) {
        let line = step.command.split(" # ").next().unwrap_or_default().replace('\'', "");
        let (_, line) = line.split_once("rehome ").expect("the command is one of Rehome");
        let local = format!("domain=127.0.44.{host}");
        let words = line.split(' ').map(|it| if it.starts_with("domain=") { &local } else { it });
        let words: Vec<_> = words.collect();
        if ["add", "set"].contains(&words[1]) {
            run(all, &format!("{} {options}", words.join(" "))).succeeded();
        }
    }
}

#[test]
fn the_trunks_of_the_guide_are_accepted() {
    let all = Provider::start("nouns_guide", false);
    all.stage.write("carrier.password", "open-sesame");
    for carrier in ["Twilio Elastic", "Telnyx", "sipgate"] {
        follow(&all, "carriers", carrier, "--dry-run");
    }
    follow(&all, "customer-pbx", "A PBX with", "");
    prints(&all, "trunks remove acme-pbx --tenant acme.example", &["was removed"]);
    follow(&all, "customer-pbx", "A PBX that", "");
    follow(&all, "trunks", "Carriers", "");
    follow(&all, "several-carriers", "Several", "");
}

#[test]
fn the_example_scripts_add_their_customers_beside_the_first_one() {
    let (all, _relay) = with_sound_on(Stage::new("nouns_scripts"), "");
    follow(&all, "three-machines", "4. Add the carrier", "");
    follow(&all, "onboarding", "2. Add the customer", "");
    for script in ["practice", "desk", "pbx"] {
        let mut python = Command::new("python3");
        python.arg("-B").arg(format!("{ROOT}/sdk/python/examples/customers/{script}.py"));
        python.env("REHOME_URL", format!("http://{}", all.admin())).env("no_proxy", "*");
        program::run(python.env("REHOME_TOKEN", "operator")).succeeded();
    }
}

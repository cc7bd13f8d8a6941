//! A site is started from one file and changed by `rehome apply`, and so is a lone node.

mod rig;

use std::io;
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use sip_message::Method;

use crate::harness::certificates::{Authority, CertificateFiles};
use crate::harness::config::SECRET;
use crate::harness::process::PROGRAM;
use crate::harness::stage::Stage;
use crate::harness::stream::{NAME, Stream};
use crate::harness::{program, wait_until};
use rig::{PATIENCE, Rig, TOKEN};

const EXAMPLE: &str = include_str!("../../../../docs/operating/examples/site.toml");

fn changed(text: &str, changes: &[(&str, &str)]) -> String {
    changes.iter().fold(text.into(), |text: String, (old, new)| {
        assert!(text.contains(old), "{old}");
        text.replace(old, new)
    })
}

/// The example with a token, a user and a listener, and with patience for a busy machine.
fn first_file() -> String {
    // Where there are users, the routes take from a peer only what it may dial.
    let example = changed(EXAMPLE, &[("[[peer]]", "[[peer]]\ndial = ['0', '00']")]);
    format!(
        "{example}balancer.down_after_ms = 30000\nbalancer.dead_after_ms = 30001\n\
         balancer.healthy_after_ms = 30001\n\
         [[process.edge.listener]]\ntransport = 'tls'\nlisten = '127.0.9.1:5061'\n\
         certificate = 'old/{NAME}.pem'\nkey = 'old/{NAME}.key'\n\
         [admin]\ntoken = '{TOKEN}'\n[registrar]\ndomains = ['example.com']\n\
         [[user]]\nname = 'ann'\npassword = 'the first one'\n"
    )
}

/// Another route, limit, user and certificate, and a trunk.
fn second_file() -> String {
    let changes = [
        (
            "127.0.8.1:5060\"",
            "127.0.8.2:5060\"\nroutes = [{ user_prefix = '00', next_hop = 'far' }]",
        ),
        ("100000", "5000"),
        ("'ann'", "'bob'"),
        ("old/", "new/"),
    ];
    changed(&first_file(), &changes)
        + "[[trunk]]\nname = 'far'\ndomain = '127.0.8.3:5060'\nwatch_s = 0\nuser = 'us'\n\
           password_file = 'trunk.password'\nregister = true\n"
}

fn is_shown(files: &CertificateFiles) -> bool {
    let edge = std::net::SocketAddr::from(([127, 0, 9, 1], 5061));
    Stream::open_from(edge.ip(), "tls", edge, files).is_ok_and(|mut stream| stream.ping())
}

fn assert_says((status, printed): (i32, String), expected: i32, parts: &[&str]) {
    assert!(
        status == expected && parts.iter().all(|it| printed.contains(it)),
        "{status} {printed}"
    );
}

fn line_of(text: &str, part: &str) -> usize {
    1 + text.lines().position(|line| line.contains(part)).expect("the file has it")
}

#[test]
fn a_site_changes_at_all_its_processes_or_at_none() {
    let mut rig = Rig::new("site_file");
    let certificates = ["old", "new"].map(|folder| {
        std::fs::create_dir(rig.stage.path(folder)).unwrap();
        Authority::new(folder).issue(&rig.stage.path(folder), NAME)
    });
    rig.stage.write("site.toml", &first_file());
    rig.stage.write("trunk.password", "of the trunk");
    assert_says(rig.run("check site.toml"), 0, &["e2, role `engine`, can start"]);
    ["s1", "e1", "e2", "edge"].into_iter().for_each(|name| rig.start(name));
    rig.wait_for_engines();
    assert_eq!([(); 6].map(|()| rig.call("0301")), [0; 6]);
    assert_eq!(rig.log_in("ann", "the first one"), 200);

    rig.stage.write("next.toml", &second_file());
    nothing_changes_unless_all_agree(&mut rig);
    assert_eq!(certificates.each_ref().map(is_shown), [true, false]);

    let route = format!("next.toml:{}: b2bua.next_hop = ", line_of(EXAMPLE, "next_hop"));
    let parts = [
        route.as_str(),
        "(e1, e2)",
        "user.bob.password = (not shown)",
        "applied to s1, e1, e2, edge",
    ];
    assert_says(rig.run_under_calls("apply next.toml"), 0, &parts);
    assert_eq!([(); 4].map(|()| (rig.call("0301"), rig.call("00442079460000"))), [(1, 2); 4]);
    assert_eq!(certificates.each_ref().map(is_shown), [false, true]);
    assert_eq!(rig.log_in("bob", "the first one"), 200);
    wait_until("the trunk to register", PATIENCE, || {
        rig.turn();
        rig.asked.contains(&(2, Method::Register))
    });
    wait_until("ann to be gone", PATIENCE, || rig.log_in("ann", "the first one") != 200);

    let full = changed(&second_file(), &[("5000", "1\nengines_max = 9")]);
    rig.stage.write("full.toml", &full);
    let cold = format!("Needs a restart:\n  full.toml:{}: ", line_of(&full, "engines_max"));
    assert_says(rig.run("apply full.toml"), 0, &[&cold, "calls_max = 1, was 5000 (s1)"]);
    assert_eq!(rig.try_call("0301"), Err(503));
    rig.hang_up(0);

    a_repetition_heals(&mut rig);
    rig.end_calls();
    rig.stage.say(&format!("{} calls, none failed", rig.calls));
}

fn nothing_changes_unless_all_agree(rig: &mut Rig) {
    let before = rig.differences("next.toml");
    assert!(before.iter().all(|keys| !keys.is_empty()), "each process has something to change");
    // Only the balancer can find the first mistake, and only the command the second.
    for (old, new, told) in [
        (".pem'", ".lost'", "(edge)"),
        (":8082", ":8081", "used by `admin.listen` of e1"),
        ("calls_max", "call_max", "did you mean `calls_max`?"),
    ] {
        let text = changed(&second_file(), &[(old, new)]);
        rig.stage.write("bad.toml", &text);
        let lines: Vec<_> = text.lines().zip(second_file().lines()).map(|(a, b)| a == b).collect();
        let line = format!("bad.toml:{}: ", 1 + lines.iter().position(|same| !same).expect("one"));
        assert_says(rig.run("apply bad.toml"), 1, &[&line, told, "Nothing was changed."]);
    }
    rig.kill("e2");
    assert_says(rig.run("apply next.toml"), 1, &["e2: no answer", "--without e2"]);
    assert_says(rig.run("apply next.toml --without e2 --dry-run"), 0, &["Left out: e2"]);
    // A start would show a copy that was left behind.
    ["e1", "e2"].into_iter().for_each(|name| rig.start(name));
    rig.wait_for_engines();
    assert_eq!(rig.differences("next.toml"), before);
    assert_eq!((rig.call("0301"), rig.call("00442079460000")), (0, 0));
}

/// Engine 2 is lost between the two steps, and engine 1 starts again after them.
fn a_repetition_heals(rig: &mut Rig) {
    rig.stage.write("last.toml", &changed(&second_file(), &[("127.0.8.2:", "127.0.8.1:")]));
    let relay = TcpListener::bind("127.0.0.1:8082").expect("the network is ours");
    std::thread::spawn(move || -> io::Result<u64> {
        let (mut command, _) = relay.accept()?;
        drop(relay);
        let mut engine = TcpStream::connect("127.0.1.1:8082")?;
        let (mut from, mut to) = (command.try_clone()?, engine.try_clone()?);
        std::thread::spawn(move || io::copy(&mut from, &mut to));
        let copied = io::copy(&mut engine, &mut command);
        command.shutdown(std::net::Shutdown::Both).and(copied)
    });
    let parts = ["applied to s1, e1, edge.", "may not be applied to e2"];
    assert_says(rig.run("apply last.toml --admin e2=127.0.0.1:8082"), 3, &parts);
    assert_says(rig.run("apply next.toml"), 1, &["e2: another file is being applied"]);
    ["e1", "e2"].into_iter().for_each(|name| rig.start(name));
    rig.wait_for_engines();
    let keys: Vec<_> = rig.differences("last.toml").iter().map(|keys| keys.join(" ")).collect();
    assert_eq!(keys, ["", "", "b2bua.next_hop", ""]);
    assert_says(rig.run_under_calls("apply last.toml"), 0, &["applied to s1, e1, e2, edge."]);
    assert_eq!([(); 4].map(|()| (rig.call("0301"), rig.call("00442079460000"))), [(0, 2); 4]);
}

#[test]
fn a_lone_node_takes_its_own_file_and_any_other() {
    let mut rig = Rig::new("site_file_lone");
    // With an application in Rust, the engine has a thread of its own.
    let file = |hop: u8, more: &str| {
        format!(
            "site = {{ id = 1, data_dir = 'data', secret_file = 'secret.hex' }}\n\
             sip = {{ listen = '127.0.9.1:5060', advertise = '127.0.9.1:5060' }}\n\
             test = {{ allow_faults = true, block_on = 'X-Block' }}\n\
             admission.peers_only = false\n\
             b2bua.next_hop = '127.0.8.{hop}:5060'\nadmin.listen = '127.0.9.1:8080'\n{more}\n"
        )
    };
    let token = format!("admin.token = '{TOKEN}'\n");
    rig.stage.write("site.toml", &file(1, ""));
    rig.start("lone");
    assert_eq!(rig.call("1"), 0);
    rig.stage.write("other.toml", &file(3, &token));
    assert_says(rig.run("apply other.toml"), 1, &["is wrong for this request"]);
    rig.stage.write("site.toml", &file(2, "limits.message_bytes_max = 200"));
    assert_says(rig.run("apply site.toml"), 0, &["limits.message_bytes_max = 200, new"]);
    assert_eq!(rig.try_call("1"), Err(513));
    rig.stage.write("site.toml", &file(2, &token));
    rig.hang_up_signal("lone");
    rig.wait_logged("lone", "restart sections=\"admin\"");
    assert_eq!(rig.call("1"), 1);
    rig.end_calls();

    rig.start("lone");
    let long = format!("{token}# {}", "x".repeat(200_000));
    rig.stage.write("other.toml", &file(3, &long));
    assert_says(rig.run("apply other.toml --token wrong"), 1, &["is wrong"]);
    assert_says(rig.run("apply other.toml"), 0, &["data/applied-site.toml"]);
    assert_says(rig.run("check site.toml"), 0, &["counts until site.toml is changed"]);
    rig.start("lone");
    assert_eq!(rig.try_call("1"), Ok(2));
    // The own file counts again when it has changed, and also when it is changed back.
    for hop in [1, 2] {
        rig.stage.write("site.toml", &file(hop, &token));
        rig.start("lone");
        assert_eq!(rig.try_call("1"), Ok(usize::from(hop) - 1));
    }
}

#[test]
fn the_example_for_16_cores_passes_the_check() {
    let stage = Stage::new("site_of_16_cores");
    let example = include_str!("../../../../docs/operating/examples/site-16-cores.toml");
    let secret = format!("secret = \"{SECRET}\"");
    let file = stage.write("site.toml", &example.replace("secret_file = \"secret.hex\"", &secret));
    let mut check = Command::new(PROGRAM);
    program::run(check.arg("check").arg(file).current_dir(stage.folder())).succeeded();
}

//! A process under a service manager: what signals do to it, what it tells the manager and the log,
//! and who can read the files that it makes.

#[allow(clippy::unwrap_used, reason = "a test may panic")]
#[path = "../processes/phone.rs"]
mod phone;

use std::fs::{self, File};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::harness::admin::Admin;
use crate::harness::certificates::Authority;
use crate::harness::child::Owned;
use crate::harness::process::PROGRAM;
use crate::harness::program::rehome;
use crate::harness::stage::Stage;
use crate::harness::{config, wait_for, wait_until};
use phone::Call;

const PATIENCE: Duration = Duration::from_secs(20);

/// A lone node, with the test as its service manager.
struct Lone {
    child: Owned,
    manager: UnixDatagram,
    file: PathBuf,
    log: PathBuf,
    sip: SocketAddr,
    admin: Admin,
}

impl Lone {
    /// Returns when it has said that it is ready. Without `has_log`, nobody reads what it writes.
    fn start(stage: &Stage, more: &str, has_log: bool) -> (Self, Call) {
        let [sip, admin] = stage.addresses();
        let (call, name) = (Call::new(sip), sip.port().to_string());
        let text =
            config::lone(&stage.path(&format!("data{name}")), admin, sip, call.callee_address())
                + "[registrar]\ndomains = ['example.com']\n"
                + more;
        let file = stage.write(&format!("{name}.toml"), &config::open_to_callers(&text));
        let [log, socket] = ["log", "socket"].map(|end| file.with_extension(end));
        let manager = UnixDatagram::bind(&socket).expect("the folder is ours");
        manager.set_read_timeout(Some(PATIENCE)).expect("it is not zero");
        let output = File::create(&log).expect("the folder is ours");
        let mut child = Command::new("sh")
            .args(["-c", "umask 0; exec \"$0\" serve --config \"$1\"", PROGRAM])
            .arg(&file)
            .env("NOTIFY_SOCKET", socket)
            .stderr(if has_log { output.into() } else { Stdio::piped() })
            .spawn()
            .expect("cargo built it");
        drop(child.stderr.take());
        let admin = Admin { address: admin, host: None };
        let lone = Self { child: Owned(child), manager, file, log, sip, admin };
        lone.tells("READY=1\nSTATUS=serving");
        (lone, call)
    }

    /// The next that the manager hears.
    fn tells(&self, expected: &str) {
        let mut area = [0; 512];
        let length = self.manager.recv(&mut area).unwrap_or_else(|_| panic!("no {expected}"));
        assert_eq!(String::from_utf8_lossy(&area[..length]), expected);
    }

    fn wait_logged(&self, part: &str, times: usize) {
        wait_for(part, PATIENCE, || {
            (fs::read_to_string(&self.log).ok()?.matches(part).count() >= times).then_some(())
        });
    }

    fn wait_ended(&mut self, reason: &str) {
        let ended = wait_for("its end", PATIENCE, || self.child.try_wait().expect("our child"));
        assert!(ended.success(), "{ended}");
        self.wait_logged(&format!("ended reason=\"{reason}\""), 1);
    }

    /// The status of the first final answer to a request of a new phone.
    fn answer_to(&self, method: &str, domain: &str) -> String {
        let socket = UdpSocket::bind("127.0.0.1:0").expect("loopback has ports");
        socket.set_read_timeout(Some(PATIENCE)).expect("it is not zero");
        let at = socket.local_addr().expect("it is bound");
        let request = format!(
            "{method} sip:{domain} SIP/2.0\r\nVia: SIP/2.0/UDP {at};branch=z9hG4bK{method}\r\n\
             From: <sip:ann@example.com>;tag=1\r\nTo: <sip:ann@{domain}>\r\n\
             Call-ID: {method}\r\nCSeq: 1 {method}\r\nContact: <sip:ann@{at}>\r\n\
             Max-Forwards: 70\r\nContent-Length: 0\r\n\r\n"
        );
        socket.send_to(request.as_bytes(), self.sip).expect("loopback takes it");
        let mut area = [0; 2048];
        while area[8] < b'2' {
            socket.recv(&mut area).expect("it is answered");
        }
        String::from_utf8_lossy(&area[8..11]).into_owned()
    }
}

#[test]
fn a_lone_node_waits_for_its_calls_but_not_for_registrations() {
    let stage = Stage::new("signals_drain");
    let (mut lone, mut call) = Lone::start(&stage, "", true);
    assert_eq!(lone.answer_to("REGISTER", "example.com"), "200");
    call.set_up();
    lone.child.signal("-TERM");
    for line in ["STOPPING=1", "EXTEND_TIMEOUT_USEC=70000000", "STATUS=draining, calls left: 1"] {
        lone.tells(line);
    }
    assert_eq!(lone.answer_to("INVITE", "example.org"), "503");
    call.say_something();
    call.hang_up();
    lone.wait_ended("SIGTERM, and no call is left");
}

#[test]
fn the_bound_a_second_signal_and_ctrl_c_end_the_wait() {
    let stage = Stage::new("signals_bound");
    for (seconds, signals, reason) in [
        (1, &["-TERM"][..], "SIGTERM, and `limits.drain_s` is over; calls lost: 1"),
        (600, &["-TERM", "-TERM"], "a second signal, SIGTERM"),
        (600, &["-INT"], "SIGINT"),
        (0, &["-TERM"], "SIGTERM"),
    ] {
        let (mut lone, mut call) =
            Lone::start(&stage, &format!("[limits]\ndrain_s = {seconds}\n"), true);
        call.set_up();
        lone.child.signal(signals[0]);
        lone.tells("STOPPING=1");
        signals[1..].iter().for_each(|signal| lone.child.signal(signal));
        lone.wait_ended(reason);
    }
}

#[test]
fn sighup_reads_files_again_and_names_what_needs_a_restart() {
    let stage = Stage::new("signals_hup");
    let files = Authority::new("ca").issue(stage.folder(), "example.com");
    let users = stage.write("users.toml", "[[user]]\nname = 'ann'\npassword = 'one'\n");
    let more = format!(
        "[users]\nfile = {users:?}\n[[listener]]\ntransport = 'tls'\nlisten = '{}'\n\
         certificate = {:?}\nkey = {:?}\n",
        stage.address(),
        files.cert_file,
        files.key_file
    );
    let (mut lone, _) = Lone::start(&stage, &more, true);
    let version = rehome(&["--version"]).out.replace("rehome", "");
    lone.wait_logged(&format!("version={:?} file={}", version.trim(), lone.file.display()), 1);
    for (index, signal) in ["-HUP", "-USR1", "-USR2"].into_iter().enumerate() {
        lone.child.signal(signal);
        lone.wait_logged("users.toml users=1", index + 2);
        // The status tells when the certificate ends, and is therefore a use of it.
        lone.admin.status().expect("it lives");
        lone.wait_logged("certificates are read again", index + 1);
    }
    let text = fs::read_to_string(&lone.file).expect("we wrote it");
    for (more, logged) in [
        ("[limits]\ncalls_max = 9\n", "has changed sections=\"limits\""),
        ("[limits]\ndrain_s = 9\n", "restart sections=\"limits\""),
        ("[", "has a mistake now"),
    ] {
        fs::write(&lone.file, format!("{text}{more}")).expect("the folder is ours");
        lone.child.signal("-HUP");
        lone.wait_logged(logged, 1);
    }
    lone.child.signal("-TERM");
    lone.wait_ended("SIGTERM, and no call is left");
}

/// The files below `path`, after it was seen that only the owner has any right to each.
fn private_files(path: &Path) -> usize {
    assert_eq!(path.metadata().expect("it is there").mode() & 0o077, 0, "{}", path.display());
    let Ok(entries) = fs::read_dir(path) else { return 1 };
    entries.flatten().map(|entry| private_files(&entry.path())).sum()
}

#[test]
fn a_node_whose_terminal_is_gone_serves_and_keeps_its_files_to_itself() {
    let stage = Stage::new("signals_files");
    let [records, storage] = ["calls.jsonl", "storage"].map(|name| stage.path(name));
    let more =
        format!("[database]\n[accounting]\nfile = {records:?}\n[storage]\nfolder = {storage:?}\n");
    let (lone, mut call) = Lone::start(&stage, &more, false);
    lone.child.signal("-HUP");
    call.set_up();
    call.hang_up();
    let data = stage.path(&format!("data{}", lone.sip.port()));
    wait_until("the queue", PATIENCE, || data.join("queue.sqlite").exists());
    assert!(private_files(&data) >= 5, "lock, start counts, queue and database");
    assert!(private_files(&records) == 1 && private_files(&storage) >= 1);
}

#[test]
fn the_check_of_a_running_server_minds_only_the_ports_of_others() {
    let stage = Stage::new("signals_check");
    let (lone, _) = Lone::start(&stage, "", true);
    let check = |file: &Path, more: &[&str]| {
        let output = rehome(&[&["check", "--json", "-c", &file.to_string_lossy()], more].concat());
        let said: serde_json::Value = serde_json::from_str(&output.out).expect("JSON");
        (output.status.success(), said["obstacles"].as_array().expect("a list").len())
    };
    assert_eq!(check(&lone.file, &["--reach"]), (true, 0));
    let text = fs::read_to_string(&lone.file).expect("we wrote it");
    let copy = stage.write("copy.toml", &text);
    assert_eq!([check(&copy, &[]), check(&copy, &["--reach"])], [(true, 2), (false, 2)]);
    let other = TcpListener::bind("127.0.0.1:0").expect("loopback has ports");
    let taken = other.local_addr().expect("it is bound");
    let text = format!("{text}[[listener]]\ntransport = 'tcp'\nlisten = '{taken}'\n");
    fs::write(&lone.file, text).expect("the folder is ours");
    assert_eq!(check(&lone.file, &[]), (true, 1));
}

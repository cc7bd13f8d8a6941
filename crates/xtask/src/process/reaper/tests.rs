//! A bench is interrupted, and nothing that it has started lives on.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::process::{Server, tie};

const TEST: &str = "process::reaper::tests::an_interrupted_bench_leaves_no_process";
/// Makes the test play the bench, and names a file for it.
const AS_BENCH: &str = "REHOME_TEST_AS_BENCH";

#[test]
fn an_interrupted_bench_leaves_no_process() {
    if let Some(log) = std::env::var_os(AS_BENCH) {
        return play_the_bench(&PathBuf::from(log));
    }
    let folder = Folder::new("reaper").unwrap();
    // A terminal sends Ctrl-C to the whole group; a supervisor may signal either.
    for (signal, is_to_group) in
        [(Signal::SIGTERM, true), (Signal::SIGTERM, false), (Signal::SIGKILL, false)]
    {
        let mut command = Command::new(std::env::current_exe().unwrap());
        command.args(["--exact", TEST, "--nocapture"]).process_group(0);
        command.env(AS_BENCH, folder.below("logs").unwrap().join("server.log"));
        let mut bench = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(bench.stdout.take().unwrap()).lines().map(Result::unwrap);
        let ids = lines.find_map(|line| Some(line.split_once("started: ")?.1.to_owned())).unwrap();
        let ids: Vec<&str> = ids.split_whitespace().collect();
        assert_eq!(ids.iter().filter(|id| lives(id)).count(), 3, "{ids:?}");
        let id = Pid::from_raw(bench.id().cast_signed());
        if is_to_group { killpg(id, signal) } else { kill(id, signal) }.unwrap();
        wait_for("the end of all", || (!ids.iter().any(|id| lives(id))).then_some(()));
        assert!(!bench.wait().unwrap().success());
    }
}

/// Starts a server that forks and ignores SIGTERM, and a client; then waits to be interrupted.
fn play_the_bench(log: &Path) {
    let mut command = Command::new("sh");
    command.args(["-c", "trap '' TERM; sleep 300 & echo $!; wait"]);
    let server = Server::start_logged("server", command, log).unwrap();
    let mut client = tie(Command::new("sleep").arg("300")).spawn().unwrap();
    let said = || std::fs::read_to_string(log).ok().filter(|text| text.ends_with('\n'));
    let forked = wait_for("the fork", said);
    println!("started: {} {} {forked}", server.id(), client.id());
    std::io::stdin().read_to_end(&mut Vec::new()).unwrap();
    client.kill().unwrap();
    client.wait().unwrap();
}

/// A zombie has ended; it only waits for a parent.
fn lives(id: &str) -> bool {
    std::fs::read_to_string(format!("/proc/{id}/stat")).is_ok_and(|stat| !stat.contains(") Z "))
}

fn wait_for<T>(what: &str, look: impl Fn() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(began.elapsed() < Duration::from_secs(60), "waited in vain for {what}");
        std::thread::sleep(Duration::from_millis(10));
    }
}

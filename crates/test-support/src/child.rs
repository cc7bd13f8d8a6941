//! Runs a part of a test in a process of its own, which can be killed or given a faulty disk.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::disk::Disk;

const FOLDER: &str = "REHOME_TEST_CHILD_FOLDER";
/// The exit code of a child that has done its work. A test program that finds no test exits with 0.
const DONE: i32 = 64;

pub struct Child {
    test: String,
}

impl Child {
    /// This must be the first statement of a test. The child is the same test, started again: there
    /// this function runs `work` with the child's folder, and never returns.
    pub fn doing(work: fn(PathBuf)) -> Self {
        if let Some(folder) = std::env::var_os(FOLDER) {
            work(folder.into());
            std::process::exit(DONE);
        }
        Self { test: std::thread::current().name().expect("a test names its thread").to_owned() }
    }

    /// Runs the child to its end, with its folder on `disk`, and fails if the child does.
    pub fn runs_on(&self, disk: &Disk) {
        let status = self.command(Some(disk), disk.folder()).status();
        assert_eq!(status.expect("a test can run again").code(), Some(DONE), "the child failed");
    }

    /// Runs a child that prints `on disk N` as N rows are acknowledged, and kills it with SIGKILL
    /// once `enough` are. Returns how many were.
    pub fn killed_on(&self, disk: Option<&Disk>, folder: &Path, enough: u64) -> u64 {
        let mut process = self
            .command(disk, folder)
            .stdout(Stdio::piped())
            .spawn()
            .expect("a test can run again");
        let mut acknowledged = 0;
        let said = process.stdout.take().expect("it is piped");
        for line in BufReader::new(said).lines() {
            let line = line.expect("a child prints text");
            if let Some((_, rows)) = line.split_once("on disk ") {
                acknowledged = rows.parse().expect("a number");
            }
            if acknowledged >= enough {
                break;
            }
        }
        process.kill().expect("it is our child");
        process.wait().expect("it is our child");
        assert!(acknowledged >= enough, "the child died early, at {acknowledged}");
        acknowledged
    }

    fn command(&self, disk: Option<&Disk>, folder: &Path) -> Command {
        let mut command = Command::new(std::env::current_exe().expect("a test has a program"));
        command.args([&self.test, "--exact", "--nocapture"]).env(FOLDER, folder);
        disk.into_iter().for_each(|disk| disk.give(&mut command));
        command
    }
}

//! Debian's Postfix, with its configuration and its queue in the test's folder. It needs root.
//!
//! It runs no queue manager, so a mail that it has accepted stays in its queue and goes nowhere.

use std::fs;
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Process, TRIES, User, free_port};

const MASTER: &str = "/usr/lib/postfix/sbin/master";
const LIFETIME_S: &str = "120";

/// The services that accept a mail, besides the SMTP server. None of them runs in a chroot.
const SERVICES: &str = "\
cleanup unix n - n - 0 cleanup
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - - proxymap
postlog unix-dgram n - n - 1 postlogd
";

/// A running server.
pub struct Postfix {
    folder: PathBuf,
    port: u16,
    process: Option<Process>,
}

impl Postfix {
    /// Starts a server that relays for loopback. `settings` are further lines of `main.cf`.
    pub fn start(folder: &Path, settings: &str) -> Self {
        let mut server = Self { folder: folder.join("postfix"), port: 0, process: None };
        for name in ["data", "queue/incoming", "queue/pid", "queue/private", "queue/public"] {
            fs::create_dir_all(server.folder.join(name)).expect("the test's folder is writable");
        }
        let mut chown = Command::new("chown");
        chown
            .args(["postfix", "data", "queue/incoming", "queue/private", "queue/public"])
            .current_dir(&server.folder);
        assert!(chown.status().expect("a system has chown").success(), "Postfix needs root");
        for _ in 0..TRIES {
            server.port = free_port();
            if server.launch(settings) {
                return server;
            }
        }
        let log = fs::read_to_string(server.folder.join("log")).unwrap_or_default();
        panic!("Postfix ended by itself:\n{log}");
    }

    /// Starts it again with other settings, on the same port.
    pub fn restart(&mut self, settings: &str) {
        self.stop();
        let is_closed = || TcpStream::connect((Ipv4Addr::LOCALHOST, self.port)).is_err();
        super::wait_for("the SMTP server of Postfix to end", super::START, is_closed);
        assert!(self.launch(settings), "Postfix ended by itself; see {}", self.folder.display());
    }

    /// The section `[mail]` for this server.
    pub fn section(&self) -> String {
        format!("[mail]\nserver = 'smtp://127.0.0.1:{}'\nfrom = 'box@own.test'\n", self.port)
    }

    /// The master ends its other processes after SIGTERM, but not after SIGKILL.
    fn stop(&mut self) {
        if let Some(mut master) = self.process.take()
            && !master.has_ended()
        {
            master.signal("-TERM");
            super::wait_for("Postfix to end", super::START, || master.has_ended());
        }
    }

    fn launch(&mut self, settings: &str) -> bool {
        let (folder, port) = (self.folder.display().to_string(), self.port);
        let main = format!(
            "compatibility_level = 3.6\n\
             queue_directory = {folder}/queue\n\
             data_directory = {folder}/data\n\
             maillog_file = /dev/stdout\n\
             myhostname = postfix.test\n\
             mydestination =\n\
             alias_maps =\n\
             inet_interfaces = 127.0.0.1\n\
             inet_protocols = ipv4\n\
             mynetworks = 127.0.0.0/8\n\
             smtpd_peername_lookup = no\n\
             in_flow_delay = 0\n\
             {settings}\n"
        );
        let master = format!("127.0.0.1:{port} inet n - n - - smtpd\n{SERVICES}");
        for (name, text) in [("main.cf", main), ("master.cf", master)] {
            write_with_old_date(&self.folder.join(name), &text);
        }
        // The master changes its user, so the kernel would not end it with a test that is killed.
        let words = ["-c", &folder, "-s", "-e", LIFETIME_S].map(String::from);
        let log = self.folder.join("log");
        let mut process = Process::start(Path::new(MASTER), &words, User::Ours, &log);
        let listens = || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok();
        let is_up = process.wait_until_up("Postfix", listens);
        self.process = is_up.then_some(process);
        is_up
    }
}

impl Drop for Postfix {
    fn drop(&mut self) {
        self.stop();
    }
}

/// Postfix waits before it reads a file that has changed within the last second.
fn write_with_old_date(path: &Path, text: &str) {
    fs::write(path, text).expect("the test's folder is writable");
    let file = fs::File::open(path).expect("it was just written");
    file.set_modified(std::time::UNIX_EPOCH).expect("it is our file");
}

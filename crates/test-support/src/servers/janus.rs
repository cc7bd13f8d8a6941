//! A real Janus, with nothing but its AudioBridge and its WebSocket.

use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};

use super::{Process, User, free_port};

const SECRET: &str = "the-secret-of-the-mixer";

/// It is killed when this is dropped.
#[derive(Debug)]
pub struct Janus {
    pub name: String,
    port: u16,
    folder: PathBuf,
    process: Process,
}

impl Janus {
    /// Starts one on loopback, with its files below `folder`, and waits until it listens.
    pub fn start(folder: &Path, name: &str) -> Self {
        let (folder, port) = (folder.join(format!("janus-{name}")), free_port());
        let installed = format!("/usr/lib/{}-linux-gnu/janus", std::env::consts::ARCH);
        for (kind, module) in [("plugins", "audiobridge"), ("transports", "websockets")] {
            let file = format!("{kind}/libjanus_{module}.so");
            std::fs::create_dir_all(folder.join(kind)).expect("the test's folder is writable");
            std::os::unix::fs::symlink(Path::new(&installed).join(&file), folder.join(&file))
                .expect("the test's folder is writable");
        }
        let write = |file: &str, keys: &str| {
            std::fs::write(folder.join(format!("{file}.jcfg")), format!("general: {{ {keys} }}\n"))
                .expect("the test's folder is writable");
        };
        let (plugins, transports) = (folder.join("plugins"), folder.join("transports"));
        let general = format!(
            "plugins_folder = {plugins:?}; transports_folder = {transports:?}; \
             loggers_folder = {folder:?}; api_secret = {SECRET:?}; interface = \"127.0.0.1\""
        );
        write("janus", &general);
        let listener = format!("ws = true; ws_ip = \"127.0.0.1\"; ws_port = {port}");
        write("janus.transport.websockets", &listener);
        // Below the ports that tests give to their processes.
        let sound = "local_ip = \"127.0.0.1\"; rtp_port_range = \"3000-3999\"";
        write("janus.plugin.audiobridge", sound);
        Self { name: name.into(), port, process: run(&folder, port), folder }
    }

    /// Its `[[media.mixers]]`, to which `site` may be added.
    pub fn section(&self) -> String {
        let Self { name, port, .. } = self;
        let url = format!("ws://127.0.0.1:{port}");
        format!("\n[[media.mixers]]\nname = {name:?}\nurl = {url:?}\nsecret = {SECRET:?}\n")
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// With `-STOP` it is as silent as a host without power; `-CONT` ends that.
    pub fn signal(&self, signal: &str) {
        self.process.signal(signal);
    }

    /// Changes a text in one of its files, and starts it anew.
    pub fn change(&mut self, file: &str, old: &str, new: &str) {
        let file = self.folder.join(format!("{file}.jcfg"));
        let text = std::fs::read_to_string(&file).expect("it was written at the start");
        std::fs::write(file, text.replace(old, new)).expect("the test's folder is writable");
        self.start_again();
    }

    /// Starts it anew, without rooms.
    pub fn start_again(&mut self) {
        self.kill();
        self.process = run(&self.folder, self.port);
    }
}

fn run(folder: &Path, port: u16) -> Process {
    let arguments = [format!("--configs-folder={}", folder.display()), "--disable-colors".into()];
    let log = folder.with_extension("log");
    let mut process = Process::start(Path::new("janus"), &arguments, User::Ours, &log);
    let listens = || TcpStream::connect((Ipv4Addr::LOCALHOST, port)).is_ok();
    assert!(process.wait_until_up("janus", listens), "janus ended:\n{}", process.last_output());
    process
}

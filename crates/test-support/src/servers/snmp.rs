//! Net-SNMP's daemon and its receiver of notifications, set up by the file that Rehome ships.

use std::fs;
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Process, User};

const SHIPPED: &str = include_str!("../../../../deploy/snmp/snmpd.conf");
const RECEIVER: &str = "createUser notifier SHA-256 CHANGE-ME-AUTH AES CHANGE-ME-PRIV\n\
    authUser log notifier priv\nauthCommunity log CHANGE-ME-COMMUNITY\nformat2 %P: %v\\n\n";

/// How a manager logs in.
pub const V2C: &str = "-v 2c -c CHANGE-ME-COMMUNITY";
pub const V3: &str =
    "-v 3 -u watcher -l authPriv -a SHA-256 -A CHANGE-ME-AUTH -x AES -X CHANGE-ME-PRIV";
/// The daemon lets this one write, so that Rehome's own refusal can be seen.
pub const WRITER: &str = "-v 2c -c writer";

pub struct NetSnmp {
    folder: PathBuf,
    agent: SocketAddr,
    daemon: Option<Process>,
    receiver: Process,
    /// Bytes at the beginning of the receiver's log.
    forgotten: usize,
}

/// Arguments of `env` with which a program knows only Rehome's MIB, and no file of the machine.
fn environment(folder: &Path, program: &str) -> Vec<String> {
    let mibs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/snmp");
    let own = folder.join(format!("{program}.files"));
    // Otherwise the program makes these, and says so among its answers.
    fs::create_dir_all(own.join("cert_indexes")).expect("the test's folder is writable");
    vec![
        format!("MIBDIRS={}", mibs.display()),
        "MIBS=REHOME-MIB".into(),
        format!("SNMPCONFPATH={}", own.display()),
        format!("SNMP_PERSISTENT_DIR={}", own.display()),
        program.into(),
    ]
}

fn start(folder: &Path, program: &str, more: &[&str]) -> Process {
    let file = folder.join(format!("{program}.conf")).display().to_string();
    let mut arguments = environment(folder, program);
    arguments.extend(["-f", "-Lo", "-C", "-c", &file].iter().chain(more).map(|it| it.to_string()));
    Process::start(Path::new("env"), &arguments, User::Ours, &folder.join(format!("{program}.log")))
}

impl NetSnmp {
    /// Starts the receiver at `sink`, but not yet the daemon, which will answer at `agent`.
    pub fn new(folder: &Path, agent: SocketAddr, sink: SocketAddr) -> Self {
        let socket = folder.join("agentx");
        let text = SHIPPED
            .replace("127.0.0.1:162", &sink.to_string())
            .replace(" rehome rehome", "")
            .replace("-r 1 ", "-r 20 ")
            + &format!("agentXSocket {}\nagentaddress udp:{agent}\n", socket.display())
            + "rwcommunity writer 127.0.0.1\ndontLogTCPWrappersConnects yes\n";
        fs::write(folder.join("snmpd.conf"), text).expect("the test's folder is writable");
        fs::write(folder.join("snmptrapd.conf"), RECEIVER).expect("the test's folder is writable");
        let mut receiver =
            start(folder, "snmptrapd", &["-n", "-X", "-OQs", &format!("udp:{sink}")]);
        let log = receiver.log.clone();
        let is_up = || fs::read_to_string(&log).is_ok_and(|it| it.contains("NET-SNMP version"));
        assert!(receiver.wait_until_up("snmptrapd", is_up), "{}", receiver.last_output());
        Self { folder: folder.into(), agent, daemon: None, receiver, forgotten: 0 }
    }

    /// Where subagents connect.
    pub fn socket(&self) -> PathBuf {
        self.folder.join("agentx")
    }

    pub fn start_daemon(&mut self) {
        let mut daemon = start(&self.folder, "snmpd", &["-I", "-smux,mteTrigger,mteTriggerConf"]);
        let is_up = daemon.wait_until_up("snmpd", || UnixStream::connect(self.socket()).is_ok());
        assert!(is_up, "snmpd has ended: {}", daemon.last_output());
        self.daemon = Some(daemon);
    }

    pub fn kill_daemon(&mut self) {
        self.daemon = None;
    }

    /// What `snmpwalk` or another tool prints, errors included. `options` has the login.
    pub fn ask(&self, tool: &str, options: &str, objects: &[&str]) -> String {
        let mut command = Command::new("env");
        command.args(environment(&self.folder, tool)).args(["-OQs", "-t", "20"]);
        command.args(options.split(' ')).arg(self.agent.to_string()).args(objects);
        let output = command.output().expect("a system has env");
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }

    /// The names and numbers that Net-SNMP reads from the MIB, and what it objects to.
    pub fn translate(&self) -> (String, String) {
        let mut command = Command::new("env");
        command.args(environment(&self.folder, "snmptranslate")).args(["-Pw", "-Tz"]);
        let output = command.output().expect("a system has env");
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        (text(&output.stdout), text(&output.stderr))
    }

    /// A line for each notification that has come and is not forgotten.
    pub fn notifications(&self) -> String {
        let mut all = fs::read_to_string(&self.receiver.log).expect("it writes its log");
        all.split_off(self.forgotten)
    }

    pub fn forget_notifications(&mut self) {
        self.forgotten += self.notifications().len();
    }
}

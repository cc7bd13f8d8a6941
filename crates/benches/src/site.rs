//! Real state processes for a bench, alone or several that agree through an etcd of their own, and
//! real calls in them.

use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use tier_protocol::Record;
use vocab::{CallKey, Token, TokenSecret};
use xtask::folder::{Folder, write};
use xtask::load::{self as clones, Load, list, read};
use xtask::ports::{address, port};
use xtask::process::Server;
use xtask::tier::Client;

use super::load::{self, Callee, Holder};

/// Guards loopback for the length of a bench, nothing else.
pub(crate) const SECRET: &str = "5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a";
/// Patience with what takes a few seconds at most.
const SOON: Duration = Duration::from_secs(60);
/// T1 of the engine that sets calls up: what lingers of a set-up is gone after 64 of it.
const T1_MS: u64 = 20;
/// Memory is at rest when it did not change by more than 1 in 200 for so long.
const REST: Duration = Duration::from_secs(2);
const REST_WITHIN: Duration = Duration::from_secs(120);
/// A round that has not left after this never will.
const LEAVES_WITHIN: Duration = Duration::from_secs(120);
/// Has records leave memory for SQLite as soon as they may.
pub(crate) const SPILLING: &str =
    "[database]\nurl = \"sqlite\"\n[spill]\nafter_s = 1\nper_s = 50000\n";

/// The secret of every site of a bench.
pub(crate) fn secret() -> Result<TokenSecret, String> {
    clones::secret(SECRET).ok_or_else(|| "the secret of a bench has 64 digits".to_owned())
}

/// One member of etcd, with its data in the bench's folder.
pub(crate) struct Etcd {
    _server: Server,
    pub(crate) endpoint: String,
}

impl Etcd {
    pub(crate) fn start(folder: &Folder) -> Result<Self, String> {
        Self::start_in(&folder.below("etcd")?)
    }

    /// The same with a folder for its data alone.
    pub(crate) fn start_in(data: &Path) -> Result<Self, String> {
        let [client, peer] = [port()?, port()?].map(|port| format!("http://127.0.0.1:{port}"));
        let mut command = Command::new("etcd");
        command.arg("--data-dir").arg(data).args(["--name", "bench"]);
        command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
        command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
        command.args(["--initial-cluster", &format!("bench={peer}")]);
        let mut server = Server::start("etcd", command)?;
        let address = client.trim_start_matches("http://");
        let address = address.parse().map_err(|error| format!("{address}: {error}"))?;
        wait_until_taken(&mut server, address)?;
        Ok(Self { _server: server, endpoint: client })
    }

    /// Its process and its URL.
    pub(crate) fn into_parts(self) -> (Server, String) {
        (self._server, self.endpoint)
    }
}

/// The state processes of one site with one partition.
pub(crate) struct Site {
    states: Vec<Server>,
    tiers: Vec<SocketAddr>,
    admin: SocketAddr,
    folder: PathBuf,
    root: PathBuf,
    program: PathBuf,
    /// Complete replicas that it has.
    pub(crate) replicas: usize,
}

impl Site {
    /// Starts `replicas` processes, which take at most `calls_max` calls; `more` is added to the
    /// configuration of each, which ends with `[limits]`.
    pub(crate) fn start(
        (root, program): (&Path, &Path),
        folder: &Folder,
        replicas: usize,
        etcd: Option<&Etcd>,
        calls_max: u64,
        more: &str,
    ) -> Result<Self, String> {
        let name = format!("site-of-{replicas}{}", if more.is_empty() { "" } else { "-more" });
        let folder = folder.below(&name)?;
        let (mut states, mut tiers) = (Vec::new(), Vec::new());
        let mut admins = Vec::new();
        for replica in 0..replicas {
            let (tier, admin) = (address()?, address()?);
            let data = folder.join(format!("data-{replica}"));
            std::fs::create_dir_all(&data)
                .map_err(|error| format!("{}: {error}", data.display()))?;
            let shared = etcd.map(|etcd| {
                format!(
                    "name = \"s{replica}\"\nreplicas = {replicas}\n[coordination]\n\
                     endpoints = [\"{}\"]\nprefix = \"/{name}\"\n",
                    etcd.endpoint
                )
            });
            let text = format!(
                "role = \"state\"\n[site]\nid = 1\ndata_dir = {data:?}\nsecret = \"{SECRET}\"\n\
                 [admin]\nlisten = \"{admin}\"\n[tier]\nlisten = \"{tier}\"\n{}\
                 [limits]\ncalls_max = {calls_max}\n{more}",
                shared.unwrap_or_default()
            );
            let file = write(&folder, &format!("state-{replica}.toml"), &text)?;
            states.push(serve(program, "rehome", &file)?);
            tiers.push(tier);
            admins.push(admin);
        }
        let admin = admins.first().copied().ok_or("a site has at least one state process")?;
        for (state, tier) in states.iter_mut().zip(&tiers) {
            wait_until_taken(state, *tier)?;
        }
        let (root, program) = (root.to_owned(), program.to_owned());
        Ok(Self { states, tiers, admin, folder, root, program, replicas })
    }

    /// A client of it, once all its replicas are complete.
    pub(crate) fn client(&self) -> Result<Client, String> {
        let mut client = Client::new(secret()?, &self.tiers, "bench");
        client.wait_whole(self.replicas, SOON).map_err(|error| self.with_log(error))?;
        Ok(client)
    }

    /// Has SIPp set up `count` calls through an engine, and reads their records once nothing of
    /// the set-up lingers. Then the peers and the engine are gone; the calls stay.
    pub(crate) fn originals(&self, client: &mut Client, count: usize) -> Result<Originals, String> {
        self.held(client, &Held { caller: None, callee: None, count })
    }

    /// As [`Self::originals`], with peers of one's own.
    pub(crate) fn held(&self, client: &mut Client, held: &Held) -> Result<Originals, String> {
        let count = held.count;
        let (sip, caller, callee) = (port()?, port()?, port()?);
        let engine = self.engine(sip, callee)?;
        let of_callee = held.callee.as_ref();
        let _callee = match of_callee {
            Some(peer) => Callee::start_with(&self.folder, callee, peer)?,
            None => Callee::start(&self.root, &self.folder, callee, "uas.xml")?,
        };
        let of_caller = held.caller.as_ref();
        let holder = Holder::start(&self.root, &self.folder, (sip, caller), count, of_caller)?;
        let deadline = Instant::now() + SOON;
        let (keys, dialogs) = loop {
            let (keys, dialogs) = (self.list()?, holder.dialogs());
            if keys.len() >= count && dialogs.len() >= count {
                break (keys, dialogs);
            }
            if Instant::now() >= deadline {
                let problem = format!("SIPp set up {} of {count} calls", dialogs.len());
                return Err(self.with_log(problem));
            }
            std::thread::sleep(Duration::from_millis(50));
        };
        let records = read(client, &keys, SOON).map_err(|error| self.with_log(error))?;
        drop(engine);
        Ok(Originals { records, dialogs, sip, callee })
    }

    /// Has SIPp end the clones of these keys, through an engine again: says how many BYEs were
    /// answered, and how many reached the callee.
    pub(crate) fn hang_up(
        &self,
        originals: &Originals,
        keys: &[CallKey],
    ) -> Result<(u64, u64), String> {
        let Originals { records, dialogs, sip, callee } = originals;
        let _engine = self.engine(*sip, *callee)?;
        let there = Callee::start(&self.root, &self.folder, *callee, "uas_bye.xml")?;
        let secret = secret()?;
        let mut ours = Vec::new();
        for (place, record) in records.iter().enumerate() {
            let of_record = dialogs.iter().find_map(|dialog| {
                let token = secret.read(dialog.to_tag.as_bytes())?;
                (token.key == record.header.key).then_some((dialog, token))
            });
            let (dialog, token) = of_record.ok_or("a call to clone has no dialog of SIPp's")?;
            let clones = keys.iter().filter(|key| Load::original(**key, records.len()) == place);
            let clones = clones.map(|key| {
                let to_tag = secret.mint(&Token { key: *key, ..token });
                load::Dialog { to_tag, ..dialog.clone() }
            });
            let clones: Vec<load::Dialog> = clones.collect();
            if !clones.is_empty() {
                ours.push(load::hang_up(&self.root, &self.folder, *sip, &clones)?);
            }
        }
        let mut answered = 0;
        for caller in ours {
            answered += caller.finish()?;
        }
        Ok((answered, there.wait_for(&self.folder, keys.len() as u64)?))
    }

    /// An engine of the site, once it is linked.
    fn engine(&self, sip: u16, callee: u16) -> Result<Server, String> {
        let sections = format!(
            "[timers]\nt1_ms = {T1_MS}\nt2_ms = {}\nt4_ms = {}\n\
             [admission]\npeers_only = false\n\
             [b2bua]\nnext_hop = \"127.0.0.1:{callee}\"\n",
            T1_MS * 8,
            T1_MS * 10
        );
        Ok(self.engine_with(sip, &sections)?.0)
    }

    /// The same with these sections in its file, and with its admin address.
    pub(crate) fn engine_with(
        &self,
        sip: u16,
        sections: &str,
    ) -> Result<(Server, SocketAddr), String> {
        let admin = address()?;
        let tiers: Vec<String> = self.tiers.iter().map(|tier| format!("\"{tier}\"")).collect();
        let text = format!(
            "role = \"engine\"\n[site]\nid = 1\nsecret = \"{SECRET}\"\n[admin]\n\
             listen = \"{admin}\"\n[sip]\nlisten = \"127.0.0.1:{sip}\"\n\
             advertise = \"127.0.0.1:{sip}\"\n{sections}[tier]\nname = \"e1\"\nconnect = [{}]\n",
            tiers.join(", ")
        );
        let file = write(&self.folder, "engine.toml", &text)?;
        let mut engine = serve(&self.program, "rehome (engine)", &file)?;
        wait_until_taken(&mut engine, admin)?;
        let deadline = Instant::now() + SOON;
        while clones::ask(admin, "/v1/status")?["state"] != "serving" {
            if Instant::now() >= deadline {
                return Err(self.with_log("the engine does not serve".to_owned()));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok((engine, admin))
    }

    /// What the first of its processes says of itself.
    pub(crate) fn status(&self) -> Result<serde_json::Value, String> {
        clones::ask(self.admin, "/v1/status")
    }

    /// Any member lists what the partition holds.
    pub(crate) fn list(&self) -> Result<Vec<CallKey>, String> {
        list(self.admin)
    }

    /// CPU time of all its processes so far.
    pub(crate) fn cpu_ns(&self) -> Result<u64, String> {
        self.states.iter().map(Server::cpu_ns).sum()
    }

    /// Memory of each of its processes.
    pub(crate) fn rss_bytes(&self) -> Result<Vec<u64>, String> {
        self.states.iter().map(Server::rss_bytes).collect()
    }

    /// Memory of its processes, once it neither grows nor shrinks.
    pub(crate) fn at_rest(&self) -> Result<Vec<u64>, String> {
        let deadline = Instant::now() + REST_WITHIN;
        let mut last = self.rss_bytes()?;
        while Instant::now() < deadline {
            std::thread::sleep(REST);
            let now = self.rss_bytes()?;
            let is_near = |(a, b): (&u64, &u64)| a.abs_diff(*b) <= a / 200;
            if last.iter().zip(&now).all(is_near) {
                return Ok(now);
            }
            last = now;
        }
        Err(format!("memory is not at rest after {REST_WITHIN:?}: {last:?} bytes"))
    }

    /// Waits until the records of `calls` calls are in the database.
    pub(crate) fn wait_left(&self, calls: u64) -> Result<(), String> {
        let deadline = Instant::now() + LEAVES_WITHIN;
        loop {
            let left = self.status()?["database"]["calls"].as_u64().unwrap_or(0);
            if left >= calls {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(self.with_log(format!("{left} of {calls} calls have left memory")));
            }
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Bytes of the files of its first process.
    pub(crate) fn disk_bytes(&self) -> Result<u64, String> {
        let data = self.folder.join("data-0");
        let sum = |files: std::fs::ReadDir| files.map(|file| Ok(file?.metadata()?.len())).sum();
        std::fs::read_dir(&data)
            .and_then(sum)
            .map_err(|error| format!("{}: {error}", data.display()))
    }

    pub(crate) fn with_log(&self, problem: String) -> String {
        let mut told = problem;
        for name in ["state-0", "engine"] {
            let log = std::fs::read_to_string(self.folder.join(format!("{name}.log")));
            let log = log.unwrap_or_default();
            let lines: Vec<&str> = log.lines().collect();
            let last = lines[lines.len().saturating_sub(5)..].join("\n");
            told.push_str(&format!("\n{name}:\n{last}"));
        }
        told
    }
}

/// Calls to be set up and held, and the scenarios of their peers, each with its file of fields;
/// `None` for the ordinary ones.
pub(crate) struct Held {
    pub(crate) caller: Option<(PathBuf, PathBuf)>,
    pub(crate) callee: Option<(PathBuf, PathBuf)>,
    pub(crate) count: usize,
}

/// Real calls, as who cloned them and as who placed them knows them.
pub(crate) struct Originals {
    pub(crate) records: Vec<Record>,
    dialogs: Vec<load::Dialog>,
    /// Ports of the engine and of the callee.
    sip: u16,
    callee: u16,
}

/// The program that is measured: the one that was given, or else the release build.
pub(crate) fn program(root: &Path, given: Option<PathBuf>) -> PathBuf {
    given.unwrap_or_else(|| root.join("target/dist/rehome"))
}

fn serve(program: &Path, name: &'static str, config: &Path) -> Result<Server, String> {
    let mut command = Command::new(program);
    command.arg("serve").arg("--config").arg(config);
    Server::start_logged(name, command, &config.with_extension("log"))
}

/// Waits until a TCP address takes connections.
pub(crate) fn wait_until_taken(server: &mut Server, address: SocketAddr) -> Result<(), String> {
    let deadline = Instant::now() + SOON;
    while Instant::now() < deadline {
        if !server.is_alive() {
            return Err(format!("{} ended before it served", server.name));
        }
        if TcpStream::connect_timeout(&address, Duration::from_millis(200)).is_ok() {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    Err(format!("{} does not take connections at {address}", server.name))
}

//! A real etcd: alone, or a cluster of several members.

use std::io::{Read, Write};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use super::{Process, START, TRIES, User, free_port, wait_for};

/// One member with its data, killed when this is dropped.
#[derive(Debug)]
pub struct Etcd {
    arguments: Vec<String>,
    log: PathBuf,
    client: SocketAddr,
    /// `None` while it is dead.
    process: Option<Process>,
}

impl Etcd {
    /// A store of its own, in a folder below `folder`. Returns once it answers.
    pub fn start(folder: &Path) -> Self {
        let mut members = Self::cluster(folder, 1);
        members.pop().expect("a cluster of one has one")
    }

    /// The same with further words of its command line.
    pub fn start_with(folder: &Path, more: &[&str]) -> Self {
        let mut member = Self::start(folder);
        member.restart_with(more);
        member
    }

    /// Kills it, and starts it with further words of its command line.
    pub fn restart_with(&mut self, more: &[&str]) {
        self.kill();
        self.arguments.extend(more.iter().map(|word| (*word).to_owned()));
        self.start_again();
    }

    /// Adds a member to this one's cluster that has no vote: a learner, which serves no client.
    /// Returns once it says so.
    pub fn learner(&self, folder: &Path) -> Self {
        let peer = format!("http://127.0.0.1:{}", free_port());
        let added = format!("{{\"peerURLs\":[\"{peer}\"],\"isLearner\":true}}");
        let added = self.ask("/v3/cluster/member/add", &added);
        assert!(added.contains("200 OK"), "{added}");
        let cluster = format!("{},learner={peer}", self.argument("--initial-cluster"));
        let at = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
        let mut learner = Self::member(folder, "learner", at, &peer, &cluster, "existing");
        learner.launch();
        let process = learner.process.as_mut().expect("it was launched");
        let is_one = process.wait_until_up("a learner", || {
            exchange(at, "/v3/kv/range", "{\"key\":\"YQ==\"}")
                .is_ok_and(|it| it.contains("learner"))
        });
        assert!(is_one, "the learner ended by itself:\n{}", learner.last_output());
        learner
    }

    /// Members of one cluster. Returns once all answer.
    pub fn cluster(folder: &Path, size: usize) -> Vec<Self> {
        Self::cluster_at(folder, size, Ipv4Addr::LOCALHOST.into())
    }

    /// The same, reached by others at this address of the machine.
    pub fn cluster_at(folder: &Path, size: usize, ip: IpAddr) -> Vec<Self> {
        for attempt in 0..TRIES {
            let mut members = Self::spawn(folder, size, attempt, ip);
            if members.iter_mut().all(Self::comes_up) {
                return members;
            }
            let words = members.iter().filter_map(|member| member.process.as_ref());
            let words: Vec<String> = words.map(Process::last_output).collect();
            assert!(attempt + 1 < TRIES, "etcd ended by itself:\n{}", words.join("\n"));
        }
        unreachable!("the last attempt returns or fails");
    }

    fn spawn(folder: &Path, size: usize, attempt: usize, ip: IpAddr) -> Vec<Self> {
        let peers: Vec<String> =
            (0..size).map(|_| format!("http://127.0.0.1:{}", free_port())).collect();
        let named = peers.iter().enumerate().map(|(index, peer)| format!("m{index}={peer}"));
        let cluster = named.collect::<Vec<_>>().join(",");
        let member = |(index, peer): (usize, &String)| {
            let (name, at) = (format!("m{index}"), SocketAddr::new(ip, free_port()));
            let folder = folder.join(format!("etcd-{attempt}"));
            let mut member = Self::member(&folder, &name, at, peer, &cluster, "new");
            member.launch();
            member
        };
        peers.iter().enumerate().map(member).collect()
    }

    /// One that does not run yet.
    fn member(
        folder: &Path,
        name: &str,
        client: SocketAddr,
        peer: &str,
        cluster: &str,
        state: &str,
    ) -> Self {
        std::fs::create_dir_all(folder).expect("the test's folder is writable");
        let url = format!("http://{client}");
        let arguments = [
            ("--name", name),
            ("--data-dir", &folder.join(name).display().to_string()),
            ("--listen-client-urls", &url),
            ("--advertise-client-urls", &url),
            ("--listen-peer-urls", peer),
            ("--initial-advertise-peer-urls", peer),
            ("--initial-cluster", cluster),
            ("--initial-cluster-state", state),
        ];
        let arguments = arguments.iter().flat_map(|(key, value)| [*key, *value]);
        // No test cuts the power of etcd, and a sync on a busy disk can outlast a test's timeout.
        let arguments = arguments.chain(["--unsafe-no-fsync"]).map(str::to_owned).collect();
        Self { arguments, log: folder.join(format!("{name}.log")), client, process: None }
    }

    fn argument(&self, name: &str) -> &str {
        let at = self.arguments.iter().position(|word| word == name);
        &self.arguments[at.expect("it is one of the arguments") + 1]
    }

    fn launch(&mut self) {
        assert!(self.process.is_none(), "it runs already");
        let program = Path::new("etcd");
        self.process = Some(Process::start(program, &self.arguments, User::Ours, &self.log));
    }

    fn comes_up(&mut self) -> bool {
        let client = self.client;
        let process = self.process.as_mut().expect("it was launched");
        process.wait_until_up("etcd", || is_healthy(client))
    }

    /// Where clients connect.
    pub fn endpoint(&self) -> String {
        format!("http://{}", self.client)
    }

    /// SIGKILL.
    pub fn kill(&mut self) {
        self.process.take().expect("it is killed while it runs").kill();
    }

    /// Starts it after a kill, with the same ports and data. Returns once it answers.
    pub fn start_again(&mut self) {
        self.launch();
        assert!(self.comes_up(), "etcd does not come back:\n{}", self.last_output());
    }

    /// The same with nothing that it knew, as if its disk were new.
    pub fn start_empty(&mut self) {
        std::fs::remove_dir_all(self.argument("--data-dir")).expect("it is our folder");
        self.start_again();
    }

    /// SIGSTOP: connections are taken by the kernel, and nothing is ever answered.
    pub fn pause(&self) {
        self.process.as_ref().expect("it runs").signal("-STOP");
    }

    /// SIGCONT.
    pub fn resume(&self) {
        self.process.as_ref().expect("it runs").signal("-CONT");
        wait_for("etcd", START, || is_healthy(self.client));
    }

    /// Asks the JSON gateway, without the client under test.
    pub fn ask(&self, path: &str, body: &str) -> String {
        exchange(self.client, path, body).expect("etcd answers")
    }

    fn last_output(&self) -> String {
        self.process.as_ref().map(Process::last_output).unwrap_or_default()
    }
}

fn is_healthy(client: SocketAddr) -> bool {
    exchange(client, "/health", "").is_ok_and(|answer| answer.contains("\"health\":\"true\""))
}

/// HTTP/1.0: the answer ends with the connection.
fn exchange(client: SocketAddr, path: &str, body: &str) -> std::io::Result<String> {
    let mut stream = TcpStream::connect(client)?;
    stream.set_read_timeout(Some(Duration::from_secs(2)))?;
    let method = if body.is_empty() { "GET" } else { "POST" };
    let length = body.len();
    let head = format!("{method} {path} HTTP/1.0\r\nContent-Length: {length}\r\n\r\n{body}");
    stream.write_all(head.as_bytes())?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer)?;
    Ok(answer)
}

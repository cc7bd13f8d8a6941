//! A mail server: Debian's aiosmtpd. It keeps each mail, refuses `nobody`, and defers `later`.

use std::net::{IpAddr, Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};

use super::{Process, TRIES, User, free_port};

/// A running server.
pub struct Smtp {
    folder: PathBuf,
    ip: IpAddr,
    port: u16,
    /// The scheme, the certificate and the key, if it has TLS.
    tls: Vec<String>,
    process: Option<Process>,
}

impl Smtp {
    /// Starts a server without TLS or a login.
    pub fn start(folder: &Path) -> Self {
        Self::start_at(folder, Ipv4Addr::LOCALHOST.into())
    }

    /// Starts such a server at an address of the test's own network.
    pub fn start_at(folder: &Path, ip: IpAddr) -> Self {
        Self::start_with(folder, ip, Vec::new())
    }

    /// Starts one for `smtp` or `smtps` that demands TLS, and the login `rehome` with `sesame`.
    pub fn start_secure(folder: &Path, scheme: &str, certificate: &Path, key: &Path) -> Self {
        let tls = vec![scheme.into(), certificate.display().to_string(), key.display().to_string()];
        Self::start_with(folder, Ipv4Addr::LOCALHOST.into(), tls)
    }

    fn start_with(folder: &Path, ip: IpAddr, tls: Vec<String>) -> Self {
        let mut server = Self { folder: folder.into(), ip, port: 0, tls, process: None };
        for _ in 0..TRIES {
            server.port = free_port();
            if server.launch() {
                return server;
            }
        }
        panic!("aiosmtpd ended by itself; its log is in {}", folder.display());
    }

    /// The section `[mail]` for this server.
    pub fn section(&self) -> String {
        let scheme = self.tls.first().map_or("smtp", String::as_str);
        let server = format!("{scheme}://{}:{}", self.ip, self.port);
        format!("[mail]\nserver = '{server}'\nfrom = 'Voicemail <box@own.test>'\n")
    }

    /// The mails that it has taken, in no order.
    pub fn mails(&self) -> Vec<String> {
        let files = self.folder.join("maildir/new").read_dir().into_iter().flatten().flatten();
        files.filter_map(|file| std::fs::read_to_string(file.path()).ok()).collect()
    }

    /// Ends the server.
    pub fn kill(&mut self) {
        self.process = None;
    }

    /// Starts it again, on its port and with its mails.
    pub fn start_again(&mut self) {
        assert!(self.launch(), "aiosmtpd ended by itself; see {}", self.folder.display());
    }

    fn launch(&mut self) -> bool {
        let maildir = self.folder.join("maildir").display().to_string();
        let script = include_str!("smtp/server.py").replace("127.0.0.1", &self.ip.to_string());
        let mut words = vec!["-c".to_owned(), script, maildir, self.port.to_string()];
        words.extend(self.tls.clone());
        let log = self.folder.join("smtp.log");
        let mut process = Process::start(Path::new("/usr/bin/python3"), &words, User::Ours, &log);
        let listens = || TcpStream::connect((self.ip, self.port)).is_ok();
        let is_up = process.wait_until_up("aiosmtpd", listens);
        self.process = is_up.then_some(process);
        is_up
    }
}

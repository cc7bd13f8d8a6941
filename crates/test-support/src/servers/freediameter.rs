//! Debian's freeDiameter with the extension `freediameter/books.c`, which answers Ro, Rf and Sh and
//! keeps books that owe nothing to Rehome's code.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Process, TRIES, User, free_port};

/// The folder that the daemons of a test share.
pub struct Books(PathBuf);

/// A request, as a daemon has written it down.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The daemon, and the peer from which it got the request.
    pub server: String,
    pub peer: String,
    pub command: u32,
    pub has_t_flag: bool,
    /// Origin-Host and End-to-End Identifier.
    pub origin: String,
    pub session: String,
    /// The type and the number of the request or record.
    pub kind: u32,
    pub number: u32,
    pub user: String,
    /// CC-Time.
    pub seconds: u64,
    /// An AVP that is not built into Rehome.
    pub tariff: String,
}

impl Entry {
    fn read(line: &str) -> Option<Self> {
        let mut words = line.split_whitespace().map(str::to_owned);
        Some(Self {
            server: words.next()?,
            peer: words.next()?,
            command: words.next()?.parse().ok()?,
            has_t_flag: words.next()? == "1",
            origin: words.next()?,
            session: words.next()?,
            kind: words.next()?.parse().ok()?,
            number: words.next()?.parse().ok()?,
            user: words.next()?,
            seconds: words.next()?.parse().ok()?,
            tariff: words.next()?,
        })
    }
}

impl Books {
    /// Builds the extension in a new folder.
    pub fn new(folder: &Path) -> Self {
        fs::create_dir_all(folder.join("booked")).expect("the test's folder is writable");
        fs::write(folder.join("books.c"), include_str!("freediameter/books.c")).expect("writable");
        let built = Command::new(std::env::var_os("CC").unwrap_or_else(|| "cc".into()))
            .args(["-Wall", "-shared", "-fPIC", "-o", "books.fdx", "books.c"])
            .current_dir(folder)
            .status();
        assert!(built.expect("a C compiler").success(), "it needs Debian's libfreediameter-dev");
        Self(folder.into())
    }

    /// Sets or clears one of the switches that `books.c` explains.
    pub fn switch(&self, name: &str, is_on: bool) {
        let file = self.0.join(name);
        let done = if is_on { fs::write(file, "") } else { fs::remove_file(file) };
        done.expect("the test's folder is writable");
    }

    /// The requests that count: the first of each Session-Id and number.
    pub fn booked(&self) -> Vec<Entry> {
        let links = fs::read_dir(self.0.join("booked")).expect("it was made").flatten();
        let read = |link: fs::DirEntry| Entry::read(fs::read_link(link.path()).ok()?.to_str()?);
        links.map(|link| read(link).expect("a link holds an entry")).collect()
    }

    /// All requests that have arrived, in their order.
    pub fn journal(&self) -> Vec<Entry> {
        let text = fs::read_to_string(self.0.join("journal")).unwrap_or_default();
        let lines = text.split_inclusive('\n').filter(|line| line.ends_with('\n'));
        lines.map(|line| Entry::read(line).expect("a line holds an entry")).collect()
    }
}

/// One daemon on loopback.
pub struct FreeDiameter {
    process: Process,
    config: PathBuf,
    pub port: u16,
    pub tls_port: u16,
}

impl FreeDiameter {
    /// Starts the host `name`, with its certificate, its key and the authority that it trusts.
    pub fn start(books: &Books, name: &str, [cert, key, ca]: [&Path; 3]) -> Self {
        let (folder, config) = (&books.0, books.0.join(format!("{name}.conf")));
        let extension = folder.join("books.fdx");
        let mut said = String::new();
        for _ in 0..TRIES {
            let (port, tls_port) = (free_port(), free_port());
            let text = format!(
                "Identity = {name:?}; Realm = \"example.net\"; No_SCTP; No_IPv6; NoRelay;\n\
                 Port = {port}; SecPort = {tls_port};\n\
                 TLS_Cred = {cert:?}, {key:?}; TLS_CA = {ca:?};\n\
                 LoadExtension = \"dict_nasreq.fdx\"; LoadExtension = \"dict_dcca.fdx\";\n\
                 LoadExtension = \"dict_dcca_3gpp.fdx\";\n\
                 LoadExtension = {extension:?} : {folder:?};\n"
            );
            fs::write(&config, text).expect("the test's folder is writable");
            let process = Self::run(&config);
            let mut daemon = Self { process, config: config.clone(), port, tls_port };
            let is_up = || std::net::TcpStream::connect(("127.0.0.1", tls_port)).is_ok();
            if daemon.process.wait_until_up("freeDiameter", is_up) {
                return daemon;
            }
            said = daemon.process.last_output();
        }
        panic!("freeDiameter does not start:\n{said}");
    }

    fn run(config: &Path) -> Process {
        let arguments = ["-c".into(), config.display().to_string()];
        Process::start(
            "freeDiameterd".as_ref(),
            &arguments,
            User::Ours,
            &config.with_extension("log"),
        )
    }

    pub fn signal(&self, signal: &str) {
        self.process.signal(signal);
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    pub fn start_again(&mut self) {
        self.process = Self::run(&self.config);
    }

    pub fn log(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.process.log).unwrap_or_default()).into_owned()
    }
}

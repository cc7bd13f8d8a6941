//! A real OpenLDAP server, with a database of its own below `dc=example,dc=com`.
//!
//! Only those who have logged in may read. They get 500 entries of a search, which is the default
//! of slapd, except for [`READER`], who gets all.

use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Process, TRIES, User, free_port};

/// The entry that the manual lets Rehome log in as.
pub const READER: &str = "cn=rehome,dc=example,dc=com";
/// An entry that the size limit holds for.
pub const LIMITED: &str = "cn=limited,dc=example,dc=com";
/// The password of both.
pub const PASSWORD: &str = "reader's word";

/// A server with its data, ended when this is dropped.
#[derive(Debug)]
pub struct Slapd {
    folder: PathBuf,
    /// For `ldap://` and for `ldaps://`.
    ports: [u16; 2],
    /// `None` while it is dead.
    process: Option<Process>,
}

impl Slapd {
    /// Starts it in `folder` with these entries, which are LDIF, below `ou=people`, and with a
    /// certificate and its key. Returns once it listens.
    pub fn start(folder: &Path, entries: &str, [certificate, key]: [&Path; 2]) -> Self {
        std::fs::create_dir_all(folder.join("data")).expect("the test's folder is writable");
        let schemas = ["core", "cosine", "inetorgperson"];
        let schemas = schemas.map(|name| format!("include /etc/ldap/schema/{name}.schema\n"));
        let configuration = format!(
            "{}modulepath /usr/lib/ldap\nmoduleload back_mdb\nloglevel 0\nthreads 4\n\
             TLSCertificateFile {certificate:?}\nTLSCertificateKeyFile {key:?}\n\
             database mdb\nsuffix dc=example,dc=com\ndirectory {:?}\nmaxsize 1073741824\ndbnosync\n\
             index objectClass,uid,telephoneNumber eq\n\
             limits dn.exact=\"{READER}\" size=unlimited\n\
             access to * by users read by anonymous auth\n",
            schemas.concat(),
            folder.join("data"),
        );
        std::fs::write(folder.join("slapd.conf"), configuration).expect("it is writable");
        let mut slapd = Self { folder: folder.into(), ports: [0; 2], process: None };
        let account =
            |dn| format!("dn: {dn}\nobjectClass: person\nsn: -\nuserPassword: {PASSWORD}");
        let top = "dn: dc=example,dc=com\nobjectClass: domain\n\n\
                   dn: ou=people,dc=example,dc=com\nobjectClass: organizationalUnit";
        slapd.tool("slapadd", &[top, &account(READER), &account(LIMITED), entries].join("\n\n"));
        for _ in 0..TRIES {
            slapd.ports = [free_port(), free_port()];
            if slapd.launch() {
                return slapd;
            }
        }
        panic!("slapd ended by itself; its log is in {}", folder.display());
    }

    /// Its address without TLS, or for StartTLS.
    pub fn url(&self) -> String {
        format!("ldap://127.0.0.1:{}", self.ports[0])
    }

    /// Its address with TLS from the start.
    pub fn secure_url(&self) -> String {
        format!("ldaps://127.0.0.1:{}", self.ports[1])
    }

    /// Applies changes, which are LDIF, to its database. That works while it is dead, too.
    pub fn change(&self, changes: &str) {
        self.tool("slapmodify", changes);
    }

    /// SIGKILL.
    pub fn kill(&mut self) {
        self.process.take().expect("it is killed while it runs").kill();
    }

    /// Such as `-STOP`, after which it takes connections and answers nothing.
    pub fn signal(&self, signal: &str) {
        self.process.as_ref().expect("it runs").signal(signal);
    }

    /// Starts it after a kill, with the same ports and data.
    pub fn start_again(&mut self) {
        assert!(self.launch(), "slapd ended by itself; see {}", self.folder.display());
    }

    fn tool(&self, name: &str, ldif: &str) {
        std::fs::write(self.folder.join("input.ldif"), format!("{ldif}\n"))
            .expect("it is writable");
        let mut tool = Command::new(Path::new("/usr/sbin").join(name));
        tool.args(["-f", "slapd.conf", "-l", "input.ldif"]).current_dir(&self.folder);
        let output = tool.output().expect("Debian's slapd is installed");
        assert!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
    }

    fn launch(&mut self) -> bool {
        let file = self.folder.join("slapd.conf").display().to_string();
        let urls = format!("{} {}", self.url(), self.secure_url());
        // With `-d` it stays in the foreground.
        let words = ["-d", "none", "-f", &file, "-h", &urls].map(String::from);
        let log = self.folder.join("slapd.log");
        let mut process = Process::start(Path::new("/usr/sbin/slapd"), &words, User::Ours, &log);
        let listens = |port: &u16| TcpStream::connect((Ipv4Addr::LOCALHOST, *port)).is_ok();
        let is_up = process.wait_until_up("slapd", || self.ports.iter().all(listens));
        self.process = is_up.then_some(process);
        is_up
    }
}

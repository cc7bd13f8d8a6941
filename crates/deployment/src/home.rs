//! The folder in which a host keeps all that it has.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use node_base::files::{atomic, private};
use node_config::Config;
use node_config::sections::applications::Compiled;
use node_config::source::Source;
use node_config::source::applied::digest;
use node_stores::directory::Store;

use crate::entries::{Kind as _, Retired};
use crate::{About as _, Outcome, told};

/// Where the unit `rehome-host` has it.
pub(crate) const DEFAULT: &str = "/var/lib/rehome/host";
/// The host's name. It is written last, so it says that the host has joined.
pub(crate) const NAME: &str = "name";
/// The deployment's file as it is in force, for the operator to edit and apply.
pub(crate) const WORKING_COPY: &str = "deployment.toml";
/// The site file of this host's processes.
pub(crate) const PROCESSES: &str = "processes.toml";
/// Their working directory, with the files that the deployment's file names.
pub(crate) const FILES: &str = "files";
/// The folder of the storage.
pub(crate) const RECORDINGS: &str = "recordings";
pub(crate) const TOKEN: &str = "admin.token";
/// A token for monitoring, which may only read.
pub(crate) const LOOK_TOKEN: &str = "look.token";
/// The CAs of all hosts.
pub(crate) const CAS: &str = "ca.pem";
pub(crate) const CLI: &str = "cli.json";

/// The folder of this host, which need not exist.
#[derive(Clone, Debug)]
pub struct Home(pub(crate) PathBuf);

impl Home {
    /// `REHOME_HOME`, or else the default.
    #[must_use]
    pub fn find() -> Self {
        let named = std::env::var_os("REHOME_HOME").and_then(|it| std::path::absolute(it).ok());
        Self(named.unwrap_or_else(|| DEFAULT.into()))
    }

    /// The defaults of commands, if this user may read them.
    #[must_use]
    pub fn local(&self) -> Option<cli::Local> {
        serde_json::from_str(&self.read(CLI).ok()?).ok()
    }

    /// Gives commands those defaults, or tells them that this user may not read the folder.
    pub fn set_defaults_of_commands(&self) {
        if let Some(local) = self.local() {
            local.adopt();
        } else if let Err(error) = File::open(self.path(CLI))
            && error.kind() == std::io::ErrorKind::PermissionDenied
        {
            cli::Local::forbid(self.0.clone());
        }
    }

    /// Whether this machine is a host of a deployment, as far as this account can see.
    #[must_use]
    pub fn has_joined(&self) -> bool {
        self.path(NAME).exists()
    }

    /// The configuration of this host's engine, if it has one. It changes the working directory.
    pub fn config(&self, compiled: &Compiled) -> Outcome<Config> {
        self.store_of_member()?;
        std::env::set_current_dir(self.path(FILES)).about(self.0.display())?;
        let source = Source::open(&self.path(PROCESSES), None, None, compiled);
        let source = source.map_err(|mistake| mistake.to_string())?;
        let process = source.names().into_iter().max_by_key(|it| (it == "engine", it == "site"));
        Ok(node_config::load_source(Source { process, ..source }).map_err(told)?.0)
    }

    /// Whether this is the folder that the units of the package use.
    pub(crate) fn is_default(&self) -> bool {
        self.0 == Path::new(DEFAULT)
    }

    pub(crate) fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.0.join(file)
    }

    pub(crate) fn name(&self) -> Outcome<String> {
        let folder = self.0.display();
        std::fs::read_to_string(self.path(NAME)).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => format!(
                "this machine belongs to no deployment: there is none in {folder}\n  remedy: run \
                 `rehome init` or `rehome join`; at a single server, give --config"
            ),
            _ => format!("{folder}: {error}\n  remedy: run this with sudo"),
        })
    }

    pub(crate) fn store(&self) -> Outcome<Store> {
        self.name().and_then(|_| Store::open(&self.0))
    }

    /// The same for a change, which would reach nobody from a host that is shut out.
    pub(crate) fn store_of_member(&self) -> Outcome<Store> {
        let store = self.store()?;
        match Retired::get(&store, &digest(&self.read(TOKEN)?))? {
            Some(_) => Err("this host was replaced or removed: use another one".into()),
            None => Ok(store),
        }
    }

    pub(crate) fn read(&self, file: &str) -> Outcome<String> {
        std::fs::read_to_string(self.path(file)).about(self.path(file).display())
    }

    /// Says whether the file has changed. Processes watch the times of their files.
    pub(crate) fn write(&self, file: &str, content: impl AsRef<[u8]>) -> Outcome<bool> {
        let path = self.path(file);
        if std::fs::read(&path).is_ok_and(|old| old == content.as_ref()) {
            return Ok(false);
        }
        let made = private::create_folder(path.parent().unwrap_or(&self.0));
        made.and_then(|()| atomic::write(&path, content)).about(path.display()).map(|()| true)
    }

    /// Opens a file of the home only to lock it, so that a command of root makes none.
    pub(crate) fn open(&self, file: &str) -> Outcome<File> {
        File::open(self.path(file)).about(self.path(file).display())
    }

    /// A client of any process of the deployment.
    pub(crate) fn client(&self, admin: SocketAddr) -> Outcome<cli::Client> {
        let (url, token) = (format!("https://{admin}"), self.read(TOKEN)?);
        let client = cli::Client::trusting(&url, Some(token), Some(&self.path(CAS)));
        Ok(client.about(admin)?.waiting(Duration::from_secs(2)))
    }

    pub(crate) fn get<T: serde::de::DeserializeOwned>(
        &self,
        admin: SocketAddr,
        path: &str,
    ) -> Outcome<T> {
        self.client(admin)?.get(path).map_err(|error| match error {
            cli::ClientError::Unreachable { error, .. } => {
                format!("no answer from {admin}: {error}")
            }
            other => format!("{admin}: {other}"),
        })
    }
}

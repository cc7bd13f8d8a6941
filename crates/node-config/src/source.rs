//! The file that a configuration was read from: its text, and how to read it again.

pub mod applied;

use std::fmt;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use serde::Deserialize as _;
use toml::de::{DeTable, Deserializer};

use crate::file::Role;
use crate::mistake::{Lines, Mistake};
use crate::secrets::Secret;
use crate::sections::applications::Compiled;
use crate::{Config, site_file};

/// Bytes of a configuration file; a larger one is refused.
pub const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// A configuration file as it was read.
#[derive(Clone, Default)]
pub struct Source {
    /// The file in force: the own one, or the copy that `rehome apply` has left.
    pub path: PathBuf,
    /// It may hold secrets.
    pub text: Secret,
    /// The file of `--config`.
    pub own: PathBuf,
    /// Whose part is meant, where it is a site file.
    pub process: Option<String>,
    /// What overrides the role in the file.
    pub role: Option<Role>,
    /// The applications that the program was built with.
    pub compiled: Compiled,
    /// Shared by all copies of the configuration that a process was started with.
    pub current: Arc<Mutex<Running>>,
}

/// The keys that all engines of a deployment must agree on, with their values.
pub type Shared = std::collections::BTreeMap<String, String>;

/// What a process runs with now. Each part is absent for as long as it is that of the start.
#[derive(Default)]
pub struct Running {
    config: Option<Config>,
    pub(crate) shared: Option<Arc<Shared>>,
}

impl Source {
    /// Reads a file. `process` names a part of a site file, and `role` overrides that of the file.
    ///
    /// # Errors
    /// When it cannot be read, or is not UTF-8.
    pub fn open(
        path: &Path,
        process: Option<&str>,
        role: Option<Role>,
        compiled: &Compiled,
    ) -> Result<Self, Mistake> {
        let (process, compiled) = (process.map(Into::into), compiled.clone());
        Ok(Self { process, role, compiled, ..Self::read(path)? })
    }

    /// Reads the text of a file, and checks none of its keys.
    pub fn read(path: &Path) -> Result<Self, Mistake> {
        let name = path.display().to_string();
        let mut bytes = Vec::new();
        let read = std::fs::File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        if let Err(error) = read {
            let remedy = match error.kind() {
                std::io::ErrorKind::PermissionDenied => "make the file readable for this user",
                _ => "name an existing file",
            };
            return Err(Mistake::of_file(&name, format!("cannot read the file: {error}"), remedy));
        }
        if bytes.len() as u64 > FILE_BYTES_MAX {
            let what = format!("the file has more than {FILE_BYTES_MAX} bytes");
            return Err(Mistake::of_file(&name, what, "a configuration is under 1 MiB"));
        }
        let text = Secret(decode(&name, bytes)?);
        Ok(Self { path: path.into(), own: path.into(), text, ..Self::default() })
    }

    /// What messages call the file.
    pub fn name(&self) -> String {
        self.path.display().to_string()
    }

    /// The same file for another process.
    pub(super) fn of_process(&self, process: Option<&str>) -> Self {
        Self { process: process.map(Into::into), current: Arc::default(), ..self.clone() }
    }

    /// The whole file. It may hold secrets.
    #[must_use]
    pub fn whole(&self) -> &str {
        &self.text.0
    }

    /// The name of the process, if this is a site file.
    #[must_use]
    pub fn process(&self) -> Option<&str> {
        self.process.as_deref()
    }

    /// Whether this is the copy that `rehome apply` has left, in place of the own file.
    pub fn is_applied(&self) -> bool {
        self.path != self.own
    }

    /// The own file as it is now.
    pub fn own_again(&self) -> Result<Self, Mistake> {
        Self::open(&self.own, self.process(), self.role, &self.compiled)
    }

    fn table(&self) -> Option<site_file::Table<'_>> {
        let whole = DeTable::parse(&self.text.0).ok()?;
        site_file::part("", &self.text.0, whole, self.process()).ok()
    }

    /// The keys of the process: the whole file, or its part of a site file.
    pub fn values(&self) -> Option<toml::Table> {
        toml::Table::deserialize(Deserializer::from(self.table()?)).ok()
    }

    /// The lines of those keys.
    pub fn lines<'a>(&'a self, file: &'a str) -> Lines<'a> {
        match self.table() {
            Some(table) => Lines::of_table(file, &self.text.0, table),
            None => Lines::new(file, &self.text.0),
        }
    }

    /// Makes `config` what [`Config::current`] gives, and `shared` what other engines compare.
    pub fn publish(&self, config: Config, shared: Shared) {
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) =
            Running { config: Some(config), shared: Some(Arc::new(shared)) };
    }
}

impl fmt::Debug for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").field("path", &self.path).finish_non_exhaustive()
    }
}

impl Config {
    /// What the process that was started with this configuration runs with now.
    pub fn current(&self) -> Self {
        self.with_current(Self::clone)
    }

    /// Looks at the same, without a copy.
    pub fn with_current<T>(&self, look: impl FnOnce(&Self) -> T) -> T {
        let current = self.source.current.lock().unwrap_or_else(PoisonError::into_inner);
        look(current.config.as_ref().unwrap_or(self))
    }
}

/// The text of a TOML file, which is UTF-8 by its specification.
pub(super) fn decode(file: &str, bytes: Vec<u8>) -> Result<String, Mistake> {
    let remedy = "save the file as UTF-8";
    // Without a byte order mark, UTF-16 is valid UTF-8 in which every other byte is 0.
    if matches!(
        bytes[..],
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, 1..=255, ..] | [1..=255, 0, ..]
    ) {
        let what = "the file is UTF-16, not UTF-8".into();
        return Err(Mistake { line: 1, ..Mistake::of_file(file, what, remedy) });
    }
    String::from_utf8(bytes).map_err(|error| {
        let (good, rest) = error.as_bytes().split_at(error.utf8_error().valid_up_to());
        let line = good.iter().filter(|byte| **byte == b'\n').count() + 1;
        let what = format!("this line is not UTF-8: it has the byte {:#04x}", rest[0]);
        Mistake { line, ..Mistake::of_file(file, what, remedy) }
    })
}

//! The file that a configuration was read from: its text, and what has changed in it since.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use super::file::Secret;
use super::mistake::Mistake;

/// Bytes of a configuration file; a larger one is refused.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// A configuration file as it was read.
#[derive(Clone, Debug, Default)]
pub struct Source {
    pub(crate) path: PathBuf,
    /// It may hold secrets.
    pub(crate) text: Secret,
}

impl Source {
    pub(crate) fn read(path: &Path) -> Result<Self, Mistake> {
        let name = path.display().to_string();
        let mut bytes = Vec::new();
        let read = std::fs::File::open(path)
            .and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        if let Err(error) = read {
            let remedy = match error.kind() {
                std::io::ErrorKind::PermissionDenied => "make the file readable for this user",
                _ => "name an existing file with --config",
            };
            return Err(Mistake::of_file(&name, format!("cannot read the file: {error}"), remedy));
        }
        if bytes.len() as u64 > FILE_BYTES_MAX {
            let what = format!("the file has more than {FILE_BYTES_MAX} bytes");
            return Err(Mistake::of_file(&name, what, "a configuration is under 1 MiB"));
        }
        Ok(Self { path: path.into(), text: Secret(decode(&name, bytes)?) })
    }

    /// What messages call the file.
    pub(crate) fn name(&self) -> String {
        self.path.display().to_string()
    }

    /// The sections that differ in the file now, other than the users, which need no restart.
    pub(crate) fn changed_sections(&self) -> Result<Vec<String>, Mistake> {
        // A pipe cannot be read again.
        if self.path.metadata().is_ok_and(|meta| !meta.is_file()) {
            return Ok(Vec::new());
        }
        let sections = |Self { text: Secret(text), .. }: &Self| {
            let sections = text.parse::<toml::Table>();
            sections.map_err(|error| Mistake::of_toml(&self.name(), text, &error))
        };
        let (before, now) = (sections(self)?, sections(&Self::read(&self.path)?)?);
        let names: BTreeSet<_> = before.keys().chain(now.keys()).collect();
        let differs = |name: &&String| *name != "user" && before.get(*name) != now.get(*name);
        Ok(names.into_iter().filter(differs).cloned().collect())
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

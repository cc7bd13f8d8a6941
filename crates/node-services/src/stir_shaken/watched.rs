//! A value that is read from files, and read again when one of them has changed.

use std::path::PathBuf;

use node_tls::{Mark, Unusable, mark};

type Read<T> = Box<dyn Fn() -> Result<T, Unusable> + Send>;

pub(super) struct Watched<T> {
    files: Vec<PathBuf>,
    marks: Vec<Mark>,
    read: Read<T>,
    value: T,
}

impl<T> Watched<T> {
    pub(super) fn new(files: Vec<PathBuf>, read: Read<T>) -> Result<Self, String> {
        let marks = files.iter().map(|file| mark(file)).collect();
        let value = read().map_err(|unusable| unusable.to_string())?;
        Ok(Self { files, marks, read, value })
    }

    /// What the files hold now, or held when they last fitted together.
    pub(super) fn current(&mut self) -> &T {
        let marks: Vec<Mark> = self.files.iter().map(|file| mark(file)).collect();
        if marks != self.marks {
            self.marks = marks;
            match (self.read)() {
                Ok(value) => {
                    tracing::info!(files = ?self.files, "files of [stir_shaken] are read again");
                    self.value = value;
                }
                Err(error) => {
                    tracing::warn!(%error, "changed files of [stir_shaken] are not used");
                }
            }
        }
        &self.value
    }
}

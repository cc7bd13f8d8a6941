//! What `rehome check` tries beyond the file: the ports and folders of this machine, who can read
//! the secrets, and on request the servers that the file names.
//!
//! None of this is a mistake of the file, which may be meant for another machine or another user.
//! Nothing stays bound and nothing stays on the disk.

mod folders;
mod ports;
mod reach;
mod sctp;
mod secrets;

use node_config::mistake::Lines;
use node_config::{Config, Mistake, Warning};

/// What was found.
#[derive(Debug, Default)]
pub struct Probed {
    /// What would keep the process from starting or from working, here and now.
    pub obstacles: Vec<Mistake>,
    /// Files with secrets that every user of the machine can read.
    pub warnings: Vec<Warning>,
    /// The servers that answered, and how.
    pub reached: Vec<String>,
}

/// Tries the machine for a configuration that was read from a file, and with `reach` its servers.
#[must_use]
pub fn probe(config: &Config, reach: bool) -> Probed {
    let file = config.source.name();
    let lines = config.source.lines(&file);
    let mut notes = Notes { file: &file, lines, probed: Probed::default() };
    ports::try_all(config, &mut notes);
    folders::try_all(config, &mut notes);
    secrets::look_at(config, &mut notes);
    if reach {
        // The check of the file has read these certificates already.
        drop(node_tls::own::adopt(config.tls.as_ref()));
        reach::try_all(config, &mut notes);
    }
    notes.probed.obstacles.sort_by_key(|obstacle| obstacle.line);
    notes.probed.warnings.sort_by_key(|warning| warning.line);
    notes.probed
}

/// Gives each finding the line of its key, which is written with dots: `sites.peer.0.address`.
struct Notes<'a> {
    file: &'a str,
    lines: Lines<'a>,
    probed: Probed,
}

impl Notes<'_> {
    fn line(&self, key: &str) -> usize {
        self.lines.of(&key.split('.').collect::<Vec<_>>())
    }

    fn obstacle(&mut self, key: &str, what: String, remedy: String) {
        let (file, line) = (self.file.into(), self.line(key));
        self.probed.obstacles.push(Mistake { file, line, what, remedy });
    }

    fn warning(&mut self, key: &str, what: String) {
        let line = self.line(key);
        self.probed.warnings.push(Warning { line, what, remedy: None });
    }
}

#[cfg(test)]
mod tests;

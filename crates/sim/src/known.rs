//! The list of faults of the product that the world `hosts` finds, and that are not mended yet.
//!
//! They are no excuses: each run that shows one is printed and counted. The list only keeps a
//! search for new faults from failing over old ones.

use std::io;

/// One line of the list.
#[derive(Clone)]
struct Entry {
    /// Parts of the scenario's name, separated by spaces.
    scenario: String,
    /// A part of the complaint.
    complaint: String,
    cause: String,
}

#[derive(Clone)]
pub(crate) struct KnownFaults(Vec<Entry>);

impl KnownFaults {
    pub(crate) fn read(path: &str) -> io::Result<Self> {
        let mut entries = Vec::new();
        for (index, line) in std::fs::read_to_string(path)?.lines().enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let fields: Vec<String> = line.split('|').map(|field| field.trim().into()).collect();
            let Ok([scenario, complaint, cause]) = <[String; 3]>::try_from(fields) else {
                let why = format!("line {}: write SCENARIO | COMPLAINT | CAUSE", index + 1);
                return Err(io::Error::other(why));
            };
            entries.push(Entry { scenario, complaint, cause });
        }
        Ok(Self(entries))
    }

    pub(crate) fn cause(&self, scenario: &str, complaint: &str) -> Option<&str> {
        let fits = |it: &&Entry| {
            has_all(scenario, &it.scenario) && complaint.contains(it.complaint.as_str())
        };
        self.0.iter().find(fits).map(|entry| entry.cause.as_str())
    }
}

/// Whether a name has each of these parts, which are separated by spaces.
pub(crate) fn has_all(name: &str, parts: &str) -> bool {
    parts.split(' ').all(|part| name.contains(part))
}

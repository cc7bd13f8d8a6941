//! What a crate outside the workspace must repeat of it to share its compiled dependencies.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::{at, cargo};
use crate::run;

pub(super) struct Workspace {
    /// The crates that are packed for authors.
    pub(super) packed: Vec<String>,
    /// Lines of `[dependencies]`: each third-party crate, with all features that a member names.
    pub(super) third_parties: String,
    /// The `[profile.*]` sections, which are the end of the manifest.
    pub(super) profiles: String,
    pub(super) build_folder: PathBuf,
}

impl Workspace {
    pub(super) fn read(root: &Path) -> Result<Self, String> {
        let mut command = cargo(root, "metadata");
        command.args(["--format-version", "1", "--no-deps"]);
        let metadata: Value = serde_json::from_str(&run::capture(command)?)
            .map_err(|error| format!("cargo metadata: {error}"))?;
        let members = list(&metadata["packages"]);
        let packed = members.iter().filter(|member| member["publish"].is_null());
        let manifest = std::fs::read_to_string(root.join("Cargo.toml")).map_err(at(root))?;
        let profiles = manifest.find("[profile.").ok_or("Cargo.toml has no profiles")?;
        Ok(Self {
            packed: packed.map(|member| text(&member["name"]).into()).collect(),
            third_parties: third_parties(members),
            profiles: manifest[profiles..].into(),
            build_folder: text(&metadata["build_directory"]).into(),
        })
    }
}

fn third_parties(members: &[Value]) -> String {
    let mut all: BTreeMap<&str, (&str, bool, BTreeSet<&str>)> = BTreeMap::new();
    let dependencies = members.iter().flat_map(|member| list(&member["dependencies"]));
    for dependency in dependencies.filter(|dependency| dependency["path"].is_null()) {
        let (version, defaults, features) = all.entry(text(&dependency["name"])).or_default();
        *version = text(&dependency["req"]);
        *defaults |= dependency["uses_default_features"] == true;
        features.extend(list(&dependency["features"]).iter().map(text));
    }
    let lines = all.iter().map(|(name, (version, defaults, features))| {
        format!(
            "{name} = {{ version = {version:?}, default-features = {defaults}, \
             features = {:?} }}\n",
            Vec::from_iter(features)
        )
    });
    lines.collect()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

//! The licence notices of the crates in the program, which MIT, BSD and Apache-2.0 demand of a
//! binary. They are the files that each crate ships, also for the C code that it bundles.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde_json::Value;

use super::{at, files};
use crate::run;

const NAMES: [&str; 5] = ["LICENSE", "LICENCE", "COPYING", "COPYRIGHT", "NOTICE"];

/// Each distinct text once, under the crates that have it.
pub(super) fn of(root: &Path) -> Result<String, String> {
    let mut cargo = run::cargo_command();
    cargo.args(["metadata", "--format-version=1", "--locked", "--filter-platform=host-tuple"]);
    cargo.current_dir(root);
    let metadata: Value =
        serde_json::from_str(&run::capture(cargo)?).map_err(|it| it.to_string())?;
    let linked = linked(&metadata);
    let mut by_text: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for package in list(&metadata["packages"]) {
        if package["source"].is_null() || !linked.contains(text(&package["id"])) {
            continue;
        }
        let [name, version, licence] = ["name", "version", "license"].map(|it| text(&package[it]));
        // MPL-2.0 §3.2 demands that a binary says where the source is.
        let heading = format!("{name} {version} ({licence}) {}\n", text(&package["repository"]));
        for notice in notices(package)? {
            by_text.entry(notice).or_default().insert(heading.clone());
        }
    }
    let mut all = String::from("The program `rehome` contains the following software of others.\n");
    for (notice, crates) in by_text {
        all += &format!("\n{}\n{}\n{notice}\n", "=".repeat(79), String::from_iter(crates));
    }
    Ok(all)
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// The ids of the packages that `rehome` needs other than for tests and build scripts.
fn linked(metadata: &Value) -> BTreeSet<&str> {
    let own = list(&metadata["packages"]).filter(|it| it["name"] == "rehome");
    let mut open: Vec<&str> = own.map(|it| text(&it["id"])).collect();
    let mut found = BTreeSet::new();
    while let Some(id) = open.pop() {
        if found.insert(id) {
            let nodes = list(&metadata["resolve"]["nodes"]).filter(|node| node["id"] == id);
            let is_normal = |it: &&Value| list(&it["dep_kinds"]).any(|it| it["kind"].is_null());
            let needed = nodes.flat_map(|node| list(&node["deps"])).filter(is_normal);
            open.extend(needed.map(|it| text(&it["pkg"])));
        }
    }
    found
}

fn notices(package: &Value) -> Result<Vec<String>, String> {
    let mut all = Vec::new();
    for file in files(&Path::new(text(&package["manifest_path"])).with_file_name(""))? {
        let name = file.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
        if NAMES.iter().any(|it| name.starts_with(it)) && !name.ends_with(".RS") {
            let bytes = std::fs::read(&file).map_err(at(&file))?;
            all.push(String::from_utf8_lossy(&bytes).trim().into());
        }
    }
    if all.is_empty() {
        let authors: Vec<_> = list(&package["authors"]).map(text).collect();
        let source = text(&package["repository"]);
        all.push(format!("It ships no notice. Authors: {}. Source: {source}", authors.join(", ")));
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_notices_cover_linked_crates_and_bundled_code_but_no_crate_of_the_tests() {
        let all = super::of(concat!(env!("CARGO_MANIFEST_DIR"), "/../..").as_ref()).unwrap();
        for wanted in ["\nrustls ", "\ntokio ", "Tokio Contributors", "Microsoft Corporation"] {
            assert!(all.contains(wanted), "{wanted}");
        }
        assert!(!all.contains("\ntun-rs ") && !all.contains("\nrehome-call "));
    }
}

//! The files that travel with a deployment's file: those that it names by a relative path.

use std::path::{Component, Path};

use node_stores::directory::{Contents, Settings};
use serde_json::Value;

use crate::{About as _, Outcome};

/// One file fits into a message between hosts, and all of them into memory.
const FILE_BYTES_MAX: u64 = 8 << 20;
const ALL_BYTES_MAX: usize = 128 << 20;

/// Each key that names a file to read, or the folder of sounds, and its path.
pub(crate) fn named(file: &Value) -> Vec<(&str, &str)> {
    let mut found = Vec::new();
    for (section, value) in file.as_object().into_iter().flatten() {
        let has_tls = ["listener", "connections", "admin", "web"].contains(&section.as_str());
        walk(section, value, &mut |key, path| {
            let is_of_tls = has_tls && ["certificate", "key", "ca", "client_ca"].contains(&key);
            if is_of_tls || key.ends_with("_file") || section == "media" && key == "sounds" {
                found.push((key, path));
            }
        });
    }
    found
}

fn walk<'a>(key: &'a str, value: &'a Value, each: &mut dyn FnMut(&'a str, &'a str)) {
    match value {
        Value::String(text) => each(key, text),
        Value::Array(all) => all.iter().for_each(|value| walk(key, value, each)),
        Value::Object(all) => all.iter().for_each(|(key, value)| walk(key, value, each)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

pub(crate) fn check_path(path: &str) -> Outcome {
    let is_below = |part| matches!(part, Component::Normal(_) | Component::CurDir);
    let parts = || Path::new(path).components();
    if parts().all(is_below) && parts().any(|part| part != Component::CurDir) {
        return Ok(());
    }
    Err(format!("`{path}` is not below the folder of the file\n  remedy: move it there"))
}

/// Attaches a file below `folder`, or all files of a folder there.
pub(crate) fn attach(
    folder: &Path,
    path: &str,
    settings: &mut Settings,
    contents: &mut Contents,
) -> Outcome {
    let whole = folder.join(path);
    if whole.is_dir() {
        for entry in whole.read_dir().about(path)? {
            let inner = format!("{path}/{}", entry.about(path)?.file_name().display());
            attach(folder, &inner, settings, contents)?;
        }
        return Ok(());
    }
    let so_far: usize = contents.values().map(String::len).sum();
    if whole.metadata().about(path)?.len() > FILE_BYTES_MAX || so_far > ALL_BYTES_MAX {
        return Err(format!(
            "{path} is too much to send to the other hosts: a file may have 8 MiB, and all of them \
             96 MiB\n  remedy: copy it to each host, and name it by an absolute path"
        ));
    }
    settings.attach(path, &std::fs::read(whole).about(path)?, contents);
    Ok(())
}

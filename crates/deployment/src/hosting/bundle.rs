//! The files of an application's folder as one text, and back.

mod dotenv;

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};

use crate::{About as _, Outcome, attachments};

const BYTES_MAX: u64 = 32 << 20;
const FILES_MAX: usize = 20_000;
/// These folders fit only the machine that has made them. Hidden folders stay behind too.
const LEFT_OUT: [&str; 2] = ["__pycache__", "venv"];
/// The files that are taken for the program without their endings, the likeliest first.
const USUAL: [&str; 5] = ["app", "main", "__main__", "index", "server"];

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Bundle {
    files: BTreeMap<String, File>,
    bytes: u64,
}

#[derive(Serialize, Deserialize)]
struct File {
    is_executable: bool,
    base64: String,
}

impl Bundle {
    pub(crate) fn read(folder: &Path) -> Outcome<Self> {
        let top = folder.canonicalize().about(folder.display())?;
        if !top.is_dir() {
            let name = folder.display();
            return Err(format!("{name} is no folder\n  remedy: put it into one, and name that"));
        }
        let mut bundle = Self::default();
        bundle.add_folder(&top, "")?;
        Ok(bundle)
    }

    fn add_folder(&mut self, top: &Path, below: &str) -> Outcome {
        let folder = top.join(below);
        for entry in folder.read_dir().about(folder.display())? {
            let entry = entry.about(folder.display())?;
            let name = entry.file_name().into_string();
            let name = name.map_err(|name| format!("{below}{name:?} is no name in UTF-8"))?;
            let path = format!("{below}{name}");
            let is_left_out = name.starts_with('.') || LEFT_OUT.contains(&name.as_str());
            if is_left_out && !entry.path().is_file() {
                continue;
            }
            if entry.file_type().about(&path)?.is_dir() {
                self.add_folder(top, &format!("{path}/"))?;
            } else {
                self.add_file(top, path)?;
            }
        }
        Ok(())
    }

    fn add_file(&mut self, top: &Path, path: String) -> Outcome {
        // Root reads the folder, so a link could hand the application any secret of the host.
        let real = top.join(&path).canonicalize().about(&path)?;
        let found = real.metadata().about(&path)?;
        if !real.starts_with(top) || !found.is_file() {
            return Err(format!(
                "{path} is no plain file of this folder\n  remedy: put a copy in place of a link; \
                 npm does so with --install-links"
            ));
        }
        self.bytes += found.len();
        if self.bytes > BYTES_MAX || self.files.len() >= FILES_MAX {
            return Err(format!(
                "with {path}, the folder has more than {} MiB or {FILES_MAX} files\n  remedy: \
                 install large libraries at each host",
                BYTES_MAX >> 20
            ));
        }
        let mut content = fs::read(&real).about(&path)?;
        if path == ".env" {
            let text = connector::text_file::text(&content).about(&path)?;
            content = dotenv::for_systemd(&text).about(&path)?.into_bytes();
        }
        let base64 = BASE64_STANDARD.encode(content);
        let is_executable = found.permissions().mode() & 0o111 != 0;
        self.files.insert(path, File { is_executable, base64 });
        Ok(())
    }

    pub(crate) fn write(&self, folder: &Path) -> Outcome {
        fs::create_dir_all(folder).about(folder.display())?;
        for (path, file) in &self.files {
            attachments::check_path(path)?;
            let whole = folder.join(path);
            fs::create_dir_all(whole.parent().unwrap_or(folder)).about(path)?;
            fs::write(&whole, BASE64_STANDARD.decode(&file.base64).about(path)?).about(path)?;
            let mode = if file.is_executable { 0o755 } else { 0o644 };
            fs::set_permissions(&whole, Permissions::from_mode(mode)).about(path)?;
        }
        Ok(())
    }

    /// The command that `words` stand for, as under `rehome dev`. Without words, the program is
    /// the only script at the top, or one with a usual name.
    pub(crate) fn command(&self, words: &[String]) -> Outcome<Vec<String>> {
        let mut command = if words.is_empty() { vec![self.main_file()?] } else { words.to_vec() };
        if let Some(interpreter) = interpreter_of(&command[0]) {
            command.insert(0, interpreter.into());
        } else if self.files.contains_key(&command[0]) {
            command[0].insert_str(0, "./");
        }
        Ok(command)
    }

    fn main_file(&self) -> Outcome<String> {
        let is_script = |path: &&String| !path.contains('/') && interpreter_of(path).is_some();
        let scripts: Vec<&String> = self.files.keys().filter(is_script).collect();
        if let [only] = scripts[..] {
            return Ok(only.clone());
        }
        for usual in USUAL {
            let is_it = |path: &str| path.rsplit_once('.').is_some_and(|(stem, _)| stem == usual);
            if let Some(path) = scripts.iter().find(|path| is_it(path)) {
                return Ok((*path).clone());
            }
        }
        Err("it is not clear which file is the program\n  remedy: name it, as in `rehome deploy \
             FOLDER -- python3 shop.py`"
            .into())
    }
}

fn interpreter_of(file: &str) -> Option<&'static str> {
    match Path::new(file).extension()?.to_str()? {
        "py" => Some("python3"),
        "js" | "mjs" | "cjs" | "ts" => Some("node"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use test_support::scratch::Scratch;

    use super::*;

    #[test]
    fn a_folder_arrives_without_what_is_local_and_no_link_leads_out_of_it() {
        let scratch = Scratch::new("bundle");
        let [from, to] = ["from", "to"].map(|name| scratch.path().join(name));
        for folder in [".git", "lib/__pycache__"] {
            fs::create_dir_all(from.join(folder)).unwrap();
        }
        fs::write(from.join(".env"), "\u{feff}A=1\r\nexport B=2").unwrap();
        for file in [".git/HEAD", "lib/ä b.py", "lib/__pycache__/a", "shop.py"] {
            fs::write(from.join(file), [0, 255]).unwrap();
        }
        let bundle = Bundle::read(&from).unwrap();
        assert_eq!(Vec::from_iter(bundle.files.keys()), [".env", "lib/ä b.py", "shop.py"]);
        assert_eq!(bundle.command(&[]).unwrap(), ["python3", "shop.py"]);
        bundle.write(&to).unwrap();
        assert_eq!(fs::read_to_string(to.join(".env")).unwrap(), "A=1\nB=2\n");
        assert_eq!(fs::read(to.join("lib/ä b.py")).unwrap(), [0, 255]);

        fs::write(from.join("page.js"), "").unwrap();
        assert!(Bundle::read(&from).unwrap().command(&[]).is_err());
        std::os::unix::fs::symlink(scratch.write("outside", ""), from.join("link")).unwrap();
        assert!(Bundle::read(&from).err().unwrap().contains("link is no plain file"));
    }
}

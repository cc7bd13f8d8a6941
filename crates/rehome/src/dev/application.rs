//! The author's command: it is started, and started again when a source file changes.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command};
use std::time::SystemTime;

use super::layout::Layout;
use super::{LOOK_EVERY, installed, lacks, print};
use crate::process_group::{self, quoted};

const SOURCES: [&str; 14] =
    ["py", "js", "mjs", "cjs", "ts", "mts", "go", "rs", "rb", "php", "java", "kt", "cs", "exs"];
/// A build may write there, which must not start the next build.
const PASSED_OVER: [&str; 6] = ["node_modules", "target", "build", "dist", "venv", "__pycache__"];
/// Entries of folders that one look reads.
const ENTRIES_MAX: usize = 2_000;

/// The line for the shell, or what it lacks.
pub(super) fn command_line(words: &[String]) -> Result<String, String> {
    let (first, line) = (&words[0], Vec::from_iter(words.iter().map(|it| quoted(it))).join(" "));
    let file = Path::new(first);
    let (runner, package) = match file.extension().and_then(|it| it.to_str()) {
        _ if words.len() == 1 && first.contains(' ') && !file.exists() => return Ok(first.clone()),
        Some("py") => ("python3", "python3"),
        Some("js" | "mjs" | "cjs" | "ts") => ("node", "nodejs"),
        _ if first.contains('/') && file.exists() || installed(first).is_some() => return Ok(line),
        _ => return Err(format!("`{first}` is no program here, and no Python or JavaScript file")),
    };
    let source = std::fs::read(file).map_err(|error| format!("{first}: {error}"))?;
    installed(runner).ok_or_else(|| lacks(runner, package))?;
    let imports = |what| String::from_utf8_lossy(&source).contains(what);
    if runner == "python3" && (imports("from rehome") || imports("import rehome")) {
        // The package may lie beside the file, as it does in a folder for `rehome deploy`.
        let mut python = Command::new(runner);
        python
            .args(["-c", "import sys; sys.path[0] = sys.argv[1]; from rehome import Application"]);
        let tried = python.arg(file.parent().unwrap_or(file)).output();
        if !tried.is_ok_and(|it| it.status.success()) {
            return Err(
                "the Python package is not installed: pip install CHECKOUT/sdk/python".into()
            );
        }
    }
    Ok(format!("{runner} {line}"))
}

pub(super) struct Application {
    command: Command,
    child: Option<Child>,
    address: SocketAddr,
    /// The files that the command names, wherever they are.
    named: Vec<PathBuf>,
    sources: BTreeMap<PathBuf, SystemTime>,
}

impl Application {
    pub(super) fn start(
        line: &str,
        words: &[String],
        layout: &Layout,
        token: &str,
    ) -> Result<Self, String> {
        let mut command = process_group::command(line);
        command.env_remove("REHOME_APPLICATION_SECRET").envs([
            ("PORT", layout.application.port().to_string()),
            ("SIP_DOMAIN", layout.sip.ip().to_string()),
            ("REHOME_ADMIN", format!("http://{}", layout.admin)),
            ("REHOME_TOKEN", token.into()),
            ("BOT_URLS", std::env::var("BOT_URLS").unwrap_or(format!("ws://{}/", layout.bot))),
            ("REHOME_APPLICATION", "app".into()),
            ("PYTHONUNBUFFERED", "1".into()),
        ]);
        let named: Vec<_> = words.iter().map(PathBuf::from).filter(|it| is_source(it)).collect();
        let (sources, address) = (sources(&named), layout.application);
        let mut application = Self { command, child: None, address, named, sources };
        application.restart().map(|()| application)
    }

    fn restart(&mut self) -> Result<(), String> {
        if let Some(mut child) = self.child.take() {
            // Waiting closes its standard input. Its workers may hold the port a moment longer.
            drop(child.wait());
            for _ in (0..50).take_while(|_| TcpStream::connect(self.address).is_ok()) {
                std::thread::sleep(LOOK_EVERY / 10);
            }
        }
        self.child = Some(self.command.spawn().map_err(|error| format!("`sh`: {error}"))?);
        Ok(())
    }

    pub(super) fn follow_changes(&mut self) -> Result<(), String> {
        let before = std::mem::replace(&mut self.sources, sources(&self.named));
        if let Some((file, _)) = self.sources.iter().find(|(it, at)| before.get(*it) != Some(at)) {
            print::notice(&format!("{} has changed: the application starts again", file.display()));
            return self.restart();
        }
        if let Some(status) = self.child.as_mut().and_then(|child| child.try_wait().ok()?) {
            print::notice(&format!(
                "the application has ended ({status}): calls wait until you save a file"
            ));
            self.child = None;
        }
        Ok(())
    }
}

fn is_source(file: &Path) -> bool {
    file.extension().is_some_and(|its| SOURCES.iter().any(|known| its == *known))
}

/// When each source file below the current folder was changed. The nearest ones are read first.
fn sources(named: &[PathBuf]) -> BTreeMap<PathBuf, SystemTime> {
    let (mut files, mut left) = (named.to_vec(), ENTRIES_MAX);
    let mut folders = std::collections::VecDeque::from([PathBuf::from(".")]);
    while let Some(folder) = folders.pop_front().filter(|_| left > 0) {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten().take(left) {
            left -= 1;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || PASSED_OVER.contains(&name.as_str()) {
                continue;
            } else if entry.file_type().is_ok_and(|it| it.is_dir()) {
                folders.push_back(entry.path());
            } else if is_source(name.as_ref()) {
                files.push(entry.path());
            }
        }
    }
    files
        .into_iter()
        .filter_map(|it| it.metadata().ok()?.modified().ok().map(|at| (it, at)))
        .collect()
}

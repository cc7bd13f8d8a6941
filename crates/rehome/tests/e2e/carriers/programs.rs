//! Runs third-party programs beside a test, and extracts the code blocks that they are run with
//! from a page of the documentation.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use crate::harness::kamailio::logged;
use crate::harness::stage::Stage;

/// It is killed with its children when this is dropped.
pub(super) struct Running {
    child: Child,
    log: PathBuf,
}

impl Running {
    pub(super) fn start(stage: &Stage, name: &str, command: &mut Command) -> Self {
        let log = stage.path(&format!("{name}.log"));
        let file = File::create(&log).expect("the test's folder is writable");
        let child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(file).spawn();
        Self { child: child.expect("`xtask test` installs it"), log }
    }

    pub(super) fn kamailio(stage: &Stage, name: &str, file: &Path, more: &[&str]) -> Self {
        let mut command = Command::new("kamailio");
        command.args(["-DD", "-E", "--atexit=no"]).args(more).arg("-f").arg(file);
        Self::start(
            stage,
            name,
            command.arg("-Y").arg(stage.folder()).arg("-w").arg(stage.folder()),
        )
    }

    /// The rest of each line that Kamailio's script has logged with this label.
    pub(super) fn told(&self, label: &str) -> Vec<String> {
        logged(&self.log, label)
    }
}

impl Drop for Running {
    /// Kamailio with Diameter takes a minute to end by itself. It is stopped first, so that it
    /// starts no child after they are listed.
    fn drop(&mut self) {
        let id = self.child.id().to_string();
        let _stopped = Command::new("kill").args(["-STOP", &id]).status();
        let is_its = |process: &String| {
            let status = std::fs::read_to_string(format!("/proc/{process}/status"));
            status.is_ok_and(|status| status.contains(&format!("\nPPid:\t{id}\n")))
        };
        let all = std::fs::read_dir("/proc").into_iter().flatten().flatten();
        let children = all.filter_map(|it| it.file_name().into_string().ok()).filter(is_its);
        let _killed = Command::new("kill").arg("-KILL").args(children).arg(&id).status();
        let _ended = self.child.wait();
    }
}

/// The first block of a page that is in this language.
pub(super) fn block<'a>(page: &'a str, language: &str) -> &'a str {
    let (_, rest) = page.split_once(&format!("```{language}\n")).expect("the page has the block");
    rest.split_once("```").expect("a block ends").0
}

//! A program in Python or JavaScript as a child process, with what it prints in a log.

use std::fs::File;
use std::io::Write as _;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use crate::harness::stage::Stage;
use crate::harness::{try_wait_for, wait_for};

/// Enough for an interpreter or a browser to start on a very busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(120);

/// A path under `sdk/`.
pub(crate) fn sdk(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../sdk").join(path)
}

/// Runs a file with the Python package of the checkout.
pub(crate) fn python(file: &Path) -> Command {
    let mut command = Command::new("python3");
    let whole_lines = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/e2e/sdk/whole_lines");
    let path = std::env::join_paths([sdk("python/src"), whole_lines]).expect("paths without `:`");
    command.arg("-u").arg(file).env("PYTHONPATH", path);
    command
}

/// Runs one of the examples in Python.
pub(crate) fn example(name: &str) -> Command {
    python(&sdk("python/examples").join(name))
}

/// Runs a file of the TypeScript package's folder.
pub(crate) fn node(file: &str) -> Command {
    let has_tools = sdk("typescript/node_modules").is_dir();
    assert!(has_tools, "no tools for TypeScript: run `cargo xtask test --only install`");
    let mut command = Command::new("node");
    command.arg(sdk("typescript").join(file));
    command
}

/// One process, which is ended when this is dropped.
pub(crate) struct Script {
    child: Child,
    log: PathBuf,
}

impl Script {
    pub(crate) fn start(stage: &Stage, name: &str, command: &mut Command) -> Self {
        let log = stage.path(&format!("{name}.log"));
        let open = || File::options().create(true).append(true).open(&log).expect("it is writable");
        command.current_dir(stage.folder()).stdin(Stdio::piped()).stdout(open()).stderr(open());
        Self { child: command.spawn().expect("the interpreter is installed"), log }
    }

    /// Starts a server, and returns when it listens at `at`.
    pub(crate) fn serve(stage: &Stage, name: &str, command: &mut Command, at: SocketAddr) -> Self {
        let mut script = Self::start(stage, name, command.env("PORT", at.port().to_string()));
        wait_for(name, PATIENCE, || {
            assert!(script.runs(), "{name} has ended");
            TcpStream::connect(at).ok()
        });
        script
    }

    /// How often it has printed this.
    pub(crate) fn count(&self, text: &str) -> usize {
        let log = std::fs::read(&self.log).expect("it was made at the start");
        String::from_utf8_lossy(&log).matches(text).count()
    }

    /// Whether it has printed this; fails when it has ended without that.
    pub(crate) fn has_said(&mut self, text: &str) -> bool {
        let (runs, has_said) = (self.runs(), self.count(text) > 0);
        assert!(runs || has_said, "{} ends without `{text}`", self.log.display());
        has_said
    }

    pub(crate) fn press_enter(&mut self) {
        writeln!(self.child.stdin.as_mut().expect("it is piped")).expect("it reads its input");
    }

    /// SIGKILL.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("it is our child");
        self.child.wait().expect("it is our child");
    }

    fn runs(&mut self) -> bool {
        self.child.try_wait().expect("it is our child").is_none()
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        if self.runs() {
            // SIGTERM first, so that it ends the node or the browser that it has started.
            let _sent = Command::new("kill").arg(self.child.id().to_string()).status();
            try_wait_for(Duration::from_secs(20), || (!self.runs()).then_some(()));
            self.kill();
        }
    }
}

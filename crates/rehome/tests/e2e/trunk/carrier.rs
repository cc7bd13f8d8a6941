//! Kamailio as the carrier of a trunk. Its log tells what it has accepted.

use std::fs::File;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use crate::harness::stage::Stage;

pub(super) const PASSWORD: &str = "open-sesame-4711";

pub(super) struct Carrier {
    log: PathBuf,
    child: Child,
    /// Where Rehome speaks with it.
    pub(super) outer: SocketAddr,
    /// Where calls from the telephone network come in.
    pub(super) inner: SocketAddr,
    /// Where calls to that network go.
    pub(super) callee: SocketAddr,
}

impl Carrier {
    /// It needs the certificate for `localhost` in the folder of the test.
    pub(super) fn start(stage: &Stage, transport: &str) -> Self {
        let folder = stage.folder().to_str().expect("a plain path");
        let [outer, inner, callee] = [(); 3].map(|()| stage.address());
        let text = include_str!("carrier.cfg")
            .replace("TRANSPORT", transport)
            .replace("PASSWORD", PASSWORD)
            .replace("OUTER", &outer.to_string())
            .replace("INNER", &inner.to_string())
            .replace("CALLEE", &callee.to_string())
            .replace("FOLDER", folder);
        let log = File::create(stage.path("carrier.log")).expect("the test's folder is writable");
        let child = Command::new("kamailio")
            .arg("-f")
            .arg(stage.write("carrier.cfg", &text))
            .args(["-DD", "-E", "--atexit=no", "-Y", folder, "-w", folder])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()
            .expect("`xtask test` installs it");
        Self { log: stage.path("carrier.log"), child, outer, inner, callee }
    }

    /// What follows this word in the lines of its log.
    pub(super) fn told(&self, word: &str) -> Vec<String> {
        let log = std::fs::read(&self.log).unwrap_or_default();
        let (log, word) = (String::from_utf8_lossy(&log), format!("<script>: {word}: "));
        log.lines().filter_map(|line| Some(line.split_once(&word)?.1.to_owned())).collect()
    }
}

impl Drop for Carrier {
    fn drop(&mut self) {
        // Its other processes end with the first one, if that is asked to end.
        let _asked = Command::new("kill").arg(self.child.id().to_string()).status();
        let _ended = self.child.wait();
    }
}

//! The files of the Janus that `rehome dev` starts for conferences. It loads only the AudioBridge
//! and the WebSocket, and takes orders only on loopback.

use std::io;
use std::path::Path;

use super::layout::{FOLDER, Layout};

const MODULES: [&str; 2] = ["plugins/libjanus_audiobridge.so", "transports/libjanus_websockets.so"];

/// Writes the files, and returns the options of the program.
pub(super) fn prepare(program: &Path, layout: &Layout) -> io::Result<String> {
    let program = program.canonicalize()?;
    let prefix = program.ancestors().nth(2).unwrap_or(Path::new("/usr"));
    let of_debian = format!("lib/{}-linux-gnu", std::env::consts::ARCH);
    let installed = [of_debian.as_str(), "lib64", "lib"]
        .into_iter()
        .map(|libraries| prefix.join(libraries).join("janus"))
        .find(|folder| MODULES.iter().all(|module| folder.join(module).is_file()))
        .ok_or_else(|| io::Error::other("Janus lacks its AudioBridge or its WebSocket"))?;
    let folder = format!("{FOLDER}/janus");
    if Path::new(&folder).exists() {
        std::fs::remove_dir_all(&folder)?;
    }
    for kind in ["plugins", "transports"] {
        std::fs::create_dir_all(format!("{folder}/{kind}"))?;
    }
    for module in MODULES {
        std::os::unix::fs::symlink(installed.join(module), format!("{folder}/{module}"))?;
    }
    let general = format!(
        "plugins_folder = \"{folder}/plugins\"; transports_folder = \"{folder}/transports\"; \
         loggers_folder = {folder:?}; interface = \"127.0.0.1\"; api_secret = {:?}",
        layout.password
    );
    let listener = format!("ws = true; ws_ip = \"127.0.0.1\"; ws_port = {}", layout.mixer.port());
    for (file, keys) in [
        ("janus", general.as_str()),
        ("janus.transport.websockets", listener.as_str()),
        ("janus.plugin.audiobridge", "local_ip = \"127.0.0.1\""),
    ] {
        std::fs::write(format!("{folder}/{file}.jcfg"), format!("general: {{ {keys} }}\n"))?;
    }
    Ok(format!("--configs-folder={folder} --disable-colors >{FOLDER}/janus.log 2>&1"))
}

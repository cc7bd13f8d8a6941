//! `rehome dev`: runs an author's application with all that a call needs.
//!
//! ```text
//! browser ── SIP over WebSocket ──► node ── steps ──► `web`, which prints them ──► application
//!    └────── WebRTC ──► rtpengine ◄──┘
//! ```

mod application;
mod echo;
mod layout;
mod mixer;
mod print;
mod web;

use std::fs::File;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::process_group::{self, quoted};
use application::Application;
use layout::{FOLDER, Layout};

pub(crate) const EXAMPLES: &str = "Examples:\n  rehome dev app.py\n  rehome dev npx tsx app.ts\n  \
    rehome dev --ip 192.168.1.10 --add trunk.toml app.py\n\n\
    The command gets PORT, SIP_DOMAIN, REHOME_ADMIN and REHOME_TOKEN, and BOT_URLS unless \
    that is set.";
const LOOK_EVERY: Duration = Duration::from_millis(200);
const START_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The address for SIP and RTP, if other machines are to call.
    #[arg(long, default_value = "127.0.0.1")]
    ip: Ipv4Addr,
    /// A TOML file with further keys, such as services or a trunk. The application is `app`.
    #[arg(long, value_name = "FILE")]
    add: Option<PathBuf>,
    /// A Python or JavaScript file, or any command that serves steps at the port in PORT.
    #[arg(required = true, trailing_var_arg = true)]
    command: Vec<String>,
}

pub(crate) fn run(arguments: &Arguments) -> Result<(), String> {
    let relay = installed("rtpengine").ok_or_else(|| lacks("rtpengine", "rtpengine-daemon"));
    let (relay, line) = match (relay, application::command_line(&arguments.command)) {
        (Ok(relay), Ok(line)) => (relay, line),
        (relay, line) => {
            return Err(Vec::from_iter(relay.err().into_iter().chain(line.err())).join("\n"));
        }
    };
    let (layout, [page, bot]) = Layout::new(arguments.ip)?;
    let (layout, config) = (Arc::new(layout), format!("{FOLDER}/node.toml"));
    let mut mixer = start_mixer(&layout)
        .inspect_err(|why| print::notice(&format!("`join` needs a mixer, and {why}")))
        .ok();
    layout.write(&config, arguments.add.as_deref(), mixer.is_some())?;
    web::start(page, layout.clone()).map_err(|error| format!("the page is not served: {error}"))?;
    echo::start(bot);
    let log = File::create(format!("{FOLDER}/rtpengine.log")).map_err(|error| error.to_string())?;
    let mut relay = start(&relay, &layout.relay_options(), log.into(), layout.relay)?;
    let own = std::env::current_exe().map_err(|error| error.to_string())?;
    let mut node = start(&own, &format!("serve --config {config}"), Stdio::piped(), layout.admin)?;
    let client = cli::Client::new(&layout.admin.to_string(), None);
    let token = client.and_then(|client| client.token()).map_err(|error| error.to_string())?;
    let mut application = Application::start(&line, &arguments.command, &layout, &token)?;
    print::welcome(&layout);
    loop {
        std::thread::sleep(LOOK_EVERY);
        application.follow_changes()?;
        let janus = mixer.as_mut().map(|child| ("janus", child));
        for (name, child) in
            [("rtpengine", &mut relay), ("node", &mut node)].into_iter().chain(janus)
        {
            if let Ok(Some(status)) = child.try_wait() {
                return Err(format!("{name} has ended ({status}): see {FOLDER}/{name}.log"));
            }
        }
    }
}

fn start_mixer(layout: &Layout) -> Result<Child, String> {
    let program = installed("janus").ok_or_else(|| lacks("Janus", "janus"))?;
    let options = mixer::prepare(&program, layout).map_err(|error| error.to_string())?;
    start(&program, &options, Stdio::null(), layout.mixer)
}

fn start(program: &Path, options: &str, log: Stdio, at: SocketAddr) -> Result<Child, String> {
    let line = format!("exec {} {options}", quoted(&program.to_string_lossy()));
    let child = process_group::command(&line).env("NO_COLOR", "1").stderr(log).spawn();
    let (mut child, began) = (child.map_err(|error| error.to_string())?, Instant::now());
    let printer = child.stderr.take().map(|log| std::thread::spawn(|| print::log_of_node(log)));
    while TcpStream::connect(at).is_err() {
        if !matches!(child.try_wait(), Ok(None)) || began.elapsed() > START_WITHIN {
            drop((child.wait(), printer.map(std::thread::JoinHandle::join)));
            return Err(format!("{} does not start: its log is in {FOLDER}", program.display()));
        }
        std::thread::sleep(LOOK_EVERY / 10);
    }
    Ok(child)
}

fn installed(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}

fn lacks(program: &str, package: &str) -> String {
    format!("{program} is not installed; on Debian: sudo apt-get install {package}")
}

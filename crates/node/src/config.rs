//! The configuration: one typed TOML file, checked before anything starts.
//!
//! There are three parts: the grammar and the types (`file`), what the values mean together
//! (`check`), and how a mistake is reported (`mistake`): with file, line, what is wrong and what to
//! do. Only the file itself and the files of secrets and certificates are read, and no address is
//! bound. Host names are looked up only by [`examine`], for `rehome check`, because a start must
//! not wait for the DNS.

pub mod admission;
pub mod applications;
pub mod capture;
pub mod check;
pub mod database;
pub mod file;
pub mod listeners;
pub mod media;
pub mod menu;
pub mod mistake;
pub mod next_hops;
pub mod notifier;
mod prompts;
pub mod queue;
pub mod registrar;
mod resolve;
pub mod ring;
pub mod services;
pub mod spill;
pub mod storage;
pub mod tap;
pub mod tls;
pub mod trunk;
pub mod users;
pub mod voicemail;
pub mod witness;

use std::cell::Cell;
use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::mpsc;
use std::time::Duration;

use applications::Compiled;
pub use check::Warning;
pub use file::{Config, Role};
pub use mistake::Mistake;

/// Bytes of a configuration file; a larger one is refused unread.
const FILE_BYTES_MAX: u64 = 1024 * 1024;

/// A name that is not found within this is left out of [`examine`], and so are all after it.
const LOOK_UP_MAX: Duration = Duration::from_secs(3);

/// What a configuration comes to, and what an operator should know of it; or its mistakes.
pub type Checked = Result<(Config, Vec<Warning>), Vec<Mistake>>;

/// Reads and checks a configuration file. `role` overrides the one in the file.
pub fn load(path: &Path, role: Option<Role>, compiled: &Compiled) -> Checked {
    let (name, text) = read(path)?;
    let (mut config, warnings) = parse_with(&name, &text, role, compiled)?;
    if let Some(users) = &mut config.users {
        users.configuration = path.is_file().then(|| path.into());
    }
    Ok((config, warnings))
}

/// The same for a person who asks: names are looked up, too, and a node whose calls would come back
/// to it is a mistake.
pub fn examine(path: &Path, role: Option<Role>, compiled: &Compiled) -> Checked {
    let (name, text) = read(path)?;
    examine_text(&name, &text, role, compiled, &look_up())
}

fn examine_text(
    name: &str,
    text: &str,
    role: Option<Role>,
    compiled: &Compiled,
    look_up: &dyn Fn(&str, u16) -> Vec<SocketAddr>,
) -> Checked {
    let (config, warnings) = parse_with(name, text, role, compiled)?;
    users::check::examine(&config)?;
    let lines = mistake::Lines::new(name, text);
    let mut findings = check::Findings::new(&lines);
    for own in next_hops::itself(&config, look_up) {
        findings.mistake(&own.path(), own.what.clone(), own.remedy);
    }
    media::examine(&config, &mut findings);
    tap::examine(&config, look_up, &mut findings);
    findings.into_result().map(|more| (config, [warnings, more].concat()))
}

/// Asks the system for the addresses of hosts, as long as it answers.
fn look_up() -> impl Fn(&str, u16) -> Vec<SocketAddr> {
    let is_silent = Cell::new(false);
    move |host, port| {
        let literal = next_hops::literal(host, port);
        if !literal.is_empty() || is_silent.get() {
            return literal;
        }
        let (found, wait) = mpsc::channel();
        let host = host.to_owned();
        std::thread::spawn(move || {
            let addresses = (host.as_str(), port).to_socket_addrs();
            // Whoever asked may have given up.
            drop(found.send(addresses.map(Iterator::collect).unwrap_or_default()));
        });
        wait.recv_timeout(LOOK_UP_MAX).unwrap_or_else(|_| {
            is_silent.set(true);
            Vec::new()
        })
    }
}

/// The name of a file in messages, and its text.
fn read(path: &Path) -> Result<(String, String), Vec<Mistake>> {
    let name = path.display().to_string();
    let alone = |text: String, remedy: &str| vec![Mistake::of_file(&name, text, remedy)];
    let size = std::fs::metadata(path).map(|meta| meta.len()).unwrap_or(0);
    if size > FILE_BYTES_MAX {
        return Err(alone(format!("the file has {size} bytes"), "a configuration is under 1 MiB"));
    }
    let text = std::fs::read_to_string(path).map_err(|error| {
        alone(format!("cannot read the file: {error}"), "name an existing file with --config")
    })?;
    Ok((name, text))
}

/// Checks the text of a configuration file that is called `name` in messages.
pub fn parse(name: &str, text: &str, role: Option<Role>) -> Checked {
    parse_with(name, text, role, &Compiled::default())
}

/// The same for a program that was built with applications.
fn parse_with(name: &str, text: &str, role: Option<Role>, compiled: &Compiled) -> Checked {
    let mut config: Config =
        toml::from_str(text).map_err(|error| vec![Mistake::of_toml(name, text, &error)])?;
    if let Some(role) = role {
        config.role = role;
    }
    if !config.user.is_empty() {
        config.users.get_or_insert_default();
    }
    let lines = mistake::Lines::new(name, text);
    let mut findings = check::Findings::new(&lines);
    resolve::secret(&mut config, &mut findings);
    resolve::password(&mut config, &mut findings);
    resolve::database_password(&mut config, &mut findings);
    resolve::queue_secrets(&mut config, &mut findings);
    services::check(&mut config, &mut findings);
    storage::check(&mut config, &mut findings);
    config.application_names = applications::names(&config, compiled);
    config.installed = applications::install(&config, compiled, &mut findings);
    registrar::complete(&mut config);
    config.packages = notifier::install(&config, compiled, &mut findings);
    config.menus = menu::install(&config, &mut findings);
    check::check(&config, &mut findings);
    capture::check(&config, &mut findings);
    tap::check(&config, &mut findings);
    listeners::check::check(&config, &mut findings);
    tls::check(&config, &mut findings);
    admission::check(&config, &mut findings);
    trunk::install(&mut config, &mut findings);
    findings.into_result().map(|warnings| (config, warnings))
}

#[cfg(test)]
mod tests;

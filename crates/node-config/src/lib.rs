//! The configuration: one typed TOML file, checked before anything starts.
//!
//! ```text
//! source ─► reading ─► File ─► sections, check ─► Config ─► cores
//! (text)               (keys)  (on `Resolved`)    (sound)   (settings of engine, replica, ...)
//! ```
//!
//! A [`Mistake`] has file, line, what is wrong and what to do. Only the file itself and the files
//! of secrets and certificates are read, and no address is bound. Host names are looked up only by
//! [`examine`], for `rehome check`, because a start must not wait for the DNS.

pub mod check;
mod checked;
pub mod cores;
#[cfg(feature = "faults")]
pub mod faults;
pub mod file;
pub mod fixtures;
#[cfg(test)]
mod foreign;
pub mod live;
pub mod mistake;
pub mod offices;
mod reading;
mod resolved;
pub mod secrets;
pub mod sections;
pub mod site_file;
pub mod source;
mod time_zone;

use std::net::{SocketAddr, ToSocketAddrs};
use std::path::Path;
use std::sync::{Mutex, PoisonError, mpsc};
use std::time::{Duration, Instant};

pub use check::Warning;
pub use checked::Config;
pub use file::Role;
pub use mistake::Mistake;
pub use resolved::Resolved;
use sections::applications::Compiled;
pub use sections::office::Office;
use source::Source;

/// A name that is not found within this is left out of [`examine`].
const LOOK_UP_MAX: Duration = Duration::from_secs(3);
/// No name is looked up for so long after a look-up has timed out. One change of a file is examined
/// several times, and the admin client would give up if each examination waited.
const SILENT_FOR: Duration = Duration::from_secs(30);

/// What a configuration comes to, and what an operator should know of it; or its mistakes.
pub type Checked = Result<(Config, Vec<Warning>), Vec<Mistake>>;

/// Reads and checks a configuration for a command that keeps its users. Of a site file, that is the
/// part of its first engine, and the file itself has the `[[user]]` entries.
pub fn load(path: &Path, role: Option<Role>, compiled: &Compiled) -> Checked {
    let source = Source::open(path, None, role, compiled).map_err(|mistake| vec![mistake])?;
    if source.names().is_empty() {
        return load_source(source);
    }
    let site_file::Outline { processes, mistakes } = source.outline();
    let engine = processes.iter().find(|it| it.config.role.has_engine()).or(processes.first());
    let Some(engine) = engine.filter(|_| mistakes.is_empty()) else { return Err(mistakes) };
    let (mut config, warnings) = parse_source(source.of_process(Some(&engine.name)))?;
    config.0.users.iter_mut().for_each(|users| users.configuration = Some(path.into()));
    Ok((config, warnings))
}

/// Checks what a process starts with: its own file, or what `rehome apply` has sent in its place.
pub fn load_source(own: Source) -> Checked {
    let source = source::applied::Applied::or_own(own).map_err(|mistake| vec![mistake])?;
    let (mut config, mut warnings) = parse_source(source)?;
    if config.source.is_applied() {
        warnings.insert(0, replaced_by(&config.source));
    }
    let is_file = config.source.path.is_file();
    watch_users(&mut config, is_file);
    Ok((config, warnings))
}

fn replaced_by(applied: &Source) -> Warning {
    let (own, copy) = (applied.own.display(), applied.path.display());
    let what = format!("`rehome apply` has left {copy}, which counts until {own} is changed");
    Warning { line: 0, what, remedy: None }
}

/// The `[[user]]` entries of a site file are not watched: they change at all processes or at none.
fn watch_users(Config(config): &mut Config, is_file: bool) {
    let Source { path, process, .. } = &config.source;
    if let Some(users) = &mut config.file.users {
        users.configuration = (is_file && process.is_none()).then(|| path.clone());
    }
}

fn parse_source(source: Source) -> Checked {
    let Source { text, role, compiled, .. } = &source;
    let (config, warnings) =
        parse_part(&source.name(), &text.0, source.process(), *role, compiled)?;
    Ok((Config(Resolved { source, ..config.0 }), warnings))
}

/// Checks a file for a person who asks: names are looked up, too, and a node whose calls would come
/// back to it is a mistake.
pub fn examine(path: &Path, role: Option<Role>, compiled: &Compiled) -> Checked {
    examine_source(Source::open(path, None, role, compiled).map_err(|mistake| vec![mistake])?)
}

/// The same for a file that has been read.
pub fn examine_source(source: Source) -> Checked {
    let file = source.name();
    let (config, warnings) = examine_leniently(source)?;
    let mistake = |Warning { line, what, remedy }| {
        Some(Mistake { file: file.clone(), line, what, remedy: remedy?.into() })
    };
    let mistakes: Vec<_> = warnings.iter().cloned().filter_map(mistake).collect();
    if mistakes.is_empty() { Ok((config, warnings)) } else { Err(mistakes) }
}

fn examine_leniently(source: Source) -> Checked {
    let (name, own) = (source.name(), source.clone());
    let (config, mut warnings) = examined(parse_source(source)?, &own.lines(&name), &look_up)?;
    let in_force = Some(own).filter(|own| !own.is_applied()).map(source::applied::Applied::or_own);
    warnings.extend(
        in_force.and_then(Result::ok).filter(Source::is_applied).map(|it| replaced_by(&it)),
    );
    Ok((config, warnings))
}

/// The same for a file that a running process is about to take.
pub fn examine_running(source: Source) -> Checked {
    let (mut config, warnings) = examine_leniently(source)?;
    watch_users(&mut config, true);
    Ok((config, warnings))
}

#[cfg(test)]
fn examine_text(
    name: &str,
    text: &str,
    role: Option<Role>,
    compiled: &Compiled,
    look_up: &dyn Fn(&str, u16) -> Vec<SocketAddr>,
) -> Checked {
    examined(parse_with(name, text, role, compiled)?, &mistake::Lines::new(name, text), look_up)
}

fn examined(
    (config, warnings): (Config, Vec<Warning>),
    lines: &mistake::Lines<'_>,
    look_up: &dyn Fn(&str, u16) -> Vec<SocketAddr>,
) -> Checked {
    sections::users::check::examine(&config)?;
    let mut findings = check::Findings::new(lines);
    for own in sections::next_hops::itself(&config.office(), look_up) {
        findings.mistake(&own.path(), own.what.clone(), own.remedy);
    }
    sections::emergency::examine(&config, &mut findings);
    sections::media::examine(&config, &mut findings);
    sections::tap::examine(&config, look_up, &mut findings);
    findings.into_result().map(|more| (config, [warnings, more].concat()))
}

/// Asks the system for the addresses of a host, unless it has just failed to answer.
fn look_up(host: &str, port: u16) -> Vec<SocketAddr> {
    static SILENT_AT: Mutex<Option<Instant>> = Mutex::new(None);
    let silent_at = || SILENT_AT.lock().unwrap_or_else(PoisonError::into_inner);
    let literal = sections::next_hops::literal(host, port);
    if !literal.is_empty() || silent_at().is_some_and(|at| at.elapsed() < SILENT_FOR) {
        return literal;
    }
    let (found, wait) = mpsc::channel();
    let host = host.to_owned();
    std::thread::spawn(move || {
        let addresses = (host.as_str(), port).to_socket_addrs();
        // Whoever asked may have given up.
        drop(found.send(addresses.map(Iterator::collect).unwrap_or_default()));
    });
    let Ok(addresses) = wait.recv_timeout(LOOK_UP_MAX) else {
        *silent_at() = Some(Instant::now());
        return Vec::new();
    };
    addresses
}

/// Checks the text of a configuration file that is called `name` in messages.
pub fn parse(name: &str, text: &str, role: Option<Role>) -> Checked {
    parse_with(name, text, role, &Compiled::default())
}

/// The same for a program that was built with applications.
fn parse_with(name: &str, text: &str, role: Option<Role>, compiled: &Compiled) -> Checked {
    parse_part(name, text, None, role, compiled)
}

/// The same for the part of one `process` of a site file.
fn parse_part(
    name: &str,
    text: &str,
    process: Option<&str>,
    role: Option<Role>,
    compiled: &Compiled,
) -> Checked {
    Config::check(name, text, reading::read(name, text, process)?, role, compiled)
}

#[cfg(test)]
pub(crate) mod tests;

//! The one part that runs as root: it checks seals, unpacks code, and speaks with systemd.
//!
//! The agent decides nothing and has no network. It does not trust the service that asks it, which
//! chooses neither a command nor the name of a variable.

use std::fs::{self, Permissions};
use std::net::{IpAddr, Ipv4Addr, TcpListener};
use std::ops::Range;
use std::os::unix::fs::PermissionsExt as _;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::Path;
use std::time::Duration;

use node_base::manager::Manager;
use node_config::source::applied::digest;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::WAY_IN;
use super::bundle::Bundle;
use super::launcher::{CODE, LAUNCH, Launch};
use super::seal::{Key, Manifest, Sealed};
use super::unit::{self, Unit};
use crate::{About as _, Outcome, link};

pub(crate) const UNIT: &str = "rehome-hosting.service";
const SOCKET: &str = "/run/rehome-hosting/socket";
/// The largest bundle in Base64, with the names of its files.
const MESSAGE_BYTES_MAX: u32 = 64 << 20;
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// The ports of applications on loopback. No outgoing connection takes one during a restart.
const PORTS: Range<u16> = 7410..7666;

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    /// Fails unless this host may run the release.
    Check(Sealed),
    /// The reply is the port. A unit that runs with these settings is left as it is.
    Start { sealed: Sealed, code: String, settings: Settings },
    /// Removes all other units.
    Keep(Vec<Unit>),
    /// The reply is that of [`Unit::life`].
    Look { unit: Unit, known_ends: u32 },
    /// The reply is that of [`unit::log`].
    Log { application: String, lines: usize },
}

/// What the deployment's file means for an application's unit.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Settings {
    pub(super) secret: String,
    pub(super) token: String,
    pub(super) domain: String,
    pub(super) hosts: Vec<IpAddr>,
}

pub(super) fn ask<T: DeserializeOwned>(request: &Request) -> Outcome<T> {
    let exchange = || -> std::io::Result<Outcome<T>> {
        let mut stream = UnixStream::connect(SOCKET)?;
        bound(&stream)?;
        link::send(&mut stream, request)?;
        link::receive(&mut stream, MESSAGE_BYTES_MAX)
    };
    exchange().about(format!("{UNIT} does not answer"))?
}

fn bound(stream: &UnixStream) -> std::io::Result<()> {
    stream.set_read_timeout(Some(SILENCE_MAX))?;
    stream.set_write_timeout(Some(SILENCE_MAX))
}

/// Answers one request after the other, for ever.
pub(crate) fn serve() -> Outcome<std::convert::Infallible> {
    // An upgrade of the package replaces the file, which the system then names otherwise.
    let program = std::env::current_exe().about("this program")?;
    let listener = UnixListener::bind(SOCKET).about(SOCKET)?;
    fs::set_permissions(SOCKET, Permissions::from_mode(0o660)).about(SOCKET)?;
    Manager::of_environment().tell("READY=1");
    loop {
        let (mut stream, _) = listener.accept().about(SOCKET)?;
        let request = bound(&stream).and_then(|()| link::receive(&mut stream, MESSAGE_BYTES_MAX));
        let reply = request.about("the request").and_then(|request| answer(&program, request));
        // The service asks again.
        drop(link::send(&mut stream, &reply));
    }
}

fn answer(program: &Path, request: Request) -> Outcome<Value> {
    match request {
        Request::Check(sealed) => Key::read()?.open(&sealed).map(|_| Value::Null),
        Request::Start { sealed, code, settings } => {
            start(program, &sealed, &code, &settings).map(Value::from)
        }
        Request::Keep(kept) => {
            Unit::all().iter().filter(|unit| !kept.contains(unit)).try_for_each(Unit::remove)?;
            Ok(Value::Null)
        }
        Request::Look { unit, known_ends } => Ok(json!(unit.life(known_ends)?)),
        Request::Log { application, lines } => Ok(json!(unit::log(&application, lines)?)),
    }
}

fn start(program: &Path, sealed: &Sealed, code: &str, settings: &Settings) -> Outcome<u16> {
    let (release, manifest) = Key::read()?.open(sealed)?;
    let unit = Unit::of(&manifest.application, release);
    let folder = unit.folder();
    if let Ok(running) = Launch::read(&folder)
        && running == launch_of(&manifest, settings, running.port)
        && unit.life(u32::MAX)?.is_some()
    {
        return unit.deny(&settings.hosts).map(|()| running.port);
    }
    if digest(code) != manifest.code {
        return Err("its code has not arrived whole".into());
    }
    // The files are written anew for each start, so a loss of power leaves none half written.
    unit.remove()?;
    let launch = launch_of(&manifest, settings, free_port()?);
    serde_json::from_str::<Bundle>(code).about("its code")?.write(&folder.join(CODE))?;
    fs::write(folder.join(LAUNCH), json!(launch).to_string()).about(folder.display())?;
    unit.start(program, manifest.memory_mib, &settings.hosts)?;
    Ok(launch.port)
}

fn launch_of(manifest: &Manifest, settings: &Settings, port: u16) -> Launch {
    let environment = [
        ("REHOME_ADMIN", format!("http://{WAY_IN}")),
        ("REHOME_APPLICATION", manifest.application.clone()),
        ("REHOME_APPLICATION_SECRET", settings.secret.clone()),
        ("REHOME_TOKEN", settings.token.clone()),
        ("REHOME_VERSION", manifest.number.to_string()),
        ("SIP_DOMAIN", settings.domain.clone()),
    ];
    Launch {
        command: manifest.command.clone(),
        environment: environment.map(|(name, value)| (name.to_owned(), value)).into(),
        port,
        memory_mib: manifest.memory_mib,
    }
}

fn free_port() -> Outcome<u16> {
    let launches = Unit::all().into_iter().filter_map(|unit| Launch::read(&unit.folder()).ok());
    let given: Vec<_> = launches.map(|launch| launch.port).collect();
    for port in PORTS {
        if !given.contains(&port) && TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok() {
            return Ok(port);
        }
    }
    Err(format!("no port from {} to {} is free", PORTS.start, PORTS.end - 1))
}

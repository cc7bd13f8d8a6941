//! `[tap]`, `[[media.mixers]]` and `[[conference]]`.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::time::Duration;

use applications::conference::Room;
use serde::Deserialize;

use super::services::HttpUrl;
use crate::Office;
use crate::Resolved;
use crate::check::Findings;
use crate::file::Role;
use crate::secrets::Secret;

/// The names of all mixers fit into one datagram of a tap.
const MIXERS_MAX: usize = 64;
const NAME_BYTES_MAX: usize = 64;
const FILES_PER_PARTY: usize = 4;
/// How long `rehome check` waits for a mixer.
const EXAMINE_FOR: Duration = Duration::from_secs(1);

/// `[tap]`: this process is the tap of a relay.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Tap {
    /// The UDP address at which engines ask and the relay logs keys; not `0.0.0.0`.
    pub listen: SocketAddr,
    /// The relay's `--listen-ng`.
    pub relay: SocketAddr,
    /// The relay's `--listen-http`, with which the tap keeps prompts for it. Default: engines send
    /// each prompt to the relay anew.
    pub relay_http: Option<SocketAddr>,
    /// Phones that are recorded, copied or in a conference at one time; each takes up to four file
    /// descriptors. Default: one for each 16 files that the process may open, from 200 to 1000.
    pub parties_max: Option<NonZeroUsize>,
    /// A phone that has sent neither RTP nor RTCP for this long gets no media of its conference
    /// until it sends again.
    #[serde(default = "silent_s")]
    pub silent_s: NonZeroU64,
    /// The certificates that are trusted for copies to `wss`. Default: the system's.
    pub ca_file: Option<PathBuf>,
}

impl Tap {
    /// How many parties the tap takes in a process that may open so many files. By default they get
    /// a quarter of the files, and are no more than its one thread is expected to serve.
    pub fn parties_within(&self, files: usize) -> usize {
        self.parties_max.map_or((files / 4 / FILES_PER_PARTY).clamp(200, 1_000), NonZeroUsize::get)
    }

    /// How many of those files the parties may take.
    pub fn files_within(&self, files: usize) -> usize {
        self.parties_within(files).saturating_mul(FILES_PER_PARTY)
    }
}

fn silent_s() -> NonZeroU64 {
    NonZeroU64::new(3600).expect("it is not zero")
}

/// One of `[[media.mixers]]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Mixer {
    /// Its name, the same in all files.
    pub name: String,
    /// `ws://` or `wss://` of Janus itself: RTP goes to the same host, at the AudioBridge's
    /// `rtp_port_range`.
    pub url: String,
    /// The site at which it stands. It is only shown, and does not decide where a room is.
    pub site: Option<u16>,
    /// The `api_secret` of Janus.
    pub secret: Option<Secret>,
    /// A file that holds `secret`; read for each connection.
    pub secret_file: Option<PathBuf>,
    /// The certificates that are trusted for `wss`. Default: the system's.
    pub ca_file: Option<PathBuf>,
}

impl Mixer {
    /// The `api_secret` as it is now.
    pub fn api_secret(&self) -> Result<Option<String>, String> {
        let Some(file) = &self.secret_file else {
            return Ok(self.secret.as_ref().map(|secret| secret.0.clone()));
        };
        let text = std::fs::read(file).and_then(|bytes| connector::text_file::text(&bytes));
        let text = text.map_err(|error| format!("cannot read {}: {error}", file.display()))?;
        Ok(Some(text.trim().into()))
    }
}

impl Resolved {
    /// The entries of `[[media.mixers]]`.
    pub fn mixers(&self) -> &[Mixer] {
        self.media.as_ref().map_or(&[], |media| &media.mixers)
    }
}

/// The URL at which a WebSocket begins as HTTP (RFC 6455 §3).
pub fn websocket_url(url: &str) -> Result<HttpUrl, String> {
    match url.split_once("://") {
        Some(("ws", rest)) => HttpUrl::parse(&format!("http://{rest}")),
        Some(("wss", rest)) => HttpUrl::parse(&format!("https://{rest}")),
        _ => Err("it begins with neither `ws://` nor `wss://`".into()),
    }
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if let Some(tap) = &config.tap {
        for (key, address) in [("listen", tap.listen), ("relay", tap.relay)] {
            // An engine takes replies only from the address that it has asked.
            if address.ip().is_unspecified() || address.port() == 0 {
                let what = format!("{address} is not one address and port");
                findings.mistake(&["tap", key], what, "write for example \"10.0.1.5:2224\"");
            }
        }
        check_roots(tap.ca_file.as_deref(), &["tap", "ca_file"], findings);
    } else if config.role == Role::Tap {
        let what = "role `tap` has no [tap] section".into();
        findings.mistake(&["role"], what, "add [tap] with `listen` and `relay`");
    }
    mixers(config.mixers(), findings);
    if config.role.has_engine() {
        let office = config.office();
        conferences(&office, findings);
        super::call_queue::check(&office, findings);
        super::ring_group::check(&office, findings);
        super::parking::check(&office, findings);
        super::recording::check(&office, findings);
    }
}

fn check_roots(ca_file: Option<&Path>, path: &[&str], findings: &mut Findings<'_>) {
    if let Some(Err(what)) = ca_file.map(crate::sections::services::roots) {
        findings.mistake(path, what, "name a readable file of certificates in PEM");
    }
}

fn mixers(mixers: &[Mixer], findings: &mut Findings<'_>) {
    if mixers.len() > MIXERS_MAX {
        let what = format!("there are {} mixers", mixers.len());
        findings.mistake(&["media", "mixers"], what, &format!("keep at most {MIXERS_MAX}"));
    }
    for (index, mixer @ Mixer { name, url, ca_file, .. }) in mixers.iter().enumerate() {
        let place = index.to_string();
        let path = |key| ["media", "mixers", &place, key];
        let is_taken = mixers[..index].iter().any(|other| other.name == *name);
        if is_taken || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
            let remedy = format!("give each mixer its own name, of 1 to {NAME_BYTES_MAX} bytes");
            findings.mistake(&path("name"), format!("`{name}` cannot name this mixer"), &remedy);
        }
        if let Err(why) = websocket_url(url) {
            let what = format!("the URL of the mixer `{name}` cannot be used: {why}");
            findings.mistake(&path("url"), what, "write for example \"ws://10.0.1.6:8188\"");
        }
        if mixer.secret.is_some() && mixer.secret_file.is_some() {
            let what = "both `secret` and `secret_file` are given".into();
            findings.mistake(&path("secret_file"), what, "remove one of them");
        } else if let Err(what) = mixer.api_secret() {
            findings.mistake(
                &path("secret_file"),
                what,
                "name a text file that this user can read",
            );
        }
        check_roots(ca_file.as_deref(), &path("ca_file"), findings);
    }
}

pub(super) fn conferences(office: &Office<'_>, findings: &mut Findings<'_>) {
    let rooms = &office.conference;
    let mut by_number = BTreeMap::new();
    for (index, room) in rooms.iter().enumerate() {
        // Only an earlier room with the same number can be in the way.
        let rival = by_number.insert(&room.number, std::slice::from_ref(room));
        if let Some((key, what, remedy)) = room.mistake(rival.unwrap_or_default()) {
            findings.mistake(&["conference", &index.to_string(), key], what, remedy);
        }
        let Room { ask_pin, wrong_pin, welcome, .. } = room;
        for (key, sound) in [("ask_pin", ask_pin), ("wrong_pin", wrong_pin), ("welcome", welcome)] {
            if let Some(sound) = sound.as_ref().filter(|sound| !sound.is_empty()) {
                crate::check::prompts::warn(
                    office.file,
                    &["conference", &index.to_string(), key],
                    sound,
                    findings,
                );
            }
        }
    }
    let relays = office.file.media.as_ref().map_or(&[][..], |media| &media.relays);
    let has_taps = !relays.is_empty() && relays.iter().all(|relay| relay.tap.is_some());
    if !rooms.is_empty() && (office.file.mixers().is_empty() || !has_taps) {
        findings.mistake(
            &["conference", "0"],
            "a conference needs a mixer, and relays with taps".into(),
            "add [[media.mixers]], and give each of [[media.relays]] a `tap`",
        );
    }
}

/// Tries the port of each mixer. One that is away keeps no process from starting.
pub(crate) fn examine(
    config: &Resolved,
    look_up: &dyn Fn(&str, u16) -> Vec<SocketAddr>,
    findings: &mut Findings<'_>,
) {
    for (index, Mixer { name, url, .. }) in config.mixers().iter().enumerate() {
        let Ok(HttpUrl { host, port, .. }) = websocket_url(url) else { continue };
        let is_open = |at: &SocketAddr| TcpStream::connect_timeout(at, EXAMINE_FOR).is_ok();
        if !look_up(&host, port).iter().any(is_open) {
            let what = format!(
                "mixer `{name}` does not answer: start Janus with its WebSocket at {host}:{port}"
            );
            findings.warning(&["media", "mixers", &index.to_string(), "url"], &what);
        }
    }
}

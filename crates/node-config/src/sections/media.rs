//! The `[media]` section: the relays that carry sound, and when they do.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr, TcpStream, UdpSocket};
use std::path::PathBuf;
use std::time::Duration;

use ipnet::IpNet;
use serde::Deserialize;

use crate::Resolved;
use crate::check::Findings;

const RELAYS_MAX: usize = 64;
/// Letters of a name, which each relayed call stores.
const NAME_MAX: usize = 32;
/// How long `rehome check` waits for a relay.
const EXAMINE_FOR: Duration = Duration::from_secs(1);

/// `[media]`.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Media {
    /// When media is relayed, unless a route, a user or an application says otherwise. `nat`: when
    /// a phone is behind NAT, or offers WebRTC; `never`: only for a verb such as `play`.
    #[serde(default = "relay")]
    #[cfg_attr(test, schemars(with = "crate::foreign::Relay"))]
    pub relay: interface::Relay,
    /// The folder of the files that applications play.
    pub sounds: Option<PathBuf>,
    /// The prompt that a party hears while a user holds it, or `""` for none. Default: the
    /// built-in `"tone:music"`.
    pub music: Option<String>,
    /// The language of voicemail and queues, such as `"fr"`, or `""` for tones. Default: `"en"`.
    pub language: Option<String>,
    /// Whether relays convert codecs and DTMF between parties that have no form in common. Default:
    /// `true`.
    pub transcode: Option<bool>,
    /// Whether a user's phone is probed every 50 s while it talks with the outside without a relay.
    /// Default: `true`.
    pub probe_direct_calls: Option<bool>,
    /// The certificates that are trusted for prompts at `https` URLs. Default: those of the system.
    pub ca_file: Option<PathBuf>,
    /// The text-to-speech (TTS) server for `say:`.
    pub speech: Option<super::speech::Speech>,
    /// A relay that is silent for this long is dead; from 200 to 60000, and over 100 more than the
    /// round trip to the farthest relay.
    #[serde(default = "dead_after_ms")]
    pub dead_after_ms: u32,
    /// The media relays of all sites and edges. Each is one rtpengine.
    #[serde(default)]
    pub relays: Vec<Relay>,
    /// The conference mixers of all sites and edges. Each is one Janus.
    #[serde(default)]
    pub mixers: Vec<super::tap::Mixer>,
}

fn relay() -> interface::Relay {
    interface::Relay::Nat
}

fn dead_after_ms() -> u32 {
    400
}

/// One of `[[media.relays]]`: an rtpengine.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct Relay {
    /// What calls know it by; the same at every engine and site.
    pub name: String,
    /// Address and port of its `listen-ng`.
    pub control: SocketAddr,
    /// Address and port of its `listen-http`, for prompts above 60 kB.
    pub http: Option<SocketAddr>,
    /// The site that it stands at. Default: it stands at an edge.
    pub site: Option<u16>,
    /// The `tap.listen` of the process that hears its DTMF and records its media.
    pub tap: Option<SocketAddr>,
    /// Its named interfaces, each with a list of the networks that it serves.
    #[serde(default)]
    pub interfaces: BTreeMap<String, Vec<String>>,
}

impl Relay {
    /// The interface with the narrowest network around this address. rtpengine calls an interface
    /// without a name `default`.
    pub fn interface(&self, towards: Option<IpAddr>) -> &str {
        let all =
            self.interfaces.iter().flat_map(|(name, all)| all.iter().map(move |it| (name, it)));
        let fitting = all.filter_map(|(name, text)| {
            let network = network(text)?;
            network.contains(&towards?).then_some((network.prefix_len(), name.as_str()))
        });
        fitting.max().map_or("default", |(_, name)| name)
    }
}

fn network(text: &str) -> Option<IpNet> {
    text.parse().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from))
}

pub(crate) fn check(config: &Resolved, findings: &mut Findings<'_>) {
    routes(config, findings);
    let Some(media) = &config.media else { return };
    media.speech.iter().for_each(|speech| speech.check(findings));
    if config.role.has_engine() {
        super::hearing::check(config, &["media"], [&media.music, &media.language], findings);
    }
    // A tap needs only the mixers.
    if config.role.has_engine() && !(1..=RELAYS_MAX).contains(&media.relays.len()) {
        findings.mistake(
            &["media", "relays"],
            format!("[media] names {} relays", media.relays.len()),
            "name 1 to 64, each as [[media.relays]] with `name` and `control = \"127.0.0.1:2223\"`",
        );
    }
    if !(200..=60_000).contains(&media.dead_after_ms) {
        findings.mistake(
            &["media", "dead_after_ms"],
            format!("dead_after_ms = {} is not from 200 to 60000", media.dead_after_ms),
            "400 is the default; it must be well above the round trip to each relay",
        );
    }
    if let Some(folder) = &media.sounds
        && let Err(error) = std::fs::read_dir(folder)
    {
        findings.mistake(
            &["media", "sounds"],
            format!("cannot read the folder {}: {error}", folder.display()),
            "make the folder, readable for this user",
        );
    }
    if let Some(Err(what)) = media.ca_file.as_deref().map(super::services::roots) {
        findings.mistake(&["media", "ca_file"], what, "name a readable file of PEM certificates");
    }
    for (index, relay) in media.relays.iter().enumerate() {
        check_relay(config, relay, &media.relays[..index], findings);
    }
}

fn check_relay(config: &Resolved, relay: &Relay, before: &[Relay], findings: &mut Findings<'_>) {
    let number = before.len().to_string();
    let path = |word| ["media", "relays", number.as_str(), word];
    let Relay { name, control, http, site, tap, interfaces } = relay;
    for text in interfaces.values().flatten().filter(|text| network(text).is_none()) {
        let what = format!("`{text}` is neither an IP address nor a network");
        findings.mistake(&path("interfaces"), what, "write for example \"10.9.0.0/16\"");
    }
    let is_name = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'.');
    if name.is_empty() || name.len() > NAME_MAX || !name.bytes().all(is_name) {
        findings.mistake(
            &path("name"),
            format!("`{name}` is no name of a relay"),
            "use up to 32 letters, digits, `-`, `_` and `.`, like \"edge-1\"",
        );
    }
    if before.iter().any(|other| other.name == *name) {
        let what = format!("two relays are called `{name}`");
        findings.mistake(&path("name"), what, "give each a name of its own");
    }
    if before.iter().any(|other| other.control == *control) {
        let what = format!("two relays are at {control}");
        findings.mistake(&path("control"), what, "name each rtpengine once");
    }
    for (word, address) in [("control", Some(*control)), ("http", *http), ("tap", *tap)] {
        if let Some(at) = address.filter(|at| at.ip().is_unspecified() || at.port() == 0) {
            let remedy = "write the address and the port at which engines reach it";
            findings.mistake(&path(word), format!("nothing can be sent to {at}"), remedy);
        }
    }
    let mut peers = config.sites.iter().flat_map(|sites| &sites.peer);
    if site.is_some_and(|site| site != config.site.id && !peers.any(|peer| peer.id == site))
        && config.role.has_tier()
    {
        findings.warning(&path("site"), "this is neither `site.id` nor one of [[sites.peer]]");
    }
    if http.is_none() && (tap.is_some() || config.media.iter().any(|all| all.sounds.is_some())) {
        findings.warning(
            &path("name"),
            "this relay plays no prompt above 60 kB (under 4 s of WAV): add `http` with its \
             `listen-http`",
        );
    }
}

fn routes(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(b2bua) = &config.b2bua else { return };
    let numbers: Vec<_> = (0..b2bua.routes.len()).map(|index| index.to_string()).collect();
    let routes = (b2bua.routes.iter().zip(&numbers))
        .map(|(route, number)| (vec!["b2bua", "routes", number], route.relay, route.profile, true));
    let default = (vec!["b2bua"], b2bua.relay, b2bua.profile, b2bua.next_hop.is_some());
    for (mut path, relay, profile, has_hop) in routes.chain([default]) {
        let word = match (relay, profile) {
            (_, Some(_)) => "profile",
            (Some(_), None) => "relay",
            (None, None) => continue,
        };
        path.push(word);
        let (what, remedy) = if config.media.is_none() {
            ("needs a relay, and there is none", "add [[media.relays]] with `name` and `control`")
        } else if !has_hop {
            ("is for the calls of a `next_hop`, and there is none", "give it to a route")
        } else if profile.is_some() && relay.is_some_and(|when| when != interface::Relay::Always) {
            ("needs a relay in every call", "remove `relay` here, or make it \"always\"")
        } else {
            continue;
        };
        findings.mistake(&path, format!("`{word}` {what}"), remedy);
    }
}

/// Asks each relay whether it is there. One that is away keeps no process from starting.
pub(crate) fn examine(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(media) = config.media.as_ref().filter(|_| config.role.has_engine()) else { return };
    std::thread::scope(|scope| {
        let asked: Vec<_> = media.relays.iter().map(|relay| scope.spawn(|| amiss(relay))).collect();
        for (index, thread) in asked.into_iter().enumerate() {
            if let Ok(Some((word, what))) = thread.join() {
                findings.warning(&["media", "relays", &index.to_string(), word], &what);
            }
        }
    });
}

/// The key at whose address a relay does not answer, and what to say about it.
fn amiss(relay: &Relay) -> Option<(&'static str, String)> {
    let (word, at, option) = if pongs(relay.control).unwrap_or(false) {
        let is_closed = |at: &SocketAddr| TcpStream::connect_timeout(at, EXAMINE_FOR).is_err();
        ("http", relay.http.filter(is_closed)?, "listen-http")
    } else {
        ("control", relay.control, "listen-ng")
    };
    let name = &relay.name;
    Some((word, format!("relay `{name}` does not answer: start rtpengine with `{option} = {at}`")))
}

fn pongs(control: SocketAddr) -> std::io::Result<bool> {
    let socket = UdpSocket::bind(if control.is_ipv4() { "0.0.0.0:0" } else { "[::]:0" })?;
    socket.connect(control)?;
    socket.set_read_timeout(Some(EXAMINE_FOR))?;
    socket.send(b"rehome-check d7:command4:pinge")?;
    let mut reply = [0; 128];
    let length = socket.recv(&mut reply)?;
    Ok(reply[..length].ends_with(b"4:ponge"))
}

//! The ports of `rehome dev`, and the configurations that follow from them.

use std::fs::{DirBuilder, File};
use std::io::{self, Read as _};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use interface::EventKind;
use node_base::files::lock::FileLock;
use serde_json::{Value, json};

pub(super) const FOLDER: &str = ".rehome-dev";
pub(super) const USERS: [&str; 3] = ["alice", "bob", "carol"];

pub(super) struct Layout {
    pub(super) sip: SocketAddr,
    pub(super) websocket: SocketAddr,
    pub(super) admin: SocketAddr,
    pub(super) page: SocketAddr,
    /// Where the application's own pages are served.
    pub(super) web: SocketAddr,
    pub(super) bot: SocketAddr,
    pub(super) application: SocketAddr,
    pub(super) relay: SocketAddr,
    pub(super) mixer: SocketAddr,
    tap: SocketAddr,
    /// Of all users. It stays from run to run, for phones that are set up by hand.
    pub(super) password: String,
    _lock: FileLock,
}

/// The first port from `usual` on that is free for TCP and UDP.
fn free(ip: Ipv4Addr, usual: u16) -> Result<(SocketAddr, TcpListener), String> {
    let bind =
        |at: SocketAddr| UdpSocket::bind(at).and(TcpListener::bind(at)).map(|it| (at, it)).ok();
    let found = (usual..usual + 20).find_map(|port| bind((ip, port).into()));
    found.ok_or(format!("no port from {usual} on is free at {ip}: is that this machine's address?"))
}

fn prepare_folder() -> io::Result<(FileLock, String)> {
    DirBuilder::new().recursive(true).mode(0o700).create(FOLDER)?;
    let lock_file = File::create(format!("{FOLDER}/lock"))?;
    let lock = FileLock::try_take(lock_file)
        .map_err(|_| io::Error::other("another `rehome dev` runs in this folder"))?;
    std::fs::write(format!("{FOLDER}/.gitignore"), "*\n")?;
    let (file, mut random) = (format!("{FOLDER}/password"), [0; 8]);
    if !Path::new(&file).exists() {
        File::open("/dev/urandom")?.read_exact(&mut random)?;
        std::fs::write(&file, format!("{:016x}", u64::from_le_bytes(random)))?;
    }
    Ok((lock, std::fs::read_to_string(file)?.trim().into()))
}

impl Layout {
    /// With the listeners of the page and of the echo bot.
    pub(super) fn new(ip: Ipv4Addr) -> Result<(Self, [TcpListener; 2]), String> {
        let (lock, password) = prepare_folder().map_err(|error| format!("{FOLDER}: {error}"))?;
        let local = |port| free(Ipv4Addr::LOCALHOST, port);
        let ((page, for_page), (bot, for_bot)) = (local(3000)?, local(8120)?);
        let layout = Self {
            sip: free(ip, 5060)?.0,
            websocket: free(ip, 8140)?.0,
            admin: local(8080)?.0,
            web: local(3020)?.0,
            application: local(8000)?.0,
            relay: local(8160)?.0,
            tap: local(8180)?.0,
            mixer: local(8240)?.0,
            page,
            bot,
            password,
            _lock: lock,
        };
        Ok((layout, [for_page, for_bot]))
    }

    pub(super) fn relay_options(&self) -> String {
        let (ip, Self { relay, tap, .. }) = (self.sip.ip(), self);
        format!(
            "--config-file=none --table=-1 --foreground --log-stderr --log-level=5 \
             --interface={ip} --listen-ng={relay} --listen-http={relay} --dtmf-log-dest={tap} \
             --dtmf-no-suppress"
        )
    }

    pub(super) fn write(
        &self,
        path: &str,
        added: Option<&Path>,
        has_mixer: bool,
    ) -> Result<(), String> {
        let Self { sip, websocket, admin, page, relay, tap, password, .. } = self;
        let url = |route| format!("http://{page}/{route}");
        // Without a handler for it, `refused` would only hide a mistake.
        let events: Vec<_> =
            EventKind::ALL.iter().filter(|it| **it != EventKind::Refused).collect();
        let speech = json!({ "text": "{text}", "language": "{language}" });
        let mut config = json!({
            "site": { "id": 1, "data_dir": format!("{FOLDER}/data") },
            "sip": { "listen": sip, "advertise": sip },
            "listener": [{ "transport": "ws", "listen": websocket, "advertise": websocket }],
            "admin": { "listen": admin },
            "web": { "listen": self.web, "applications": ["app"] },
            "registrar": { "domains": [sip.ip()] },
            "users": { "calls_max": 100, "calls_per_minute": 600, "home_prefixes": ["0"] },
            "user": USERS.map(|name| json!({ "name": name, "password": password })),
            "storage": { "folder": format!("{FOLDER}/recordings") },
            "tap": { "listen": tap, "relay": relay },
            "media": {
                "relay": "always", "sounds": ".", "dead_after_ms": 5_000,
                "speech": { "url": url("say"), "body": speech },
                "relays": [{ "name": "dev", "control": relay, "http": relay, "tap": tap }],
            },
            "service": { "log": { "url": url("log") } },
            "application": { "app": {
                "url": url("step"), "events": events, "within_ms": 30_000, "patience_s": 3_600,
            } },
        });
        if let Some(file) = added {
            let text = connector::text_file::read(file).map_err(|error| error.to_string());
            let keys = text.and_then(|text| toml::from_str(&text).map_err(|it| it.to_string()));
            let keys: Value = keys.map_err(|why| format!("{}: {why}", file.display()))?;
            if !keys["media"]["speech"]["url"].is_null() {
                // The body above is not meant for the author's own speech server.
                config["media"]["speech"] = json!({});
            }
            merge(&mut config, keys);
        }
        if has_mixer && config["media"].is_object() && config["media"]["mixers"].is_null() {
            let url = format!("ws://{}", self.mixer);
            config["media"]["mixers"] = json!([{ "name": "dev", "url": url, "secret": password }]);
        }
        let text = toml::to_string(&config).map_err(|error| error.to_string())?;
        std::fs::write(path, text).map_err(|error| format!("{path}: {error}"))
    }
}

/// Tables are merged, and lists of tables are joined. Any other value replaces ours.
fn merge(ours: &mut Value, theirs: Value) {
    match (ours, theirs) {
        (Value::Object(ours), Value::Object(theirs)) => {
            for (key, value) in theirs {
                merge(ours.entry(key).or_insert(Value::Null), value);
            }
        }
        (Value::Array(ours), Value::Array(theirs)) if ours.iter().all(Value::is_object) => {
            ours.extend(theirs)
        }
        (ours, theirs) => *ours = theirs,
    }
}

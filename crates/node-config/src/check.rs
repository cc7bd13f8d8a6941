//! Checks what the values mean together: each role has its sections, no address is used twice, and
//! the numbers fit together.

mod coordination;
mod health;
pub(crate) mod prompts;
mod replicas;
pub mod safety;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::SocketAddr;

use crate::Resolved;
use crate::file::Role;
use crate::mistake::{Lines, Mistake};

/// The largest `crossing.batch_bytes_max`. An engine sets a batch aside that inflates beyond its
/// bound, which is 16 MiB, and the sender has had its acknowledgement by then. A batch may exceed
/// what is configured by its framing and by one record, so there is room between the two.
pub(super) const BATCH_BYTES_MAX: usize = 4 << 20;

/// Something that works and that an operator should know.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// From 1; 0 when it is the whole file.
    pub line: usize,
    /// What to know.
    pub what: String,
    /// Set if `rehome check` takes it for a mistake, although a process runs with it.
    pub remedy: Option<&'static str>,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line > 0 {
            write!(f, "line {}: ", self.line)?;
        }
        f.write_str(&self.what)
    }
}

/// A finding about an object, which has a path and no line.
pub(crate) struct Note {
    pub(crate) path: Vec<String>,
    pub(crate) what: String,
    /// `None` in a warning.
    pub(crate) remedy: Option<String>,
}

/// Runs checks on values that come from no text, and returns what they find.
pub(crate) fn notes_of(checks: impl FnOnce(&mut Findings<'_>)) -> Vec<Note> {
    let lines = Lines::new("", "");
    let mut findings = Findings { notes: Some(Vec::new()), ..Findings::new(&lines) };
    checks(&mut findings);
    findings.notes.unwrap_or_default()
}

/// Mistakes and warnings, gathered: all of them are told at once.
pub struct Findings<'a> {
    lines: &'a Lines<'a>,
    mistakes: Vec<Mistake>,
    warnings: Vec<Warning>,
    /// Sections that could not be read as they were meant: nothing more is said of them.
    unsure: BTreeSet<String>,
    /// The index of the tenant whose office is being checked.
    pub(crate) tenant: Option<String>,
    /// Only [`notes_of`] keeps these.
    notes: Option<Vec<Note>>,
}

impl<'a> Findings<'a> {
    pub(super) fn new(lines: &'a Lines<'a>) -> Self {
        Self {
            lines,
            mistakes: Vec::new(),
            warnings: Vec::new(),
            unsure: BTreeSet::new(),
            tenant: None,
            notes: None,
        }
    }

    /// Begins with what the reading of the file has found.
    pub(super) fn after(self, mistakes: Vec<Mistake>, unsure: BTreeSet<String>) -> Self {
        Self { mistakes, unsure, ..self }
    }

    /// `None` for what a tenant takes from the operator, where it has been told already.
    fn line_of(&self, path: &[&str]) -> Option<usize> {
        let Some(index) = &self.tenant else { return Some(self.lines.of(path)) };
        let within = |path: &[&str]| self.lines.of(&[&["tenant", index], path].concat());
        match path {
            _ if self.unsure.contains("tenant") => None,
            ["b2bua" | "ring" | "menu" | "ring_group" | "conference" | "call_queue", ..]
            | ["parking", ..]
            | ["record" | "sip"] => Some(within(path)),
            [_, "home_prefixes" | "emergency" | "music" | "language", ..]
            | ["admission", "location" | "emergency_notify", ..] => Some(within(&path[1..])),
            _ => None,
        }
    }

    fn note(&mut self, path: &[&str], what: &str, remedy: Option<&str>) {
        if let Some(notes) = &mut self.notes {
            let path = path.iter().map(|word| (*word).to_owned()).collect();
            notes.push(Note { path, what: what.into(), remedy: remedy.map(Into::into) });
        }
    }

    pub(super) fn mistake(&mut self, path: &[&str], what: String, remedy: &str) {
        self.note(path, &what, Some(remedy));
        if path.first().is_some_and(|section| self.unsure.contains(*section)) {
            return;
        }
        // What is missing altogether is told where the role that needs it is named, or at the top.
        let line = match self.line_of(path) {
            None => return,
            Some(0) => self.lines.of(&["role"]).max(1),
            Some(line) => line,
        };
        let file = self.lines.file.to_owned();
        self.mistakes.push(Mistake { file, line, what, remedy: remedy.into() });
    }

    /// A mistake in a section that is read after the rest of the file.
    pub(super) fn wrong_type(&mut self, error: &toml::de::Error) {
        self.mistakes.push(Mistake::of_toml(self.lines.file, self.lines.text, error));
    }

    pub(super) fn lines(&self) -> &'a Lines<'a> {
        self.lines
    }

    pub(super) fn warning(&mut self, path: &[&str], what: &str) {
        self.note(path, what, None);
        self.warnings.extend(self.line_of(path).map(|line| Warning {
            line,
            what: what.into(),
            remedy: None,
        }));
    }

    /// A mistake for `rehome check`, and a warning for a process, whose other calls must go on.
    pub(super) fn flaw(&mut self, path: &[&str], what: String, remedy: &'static str) {
        self.note(path, &what, Some(remedy));
        self.warnings.extend(self.line_of(path).map(|line| Warning {
            line,
            what,
            remedy: Some(remedy),
        }));
    }

    pub(super) fn into_result(mut self) -> Result<Vec<Warning>, Vec<Mistake>> {
        self.mistakes.sort_by_key(|mistake| mistake.line);
        if self.mistakes.is_empty() { Ok(self.warnings) } else { Err(self.mistakes) }
    }
}

/// Checks all that can be known without touching the network.
pub fn check(config: &Resolved, findings: &mut Findings<'_>) {
    if config.role.is_of_site() {
        site(config, findings);
    }
    if config.role.has_engine() {
        sip(config, findings);
        timers(config, findings);
        crate::sections::media::check(config, findings);
        crate::sections::registrar::check(config, findings);
        crate::sections::users::check::check(config, findings);
        registrations(config, findings);
        crate::sections::voicemail::check(config, findings);
        crate::sections::mail::check(config, findings);
        crate::sections::feature_codes::check(config, findings);
        safety::check(config, findings);
    }
    main_loop(config, findings);
    accounting(config, findings);
    events(config, findings);
    tier(config, findings);
    replicas::check(config, findings);
    coordination::check(config, findings);
    sites(config, findings);
    crossing(config, findings);
    crate::sections::queue::check(config, findings);
    crate::sections::database::check(config, findings);
    crate::sections::spill::check(config, findings);
    balancer(config, findings);
    health::check(config, findings);
    crate::sections::witness::check(config, findings);
    admin(config, findings);
    addresses(config, findings);
    // A deployment chooses the roles of its processes itself.
    if config.role == Role::All && config.member.is_none() {
        findings.warning(
            &["role"],
            "role `all` keeps one copy of each call in the engine's own process: a call survives \
             the loss of this process only at the site named by `sites.backup_to`",
        );
    }
}

fn site(config: &Resolved, findings: &mut Findings<'_>) {
    if config.site.id == 0 {
        findings.mistake(
            &["site", "id"],
            "the site has no number".into(),
            "add `id = 1` to [site]; sites are numbered from 1 up, the same everywhere",
        );
    }
    if config.role.has_tier() && config.site.data_dir.is_none() {
        findings.mistake(
            &["site"],
            format!("role `{}` has no `data_dir`", config.role.as_str()),
            "add `data_dir = \"/var/lib/rehome\"`: the start count and the queue are kept there",
        );
    }
}

fn sip(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(sip) = &config.sip else {
        return findings.mistake(
            &["role"],
            format!("role `{}` has no [sip] section", config.role.as_str()),
            "add [sip] with `advertise` and either `listen` or `edge`",
        );
    };
    if split_host_port(&sip.advertise).is_none() {
        findings.mistake(
            &["sip", "advertise"],
            format!("`{}` is not a host and a port", sip.advertise),
            "write for example \"sip.example.com:5060\"",
        );
    }
    match (&sip.listen, &sip.edge) {
        (None, None) => findings.mistake(
            &["sip"],
            "neither `listen` nor `edge` is given".into(),
            "add `listen` for plain SIP, or `edge` when a balancer is in front",
        ),
        (Some(_), Some(_)) => findings.mistake(
            &["sip", "edge"],
            "both `listen` and `edge` are given".into(),
            "keep one of the two",
        ),
        (None, Some(edge)) if edge.balancers.is_empty() => findings.mistake(
            &["sip", "edge"],
            "`edge` names no balancer".into(),
            "list the `balancer.inner` address of at least one balancer",
        ),
        (Some(_), None) | (None, Some(_)) => {}
    }
    let office = config.office();
    crate::sections::next_hops::check_groups(config, findings);
    crate::sections::next_hops::check_routes(&office, findings);
    crate::sections::ring::check(&office, findings);
}

fn timers(config: &Resolved, findings: &mut Findings<'_>) {
    let timers = &config.timers;
    if timers.t1_ms == 0 || timers.t1_ms > timers.t2_ms || timers.t2_ms > 60_000 {
        findings.mistake(
            &["timers", "t1_ms"],
            format!("t1_ms = {} and t2_ms = {} do not fit", timers.t1_ms, timers.t2_ms),
            "RFC 3261 wants 0 < T1 <= T2; 500 and 4000 are its defaults",
        );
    }
    let session = &config.session_timer;
    if session.min_se_s == 0 || session.expires_s < session.min_se_s {
        findings.mistake(
            &["session_timer", "expires_s"],
            format!("expires_s = {} is below min_se_s", session.expires_s),
            "RFC 4028 wants Session-Expires at or above Min-SE; 1800 and 90 are its values",
        );
    } else if session.min_se_s < 90 {
        findings.warning(
            &["session_timer", "min_se_s"],
            "RFC 4028 wants a Min-SE of 90 seconds at least; shorter ones are for tests",
        );
    }
}

fn registrations(config: &Resolved, findings: &mut Findings<'_>) {
    let limits = &config.limits;
    if limits.registrations_per_s == Some(0) {
        findings.mistake(
            &["limits", "registrations_per_s"],
            "no REGISTER would ever be taken".into(),
            "1000 is the default; leave [registrar] out where nobody may register",
        );
    }
    if limits.registrations_max == Some(0) {
        findings.mistake(
            &["limits", "registrations_max"],
            "no REGISTER would ever be taken".into(),
            "1000 is the default; leave [registrar] out where nobody may register",
        );
    }
}

fn main_loop(config: &Resolved, findings: &mut Findings<'_>) {
    let threads = config.limits.threads.map_or(1, usize::from);
    if !(1..=vocab::EngineId::POOL_MAX).contains(&threads) {
        let what = format!("a process cannot work on calls with {threads} threads");
        findings.mistake(
            &["limits", "threads"],
            what,
            "write 1 to 64, and no more than there are cores",
        );
    } else if threads > 1 && config.role == Role::Engine {
        let what = "a process of the role `engine` has one engine".into();
        findings.mistake(&["limits", "threads"], what, "leave `threads` out, and run more engines");
    }
    if config.limits.gather_ms.is_some_and(|ms| ms > 20) {
        findings.mistake(
            &["limits", "gather_ms"],
            "a longer pause than 20 ms saves little, and every message waits for it".into(),
            "16 suits an engine and 2 a balancer; 0, the default, answers each datagram at once",
        );
    }
}

fn events(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(events) = &config.events else { return };
    if events.bytes_max.is_some_and(|bytes| bytes < crate::sections::events::BYTES_MIN) {
        findings.mistake(
            &["events", "bytes_max"],
            "so few bytes would hold hardly any call".to_owned(),
            "write at least 1048576 (1 MiB); a call takes 1 to 2 KB",
        );
    }
    if events.keep_days.is_some() && config.role.has_engine() && config.folder_of_events().is_none()
    {
        findings.mistake(
            &["events", "keep_days"],
            "this engine has no folder, so its events end with the process".to_owned(),
            "add `folder`, which no other process may use",
        );
    }
}

fn accounting(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(accounting) = &config.accounting else { return };
    if !config.role.has_engine() && config.member.is_none() {
        findings.mistake(
            &["accounting"],
            format!("role `{}` sees no call end", config.role.as_str()),
            "move [accounting] to the processes of role `engine`, each with a file of its own",
        );
    }
    if accounting.rotate_bytes < 4_096 {
        findings.mistake(
            &["accounting", "rotate_bytes"],
            format!("rotate_bytes = {} makes a file of a few calls", accounting.rotate_bytes),
            "67108864 (64 MiB) is the default; at least 4096",
        );
    }
}

fn tier(config: &Resolved, findings: &mut Findings<'_>) {
    let tier = config.tier.as_ref();
    match config.role {
        Role::State if tier.is_none_or(|tier| tier.listen.is_none()) => findings.mistake(
            &["tier"],
            "role `state` listens to no engine".into(),
            "add [tier] with `listen = \"127.0.0.1:9000\"`",
        ),
        Role::Engine if tier.is_none_or(|tier| tier.connect.0.is_empty()) => findings.mistake(
            &["tier"],
            "role `engine` has no state tier".into(),
            "add [tier] with `connect = \"127.0.0.1:9000\"`, the state process's `tier.listen`",
        ),
        Role::All | Role::State | Role::Engine | Role::Balancer | Role::Witness | Role::Tap => {}
    }
}

fn sites(config: &Resolved, findings: &mut Findings<'_>) {
    let Some(sites) = &config.sites else {
        if config.role.has_tier() {
            findings.warning(&["site"], "no [sites] section: calls die with this site");
        }
        return;
    };
    let mut seen = BTreeMap::new();
    for (index, peer) in sites.peer.iter().enumerate() {
        let index = index.to_string();
        let path = ["sites", "peer", index.as_str(), "id"];
        if peer.id == 0 || peer.id == config.site.id {
            findings.mistake(
                &path,
                format!("site {} is this site, or no site", peer.id),
                "list the other sites only; they are numbered from 1 up",
            );
        }
        if let Some(edge) = peer.redirect.as_deref().filter(|edge| split_host_port(edge).is_none())
        {
            findings.mistake(
                &["sites", "peer", index.as_str(), "redirect"],
                format!("`{edge}` is not a host and a port"),
                "write the `sip.advertise` of that site, like \"sip2.example.com:5060\"",
            );
        }
        if seen.insert(peer.id, ()).is_some() {
            findings.mistake(
                &path,
                format!("site {} is listed twice", peer.id),
                "remove one of the two",
            );
        }
    }
    match sites.backup_to {
        Some(backup) if !seen.contains_key(&backup) => findings.mistake(
            &["sites", "backup_to"],
            format!("`backup_to = {backup}` names no other site"),
            "name the `id` of one of [[sites.peer]]",
        ),
        None if config.role.has_tier() => {
            findings.warning(&["sites"], "no `backup_to`: calls of this site are not replicated");
        }
        Some(_) | None => {}
    }
    if sites.heartbeat_ms == 0 || sites.silent_after_ms < 2 * sites.heartbeat_ms {
        findings.mistake(
            &["sites", "silent_after_ms"],
            format!(
                "silent_after_ms = {} leaves no room for heartbeats of {} ms",
                sites.silent_after_ms, sites.heartbeat_ms
            ),
            "make it at least twice `heartbeat_ms`",
        );
    }
}

fn crossing(config: &Resolved, findings: &mut Findings<'_>) {
    let bytes = config.crossing.batch_bytes_max.filter(|bytes| *bytes > BATCH_BYTES_MAX);
    if let Some(bytes) = bytes.filter(|_| config.role.has_tier()) {
        findings.mistake(
            &["crossing", "batch_bytes_max"],
            format!("batch_bytes_max = {bytes} is more than a receiver is sure to take"),
            "write at most 4194304 (4 MiB); 262144 is the default",
        );
    }
    let spread = config.crossing.activation_spread_s;
    if let Some(spread) = spread.filter(|spread| !(1..=600).contains(spread)) {
        findings.mistake(
            &["crossing", "activation_spread_s"],
            format!("activation_spread_s = {spread} is not from 1 to 600"),
            "10 is the default; what is longer keeps sessions alive that nobody refreshes",
        );
    }
}

fn balancer(config: &Resolved, findings: &mut Findings<'_>) {
    if config.role != Role::Balancer {
        return;
    }
    let Some(balancer) = &config.balancer else {
        return findings.mistake(
            &["role"],
            "role `balancer` has no [balancer] section".into(),
            "add [balancer] with `listen`, `inner` and [[balancer.site]]",
        );
    };
    if let Some(own) = &balancer.advertise {
        let path = ["balancer", "advertise"];
        if crate::sections::listeners::host_and_port(own).is_none() {
            let what = format!("`{own}` is neither a host and a port, nor a name");
            findings.mistake(&path, what, "write for example \"edge1.example.com\"");
        }
        if config.sip.as_ref().is_none_or(|sip| split_host_port(&sip.advertise).is_none()) {
            let what = "the balancer does not know which address this one replaces".into();
            findings.mistake(&path, what, "add [sip] with the `advertise` of the engines");
        }
    }
    if balancer.site.iter().all(|site| site.engines.is_empty()) {
        findings.mistake(
            &["balancer"],
            "the balancer knows no engine".into(),
            "add [[balancer.site]] with `id` and `engines`",
        );
    }
    if balancer.ping_ms == 0 || balancer.down_after_ms <= balancer.ping_ms {
        findings.mistake(
            &["balancer", "down_after_ms"],
            "an engine would be down between two pings".into(),
            "make `down_after_ms` at least twice `ping_ms`",
        );
    }
    let known = |id: u16| balancer.site.iter().any(|site| site.id == id);
    for (home, by) in &balancer.serves {
        if home.parse::<u16>().is_err() || !known(*by) {
            findings.mistake(
                &["balancer", "serves", home],
                format!("`{home} = {by}` is not a home and a site that is listed"),
                "write `\"1\" = 2`: calls of site 1 are served by site 2",
            );
        }
    }
}

fn admin(config: &Resolved, findings: &mut Findings<'_>) {
    if config.admin.is_none() {
        findings.warning(&["role"], "no [admin] section: `rehome status` cannot ask");
    }
}

/// What the process binds for UDP, TCP and SCTP, each address with its key: `listener.0.listen`.
pub fn bound_addresses(config: &crate::file::File) -> [Vec<(String, SocketAddr)>; 3] {
    let indexes: Vec<String> = (0..config.listener.len()).map(|at| at.to_string()).collect();
    let listeners: Vec<_> = indexes.iter().map(|at| ["listener", at, "listen"]).collect();
    let mut udp: Vec<(&[&str], SocketAddr)> = Vec::new();
    let mut tcp: Vec<(&[&str], SocketAddr)> = Vec::new();
    if let Some(sip) = config.sip.as_ref().filter(|_| config.role.has_engine()) {
        udp.extend(sip.listen.map(|listen| (["sip", "listen"].as_slice(), listen)));
        udp.extend(sip.edge.as_ref().map(|edge| (["sip", "edge"].as_slice(), edge.listen)));
    }
    if let Some(balancer) = config.balancer.as_ref().filter(|_| config.role == Role::Balancer) {
        udp.push((&["balancer", "listen"], balancer.listen));
        udp.push((&["balancer", "inner"], balancer.inner));
    }
    udp.extend(config.tap.as_ref().map(|tap| (["tap", "listen"].as_slice(), tap.listen)));
    if let Some(witness) = config.witness.as_ref().filter(|_| config.role == Role::Witness) {
        udp.push((&["witness", "listen"], witness.listen));
    }
    if config.role == Role::State {
        let listen = config.tier.as_ref().and_then(|tier| tier.listen);
        tcp.extend(listen.map(|listen| (["tier", "listen"].as_slice(), listen)));
    }
    if let Some(sites) = config.sites.as_ref().filter(|_| config.role.has_tier()) {
        tcp.push((&["sites", "listen"], sites.listen));
    }
    tcp.extend(config.admin.as_ref().map(|admin| (["admin", "listen"].as_slice(), admin.listen)));
    let storage = config.storage.as_ref().and_then(|storage| storage.listen);
    tcp.extend(storage.map(|listen| (["storage", "listen"].as_slice(), listen)));
    let mut sctp = Vec::new();
    for (path, one) in listeners.iter().zip(&config.listener) {
        let list = if one.transport == vocab::Transport::Sctp { &mut sctp } else { &mut tcp };
        list.push((&path[..], one.listen));
    }
    [udp, tcp, sctp].map(|list| list.into_iter().map(|(path, at)| (path.join("."), at)).collect())
}

/// Two sockets of one process cannot share an address and a transport.
fn addresses(config: &Resolved, findings: &mut Findings<'_>) {
    for list in bound_addresses(config) {
        for (index, (path, address)) in list.iter().enumerate() {
            let before = list[..index].iter().find(|(_, other)| overlap(*other, *address));
            if let Some((other, _)) = before.filter(|_| address.port() != 0) {
                findings.mistake(
                    &path.split('.').collect::<Vec<_>>(),
                    format!("{address} is used by `{other}` already"),
                    "give each its own port",
                );
            }
        }
    }
}

pub(super) fn overlap(one: SocketAddr, other: SocketAddr) -> bool {
    let has_any = one.ip().is_unspecified() || other.ip().is_unspecified();
    one == other || has_any && one.port() == other.port() && one.is_ipv4() == other.is_ipv4()
}

/// Splits `host:port`; an IPv6 address stands in brackets.
#[must_use]
pub fn split_host_port(text: &str) -> Option<(&str, u16)> {
    let (host, port) = text.rsplit_once(':')?;
    let port = port.parse().ok().filter(|port| *port > 0)?;
    let plain = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
    let fits = !plain.is_empty()
        && (plain.parse::<std::net::IpAddr>().is_ok()
            || plain.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte)));
    fits.then_some((plain, port))
}

//! Gives one INVITE to an engine with the operator's configuration and users, and without sockets.
//! No phone is registered there, so the call passes all forwards at once.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use admin_api::call_event::Happened;
use admission::{Hashes, Name, User};
use bytes::Bytes;
use call::{Notice, NoticeKind, Peer, Question, Whom};
use engine::next_hops::Server;
use engine::{Engine, Input, Output};
use joined_cores::Site;
use node_config::cores;
use node_config::offices::Catalog;
use node_stores::users::Directory;
use office::destination::Asked;
use serde::Serialize;
use serde_json::Value;
use servlet::{Application, Cx, Decision};
use sip_message::{HeaderName, Limits, Message, Method, Request, Uri, parse_datagram};
use vocab::{EngineId, Instant};

const ENGINE: EngineId = EngineId(1);
/// The caller, and what every host name resolves to. Both are reserved for benchmarks (RFC 2544).
const CALLER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::new(198, 19, 255, 1)), 5060);
const RESOLVED: Ipv4Addr = Ipv4Addr::new(198, 19, 255, 2);
/// It stands in for the caller's own, of which only hashes are known.
const PASSWORD: &str = "dry run";
/// The number of a caller who comes through a peer. It is reserved for fiction.
const OUTSIDER: &str = "+12025550100";
const USERS_WITHIN: Duration = Duration::from_secs(10);
/// In virtual time.
const DECIDED_WITHIN: Duration = Duration::from_secs(60);

/// What has become of the call.
#[derive(Serialize)]
pub(super) struct Way {
    pub(super) not_run: Vec<String>,
    pub(super) may_dial: Vec<String>,
    pub(super) rings: Vec<String>,
    /// The switches that have turned the call away from its usual way.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) switches: Vec<String>,
    /// How many of `rings` come before a ring group has the call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) group_at: Option<usize>,
    /// Whose route it is.
    pub(super) tenant: Option<String>,
    /// From 0. The default next hop is the one behind the last.
    pub(super) route: Option<usize>,
    /// The trunk that a destination has named, in place of a route.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) trunk: Option<String>,
    /// The trunks that the call may try, where there is a choice.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) trunks: Vec<Candidate>,
    /// The service that a real call would ask for its trunks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) asks: Option<String>,
    #[serde(flatten)]
    pub(super) end: End,
}

#[derive(Clone, Serialize)]
pub(super) struct Candidate {
    pub(super) name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) weight: Option<u32>,
}

#[derive(Serialize)]
#[serde(tag = "end", rename_all = "snake_case")]
pub(super) enum End {
    Sent {
        uri: String,
        from: String,
    },
    Taken {
        by: String,
    },
    /// `on` is `None` if the call toggles the switch.
    Switched {
        switch: String,
        on: Option<bool>,
    },
    Refused {
        status: u16,
        reason: String,
    },
}

/// How a call has left its office; see [`Way`].
#[derive(Clone, Default)]
struct Routed {
    tenant: Option<String>,
    route: Option<usize>,
    trunk: Option<String>,
    trunks: Vec<Candidate>,
    asks: Option<String>,
}

/// The B2BUA, and what it has done with the call.
struct Watched(Arc<dyn Application>, Arc<OnceLock<Routed>>);

impl Application for Watched {
    fn name(&self) -> &str {
        self.0.name()
    }

    fn on_initial_request(&self, cx: &mut Cx<'_>, request: &Request) -> Decision {
        let decision = self.0.on_initial_request(cx, request);
        let tenant = interface::identity::Identity::of(&request.headers).and_then(|it| it.tenant);
        let mut routed = Routed { tenant, ..Routed::default() };
        match Asked::by(&request.uri) {
            Some(Asked::Trunk(name)) => routed.trunk = Some(name),
            Some(_) | None => routed.route = *cx.route_mut(),
        }
        if let Some(choice) = cx.trunks_mut() {
            routed.asks = choice.ask.take().map(|(service, _)| service);
            let listed = choice.listed.iter().map(|trunk| (trunk.name.clone(), trunk.weight));
            let all = listed.chain(choice.spare.iter().map(|name| (name.clone(), None)));
            routed.trunks = all.map(|(name, weight)| Candidate { name, weight }).collect();
        }
        self.1.get_or_init(|| routed);
        decision
    }
}

struct Run {
    site: Site,
    directory: Directory,
    caller: Name,
    uri: Uri,
    cseq: u32,
    seen: Seen,
}

/// What the run has seen of the call so far; see [`Way`].
#[derive(Default)]
struct Seen {
    switches: Vec<String>,
    rings: Vec<String>,
    group_at: Option<usize>,
    /// The last application that has seen the call, and the id of the call there.
    application: String,
    call: String,
}

impl Seen {
    /// A user whose switch has turned the call away was looked up, but is not rung.
    fn meet_switch(&mut self, switch: String) {
        let names = office::switch::Switches::default();
        if let Some((user, _)) = names.owner_of(&switch) {
            let start = format!("sip:{}", interface::user_resource(user, ""));
            if let Some(place) = self.rings.iter().rposition(|uri| uri.starts_with(&start)) {
                self.rings.remove(place);
                self.group_at = self.group_at.map(|at| at - usize::from(place < at));
            }
        }
        self.switches.push(switch);
    }

    /// The last application of one call has dialled the next.
    fn begin(&mut self, notice: Notice) {
        if notice.call != self.call && self.application == "rehome.group" {
            self.group_at.get_or_insert(self.rings.len());
        }
        self.application = notice.application;
        self.call = notice.call;
    }
}

fn name_of(text: &str, domain: &str) -> Name {
    let text = text.strip_prefix("sip:").unwrap_or(text);
    let (name, domain) = text.rsplit_once('@').unwrap_or((text, domain));
    Name { name: name.into(), domain: domain.to_ascii_lowercase() }
}

/// Waits for the first reading of a database, which the directory does not announce.
fn user(directory: &mut Directory, name: &Name) -> Result<Option<Arc<User>>, String> {
    let began = std::time::Instant::now();
    while began.elapsed() < USERS_WITHIN {
        match directory.readings().and_then(|_| directory.who_is(name.clone())) {
            Some(Input::Is(_, user)) => return Ok(user),
            _ => std::thread::sleep(Duration::from_millis(20)),
        }
    }
    Err("the users cannot be read: see `rehome users check`".into())
}

fn is_built_in(name: &str) -> bool {
    name.starts_with("rehome.")
}

/// An application that has numbers is a destination.
fn is_left_out(name: &str, reaches: &std::collections::BTreeMap<String, call::Reach>) -> bool {
    !is_built_in(name) && reaches.get(name).is_none_or(|reach| reach.numbers.is_none())
}

/// No call passes the operator's applications. One that is a destination is asked as if it were on
/// a server, and that question ends the run.
fn stand_in_for_applications(setting: &mut call::Setting) {
    let reaches = &setting.reaches;
    setting.retired.extend(setting.chain.extract_if(.., |it| is_left_out(&it.name, reaches)));
    let all = setting.retired.iter_mut().chain(&mut setting.chain);
    for application in all.filter(|it| !is_built_in(&it.name)) {
        application.runs = interface::host::Runs::Remote(Default::default());
    }
}

/// The applications that a real call might pass, and this one does not.
fn not_run(config: &node_config::Resolved, setting: &call::Setting) -> Vec<String> {
    let chained = setting.chain.iter().map(|it| it.name.as_str());
    let all = chained.chain(setting.servlets.iter().map(|it| it.name()));
    let has_numbers = |name: &str| {
        config.installed.0.iter().any(|it| it.name == name && it.common.numbers.is_some())
    };
    all.filter(|name| !is_built_in(name) && !has_numbers(name)).map(Into::into).collect()
}

fn uri_of(dialled: &str, callee: &Name) -> Result<Uri, String> {
    let local = format!("sip:{}@{}", callee.name.replace('#', "%23"), callee.domain);
    let is_uri = dialled.starts_with("urn:") || dialled.starts_with("tel:");
    let text = if is_uri { dialled } else { &local };
    text.parse().map_err(|_| format!("{dialled:?} is no number, name or NAME@DOMAIN"))
}

pub(super) fn play(catalog: &Catalog, from: &str, dialled: &str) -> Result<Way, String> {
    let config = catalog.file();
    if !config.role.has_engine() {
        return Err("this process routes no calls: ask at a site, or name an engine's file".into());
    }
    let mut alone = cores::site(config);
    (alone.peers, alone.backup_to) = Default::default();
    let mut core = catalog.engine(ENGINE, 1, &Default::default());
    core.next_hops.extend(config.trunks.entries().iter().map(|entry| entry.group.clone()));
    core.next_hops.iter_mut().for_each(|group| group.watch_every = None);
    (core.backup, core.views) = (None, vec![alone.lone_view(1)]);
    let (setting, routed) = (&mut core.setting, Arc::new(OnceLock::new()));
    let not_run = not_run(config, setting);
    setting.applications.first().ok_or("this file has no [b2bua]")?;
    setting.update(|it| {
        (it.protection, it.servlets) = Default::default();
        stand_in_for_applications(it);
        it.emits_events = true;
        it.applications[0] = Arc::new(Watched(it.applications[0].clone(), routed.clone()));
    });

    let mut directory = Directory::with_snapshot_in(config, None)?;
    let domain = core.admission.as_ref().and_then(|rules| rules.domains.first().cloned());
    let mut caller = name_of(from, &domain.unwrap_or(setting.edge.host.to_string()));
    let (known, mut may_dial) = (user(&mut directory, &caller)?, Vec::new());
    let mut callee = name_of(dialled, &caller.domain);
    if let Some(rules) = &mut core.admission {
        // No phone is registered, so an emergency call has to log in to be known as its user's.
        rules.emergency_strangers_per_minute = 0;
        for own in rules.tenants.values_mut() {
            Arc::make_mut(own).emergency_strangers_per_minute = 0;
        }
        let caller_at = CALLER.to_string().parse().expect("a socket address is a network");
        if let Some(peer) = config.trunks.move_peer(from, caller_at) {
            may_dial = peer.dial.clone().unwrap_or_default();
            callee = name_of(dialled, &setting.edge.host.to_string());
            caller = name_of(OUTSIDER, "outside.invalid");
        } else {
            let known = known
                .ok_or(format!("{from:?} is no user, trunk or peer: see `rehome users list`"))?;
            caller = known.own_name();
            let office = rules.tenant_at(&caller.uri()).unwrap_or(rules);
            may_dial = [&office.home_prefixes[..], &known.dial].concat();
        }
    }
    let uri = uri_of(dialled, &callee)?;
    let mut site =
        Site::new(Instant(0), replica::Replica::new(Instant(0), alone.lone_tier(1).replica));
    site.add_engine(ENGINE, Engine::new(core));
    let mut run = Run { site, directory, caller, uri, cseq: 0, seen: Seen::default() };
    let end = run.until_decided().ok_or("the call has come to no decision")?;
    let Routed { tenant, route, trunk, trunks, asks } = routed.get().cloned().unwrap_or_default();
    let Seen { rings, switches, group_at, .. } = run.seen;
    Ok(Way {
        not_run,
        may_dial,
        rings,
        switches,
        group_at,
        tenant,
        route,
        trunk,
        trunks,
        asks,
        end,
    })
}

/// Takes the addresses of phones out of the emergency calls. A dry run has no phones, so that it
/// shows where a call goes that none of them takes.
pub(super) fn forget_phones(catalog: &mut Catalog) {
    let awaiting = catalog.stored().values().filter(|office| !office.emergency_calls.is_empty());
    let mut offices: Vec<_> = awaiting.map(|office| office::Office::clone(office)).collect();
    for call in offices.iter_mut().flat_map(|office| &mut office.emergency_calls) {
        call.phone = None;
    }
    catalog.take(offices);
}

impl Run {
    fn until_decided(&mut self) -> Option<End> {
        // Menus have opening hours.
        let now_ms = UNIX_EPOCH.elapsed().ok()?.as_millis() as u64;
        self.site.to_engine(ENGINE, Input::Clock(vocab::WallTime(now_ms)));
        loop {
            match self.site.poll_output() {
                Some(joined_cores::Output::Engine(_, output))
                    if !matches!(output, Output::Command { .. }) =>
                {
                    if let Some(end) = self.hear(output) {
                        self.hear_last_events();
                        return Some(end);
                    }
                }
                Some(output) => self.site.carry(output),
                None if self.cseq == 0 => self.invite(""),
                None => self.site.wake_before(Instant(0) + DECIDED_WITHIN).then_some(())?,
            }
        }
    }

    /// The events of the deciding step may follow its message.
    fn hear_last_events(&mut self) {
        while let Some(output) = self.site.poll_output() {
            if let joined_cores::Output::Engine(_, events @ Output::Events { .. }) = output {
                self.hear(events);
            }
        }
    }

    /// It has no SDP, so that a relay is asked only by an application that answers.
    fn invite(&mut self, more: &str) {
        self.cseq += 1;
        let (Self { uri, cseq, .. }, from) = (&self, self.caller.uri());
        let text = format!(
            "INVITE {uri} SIP/2.0\r\nVia: SIP/2.0/UDP {CALLER};branch=z9hG4bK{cseq}\r\n\
             From: <{from}>;tag=1\r\nTo: <{uri}>\r\nCall-ID: explain\r\nCSeq: {cseq} INVITE\r\n\
             Contact: <sip:{CALLER}>\r\n{more}\r\n"
        );
        self.site.to_engine(
            ENGINE,
            Input::Datagram { source: CALLER.into(), bytes: text.into(), offered_by: None },
        );
    }

    fn hear(&mut self, output: Output) -> Option<End> {
        let input = match output {
            Output::Transmit { bytes, .. } => return self.read(&bytes),
            Output::Ask(question) if self.directory.is_asked(&question) => self.reply(&question)?,
            Output::Ask(question) => return self.end_at(&question),
            Output::WhoIs(name) => {
                let mut user = user(&mut self.directory, &name).ok()?;
                if let Some(user) = user.as_mut().and_then(Arc::get_mut) {
                    user.hashes = Hashes::of(&user.name, &user.domain, PASSWORD);
                }
                Input::Is(name, user)
            }
            Output::LookUp { query, .. } => {
                let place = Peer::from(SocketAddr::from((RESOLVED, 5060))).into();
                let servers = vec![Server { place, rank: (0, 0), weight: None }];
                Input::Found { query, servers, is_partial: false }
            }
            Output::Events { events, epoch } => {
                for event in joined_cores::events::read(&events, epoch) {
                    if let Happened::Routed(step) = event.what
                        && step.kind == "switch"
                    {
                        self.seen.meet_switch(step.name);
                    }
                }
                return None;
            }
            Output::Notice(notice) if notice.kind == NoticeKind::Began => {
                self.seen.begin(*notice);
                return None;
            }
            _ => return None,
        };
        self.site.to_engine(ENGINE, input);
        None
    }

    /// No service is asked, so the run ends where the call would wait for one.
    fn end_at(&self, question: &Question) -> Option<End> {
        match &question.whom {
            Whom::Service { is_tell: true, .. } => None,
            Whom::Service { service, .. } if service == interface::SWITCHES => {
                let wish: office::switch::Wish = serde_json::from_slice(&question.body).ok()?;
                Some(End::Switched { switch: wish.switch, on: wish.on })
            }
            _ => Some(End::Taken { by: self.seen.application.clone() }),
        }
    }

    /// Asks the directory, and notes a user who is about to be rung.
    fn reply(&mut self, question: &Question) -> Option<Input> {
        let input = self.directory.reply(question)?;
        if let (Input::Replied { replied, .. }, Whom::Service { name, .. }) =
            (&input, &question.whom)
            && question.application == "rehome.ring"
            && name != "caller"
        {
            let [asked, found] = [&question.body, replied.result.as_ref().ok()?]
                .map(|json| serde_json::from_slice::<Value>(json).unwrap_or_default());
            let user = found["owner"].as_str().or(asked["user"].as_str())?.to_owned();
            if found["known"] == true && !self.seen.rings.contains(&user) {
                self.seen.rings.push(user);
            }
        }
        Some(input)
    }

    fn read(&mut self, bytes: &Bytes) -> Option<End> {
        let response = match parse_datagram(bytes, &Limits::default()).ok()? {
            Message::Response(response) => response,
            Message::Request(Request { method, uri, headers, .. }) => {
                let from = headers.parsed_from()?.uri.to_string();
                return (method == Method::Invite)
                    .then(|| End::Sent { uri: uri.to_string(), from });
            }
        };
        match (response.status.code(), response.headers.get(&HeaderName::ProxyAuthenticate)) {
            (..200, _) => None,
            (200..300, _) => Some(End::Taken { by: self.seen.application.clone() }),
            (_, Some(challenge)) if self.cseq == 1 => {
                let (challenge, uri) = (String::from_utf8_lossy(challenge), self.uri.to_string());
                let proof =
                    admission::answer(&challenge, &self.caller.name, PASSWORD, "INVITE", &uri, 1)?;
                self.invite(&format!("Proxy-Authorization: {proof}\r\n"));
                None
            }
            (status, _) => Some(End::Refused {
                status,
                reason: String::from_utf8_lossy(&response.reason).into(),
            }),
        }
    }
}

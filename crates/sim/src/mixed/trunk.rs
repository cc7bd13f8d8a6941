//! The workload of a trunk. Its carrier has two servers, of which the first is in trouble for a
//! while. The trunk has to stay registered, and its calls have to go first where it is.

use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use admission::Challenge;
use applications::b2bua::{Domain, TrunkDomains};
use call::trunk::{CallerProfile, Proof, Register, Trunk};
use sip_message::{Bytes, HeaderName, Method, Request, StatusCode};

use super::actor::{Actor, Cast, Seat, Stage};
use super::gateways::{Trouble, WATCH_EVERY, answer, group, request_in, screen, send};
use super::judge::{Activity, Cover, Rule};
use super::layout::{EDGE, Front};
use super::line::{Line, Manner, PASSWORD};
use super::setup::Setup;
use super::talk::Talk;

const NAME: &str = "carrier";
const CALLS: usize = 3;
/// The servers are the phones 0 and 1. Each call has two more.
const SERVERS: usize = 2;
const EXPIRES_S: u32 = 30;
/// A REGISTER is accepted at least so often while a site is reached: the time of the binding, the
/// longest pause after failures, and 64 T1 for a server that is silent.
const REGISTERS_WITHIN: Duration = Duration::from_secs(30 + 60 + 32 + 8);
/// Engines hear of a move with their next inquiry, which may have to seek the record first.
const HEARD_WITHIN: Duration = Duration::from_secs(4);
/// An INVITE that comes sooner after the caller's than 2 T1 is the first attempt.
const FIRST_ATTEMPT_WITHIN: Duration = Duration::from_millis(900);
const LOOK_EVERY: Duration = Duration::from_secs(1);

pub(super) fn cast(cast: &mut Cast<'_>) {
    cast.add(Carrier::new);
}

/// Makes a carrier that has neither calls nor trouble, and only expects the trunk to register.
#[cfg(test)]
pub(super) fn registrar(cast: &mut Cast<'_>, seat: Seat, closing: Duration) -> Box<dyn Actor> {
    let trouble = (Trouble::Silent, Range::default());
    Box::new(Carrier { calls: Vec::new(), trouble, closing, ..Carrier::new(cast, seat) })
}

/// What the sites know of the account.
#[derive(Debug)]
pub(super) struct Account(pub(super) IpAddr);

impl call::trunk::Carrier for Account {
    fn is_at(&self, address: SocketAddr) -> bool {
        address.ip() == self.0
    }

    fn prove(&self, challenge: &[u8], request: &Request, count: u32, cnonce: u64) -> Option<Proof> {
        let challenge = Challenge::read(challenge)?;
        let credentials = challenge.answer(("acme", PASSWORD), request, count, &cnonce.to_string());
        Some(Proof { realm: challenge.realm().into(), is_stale: false, credentials })
    }
}

/// Adds a trunk whose carrier knows us by our address, and has one server.
pub(super) fn add_static(setup: &mut Setup, name: &str, server: SocketAddr) {
    setup.groups.push(group(name, &[server], None));
    setup.trunks.push(Trunk {
        name: name.into(),
        account: format!("sip:acme@{name}.example").parse().expect("it is a URI"),
        capacity: Default::default(),
        has_password: false,
        carrier: Arc::new(Account(server.ip())),
        register: None,
        outbound: Arc::default(),
        caller: CallerProfile::default(),
        format: None,
        number: None,
        numbers: Default::default(),
    });
}

/// What routes know of the trunks of [`add_static`].
#[derive(Debug)]
pub(super) struct Domains;

impl TrunkDomains for Domains {
    fn domain_of(&self, trunk: &str) -> Option<Domain> {
        Domain::read(&format!("{trunk}.example"))
    }

    fn carries_emergency_calls(&self, _: &str) -> bool {
        true
    }
}

/// Where the trunk is registered.
struct Binding {
    server: usize,
    until: Duration,
    /// Since when it is at that server, and all sites have been able to hear of that.
    known_since: Duration,
}

struct Carrier {
    seat: Seat,
    /// Each with the server that has taken it.
    calls: Vec<(Talk, Option<usize>)>,
    trouble: (Trouble, Range<Duration>),
    binding: Option<Binding>,
    /// When a REGISTER was last accepted, or could not have come.
    excused_at: Duration,
    /// It watches until a REGISTER has come after this time.
    closing: Duration,
    look_at: Option<Duration>,
}

impl Carrier {
    fn new(cast: &mut Cast<'_>, seat: Seat) -> Self {
        let servers = [seat.phone(0), seat.phone(1)];
        cast.setup.groups.push(group(NAME, &servers, Some(WATCH_EVERY)));
        cast.setup.named_routes.push(("trunk-".into(), NAME.into()));
        cast.setup.peers.push(servers[0].ip());
        let ping_every = Some(WATCH_EVERY);
        cast.setup.trunks.push(Trunk {
            name: NAME.into(),
            account: "sip:acme@carrier.example".parse().expect("it is a URI"),
            capacity: Default::default(),
            has_password: true,
            carrier: Arc::new(Account(servers[0].ip())),
            register: Some(Register { expires_s: EXPIRES_S, is_bulk: false, ping_every }),
            outbound: Arc::default(),
            caller: CallerProfile::default(),
            number: Some("+4930123450".into()),
            format: None,
            numbers: Default::default(),
        });
        let (one, other) = (cast.moment(), cast.moment());
        let (start, at_start) = (Duration::ZERO, Duration::from_secs(5));
        let (from, until) = cast.rng.pick(&[
            (start, at_start),
            (start, at_start),
            (start, Duration::MAX),
            (one.min(other), one.max(other)),
            (one, Duration::MAX),
        ]);
        Self {
            seat,
            calls: (0..CALLS).map(|call| (Self::call(cast, seat, call), None)).collect(),
            trouble: (cast.rng.pick(&[Trouble::Silent, Trouble::Full]), from..until),
            binding: None,
            excused_at: Duration::ZERO,
            closing: cast.script.closing,
            look_at: Some(Duration::ZERO),
        }
    }

    fn call(cast: &mut Cast<'_>, seat: Seat, call: usize) -> Talk {
        let phone = |end: usize| seat.phone(SERVERS + 2 * call + end);
        let from = format!("sip:caller{}@{}", seat.number, phone(0));
        let mut talk = Talk::new(cast, seat, from, format!("sip:trunk-{call}@{EDGE}"));
        for (end, role) in ["caller", "callee"].into_iter().enumerate() {
            let name = format!("{role}{}-{call}", seat.number);
            talk.lines[end] = Line::new(&name, phone(end), Manner::draw(cast.rng));
        }
        talk.kind = "calls connected: through a trunk";
        talk
    }

    fn trouble(&self, now: Duration, server: usize) -> Option<Trouble> {
        let (trouble, during) = &self.trouble;
        Some(*trouble).filter(|_| server == 0 && during.contains(&now))
    }

    /// No fault excuses these complaints: the times in which they cannot hold are left out before.
    fn complain(&mut self, stage: &mut Stage<'_>, rule: Rule, what: String) {
        stage.complain(&Cover::new(self.seat.side), rule, what);
        self.look_at = None;
    }

    fn on_register(&mut self, stage: &mut Stage<'_>, server: usize, request: &Request) {
        let now = stage.now;
        if request.headers.get(&HeaderName::Authorization).is_none() {
            let mut challenge = answer(request, StatusCode::UNAUTHORIZED);
            let value = "Digest realm=\"carrier.example\", nonce=\"n\"";
            challenge.headers.push(HeaderName::WwwAuthenticate, value);
            return send(stage, self.seat.phone(server), &challenge);
        }
        send(stage, self.seat.phone(server), &answer(request, StatusCode::OK));
        stage.report.count(
            ["trunk: REGISTERs at the first server", "trunk: REGISTERs at the second server"]
                [server],
        );
        let stays = self.binding.take().filter(|it| it.server == server && now < it.until);
        let until = now + Duration::from_secs(EXPIRES_S.into());
        let known_since = stays.map_or(now, |it| it.known_since);
        (self.binding, self.excused_at) = (Some(Binding { server, until, known_since }), now);
        self.look_at.take_if(|_| now >= self.closing);
    }

    /// Each server passes a call on to its callee, unless the other one has. So a call at the wrong
    /// server is one complaint, and not a second one of its caller.
    fn on_call(&mut self, stage: &mut Stage<'_>, server: usize, request: &Request, bytes: &Bytes) {
        let uri = request.uri.to_string();
        let Some(call) = (0..CALLS).find(|call| uri.contains(&format!("trunk-{call}@"))) else {
            return;
        };
        // A registrar that answers 503, or no ping, sends the call on at once.
        let since = [stage.now, self.calls[call].0.begins_at];
        let is_refused = since.iter().any(|at| self.trouble(*at, 1 - server).is_some());
        let (now, (talk, taken_by)) = (stage.now, &mut self.calls[call]);
        let is_first = taken_by.is_none()
            && request.method == Method::Invite
            && now < talk.begins_at + FIRST_ATTEMPT_WITHIN;
        if request.method == Method::Invite {
            taken_by.get_or_insert(server);
        }
        if *taken_by == Some(server) {
            talk.hear(stage, 1, bytes);
        } else {
            screen(stage, self.seat.phone(server), Some(Trouble::Full), request);
        }
        let is_settled = stage.truth.copies_since(now).is_some();
        let is_known =
            |it: &&Binding| is_settled && now >= it.known_since + HEARD_WITHIN && now < it.until;
        match self.binding.as_ref().filter(is_known).filter(|_| is_first && self.look_at.is_some())
        {
            Some(binding) if binding.server != server && !is_refused => {
                let what = format!("call {call} came to server {server}, without the registration");
                self.complain(stage, Rule::WrongServer, what);
            }
            Some(_) if server == 1 => {
                stage.report.count("trunk: calls that followed to the second server")
            }
            Some(_) | None => {}
        }
    }

    fn look(&mut self, stage: &mut Stage<'_>) {
        let (now, truth, side) = (stage.now, stage.truth, self.seat.side);
        self.look_at = Some(now + LOOK_EVERY);
        let (sites, is_out) =
            (0..truth.layout.sites, |site, side| truth.out_for(now, site, side).is_some());
        // The registration's home may live on behind the other balancer.
        let is_parted = truth.layout.front == Front::Two
            && sites.clone().any(|site| is_out(site, side) && !is_out(site, 1 - side));
        let is_mute = truth.has_unheard_site() || truth.has_blind_edge();
        if is_parted || is_mute || sites.clone().all(|site| is_out(site, side)) {
            self.excused_at = now;
            self.look_at.take_if(|_| now >= self.closing);
        }
        // Sites that do not hear each other both register, each at the server that it knows.
        let is_unsettled =
            truth.copies_since(now).is_none() || sites.clone().any(|site| is_out(site, side));
        if let Some(binding) = self.binding.as_mut().filter(|_| is_unsettled) {
            binding.known_since = now;
        }
        if now > self.excused_at + REGISTERS_WITHIN {
            let since = self.excused_at.as_secs();
            self.complain(stage, Rule::NoService, format!("no REGISTER has come since {since} s"));
        }
    }
}

impl Actor for Carrier {
    fn hear(&mut self, stage: &mut Stage<'_>, phone: usize, bytes: &Bytes) {
        if let Some(index) = phone.checked_sub(SERVERS) {
            return self.calls[index / 2].0.hear(stage, index % 2, bytes);
        }
        let Some(request) = request_in(bytes) else { return };
        let trouble = self.trouble(stage.now, phone);
        let is_taken = self.calls.iter().any(|(talk, by)| *by == Some(phone) && !talk.is_over());
        // A server in trouble still sees the calls through that it has taken.
        let goes_on =
            is_taken && request.method != Method::Options && request.method != Method::Register;
        if screen(stage, self.seat.phone(phone), trouble.filter(|_| !goes_on), &request) {
            return;
        }
        match request.method {
            Method::Register => self.on_register(stage, phone, &request),
            _ => self.on_call(stage, phone, &request, bytes),
        }
    }

    fn act(&mut self, stage: &mut Stage<'_>) {
        if self.look_at.is_some_and(|at| at <= stage.now) {
            self.look(stage);
        }
        self.calls.iter_mut().for_each(|(talk, _)| talk.act(stage));
    }

    fn wake_at(&self) -> Option<Duration> {
        self.calls.iter().filter_map(|(talk, _)| talk.wake_at()).chain(self.look_at).min()
    }

    fn covers(&mut self, each: &mut dyn FnMut(&mut Cover, Activity)) {
        self.calls.iter_mut().for_each(|(talk, _)| talk.covers(each));
    }
}
